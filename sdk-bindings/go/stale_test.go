package quorate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// voter is an agent without a network that can be cut off. Its lock is held until isFree is set.
type voter struct {
	stale, frozen, isFree atomic.Bool
	// cut is the code with which a proxy ends each call after 3 s; OK for no proxy.
	cut codes.Code

	lock  sync.Mutex
	calls []voterCall
}

type voterCall struct {
	method   string
	required bool
	request  []byte
}

func staleVoter() *voter {
	v := &voter{}
	v.stale.Store(true)
	return v
}

func (v *voter) callsOf(method string) []voterCall {
	v.lock.Lock()
	defer v.lock.Unlock()
	return slices.DeleteFunc(slices.Clone(v.calls), func(one voterCall) bool { return one.method != method })
}

// expect checks for each call of a method whether it required quorum.
func (v *voter) expect(t *testing.T, method string, expected ...bool) {
	t.Helper()
	var required []bool
	for _, one := range v.callsOf(method) {
		required = append(required, one.required)
	}
	if !slices.Equal(required, expected) {
		t.Errorf("%s required quorum: %v, expected %v", method, required, expected)
	}
}

func (v *voter) serve(_ any, stream grpc.ServerStream) error {
	ctx, begun, request := stream.Context(), time.Now(), &emptypb.Empty{}
	name, _ := grpc.Method(ctx)
	method := path.Base(name)
	required := slices.Contains(metadata.ValueFromIncomingContext(ctx, "quorate-require-quorum"), "true")
	if err := stream.RecvMsg(request); err != nil {
		return err
	}
	v.lock.Lock()
	v.calls = append(v.calls, voterCall{method, required, request.ProtoReflect().GetUnknown()})
	v.lock.Unlock()
	for err := error(nil); err == nil; err = pause(ctx, 100*time.Millisecond) {
		header := &v1.ResponseHeader{Stale: v.stale.Load()}
		switch {
		case v.frozen.Load():
		case v.cut != codes.OK && time.Since(begun) >= 3*time.Second:
			return status.Error(v.cut, "cut by a proxy")
		case method == "GetQuorum":
			// An agent that lacks a current copy may still have quorum.
			return stream.SendMsg(&v1.GetQuorumResponse{Header: header, Quorum: &v1.Quorum{Granted: true}})
		case method == "WatchQuorum":
			_ = stream.SendMsg(&v1.WatchQuorumResponse{Header: header})
		case method == "KeepAlive":
			if time.Since(begun) == 0 {
				_ = stream.SendMsg(&v1.KeepAliveResponse{Header: header})
			}
		case header.Stale && required:
			return refusal(codes.Unavailable, "cut off", "STALE", errorDomain)
		case header.Stale && method == "PutValue":
			return refusal(codes.Unavailable, "no leader", "QUORUM_LOST", errorDomain)
		case method == "WatchValues":
			_ = stream.SendMsg(&v1.WatchValuesResponse{Header: header, Cursor: "c1"})
		case method != "AcquireLock" || v.isFree.Load():
			// The header has the same field number in all responses.
			return stream.SendMsg(&v1.GetValueResponse{Header: header})
		}
	}
	return ctx.Err()
}

// connectTo returns a client of the voters.
func connectTo(t *testing.T, options Options, voters ...*voter) *Client {
	t.Helper()
	listeners := map[string]*bufconn.Listener{}
	for index, one := range voters {
		endpoint, listener := fmt.Sprintf("127.0.0.1:%d", index+1), bufconn.Listen(1<<16)
		options.Endpoints, listeners[endpoint] = append(options.Endpoints, endpoint), listener
		server := grpc.NewServer(grpc.UnknownServiceHandler(one.serve))
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(server.Stop)
	}
	options.KeepAliveInterval = time.Hour
	options.DialOptions = []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, to string) (net.Conn, error) {
		return listeners[to].DialContext(ctx)
	})}
	client, err := Connect(options)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

