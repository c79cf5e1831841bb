package main

import (
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	electionpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	lockpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/protobuf/proto"
)

// method is a call of the protocol.
type method struct {
	grpc, path string
	response   proto.Message
	streams    bool
}

// observeRequest tells Observe from Leader, which has the same request.
type observeRequest struct{ *electionpb.LeaderRequest }

func unwrap(request proto.Message) proto.Message {
	return request.ProtoReflect().Interface()
}

func methodOf(request proto.Message) method {
	switch request.(type) {
	case *pb.RangeRequest:
		return method{pb.KV_Range_FullMethodName, "/v3/kv/range", &pb.RangeResponse{}, false}
	case *pb.PutRequest:
		return method{pb.KV_Put_FullMethodName, "/v3/kv/put", &pb.PutResponse{}, false}
	case *pb.DeleteRangeRequest:
		return method{pb.KV_DeleteRange_FullMethodName, "/v3/kv/deleterange", &pb.DeleteRangeResponse{}, false}
	case *pb.TxnRequest:
		return method{pb.KV_Txn_FullMethodName, "/v3/kv/txn", &pb.TxnResponse{}, false}
	case *pb.CompactionRequest:
		return method{pb.KV_Compact_FullMethodName, "/v3/kv/compaction", &pb.CompactionResponse{}, false}
	case *pb.WatchRequest:
		return method{pb.Watch_Watch_FullMethodName, "/v3/watch", &pb.WatchResponse{}, true}
	case *pb.LeaseGrantRequest:
		return method{pb.Lease_LeaseGrant_FullMethodName, "/v3/lease/grant", &pb.LeaseGrantResponse{}, false}
	case *pb.LeaseRevokeRequest:
		return method{pb.Lease_LeaseRevoke_FullMethodName, "/v3/lease/revoke", &pb.LeaseRevokeResponse{}, false}
	case *pb.LeaseKeepAliveRequest:
		return method{pb.Lease_LeaseKeepAlive_FullMethodName, "/v3/lease/keepalive", &pb.LeaseKeepAliveResponse{}, true}
	case *pb.LeaseTimeToLiveRequest:
		return method{pb.Lease_LeaseTimeToLive_FullMethodName, "/v3/lease/timetolive", &pb.LeaseTimeToLiveResponse{}, false}
	case *pb.LeaseLeasesRequest:
		return method{pb.Lease_LeaseLeases_FullMethodName, "/v3/lease/leases", &pb.LeaseLeasesResponse{}, false}
	case *pb.MemberListRequest:
		return method{pb.Cluster_MemberList_FullMethodName, "/v3/cluster/member/list", &pb.MemberListResponse{}, false}
	case *pb.StatusRequest:
		return method{pb.Maintenance_Status_FullMethodName, "/v3/maintenance/status", &pb.StatusResponse{}, false}
	case *pb.AlarmRequest:
		return method{pb.Maintenance_Alarm_FullMethodName, "/v3/maintenance/alarm", &pb.AlarmResponse{}, false}
	case *lockpb.LockRequest:
		return method{lockpb.Lock_Lock_FullMethodName, "/v3/lock/lock", &lockpb.LockResponse{}, false}
	case *lockpb.UnlockRequest:
		return method{lockpb.Lock_Unlock_FullMethodName, "/v3/lock/unlock", &lockpb.UnlockResponse{}, false}
	case *electionpb.CampaignRequest:
		return method{electionpb.Election_Campaign_FullMethodName, "/v3/election/campaign", &electionpb.CampaignResponse{}, false}
	case *electionpb.ProclaimRequest:
		return method{electionpb.Election_Proclaim_FullMethodName, "/v3/election/proclaim", &electionpb.ProclaimResponse{}, false}
	case *electionpb.LeaderRequest:
		return method{electionpb.Election_Leader_FullMethodName, "/v3/election/leader", &electionpb.LeaderResponse{}, false}
	case observeRequest:
		return method{electionpb.Election_Observe_FullMethodName, "/v3/election/observe", &electionpb.LeaderResponse{}, true}
	case *electionpb.ResignRequest:
		return method{electionpb.Election_Resign_FullMethodName, "/v3/election/resign", &electionpb.ResignResponse{}, false}
	}
	panic(fmt.Sprintf("no method takes %T", request))
}
