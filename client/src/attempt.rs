//! One attempt of a call at one endpoint: gRPC stubs, request metadata and timeout.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::v1::access_service_client::AccessServiceClient;
use quorate_proto::v1::admin_service_client::AdminServiceClient;
use quorate_proto::v1::admission_service_client::AdmissionServiceClient;
use quorate_proto::v1::barrier_service_client::BarrierServiceClient;
use quorate_proto::v1::election_service_client::ElectionServiceClient;
use quorate_proto::v1::event_service_client::EventServiceClient;
use quorate_proto::v1::fencing_service_client::FencingServiceClient;
use quorate_proto::v1::hierarchy_service_client::HierarchyServiceClient;
use quorate_proto::v1::lock_service_client::LockServiceClient;
use quorate_proto::v1::membership_service_client::MembershipServiceClient;
use quorate_proto::v1::name_service_client::NameServiceClient;
use quorate_proto::v1::quorum_service_client::QuorumServiceClient;
use quorate_proto::v1::recovery_service_client::RecoveryServiceClient;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_proto::v1::value_service_client::ValueServiceClient;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;

use crate::streamed::Streams;

/// Extra time in the timeout that is sent to the agent. The client times out first, so it always knows why a call
/// ended.
const GRACE: Duration = Duration::from_millis(200);

/// The metadata that names the level of a call.
const AT: &str = "quorate-at";
/// The metadata that makes an agent refuse a call while its data is stale.
const REQUIRE_QUORUM: &str = "quorate-require-quorum";

/// One attempt of a call at one endpoint: the stubs to make it with, and its share of the deadline.
///
/// See [`Client::call`](crate::Client::call).
#[derive(Debug, Clone)]
pub struct Attempt {
    pub(crate) channel: Channel,
    pub(crate) streams: Arc<Streams>,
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
        let mut request = self.unlimited(message);
        if let Some(timeout) = self.timeout() {
            request.set_timeout(timeout);
        }
        if self.require_quorum {
            request.metadata_mut().insert(REQUIRE_QUORUM, AsciiMetadataValue::from_static("true"));
        }
        request
    }

    /// Returns the time since the first attempt of this call that may have been carried out, for the `request_age` of a request.
    pub fn request_age(&self) -> Option<prost_types::Duration> {
        self.age.and_then(|age| age.try_into().ok())
    }

    /// Returns the timeout that is sent to the agent.
    pub(crate) fn timeout(&self) -> Option<Duration> {
        self.limit.map(|limit| limit + GRACE)
    }

    /// Wraps a message in a request without a deadline.
    pub(crate) fn unlimited<M>(&self, message: M) -> tonic::Request<M> {
        let mut request = tonic::Request::new(message);
        if let Some(at) = &self.at {
            request.metadata_mut().insert(AT, at.clone());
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

    /// The stub of the membership service.
    pub fn membership(&self) -> MembershipServiceClient<Channel> {
        MembershipServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the quorum service.
    pub fn quorum(&self) -> QuorumServiceClient<Channel> {
        QuorumServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the event service.
    pub fn events(&self) -> EventServiceClient<Channel> {
        EventServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the admission service.
    pub fn admission(&self) -> AdmissionServiceClient<Channel> {
        AdmissionServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the admin service, which concerns the agent itself.
    pub fn admin(&self) -> AdminServiceClient<Channel> {
        AdminServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the access service.
    pub fn access(&self) -> AccessServiceClient<Channel> {
        AccessServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the hierarchy service, which concerns sites.
    pub fn hierarchy(&self) -> HierarchyServiceClient<Channel> {
        HierarchyServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// Returns the stub of `FencingService`.
    #[must_use]
    pub fn fencing(&self) -> FencingServiceClient<Channel> {
        FencingServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the barrier service.
    pub fn barriers(&self) -> BarrierServiceClient<Channel> {
        BarrierServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the election service.
    pub fn elections(&self) -> ElectionServiceClient<Channel> {
        ElectionServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the lock service.
    pub fn locks(&self) -> LockServiceClient<Channel> {
        LockServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the name service.
    pub fn names(&self) -> NameServiceClient<Channel> {
        NameServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the recovery service.
    pub fn recovery(&self) -> RecoveryServiceClient<Channel> {
        RecoveryServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the value service.
    pub fn values(&self) -> ValueServiceClient<Channel> {
        ValueServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }

    /// The stub of the session service.
    pub fn sessions(&self) -> SessionServiceClient<Channel> {
        SessionServiceClient::new(self.channel()).max_decoding_message_size(self.max_message_size)
    }
}
