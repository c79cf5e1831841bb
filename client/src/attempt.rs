//! One attempt of a call at one endpoint: gRPC stubs, reusable call streams, request metadata and timeout.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::FutureExt;
use quorate_proto::v1::access_service_client::AccessServiceClient;
use quorate_proto::v1::admin_service_client::AdminServiceClient;
use quorate_proto::v1::admission_service_client::AdmissionServiceClient;
use quorate_proto::v1::barrier_service_client::BarrierServiceClient;
use quorate_proto::v1::election_service_client::ElectionServiceClient;
use quorate_proto::v1::etcd_service_client::EtcdServiceClient;
use quorate_proto::v1::event_service_client::EventServiceClient;
use quorate_proto::v1::fencing_service_client::FencingServiceClient;
use quorate_proto::v1::hierarchy_service_client::HierarchyServiceClient;
use quorate_proto::v1::lock_service_client::LockServiceClient;
use quorate_proto::v1::membership_service_client::MembershipServiceClient;
use quorate_proto::v1::name_service_client::NameServiceClient;
use quorate_proto::v1::quorum_service_client::QuorumServiceClient;
use quorate_proto::v1::recovery_service_client::RecoveryServiceClient;
use quorate_proto::v1::role_service_client::RoleServiceClient;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_proto::v1::value_service_client::ValueServiceClient;
use quorate_proto::v1::{self, StreamCallsRequest, StreamCallsResponse};
use tokio::sync::mpsc;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;
use tonic::{Response, Status, Streaming};

use crate::liveness::Prober;

/// Extra time in the timeout that is sent to the agent. The client times out first, so it always knows why a call
/// ended.
const TIMEOUT_MARGIN: Duration = Duration::from_millis(200);
/// Maximum number of idle streams per connection.
const MAX_IDLE_STREAMS: usize = 64;

/// The metadata that names the level of a call.
const LEVEL_HEADER: &str = "quorate-at";
/// The metadata that makes an agent refuse a call while its data is stale.
const REQUIRE_QUORUM_HEADER: &str = "quorate-require-quorum";

/// One attempt of a call at one endpoint: the stubs to make it with, and its share of the deadline.
///
/// See [`Client::call`](crate::Client::call).
#[derive(Debug, Clone)]
pub struct Attempt {
    pub(crate) channel: Channel,
    pub(crate) streams: Arc<StreamPool>,
    pub(crate) prober: Arc<Prober>,
    /// Generation of the connection to the endpoint, so that a failed connection is replaced only once.
    pub(crate) generation: u64,
    /// Timeout of this attempt; none for a watch.
    pub(crate) limit: Option<Duration>,
    /// The level that the call is about; none for the agents' own cluster.
    pub(crate) at: Option<AsciiMetadataValue>,
    /// The access key, as a bearer token.
    pub(crate) key: Option<AsciiMetadataValue>,
    pub(crate) max_message_size: usize,
    pub(crate) require_quorum: bool,
    pub(crate) age: Option<Duration>,
}

impl Attempt {
    /// Wraps a message in a request with the timeout, the level and the caller's key.
    pub fn request<M>(&self, message: M) -> tonic::Request<M> {
        let mut request = self.request_without_timeout(message);
        if let Some(timeout) = self.timeout() {
            request.set_timeout(timeout);
        }
        if self.require_quorum {
            request.metadata_mut().insert(REQUIRE_QUORUM_HEADER, AsciiMetadataValue::from_static("true"));
        }
        request
    }

    /// Returns the time since the first attempt of this call that may have been carried out, for the `request_age` of a request.
    pub fn request_age(&self) -> Option<prost_types::Duration> {
        self.age.and_then(|age| age.try_into().ok())
    }

    /// Returns the timeout that is sent to the agent.
    pub(crate) fn timeout(&self) -> Option<Duration> {
        self.limit.map(|limit| limit + TIMEOUT_MARGIN)
    }

