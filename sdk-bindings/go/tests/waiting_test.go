package tests

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	quorate "github.com/quorate/quorate/sdk-bindings/go"
)

// queued waits until this number of sessions is in the queue of a lock.
func queued(ctx context.Context, t *testing.T, client *quorate.Client, path string, count uint32) {
	t.Helper()
	for {
		known, err := client.Locks.Get(ctx, path, quorate.Latest)
		must(t, err)
		if known.GetWaiting() == count {
			return
		}
	}
}

func TestWhoGivesUpWaitingNeverGetsTheLock(t *testing.T) {
	ctx, client := connected(t)
	holder, other := open(ctx, t, client, quorate.SessionOptions{}), open(ctx, t, client, quorate.SessionOptions{})
	session := open(ctx, t, client, quorate.SessionOptions{})
	held, lock := holder.Lock("go/give-up", quorate.LockOptions{}), session.Lock("go/give-up", quorate.LockOptions{})
	_, err := held.Acquire(ctx)
	must(t, err)
	start := time.Now()
	_, err = lock.Acquire(withTimeout(t, ctx, 500*time.Millisecond))
	is(t, err, quorate.ErrNotGranted)
	is(t, err, context.DeadlineExceeded)
	var late *quorate.DeadlineError
	var waited *quorate.NotGrantedError
	check(t, errors.As(err, &late) && errors.As(err, &waited) && waited.Path == "go/give-up", err)
	// The timeout begins before the call does.
	elapsed := time.Since(start)
	check(t, elapsed >= 500*time.Millisecond && waited.Waited > 0 && waited.Waited <= elapsed, err)
	check(t, strings.Contains(err.Error(), "go/give-up: waited "), err)
	canceled, cancel := context.WithCancel(ctx)
	ended := make(chan error)
	go func() {
		_, err := lock.Acquire(canceled)
		ended <- err
	}()
	queued(ctx, t, client, "go/give-up", 1)
	cancel()
	is(t, <-ended, context.Canceled)
	queued(ctx, t, client, "go/give-up", 0)
	must(t, held.Release(ctx))
	_, isFree, err := other.Lock("go/give-up", quorate.LockOptions{}).TryAcquire(ctx)
	check(t, isFree && err == nil && !lock.IsValid(), "nobody else has it", err)
}

func TestAPlaceInTheQueueIsKeptWhenThatIsAskedFor(t *testing.T) {
	ctx, client := connected(t)
	holder, session := open(ctx, t, client, quorate.SessionOptions{}), open(ctx, t, client, quorate.SessionOptions{})
	keep := quorate.WaitOptions{KeepPlace: true}
	held, lock := holder.Lock("go/keep", quorate.LockOptions{}), session.Lock("go/keep", quorate.LockOptions{})
	_, err := held.Acquire(ctx)
	must(t, err)
	_, err = lock.AcquireWith(withTimeout(t, ctx, 500*time.Millisecond), keep)
	is(t, err, quorate.ErrNotGranted)
	queued(ctx, t, client, "go/keep", 1)
	must(t, held.Release(ctx))
	_, isFree, err := held.TryAcquire(ctx)
	check(t, !isFree && err == nil, "it is the other one's turn", err)
	_, err = lock.AcquireWith(ctx, keep)
	check(t, err == nil && lock.IsValid(), err)
	_, err = held.AcquireWith(withTimeout(t, ctx, 500*time.Millisecond), keep)
	is(t, err, quorate.ErrNotGranted)
	must(t, held.Release(ctx))
	queued(ctx, t, client, "go/keep", 0)
}

