package main

import (
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/tests/v3/robustness/model"
)

// rebuildLog returns requests that have the same effects as the journal. They stand in for etcd's write-ahead log, without which the
// checker skips watches and old revisions.
func (h history) rebuildLog() ([]model.EtcdRequest, error) {
	b := logBuilder{calls: h.indexCalls(), leases: map[string]int64{}, granted: map[int64]bool{}}
	for revision, events := int64(2), h.Events; len(events) > 0; revision++ {
		count := slices.IndexFunc(events, func(e *mvccpb.Event) bool { return e.Kv.ModRevision != revision })
		if count == 0 {
			return nil, fmt.Errorf("the watch of all keys has no event of revision %d", revision)
		} else if count < 0 {
			count = len(events)
		}
		b.add(revision, events[:count])
		events = events[count:]
	}
	// Compactions have no events. The checker would take a failed one that the log lacks as not done; at the end it stays undecided.
	return append(b.requests, b.calls.failedCompactions...), nil
}

// calls has what tells the deletion of a key from the revocation of its lease, which makes the same event.
type calls struct {
	// deletions has the revisions of deletions that have succeeded.
	deletions map[int64]bool
	// revocations has the revision that each successful revocation has reported.
	revocations       map[int64]int64
	failedDeletions   map[string]bool
	failedCompactions []model.EtcdRequest
}

func (h history) indexCalls() calls {
	c := calls{deletions: map[int64]bool{}, revocations: map[int64]int64{}, failedDeletions: map[string]bool{}}
	for request, response := range h.operations() {
		failed := response.Error != ""
		switch {
		case request.Type == model.Compact && failed && !strings.Contains(response.Error, errHeldBack.Error()):
			c.failedCompactions = append(c.failedCompactions, request)
		case request.Type == model.LeaseRevoke && !failed:
			c.revocations[request.LeaseRevoke.LeaseID] = response.Revision
		case request.Type == model.Txn && failed:
			for _, op := range request.Txn.AllOperations() {
				if op.Type == model.DeleteOperation {
					c.failedDeletions[op.Delete.Key] = true
				}
			}
		case request.Type == model.Txn:
			if slices.ContainsFunc(response.Txn.Results, func(r model.EtcdOperationResult) bool { return r.Deleted > 0 }) {
				c.deletions[response.Revision] = true
			}
		}
	}
	return c
}

type logBuilder struct {
	calls    calls
	requests []model.EtcdRequest
	// leases has the lease of each key.
	leases  map[string]int64
	granted map[int64]bool
}

func (b *logBuilder) add(revision int64, events []*mvccpb.Event) {
	if lease := b.leases[string(events[0].Kv.Key)]; b.isRevocation(revision, events, lease) {
		b.requests = append(b.requests, model.EtcdRequest{Type: model.LeaseRevoke, LeaseRevoke: &model.LeaseRevokeRequest{LeaseID: lease}})
		return
	}
	var txn model.TxnRequest
	for _, event := range events {
		key, lease := string(event.Kv.Key), event.Kv.Lease
		b.leases[key] = lease
		if lease != 0 && !b.granted[lease] {
			b.granted[lease] = true
			b.requests = append(b.requests, model.EtcdRequest{Type: model.LeaseGrant, LeaseGrant: &model.LeaseGrantRequest{LeaseID: lease}})
		}
		op := model.EtcdOperation{Type: model.DeleteOperation, Delete: model.DeleteOptions{Key: key}}
		if event.Type == mvccpb.Event_PUT {
			value := model.ToValueOrHash(string(event.Kv.Value))
			op = model.EtcdOperation{Type: model.PutOperation, Put: model.PutOptions{Key: key, Value: value, LeaseID: lease}}
		}
		txn.OperationsOnSuccess = append(txn.OperationsOnSuccess, op)
	}
	b.requests = append(b.requests, model.EtcdRequest{Type: model.Txn, Txn: &txn})
}

// isRevocation relies on the traffic: a transaction deletes several keys only together with a put.
func (b *logBuilder) isRevocation(revision int64, events []*mvccpb.Event, lease int64) bool {
	hasPut := slices.ContainsFunc(events, func(e *mvccpb.Event) bool { return e.Type == mvccpb.Event_PUT })
	if lease == 0 || hasPut || b.calls.deletions[revision] {
		return false
	}
	if revoked, ok := b.calls.revocations[lease]; ok {
		return revoked == revision
	}
	return len(events) > 1 || !b.calls.failedDeletions[string(events[0].Kv.Key)]
}