func sessionOf(t *testing.T, client *Client) *Session {
	session := newSession(client.pool, "1-2.3", "1-2", time.Minute, now())
	t.Cleanup(func() { session.Detach() })
	return session
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readValue(ctx context.Context, client *Client) error {
	_, err := client.Values.Get(ctx, "a", Local)
	return err
}

// readFor reads a watch for a span of the fake clock. Each read is shorter than a search.
func readFor[M any](t *testing.T, watch *Watch[M], span time.Duration) {
	t.Helper()
	for end := time.Now().Add(span); time.Now().Before(end); {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
		_, err := watch.Next(ctx)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			must(t, err)
		}
	}
}

func TestRefusedCallMovesToCurrentAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, frozen, stale, current := staleVoter(), &voter{}, staleVoter(), &voter{}
		frozen.frozen.Store(true)
		client, begun := connectTo(t, Options{Rounds: 1}, first, frozen, stale, current), time.Now()
		for range 2 {
			_, err := Call(t.Context(), client, false, func(ctx context.Context, stubs *Stubs) (*v1.PutValueResponse, error) {
				return stubs.Values.PutValue(ctx, &v1.PutValueRequest{})
			})
			must(t, err)
		}
		if time.Since(begun) != 0 {
			t.Error("the move took", time.Since(begun))
		}
		first.expect(t, "PutValue", true)
		stale.expect(t, "PutValue")
		current.expect(t, "PutValue", true, true)
	})
}

func TestCallWithoutCurrentAgentFallsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := staleVoter(), staleVoter()
		client := connectTo(t, Options{Rounds: 1}, first, second)
		if _, err := client.Values.Put(t.Context(), "a", nil); !errors.Is(err, ErrUnavailable) || ReasonOf(err) != ErrQuorumLost {
			t.Error(err)
		}
		first.expect(t, "PutValue", true, false)
		second.expect(t, "PutValue", false)
		second.frozen.Store(true)
		short, cancel := context.WithTimeout(t.Context(), searchTime/2)
		defer cancel()
		must(t, readValue(short, client))
		first.expect(t, "GetValue", true, false)
	})
}

func TestSearchesEndAfterOneRefusalPerEndpoint(t *testing.T) {
	on := newRoute(2, 0, false)
	on.step()
	if !on.refused() {
		t.Fatal("no search")
	}
	on.searched(1)
	on.step()
	if on.refused() || on.step() != (turn{index: 1}) || on.requiresQuorum() {
		t.Errorf("%+v", on)
	}
}

func TestStrictClientNeverFallsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, voters := range [][]*voter{{staleVoter()}, {staleVoter(), staleVoter()}} {
			client := connectTo(t, Options{RequireQuorum: true}, voters...)
			watch := client.Values.Watch("", WatchOptions{GiveUpAfter: 5 * time.Second})
			_, ended := watch.Next(t.Context())
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			_, waited := sessionOf(t, client).Lock("a", LockOptions{}).Acquire(ctx)
			cancel()
			for _, err := range []error{ended, waited, readValue(t.Context(), client)} {
				if !errors.Is(err, ErrUnavailable) || ReasonOf(err) != ErrStale {
					t.Error(err)
				}
			}
			if len(voters[0].callsOf("ReleaseLock")) == 0 {
				t.Error("the place in the queue is not withdrawn")
			}
		}
	})
}

func TestStaleDataWarnsOncePerChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, only := &bytes.Buffer{}, staleVoter()
		client := connectTo(t, Options{Logger: slog.New(slog.NewTextHandler(log, nil))}, only)
		if _, err := client.Quorum.Get(t.Context()); err != nil || log.Len() > 0 {
			t.Error(err, log)
		}
		for _, stale := range []bool{true, true, false, true, false} {
			only.stale.Store(stale)
			must(t, readValue(t.Context(), client))
		}
		only.expect(t, "GetValue", false, false, false, false, false)
		only.stale.Store(true)
		readFor(t, client.Values.Watch("", WatchOptions{}), time.Second)
		if strings.Count(log.String(), "level=WARN") != 3 {
			t.Error(log)
		}
	})
}