func TestWhoGivesUpWaitingNeverLeadsAndIsNotAtTheBarrier(t *testing.T) {
	ctx, client := connected(t)
	leader, session := open(ctx, t, client, quorate.SessionOptions{}), open(ctx, t, client, quorate.SessionOptions{})
	leads := leader.Election("go/give-up/election", nil)
	_, err := leads.Campaign(ctx)
	must(t, err)
	late := session.Election("go/give-up/election", nil)
	_, err = late.Campaign(withTimeout(t, ctx, 500*time.Millisecond))
	is(t, err, quorate.ErrNotGranted)
	must(t, leads.Resign(ctx))
	nobody, err := client.Elections.Leader(ctx, "go/give-up/election", quorate.Latest)
	check(t, nobody == nil && err == nil, "who gave up does not lead", nobody, err)

	plan := quorate.BarrierPlan{Parties: quorate.Count(2), Departure: quorate.Wait}
	gate, other := session.Barrier("go/give-up/gate", plan), leader.Barrier("go/give-up/gate", plan)
	_, err = gate.Enter(withTimeout(t, ctx, 500*time.Millisecond))
	is(t, err, quorate.ErrNotGranted)
	_, err = other.EnterWith(withTimeout(t, ctx, 500*time.Millisecond), quorate.WaitOptions{KeepPlace: true})
	is(t, err, quorate.ErrNotGranted)
	generation, err := gate.Enter(ctx)
	must(t, err)
	same, err := other.Enter(ctx)
	check(t, generation == same && err == nil, "a place that was kept is taken up again", err)
	_, err = gate.EnterWith(withTimeout(t, ctx, 500*time.Millisecond), quorate.WaitOptions{KeepPlace: true})
	is(t, err, quorate.ErrNotGranted)
	_, err = gate.Leave(ctx)
	must(t, err)
	_, err = gate.Enter(withTimeout(t, ctx, 500*time.Millisecond))
	is(t, err, quorate.ErrNotGranted)
	ended := make(chan error)
	go func() {
		_, err := gate.Enter(ctx)
		ended <- err
	}()
	generation, err = other.Enter(ctx)
	must(t, err)
	must(t, <-ended)
	check(t, generation > same, "who left and came again is there", generation, same)
}

