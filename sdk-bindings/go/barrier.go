package quorate

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// BarrierPlan has the settings of a barrier. All participants must give the same settings.
type BarrierPlan struct {
	// Parties are the participants that the barrier waits for: [Count], [Members] or [Group]. Required.
	Parties Parties
	// Double makes the participants also wait for each other when they leave.
	Double bool
	// Departure is what happens if a participant leaves before all have arrived: [Abort], [Wait] or [Shrink]. Default:
	// [Abort].
	Departure v1.DeparturePolicy
	// Deadline is the maximum duration of a generation, from the first arrival to the last. Default: no limit.
	Deadline time.Duration
	// StaysOpen keeps the barrier open after all participants have arrived. Sessions that enter later pass at once,
	// until [Barrier.Abort] closes the barrier or a majority of the voters restarts. Not allowed with Double.
	StaysOpen bool
}

// What happens if a participant leaves before all have arrived.
const (
	// Abort: the generation is broken, and nobody passes.
	Abort = v1.DeparturePolicy_DEPARTURE_POLICY_ABORT
	// Wait: the barrier waits for another participant in its place.
	Wait = v1.DeparturePolicy_DEPARTURE_POLICY_WAIT
	// Shrink: the barrier waits for one participant fewer.
	Shrink = v1.DeparturePolicy_DEPARTURE_POLICY_SHRINK
)

// Parties are the participants that a barrier waits for.
type Parties func(*v1.BarrierPlan)

// Count waits for this number of sessions.
func Count(count uint32) Parties {
	return func(plan *v1.BarrierPlan) { plan.Parties = &v1.BarrierPlan_Count{Count: count} }
}

// Members waits for one session through each member that has these labels; nil for all members.
func Members(labels map[string]string) Parties {
	return func(plan *v1.BarrierPlan) {
		plan.Parties = &v1.BarrierPlan_Members{Members: &v1.MemberParties{Labels: labels}}
	}
}

// Group waits for all sessions of a group, and for at least this number.
func Group(name string, least uint32) Parties {
	return func(plan *v1.BarrierPlan) {
		plan.Parties = &v1.BarrierPlan_Group{Group: &v1.GroupParties{Name: name, Least: least}}
	}
}

// Barrier is a barrier, which a set of sessions passes together or not at all. Each use is a generation, with a rising
// number.
type Barrier struct {
	session *Session
	path    string
	plan    *v1.BarrierPlan
	// The ids of requests without an answer, which the next call repeats.
	entering, leaving pending
}

// Barrier makes a barrier that this session can enter. It sends nothing.
func (s *Session) Barrier(path string, plan BarrierPlan) *Barrier {
	message := &v1.BarrierPlan{IsDouble: plan.Double, Departure: plan.Departure, StaysOpen: plan.StaysOpen}
	if plan.Departure == v1.DeparturePolicy_DEPARTURE_POLICY_UNSPECIFIED {
		message.Departure = Abort
	}
	if plan.Deadline > 0 {
		message.Deadline = durationpb.New(plan.Deadline)
	}
	if plan.Parties != nil {
		plan.Parties(message)
	}
	return &Barrier{session: s, path: path, plan: message}
}

// Path returns the path of the barrier.
func (b *Barrier) Path() string { return b.path }

// Enter enters the barrier, and waits until all participants have arrived or the context ends. It returns the
// generation. When the context ends, the session leaves the barrier before Enter returns or, if no agent answers for 1
// s, in the background.
//
// Errors: [ErrNotGranted], which is also a [context.DeadlineExceeded], if not all participants arrived in time;
// [context.DeadlineExceeded] alone if no agent answered; [ErrBarrierBroken] if the generation was broken, and nobody
// passed; [ErrBarrierMismatch] if the barrier exists with different settings; [ErrBadRequest] if the plan has no
// parties; [ErrSessionEnded] or another session error if the session is over.
func (b *Barrier) Enter(ctx context.Context) (uint64, error) { return b.EnterWith(ctx, WaitOptions{}) }

// EnterWith is [Barrier.Enter] with options. With [WaitOptions.KeepPlace], the same call continues to wait, and returns
// at once if all have arrived in the meantime. [Barrier.Leave] leaves the barrier.
func (b *Barrier) EnterWith(ctx context.Context, options WaitOptions) (uint64, error) {
	return b.EnterAs(ctx, EnterOptions{WaitOptions: options})
}

// EnterOptions are options for entering a barrier. The zero value does the same as [Barrier.Enter].
type EnterOptions struct {
	WaitOptions
	// Participant is a name of the caller that outlives its session, such as "worker-3": at most 128 bytes, unique
	// among the participants. After a restart, the worker takes over the place of its earlier session, also inside a
	// double barrier. So the restart does not break the barrier, and the worker is not counted twice. Default: none.
	Participant string
	// Generation is the generation to pass: one more than the last one that the caller passed. If all have arrived for
	// it in the meantime, the call returns at once. Default: the current generation.
	Generation uint64
}

