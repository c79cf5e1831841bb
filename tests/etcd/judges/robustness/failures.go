package main

import (
	"slices"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
)

// effects has the puts of the journal, and the deletions that no successful call explains.
type effects struct {
	puts        map[model.PutOptions]bool
	deletions   map[string]bool
	revocations map[int64]bool
}

// withoutIdleFailures removes the failed calls that have changed no key. Each would double the search for a linearization, and the checker
// removes only those with a unique write. The history can only become harder to explain.
func (h history) withoutIdleFailures() []report.ClientReport {
	e := h.unexplainedEffects()
	reports := slices.Clone(h.Reports)
	for index := range reports {
		reports[index].KeyValue = slices.DeleteFunc(slices.Clone(reports[index].KeyValue), func(op porcupine.Operation) bool {
			return op.Output.(model.MaybeEtcdResponse).Error != "" && !e.mayComeFrom(op.Input.(model.EtcdRequest))
		})
	}
	return reports
}

func (h history) unexplainedEffects() effects {
	e := effects{map[model.PutOptions]bool{}, map[string]bool{}, map[int64]bool{}}
	calls, leases := h.indexCalls(), map[string]int64{}
	for _, event := range h.Events {
		key, revision := string(event.Kv.Key), event.Kv.ModRevision
		if event.Type == mvccpb.Event_PUT {
			e.puts[model.PutOptions{Key: key, Value: model.ToValueOrHash(string(event.Kv.Value))}] = true
		} else if !calls.deletions[revision] && calls.revocations[leases[key]] != revision {
			e.deletions[key], e.revocations[leases[key]] = true, true
		}
		leases[key] = event.Kv.Lease
	}
	return e
}

func (e effects) mayComeFrom(request model.EtcdRequest) bool {
	switch request.Type {
	case model.Compact:
		return true
	case model.LeaseRevoke:
		return e.revocations[request.LeaseRevoke.LeaseID]
	case model.Txn:
		// No request of the traffic writes in both branches, so a put decides.
		operations := request.Txn.AllOperations()
		if index := slices.IndexFunc(operations, func(op model.EtcdOperation) bool { return op.Type == model.PutOperation }); index >= 0 {
			return e.puts[model.PutOptions{Key: operations[index].Put.Key, Value: operations[index].Put.Value}]
		}
		return slices.ContainsFunc(operations, func(op model.EtcdOperation) bool { return e.deletions[op.Delete.Key] })
	}
	return false
}
