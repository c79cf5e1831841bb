//! The service `Lock`.

use quorate_proto::etcd::{
    etcdserverpb::DeleteRangeRequest,
    v3lockpb::{self as pb, lock_server::Lock},
};
use tonic::{Request, Response, Status};

use crate::{Server, caller::RpcResult};

#[tonic::async_trait]
impl Lock for Server {
    async fn lock(&self, request: Request<pb::LockRequest>) -> RpcResult<pb::LockResponse> {
        let (call, request) = self.accept("Lock", request).await?;
        let held = self.wait_in_queue(&call, &request.name, (request.lease, Vec::new())).await?;
        let (header, own) = held.ok_or_else(|| Status::unknown("mutex: session is expired"))?;
        Ok(Response::new(pb::LockResponse { header, key: own.key }))
    }

    async fn unlock(&self, request: Request<pb::UnlockRequest>) -> RpcResult<pb::UnlockResponse> {
        let (call, request) = self.accept("Unlock", request).await?;
        let deletion = call.delete(DeleteRangeRequest { key: request.key, ..<_>::default() }).await?;
        Ok(Response::new(pb::UnlockResponse { header: deletion.header }))
    }
}
