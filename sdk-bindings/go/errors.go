package quorate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// Errors that the SDK makes itself. Another one is [context.DeadlineExceeded]; see [DeadlineError].
var (
	// ErrOptions: an option has a value that is not allowed. Nothing was sent; see [OptionsError].
	ErrOptions = errors.New("an option is not allowed")
	// ErrUnavailable: no agent answered, or no agent can serve the call now; see [UnavailableError].
	ErrUnavailable = errors.New("no endpoint could serve the call")
	// ErrNotGranted: the wait timed out because another session held the lock or led, or because participants were
	// missing at the barrier; see [NotGrantedError].
	ErrNotGranted = errors.New("others hold it")
	// ErrConnectionLost: the connection was lost during a call that is not safe to repeat. The change may have been
	// made.
	ErrConnectionLost = errors.New("the call may have been carried out")
	// ErrClosed: the program closed the client, the session or the watch.
	ErrClosed = errors.New("it was closed")
	// ErrSilent: no agent kept the session alive in time. Others may soon get what the session holds. If an agent
	// answers before that, the session is valid again.
	ErrSilent = errors.New("no agent could keep the session alive in time")
	// ErrNotRenewed: a [QuorumLease] was not renewed in time. Its node has lost quorum, or its agent does not answer.
	ErrNotRenewed = errors.New("the lease on quorum was not renewed in time")
)

// Reason is a documented reason why an agent refuses a call. It is an error for [errors.Is].
type Reason string

