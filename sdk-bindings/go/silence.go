package quorate

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

const (
	// probeInterval is the time between an answer and the next probe, and how long a call waits before it is probed for.
	probeInterval = 500 * time.Millisecond
	// probeTimeout is the time that an agent has to answer a probe.
	probeTimeout = 1250 * time.Millisecond
	// probeSlack is how late a probe may time out. If it is later, this program was paused or starved, and may have
	// missed the answer.
	probeSlack = 250 * time.Millisecond
)

// probe notices when an agent stops responding although the connection is open: its process is suspended, or its
// machine has lost the network. All watches and waiting calls of a connection share it. It runs only while it has users.
type probe struct {
	pool  *pool
	stubs *Stubs
	// isStale tells whether the last answer was that of a stale agent.
	isStale atomic.Bool

	lock  sync.Mutex
	users map[*func()]struct{}
	stop  context.CancelFunc
}

// join has onSilence called whenever the agent is silent, until leave is called. onSilence must not block.
func (p *probe) join(onSilence func()) (leave func()) {
	p.lock.Lock()
	defer p.lock.Unlock()
	if len(p.users) == 0 {
		ctx, stop := context.WithCancel(p.pool.ctx)
		p.users, p.stop = map[*func()]struct{}{}, stop
		p.pool.background.start(func() { p.run(ctx) })
	}
	p.users[&onSilence] = struct{}{}
	return func() {
		p.lock.Lock()
		defer p.lock.Unlock()
		if delete(p.users, &onSilence); len(p.users) == 0 {
			p.stop()
		}
	}
}

func (p *probe) run(ctx context.Context) {
	for ctx.Err() == nil {
		sent := time.Now()
		answer, err := once(ctx, probeTimeout, func(ctx context.Context) (*v1.GetQuorumResponse, error) {
			return probeAgent(ctx, p.stubs)
		})
		failure, late := failed(p.stubs.Endpoint, err), time.Since(sent)-probeTimeout
		if !failure.isSilence() || late < -early {
			p.isStale.Store(answer.GetHeader().GetStale())
			_ = pause(ctx, probeInterval)
		} else if late <= probeSlack {
			p.tellSilence(ctx)
		}
	}
}

func (p *probe) tellSilence(ctx context.Context) {
	p.lock.Lock()
	defer p.lock.Unlock()
	// Otherwise the users are those of a later run.
	if ctx.Err() == nil {
		for onSilence := range p.users {
			(*onSilence)()
		}
	}
}

// move ends an attempt that waits at a stale agent, because the agent at this index is current.
type move struct{ index int }

func (move) Error() string { return "another agent is current" }

// guard returns a context for a call that may wait for a long time. The context ends when the agent is silent. Call the
// function at the end.
//
// While the agent is stale, guard calls search, unless that is nil. If it finds an agent, the context ends with a move
// as its cause.
func (p *probe) guard(ctx context.Context, search func(context.Context) int) (context.Context, context.CancelFunc) {
	guarded, cancel := context.WithCancelCause(ctx)
	// Most calls end before this, and need no goroutine.
	waited := time.AfterFunc(probeInterval, func() {
		defer p.join(func() { cancel(nil) })()
		for span := probeInterval; search != nil && pause(guarded, span) == nil; span = searchTime {
			if !p.isStale.Load() {
				continue
			}
			if found := search(guarded); found != notFound {
				cancel(move{found})
			}
		}
		<-guarded.Done()
	})
	return guarded, func() {
		waited.Stop()
		cancel(nil)
	}
}

// probeAgent asks for the state of an agent, which answers at once.
func probeAgent(ctx context.Context, stubs *Stubs) (*v1.GetQuorumResponse, error) {
	return stubs.Quorum.GetQuorum(ctx, &v1.GetQuorumRequest{Probe: true})
}
