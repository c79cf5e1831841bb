package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
)

// checkRevisionOrder names calls that report an older revision than a call that had returned before them. The search for a
// linearization would fail too, but may take until its time limit, and names no call.
func (h history) checkRevisionOrder() (err error) {
	const limit = 5
	var answered []porcupine.Operation
	revision := func(op porcupine.Operation) int64 { return op.Output.(model.MaybeEtcdResponse).Revision }
	for _, report := range h.Reports {
		for _, op := range report.KeyValue {
			if revision(op) > 0 {
				answered = append(answered, op)
			}
		}
	}
	slices.SortFunc(answered, func(a, b porcupine.Operation) int { return cmp.Compare(a.Return, b.Return) })
	describe := func(op porcupine.Operation) string {
		return fmt.Sprintf("%s from member %x (%v to %v)", model.NonDeterministicModel(nil).DescribeOperation(op.Input, op.Output),
			uint64(op.Output.(model.MaybeEtcdResponse).MemberID), time.Duration(op.Call), time.Duration(op.Return))
	}
	found := 0
	for position, op := range answered {
		index := slices.IndexFunc(answered[:position], func(earlier porcupine.Operation) bool {
			return earlier.Return < op.Call && revision(earlier) > revision(op)
		})
		if index >= 0 && found < limit {
			found++
			err = errors.Join(err, fmt.Errorf("stale revision: %s\n  after %s", describe(op), describe(answered[index])))
		}
	}
	return err
}