// EnterAs is [Barrier.EnterWith] for a participant that may restart.
//
// Errors: those of [Barrier.Enter]; [ErrBarrierNotThere] if another session with the same Participant has taken over
// the place.
func (b *Barrier) EnterAs(ctx context.Context, options EnterOptions) (uint64, error) {
	begun := time.Now()
	generation, isGone, err := b.enter(ctx, options)
	// All may have arrived at the moment when the session left. The same request then returns the generation.
	for tries := 0; isGone && tries < 2; tries++ {
		again, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
		options.KeepPlace = false
		passed, isStillGone, why := b.enter(again, options)
		cancel()
		isGone = isStillGone
		var late *NotGrantedError
		if errors.As(why, &late) {
			late.Waited = time.Since(begun)
		}
		if why == nil || late != nil || errors.As(why, new(*RefusedError)) {
			generation, err = passed, why
		}
	}
	return generation, err
}

// enter enters the barrier. If it fails without being canceled, isGone tells whether the session was not at the
// barrier.
func (b *Barrier) enter(ctx context.Context, options EnterOptions) (generation uint64, isGone bool, err error) {
	request := &v1.EnterBarrierRequest{
		Session: b.session.token, Path: b.path, Plan: b.plan,
		Participant: options.Participant, Generation: options.Generation,
	}
	entering := visit[*v1.EnterBarrierResponse]{
		session: b.session,
		entry:   newEntry(place{path: b.path}, nil, true, true),
		why:     "not all have come",
		keep:    options.KeepPlace,
		ask: func(ctx context.Context, stubs *Stubs) (*v1.EnterBarrierResponse, error) {
			// An earlier request may still be under way until this use is admitted.
			if request.GetRequestId() == "" {
				request.RequestId = b.entering.id(arrival{options.Participant, options.Generation})
			}
			return stubs.Barriers.EnterBarrier(ctx, request)
		},
		leave: b.goAway(),
	}
	answer, err := entering.run(ctx)
	b.entering.done(err)
	if err == nil {
		b.session.queues.end(entering.entry, nil)
	}
	isGone = !errors.Is(err, context.Canceled) && errors.Is(entering.told, ErrBarrierNotThere)
	return answer.GetGeneration(), isGone, err
}

// goAway leaves the barrier. After that, the next call makes a new request.
func (b *Barrier) goAway() withdrawal {
	request := &v1.LeaveBarrierRequest{Session: b.session.token, Path: b.path, RequestId: requestID()}
	return func(ctx context.Context, stubs *Stubs) error {
		_, err := stubs.Barriers.LeaveBarrier(ctx, request)
		if err == nil {
			b.entering.done(nil)
		}
		return err
	}
}

// Leave leaves a double barrier, and waits until all participants have left or have ended. It returns the generation.
// If the session still waits to enter the barrier, it gives up its place, and Leave returns at once.
//
// Errors: [context.DeadlineExceeded] if not all participants left in time, and the same call continues to wait;
// [ErrBarrierNotThere] if the session is not at the barrier; [ErrSessionEnded] or another session error if the session
// is over.
func (b *Barrier) Leave(ctx context.Context) (uint64, error) {
	request := &v1.LeaveBarrierRequest{Session: b.session.token, Path: b.path, RequestId: b.leaving.id(arrival{})}
	answer, err := wait(ctx, b.session.pool, func(ctx context.Context, stubs *Stubs) (*v1.LeaveBarrierResponse, error) {
		return stubs.Barriers.LeaveBarrier(ctx, request)
	})
	b.leaving.done(err)
	if err == nil {
		b.entering.done(nil)
	}
	return answer.GetGeneration(), err
}

// Abort breaks the current generation: nobody passes, and all waiting calls fail. It returns the generation. The
// human-readable reason has at most 128 bytes. Abort also closes a barrier that stays open, and any session may do
// that.
//
// Errors: [ErrBarrierNotThere] if the session has not entered the barrier.
func (b *Barrier) Abort(ctx context.Context, reason string) (uint64, error) {
	id := requestID()
	answer, err := ask(ctx, b.session.pool, func(ctx context.Context, stubs *Stubs) (*v1.AbortBarrierResponse, error) {
		return stubs.Barriers.AbortBarrier(ctx, &v1.AbortBarrierRequest{
			Session: b.session.token, Path: b.path, Reason: reason, RequestId: id, RequestAge: requestAge(ctx),
		})
	})
	return answer.GetGeneration(), err
}

// arrival is the part of a request that may differ between two calls for the same barrier.
type arrival struct {
	participant string
	generation  uint64
}

// pending is the id of a request, which later calls repeat until it is answered.
type pending struct {
	lock sync.Mutex
	text string
	of   arrival
}

// id returns the id of the last request if that has no answer and was for the same arrival, and otherwise a new one.
func (p *pending) id(of arrival) string {
	p.lock.Lock()
	defer p.lock.Unlock()
	if p.text == "" || p.of != of {
		p.text, p.of = requestID(), of
	}
	return p.text
}

// done records the result of a request. After an answer, the next request gets a new id.
func (p *pending) done(err error) {
	if err != nil && !errors.As(err, new(*RefusedError)) {
		return
	}
	p.lock.Lock()
	defer p.lock.Unlock()
	p.text = ""
}
