package main

import (
	"context"
	"fmt"
	"maps"
	"slices"

	quorate "github.com/quorate/quorate/sdk-bindings/go"
	v1 "github.com/quorate/quorate/sdk-bindings/go/v1"
)

// doValues carries out the operations for durable values.
func (d *driver) doValues(ctx context.Context, values *quorate.Values, s step) (result, error) {
	paths := quorate.Range{Prefix: s.Prefix, Start: s.Start, End: s.EndBefore}
	read := quorate.ReadOptions{Revision: s.AtRevision, Consistency: s.consistency()}
	switch s.Op {
	case "put":
		options := quorate.PutOptions{TTL: s.TTL.span(), Lease: s.Lease}
		answer, err := values.PutWith(ctx, s.Path, s.value(), options, d.conditions(s)...)
		return result{"revision": answer.GetModifiedRevision(), "lease": answer.GetLeaseId()}, err
	case "delete":
		deleted, err := values.Delete(ctx, s.Path)
		return result{"deleted": deleted}, err
	case "delete_prefix":
		if s.All && paths == (quorate.Range{}) {
			return deletionShown(values.DeleteAll(ctx))
		}
		return deletionShown(values.DeleteRange(ctx, paths))
	case "value":
		value, err := values.GetWith(ctx, s.Path, read)
		return valueShown(value), err
	case "values":
		return listed(values.ListWith(ctx, paths, read))
	case "count":
		count, err := values.Count(ctx, paths, read)
		return result{"count": count}, err
	case "change":
		changed, err := values.Change(ctx, edits(s), d.conditions(s)...)
		return result{"revision": changed.GetRevision(), "changed": changed.GetChanged()}, err
	case "first":
		first, err := values.FirstInPeriod(ctx, s.Path, s.Period.span(), s.Who)
		return result{"first": first}, err
	case "grant_lease":
		return leaseShown(values.GrantLease(ctx, s.TTL.span()))
	case "renew_lease":
		return leaseShown(values.RenewLease(ctx, s.Lease))
	case "lease":
		return leaseShown(values.GetLease(ctx, s.Lease))
	case "revoke_lease":
		answer, err := values.RevokeLease(ctx, s.Lease)
		return result{"deleted": answer.GetDeleted()}, err
	}
	return nil, fmt.Errorf("no such step: %s", s.Op)
}

func (d *driver) conditions(s step) (conditions []*v1.ValueCondition) {
	if s.Revision != nil {
		conditions = append(conditions, quorate.IfRevision(s.Path, *s.Revision))
	}
	for path, revision := range s.Revisions {
		conditions = append(conditions, quorate.IfRevision(path, revision))
	}
	if s.Lock != "" {
		conditions = append(conditions, found(d, d.locks, at{s.Session, s.Lock}).Condition())
	}
	return conditions
}

func edits(s step) (edits []*v1.ValueEdit) {
	for _, path := range slices.Sorted(maps.Keys(s.Put)) {
		edits = append(edits, quorate.LeasedEdit(path, []byte(s.Put[path]), s.Lease))
	}
	for _, path := range s.Delete {
		edits = append(edits, quorate.DeleteEdit(path))
	}
	return edits
}

func valueShown(value *v1.Value) result {
	answer := shownAt(value)
	answer["lease"] = value.GetLeaseId()
	if value == nil {
		answer["value"] = nil
	}
	return answer
}

func deletionShown(answer *v1.DeleteValuesResponse, err error) (result, error) {
	return result{"revision": answer.GetRevision(), "deleted": answer.GetDeleted()}, err
}

func leaseShown(lease *v1.ValueLease, err error) (result, error) {
	ttl, remaining := lease.GetTtl().AsDuration(), lease.GetRemaining().AsDuration()
	return result{"lease": lease.GetId(), "ttl": ttl.Seconds(), "remaining": remaining.Seconds()}, err
}

// cache is a cache of either kind.
type cache struct {
	show  func(path string) result
	close func()
}

func openCache(ctx context.Context, client *quorate.Client, s step) (cache, error) {
	if s.Kind == "names" {
		names, err := client.Names.Cache(ctx, s.Prefix)
		return anyCache(names, func(bindings []*v1.Binding) []*v1.Binding { return bindings }), err
	}
	values, err := client.Values.Cache(ctx, s.Prefix)
	return anyCache(values, func(value *v1.Value) []*v1.Value { return []*v1.Value{value} }), err
}

func anyCache[E any, V valued](of *quorate.Cache[E], parts func(E) []V) cache {
	show := func(path string) result {
		stale := of.Stale()
		entries, revision := of.Snapshot()
		paths, texts := slices.AppendSeq([]string{}, maps.Keys(entries)), []string{}
		if entry, exists := entries[path]; exists {
			for _, part := range parts(entry) {
				texts = append(texts, string(part.GetValue()))
			}
		}
		slices.Sort(paths)
		slices.Sort(texts)
		return result{"paths": paths, "values": texts, "revision": revision, "stale": stale}
	}
	return cache{show, of.Close}
}
