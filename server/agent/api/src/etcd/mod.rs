//! The keys of etcd's clients: requests to the leader or to this node's copy, for the etcd listener and for `EtcdService`.

mod service;

use std::hash::Hasher;

use prost::Message;
use quorate_agent_access::AccessError;
use quorate_core::{StaleReason, types::Features, values::etcd::Error};
use quorate_proto::store::v1::{EtcdAnswer, EtcdChange, EtcdPieceQuery, EtcdRequest, etcd_change, etcd_request::Kind};
use siphasher::sip::SipHasher13;

use crate::shared::{context::Caller, error::ApiError};

/// The text of [`Error::Incomplete`].
pub const INCOMPLETE: &str = "the copy of etcd's keys is incomplete: wait for its end, or run `quorate value copy-etcd --from HOST:PORT --replace`";

/// Reason why a request about keys fails.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Failure {
    /// The key space refuses the request.
    Refused(Error),
    /// The request has not reached the key space, or its outcome is unknown.
    Api(ApiError),
}

/// A response, and the revision that it shows.
pub type Revised<T> = Result<(u64, T), Failure>;

/// Returns etcd's id of a cluster or a member. It is positive also for clients that read it as a signed number.
#[must_use]
pub fn id_of(bytes: &[u8]) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(bytes);
    (hasher.finish() >> 1).max(1)
}

#[allow(clippy::missing_errors_doc)]
impl Caller {
    /// Returns whether the caller may use only its own leases.
    #[must_use]
    pub fn has_restricted_leases(&self) -> bool {
        !self.permit.can_see_rules()
    }

    /// Returns whether this node's copy has had keys of etcd's clients, or a known node has a listener for them.
    ///
    /// # Errors
    /// [`ApiError::Stopping`].
    pub async fn may_have_etcd_clients(&self) -> Result<bool, ApiError> {
        let had_keys = self.handle.local_values().is_some_and(|values| values.store().usage().etcd.was_written);
        Ok(had_keys || self.handle.nodes().await?.iter().any(|node| !node.profile.etcd_url.is_empty()))
    }

    /// Makes a change. It is sent again only while no attempt can have had an effect, since etcd's requests have no ids (C2).
    pub async fn change_keys<T: Message + Default>(&self, kind: etcd_change::Kind) -> Revised<T> {
        self.check_cluster()?;
        self.require_features(Features::ETCD_KEYS | Features::VALUE_HISTORY).await?;
        let change = EtcdChange { kind: Some(kind), restricted: self.has_restricted_leases(), disk_full: false };
        let _memory = self.memory.admit_change(change.encoded_len()).await?;
        self.request_keys(Kind::Change(change)).await.map_err(|failure| match failure {
            Failure::Refused(Error::Unknown) => ApiError::OutcomeUnknown.into(),
            failure => failure,
        })
    }

    /// Asks the leader.
    pub async fn read_keys<T: Message + Default>(&self, kind: Kind) -> Revised<T> {
        self.check_cluster()?;
        self.request_keys(kind).await
    }

    /// Reads the copy of this node, or asks the leader if that copy is missing, stale, or behind an earlier answer of this agent.
    pub async fn read_keys_locally<T: Message + Default>(&self, kind: Kind) -> Revised<T> {
        self.check_cluster()?;
        let min_index = if matches!(kind, Kind::Events(_)) { 0 } else { self.etcd_status().index };
        // The clients of etcd cannot see that a key is stale. Their watches and the status go on without quorum.
        let stale = self.handle.readiness().stale_storage();
        if stale.is_none_or(|reason| reason != StaleReason::Database && !matches!(kind, Kind::Read(_)))
            && self
                .handle
                .store()
                .await
                .map_err(ApiError::from)?
                .is_some_and(|store| store.usage().applied >= min_index)
            && let Some(values) = self.handle.local_values()
            && let Ok(answer) = values.read_etcd(kind.clone()).await
        {
            // The keys must not be newer than the rules by which the caller sees them.
            self.permit.recheck(0).await?;
            return self.decode(answer);
        }
        self.read_keys(kind).await
    }

    async fn request_keys<T: Message + Default>(&self, kind: Kind) -> Revised<T> {
        let mut answer = self.request_leader(EtcdRequest { kind: Some(kind) }).await?;
        while answer.payload_id != 0 {
            let query = EtcdPieceQuery { payload_id: answer.payload_id, offset: answer.payload.len() as u64 };
            let piece = self.handle.request(None, EtcdRequest { kind: Some(Kind::Piece(query)) }).await;
            let piece = piece.map_err(|_| Error::Unknown)?;
            answer.payload.extend(piece.payload);
            (answer.payload_id, answer.error) = (piece.payload_id, piece.error);
        }
        self.decode(answer)
    }

    fn decode<T: Message + Default>(&self, answer: EtcdAnswer) -> Revised<T> {
        self.merge_etcd_status(answer.status.unwrap_or_default());
        match answer.error {
            0 => Ok((answer.revision, T::decode(answer.payload.as_slice()).map_err(|_| Error::Unknown)?)),
            number => Err(Error::from_number(number).into()),
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Refused(error)
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Self {
        Self::Api(error)
    }
}

impl From<AccessError> for Failure {
    fn from(error: AccessError) -> Self {
        Self::Api(error.into())
    }
}
