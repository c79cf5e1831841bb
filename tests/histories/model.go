package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

const searchLimit = time.Minute

// newModel returns the model of one value, whose state is an index into its versions. Each version needs a write of its
// own. So a write that was applied twice, or after "not done", leaves a version that no operation leads to, even if no
// client has read it.
func newModel(written []version) porcupine.Model {
	versions := append([]version{{}}, written...)
	return porcupine.Model{
		Init: func() any { return 0 },
		Step: func(state, input, _ any) (bool, any) {
			index, op := state.(int), input.(operation)
			switch {
			case op.Action == get:
				return op.Version == versions[index], index
			case op.Outcome == mismatch:
				return op.Expected != versions[index].Revision, index
			}
			return index+1 < len(versions) && op.leads(versions[index], versions[index+1]), index + 1
		},
		DescribeOperation: func(input, _ any) string { return fmt.Sprint(input) },
		DescribeState:     func(state any) string { return fmt.Sprint(versions[state.(int)]) },
	}
}

// leads tells whether a write explains the step from one version to the next.
func (o operation) leads(from, to version) bool {
	return to.Revision > from.Revision && to.Content == o.Version.Content &&
		(o.Outcome == unknown || to.Revision == o.Version.Revision) &&
		(o.Action == put || o.Expected == from.Revision)
}

// effective returns the operations on a path that must have a place in the order.
func (h history) effective(path string) (operations []porcupine.Operation) {
	versions := h.Versions[path]
	end, workers := int64(0), 0
	for _, op := range h.Operations {
		end, workers = max(end, int64(op.End)), max(workers, op.Worker+1)
	}
	for _, op := range h.Operations {
		if op.Path != path || op.Outcome == notDone {
			continue
		}
		next := porcupine.Operation{ClientId: op.Worker, Input: op, Call: int64(op.Start), Return: int64(op.End)}
		if op.Outcome == unknown {
			if !slices.ContainsFunc(versions, func(v version) bool { return v.Content == op.Version.Content }) {
				continue
			}
			// The write may take effect after its call has returned, beside later calls of its worker.
			next.Return, next.ClientId = end, workers
			workers++
		}
		operations = append(operations, next)
	}
	// A last read requires that all versions were reached.
	last := operation{SDK: "history of the cluster", Action: get, Path: path, Outcome: done}
	if len(versions) > 0 {
		last.Version = versions[len(versions)-1]
	}
	return append(operations, porcupine.Operation{ClientId: workers, Input: last, Call: end + 1, Return: end + 2})
}

// judge has Porcupine search for a legal order of the operations on a path.
func (h history) judge(path string) (porcupine.CheckResult, porcupine.LinearizationInfo) {
	return porcupine.CheckOperationsVerbose(newModel(h.Versions[path]), h.effective(path), searchLimit)
}

// suspects describes the writes to a path whose outcomes contradict its versions. They explain most illegal histories.
func (h history) suspects(path string) (lines []string) {
	applied := map[string][]uint64{}
	for _, v := range h.Versions[path] {
		applied[v.Content] = append(applied[v.Content], v.Revision)
	}
	for _, op := range h.Operations {
		revisions := applied[op.Version.Content]
		isWrong := len(revisions) > 1 || op.Outcome != unknown && (op.Outcome == done) != (len(revisions) == 1)
		if op.Path == path && op.Action != get && isWrong {
			lines = append(lines, fmt.Sprintf("%v, but applied at revisions %v. %s", op, revisions, op.Error))
		}
	}
	return lines
}
