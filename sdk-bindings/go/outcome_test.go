package quorate

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

var (
	errCut      = status.Error(codes.Unavailable, "connection error: desc = cut")
	errNoQuorum = refusedWith(codes.Unavailable, ErrQuorumLost)
)

func refusedWith(code codes.Code, reason Reason) error {
	return refusal(code, "refused; nothing was changed", string(reason), errorDomain)
}

// failingClient returns a client whose attempts get these errors, the last one repeatedly, and its requests.
func failingClient(t *testing.T, answers ...error) (*Client, <-chan *v1.PutValueRequest) {
	requests := make(chan *v1.PutValueRequest, 10)
	_, client := serveWith(t, func(stream grpc.ServerStream) error {
		request := &v1.PutValueRequest{}
		if err := stream.RecvMsg(request); err != nil {
			return err
		}
		requests <- request
		return answers[min(len(requests), len(answers))-1]
	})
	return client, requests
}

func expectOutcome(t *testing.T, err, class error, reason Reason, unknown bool) {
	t.Helper()
	if !errors.Is(err, class) || ReasonOf(err) != reason || OutcomeUnknown(err) != unknown {
		t.Fatalf("%v: reason %q, unknown %v; expected %v, %q, %v", err, ReasonOf(err), OutcomeUnknown(err), class, reason, unknown)
	}
	text := err.Error()
	if strings.Contains(text, "the change may have been made") != unknown || unknown && strings.Contains(text, "nothing was changed") {
		t.Error(text)
	}
}

func TestOutcomeCoversAllAttempts(t *testing.T) {
	denied := refusedWith(codes.PermissionDenied, ErrAccessDenied)
	for _, test := range []struct {
		first, later, class error
		reason              Reason
		unknown             bool
	}{
		{errNoQuorum, errNoQuorum, ErrUnavailable, ErrQuorumLost, false},
		{errNoQuorum, denied, ErrAccessDenied, ErrAccessDenied, false},
		{errCut, errCut, ErrUnavailable, "", true},
		{errCut, errNoQuorum, ErrUnavailable, ErrOutcomeUnknown, true},
		{refusedWith(codes.Unavailable, ErrOutcomeUnknown), errNoQuorum, ErrUnavailable, ErrOutcomeUnknown, true},
		{errCut, denied, ErrOutcomeUnknown, ErrOutcomeUnknown, true},
		{refusedWith(codes.Internal, ErrInternal), nil, ErrInternal, ErrInternal, true},
		{errCut, refusedWith(codes.FailedPrecondition, ErrRequestForgotten), ErrRequestForgotten, ErrRequestForgotten, true},
		{errCut, refusedWith(codes.Aborted, ErrValueChanged), ErrValueChanged, ErrValueChanged, false},
		{errCut, refusedWith(codes.FailedPrecondition, ErrNameNotHeld), ErrNameNotHeld, ErrNameNotHeld, false},
		{errCut, refusedWith(codes.InvalidArgument, ErrBadRequest), ErrBadRequest, ErrBadRequest, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, _ := failingClient(t, test.first, test.later)
			_, err := client.Values.Put(t.Context(), "a", nil)
			expectOutcome(t, err, test.class, test.reason, test.unknown)
		})
	}
}

func TestReadsAndUnsentChangesHaveKnownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := failingClient(t, errCut, errNoQuorum)
		expectOutcome(t, readValue(t.Context(), client), ErrUnavailable, ErrQuorumLost, false)
		server, client := serveWith(t, nil)
		server.Stop()
		expectOutcome(t, putOnce(t.Context(), client), ErrUnavailable, "", false)
	})
	if !isChange("/quorate.v1.MembershipService/ReadmitNode") || isChange("/quorate.v1.RecoveryService/ReadServiceOutput") {
		t.Error("verbs are whole words")
	}
}

func TestAbandonedChangeHasUnknownOutcome(t *testing.T) {
	for _, class := range []error{context.DeadlineExceeded, context.Canceled, ErrClosed} {
		synctest.Test(t, func(t *testing.T) {
			frozen := &voter{}
			frozen.frozen.Store(true)
			client := connectTo(t, Options{}, frozen)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if end := map[error]func(){context.Canceled: cancel, ErrClosed: client.Close}[class]; end != nil {
				time.AfterFunc(time.Second, end)
			}
			_, err := client.Values.Put(ctx, "a", nil)
			if class == context.DeadlineExceeded {
				expectOutcome(t, err, class, "", true)
			} else if err != class || !OutcomeUnknown(err) {
				t.Errorf("%#v; expected exactly %v, with an unknown outcome", err, class)
			}
		})
	}
}

func TestUnimplementedCoversOnlyItsAttempt(t *testing.T) {
	for first, unknown := range map[error]bool{errNoQuorum: false, errCut: true} {
		synctest.Test(t, func(t *testing.T) {
			client, _ := failingClient(t, first, status.Error(codes.Unimplemented, ""))
			if _, err := client.Values.Put(t.Context(), "a", nil); err == nil || OutcomeUnknown(err) != unknown {
				t.Error(first, err)
			}
		})
	}
}

func TestOpenRangeWithoutPrefixIsNotDeleted(t *testing.T) {
	client, _ := failingClient(t, errCut)
	for _, paths := range []Range{{Start: "m"}, {End: "m"}} {
		_, err := client.Values.DeleteRange(t.Context(), paths)
		expectOutcome(t, err, ErrOptions, "", false)
	}
}

func TestCanceledWaitReturnsErrorOfContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lock := sessionOf(t, connectTo(t, Options{}, &voter{})).Lock("x", LockOptions{})
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if _, err := lock.Acquire(ctx); err != context.Canceled {
			t.Error(err)
		}
	})
}

func TestRetryKeepsIDAndHasAgeAfterUncertainAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, requests := failingClient(t, errNoQuorum, errCut)
		_, _ = client.Values.FirstInPeriod(t.Context(), "a", time.Hour, "n1")
		first, second, third := <-requests, <-requests, <-requests
		if first.RequestAge != nil || second.RequestAge != nil || third.RequestAge == nil || first.RequestId != third.RequestId {
			t.Error(first, second, third)
		}
		if condition := first.Conditions[0]; first.GetPeriod().AsDuration() != time.Hour || condition.GetOlderThan() == nil {
			t.Error(condition)
		}
	})
}
