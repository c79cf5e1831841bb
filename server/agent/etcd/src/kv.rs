//! The service `KV`. Each single operation runs as a transaction.

use prost::Message;
use quorate_agent_api::{ApiError, etcd::Failure};
use quorate_agent_wire::etcd as wire;
use quorate_core::{
    access::PathAccess,
    values::etcd::{Error, KeyRange, MAX_REQUEST_BYTES},
};
use quorate_proto::{
    etcd::etcdserverpb::{self as pb, kv_server::Kv, request_op::Request as Op, response_op::Response as OpResult},
    store::v1::{EtcdRead, etcd_change, etcd_request},
};
use tonic::{Code, Request, Response, Status};

use crate::{
    Server,
    budget::SMALL_BYTES,
    caller::{Call, RpcResult},
    error::{etcd_error, status},
};

/// Returns operations as a branch of a transaction.
pub fn branch<const N: usize>(operations: [Op; N]) -> Vec<pb::RequestOp> {
    operations.into_iter().map(|operation| pb::RequestOp { request: Some(operation) }).collect()
}

/// Returns whether a read-only transaction accepts the agent's own copy.
fn is_serializable(txn: &pb::TxnRequest) -> bool {
    let mut operations = txn.success.iter().chain(&txn.failure).peekable();
    // Comparisons without any read are linearizable, although etcd answers them locally.
    operations.peek().is_some()
        && operations.all(|operation| matches!(&operation.request, Some(Op::RequestRange(range)) if range.serializable))
}

impl Call {
    /// Checks a transaction, and runs it.
    pub async fn txn(&self, request: &pb::TxnRequest) -> Result<pb::TxnResponse, Status> {
        let needs = wire::txn(request).map_err(status)?.needs();
        needs.into_iter().try_for_each(|need| self.caller.permit.require(need)).map_err(status)?;
        self.rerun(request).await
    }

    /// Runs a valid transaction whose needs the permit has already.
    pub async fn rerun(&self, request: &pb::TxnRequest) -> Result<pb::TxnResponse, Status> {
        let bytes = request.encode_to_vec();
        let mut share = None;
        let response = if may_write(request) {
            if bytes.len() > MAX_REQUEST_BYTES {
                return Err(etcd_error(Code::InvalidArgument, "request is too large"));
            }
            share = self.take_memory(if returns_many_keys(request) { usize::MAX } else { 0 }).await;
            self.caller.change_keys(etcd_change::Kind::Txn(bytes)).await
        } else {
            let read = async |max_bytes: usize| {
                let read = etcd_request::Kind::Read(EtcdRead {
                    txn: bytes.clone(),
                    page_bytes: 0,
                    max_bytes: max_bytes as u64,
                });
                if is_serializable(request) {
                    self.caller.read_keys_locally(read).await
                } else {
                    self.caller.read_keys(read).await
                }
            };
            // Most responses are small, and must not wait for the large ones.
            match read(if self.has_memory_limit() { SMALL_BYTES } else { 0 }).await {
                Err(Failure::Refused(Error::ResponseTooLarge)) if self.has_memory_limit() => {
                    share = self.take_memory(usize::MAX).await;
                    read(0).await
                }
                response => response,
            }
        };
        let (revision, response): (_, pb::TxnResponse) = response.map_err(status)?;
        share.into_iter().for_each(|share| self.keep_for_response(share, response.encoded_len()));
        Ok(pb::TxnResponse { header: self.header(revision), ..response })
    }

    /// Runs one operation, and returns the header and the result.
    async fn run(&self, operation: Op) -> Result<(Option<pb::ResponseHeader>, Option<OpResult>), Status> {
        let mut response = self.txn(&pb::TxnRequest { success: branch([operation]), ..<_>::default() }).await?;
        Ok((response.header, response.responses.pop().and_then(|result| result.response)))
    }

    pub async fn range(&self, request: pb::RangeRequest) -> Result<pb::RangeResponse, Status> {
        match self.run(Op::RequestRange(request)).await? {
            (header, Some(OpResult::ResponseRange(response))) => Ok(pb::RangeResponse { header, ..response }),
            _ => Err(missing_result()),
        }
    }

    pub async fn delete(&self, request: pb::DeleteRangeRequest) -> Result<pb::DeleteRangeResponse, Status> {
        match self.run(Op::RequestDeleteRange(request)).await? {
            (header, Some(OpResult::ResponseDeleteRange(response))) => {
                Ok(pb::DeleteRangeResponse { header, ..response })
            }
            _ => Err(missing_result()),
        }
    }
}

fn missing_result() -> Status {
    status(ApiError::Internal("the response lacks the result of an operation"))
}

#[tonic::async_trait]
impl Kv for Server {
    async fn range(&self, request: Request<pb::RangeRequest>) -> RpcResult<pb::RangeResponse> {
        let (call, request) = self.accept("Range", request).await?;
        call.range(request).await.map(Response::new)
    }

    async fn put(&self, request: Request<pb::PutRequest>) -> RpcResult<pb::PutResponse> {
        let (call, request) = self.accept("Put", request).await?;
        match call.run(Op::RequestPut(request)).await? {
            (header, Some(OpResult::ResponsePut(response))) => {
                Ok(Response::new(pb::PutResponse { header, ..response }))
            }
            _ => Err(missing_result()),
        }
    }

    async fn delete_range(&self, request: Request<pb::DeleteRangeRequest>) -> RpcResult<pb::DeleteRangeResponse> {
        let (call, request) = self.accept("DeleteRange", request).await?;
        call.delete(request).await.map(Response::new)
    }

    async fn txn(&self, request: Request<pb::TxnRequest>) -> RpcResult<pb::TxnResponse> {
        let (call, request) =
            self.accept(if may_write(request.get_ref()) { "Txn" } else { "ReadTxn" }, request).await?;
        call.txn(&request).await.map(Response::new)
    }

    async fn compact(&self, request: Request<pb::CompactionRequest>) -> RpcResult<pb::CompactionResponse> {
        let (call, request) = self.accept("Compact", request).await?;
        call.caller.permit.require(KeyRange::default().need(PathAccess::Use)).map_err(status)?;
        let compaction = etcd_change::Kind::Compact(request.revision.try_into().unwrap_or(0));
        let (revision, ()) = call.caller.change_keys(compaction).await.map_err(status)?;
        Ok(Response::new(pb::CompactionResponse { header: call.header(revision) }))
    }
}

fn may_write(txn: &pb::TxnRequest) -> bool {
    txn.success.iter().chain(&txn.failure).any(|operation| match &operation.request {
        Some(Op::RequestTxn(nested)) => may_write(nested),
        other => !matches!(other, Some(Op::RequestRange(_))),
    })
}

/// Returns whether any operation may return more than one key.
fn returns_many_keys(txn: &pb::TxnRequest) -> bool {
    txn.success.iter().chain(&txn.failure).any(|operation| match &operation.request {
        Some(Op::RequestTxn(nested)) => returns_many_keys(nested),
        Some(Op::RequestRange(range)) => !range.range_end.is_empty() && range.limit != 1 && !range.count_only,
        Some(Op::RequestDeleteRange(deletion)) => !deletion.range_end.is_empty() && deletion.prev_kv,
        Some(Op::RequestPut(_)) | None => false,
    })
}
