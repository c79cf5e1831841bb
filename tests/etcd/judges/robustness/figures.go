package main

import (
	"fmt"
	"regexp"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/model"
)

// figures says how much was checked.
type figures struct {
	rounds  int
	traffic time.Duration
	// These count calls that have succeeded.
	operations, writes, oldReads, compactions int
	// unknown counts failed writes.
	unknown                          int
	events, previousValues, progress int
	faults, errors                   map[string]int
}

// details matches the parts of an error that differ from call to call.
var details = regexp.MustCompile(`\d+|: (connection error|read tcp|write tcp).*`)

func (h history) count(faults []fault) figures {
	f := figures{rounds: 1, traffic: h.Traffic, faults: map[string]int{}, errors: map[string]int{}}
	for _, fault := range faults {
		f.faults[fault.name]++
	}
	for request, response := range h.operations() {
		if response.Error != "" {
			f.errors[details.ReplaceAllString(response.Error, "")]++
			if !request.IsRead() {
				f.unknown++
			}
			continue
		}
		f.operations++
		switch {
		case request.Type == model.Txn && !request.IsRead():
			f.writes++
		case request.Type == model.Range && request.Range.Revision != 0:
			f.oldReads++
		case request.Type == model.Compact && response.ClientError == "":
			f.compactions++
		}
	}
	for _, response := range h.watchResponses() {
		if response.IsProgressNotify {
			f.progress++
		}
	}
	for _, event := range h.watchEvents() {
		f.events++
		if event.PrevValue != nil {
			f.previousValues++
		}
	}
	return f
}

// checkCoverage fails if a check had nothing to judge.
func (f figures) checkCoverage() error {
	if min(f.writes, f.oldReads, f.compactions, f.previousValues, f.progress) == 0 {
		return fmt.Errorf("too little has succeeded: %v", f)
	}
	return nil
}

func (f *figures) add(other figures) {
	f.rounds += other.rounds
	f.traffic += other.traffic
	f.operations += other.operations
	f.writes += other.writes
	f.oldReads += other.oldReads
	f.compactions += other.compactions
	f.unknown += other.unknown
	f.events += other.events
	f.previousValues += other.previousValues
	f.progress += other.progress
	f.faults, f.errors = sum(f.faults, other.faults), sum(f.errors, other.errors)
}

func sum(all ...map[string]int) map[string]int {
	total := map[string]int{}
	for _, counts := range all {
		for name, count := range counts {
			total[name] += count
		}
	}
	return total
}

func (f figures) String() string {
	faults := 0
	for _, count := range f.faults {
		faults += count
	}
	return fmt.Sprintf("%v, %d rounds, %d faults, %d operations (%d writes, %d reads at a revision, %d compactions), %d failed writes, "+
		"%d events (%d with prev_kv), %d progress notifications", f.traffic.Round(time.Second), f.rounds, faults,
		f.operations, f.writes, f.oldReads, f.compactions, f.unknown, f.events, f.previousValues, f.progress)
}
