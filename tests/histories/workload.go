package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

var paths = []string{"a", "b", "c"}

// roles are the workers of each SDK, with their timeouts in seconds. Some give up during a fault. The others last until
// an agent refuses a retry, or the cluster is back.
var roles = []struct {
	action        action
	call, attempt float64
	rounds        int
}{
	{get, 1.5, 0.5, 3},
	{put, 1.5, 0.5, 3},
	{put, 10, 4, 2},
	{compareAndSet, 10, 1, 20},
}

// worker makes one call after the other, with a client of its own.
type worker struct {
	id     int
	driver *driver
	action action
}

// recorder runs workers, and collects their operations.
type recorder struct {
	start time.Time

	lock       sync.Mutex
	operations []operation
	// latest has the highest revision of each path that a worker has seen.
	latest map[string]uint64
}

// connectWorkers makes the clients, which start at different agents.
func connectWorkers(drivers []*driver, apis []string) (workers []worker, err error) {
	for _, d := range drivers {
		for _, role := range roles {
			id := len(workers)
			first := id % len(apis)
			if _, err := d.do(step{
				"op": "connect", "client": fmt.Sprint(id), "endpoints": slices.Concat(apis[first:], apis[:first]),
				"call_timeout": role.call, "attempt_timeout": role.attempt, "rounds": role.rounds,
			}); err != nil {
				return nil, err
			}
			workers = append(workers, worker{id, d, role.action})
		}
	}
	return workers, nil
}

// run makes calls until the context ends. It finishes the last one.
func (r *recorder) run(ctx context.Context, w worker) error {
	for number := 0; sleep(ctx, rand.N(150*time.Millisecond)); number++ {
		op, request := r.prepare(w, number)
		op.Start = time.Since(r.start)
		answer, err := w.driver.do(request)
		op.End = time.Since(r.start)
		if err := op.complete(answer, err); err != nil {
			return err
		}
		r.lock.Lock()
		r.operations = append(r.operations, op)
		r.latest[op.Path] = max(r.latest[op.Path], op.Version.Revision)
		r.lock.Unlock()
	}
	return nil
}

func (r *recorder) prepare(w worker, number int) (operation, step) {
	op := operation{SDK: w.driver.sdk, Worker: w.id, Action: w.action, Path: paths[rand.N(len(paths))]}
	request := step{"op": "value", "client": fmt.Sprint(w.id), "path": op.Path}
	if op.Action != get {
		op.Version.Content = fmt.Sprintf("%d-%d", w.id, number)
		request["op"], request["value"] = "put", op.Version.Content
	}
	if op.Action == compareAndSet {
		r.lock.Lock()
		defer r.lock.Unlock()
		op.Expected = r.latest[op.Path]
		request["revision"] = op.Expected
	}
	return op, request
}

// complete records the answer of an SDK. It returns an error that no failure of agents explains.
func (o *operation) complete(answer result, err error) error {
	var failure *sdkError
	switch {
	case err == nil && o.Action == get:
		o.Outcome, o.Version = done, version{answer.Value, answer.Revision}
	case err == nil:
		o.Outcome, o.Version.Revision = done, answer.Revision
	case !errors.As(err, &failure), failure.Kind == "other", failure.OutcomeUnknown && o.Action == get:
		return err
	case failure.OutcomeUnknown:
		o.Outcome, o.Error = unknown, failure.Text
	case failure.Reason == "VALUE_CHANGED":
		o.Outcome, o.Error = mismatch, failure.Text
	default:
		o.Outcome, o.Error = notDone, failure.Text
	}
	return nil
}