    /// Wraps a message in a request without a deadline.
    pub(crate) fn request_without_timeout<M>(&self, message: M) -> tonic::Request<M> {
        let mut request = tonic::Request::new(message);
        if let Some(at) = &self.at {
            request.metadata_mut().insert(LEVEL_HEADER, at.clone());
        }
        if let Some(key) = &self.key {
            request.metadata_mut().insert("authorization", key.clone());
        }
        request
    }

    /// The connection, for stubs that have no method here.
    pub fn channel(&self) -> Channel {
        self.channel.clone()
    }
}

/// Adds a method to [`Attempt`] for each gRPC stub.
macro_rules! stubs {
    ($($(#[$attribute:meta])* $method:ident: $stub:ident;)*) => {
        impl Attempt {$(
            $(#[$attribute])*
            pub fn $method(&self) -> $stub<Channel> {
                $stub::new(self.channel()).max_decoding_message_size(self.max_message_size)
            }
        )*}
    };
}

stubs! {
    /// The stub of the membership service.
    membership: MembershipServiceClient;
    /// The stub of the quorum service.
    quorum: QuorumServiceClient;
    /// The stub of the event service.
    events: EventServiceClient;
    /// The stub of the admission service.
    admission: AdmissionServiceClient;
    /// The stub of the admin service, which concerns the agent itself.
    admin: AdminServiceClient;
    /// The stub of the access service.
    access: AccessServiceClient;
    /// The stub of the hierarchy service, which concerns sites.
    hierarchy: HierarchyServiceClient;
    /// Returns the stub of `FencingService`.
    #[must_use]
    fencing: FencingServiceClient;
    /// Returns the stub of `RoleService`.
    #[must_use]
    roles: RoleServiceClient;
    /// Returns the stub of `EtcdService`.
    #[must_use]
    etcd: EtcdServiceClient;
    /// The stub of the barrier service.
    barriers: BarrierServiceClient;
    /// The stub of the election service.
    elections: ElectionServiceClient;
    /// The stub of the lock service.
    locks: LockServiceClient;
    /// The stub of the name service.
    names: NameServiceClient;
    /// The stub of the recovery service.
    recovery: RecoveryServiceClient;
    /// The stub of the value service.
    values: ValueServiceClient;
    /// The stub of the session service.
    sessions: SessionServiceClient;
}

/// Adds a method to [`Attempt`] for each call whose request has an age, and that is not sent on streams.
macro_rules! aged {
    ($($stub:ident.$function:ident: $request:ident -> $response:ident;)*) => {
        impl Attempt {$(
            pub(crate) async fn $function(self, message: &v1::$request) -> Result<Response<v1::$response>, Status> {
                let message = v1::$request { request_age: self.request_age(), ..message.clone() };
                self.$stub().$function(self.request(message)).await
            }
        )*}
    };
}

aged! {
    barriers.abort_barrier: AbortBarrierRequest -> AbortBarrierResponse;
    elections.proclaim: ProclaimRequest -> ProclaimResponse;
    elections.resign: ResignRequest -> ResignResponse;
    values.delete_values: DeleteValuesRequest -> DeleteValuesResponse;
}

/// The streams of one connection that no call uses at the moment.
#[derive(Debug, Default)]
pub(crate) struct StreamPool {
    idle: Mutex<Vec<CallStream>>,
    /// Whether a proxy in front of the agent does not pass `CallService` on.
    pub(crate) are_unknown: AtomicBool,
}

#[derive(Debug)]
pub(crate) struct CallStream {
    pub(crate) requests: mpsc::UnboundedSender<StreamCallsRequest>,
    pub(crate) responses: Streaming<StreamCallsResponse>,
}

impl StreamPool {
    /// Takes the most recently used stream that is still open.
    pub(crate) fn take(&self) -> Option<CallStream> {
        std::iter::from_fn(|| self.lock().pop())
            .find_map(|mut stream| stream.responses.message().now_or_never().is_none().then_some(stream))
    }

    pub(crate) fn put_back(&self, stream: CallStream) {
        let mut idle = self.lock();
        if idle.len() < MAX_IDLE_STREAMS {
            idle.push(stream);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Vec<CallStream>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
