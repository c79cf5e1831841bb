package quorate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// BarrierPlan has the settings of a barrier. All participants must give the same settings.
type BarrierPlan struct {
	// Parties are the participants that the barrier waits for: [Count], [Members], [Group] or [Rendezvous]. Required.
	Parties Parties
	// Double makes the participants also wait for each other when they leave.
	Double bool
	// Departure is what happens if the session of a participant ends while it waits or is inside: [Abort], [Wait] or
	// [Shrink]. A [Rendezvous] ignores it, and goes on. Default: [Abort].
	Departure v1.DeparturePolicy
	// Deadline is the maximum duration of a generation, from the first arrival to the last. After it, the generation is
	// broken, unless it is a [Rendezvous] that can go on without the late. Default: no limit.
	Deadline time.Duration
	// StaysOpen keeps the barrier open after all participants have arrived. Sessions that enter later pass at once,
	// until [Barrier.Abort] closes the barrier or a majority of the voters restarts. Not allowed with Double.
	StaysOpen bool
}

// What happens if the session of a participant ends while it waits, or while it is inside a double barrier.
const (
	// Abort: the generation is broken: nobody passes, or nobody leaves without an error.
	Abort = v1.DeparturePolicy_DEPARTURE_POLICY_ABORT
	// Wait: the barrier waits for another participant in its place. One that was inside counts as having left.
	Wait = v1.DeparturePolicy_DEPARTURE_POLICY_WAIT
	// Shrink: the barrier waits for one participant fewer. One that was inside counts as having left.
	Shrink = v1.DeparturePolicy_DEPARTURE_POLICY_SHRINK
)

// Parties are the participants that a barrier waits for.
type Parties func(*v1.BarrierPlan)

// Count waits for this number of sessions. Further ones wait for the next generation.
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