func TestStaleWatchKeepsItsStreamUntilAnAgentIsCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := &voter{}, staleVoter()
		watch := connectTo(t, Options{}, first, second).Values.Watch("", WatchOptions{GiveUpAfter: time.Millisecond})
		defer watch.Close()
		readFor(t, watch, time.Second)
		first.stale.Store(true)
		second.frozen.Store(true)
		readFor(t, watch, 3*time.Second)
		second.frozen.Store(false)
		readFor(t, watch, 7*time.Second)
		if searches := len(second.callsOf("GetQuorum")); !watch.Stale() || searches < 5 || searches > 10 {
			t.Error(watch.Stale(), searches)
		}
		second.stale.Store(false)
		readFor(t, watch, 2*time.Second)
		first.expect(t, "WatchValues", true, false)
		second.expect(t, "WatchValues", true)
		request := &v1.WatchValuesRequest{}
		must(t, proto.Unmarshal(second.callsOf("WatchValues")[0].request, request))
		if watch.Stale() || request.GetCursor() != "c1" {
			t.Error(watch.Stale(), request)
		}
	})
}

func TestReconnectedWatchRequiresQuorumAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := staleVoter(), staleVoter()
		first.cut = codes.Unavailable
		readFor(t, connectTo(t, Options{}, first, second).Values.Watch("", WatchOptions{}), 5*time.Second)
		second.expect(t, "WatchValues", true, false)
		if len(first.callsOf("GetQuorum")) < 2 {
			t.Error("the watch no longer searches")
		}
	})
}

func TestQuorumWatchStaysAndDrawsNoCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := staleVoter(), &voter{}
		client := connectTo(t, Options{}, first, second)
		watch := client.Quorum.Watch(WatchOptions{})
		for range 2 {
			readFor(t, watch, 3*time.Second)
			must(t, readValue(t.Context(), client))
		}
		first.expect(t, "GetValue", true)
		second.expect(t, "WatchQuorum")
	})
}

func TestStaleWaitStaysUntilAnAgentIsCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := &voter{}, staleVoter()
		second.isFree.Store(true)
		time.AfterFunc(3*time.Second, func() { first.stale.Store(true) })
		time.AfterFunc(10*time.Second, func() { second.stale.Store(false) })
		ctx, cancel := context.WithTimeout(t.Context(), 12*time.Second)
		defer cancel()
		_, err := sessionOf(t, connectTo(t, Options{}, first, second)).Lock("a", LockOptions{}).Acquire(ctx)
		must(t, err)
		first.expect(t, "AcquireLock", true, false)
		second.expect(t, "AcquireLock", true)
	})
}

func TestCutCallsContinueWithoutPauses(t *testing.T) {
	for _, code := range []codes.Code{codes.Unavailable, codes.Canceled, codes.Internal, codes.Unknown, codes.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			only := &voter{cut: code}
			client := connectTo(t, Options{}, only)
			session := sessionOf(t, client)
			ctx, cancel := context.WithTimeout(t.Context(), 31*time.Second)
			defer cancel()
			if _, err := session.Lock("a", LockOptions{}).Acquire(ctx); !errors.Is(err, ErrNotGranted) {
				t.Error(code, err)
			}
			calls := only.callsOf("AcquireLock")
			if len(calls) != 11 || !bytes.Equal(calls[0].request, calls[10].request) {
				t.Error(code, len(calls))
			}
			readFor(t, client.Values.Watch("", WatchOptions{GiveUpAfter: time.Second}), 31*time.Second)
			if len(only.callsOf("WatchValues")) != 11 || len(only.callsOf("KeepAlive")) < 11 || session.refusal() != nil {
				t.Error(code, len(only.callsOf("WatchValues")), len(only.callsOf("KeepAlive")), session.refusal())
			}
		})
	}
}

func TestLocalErrorsAreNoCuts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := connectTo(t, Options{}, &voter{})
		_, own := Call(t.Context(), client, true, func(context.Context, *Stubs) (int, error) { return 0, errors.New("own") })
		_, codec := client.Values.Get(t.Context(), "\xff", Local)
		for _, err := range []error{own, codec} {
			if !errors.As(err, new(*RefusedError)) {
				t.Error(err)
			}
		}
	})
}
