//! The service `Election`.

use quorate_core::values::etcd::KeyRange;
use quorate_proto::etcd::{
    etcdserverpb::{PutRequest, TxnRequest, request_op::Request as Op, response_op::Response as OpResult},
    mvccpb::event::EventType,
    v3electionpb::{self as pb, election_server::Election},
};
use tonic::{Request, Response, Status};

use crate::{
    Server,
    caller::{RpcResult, RpcStream},
    error::status,
    kv::branch,
    queue::{delete, if_created, oldest},
};

fn leader_key(leader: Option<pb::LeaderKey>) -> Result<pb::LeaderKey, Status> {
    leader.ok_or_else(|| Status::unknown("\"leader\" field must be provided"))
}

fn not_leader() -> Status {
    Status::unknown("election: not leader")
}

#[tonic::async_trait]
impl Election for Server {
    type ObserveStream = RpcStream<pb::LeaderResponse>;

    async fn campaign(&self, request: Request<pb::CampaignRequest>) -> RpcResult<pb::CampaignResponse> {
        let (call, pb::CampaignRequest { name, lease, value }) = self.accept("Campaign", request).await?;
        let (header, own) = self.wait_in_queue(&call, &name, (lease, value)).await?.ok_or_else(not_leader)?;
        let leader = pb::LeaderKey { name, key: own.key, rev: own.create_revision, lease: own.lease };
        Ok(Response::new(pb::CampaignResponse { header, leader: Some(leader) }))
    }

    async fn proclaim(&self, request: Request<pb::ProclaimRequest>) -> RpcResult<pb::ProclaimResponse> {
        let (call, pb::ProclaimRequest { leader, value }) = self.accept("Campaign", request).await?;
        let pb::LeaderKey { key, rev, .. } = leader_key(leader)?;
        let put = PutRequest { key: key.clone(), value, ignore_lease: true, ..<_>::default() };
        // Revision 0 would match a key that does not exist.
        let response = call.txn(&if_created(&key, if rev == 0 { -1 } else { rev }, Op::RequestPut(put))).await?;
        response
            .succeeded
            .then(|| Response::new(pb::ProclaimResponse { header: response.header }))
            .ok_or_else(not_leader)
    }

    async fn leader(&self, request: Request<pb::LeaderRequest>) -> RpcResult<pb::LeaderResponse> {
        let (call, request) = self.accept("Observe", request).await?;
        let mut found = call.range(oldest(&request.name)).await?;
        let leader = found.kvs.pop().ok_or_else(|| Status::unknown("election: no leader"))?;
        Ok(Response::new(pb::LeaderResponse { header: found.header, kv: Some(leader) }))
    }

    async fn observe(&self, request: Request<pb::LeaderRequest>) -> RpcResult<Self::ObserveStream> {
        let (call, request) = self.accept("Observe", request).await?;
        let (observer, queue) = (call.clone(), KeyRange::prefix(&[&request.name, &b"/"[..]].concat()));
        let read = TxnRequest { success: branch([Op::RequestRange(oldest(&request.name))]), ..<_>::default() };
        let (slot, mut events) = (call.caller.watch_slot().map_err(status)?, self.feed.reader(&self.context));
        let mut state = call.txn(&read).await?;
        Ok(Response::new(call.stream(async_stream::try_stream! {
            let _slot = slot;
            loop {
                let mut revision = state.header.unwrap_or_default().revision.unsigned_abs();
                let mut leader = match state.responses.pop().and_then(|result| result.response) {
                    Some(OpResult::ResponseRange(mut found)) => found.kvs.pop(),
                    _ => None,
                };
                if leader.is_none() {
                    let first = events.next_event(queue.clone(), revision + 1, |event| event.r#type() == EventType::Put);
                    leader = first.await?.and_then(|event| event.kv);
                }
                while let Some(key) = leader {
                    revision = revision.max(key.mod_revision.unsigned_abs());
                    let own = KeyRange::key(&key.key);
                    observer.caller.permit.recheck(0).await.map_err(status)?;
                    yield pb::LeaderResponse { header: observer.header(revision), kv: Some(key) };
                    let next = events.next_event(own, revision + 1, |_| true).await?;
                    leader = next.filter(|event| event.r#type() == EventType::Put).and_then(|event| event.kv);
                }
                state = observer.rerun(&read).await?;
            }
        })))
    }

    async fn resign(&self, request: Request<pb::ResignRequest>) -> RpcResult<pb::ResignResponse> {
        let (call, request) = self.accept("Resign", request).await?;
        let pb::LeaderKey { key, rev, .. } = leader_key(request.leader)?;
        let response = call.txn(&if_created(&key, rev, delete(&key))).await?;
        Ok(Response::new(pb::ResignResponse { header: response.header }))
    }
}
