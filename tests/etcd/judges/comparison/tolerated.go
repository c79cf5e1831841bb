package main

// This file has the tolerated differences. README.md gives the reason for each.

import (
	"bytes"
	"cmp"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	electionpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	lockpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/protobuf/proto"
)

type hasHeader interface{ GetHeader() *pb.ResponseHeader }

// normalise removes from a response what depends on the installation or on the time. Ids, terms and sizes must still be present.
func normalise(response proto.Message) {
	switch response := response.(type) {
	case *pb.LeaseTimeToLiveResponse:
		if response.GrantedTTL-longTTL/2 < response.TTL && response.TTL > 0 && response.TTL <= response.GrantedTTL {
			response.TTL = response.GrantedTTL
		}
		slices.SortFunc(response.Keys, bytes.Compare)
	case *pb.LeaseLeasesResponse:
		slices.SortFunc(response.Leases, func(a, b *pb.LeaseStatus) int { return cmp.Compare(a.ID, b.ID) })
	case *pb.StatusResponse:
		response.Version, response.StorageVersion = response.Version[:min(2, len(response.Version))], ""
		response.DbSizeQuota, response.DowngradeInfo = 0, nil
		keepPresence(&response.DbSize, &response.DbSizeInUse)
		keepPresence(&response.Leader, &response.RaftIndex, &response.RaftTerm, &response.RaftAppliedIndex)
	case *pb.MemberListResponse:
		if response.Header != nil {
			response.Header.Revision = 0
		}
		response.Members = slices.DeleteFunc(response.Members, func(m *pb.Member) bool { return m.ID != response.Header.GetMemberId() })
		for _, m := range response.Members {
			keepPresence(&m.ID)
			m.Name, m.PeerURLs, m.ClientURLs = m.Name[:min(1, len(m.Name))], make([]string, len(m.PeerURLs)), make([]string, len(m.ClientURLs))
		}
	}
	if response, ok := response.(hasHeader); ok && response.GetHeader() != nil {
		header := response.GetHeader()
		keepPresence(&header.ClusterId, &header.MemberId, &header.RaftTerm)
	}
}

func keepPresence[T int64 | uint64](numbers ...*T) {
	for _, number := range numbers {
		*number = min(*number, 1)
	}
}

// widen returns the request for etcd. Its ranges ask for whole records, and have no limit if their order can have ties. From the answer,
// narrow computes exactly what Quorate must answer to the original. A few other requests are replaced by one with the intended answer.
func widen(request proto.Message) proto.Message {
	widenRange := func(request *pb.RangeRequest) {
		request.KeysOnly = false
		if request.SortTarget != pb.RangeRequest_KEY {
			request.Limit = 0
		}
	}
	switch original := request.(type) {
	case *pb.RangeRequest:
		wide := proto.CloneOf(original)
		widenRange(wide)
		return wide
	case *pb.TxnRequest:
		wide := proto.CloneOf(original)
		eachOperation(wide, func(op *pb.RequestOp) {
			if inner := op.GetRequestRange(); inner != nil {
				widenRange(inner)
				// etcd takes a negative revision as the current one only outside of transactions.
				inner.Revision = max(inner.Revision, 0)
			}
		})
		return wide
	case *lockpb.UnlockRequest:
		// etcd loses the code of this error.
		if len(original.Key) == 0 {
			return &pb.DeleteRangeRequest{}
		}
	case *pb.CompactionRequest:
		// A new etcd accepts revision 0 once.
		if original.Revision == 0 {
			return &pb.CompactionRequest{Revision: -1}
		}
	}
	return request
}

// narrow turns etcd's answer to the widened request into one to the original, with ties in Quorate's order.
func narrow(request, reference, actual proto.Message) {
	switch reference := reference.(type) {
	case *pb.RangeResponse:
		actual, _ := actual.(*pb.RangeResponse)
		narrowRange(request.(*pb.RangeRequest), reference, actual)
	case *pb.TxnResponse:
		actual, _ := actual.(*pb.TxnResponse)
		narrowTxn(request.(*pb.TxnRequest), reference, actual)
	}
}