func TestGoroutinesOfOneSessionExcludeEachOther(t *testing.T) {
	ctx, client := connected(t)
	session, other := open(ctx, t, client, quorate.SessionOptions{}), open(ctx, t, client, quorate.SessionOptions{})
	shared := session.Lock("go/turns", quorate.LockOptions{})
	var inside, most, done atomic.Int32
	var working sync.WaitGroup
	for number := range 12 {
		lock := shared
		if number%3 == 0 {
			lock = session.Lock("go/turns", quorate.LockOptions{})
		} else if number%3 == 1 {
			lock = other.Lock("go/turns", quorate.LockOptions{})
		}
		working.Go(func() {
			err := lock.Do(ctx, func(context.Context, quorate.Token) error {
				most.Store(max(most.Load(), inside.Add(1)))
				time.Sleep(5 * time.Millisecond)
				inside.Add(-1)
				done.Add(1)
				return nil
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	working.Wait()
	check(t, most.Load() == 1 && done.Load() == 12, most.Load(), done.Load())
}

func TestWhoGivesUpAtAnyMomentLeavesNothingBehind(t *testing.T) {
	ctx, client := connected(t)
	sessions := []*quorate.Session{open(ctx, t, client, quorate.SessionOptions{}), open(ctx, t, client, quorate.SessionOptions{})}
	shared := sessions[0].Lock("go/any-moment", quorate.LockOptions{})
	var inside, most, done atomic.Int32
	var working sync.WaitGroup
	for worker := range 8 {
		working.Go(func() {
			for round := range 25 {
				lock := shared
				if worker%2 == 0 {
					lock = sessions[worker/2%2].Lock("go/any-moment", quorate.LockOptions{})
				}
				short, cancel := context.WithTimeout(ctx, time.Duration(worker*round%40)*time.Millisecond)
				err := lock.Do(short, func(context.Context, quorate.Token) error {
					most.Store(max(most.Load(), inside.Add(1)))
					time.Sleep(time.Millisecond)
					inside.Add(-1)
					done.Add(1)
					return nil
				})
				cancel()
				if err != nil && !errors.Is(err, context.DeadlineExceeded) {
					t.Error(err)
				}
			}
		})
	}
	working.Wait()
	check(t, most.Load() == 1 && done.Load() > 0, most.Load(), done.Load())
	known, err := client.Locks.Get(ctx, "go/any-moment", quorate.Latest)
	check(t, err == nil && known.GetHolderCount() == 0 && known.GetWaiting() == 0, known, err)
}

func TestOneLockOfASessionHoldsAtATime(t *testing.T) {
	ctx, client := connected(t)
	session, other := open(ctx, t, client, quorate.SessionOptions{}), open(ctx, t, client, quorate.SessionOptions{})
	one, two := session.Lock("go/one", quorate.LockOptions{}), session.Lock("go/one", quorate.LockOptions{})
	token, err := one.Acquire(ctx)
	must(t, err)
	again, err := one.Acquire(ctx)
	check(t, again == token && err == nil, "who holds it gets the same token", err)
	_, isFree, err := two.TryAcquire(ctx)
	check(t, !isFree && err == nil && !two.IsValid(), "another one does not hold it", err)
	_, err = two.Acquire(withTimeout(t, ctx, 100*time.Millisecond))
	is(t, err, quorate.ErrNotGranted)
	is(t, two.Release(ctx), quorate.ErrNameNotHeld)
	check(t, one.IsValid(), "who gave up releases nothing of others")
	granted := make(chan error)
	go func() {
		_, err := two.Acquire(ctx)
		granted <- err
	}()
	must(t, one.Release(ctx))
	must(t, <-granted)
	check(t, !one.IsValid() && two.IsValid(), "it has gone from one to the other")
	must(t, session.Lock("go/one", quorate.LockOptions{}).Release(ctx))
	_, isFree, err = other.Lock("go/one", quorate.LockOptions{}).TryAcquire(ctx)
	check(t, isFree && err == nil && !two.IsValid(), "an object that never asked releases what the session holds", err)
}

func TestOneElectionOfASessionLeadsAtATime(t *testing.T) {
	ctx, client := connected(t)
	session := open(ctx, t, client, quorate.SessionOptions{})
	one, two := session.Election("go/one-leader", nil), session.Election("go/one-leader", nil)
	token, err := one.Campaign(ctx)
	must(t, err)
	again, err := one.Campaign(ctx)
	check(t, again == token && err == nil, "who leads gets the same token", err)
	_, err = two.Campaign(withTimeout(t, ctx, 100*time.Millisecond))
	is(t, err, quorate.ErrNotGranted)
	is(t, two.Resign(ctx), quorate.ErrNameNotHeld)
	check(t, one.IsLeader() && !two.IsLeader(), "who gave up ends nothing of others")
	leads := make(chan quorate.Token)
	go func() {
		later, _ := two.Campaign(ctx)
		leads <- later
	}()
	must(t, one.Resign(ctx))
	check(t, (<-leads).Compare(token) > 0 && !one.IsLeader() && two.IsLeader(), "it has gone from one to the other")
	must(t, session.Election("go/one-leader", nil).Resign(ctx))
	check(t, !two.IsLeader(), "an object that never asked ends the leadership of the session")
}

func TestTheLastOneReleasesASharedLock(t *testing.T) {
	ctx, client := connected(t)
	session, other := open(ctx, t, client, quorate.SessionOptions{}), open(ctx, t, client, quorate.SessionOptions{})
	options := quorate.LockOptions{Mode: quorate.Shared}
	one, two := session.Lock("go/shared", options), session.Lock("go/shared", options)
	for _, lock := range []*quorate.Lock{one, two, two} {
		_, err := lock.Acquire(ctx)
		must(t, err)
	}
	must(t, one.Release(ctx))
	check(t, !one.IsValid() && two.IsValid(), "one is left")
	alone := other.Lock("go/shared", quorate.LockOptions{})
	_, isFree, err := alone.TryAcquire(ctx)
	check(t, !isFree && err == nil, err)
	must(t, two.Release(ctx))
	_, isFree, err = alone.TryAcquire(ctx)
	check(t, isFree && err == nil, err)
}

func TestAPanicReleasesTheLock(t *testing.T) {
	ctx, client := connected(t)
	session, other := open(ctx, t, client, quorate.SessionOptions{}), open(ctx, t, client, quorate.SessionOptions{})
	lock, election := session.Lock("go/panic", quorate.LockOptions{}), session.Election("go/panic/election", nil)
	fails := func(context.Context, quorate.Token) error { panic("a fault of the work") }
	for _, do := range []func(context.Context, func(context.Context, quorate.Token) error) error{lock.Do, election.Do} {
		func() {
			defer func() { check(t, recover() == "a fault of the work", "the panic goes on") }()
			_ = do(ctx, fails)
		}()
	}
	_, isFree, err := other.Lock("go/panic", quorate.LockOptions{}).TryAcquire(ctx)
	check(t, isFree && err == nil && !lock.IsValid(), err)
	leader, err := client.Elections.Leader(ctx, "go/panic/election", quorate.Latest)
	check(t, leader == nil && err == nil, leader, err)
}

func TestWhatEndsWithACanceledContextIsReleasedAndClosed(t *testing.T) {
	ctx, client := connected(t)
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	other := open(ctx, t, client, quorate.SessionOptions{}).Lock("go/closed", quorate.LockOptions{})
	session, err := client.OpenSession(ctx, quorate.SessionOptions{TTL: time.Hour})
	must(t, err)
	lock := session.Lock("go/closed", quorate.LockOptions{})
	_, err = lock.Acquire(ctx)
	must(t, err)
	must(t, lock.Release(canceled))
	_, isFree, err := other.TryAcquire(ctx)
	check(t, isFree && err == nil, "it is released", err)
	must(t, other.Release(ctx))
	_, err = lock.Acquire(ctx)
	must(t, err)
	closed := make(chan error)
	for range 2 {
		go func() { closed <- session.Close(canceled) }()
	}
	must(t, <-closed)
	must(t, <-closed)
	_, isFree, err = other.TryAcquire(ctx)
	check(t, isFree && err == nil, "the session is closed", err)
	must(t, session.Close(ctx))
	_, err = lock.Acquire(ctx)
	is(t, err, quorate.ErrSessionEnded)
	is(t, err, quorate.ErrClosed)
	_, err = session.Election("go/closed/election", nil).Campaign(ctx)
	is(t, err, quorate.ErrSessionEnded)
	_, err = session.Barrier("go/closed/gate", quorate.BarrierPlan{Parties: quorate.Count(1)}).Enter(ctx)
	is(t, err, quorate.ErrSessionEnded)
}

func TestASecondCloseReportsTheResultOfTheFirst(t *testing.T) {
	proxy := before(t, cluster(t)[0])
	ctx, client := connected(t, proxy.address)
	session, err := client.OpenSession(ctx, quorate.SessionOptions{TTL: time.Second})
	must(t, err)
	proxy.freeze(true)
	first := session.Close(withTimeout(t, ctx, 100*time.Millisecond))
	is(t, first, context.DeadlineExceeded)
	check(t, session.Close(ctx) == first, "it is still the same")
	proxy.freeze(false)
}

func TestAWaitingCallLeavesASilentAgent(t *testing.T) {
	endpoints := cluster(t)
	proxy := before(t, endpoints[0])
	ctx, client := connected(t, append([]string{proxy.address}, endpoints[1:]...)...)
	session := open(ctx, t, client, quorate.SessionOptions{TTL: time.Minute})
	proxy.freeze(true)
	begun := time.Now()
	lock := session.Lock("go/silent", quorate.LockOptions{})
	_, err := lock.Acquire(ctx)
	check(t, err == nil && time.Since(begun) < 5*time.Second, time.Since(begun), err)
	proxy.freeze(false)
}

func TestWhenNoAgentAnswersTheQueueIsLeftInTheBackground(t *testing.T) {
	endpoints := cluster(t)
	proxy := before(t, endpoints[0])
	ctx, healthy := connected(t)
	client, err := quorate.Connect(quorate.Options{Endpoints: []string{proxy.address}})
	must(t, err)
	t.Cleanup(client.Close)
	held := open(ctx, t, healthy, quorate.SessionOptions{}).Lock("go/background", quorate.LockOptions{})
	_, err = held.Acquire(ctx)
	must(t, err)
	session := open(ctx, t, client, quorate.SessionOptions{TTL: time.Minute})
	lock := session.Lock("go/background", quorate.LockOptions{})
	ended := make(chan error)
	waiting := withTimeout(t, ctx, time.Second)
	go func() {
		_, err := lock.Acquire(waiting)
		ended <- err
	}()
	queued(ctx, t, healthy, "go/background", 1)
	proxy.freeze(true)
	err = <-ended
	is(t, err, context.DeadlineExceeded)
	check(t, !errors.Is(err, quorate.ErrNotGranted), "nobody knows whether others hold it", err)
	end, _ := waiting.Deadline()
	check(t, time.Since(end) < 3*time.Second, "it waits no more than 1 s longer", time.Since(end))
	queued(ctx, t, healthy, "go/background", 1)
	proxy.freeze(false)
	queued(ctx, t, healthy, "go/background", 0)
}

func TestARequestThatArrivesLateHoldsNothing(t *testing.T) {
	endpoints := cluster(t)
	proxy := before(t, endpoints[0])
	ctx, healthy := connected(t)
	for _, holds := range []bool{false, true} {
		path := fmt.Sprint("go/late/", holds)
		client, err := quorate.Connect(quorate.Options{Endpoints: append([]string{proxy.address}, endpoints[1:]...)})
		must(t, err)
		t.Cleanup(client.Close)
		held := open(ctx, t, healthy, quorate.SessionOptions{}).Lock(path, quorate.LockOptions{})
		if holds {
			_, err := held.Acquire(ctx)
			must(t, err)
		}
		session := open(ctx, t, client, quorate.SessionOptions{TTL: time.Minute})
		proxy.freeze(true)
		_, err = session.Lock(path, quorate.LockOptions{}).Acquire(withTimeout(t, ctx, 500*time.Millisecond))
		is(t, err, context.DeadlineExceeded)
		proxy.freeze(false)
		// An answer to this call shows that the proxy has forwarded everything.
		_, err = client.Agent(ctx)
		must(t, err)
		if holds {
			must(t, held.Release(ctx))
		}
		_, isFree, err := held.TryAcquire(ctx)
		check(t, isFree && err == nil, holds, err)
	}
}
