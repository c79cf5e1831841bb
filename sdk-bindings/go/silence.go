package quorate

import (
	"context"
	"time"
)

// probe is the time between two probes of an agent while a call waits there, and the time that the agent has to answer.
const probe = time.Second

// move ends an attempt that waits at a stale agent, because the agent at this index is current.
type move struct{ index int }

func (move) Error() string { return "another agent is current" }

// guard returns a context for a call that may wait for a long time. The context ends when the agent stops responding
// although the connection is open: its process is suspended, or its machine has lost the network. The first probe is
// sent after 1 s. Call the function at the end.
//
// While the agent is stale, guard calls search, unless that is nil. If it finds an agent, the context ends with a move
// as its cause.
func guard(ctx context.Context, stubs *Stubs, search func(context.Context) int) (context.Context, context.CancelFunc) {
	guarded, cancel := context.WithCancelCause(ctx)
	// Most calls end before the first probe, and need no goroutine.
	first := time.AfterFunc(probe, func() {
		for err := guarded.Err(); err == nil; err = pause(guarded, probe) {
			if silent, stale := probeAgent(guarded, stubs); silent {
				cancel(nil)
			} else if stale && search != nil {
				if found := search(guarded); found != notFound {
					cancel(move{found})
				}
			}
		}
	})
	return guarded, func() {
		first.Stop()
		cancel(nil)
	}
}

func probeAgent(ctx context.Context, stubs *Stubs) (silent, stale bool) {
	ctx, cancel := context.WithTimeout(ctx, probe)
	defer cancel()
	answer, err := quorum(ctx, stubs)
	failure := failed(stubs.Endpoint, err)
	return failure.isSilence(), answer.GetHeader().GetStale()
}
