package quorate

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

func TestWatchesAndWaitsLeaveAFrozenAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := &voter{}, &voter{}
		second.isFree.Store(true)
		client := connectTo(t, Options{}, first, second)
		var granted atomic.Bool
		lock := sessionOf(t, client).Lock("a", LockOptions{})
		go func() {
			_, err := lock.Acquire(t.Context())
			granted.Store(err == nil)
		}()
		watch := client.Values.Watch("", WatchOptions{})
		readFor(t, watch, 3*time.Second)
		first.frozen.Store(true)
		readFor(t, watch, 2*time.Second)
		if watch.Endpoint() != client.pool.stubs[1].Endpoint || watch.Stale() || !granted.Load() {
			t.Error(watch.Endpoint(), watch.Stale(), granted.Load())
		}
	})
}

func TestUnreadWatchAtAFrozenAgentIsStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		only := &voter{}
		watch := connectTo(t, Options{}, only).Values.Watch("", WatchOptions{})
		readFor(t, watch, time.Second)
		only.frozen.Store(true)
		time.Sleep(2 * time.Second)
		if !watch.Stale() {
			t.Error("not stale")
		}
		only.frozen.Store(false)
		if readFor(t, watch, time.Second); watch.Stale() {
			t.Error("still stale")
		}
	})
}

func TestOneProbeRunsWhileItHasUsers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		only := &voter{}
		client := connectTo(t, Options{}, only)
		ctx, cancel := context.WithCancel(t.Context())
		for _, path := range []string{"a", "b", "c"} {
			lock := sessionOf(t, client).Lock(path, LockOptions{})
			go func() { _, _ = lock.Acquire(ctx) }()
			go func() {
				watch := client.Values.Watch(path, WatchOptions{})
				defer watch.Close()
				for range watch.All(ctx) {
				}
			}()
		}
		time.Sleep(10*probeInterval - time.Millisecond)
		cancel()
		time.Sleep(5 * time.Second)
		probes, request := only.callsOf("GetQuorum"), &v1.GetQuorumRequest{}
		must(t, proto.Unmarshal(probes[0].request, request))
		if len(probes) != 10 || !request.GetProbe() {
			t.Error(len(probes), request)
		}
	})
}

func TestOpeningIsProbedOnlyInTheFirstRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := &voter{}, &voter{}
		first.frozen.Store(true)
		second.frozen.Store(true)
		watch := connectTo(t, Options{}, first, second).Values.Watch("", WatchOptions{})
		readFor(t, watch, 2*time.Second)
		second.expect(t, "WatchValues", true)
		readFor(t, watch, 10*time.Second)
		first.frozen.Store(false)
		readFor(t, watch, time.Second)
		first.expect(t, "WatchValues", true, true)
		second.expect(t, "WatchValues", true)
		first.frozen.Store(true)
		readFor(t, watch, 2*time.Second)
		second.expect(t, "WatchValues", true, true)
	})
}

func TestOnlyAPunctualTimeoutIsSilence(t *testing.T) {
	for _, one := range []struct {
		after    time.Duration
		code     codes.Code
		isSilent bool
	}{
		{probeTimeout, codes.DeadlineExceeded, true},
		{probeTimeout + probeSlack + 1, codes.DeadlineExceeded, false},
		{probeTimeout, codes.PermissionDenied, false},
		{time.Millisecond, codes.Canceled, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := &agents{answers: map[string]func() (proto.Message, error){"GetQuorum": func() (proto.Message, error) {
				time.Sleep(one.after)
				return nil, status.Error(one.code, "")
			}}}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			guarded, done := a.session(t, nil).pool.probes[0].guard(ctx, nil)
			defer done()
			if <-guarded.Done(); errors.Is(guarded.Err(), context.Canceled) != one.isSilent {
				t.Error(one, guarded.Err())
			}
		})
	}
}
