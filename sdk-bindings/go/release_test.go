package quorate

import (
	"errors"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// change is a request of a session that has an age.
type change interface {
	proto.Message
	GetRequestId() string
	GetRequestAge() *durationpb.Duration
}

// failingSession returns a session whose first change gets this error, and the requests of its changes.
func failingSession(t *testing.T, first error) (*Session, <-chan change) {
	requests, answers := make(chan change, 10), make(chan error, 1)
	answers <- first
	_, client := serveWith(t, func(stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		request := map[string]change{
			"ReleaseLock": &v1.ReleaseLockRequest{}, "Resign": &v1.ResignRequest{}, "Proclaim": &v1.ProclaimRequest{},
			"BindName": &v1.BindNameRequest{}, "UnbindName": &v1.UnbindNameRequest{}, "AbortBarrier": &v1.AbortBarrierRequest{},
		}[path.Base(method)]
		switch path.Base(method) {
		case "StreamCalls":
			return status.Error(codes.Unimplemented, "")
		case "OpenSession":
			return stream.SendMsg(&v1.OpenSessionResponse{Ttl: durationpb.New(time.Hour)})
		case "AcquireLock", "Campaign":
			return stream.SendMsg(&v1.AcquireLockResponse{Token: &v1.Token{Epoch: 1, Counter: 7}})
		}
		if request != nil && stream.RecvMsg(request) == nil {
			requests <- request
			if len(answers) > 0 {
				return <-answers
			}
		}
		return stream.SendMsg(&v1.ReleaseLockResponse{})
	})
	session, err := client.OpenSession(t.Context(), SessionOptions{})
	must(t, err)
	return session, requests
}

func TestRetriesOfASessionHaveAnAge(t *testing.T) {
	for _, call := range []func(*testing.T, *Session){
		func(t *testing.T, s *Session) { _, _ = s.Bind(t.Context(), "a", nil, BindOptions{}) },
		func(t *testing.T, s *Session) { _ = s.Unbind(t.Context(), "a", nil) },
		func(t *testing.T, s *Session) { _ = s.Lock("a", LockOptions{}).Release(t.Context()) },
		func(t *testing.T, s *Session) { _ = s.Election("a", nil).Proclaim(t.Context(), nil) },
		func(t *testing.T, s *Session) { _ = s.Election("a", nil).Resign(t.Context()) },
		func(t *testing.T, s *Session) {
			_, _ = s.Barrier("a", BarrierPlan{Parties: Count(2)}).Abort(t.Context(), "")
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			session, requests := failingSession(t, errCut)
			call(t, session)
			first, second := <-requests, <-requests
			if first.GetRequestAge() != nil || second.GetRequestAge() == nil || first.GetRequestId() != second.GetRequestId() {
				t.Errorf("%T: %v, then %v", first, first, second)
			}
		})
	}
}

func TestForgottenReleaseContinuesAsANewRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		session, requests := failingSession(t, refusedWith(codes.FailedPrecondition, ErrRequestForgotten))
		lock := session.Lock("a", LockOptions{})
		token, err := lock.Acquire(t.Context())
		must(t, err)
		if err := lock.Release(t.Context()); !errors.Is(err, ErrRequestForgotten) || !OutcomeUnknown(err) || lock.IsValid() {
			t.Error(err)
		}
		_, err = lock.Acquire(t.Context())
		must(t, err)
		if len(requests) != 2 {
			t.Fatal("the release did not end before the next grant")
		}
		first, second := <-requests, (<-requests).(*v1.ReleaseLockRequest)
		if first.GetRequestId() == second.GetRequestId() || TokenOf(second.GetToken()) != token {
			t.Error(first, second)
		}
	})
}
