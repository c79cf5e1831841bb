package tests

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	quorate "github.com/quorate/quorate/sdk-bindings/go"
	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

func TestDurableValues(t *testing.T) {
	ctx, client := connected(t)
	values := client.Values
	none, err := values.Get(ctx, "go/values/a", quorate.Latest)
	check(t, none == nil && err == nil, none, err)
	watch := values.Watch("go/values/", quorate.WatchOptions{})
	defer watch.Close()
	start, err := watch.Next(ctx)
	check(t, start.GetSnapshot() != nil && err == nil, start, err)
	revision, err := values.Put(ctx, "go/values/a", []byte("1"), quorate.IfRevision("go/values/a", 0))
	must(t, err)
	message, err := watch.Next(ctx)
	check(t, err == nil && string(message.GetPut().GetValue()) == "1", message, err)
	_, err = values.Put(ctx, "go/values/a", []byte("2"), quorate.IfRevision("go/values/a", 0))
	is(t, err, quorate.ErrValueChanged)
	_, err = values.Put(ctx, "go/values/a", []byte("2"), quorate.IfOlderThan("go/values/a", time.Hour))
	is(t, err, quorate.ErrValueChanged)
	edits := []*v1.ValueEdit{
		quorate.PutEdit("go/values/b", []byte("2")), quorate.PutEdit("go/values/c", nil), quorate.DeleteEdit("go/values/a"),
	}
	changed, err := values.Change(ctx, edits, quorate.IfRevision("go/values/a", revision))
	check(t, err == nil && changed.GetChanged() == 3 && changed.GetRevision() > revision, changed, err)
	said := ""
	for value, err := range values.List(ctx, "go/values/", quorate.Latest) {
		must(t, err)
		said += fmt.Sprintf("%s=%s ", value.GetPath(), value.GetValue())
	}
	for value, err := range values.ListPaths(ctx, "go/values/", quorate.Latest) {
		must(t, err)
		said += fmt.Sprintf("%s=%s ", value.GetPath(), value.GetValue())
	}
	check(t, said == "go/values/b=2 go/values/c= go/values/b= go/values/c= ", said)
	deleted, err := values.Delete(ctx, "go/values/b")
	check(t, deleted && err == nil, err)
	deleted, err = values.Delete(ctx, "go/values/b")
	check(t, !deleted && err == nil, err)
}

func TestAValueIsChangedOnlyWhileTheLockIsHeld(t *testing.T) {
	ctx, client := connected(t)
	session := open(ctx, t, client, quorate.SessionOptions{})
	lock, election := session.Lock("go/fence", quorate.LockOptions{}), session.Election("go/fence/election", nil)
	_, err := client.Values.Put(ctx, "go/fenced", nil, lock.Condition())
	is(t, err, quorate.ErrNameNotHeld)
	must(t, election.Do(ctx, func(ctx context.Context, _ quorate.Token) error {
		_, err := client.Values.Put(ctx, "go/fenced", nil, election.Condition())
		return err
	}))
	token, err := lock.Acquire(ctx)
	must(t, err)
	_, err = client.Values.Put(ctx, "go/fenced", nil, lock.Condition())
	must(t, err)
	must(t, lock.Release(ctx))
	_, err = lock.Acquire(ctx)
	must(t, err)
	_, err = client.Values.Delete(ctx, "go/fenced", quorate.IfHeld("go/fence", token))
	is(t, err, quorate.ErrNameNotHeld)
}

func TestOneIsFirstInAPeriod(t *testing.T) {
	ctx, client := connected(t)
	first, err := client.Values.FirstInPeriod(ctx, "go/nightly", time.Second, "one")
	check(t, first && err == nil, err)
	first, err = client.Values.FirstInPeriod(ctx, "go/nightly", time.Hour, "two")
	check(t, !first && err == nil, err)
	time.Sleep(time.Second)
	first, err = client.Values.FirstInPeriod(ctx, "go/nightly", time.Second, "two")
	check(t, first && err == nil, err)
}

func TestAnOperatorFreesWhatAStuckProgramHolds(t *testing.T) {
	ctx, client := connected(t)
	stuck, other := open(ctx, t, client, quorate.SessionOptions{TTL: time.Hour}), open(ctx, t, client, quorate.SessionOptions{})
	lock := other.Lock("go/stuck", quorate.LockOptions{})
	_, err := stuck.Lock("go/stuck", quorate.LockOptions{}).Acquire(ctx)
	must(t, err)
	must(t, client.EndSession(ctx, stuck.ID(), false))
	_, isFree, err := lock.TryAcquire(ctx)
	check(t, !isFree && err == nil, "it is reserved", err)
	must(t, client.EndReservation(ctx, "go/stuck"))
	_, isFree, err = lock.TryAcquire(ctx)
	check(t, isFree && err == nil, "it is free", err)
	is(t, client.EndSession(ctx, "9-999999", true), quorate.ErrSessionUnknown)
	must(t, client.EndReservation(ctx, ""))
}

func TestABarrierStaysOpenForThoseWhoComeLate(t *testing.T) {
	ctx, client := connected(t)
	plan := quorate.BarrierPlan{Parties: quorate.Count(1), StaysOpen: true}
	first := open(ctx, t, client, quorate.SessionOptions{}).Barrier("go/open", plan)
	late := open(ctx, t, client, quorate.SessionOptions{}).Barrier("go/open", plan)
	generation, err := first.Enter(ctx)
	must(t, err)
	same, err := late.EnterAs(ctx, quorate.EnterOptions{Participant: "late"})
	check(t, same == generation && err == nil, same, generation, err)
	closed, err := late.Abort(ctx, "closed")
	check(t, closed == generation && err == nil, closed, err)
	same, err = late.EnterAs(ctx, quorate.EnterOptions{Participant: "late", Generation: generation})
	check(t, same == generation && err == nil, same, err)
	next, err := late.Enter(ctx)
	check(t, next > generation && err == nil, next, err)
}

func TestAValueThatIsTooLongIsRefusedAndTheClientWorksOn(t *testing.T) {
	// A busy machine needs more than the default time of an attempt to send 15 MiB.
	client, err := quorate.Connect(quorate.Options{Endpoints: cluster(t), CallTimeout: limit, AttemptTimeout: limit})
	must(t, err)
	t.Cleanup(func() { client.Close() })
	ctx := t.Context()
	session := open(ctx, t, client, quorate.SessionOptions{})
	for _, size := range []int{64<<10 + 1, 2 << 20, 15 << 20} {
		_, err := session.Bind(ctx, "go/value", make([]byte, size), quorate.BindOptions{})
		check(t, errors.As(err, new(*quorate.RefusedError)), size, err)
		_, err = session.Lock("go/value/lock", quorate.LockOptions{Value: make([]byte, size)}).Acquire(ctx)
		check(t, errors.As(err, new(*quorate.RefusedError)), size, err)
		_, err = session.Bind(ctx, "go/value", []byte("short"), quorate.BindOptions{})
		must(t, err)
	}
}