// Rendezvous waits for least to most sessions. Each generation waits for the participants of the last one whose sessions
// live, and takes in newcomers. Further ones wait as spares. In the first generation, and after the loss of a
// participant, it waits lastCall for further arrivals once least are there.
func Rendezvous(least, most uint32, lastCall time.Duration) Parties {
	return func(plan *v1.BarrierPlan) {
		parties := &v1.RendezvousParties{Least: least, Most: most}
		if lastCall != 0 {
			parties.LastCall = durationpb.New(lastCall)
		}
		plan.Parties = &v1.BarrierPlan_Rendezvous{Rendezvous: parties}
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
	answer, err := b.pass(ctx, nil, MeetOptions{EnterOptions: options, RankOnly: true})
	return answer.GetGeneration(), err
}

// Meet is [Barrier.Enter] with a value for the other participants: at most 64 KiB, and 1 MiB for all that wait. It
// returns the result of the generation.
//
// Errors: those of [Barrier.Enter]; [ErrClusterState] if an agent is older than 0.5.0, or the generation passed too long
// ago to have a result. Its text says if the barrier was passed nevertheless.
func (b *Barrier) Meet(ctx context.Context, value []byte) (BarrierResult, error) {
	return b.MeetWith(ctx, value, MeetOptions{})
}

// MeetOptions are options of [Barrier.MeetWith]. The zero value does the same as [Barrier.Meet].
type MeetOptions struct {
	EnterOptions
	// RankOnly leaves the participants and their values out of this caller's result.
	RankOnly bool
}

// MeetWith is [Barrier.Meet] with options, and has the errors of [Barrier.EnterAs] as well. To continue to wait with
// [WaitOptions.KeepPlace], give the same value and options.
func (b *Barrier) MeetWith(ctx context.Context, value []byte, options MeetOptions) (BarrierResult, error) {
	answer, err := b.pass(ctx, value, options)
	if err == nil && answer.GetResult() == nil {
		err = &RefusedError{Code: codes.FailedPrecondition, Reason: ErrClusterState, Message: fmt.Sprintf(
			"%s: generation %d was passed, but has no result: results need all agents at 0.5.0, or the generation is too old",
			b.path, answer.GetGeneration(),
		)}
	}
	if err != nil {
		return BarrierResult{Rank: NoRank}, err
	}
	return barrierResultOf(answer.GetGeneration(), answer.GetResult()), nil
}

// pass enters the barrier, and finds out after a timeout whether it was passed nevertheless.
func (b *Barrier) pass(ctx context.Context, value []byte, options MeetOptions) (*v1.EnterBarrierResponse, error) {
	begun := time.Now()
	answer, isGone, err := b.enter(ctx, value, options)
	// All may have arrived at the moment when the session left. The same request then returns the generation.
	for tries := 0; isGone && tries < 2; tries++ {
		again, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
		options.KeepPlace = false
		passed, isStillGone, why := b.enter(again, value, options)
		cancel()
		isGone = isStillGone
		var late *NotGrantedError
		if errors.As(why, &late) {
			late.Waited = time.Since(begun)
		}
		if why == nil || late != nil || errors.As(why, new(*RefusedError)) {
			answer, err = passed, why
		}
	}
	return answer, err
}

// enter enters the barrier. If it fails without being canceled, isGone tells whether the session was not at the
// barrier.
func (b *Barrier) enter(
	ctx context.Context, value []byte, options MeetOptions,
) (answer *v1.EnterBarrierResponse, isGone bool, err error) {
	request := &v1.EnterBarrierRequest{
		Session: b.session.token, Path: b.path, Plan: b.plan,
		Participant: options.Participant, Generation: options.Generation, Value: value, WithParticipants: !options.RankOnly,
	}
	// The withdrawal may outlast this call.
	var withdrawn atomic.Pointer[v1.LeaveBarrierResponse]
	entering := visit[*v1.EnterBarrierResponse]{
		session: b.session,
		entry:   newEntry(place{path: b.path}, nil, true, true),
		why:     "not all have come",
		keep:    options.KeepPlace,
		ask: func(ctx context.Context, stubs *Stubs) (*v1.EnterBarrierResponse, error) {
			// An earlier request may still be under way until this use is admitted.
			if request.GetRequestId() == "" {
				request.RequestId = b.entering.id(arrival{options.Participant, options.Generation, string(value), options.RankOnly})
			}
			return stubs.Barriers.EnterBarrier(ctx, request)
		},
		leave: b.goAway(&withdrawn),
	}
	answer, err = entering.run(ctx)
	if late, ok := errors.AsType[*NotGrantedError](err); ok {
		late.late.Absent = withdrawn.Load().GetAbsent()
	}
	// The agent reports a broken generation only once.
	if errors.Is(err, context.DeadlineExceeded) && errors.Is(entering.told, ErrBarrierBroken) {
		err = entering.told
	}
	b.entering.done(err)
	if err == nil {
		b.session.queues.end(entering.entry, nil)
		// The id of a Leave that timed out would get the response of an earlier generation.
		b.leaving.done(nil)
	}
	isGone = !errors.Is(err, context.Canceled) && errors.Is(entering.told, ErrBarrierNotThere)
	return answer, isGone, err
}

// goAway leaves the barrier, and stores the response. After that, the next call makes a new request.
func (b *Barrier) goAway(response *atomic.Pointer[v1.LeaveBarrierResponse]) withdrawal {
	request := &v1.LeaveBarrierRequest{Session: b.session.token, Path: b.path, RequestId: requestID()}
	return func(ctx context.Context, stubs *Stubs) error {
		answer, err := stubs.Barriers.LeaveBarrier(ctx, request)
		if err == nil {
			response.Store(answer)
			b.entering.done(nil)
		}
		return err
	}
}

// Leave leaves a double barrier, and waits until all participants have left. It returns the generation. If the session
// still waits to enter the barrier, it gives up its place, and Leave returns at once. A participant whose work has failed
// calls [Barrier.Abort] instead.
//
// Errors: [context.DeadlineExceeded] if not all participants left in time: Leave takes up to 1 s more to name those that
// are still inside, and the same call continues to wait; [ErrBarrierBroken] if a participant aborted, or its session
// ended inside with the policy [Abort]; [ErrBarrierNotThere] if the session is not at the barrier; [ErrSessionEnded] or
// another session error if the session is over.
func (b *Barrier) Leave(ctx context.Context) (uint64, error) {
	result, err := b.LeaveWithResult(ctx)
	return result.Generation, err
}

// LeaveWithResult is [Barrier.Leave], and also returns the participants whose sessions ended inside.
func (b *Barrier) LeaveWithResult(ctx context.Context) (LeaveResult, error) {
	request := &v1.LeaveBarrierRequest{Session: b.session.token, Path: b.path, RequestId: b.leaving.id(arrival{})}
	answer, err := wait(ctx, b.session.pool, func(ctx context.Context, stubs *Stubs) (*v1.LeaveBarrierResponse, error) {
		return stubs.Barriers.LeaveBarrier(ctx, request)
	})
	b.leaving.done(err)
	if err == nil {
		b.entering.done(nil)
	}
	if late, ok := errors.AsType[*DeadlineError](err); ok {
		err = b.whyNotLeft(ctx, late)
	}
	return LeaveResult{Generation: answer.GetGeneration(), Absent: answer.GetAbsent()}, err
}

// whyNotLeft returns the error of a timeout in Leave. If the cluster has the request, the agent was not silent.
func (b *Barrier) whyNotLeft(ctx context.Context, late *DeadlineError) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
	defer cancel()
	barrier, err := (&Barriers{pool: b.session.pool}).GetWith(ctx, b.path, Latest)
	if err != nil || !slices.Contains(barrier.GetLeavingSessionIds(), b.session.ID()) {
		return late
	}
	text := fmt.Sprintf("%s: waited %v, but not all participants have left", b.path, late.Limit.Round(time.Millisecond))
	absent := barrier.GetAbsent()
	return &DeadlineError{Limit: late.Limit, Absent: absent, text: text + absentClause("still inside", absent)}
}

// Abort breaks the current generation: nobody passes, and all waiting calls fail. It returns the generation. The
// human-readable reason has at most 128 bytes. Abort also closes a barrier that stays open, and any session may do
// that.
//
// Errors: [ErrBarrierNotThere] if the session does not wait, is not inside, and did not pass the last generation.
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
	value       string
	rankOnly    bool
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
