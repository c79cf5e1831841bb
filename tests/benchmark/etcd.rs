//! etcd for comparison: members with default timers, and a client for the part of its API that the benchmarks use.

mod coordination;
mod members;
mod reads;

use std::time::Duration;

use tonic::{
    Request, Status,
    client::Grpc,
    codegen::http::uri::PathAndQuery,
    transport::{Channel, Endpoint},
};
use tonic_prost::ProstCodec;

pub(crate) use self::{coordination::Watch, members::Members, reads::Readers};

/// Pause between two requests to one member.
const REQUEST_PAUSE: Duration = Duration::from_millis(1);
/// Timeout of each wait for the members.
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Client for the API of one member.
#[derive(Clone)]
pub(crate) struct Api(Grpc<Channel>);

impl Api {
    /// Creates a client that connects at its first request.
    pub(crate) fn new(api: &str) -> Self {
        Self(Grpc::new(Endpoint::from_shared(api.to_owned()).expect("an address").connect_lazy()))
    }

    /// Writes a key durably.
    ///
    /// # Errors
    /// When the request is refused or not answered.
    pub(crate) async fn put(&mut self, key: &str, value: &str) -> Result<(), Status> {
        self.put_leased(key, value, 0).await
    }

    /// Writes many keys in one transaction.
    ///
    /// # Errors
    /// When the request is refused or not answered.
    pub(crate) async fn put_all(&mut self, entries: impl Iterator<Item = (String, Vec<u8>)>) -> Result<(), Status> {
        let put = |(key, value): (String, Vec<u8>)| PutRequest { key: key.into(), value, lease: 0 };
        let success = entries.map(|entry| RequestOp { put: Some(put(entry)) }).collect();
        self.call::<_, Empty>("/etcdserverpb.KV/Txn", TxnRequest { compare: Vec::new(), success }).await.map(drop)
    }

    /// Reads a key linearizably, which is etcd's default. A member cannot do that without a majority.
    pub(crate) async fn read(&mut self, key: &str) -> Result<Option<Vec<u8>>, Status> {
        Ok(self.range(KeyRange { key: key.into(), range_end: Vec::new() }).await?.pop().map(|found| found.value))
    }

    /// Reads all keys with a prefix linearizably.
    pub(crate) async fn list(&mut self, prefix: &str) -> Result<Vec<KeyValue>, Status> {
        self.range(KeyRange::prefix(prefix)).await
    }

    async fn range(&mut self, range: KeyRange) -> Result<Vec<KeyValue>, Status> {
        self.call("/etcdserverpb.KV/Range", range).await.map(|response: RangeResponse| response.kvs)
    }

    async fn status(&mut self) -> Result<StatusResponse, Status> {
        self.call("/etcdserverpb.Maintenance/Status", Empty {}).await
    }

    async fn call<Q, A>(&mut self, path: &'static str, request: Q) -> Result<A, Status>
    where
        Q: prost::Message + 'static,
        A: prost::Message + Default + 'static,
    {
        self.0.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let path = PathAndQuery::from_static(path);
        Ok(self.0.unary(Request::new(request), path, ProstCodec::default()).await?.into_inner())
    }
}

/// `etcdserverpb.PutRequest`.
#[derive(Clone, PartialEq, prost::Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
    /// 0 for none.
    #[prost(int64, tag = "3")]
    lease: i64,
}

/// `etcdserverpb.TxnRequest`.
#[derive(Clone, PartialEq, prost::Message)]
struct TxnRequest {
    #[prost(message, repeated, tag = "1")]
    compare: Vec<Compare>,
    #[prost(message, repeated, tag = "2")]
    success: Vec<RequestOp>,
}

/// `etcdserverpb.Compare` with the default target (version) and the default result (equal).
#[derive(Clone, PartialEq, prost::Message)]
struct Compare {
    #[prost(bytes = "vec", tag = "3")]
    key: Vec<u8>,
    #[prost(int64, optional, tag = "4")]
    version: Option<i64>,
}

/// `etcdserverpb.RequestOp` that puts.
#[derive(Clone, PartialEq, prost::Message)]
struct RequestOp {
    #[prost(message, optional, tag = "2")]
    put: Option<PutRequest>,
}

/// Fields that `etcdserverpb.RangeRequest`, `DeleteRangeRequest` and `WatchCreateRequest` have in common.
#[derive(Clone, PartialEq, prost::Message)]
struct KeyRange {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    range_end: Vec<u8>,
}

impl KeyRange {
    fn prefix(prefix: &str) -> Self {
        let mut range_end = prefix.as_bytes().to_vec();
        if let Some(last) = range_end.last_mut() {
            *last += 1;
        }
        Self { key: prefix.into(), range_end }
    }
}

/// `etcdserverpb.RangeResponse`.
#[derive(Clone, PartialEq, prost::Message)]
struct RangeResponse {
    #[prost(message, repeated, tag = "2")]
    kvs: Vec<KeyValue>,
}

/// `mvccpb.KeyValue`.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct KeyValue {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "5")]
    value: Vec<u8>,
}

/// `etcdserverpb.StatusRequest`; also stands for responses whose content is ignored.
#[derive(Clone, PartialEq, prost::Message)]
struct Empty {}

/// `etcdserverpb.StatusResponse`.
#[derive(Clone, PartialEq, prost::Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<Header>,
    /// 0 when there is no leader.
    #[prost(uint64, tag = "4")]
    leader: u64,
    #[prost(uint64, tag = "6")]
    term: u64,
}

/// `etcdserverpb.ResponseHeader`.
#[derive(Clone, PartialEq, prost::Message)]
struct Header {
    #[prost(uint64, tag = "2")]
    member_id: u64,
}