// The documented reasons. Agents of later versions may send others.
const (
	// ErrBadRequest: a field of the request is missing, malformed or out of range. Do not retry: correct the request.
	ErrBadRequest Reason = "BAD_REQUEST"
	// ErrNodeNotFound: the answering node knows no node of that name.
	ErrNodeNotFound Reason = "NODE_NOT_FOUND"
	// ErrNoView: the answering node has had no view since it started. Retry, or ask another agent.
	ErrNoView Reason = "NO_VIEW"
	// ErrStopping: the agent is stopping or leaving the cluster. Ask another agent.
	ErrStopping Reason = "STOPPING"
	// ErrBadCursor: the cursor cannot be read, or belongs to another cluster. Start without a cursor.
	ErrBadCursor Reason = "BAD_CURSOR"
	// ErrBadPageToken: the page token cannot be read, or belongs to another listing. Start from the first page.
	ErrBadPageToken Reason = "BAD_PAGE_TOKEN"
	// ErrLimitReached: a limit was reached; the metadata limit_of names it. Retry with backoff.
	ErrLimitReached Reason = "LIMIT_REACHED"
	// ErrEvictionState: the node is already evicted or, for a readmission, is not evicted.
	ErrEvictionState Reason = "EVICTION_STATE"
	// ErrViewChanged: the view changed before the call was finished. Read the new view and retry.
	ErrViewChanged Reason = "VIEW_CHANGED"
	// ErrInternal: a fault of the agent itself. See the log of the agent.
	ErrInternal Reason = "INTERNAL"
	// ErrQuorumLost: the cluster database has no leader, or the leader no majority. Nothing was changed. Retry when
	// there is quorum.
	ErrQuorumLost Reason = "QUORUM_LOST"
	// ErrOutcomeUnknown: an attempt got no definite answer. The change may have been made, or may still be made.
	// [OutcomeUnknown] recognizes all such errors, also those without this reason.
	ErrOutcomeUnknown Reason = "OUTCOME_UNKNOWN"
	// ErrClusterState: the state of the cluster does not allow the call; the metadata state names the state. Nothing
	// was changed.
	ErrClusterState Reason = "CLUSTER_STATE"
	// ErrBadBackup: the file is no backup, or is damaged, of a later version or of another cluster. Nothing was
	// changed. Do not retry.
	ErrBadBackup Reason = "BAD_BACKUP"
	// ErrConflict: another client made the same kind of change at the same time. Nothing was changed. Read the new
	// state and retry.
	ErrConflict Reason = "CONFLICT"
	// ErrNotServed: coordination is unavailable: there is no leader, or this agent is still syncing. Nothing was
	// changed. Retry when there is quorum, or ask another agent.
	ErrNotServed Reason = "NOT_SERVED"
	// ErrSessionRequired: the call needs a session. Open one.
	ErrSessionRequired Reason = "SESSION_REQUIRED"
	// ErrSessionUnknown: this cluster never had such a session. Open one.
	ErrSessionUnknown Reason = "SESSION_UNKNOWN"
	// ErrSessionEnded: the session was closed, has expired, or was ended by an operator. It holds nothing any more.
	// Open another session.
	ErrSessionEnded Reason = "SESSION_ENDED"
	// ErrSessionLost: the session was lost with everything that it held, because most voters restarted at once. Open
	// another session.
	ErrSessionLost Reason = "SESSION_LOST"
	// ErrSessionTokenWrong: the secret in the request is not that of the session. Use [Session.Token].
	ErrSessionTokenWrong Reason = "SESSION_TOKEN_WRONG"
	// ErrNameHeld: another session holds the name; the metadata session_id has its id. Nothing was changed.
	ErrNameHeld Reason = "NAME_HELD"
	// ErrNameDelayed: the name is kept free for a while, because its holder expired. Retry later, or wait in the queue.
	ErrNameDelayed Reason = "NAME_DELAYED"
	// ErrNameNotHeld: the session does not hold the name, or holds it with another fencing token. Nothing was changed.
	ErrNameNotHeld Reason = "NAME_NOT_HELD"
	// ErrNameChanged: the binding was last changed at another revision than expected. Nothing was changed. Read the
	// binding and retry.
	ErrNameChanged Reason = "NAME_CHANGED"
	// ErrNameMismatch: the name has another use (binding, lock or election), or another mode. Nothing was changed.
	ErrNameMismatch Reason = "NAME_MISMATCH"
	// ErrBarrierMismatch: the barrier exists with different settings. Nothing was changed.
	ErrBarrierMismatch Reason = "BARRIER_MISMATCH"
	// ErrBarrierNotThere: the barrier is empty, or this session has not joined it.
	ErrBarrierNotThere Reason = "BARRIER_NOT_THERE"
	// ErrBarrierBroken: this generation of the barrier was broken, so nobody passed, or nobody left without an error.
	// [RefusedError.Metadata] has generation; why: aborted, overdue, departed, late or forgotten; participant, if one
	// aborted or ended; and missing, a JSON array of the first 8 names.
	ErrBarrierBroken Reason = "BARRIER_BROKEN"
	// ErrRequestIDUsed: the request id was already used for a different request. Nothing was changed.
	ErrRequestIDUsed Reason = "REQUEST_ID_USED"
	// ErrServiceInvalid: the definitions of services are not valid. The text lists everything that is wrong. Nothing
	// was changed. Do not retry.
	ErrServiceInvalid Reason = "SERVICE_INVALID"
	// ErrServiceNotFound: there is no service or instance of that name. Nothing was changed.
	ErrServiceNotFound Reason = "SERVICE_NOT_FOUND"
	// ErrCannotMove: the instance cannot run on that node, or would not stay there. The text says why. Nothing was
	// changed.
	ErrCannotMove Reason = "CANNOT_MOVE"
	// ErrHostNotAllowed: the agent does not allow the host name of the request, or the origin of the web page. Nothing
	// was changed.
	ErrHostNotAllowed Reason = "HOST_NOT_ALLOWED"
	// ErrValueChanged: a condition on a durable value does not hold. Nothing was changed. Read the value and retry. The
	// metadata path names the value, and modified_revision has its revision, or 0 if the value does not exist.
	ErrValueChanged Reason = "VALUE_CHANGED"
	// ErrAccessDenied: the access rules do not allow the call. The metadata account names the caller, and lacks what it
	// needs. Do not retry: show another credential, or change the rules.
	ErrAccessDenied Reason = "ACCESS_DENIED"
	// ErrBadKey: the access key is unknown, revoked or expired, or would go to another machine without TLS. Do not retry:
	// the client has already looked for a new key in its key file.
	ErrBadKey Reason = "BAD_KEY"
	// ErrStale: the agent is cut off or has not joined, and the call requires quorum. The client asks other agents. With
	// [Options.RequireQuorum], the call then fails with [ErrUnavailable], and [ReasonOf] returns this reason.
	ErrStale Reason = "STALE"
	// ErrRevisionCompacted: the history of values no longer has the revision. The metadata oldest_revision has the oldest
	// one that can be read.
	ErrRevisionCompacted Reason = "REVISION_COMPACTED"
	// ErrLeaseNotFound: the lease has expired, was revoked, never existed, or belongs to another account. Nothing was
	// changed.
	ErrLeaseNotFound Reason = "LEASE_NOT_FOUND"
	// ErrRequestForgotten: a retry came too late for the cluster to recognize it. The change may have been made. See
	// [OutcomeUnknown] for a safe repetition.
	ErrRequestForgotten Reason = "REQUEST_FORGOTTEN"
)

// Error returns the reason as it is documented.
func (r Reason) Error() string { return string(r) }

// ReasonOf returns the first documented reason that an agent gave; empty if no agent gave one. If the outcome is
// unknown, [ErrOutcomeUnknown] replaces a reason that promises no change.
func ReasonOf(err error) Reason {
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		return refused.Reason
	}
	var tried interface{ reason() Reason }
	if errors.As(err, &tried) {
		return tried.reason()
	}
	return ""
}

