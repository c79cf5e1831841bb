package quorate

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// grant is what locks and elections have in common: a session holds a path with a fencing token.
type grant struct {
	session *Session
	at      place
	// hasAsked tells whether this object has ever tried to acquire the path.
	hasAsked atomic.Bool
	// unanswered is the last release that no agent answered before its call returned.
	unanswered atomic.Pointer[entry]
}

type granted interface{ GetToken() *v1.Token }

// giving makes the call that releases a grant with this token. The zero token releases any grant.
type giving = func(Token) withdrawal

// releasing makes a release that keeps its request id until the cluster has forgotten that, and then takes a new one. A
// new request cannot end a later grant, because the path stays in the local queue until the release has ended.
func releasing(send func(ctx context.Context, stubs *Stubs, id string) error) withdrawal {
	id := requestID()
	return func(ctx context.Context, stubs *Stubs) error {
		err := send(ctx, stubs, id)
		if err != nil && failed(stubs.Endpoint, err).Reason == ErrRequestForgotten {
			id = requestID()
		}
		return err
	}
}

// Path returns the path.
func (g *grant) Path() string { return g.at.path }

// Token returns the fencing token. If held is false, this object holds no grant.
func (g *grant) Token() (token Token, held bool) { return g.session.queues.token(g.at, g) }

// Condition returns a condition for changes of [Values]: this object still holds the path with its current token; see
// [IfHeld]. If it does not, the change fails with [ErrNameNotHeld].
func (g *grant) Condition() *v1.ValueCondition {
	token, _ := g.Token()
	return IfHeld(g.at.path, token)
}

func (g *grant) valid() bool {
	_, held := g.Token()
	return held && g.session.IsValid()
}

// entry makes a use of the path, which has not started.
func (g *grant) entry(scoped, joint bool) *entry { return newEntry(g.at, g, scoped, joint) }

// take waits in the local queue, and then at the agents.
func (g *grant) take(ctx context.Context, one *entry, how visit[granted]) (Token, error) {
	g.hasAsked.Store(true)
	how.session, how.entry = g.session, one
	answer, err := how.run(ctx)
	if err != nil {
		return Token{}, err
	}
	if answer == nil {
		if token, held := g.Token(); held {
			return token, nil
		}
		return Token{}, errRevoked
	}
	token := TokenOf(answer.GetToken())
	if !g.session.queues.hold(one, token) {
		_, _ = g.session.giveUp(ctx, one, how.leave)
		return Token{}, errRevoked
	}
	return token, nil
}

// giveUp releases the grant, or leaves the queue.
func (g *grant) giveUp(ctx context.Context, leave giving) error {
	queues := &g.session.queues
	one, held, anybody := queues.release(g.at, g, g.hasAsked.Load())
	before := g.unanswered.Swap(nil)
	switch {
	case held:
	case one != nil || before != nil:
		// The release is under way, or continues in the background.
		limited, cancel := context.WithTimeout(ctx, g.session.pool.options.CallTimeout)
		defer cancel()
		one = cmp.Or(one, before)
		return g.noted(one, queues.outcome(limited, one, one.gone))
	case anybody:
		return errNotOurs
	default:
		// No goroutine uses the path. But the session may hold it, or have a place in the queue, from an earlier run of
		// the program.
		one = g.entry(true, false)
		if queues.enter(one) == waiting {
			queues.end(one, nil)
			return errNotOurs
		}
	}
	_, err := g.session.giveUp(ctx, one, leave(one.token))
	return g.noted(one, err)
}

// noted stores a release without an answer, so that the next call returns its result.
func (g *grant) noted(one *entry, err error) error {
	if isUnanswered(err) || errors.Is(err, context.Canceled) {
		g.unanswered.Store(one)
	}
	return err
}

// during acquires the grant, calls act, and releases the grant, also after a panic.
func (g *grant) during(
	ctx context.Context, one *entry, take func() (Token, error), leave giving, act func(context.Context, Token) error,
) (err error) {
	token, err := take()
	if err != nil {
		return err
	}
	working, done := g.session.Context(ctx, g.session.ttl/6)
	defer func() {
		done()
		// The release must happen even if the context has ended.
		_, gone := g.session.giveUp(context.WithoutCancel(ctx), one, leave(token))
		if err == nil {
			err = gone
		}
	}()
	return act(working, token)
}

// settling is the first timeout of a repeated request, before the session leaves the queue again.
const settling = 100 * time.Millisecond

// withdraw leaves the queue, also if the request to join it has not yet arrived: an agent that was suspended may still
// forward it. So if the session is not in the queue, withdraw repeats the request, and leaves again. The agents then
// know the request id, and the late request has no effect. The result is nil if the session was in the queue, because
// another session held the path. A repeated request without an answer is in the queue, or its grant is late: isFree
// then reads from an agent whether no session holds the path.
func withdraw(
	queue func(context.Context, *Stubs) (granted, error), leave withdrawal, isFree func(context.Context, *Stubs) bool,
) withdrawal {
	return func(ctx context.Context, stubs *Stubs) error {
		first := leave(ctx, stubs)
		isGone := func(err error) bool { return failed(stubs.Endpoint, err).Reason == ErrNameNotHeld }
		for err, span := first, settling; isGone(err); span *= 2 {
			short, cancel := context.WithTimeout(ctx, span)
			_, why := queue(short, stubs)
			cancel()
			if refused := failed(stubs.Endpoint, why); why != nil && !refused.mayPass() && !refused.isCut() {
				// The agents would also refuse the late request.
				return first
			}
			if err = leave(ctx, stubs); !isGone(err) && (err != nil || why != nil && !isFree(ctx, stubs)) {
				return err
			}
		}
		return first
	}
}
