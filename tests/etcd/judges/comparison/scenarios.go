package main

// These scenarios follow the random steps. They cover limits, and requests whose answers depend on the time or on the server.

import (
	"bytes"
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	lockpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/protobuf/proto"
)

// etcd's default limits.
const maxOperations, maxRequestBytes = 128, 1536 << 10

func (r *round) describeCluster() {
	for _, t := range []transport{grpcTransport{}, jsonTransport{}} {
		for _, request := range []proto.Message{
			&pb.StatusRequest{}, &pb.MemberListRequest{}, &pb.MemberListRequest{Linearizable: true}, &pb.AlarmRequest{},
		} {
			r.callBy(t, request)
		}
	}
}

// chooseLeaseID lets each server choose the id of a lease, and of the lease for a lock.
func (r *round) chooseLeaseID() {
	ctx, cancel := context.WithTimeout(r.ctx, patience)
	defer cancel()
	var summaries both[string]
	for side, server := range r.servers {
		leases := pb.NewLeaseClient(server.Conn)
		granted, grantErr := leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: longTTL})
		_, revokeErr := leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: granted.GetID()})
		summaries[side] = fmt.Sprintf("grant: positive id %t, TTL %d, error %v; revoke: error %v",
			granted.GetID() > 0, granted.GetTTL(), grantErr, revokeErr)

		held, lockErr := lockpb.NewLockClient(server.Conn).Lock(ctx, &lockpb.LockRequest{Name: []byte("lock")})
		var id int64
		_, keyErr := fmt.Sscanf(string(held.GetKey()), "lock/%x", &id)
		lease, _ := leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: true})
		_, revokeErr = leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: id})
		summaries[side] += fmt.Sprintf("; lock: error %v, key error %v, TTL %d, %d keys; revoke: error %v",
			lockErr, keyErr, lease.GetGrantedTTL(), len(lease.GetKeys()), revokeErr)
	}
	r.compareTexts("LeaseGrant and Lock without a lease id", summaries)
}

func (r *round) compareTexts(subject any, texts both[string]) {
	r.answers++
	if texts[etcdSide] != texts[quorateSide] {
		r.differ(subject, texts[etcdSide], texts[quorateSide])
	}
}

func (r *round) expireLease() {
	const lease = 1000
	for index, ttl := range []int64{-1, 0, 1} {
		r.call(&pb.LeaseGrantRequest{ID: lease + 1 + int64(index), TTL: ttl})
	}
	r.watchDuring(r.transport(), watchPrefix("expiry/", 0), func() {
		r.call(&pb.LeaseGrantRequest{ID: lease, TTL: 4})
		r.call(puts("expiry/", 0, 3, lease))
		// The expiry makes this revision.
		r.revision++
	})
	r.call(&pb.LeaseTimeToLiveRequest{ID: lease, Keys: true})
	r.call(&pb.LeaseKeepAliveRequest{ID: lease})
	r.call(&pb.LeaseLeasesRequest{})
}

func watchPrefix(prefix string, start int64) *pb.WatchCreateRequest {
	return &pb.WatchCreateRequest{Key: []byte(prefix), RangeEnd: prefixEnd([]byte(prefix)), StartRevision: start, PrevKv: true}
}

func deletePrefix(prefix string) *pb.DeleteRangeRequest {
	return &pb.DeleteRangeRequest{Key: []byte(prefix), RangeEnd: prefixEnd([]byte(prefix)), PrevKv: true}
}

// puts returns a transaction that writes numbered keys.
func puts(prefix string, first, count int, lease int64) *pb.TxnRequest {
	request := &pb.TxnRequest{}
	for number := first; number < first+count; number++ {
		request.Success = append(request.Success, operation(&pb.PutRequest{Key: fmt.Append([]byte(prefix), number), Lease: lease}))
	}
	return request
}

