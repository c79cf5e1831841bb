//! The handler of requests about the keys of etcd's clients: all of them at the leader, and reads at any voter.

mod pieces;
mod read;

use std::{sync::Arc, time::Duration};

use prost::Message;
use quorate_agent_wire::etcd as wire;
use quorate_consensus::{Attempt, Machine, VoterTerm};
use quorate_core::{
    types::Features,
    values::etcd::{ChangeKind, Error, LeaseUser},
};
use quorate_proto::{
    etcd::etcdserverpb::{LeaseLeasesResponse, LeaseStatus, LeaseTimeToLiveResponse},
    store::v1::{self as pb, applied, change, etcd_request::Kind},
};
use quorate_values::Store;

pub(super) use self::pieces::Payloads;
use self::read::{Found, payload};
use super::{LocalValues, read_blocking};
use crate::requests::{Obstacle, RequestError, unexpected};

/// Time limit of a change, as in etcd. Nobody can repeat it after an unknown outcome, so the leader waits longer than for values.
const SHORT_CHANGE_TIMEOUT: Duration = Duration::from_secs(7);
/// Time limit of a change that may touch any number of keys.
const LONG_CHANGE_TIMEOUT: Duration = Duration::from_secs(25);

type Answer = Result<pb::EtcdAnswer, RequestError>;

impl<M: Machine> LocalValues<M> {
    /// Serves a request as the leader. A large payload waits here until its further pieces are read.
    pub(super) async fn serve_etcd(
        &self,
        request: pb::EtcdRequest,
        author: Option<pb::Author>,
        sender: Option<VoterTerm>,
        attempt: Option<Attempt>,
    ) -> Answer {
        let account = author.as_ref().map(|author| Arc::<str>::from(&*author.account)).unwrap_or_default();
        let kind = request.kind.ok_or(RequestError::NotDone(Obstacle::NotLeader))?;
        if !matches!(kind, Kind::Change(_) | Kind::Events(_) | Kind::Piece(_)) {
            self.confirm_leadership(sender.filter(|_| matches!(kind, Kind::Read(_)))).await?;
        }
        let found = match kind {
            Kind::Piece(query) => return Ok(self.payloads.piece(query)),
            Kind::Change(change) => self.change_keys(change, author, attempt).await?,
            Kind::Lease(_) | Kind::ListLeases(_) if self.store().usage().etcd.is_incomplete => Err(Error::Incomplete),
            Kind::Lease(query) => self.key_lease(query, account).await?,
            Kind::ListLeases(is_restricted) => self.key_leases(is_restricted, account).await?,
            Kind::Read(_) if self.payloads.is_full() => return Err(RequestError::NotDone(Obstacle::Busy)),
            kind => self.find(kind).await?,
        };
        Ok(self.payloads.split(self.answer(found)))
    }

    /// Serves a read, or a request for events or the status, from the copy of this node.
    ///
    /// # Errors
    /// [`Obstacle::Busy`] if the copy cannot be read.
    pub async fn read_etcd(&self, kind: Kind) -> Answer {
        Ok(self.answer(self.find(kind).await?))
    }

    fn answer(&self, found: Found) -> pb::EtcdAnswer {
        let term = self.consensus().ok().and_then(|consensus| consensus.voter_term()).map_or(0, |own| own.term);
        let usage = self.store().usage();
        let status = Some(pb::EtcdStatus {
            index: usage.applied,
            term,
            revision: usage.etcd.revision,
            oldest_watch: usage.etcd.oldest_watch(),
            quota_bytes: usage.etcd.quota_bytes(),
            history_bytes: usage.etcd.history_bytes,
            leases: usage.etcd.leases,
            incomplete: usage.etcd.is_incomplete,
            written: usage.etcd.was_written,
        });
        match found {
            Ok((revision, payload)) => pb::EtcdAnswer { status, revision, payload, ..<_>::default() },
            Err(error) => pb::EtcdAnswer { status, error: error as u32, ..<_>::default() },
        }
    }

    async fn change_keys(
        &self,
        mut change: pb::EtcdChange,
        author: Option<pb::Author>,
        attempt: Option<Attempt>,
    ) -> Result<Found, RequestError> {
        // Voters without the feature would skip the entry.
        if !self.uses(Features::ETCD_KEYS) {
            return Err(RequestError::NotDone(Obstacle::Busy));
        }
        let kind = wire::change(&change).ok_or_else(unexpected)?;
        change.disk_full = !self.take_space(change.encoded_len()).await;
        if change.disk_full {
            // Nothing else removes an incomplete import, which may have filled the disk.
            let frees_space = self.store().usage().etcd.is_incomplete
                && matches!(&kind, ChangeKind::Import(import) if import.replaces && import.expected_revision == 0);
            if kind.adds_data() && !frees_space {
                return Ok(Err(Error::NoSpace));
            }
            read_blocking(self.store(), Store::release_reserve_if_full).await;
        }
        let limit = if kind.is_short() { SHORT_CHANGE_TIMEOUT } else { LONG_CHANGE_TIMEOUT };
        let applied::Kind::Etcd(receipt) =
            self.append(change::Kind::Etcd(change), author, attempt, Some(limit)).await?
        else {
            return Err(unexpected());
        };
        let (receipt, txn) = match (wire::receipt(receipt), kind) {
            (Ok(receipt), ChangeKind::Txn(txn)) => (receipt, txn),
            (receipt, _) => return Ok(receipt.map(|receipt| (receipt.revision, Vec::new()))),
        };
        if let Some(result) = txn.result_of(receipt) {
            return Ok(Ok(payload(receipt.revision, &wire::txn_result_to_pb(result))));
        }
        let response = self.read_keys(move |reader| {
            Ok(reader.respond(&txn, receipt)?.map(|result| payload(receipt.revision, &wire::txn_result_to_pb(result))))
        });
        // The change was made, so a failed read must not allow a retry.
        Ok(response.await.unwrap_or(Err(Error::Unknown)))
    }

    async fn key_lease(&self, query: pb::EtcdLeaseQuery, account: Arc<str>) -> Result<Found, RequestError> {
        let (leadership, id) = (self.leadership()?, query.id);
        let lease = self.with_machine(move |machine, tables| {
            machine.etcd_lease(tables, leadership(), (id, lease_user(query.restricted, &account)), query.renew)
        });
        let lease = lease.await?;
        let seconds = lease.times.map(|times| [times.remaining, times.ttl].map(|time| time.as_secs().cast_signed()));
        let [ttl, granted_ttl] = seconds.unwrap_or([-1, 0]);
        let response =
            move |keys| payload(lease.revision, &LeaseTimeToLiveResponse { header: None, id, ttl, granted_ttl, keys });
        if !query.with_keys || seconds.is_none() {
            return Ok(Ok(response(Vec::new())));
        }
        self.read_keys(move |reader| Ok(reader.lease_keys(id)?.map(response))).await
    }

    async fn key_leases(&self, is_restricted: bool, account: Arc<str>) -> Result<Found, RequestError> {
        self.read_keys(move |reader| {
            let leases = reader.leases(lease_user(is_restricted, &account))?.into_iter().map(|id| LeaseStatus { id });
            Ok(Ok(payload(reader.head().revision, &LeaseLeasesResponse { header: None, leases: leases.collect() })))
        })
        .await
    }
}

fn lease_user(is_restricted: bool, account: &str) -> LeaseUser<'_> {
    if is_restricted { LeaseUser::Account(account) } else { LeaseUser::Any }
}
