package quorate

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// quorumClient returns a client of agents that answer GetQuorum with the function. The fake clock of synctest moves the
// timers of a lease, but not the clock by which it runs out.
func quorumClient(t *testing.T, answer func() (*v1.Quorum, error)) (*Client, *agents) {
	a := &agents{answers: map[string]func() (proto.Message, error){"GetQuorum": func() (proto.Message, error) {
		quorum, err := answer()
		return &v1.GetQuorumResponse{Quorum: quorum}, err
	}}}
	session := a.session(t, nil)
	session.Detach()
	return &Client{pool: session.pool}, a
}

func quorumFor(span time.Duration, epoch uint64) *v1.Quorum {
	return &v1.Quorum{Granted: true, Epoch: epoch, ValidDuration: durationpb.New(span)}
}

func TestAwaitQuorumWaitsForTheFirstEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hasQuorum atomic.Bool
		client, a := quorumClient(t, func() (*v1.Quorum, error) {
			if hasQuorum.Load() {
				return quorumFor(time.Hour, 7), nil
			}
			return &v1.Quorum{Text: "minority"}, nil
		})
		client.pool.preferred.Store(1)
		for _, why := range []string{"n1:1: no quorum: minority", "n1:1: silent"} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			_, err := client.AwaitQuorum(ctx)
			cancel()
			if !errors.As(err, new(*DeadlineError)) || !strings.Contains(err.Error(), why) {
				t.Fatal(err)
			}
			a.freeze("n1:1", true)
			hasQuorum.Store(true)
		}
		time.AfterFunc(time.Minute, func() { a.freeze("n1:1", false) })
		lease, err := client.AwaitQuorum(t.Context())
		must(t, err)
		if !lease.IsValid() || lease.Epoch() != 7 {
			t.Error(lease.Left(), lease.Epoch())
		}
	})
}

func TestAwaitQuorumEndsWithARefusal(t *testing.T) {
	client, _ := quorumClient(t, func() (*v1.Quorum, error) { return nil, refusedWith(codes.Unauthenticated, ErrBadKey) })
	if _, err := client.AwaitQuorum(t.Context()); !errors.Is(err, ErrBadKey) {
		t.Error(err)
	}
}

func TestLeaseIsRenewedUntilItOrItsClientIsClosed(t *testing.T) {
	for _, closesClient := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var epoch atomic.Uint64
			client, a := quorumClient(t, func() (*v1.Quorum, error) {
				next := epoch.Add(1)
				return quorumFor(time.Duration(next)*3*time.Hour, next), nil
			})
			lease, err := client.AwaitQuorum(t.Context())
			must(t, err)
			ctx, cancel := lease.Context(t.Context(), 0)
			defer cancel()
			time.Sleep(61 * time.Minute)
			if lease.Epoch() != 2 || lease.Left() < 5*time.Hour || ctx.Err() != nil {
				t.Error(lease.Epoch(), lease.Left(), ctx.Err())
			}
			if closesClient {
				client.Close()
			} else {
				lease.Close()
			}
			if lease.IsValid() || !errors.Is(context.Cause(ctx), ErrClosed) {
				t.Error(lease.Left(), context.Cause(ctx))
			}
			if time.Sleep(3 * time.Hour); a.count("GetQuorum") != 2 {
				t.Error("it is still renewed")
			}
		})
	}
}

func TestPromiseCountsFromTheRequest(t *testing.T) {
	const delay = 50 * time.Millisecond
	client, _ := quorumClient(t, func() (*v1.Quorum, error) {
		time.Sleep(delay)
		return quorumFor(time.Hour, 1), nil
	})
	lease, err := client.AwaitQuorum(t.Context())
	must(t, err)
	if left := lease.Left(); left > time.Hour-delay {
		t.Error(left)
	}
}

func TestLeaseThatHasRunOutStaysOver(t *testing.T) {
	var isLost atomic.Bool
	client, _ := quorumClient(t, func() (*v1.Quorum, error) {
		quorum := quorumFor(100*time.Millisecond, 1)
		quorum.Granted = !isLost.Load()
		return quorum, nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	lease, err := client.AwaitQuorum(ctx)
	must(t, err)
	isLost.Store(true)
	if err := lease.WaitLost(ctx, 0); !errors.Is(err, ErrNotRenewed) {
		t.Fatal(err)
	}
	lease.extend(promise{now(), time.Hour, 2})
	if lease.promise.left() > 0 || lease.IsValid() || lease.Epoch() != 1 {
		t.Error(lease.promise)
	}
}