// OptionsError describes an option with a value that is not allowed. It matches [ErrOptions].
type OptionsError struct {
	// Text is the human-readable description.
	Text string
}

func (e *OptionsError) Error() string { return e.Text }

// Is tells whether the target is [ErrOptions].
func (e *OptionsError) Is(target error) bool { return target == ErrOptions }

// RefusedError is the response of an agent that refused a call. Nothing was changed, unless [OutcomeUnknown] or the
// documentation of the method says otherwise. It matches its [Reason].
type RefusedError struct {
	// Endpoint is the endpoint that answered.
	Endpoint string
	// Code is the canonical gRPC code.
	Code codes.Code
	// Message is the human-readable text of the response.
	Message string
	// Reason is the documented reason; empty if the response did not come from an agent, but from a proxy, for example.
	Reason Reason
	// Metadata has details of the reason, such as session_id for NAME_HELD.
	Metadata map[string]string

	outcome
}

func (e *RefusedError) Error() string {
	text := e.Message
	if text == "" {
		text = e.Code.String()
	}
	if e.Reason != "" {
		text = fmt.Sprintf("%s (%s)", text, e.Reason)
	}
	return e.callText(text)
}

// Is tells whether the target is the reason.
func (e *RefusedError) Is(target error) bool {
	reason, ok := target.(Reason)
	return ok && reason == e.Reason
}

// Tried is an endpoint that was tried, and what went wrong in the last attempt there.
type Tried struct {
	// Endpoint is the endpoint, as host:port.
	Endpoint string
	// What is the human-readable text of what went wrong.
	What string
	// Reason is the documented reason; empty if the agent gave none.
	Reason Reason
	// Silent tells whether the agent got the request and did not answer in time.
	Silent bool
}

// String returns the endpoint and what went wrong there.
func (t Tried) String() string { return t.Endpoint + ": " + t.What }

type triedList []Tried

func (l triedList) String() string {
	if len(l) == 0 {
		return "none was tried"
	}
	parts := make([]string, 0, len(l))
	for _, one := range l {
		parts = append(parts, one.String())
	}
	return strings.Join(parts, "; ")
}

func (l triedList) reason() Reason {
	for _, one := range l {
		if one.Reason != "" {
			return one.Reason
		}
	}
	return ""
}

// UnavailableError says that no agent answered, or that no agent can serve the call now. [OutcomeUnknown] tells
// whether a change may have been made. It matches [ErrUnavailable].
type UnavailableError struct {
	// Tried has every endpoint that was tried, with its last error.
	Tried []Tried

	outcome
}

func (e *UnavailableError) Error() string {
	return e.callText(fmt.Sprintf("%v: %v", ErrUnavailable, triedList(e.Tried)))
}
func (e *UnavailableError) Unwrap() error  { return ErrUnavailable }
func (e *UnavailableError) reason() Reason { return e.callReason(triedList(e.Tried).reason()) }

// DeadlineError says that the deadline passed. [OutcomeUnknown] tells whether a change may have been made. It matches
// [context.DeadlineExceeded].
type DeadlineError struct {
	// Limit is the maximum time of the call.
	Limit time.Duration
	// Tried has every endpoint that was tried, with its last error.
	Tried []Tried
	// Absent has the participants of a barrier that are known not to have arrived, or not to have left.
	Absent []*v1.AbsentParticipant

	// text replaces the usual one if agents answer, and the call waited for other sessions.
	text string
	outcome
}

func (e *DeadlineError) Error() string {
	if e.text != "" {
		return e.text
	}
	return e.callText(fmt.Sprintf("no answer within %v: %v", e.Limit.Round(time.Millisecond), triedList(e.Tried)))
}
func (e *DeadlineError) Unwrap() error  { return context.DeadlineExceeded }
func (e *DeadlineError) reason() Reason { return e.callReason(triedList(e.Tried).reason()) }

// NotGrantedError says that the wait timed out because another session held the lock or led, or because participants
// were missing at the barrier. It matches [ErrNotGranted] and [context.DeadlineExceeded], and wraps a [DeadlineError].
type NotGrantedError struct {
	// Path is the path of the lock, election or barrier.
	Path string
	// Waited is how long the call waited.
	Waited time.Duration

	why  string
	late *DeadlineError
}

func (e *NotGrantedError) Error() string {
	text := fmt.Sprintf("%s: waited %v, but %s", e.Path, e.Waited.Round(time.Millisecond), e.why)
	if e.late != nil {
		text += absentClause("missing", e.late.Absent)
	}
	return text
}

// Is tells whether the target is [ErrNotGranted].
func (e *NotGrantedError) Is(target error) bool { return target == ErrNotGranted }

// Unwrap returns the [DeadlineError].
func (e *NotGrantedError) Unwrap() error { return e.late }
