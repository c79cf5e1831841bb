package quorate

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
)

// grace is how much longer than its context a call may take to leave the queue.
const grace = time.Second

// WaitOptions are options of [Lock.AcquireWith], [Election.CampaignWith] and [Barrier.EnterWith]. The zero value does
// the same as the methods without options.
type WaitOptions struct {
	// KeepPlace keeps the place in the queue, or at the barrier, when the context ends. The same call then continues to
	// wait. Until then, the session may get the lock or lead while no call waits for it. Default: the session leaves
	// the queue.
	KeepPlace bool
}

// withdrawal is a call that releases a name or leaves a queue.
type withdrawal = func(context.Context, *Stubs) error

// visit is a call that waits for other sessions: how it asks, and how it leaves the queue.
type visit[T any] struct {
	session *Session
	entry   *entry
	// why is the reason in the error if the wait times out while agents answer.
	why  string
	keep bool
	// try makes the call fail at once if the name is not free.
	try   bool
	ask   func(context.Context, *Stubs) (T, error)
	leave withdrawal

	// told is the error with which the agents answered the withdrawal.
	told error
}

var (
	// errNotFree: another goroutine of this program uses the name.
	errNotFree = errors.New("another goroutine uses it")
	// errRevoked: another goroutine has released what this call waited for.
	errRevoked = notHeld("it was given up by another call")
	// errNotOurs: another object of the session holds what this object should release.
	errNotOurs = notHeld("this object does not hold it, but another one of the session uses it")
)

// run waits in the local queue, and then at the agents. After a success, the entry stays in the queue. After a timeout
// or a cancellation, the session has left the queue, or leaves it in the background if no agent answers. The answer is
// nil if the same object already holds the name.
func (v *visit[T]) run(ctx context.Context) (answer T, err error) {
	s, begun := v.session, time.Now()
	if err := s.refusal(); err != nil {
		return answer, err
	}
	ctx, revoke := context.WithCancel(ctx)
	defer revoke()
	v.entry.revoke = revoke
	state := s.queues.enter(v.entry)
	if state == waiting && v.try {
		s.queues.end(v.entry, nil)
		return answer, errNotFree
	}
	if state == waiting {
		state = s.queues.await(ctx, s.ctx, v.entry)
	}
	if state == over {
		return answer, v.missed(ctx, time.Since(begun))
	}
	if state == merged && s.IsValid() {
		return answer, nil
	}
	var reached bool
	answer, err = v.call(ctx, &reached)
	if err == nil || state == merged {
		return answer, err
	}
	// The wait is over, also if another call has ended it.
	revoke()
	isRefused := errors.As(err, new(*RefusedError))
	if !reached || isRefused {
		s.queues.end(v.entry, nil)
	} else {
		err = v.giveUp(ctx, time.Since(begun), err)
	}
	if gone := s.refusal(); isRefused && gone != nil {
		// The session ended, and lost its place in the queue.
		return answer, gone
	}
	if !isRefused && s.queues.isRevoked(v.entry) {
		return answer, errRevoked
	}
	return answer, err
}

// call asks the agents, and records whether a request may have reached one.
func (v *visit[T]) call(ctx context.Context, reached *bool) (T, error) {
	invoke := func(ctx context.Context, stubs *Stubs) (T, error) {
		answer, err := v.ask(ctx, stubs)
		*reached = *reached || !deliveryOf(ctx).isUnsent()
		return answer, err
	}
	if v.try {
		return ask(ctx, v.session.pool, invoke)
	}
	return wait(ctx, v.session.pool, invoke)
}

// missed returns why the entry was not admitted in time.
func (v *visit[T]) missed(ctx context.Context, waited time.Duration) error {
	s := v.session
	if s.queues.isRevoked(v.entry) {
		return errRevoked
	}
	late := &DeadlineError{Limit: waited}
	switch err := ctx.Err(); {
	case errors.Is(err, context.DeadlineExceeded) && v.entry.isStuck:
		return late
	case errors.Is(err, context.DeadlineExceeded):
		return v.notGranted(waited, late)
	case err != nil:
		return err
	}
	return s.overWhy()
}

// giveUp leaves the queue, unless the call keeps its place, and returns the error of the wait.
func (v *visit[T]) giveUp(ctx context.Context, waited time.Duration, err error) error {
	s := v.session
	left := false
	if v.keep && !s.queues.isRevoked(v.entry) {
		s.queues.end(v.entry, nil)
	} else {
		left, v.told = s.giveUp(ctx, v.entry, v.leave)
	}
	// A barrier that the session is not at may have been passed.
	if left && (v.told == nil || errors.Is(v.told, ErrNameNotHeld)) {
		err = withKnownOutcome(err)
	}
	var late *DeadlineError
	switch {
	case v.try || !errors.As(err, &late):
		return err
	case left && v.told != nil, !left && !s.pool.answers(ctx):
		// No agent had the request, or no agent answers now. So it is not known whether another session holds the name.
		return err
	}
	return v.notGranted(waited, late)
}

func (v *visit[T]) notGranted(waited time.Duration, late *DeadlineError) error {
	late.unknown = false
	return &NotGrantedError{Path: v.entry.at.path, Waited: waited, why: v.why, late: late}
}

// giveUp releases an entry, and returns the result. It waits up to the grace time longer than the context, and then
// continues in the background. It returns false if the agents need not be told, because other goroutines still use the
// name.
func (s *Session) giveUp(ctx context.Context, one *entry, leave withdrawal) (begun bool, err error) {
	if begun = s.queues.depart(one); begun {
		limit := s.pool.options.CallTimeout
		if ctx.Err() != nil {
			limit = grace
		}
		if !s.work(ctx, func(ctx context.Context) { s.leave(ctx, one, limit, leave) }) {
			s.queues.end(one, s.refusal())
		}
	}
	return begun, s.queues.outcome(ctx, one, one.told)
}

// leave repeats a withdrawal until an agent answers or the session is over.
func (s *Session) leave(ctx context.Context, one *entry, limit time.Duration, leave withdrawal) {
	for {
		_, err := call(ctx, s.pool, limit, kind{}, func(ctx context.Context, stubs *Stubs) (struct{}, error) {
			return struct{}{}, leave(ctx, stubs)
		})
		if errors.Is(err, context.Canceled) {
			err = s.overWhy()
		}
		if !isUnanswered(err) {
			s.queues.end(one, err)
			return
		}
		s.queues.tell(one, err)
		// The next call returns the error if the session is over.
		_ = pause(ctx, grace)
		limit = s.pool.options.CallTimeout
	}
}

// isUnanswered tells whether no agent has given a definite answer to a call.
func isUnanswered(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) ||
		errors.As(err, new(*RefusedError)) && OutcomeUnknown(err)
}

// answers tells whether any agent responds.
func (p *pool) answers(ctx context.Context) bool {
	_, err := call(context.WithoutCancel(ctx), p, grace, kind{}, probeAgent)
	return err == nil
}

func notHeld(why string) error {
	return &RefusedError{Code: codes.FailedPrecondition, Message: why, Reason: ErrNameNotHeld}
}
