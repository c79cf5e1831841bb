package main

import (
	"errors"
	"fmt"
	"io"
	"time"
)

type action string

const (
	get           action = "get"
	put           action = "put"
	compareAndSet action = "compare-and-set"
)

// outcome is the result of a call, as its SDK reports it.
type outcome string

const (
	done    outcome = "done"
	notDone outcome = "not done"
	unknown outcome = "unknown"
	// mismatch: not done, because the value did not have the expected revision.
	mismatch outcome = "mismatch"
)

// version is one state of a value. The zero version means that the value does not exist.
type version struct {
	Content  string
	Revision uint64
}

// operation is one call of an SDK.
type operation struct {
	SDK    string
	Worker int
	Action action
	Path   string
	// Expected is the condition of a compare-and-set.
	Expected uint64
	// Version was read or written. No two writes have the same content. Only a call that is done has a revision.
	Version    version
	Outcome    outcome
	Error      string
	Start, End time.Duration
}

func (o operation) String() string {
	text := fmt.Sprintf("%s: %s %s %q@%d", o.SDK, o.Action, o.Path, o.Version.Content, o.Version.Revision)
	if o.Action == compareAndSet {
		text += fmt.Sprintf(" if @%d", o.Expected)
	}
	return text + ": " + string(o.Outcome)
}

// history is the record of a run.
type history struct {
	Operations []operation
	// Versions has all versions of each path in order, as the cluster reports them after the run.
	Versions map[string][]version
}

// checkCoverage prints the outcomes by SDK. It fails if a run proves too little about one of them.
func checkCoverage(out io.Writer, sdks []string, operations []operation) (err error) {
	for _, sdk := range sdks {
		successes, writes := map[action]int{}, map[outcome]int{}
		for _, op := range operations {
			if op.SDK == sdk && op.Outcome == done {
				successes[op.Action]++
			}
			if op.SDK == sdk && op.Action != get {
				writes[op.Outcome]++
			}
		}
		fmt.Fprintf(out, "%-16s %4d reads; writes: %4d done, %4d mismatched, %3d not done, %3d unknown\n",
			sdk, successes[get], writes[done], writes[mismatch], writes[notDone], writes[unknown])
		for _, action := range []action{get, put, compareAndSet} {
			if successes[action] == 0 {
				err = errors.Join(err, fmt.Errorf("%s had no successful %s", sdk, action))
			}
		}
		if writes[unknown] == 0 {
			err = errors.Join(err, fmt.Errorf("%s had no unknown outcome", sdk))
		}
	}
	return err
}
