package quorate

import (
	"context"
	"errors"
	"sync"
	"time"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

const (
	// quorumPoll is the time between two questions to a node that has no quorum.
	quorumPoll = 100 * time.Millisecond
	// leastRenewal is the shortest time between two renewals of a lease.
	leastRenewal = 10 * time.Millisecond
)

// QuorumLease is the promise that one node has quorum. The SDK renews it at that node. Close it.
//
// Act only while [QuorumLease.IsValid] returns true. The time counts from when the last granted request was sent, by a
// clock that includes suspensions of the machine. No view without the node has quorum before that time has passed.
// A lease that has run out or was closed is over for good: call [Client.AwaitQuorum] for a new one.
type QuorumLease struct {
	// ctx ends when the lease or the client is closed, and with ErrNotRenewed as its cause when the renewals have ended.
	ctx  context.Context
	stop context.CancelCauseFunc
	// contexts has the goroutines of [QuorumLease.Context]. done is closed when they and the renewals have ended.
	contexts group
	done     chan struct{}

	lock    sync.Mutex
	promise promise
}

// promise is what an answer with quorum guarantees.
type promise struct {
	sent  instant
	valid time.Duration
	epoch uint64
}

func (p promise) left() time.Duration { return max(0, p.valid-p.sent.passed()) }

// AwaitQuorum waits until the node of the first endpoint has quorum, and returns a lease that outlives the context. It
// never fails over, because the quorum of another node says nothing about this one. It also waits while the agent is
// down.
//
// Errors: [DeadlineError] at the deadline of the context, [ErrBadKey] if the key is refused.
func (c *Client) AwaitQuorum(ctx context.Context) (*QuorumLease, error) {
	p, begun := c.pool, time.Now()
	retry := keyRetry{key: p.key, endpoints: 1}
	var tried tries
	for {
		granted, why := p.askPromise(ctx, &retry, p.options.CallTimeout)
		if why == nil {
			return newQuorumLease(p, granted, &retry)
		}
		if why.isFinal() {
			return nil, why.refused()
		}
		// An attempt that the deadline has cut short says less than the one before.
		if ctx.Err() == nil || tried == nil {
			tried.note(why.tried())
		}
		if err := p.pause(ctx, quorumPoll); err != nil {
			return nil, err
		}
		if ctx.Err() != nil {
			return nil, &DeadlineError{Limit: time.Since(begun), Tried: tried}
		}
	}
}

// askPromise asks the first endpoint once. It returns a promise that still lasts, or why there is none.
func (p *pool) askPromise(ctx context.Context, retry *keyRetry, limit time.Duration) (promise, *failure) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	stubs, sent := p.stubs[0], now()
	retry.begin()
	answer, err := stubs.Quorum.GetQuorum(ctx, &v1.GetQuorumRequest{})
	if err != nil {
		return promise{}, new(retry.failed(stubs.Endpoint, err))
	}
	quorum := answer.GetQuorum()
	if !quorum.GetGranted() {
		return promise{}, &failure{Endpoint: stubs.Endpoint, Message: "no quorum: " + quorum.GetText()}
	}
	granted := promise{sent, quorum.GetValidDuration().AsDuration(), quorum.GetEpoch()}
	if granted.left() == 0 {
		return promise{}, &failure{Endpoint: stubs.Endpoint, Message: "the promise of quorum was over when it arrived"}
	}
	return granted, nil
}

func newQuorumLease(p *pool, first promise, retry *keyRetry) (*QuorumLease, error) {
	ctx, stop := context.WithCancelCause(p.ctx)
	l := &QuorumLease{ctx: ctx, stop: stop, done: make(chan struct{}), promise: first}
	if !p.background.start(func() {
		defer close(l.done)
		l.keep(p, retry)
		l.contexts.close()
	}) {
		return nil, ErrClosed
	}
	return l, nil
}

// Epoch returns the epoch of the last renewal. It may rise while the lease lasts.
func (l *QuorumLease) Epoch() uint64 {
	l.lock.Lock()
	defer l.lock.Unlock()
	return l.promise.epoch
}

// Left returns for how long the node certainly has quorum if no further renewal is granted; 0 if the lease is over.
func (l *QuorumLease) Left() time.Duration {
	l.lock.Lock()
	defer l.lock.Unlock()
	if l.ctx.Err() != nil {
		return 0
	}
	return l.promise.left()
}

// IsValid tells whether the node has quorum now. It never returns true for too long.
func (l *QuorumLease) IsValid() bool { return l.Left() > 0 }

// WaitLost waits until the lease is over, or until less than margin of its time is left. It returns the reason:
// [ErrNotRenewed]; [ErrClosed] if this program closed the lease or the client; or the error of the context.
//
// After a suspension of the machine, this call may return up to 1 s late; [QuorumLease.IsValid] does not.
func (l *QuorumLease) WaitLost(ctx context.Context, margin time.Duration) error {
	for {
		left := l.Left() - max(margin, 0)
		if l.ctx.Err() != nil && !errors.Is(context.Cause(l.ctx), ErrNotRenewed) {
			return ErrClosed
		}
		if left <= 0 {
			return ErrNotRenewed
		}
		select {
		case <-time.After(min(left, look)):
		case <-l.ctx.Done():
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Context returns a context for work that needs quorum. It is canceled when [QuorumLease.WaitLost] would return, with
// that error as the cause, and when the parent is canceled. Call the function when the work is done.
func (l *QuorumLease) Context(parent context.Context, margin time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	follow := func() { cancel(l.WaitLost(ctx, margin)) }
	if !l.IsValid() || !l.contexts.start(follow) {
		// The lease is over, so this does not wait.
		follow()
	}
	return ctx, func() { cancel(context.Canceled) }
}

// Close ends the lease, and waits until its goroutines have ended. The node keeps its quorum.
func (l *QuorumLease) Close() {
	l.stop(nil)
	<-l.done
}

// keep renews the lease until it is over.
func (l *QuorumLease) keep(p *pool, retry *keyRetry) {
	defer l.stop(ErrNotRenewed)
	for pause(l.ctx, max(l.Left()/3, leastRenewal)) == nil {
		left := l.Left()
		if left == 0 {
			p.options.Logger.Warn("quorum lease has run out", "endpoint", p.stubs[0].Endpoint)
			return
		}
		if granted, why := p.askPromise(l.ctx, retry, left); why == nil {
			l.extend(granted)
		}
	}
}

func (l *QuorumLease) extend(granted promise) {
	l.lock.Lock()
	defer l.lock.Unlock()
	left := l.promise.left()
	if left == 0 {
		return
	}
	l.promise.epoch = granted.epoch
	if granted.left() > left {
		l.promise = granted
	}
}
