package quorate

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"path"
	"strings"
	"sync"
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

// agents answer without a network. Each call is answered by the method with its name. A frozen agent answers nothing.
type agents struct {
	lock    sync.Mutex
	frozen  map[string]bool
	answers map[string]func() (proto.Message, error)
	asked   []string
}

func (a *agents) freeze(endpoint string, frozen bool) {
	a.lock.Lock()
	defer a.lock.Unlock()
	a.frozen[endpoint] = frozen
}

// count returns how often a method was called.
func (a *agents) count(method string) (count int) {
	a.lock.Lock()
	defer a.lock.Unlock()
	for _, one := range a.asked {
		if one == method {
			count++
		}
	}
	return count
}

func (a *agents) intercept(
	ctx context.Context, method string, _, reply any, conn *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption,
) error {
	method = path.Base(method)
	a.lock.Lock()
	a.asked = append(a.asked, method)
	frozen, answer := a.frozen[conn.Target()], a.answers[method]
	a.lock.Unlock()
	if frozen {
		<-ctx.Done()
		return status.FromContextError(ctx.Err()).Err()
	}
	if answer == nil {
		return nil
	}
	message, err := answer()
	if message != nil {
		proto.Merge(reply.(proto.Message), message)
	}
	return err
}

// session returns a session of a client of these agents, which are n1:1 and n2:1.
func (a *agents) session(t *testing.T, logger *slog.Logger) *Session {
	t.Helper()
	a.frozen = map[string]bool{}
	if a.answers == nil {
		a.answers = map[string]func() (proto.Message, error){}
	}
	a.answers["OpenSession"] = func() (proto.Message, error) {
		return &v1.OpenSessionResponse{SessionId: "1-2", Ttl: durationpb.New(time.Hour)}, nil
	}
	client, err := Connect(Options{
		Endpoints: []string{"n1:1", "n2:1"}, Logger: logger,
		DialOptions: []grpc.DialOption{grpc.WithUnaryInterceptor(a.intercept)},
	})
	if err != nil {
		t.Fatal(err)
	}
	session, err := client.OpenSession(t.Context(), SessionOptions{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = session.Close(context.Background())
		client.Close()
	})
	return session
}

func TestASilentAgentIsLeftWithinTwoSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &bytes.Buffer{}
		a := &agents{}
		session := a.session(t, slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug})))
		lock := session.Lock("x", LockOptions{})
		if _, err := lock.Acquire(t.Context()); err != nil || a.count("GetQuorum") != 0 {
			t.Error("what is answered at once needs nothing more", err)
		}
		if err := lock.Release(t.Context()); err != nil {
			t.Error(err)
		}
		a.freeze("n1:1", true)
		begun := time.Now()
		if _, err := lock.Acquire(t.Context()); err != nil || time.Since(begun) != probeInterval+probeTimeout {
			t.Error(time.Since(begun), err)
		}
		if !strings.Contains(log.String(), "trying the next agent") || !strings.Contains(log.String(), "endpoint=n1:1") {
			t.Errorf("the log says %q", log)
		}
		a.freeze("n1:1", false)
	})
}

func TestASignOfLifeDoesNotWaitForASilentAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &agents{}
		probe := a.session(t, nil).pool.probes[0]
		for frozen, expected := range map[bool]time.Duration{false: 5 * time.Second, true: probeInterval + probeTimeout} {
			a.freeze("n1:1", frozen)
			begun := time.Now()
			err := answered(t.Context(), probe, make(chan error), 5*time.Second)
			if !errors.Is(err, ErrSilent) || time.Since(begun) != expected {
				t.Error(frozen, time.Since(begun), err)
			}
		}
		a.freeze("n1:1", false)
	})
}

func TestAReleaseThatWasNotAnsweredIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &agents{}
		session := a.session(t, nil)
		lock := session.Lock("x", LockOptions{})
		if _, err := lock.Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}
		a.freeze("n1:1", true)
		a.freeze("n2:1", true)
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begun := time.Now()
		for range 2 {
			if err := lock.Release(short); !errors.Is(err, context.DeadlineExceeded) || lock.IsValid() {
				t.Error(err)
			}
		}
		if _, held, err := session.Lock("x", LockOptions{}).TryAcquire(t.Context()); held || err != nil {
			t.Error("others wait until it is released", err)
		}
		if waited := time.Since(begun); waited > 4*time.Second {
			t.Error(waited)
		}
		a.freeze("n1:1", false)
		a.freeze("n2:1", false)
		time.Sleep(10 * time.Second)
		if err := lock.Release(t.Context()); err != nil {
			t.Error("it was released meanwhile", err)
		}
		a.answers["ReleaseLock"] = func() (proto.Message, error) {
			return nil, refusal(codes.FailedPrecondition, "not held", "NAME_NOT_HELD", errorDomain)
		}
		if err := lock.Release(t.Context()); !errors.Is(err, ErrNameNotHeld) {
			t.Error(err)
		}
	})
}

func TestWhatNeverArrivedIsWithdrawnUnlessItWouldBeRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &agents{}
		session := a.session(t, nil)
		a.answers["ReleaseLock"] = func() (proto.Message, error) {
			return nil, refusal(codes.FailedPrecondition, "not held", "NAME_NOT_HELD", errorDomain)
		}
		a.answers["AcquireLock"] = func() (proto.Message, error) {
			return nil, refusal(codes.FailedPrecondition, "an election", "NAME_MISMATCH", errorDomain)
		}
		a.freeze("n1:1", true)
		short, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		begun := time.Now()
		_, err := session.Lock("x", LockOptions{}).Acquire(short)
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrNotGranted) || time.Since(begun) > 1500*time.Millisecond {
			t.Error(time.Since(begun), err)
		}
		if _, err = session.Lock("x", LockOptions{}).Acquire(t.Context()); !errors.Is(err, ErrNameMismatch) {
			t.Error("nobody of the program is in line any more", err)
		}
		a.freeze("n1:1", false)
	})
}

func TestARepeatedRequestWithoutAnAnswerIsNotGrantedOnlyIfOthersHoldTheLock(t *testing.T) {
	for _, holders := range [][]*v1.Binding{nil, {{SessionId: "1-3"}}} {
		synctest.Test(t, func(t *testing.T) {
			a := &agents{}
			session := a.session(t, nil)
			a.answers["AcquireLock"] = func() (proto.Message, error) {
				time.Sleep(settling)
				return nil, status.Error(codes.DeadlineExceeded, "")
			}
			a.answers["ReleaseLock"] = func() (proto.Message, error) {
				if a.count("ReleaseLock") == 1 {
					return nil, refusal(codes.FailedPrecondition, "not held", "NAME_NOT_HELD", errorDomain)
				}
				return nil, nil
			}
			a.answers["GetLock"] = func() (proto.Message, error) { return &v1.GetLockResponse{Holders: holders}, nil }
			short, cancel := context.WithTimeout(t.Context(), settling)
			defer cancel()
			_, err := session.Lock("x", LockOptions{}).Acquire(short)
			if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrNotGranted) != (holders != nil) {
				t.Error(holders, err)
			}
		})
	}
}

func TestAllMayComeToABarrierAtTheMomentWhenTheTimeIsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		entered := 0
		a := &agents{answers: map[string]func() (proto.Message, error){
			"EnterBarrier": func() (proto.Message, error) {
				if entered++; entered == 1 {
					time.Sleep(time.Second)
					return nil, status.Error(codes.DeadlineExceeded, "")
				}
				return &v1.EnterBarrierResponse{Generation: 7}, nil
			},
			"LeaveBarrier": func() (proto.Message, error) {
				return nil, refusal(codes.NotFound, "nobody is there", "BARRIER_NOT_THERE", errorDomain)
			},
		}}
		gate := a.session(t, nil).Barrier("x", BarrierPlan{Parties: Count(2)})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if generation, err := gate.Enter(ctx); generation != 7 || err != nil {
			t.Error(generation, err)
		}
	})
}

func TestAPanicOfACallbackIsLoggedAndAnError(t *testing.T) {
	log := &bytes.Buffer{}
	program := careful{nil, slog.New(slog.NewTextHandler(log, nil))}
	if err := program.Recover(t.Context(), 1); err == nil || !strings.Contains(log.String(), "a callback panicked") {
		t.Error(err, log)
	}
	a := &agents{}
	client := &Client{pool: a.session(t, nil).pool}
	if err := client.Participate(t.Context(), ParticipantOptions{Name: "x"}, nil); !errors.Is(err, ErrOptions) {
		t.Error(err)
	}
}
