//! `EtcdService`: operators read and import the keys.

use prost::Message;
use quorate_agent_wire::etcd as wire;
use quorate_core::{
    access::PathAccess,
    values::{
        MAX_CHANGE_BYTES,
        etcd::{Error, KeyRange},
    },
};
use quorate_proto::{
    etcd::{
        etcdserverpb::{RangeRequest, RequestOp, TxnRequest, TxnResponse, request_op, response_op},
        mvccpb::KeyValue,
    },
    store::v1::{EtcdRead, etcd_change, etcd_request::Kind},
    v1::{self, etcd_service_server::EtcdService},
};
use tonic::{Request, Response};

use super::{Failure, id_of};
use crate::shared::{
    context::{Caller, Handlers, RpcResult},
    error::ApiError,
};

const DEFAULT_PAGE_SIZE: u32 = 100;
const MAX_PAGE_SIZE: u32 = 1000;
/// Bytes after which a page gets no further key.
const PAGE_BYTES: u64 = 1024 * 1024;

#[tonic::async_trait]
impl EtcdService for Handlers {
    async fn list_etcd_keys(&self, request: Request<v1::ListEtcdKeysRequest>) -> RpcResult<v1::ListEtcdKeysResponse> {
        let caller = Caller::of(&request)?;
        let v1::ListEtcdKeysRequest { start_key, end_key, page_size, revision, keys_only } = request.into_inner();
        if end_key == [0] {
            return Err(ApiError::bad_request("end_key", "is the smallest key, so the range is empty").into());
        }
        let range = KeyRange { start: start_key, end: Some(end_key).filter(|end| !end.is_empty()) };
        caller.require(range.need(PathAccess::See))?;
        let ((key, range_end), limit) =
            (range.into_bounds(), if page_size == 0 { DEFAULT_PAGE_SIZE } else { page_size });
        let query = RangeRequest {
            key,
            range_end,
            limit: limit.min(MAX_PAGE_SIZE).into(),
            revision: revision.try_into().unwrap_or(i64::MAX),
            keys_only,
            ..<_>::default()
        };
        let success = vec![RequestOp { request: Some(request_op::Request::RequestRange(query)) }];
        let read = EtcdRead {
            txn: TxnRequest { success, ..<_>::default() }.encode_to_vec(),
            page_bytes: PAGE_BYTES,
            max_bytes: 0,
        };
        let response = caller.read_keys::<TxnResponse>(Kind::Read(read)).await;
        let (current, mut response) = response.map_err(|failure| api_error(&caller, failure, revision))?;
        let Some(response_op::Response::ResponseRange(page)) = response.responses.pop().and_then(|op| op.response)
        else {
            return Err(ApiError::Internal("the response has no keys").into());
        };
        Ok(Response::new(v1::ListEtcdKeysResponse {
            header: caller.confirmed_header(if revision == 0 { current } else { revision }),
            keys: page.kvs.into_iter().map(key_message).collect(),
            count: page.count.unsigned_abs(),
        }))
    }

    async fn import_etcd_keys(
        &self,
        request: Request<v1::ImportEtcdKeysRequest>,
    ) -> RpcResult<v1::ImportEtcdKeysResponse> {
        let (caller, batch) = (Caller::of(&request)?, request.into_inner());
        let (bytes, is_first) = (batch.encode_to_vec(), batch.expected_revision == 0);
        if bytes.len() > MAX_CHANGE_BYTES {
            let problem = format!("the batch has {} bytes; at most {MAX_CHANGE_BYTES} are allowed", bytes.len());
            return Err(ApiError::bad_request("keys", problem).into());
        }
        if caller.handle.cluster().is_some_and(|uid| id_of(&uid.0) == batch.source_cluster_id) {
            let text = "the source of the copy is this cluster itself: give the address of the other etcd; nothing was changed";
            return Err(ApiError::ClusterState { state: "keys", text }.into());
        }
        let import = wire::import(batch).map_err(|(field, problem)| ApiError::bad_request(field, problem))?;
        let stored = caller.change_keys(etcd_change::Kind::ImportBatch(bytes)).await;
        let (revision, ()) = stored.map_err(|failure| match failure {
            Failure::Refused(Error::ImportConflict) if is_first => ApiError::ClusterState {
                state: "keys",
                text: "the cluster already has keys or leases of etcd's clients: to delete them, use --replace (in the API `replace`)",
            },
            failure => api_error(&caller, failure, 0),
        })?;
        if is_first {
            caller.audit(if import.replaces {
                "import of etcd keys, which replace all others"
            } else {
                "import of etcd keys"
            });
        }
        let leases_end = caller.etcd_status().written;
        Ok(Response::new(v1::ImportEtcdKeysResponse { header: caller.confirmed_header(revision), leases_end }))
    }
}

fn key_message(KeyValue { key, create_revision, mod_revision, version, value, lease }: KeyValue) -> v1::EtcdKey {
    let [created_revision, modified_revision, version] =
        [create_revision, mod_revision, version].map(i64::unsigned_abs);
    v1::EtcdKey { key, value, created_revision, modified_revision, version, lease_id: lease }
}

/// Converts the failure of a request for this revision.
fn api_error(caller: &Caller, failure: Failure, revision: u64) -> ApiError {
    let status = caller.etcd_status();
    match failure {
        Failure::Api(error) => error,
        Failure::Refused(Error::Compacted) => {
            ApiError::Compacted { revision, oldest: status.oldest_watch.min(status.revision) }
        }
        Failure::Refused(Error::FutureRevision) => {
            ApiError::bad_request("revision", format!("is {revision}, but the current revision is {}", status.revision))
        }
        Failure::Refused(Error::LeaseNotFound) => {
            ApiError::bad_request("keys", "the lease of a key is in no batch so far, or has expired")
        }
        Failure::Refused(Error::ImportConflict) => ApiError::ClusterState {
            state: "keys",
            text: "another copy or a restore has replaced the keys of this one",
        },
        Failure::Refused(Error::Incomplete) => ApiError::ClusterState { state: "keys", text: super::INCOMPLETE },
        Failure::Refused(Error::NoSpace) => ApiError::LimitReached {
            resource: "space for the keys of etcd's clients, on a disk or in their quota",
            limit: None,
        },
        Failure::Refused(Error::AccountLimit) => {
            ApiError::LimitReached { resource: "values of the account", limit: None }
        }
        Failure::Refused(Error::ResponseTooLarge) => {
            ApiError::LimitReached { resource: "memory for a response", limit: None }
        }
        Failure::Refused(Error::Unknown) => ApiError::QuorumLost,
        Failure::Refused(_) => ApiError::Internal("the key space has refused a request of the agent"),
    }
}
