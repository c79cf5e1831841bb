package quorate

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"
)

// OutcomeUnknown tells whether a call that failed with this error may have made its change, or may still make it. This
// is so when any attempt was sent and got no definite answer. A read does not settle it: a delayed attempt may arrive
// afterwards. Give a change a condition on the revision, and repeat it with the same condition, so that only one attempt
// can succeed.
//
// Calls return [context.Canceled], [context.DeadlineExceeded] and [ErrClosed] unwrapped, so these values cannot carry an
// outcome. For them the result is always true, also after a read or a call that sent nothing. A [DeadlineError] has its
// own outcome.
func OutcomeUnknown(err error) bool {
	var judged interface{ outcomeUnknown() bool }
	if errors.As(err, &judged) {
		return judged.outcomeUnknown()
	}
	return isAbandoned(err)
}

// isAbandoned tells whether the program itself has ended a call.
func isAbandoned(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrClosed)
}

// uncertainty tells whether an attempt of a call may have made a change. Later attempts do not reset it.
type uncertainty struct {
	exists bool
	// since is the start of the first such attempt.
	since instant
}

// record notes a failed attempt.
func (u *uncertainty) record(started instant, d *delivery, f *failure) {
	// UNIMPLEMENTED has no reason, but the method has not run.
	isRefused := f.Reason.promisesNoChange() || f.Reason == "" && f.Code == codes.Unimplemented
	if !u.exists && (d.changeMade.Load() || d.changeSent.Load() && !isRefused) {
		u.exists, u.since = true, started
	}
}

// requestAge returns the field request_age for the attempt with this context.
func requestAge(ctx context.Context) *durationpb.Duration {
	if before := deliveryOf(ctx).before; before.exists {
		return durationpb.New(before.since.passed())
	}
	return nil
}

// promisesNoChange tells whether an attempt that failed with this reason has changed nothing.
func (r Reason) promisesNoChange() bool {
	return r != "" && r != ErrOutcomeUnknown && r != ErrInternal && r != ErrRequestForgotten
}

// coversAllAttempts tells whether the cluster gave this refusal after looking for earlier attempts.
func (e *RefusedError) coversAllAttempts() bool {
	family, _, _ := strings.Cut(string(e.Reason), "_")
	return e.Code == codes.InvalidArgument || family == "NAME" || family == "BARRIER" || family == "SESSION" ||
		e.Reason == ErrValueChanged || e.Reason == ErrLeaseNotFound || e.Reason == ErrEvictionState
}

// withUnknownOutcome returns the error of a call that had an uncertain attempt. Error structs keep their types.
func withUnknownOutcome(err error) error {
	switch err := err.(type) {
	case *UnavailableError:
		err.unknown = true
	case *DeadlineError:
		err.unknown = true
	case *RefusedError:
		err.unknown = !err.coversAllAttempts()
		if err.unknown && err.Reason.promisesNoChange() {
			err.Message, err.Reason = "a retry was refused: "+err.Error(), ErrOutcomeUnknown
		}
	default:
		// Programs compare these values with ==.
		if !isAbandoned(err) {
			return unknownError{err}
		}
	}
	return err
}

// withKnownOutcome returns the error of a wait whose request was withdrawn.
func withKnownOutcome(err error) error {
	switch err := err.(type) {
	case *UnavailableError:
		err.unknown = false
	case *DeadlineError:
		err.unknown = false
	}
	return err
}

// outcome is the part of an error that [OutcomeUnknown] reads.
type outcome struct{ unknown bool }

const mayHaveBeenMade = "the change may have been made"

// noChangeClaim matches the words of an agent that hold only for one attempt.
var noChangeClaim = regexp.MustCompile(`(?i)[;:,.]? *nothing was changed`)

func (o outcome) outcomeUnknown() bool { return o.unknown }

// callText returns the text of the call, given that of its last attempts.
func (o outcome) callText(text string) string {
	if !o.unknown {
		return text
	}
	text = noChangeClaim.ReplaceAllString(text, "")
	if strings.Contains(text, mayHaveBeenMade) {
		return text
	}
	return text + "; " + mayHaveBeenMade
}

// callReason returns the reason of the call, given that of an attempt.
func (o outcome) callReason(reason Reason) Reason {
	if o.unknown && reason.promisesNoChange() {
		return ErrOutcomeUnknown
	}
	return reason
}

// unknownError adds an unknown outcome to an error without a struct, such as that for [ErrConnectionLost].
type unknownError struct{ cause error }

func (e unknownError) Error() string        { return outcome{unknown: true}.callText(e.cause.Error()) }
func (e unknownError) Unwrap() error        { return e.cause }
func (e unknownError) outcomeUnknown() bool { return true }