func (r *round) exceedOperations() {
	for _, count := range []int{maxOperations - 1, maxOperations, maxOperations + 1} {
		r.call(puts("operations/", 0, count, 0))
		r.call(&pb.TxnRequest{Failure: puts("operations/", 0, count, 0).Success})
		comparisons := &pb.TxnRequest{}
		for range count {
			comparisons.Compare = append(comparisons.Compare, &pb.Compare{Key: []byte("a")})
		}
		r.call(comparisons)

		// A nested transaction gets what the outer one leaves.
		outerCount := 1 + r.IntN(100)
		outer := puts("operations/", count, outerCount-1, 0)
		outer.Success = append(outer.Success, operation(puts("operations/", 0, count-outerCount, 0)))
		r.call(outer)
	}
	deep := puts("operations/", 0, 1, 0)
	for range 20 {
		deep = &pb.TxnRequest{Success: []*pb.RequestOp{operation(deep)}}
	}
	r.call(deep)
	r.call(deletePrefix("operations/"))
}

// changeManyKeys deletes more keys in one revision than a transaction can name.
func (r *round) changeManyKeys() {
	const lease = 2000
	r.call(&pb.LeaseGrantRequest{ID: lease, TTL: longTTL})
	r.watchDuring(r.transport(), watchPrefix("many/", 0), func() {
		for _, removal := range []proto.Message{deletePrefix("many/"), &pb.LeaseRevokeRequest{ID: lease}} {
			for batch := range 12 {
				r.call(puts("many/", batch*maxOperations, maxOperations, lease))
			}
			r.call(&pb.LeaseTimeToLiveRequest{ID: lease, Keys: true})
			r.call(&pb.RangeRequest{Key: []byte("many/"), RangeEnd: []byte("many0"), Limit: 1100})
			r.call(removal)
		}
	})
}

// notifyProgress leaves a watch idle until it gets a periodic notification.
func (r *round) notifyProgress() {
	e := r.begin(r.transport(), creation(&pb.WatchCreateRequest{Key: []byte("idle"), ProgressNotify: true, WatchId: r.Int64N(3)}))
	defer e.cancel()
	r.finish(e)
	r.finish(e)
}

// watchLongHistory starts a watch at the oldest revision.
func (r *round) watchLongHistory() {
	w := r.openWatchStreams()
	defer w.close()
	r.addWatch(w, &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: max(1, r.compacted), PrevKv: true})
	r.compareEvents(w)
}

func filler(size int) []byte {
	return bytes.Repeat([]byte("x"), size)
}

// fragmentEvents makes a revision whose events exceed fragmentLimit.
func (r *round) fragmentEvents() {
	w := r.openWatchStreams()
	defer w.close()
	whole, split, late := watchPrefix("large/", 0), watchPrefix("large/", 0), watchPrefix("large/", r.revision+1)
	split.Fragment, late.Fragment = true, true
	r.addWatch(w, whole)
	r.addWatch(w, split)
	for number := range 7 {
		r.call(&pb.PutRequest{Key: fmt.Append(nil, "large/", number), Value: filler(600<<10 + r.IntN(300<<10))})
	}
	r.call(&pb.RangeRequest{Key: whole.Key, RangeEnd: whole.RangeEnd})
	r.call(deletePrefix("large/"))
	r.addWatch(w, late)
	r.compareEvents(w)
}

// exceedSizes keeps a margin around the limit, which in etcd includes a header of varying size.
func (r *round) exceedSizes() {
	const margin = 100
	for _, t := range []transport{grpcTransport{}, jsonTransport{}} {
		for _, size := range []int{maxRequestBytes - margin, maxRequestBytes + margin, fragmentLimit + margin} {
			r.callBy(t, &pb.PutRequest{Key: []byte("size/"), Value: filler(size), PrevKv: true})
			halves := puts("size/", 0, 2, 0)
			for _, op := range halves.Success {
				op.GetRequestPut().Value = filler(size / 2)
			}
			r.callBy(t, halves)
		}
	}
	for _, size := range []int{300, 5000, 100_000, maxRequestBytes - margin} {
		key := append([]byte("size/"), filler(size)...)
		r.call(&pb.PutRequest{Key: key})
		r.call(&pb.RangeRequest{Key: key})
	}
	r.call(deletePrefix("size/"))
}
