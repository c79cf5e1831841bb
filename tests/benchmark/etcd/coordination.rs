//! etcd client for leases, locks, exclusive keys and watches.

use futures_util::{StreamExt, stream};
use tonic::{Request, Status, Streaming, codegen::http::uri::PathAndQuery};
use tonic_prost::ProstCodec;

use super::{Api, Compare, Empty, KeyRange, KeyValue, PutRequest, RequestOp, TxnRequest};

impl Api {
    /// Takes a lease for `seconds`.
    ///
    /// # Errors
    /// When the request is refused or not answered. The same holds for the methods below.
    pub(crate) async fn grant(&mut self, seconds: i64) -> Result<i64, Status> {
        let response: LeaseGrantResponse =
            self.call("/etcdserverpb.Lease/LeaseGrant", LeaseGrantRequest { ttl: seconds }).await?;
        Ok(response.id)
    }

    /// Acquires a lock, and returns the key that releases it.
    pub(crate) async fn lock(&mut self, name: &str, lease: i64) -> Result<Vec<u8>, Status> {
        let response: LockResponse = self.call("/v3lockpb.Lock/Lock", LockRequest { name: name.into(), lease }).await?;
        Ok(response.key)
    }

    /// Releases a lock.
    pub(crate) async fn unlock(&mut self, key: Vec<u8>) -> Result<(), Status> {
        self.call::<_, Empty>("/v3lockpb.Lock/Unlock", UnlockRequest { key }).await.map(drop)
    }

    /// Writes a key that lasts as long as a lease; 0 is no lease.
    pub(crate) async fn put_leased(&mut self, key: &str, value: &str, lease: i64) -> Result<(), Status> {
        let put = PutRequest { key: key.into(), value: value.into(), lease };
        self.call::<_, Empty>("/etcdserverpb.KV/Put", put).await.map(drop)
    }

    /// Like `put_leased`, but only if the key does not exist. Returns whether the key was written.
    pub(crate) async fn put_if_absent(&mut self, key: &str, value: &str, lease: i64) -> Result<bool, Status> {
        let put = PutRequest { key: key.into(), value: value.into(), lease };
        let absent = Compare { key: key.into(), version: Some(0) };
        let txn = TxnRequest { compare: vec![absent], success: vec![RequestOp { put: Some(put) }] };
        let response: TxnResponse = self.call("/etcdserverpb.KV/Txn", txn).await?;
        Ok(response.succeeded)
    }

    /// Removes a key.
    pub(crate) async fn delete(&mut self, key: &str) -> Result<(), Status> {
        let delete = KeyRange { key: key.into(), range_end: Vec::new() };
        self.call::<_, Empty>("/etcdserverpb.KV/DeleteRange", delete).await.map(drop)
    }

    /// Watches all keys that begin with `prefix`, from now on.
    pub(crate) async fn watch(&mut self, prefix: &str) -> Result<Watch, Status> {
        self.0.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let create = WatchRequest { create: Some(KeyRange::prefix(prefix)) };
        // The stream of requests must stay open.
        let requests = stream::iter([create]).chain(stream::pending());
        let path = PathAndQuery::from_static("/etcdserverpb.Watch/Watch");
        let codec = ProstCodec::<WatchRequest, WatchResponse>::default();
        let stream = self.0.streaming(Request::new(requests), path, codec).await?.into_inner();
        let mut watch = Watch(stream);
        watch.0.message().await?.filter(|first| first.created).ok_or_else(|| Status::internal("no watch"))?;
        Ok(watch)
    }
}

/// Stream of changes to the watched keys.
pub(crate) struct Watch(Streaming<WatchResponse>);

impl Watch {
    /// Returns the next changes: keys, and whether each was deleted.
    pub(crate) async fn next(&mut self) -> Result<Vec<(String, bool)>, Status> {
        let response = self.0.message().await?.ok_or_else(|| Status::unavailable("the watch ended"))?;
        let to_change =
            |event: Event| (event.kv.map(|kv| String::from_utf8_lossy(&kv.key).into_owned()), event.kind == 1);
        Ok(response.events.into_iter().map(to_change).filter_map(|(key, deleted)| Some((key?, deleted))).collect())
    }
}

/// `etcdserverpb.LeaseGrantRequest`.
#[derive(Clone, PartialEq, prost::Message)]
struct LeaseGrantRequest {
    #[prost(int64, tag = "1")]
    ttl: i64,
}

/// `etcdserverpb.LeaseGrantResponse`.
#[derive(Clone, PartialEq, prost::Message)]
struct LeaseGrantResponse {
    #[prost(int64, tag = "2")]
    id: i64,
}

/// `v3lockpb.LockRequest`.
#[derive(Clone, PartialEq, prost::Message)]
struct LockRequest {
    #[prost(bytes = "vec", tag = "1")]
    name: Vec<u8>,
    #[prost(int64, tag = "2")]
    lease: i64,
}

/// `v3lockpb.LockResponse`.
#[derive(Clone, PartialEq, prost::Message)]
struct LockResponse {
    #[prost(bytes = "vec", tag = "2")]
    key: Vec<u8>,
}

/// `v3lockpb.UnlockRequest`.
#[derive(Clone, PartialEq, prost::Message)]
struct UnlockRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
}

/// `etcdserverpb.TxnResponse`.
#[derive(Clone, PartialEq, prost::Message)]
struct TxnResponse {
    #[prost(bool, tag = "2")]
    succeeded: bool,
}

/// `etcdserverpb.WatchRequest`.
#[derive(Clone, PartialEq, prost::Message)]
struct WatchRequest {
    #[prost(message, optional, tag = "1")]
    create: Option<KeyRange>,
}

/// `etcdserverpb.WatchResponse`.
#[derive(Clone, PartialEq, prost::Message)]
struct WatchResponse {
    #[prost(bool, tag = "3")]
    created: bool,
    #[prost(message, repeated, tag = "11")]
    events: Vec<Event>,
}

/// `mvccpb.Event`.
#[derive(Clone, PartialEq, prost::Message)]
struct Event {
    /// 1 when the key was deleted.
    #[prost(int32, tag = "1")]
    kind: i32,
    #[prost(message, optional, tag = "2")]
    kv: Option<KeyValue>,
}
