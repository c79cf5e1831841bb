//! A client of an agent's etcd listener, on plain stubs.

use http_body_util::StreamBody;
use hyper::body::{Bytes, Frame};
use quorate_proto::etcd::{
    etcdserverpb::{
        self as pb, kv_client::KvClient, lease_client::LeaseClient, watch_client::WatchClient,
        watch_request::RequestUnion,
    },
    mvccpb::KeyValue,
};
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{
    Request, Status, Streaming,
    body::Body,
    transport::{Channel, channel::ResponseFuture},
};
use tower::{Service, ServiceExt};

use crate::{Agent, MAX_WAIT, Plan, free_address, wait_for, web::exchange_bytes};

const FLAG: &str = "--etcd-listen=";

/// Gives each agent of a plan an etcd listener.
#[must_use]
pub fn with_listeners(mut plan: Plan) -> Plan {
    plan.specs().iter_mut().for_each(|spec| spec.flags.push(format!("{FLAG}{}", free_address("127.0.0.1"))));
    plan
}

/// A client of one listener.
#[derive(Clone, Debug)]
pub struct Etcd {
    /// Address of the listener.
    pub address: String,
    /// The connection.
    pub channel: Channel,
    /// The metadata of each call.
    pub metadata: Vec<(&'static str, String)>,
}

/// A stream with one watcher.
#[derive(Debug)]
pub struct EtcdWatch {
    requests: mpsc::UnboundedSender<pb::WatchRequest>,
    responses: Streaming<pb::WatchResponse>,
}

/// Returns a read of all keys with a prefix that ends in a slash.
#[must_use]
pub fn under(prefix: &str) -> pb::RangeRequest {
    pb::RangeRequest {
        key: prefix.into(),
        range_end: format!("{}0", &prefix[..prefix.len() - 1]).into(),
        ..<_>::default()
    }
}

#[allow(clippy::missing_errors_doc, clippy::missing_panics_doc)]
impl Etcd {
    /// Returns a client of an agent of [`with_listeners`].
    #[must_use]
    pub fn at(agent: &Agent) -> Self {
        let address = agent.spec().flags.iter().find_map(|flag| flag.strip_prefix(FLAG)).expect("an etcd listener");
        let channel = Channel::from_shared(format!("http://{address}")).expect("a valid address").connect_lazy();
        Self { address: address.into(), channel, metadata: Vec::new() }
    }

    /// Returns the client with more metadata.
    #[must_use]
    pub fn with(mut self, name: &'static str, value: &str) -> Self {
        self.metadata.push((name, value.into()));
        self
    }

    /// Wraps a message with the metadata.
    pub fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        for (name, value) in &self.metadata {
            request.metadata_mut().insert(*name, value.parse().expect("valid metadata"));
        }
        request
    }

    /// Begins calls whose requests never arrive. They end when the result is dropped.
    pub async fn begin_calls(&self, path: &str, count: usize) -> Vec<ResponseFuture> {
        let (mut channel, mut calls) = (self.channel.clone(), Vec::new());
        for _ in 0..count {
            let body = Body::new(StreamBody::new(futures_util::stream::pending::<Result<Frame<Bytes>, Status>>()));
            let request = hyper::Request::post(path).header("content-type", "application/grpc").body(body);
            calls.push(channel.ready().await.expect("a channel").call(request.expect("a valid request")));
        }
        calls
    }

    /// Returns the stub of `KV`.
    #[must_use]
    pub fn kv(&self) -> KvClient<Channel> {
        KvClient::new(self.channel.clone()).max_decoding_message_size(usize::MAX)
    }

    /// Returns the stub of `Lease`.
    #[must_use]
    pub fn leases(&self) -> LeaseClient<Channel> {
        LeaseClient::new(self.channel.clone())
    }

    /// Sets a key, and returns the revision.
    pub async fn put(&self, key: &str, value: &[u8], lease: i64) -> Result<i64, Status> {
        let request = self.request(pb::PutRequest { key: key.into(), value: value.into(), lease, ..<_>::default() });
        Ok(self.kv().put(request).await?.into_inner().header.unwrap_or_default().revision)
    }

    /// Grants a lease, and returns its id.
    pub async fn grant(&self, seconds: i64) -> Result<i64, Status> {
        Ok(self
            .leases()
            .lease_grant(self.request(pb::LeaseGrantRequest { ttl: seconds, id: 0 }))
            .await?
            .into_inner()
            .id)
    }

    /// Reads keys.
    pub async fn range(&self, request: pb::RangeRequest) -> Result<pb::RangeResponse, Status> {
        Ok(self.kv().range(self.request(request)).await?.into_inner())
    }

    /// Reads all keys that begin with a slash, as soon as the agent serves them.
    pub async fn all(&self) -> Vec<KeyValue> {
        wait_for("the keys", MAX_WAIT, async || self.range(under("/")).await).await.kvs
    }

    /// Opens a stream that watches a prefix with previous versions, and returns it with the response to that request.
    pub async fn watch(&self, prefix: &str, start_revision: i64) -> Result<(EtcdWatch, pb::WatchResponse), Status> {
        let (pb::RangeRequest { key, range_end, .. }, (requests, receiver)) =
            (under(prefix), mpsc::unbounded_channel());
        let mut stub = WatchClient::new(self.channel.clone()).max_decoding_message_size(usize::MAX);
        let responses = stub.watch(self.request(UnboundedReceiverStream::new(receiver))).await?.into_inner();
        let mut watch = EtcdWatch { requests, responses };
        let create = pb::WatchCreateRequest { key, range_end, start_revision, prev_kv: true, ..<_>::default() };
        watch.send(RequestUnion::CreateRequest(create));
        watch.next().await.map(|created| (watch, created))
    }

    /// Sends a request to the JSON gateway with more header lines, and returns the whole response.
    pub async fn post(&self, path: &str, headers: &str, body: &str) -> String {
        let request = format!(
            "POST {path} HTTP/1.1\r\nconnection: close\r\n{headers}content-length: {}\r\n\r\n{body}",
            body.len()
        );
        String::from_utf8_lossy(&exchange_bytes(&self.address, request.as_bytes()).await).into_owned()
    }
}

#[allow(clippy::missing_errors_doc, clippy::missing_panics_doc)]
impl EtcdWatch {
    /// Sends a request.
    pub fn send(&self, request: RequestUnion) {
        // The next response shows the end of the stream.
        let _ = self.requests.send(pb::WatchRequest { request_union: Some(request) });
    }

    /// Waits for the next response.
    pub async fn next(&mut self) -> Result<pb::WatchResponse, Status> {
        let response = timeout(MAX_WAIT, self.responses.message()).await.expect("a response in time")?;
        response.ok_or_else(|| Status::aborted("the stream has ended"))
    }

    /// Returns the revisions of the next events, at least so many.
    pub async fn revisions(&mut self, count: usize) -> Vec<i64> {
        let mut revisions = Vec::new();
        while revisions.len() < count {
            let response = self.next().await.expect("events");
            assert!(!response.canceled, "{response:?}");
            revisions.extend(response.events.iter().filter_map(|event| Some(event.kv.as_ref()?.mod_revision)));
        }
        revisions
    }
}