func narrowTxn(request *pb.TxnRequest, reference, actual *pb.TxnResponse) {
	branch := request.Failure
	if reference.Succeeded {
		branch = request.Success
	}
	for index, op := range branch {
		var other *pb.ResponseOp
		if index < len(actual.GetResponses()) {
			other = actual.Responses[index]
		}
		if inner := op.GetRequestRange(); inner != nil {
			narrowRange(inner, reference.Responses[index].GetResponseRange(), other.GetResponseRange())
		} else if inner := op.GetRequestTxn(); inner != nil {
			narrowTxn(inner, reference.Responses[index].GetResponseTxn(), other.GetResponseTxn())
		}
	}
}

func narrowRange(request *pb.RangeRequest, reference, actual *pb.RangeResponse) {
	if request.SortTarget != pb.RangeRequest_KEY {
		orderTies(request.SortTarget, reference.Kvs, actual.GetKvs())
		if request.Limit > 0 && int64(len(reference.Kvs)) > request.Limit {
			reference.Kvs, reference.More = reference.Kvs[:request.Limit], true
		}
	}
	if request.KeysOnly {
		for _, kv := range reference.Kvs {
			kv.Value = nil
		}
	}
}

// orderTies sorts each run of ties by the position in the example. Records that the example lacks come last.
func orderTies(target pb.RangeRequest_SortTarget, sorted, example []*mvccpb.KeyValue) {
	position := func(kv *mvccpb.KeyValue) uint {
		return uint(slices.IndexFunc(example, func(other *mvccpb.KeyValue) bool { return bytes.Equal(kv.Key, other.Key) }))
	}
	for len(sorted) > 0 {
		length := 1
		for length < len(sorted) && tied(target, sorted[0], sorted[length]) {
			length++
		}
		slices.SortStableFunc(sorted[:length], func(a, b *mvccpb.KeyValue) int { return cmp.Compare(position(a), position(b)) })
		sorted = sorted[length:]
	}
}

func tied(target pb.RangeRequest_SortTarget, a, b *mvccpb.KeyValue) bool {
	switch target {
	case pb.RangeRequest_VERSION:
		return a.Version == b.Version
	case pb.RangeRequest_CREATE:
		return a.CreateRevision == b.CreateRevision
	case pb.RangeRequest_MOD:
		return a.ModRevision == b.ModRevision
	}
	return bytes.Equal(a.Value, b.Value)
}

// normaliseEvent handles the cases in which prev_kv differs.
func normaliseEvent(watch *pb.WatchCreateRequest, compacted int64, reference, actual *mvccpb.Event) {
	revision := reference.Kv.ModRevision
	switch {
	case !watch.PrevKv:
		// etcd's watches share their events, so one that did not ask may get it.
		reference.PrevKv = nil
	case revision == compacted && reference.PrevKv == nil:
		actual.PrevKv = nil
	case actual.Type == mvccpb.Event_DELETE && actual.PrevKv.GetModRevision() == revision:
		// One transaction has put and deleted the key. etcd gives the record from before the put.
		if actual.PrevKv.Version == reference.PrevKv.GetVersion()+1 {
			reference.PrevKv = actual.PrevKv
		}
	}
}

// normaliseError removes the copy of the message that etcd's gateway had up to 3.5, and that clients of those versions read.
func normaliseError(body map[string]any) {
	if text, ok := body["error"].(string); ok && text == body["message"] {
		delete(body, "error")
	}
}

// repeatClaim repeats a call of Lock or Campaign. Quorate then writes the key again, so etcd gets that write first.
func (r *round) repeatClaim(request proto.Message, write *pb.PutRequest) {
	if _, err := pb.NewKVClient(r.servers[etcdSide].Conn).Put(r.ctx, write); err != nil {
		r.abort("etcd refused a put: %w", err)
	}
	r.call(request)
}

// normaliseVictory gives a campaign that has waited the revision at which it won. etcd reports the one at which it began.
func normaliseVictory(reference proto.Message, revision int64) {
	if won, ok := reference.(*electionpb.CampaignResponse); ok {
		won.Header.Revision = revision
	}
}
