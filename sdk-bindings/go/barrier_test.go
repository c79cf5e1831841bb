package quorate

import (
	"context"
	"errors"
	"path"
	"strings"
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

const absentNames = "w1, n2 (died), 1-7 (left)"

var threeAbsent = []*v1.AbsentParticipant{
	{Name: "w1", NodeName: "n1", SessionId: "1-5", Reason: v1.AbsenceReason_ABSENCE_REASON_LATE},
	{NodeName: "n2", SessionId: "1-6", Reason: v1.AbsenceReason_ABSENCE_REASON_DIED},
	{SessionId: "1-7", Reason: v1.AbsenceReason_ABSENCE_REASON_LEFT},
}

// servedBarrier returns a barrier of the session 1-2 at a healthy agent, and its requests to enter. An answer is a
// message or an error. Calls of barriers without an answer wait.
func servedBarrier(t *testing.T, parties Parties, answers map[string]any) (*Barrier, <-chan *v1.EnterBarrierRequest) {
	requests := make(chan *v1.EnterBarrierRequest, 100)
	_, client := serveWith(t, func(stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		switch method = path.Base(method); method {
		case "StreamCalls":
			return status.Error(codes.Unimplemented, "")
		case "OpenSession":
			return stream.SendMsg(&v1.OpenSessionResponse{SessionId: "1-2", Ttl: durationpb.New(time.Hour)})
		case "GetQuorum":
			return stream.SendMsg(&v1.GetQuorumResponse{})
		case "EnterBarrier":
			if request := new(v1.EnterBarrierRequest); stream.RecvMsg(request) == nil {
				requests <- request
			}
		}
		switch answer := answers[method].(type) {
		case proto.Message:
			return stream.SendMsg(answer)
		case error:
			return answer
		}
		<-stream.Context().Done()
		return status.FromContextError(stream.Context().Err()).Err()
	})
	session, err := client.OpenSession(t.Context(), SessionOptions{})
	must(t, err)
	return session.Barrier("a", BarrierPlan{Parties: parties}), requests
}

func forASecond(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	t.Cleanup(cancel)
	return ctx
}

func TestMeetReturnsTheResult(t *testing.T) {
	for expected, rank := range map[int]*uint32{0: new(uint32(0)), NoRank: nil} {
		synctest.Test(t, func(t *testing.T) {
			result := &v1.BarrierResult{
				Token: &v1.Token{Epoch: 3, Counter: 4}, Rank: rank, Size: 2, Absent: threeAbsent, AbsentTotal: 20,
				Participants: []*v1.BarrierParticipant{{Name: "a", Value: []byte("1")}, {Name: "b", Value: []byte("2")}},
			}
			gate, requests := servedBarrier(t, Rendezvous(2, 5, time.Second), map[string]any{
				"EnterBarrier": &v1.EnterBarrierResponse{Generation: 7, Result: result},
			})
			met, err := gate.Meet(t.Context(), []byte("1"))
			must(t, err)
			if met.Generation != 7 || met.Token != (Token{3, 4}) || met.Rank != expected || met.Size != 2 ||
				met.Participants[1].GetName() != "b" || string(met.Values[1]) != "2" || len(met.Absent) != 3 || met.AbsentTotal != 20 {
				t.Error(met)
			}
			sent, parties := <-requests, &v1.RendezvousParties{Least: 2, Most: 5, LastCall: durationpb.New(time.Second)}
			if string(sent.GetValue()) != "1" || !sent.GetWithParticipants() || !proto.Equal(sent.GetPlan().GetRendezvous(), parties) {
				t.Error(sent)
			}
		})
	}
}

func TestOnlyMeetNeedsAResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate, requests := servedBarrier(t, Count(2), map[string]any{"EnterBarrier": &v1.EnterBarrierResponse{Generation: 7}})
		if generation, err := gate.Enter(t.Context()); generation != 7 || err != nil || (<-requests).GetWithParticipants() {
			t.Error(generation, err)
		}
		if _, err := gate.Meet(t.Context(), nil); !errors.Is(err, ErrClusterState) || !strings.Contains(err.Error(), "7 was passed") {
			t.Error(err)
		}
	})
}

func TestARequestToMeetContinuesOnlyWithTheSameArguments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate, requests := servedBarrier(t, Count(2), nil)
		ids := map[string]bool{}
		for _, call := range []struct {
			value      string
			rankOnly   bool
			generation uint64
			ids        int
		}{{"1", false, 0, 1}, {"1", false, 0, 1}, {"2", false, 0, 2}, {"2", true, 0, 3}, {"2", true, 5, 4}} {
			options := MeetOptions{KeepPlace: true, Generation: call.generation, RankOnly: call.rankOnly}
			_, err := gate.MeetWith(forASecond(t), []byte(call.value), options)
			if ids[(<-requests).GetRequestId()] = true; !errors.Is(err, ErrNotGranted) || len(ids) != call.ids {
				t.Error(call, len(ids), err)
			}
		}
	})
}

func TestATimeoutAtABarrierNamesTheMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate, _ := servedBarrier(t, Count(4), map[string]any{
			"LeaveBarrier": &v1.LeaveBarrierResponse{Generation: 7, Absent: threeAbsent},
		})
		_, err := gate.Enter(forASecond(t))
		late, ok := errors.AsType[*DeadlineError](err)
		if !ok || len(late.Absent) != 3 || err.Error() != "a: waited 1s, but not all have come; missing: "+absentNames {
			t.Error(err)
		}
		if left, err := gate.LeaveWithResult(t.Context()); err != nil || left.Generation != 7 || len(left.Absent) != 3 {
			t.Error(left, err)
		}
	})
}

func TestABreakAtTheMomentOfTheTimeoutIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate, _ := servedBarrier(t, Count(2), map[string]any{"LeaveBarrier": refusedWith(codes.Aborted, ErrBarrierBroken)})
		if _, err := gate.Enter(forASecond(t)); !errors.Is(err, ErrBarrierBroken) {
			t.Error(err)
		}
	})
}

func TestATimeoutOfLeaveNamesThoseInside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		barrier := &v1.Barrier{LeavingSessionIds: []string{"1-2"}}
		for range 6 {
			barrier.Absent = append(barrier.Absent, threeAbsent...)
		}
		gate, _ := servedBarrier(t, Count(19), map[string]any{"GetBarrier": &v1.GetBarrierResponse{Barrier: barrier}})
		_, err := gate.Leave(forASecond(t))
		text := "a: waited 1s, but not all participants have left; still inside: " + strings.Repeat(absentNames+", ", 5) + "w1 and 2 more"
		if late, ok := err.(*DeadlineError); !ok || len(late.Absent) != 18 || err.Error() != text || OutcomeUnknown(err) {
			t.Error(err)
		}
	})
}

func TestALeaveThatIsNotConfirmedHasAnUnknownOutcome(t *testing.T) {
	for _, read := range []any{nil, &v1.GetBarrierResponse{Barrier: &v1.Barrier{LeavingSessionIds: []string{"1-3"}}}} {
		synctest.Test(t, func(t *testing.T) {
			gate, _ := servedBarrier(t, Count(2), map[string]any{"GetBarrier": read})
			begun := time.Now()
			_, err := gate.Leave(forASecond(t))
			if !errors.Is(err, context.DeadlineExceeded) || !OutcomeUnknown(err) || time.Since(begun) > 2*time.Second {
				t.Error(time.Since(begun), err)
			}
		})
	}
}
