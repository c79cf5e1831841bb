//! The leader's handler of requests about values.

use std::{
    io,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use prost::Message;
use quorate_agent_host::clock::wall;
use quorate_agent_wire as wire;
use quorate_consensus::{Attempt, Consensus, Machine, VoterTerm, WeakConsensus};
use quorate_core::{
    database::Rules,
    types::{Features, Instant},
    values::{self, Leadership, LeaseTimes, Limit, MAX_REQUESTS, Outcome, Scope, StorageError, Tables, ValuesChange},
};
use quorate_proto::store::v1::{self as pb, applied, change::Kind};
use quorate_values::Store;
use tokio::{sync::watch, time::sleep};

use super::{
    changes_after,
    etcd::Payloads,
    read_blocking,
    space::DiskBudget,
    tallies::Tallies,
    write_queue::{QueueGuard, WriteQueue},
};
use crate::requests::{Obstacle, Reply, RequestError, Response, ValuesRequest, ValuesResponse, log_error, unexpected};

/// Timeout of a request that waits for changes.
pub(super) const POLL_TIMEOUT: Duration = Duration::from_secs(1);
/// Time between two attempts to learn the outcome of a fenced write.
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Size up to which a change takes no more of the log than a deletion.
const SMALL_CHANGE_BYTES: usize = 4096;
const NOT_LEADER: RequestError = RequestError::NotDone(Obstacle::NotLeader);

/// The values of this node, and the means to change them while the node leads.
#[derive(Debug)]
pub struct LocalValues<M: Machine> {
    /// A weak reference, so that the files of an ended agent do not stay open.
    consensus: WeakConsensus<M>,
    store: Store,
    write_queue: WriteQueue,
    space: DiskBudget,
    tallies: Tallies,
    rules: watch::Receiver<Rules>,
    pub(super) payloads: Payloads,
    /// The zero of the clock for leases.
    pub(super) start: tokio::time::Instant,
}

impl<M: Machine> LocalValues<M> {
    /// Serves the values in this store.
    #[must_use]
    pub fn new(consensus: &Consensus<M>, store: Store, rules: watch::Receiver<Rules>) -> Self {
        let (write_queue, space, tallies, payloads) = Default::default();
        Self {
            consensus: consensus.downgrade(),
            store,
            write_queue,
            space,
            tallies,
            rules,
            payloads,
            start: tokio::time::Instant::now(),
        }
    }

    /// Returns the values as this node has them.
    #[must_use]
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// Returns whether this node leads, as far as it knows.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.consensus().is_ok_and(|consensus| consensus.is_leader())
    }

    /// Returns whether this node and a majority of the voters have disk space, and counts these bytes as used.
    pub async fn take_space(&self, bytes: usize) -> bool {
        self.space.take(&self.store, bytes).await
    }

    /// Records whether the values have filled the disk of this node, so that the cluster must refuse more.
    pub fn set_at_capacity(&self, is_at_capacity: bool) {
        self.space.is_at_capacity.store(is_at_capacity, Ordering::Relaxed);
    }

    /// Records whether the disks of the voters allow no new values.
    pub fn set_voters_full(&self, are_full: bool) {
        self.space.are_voters_full.store(are_full, Ordering::Relaxed);
    }

    /// Serves a request whose names the caller has checked. The request takes its turn at once. `sender` is the term
    /// of the node that has forwarded it.
    pub fn serve(
        self: &Arc<Self>,
        request: ValuesRequest,
        author: Option<pb::Author>,
        sender: Option<VoterTerm>,
    ) -> impl Future<Output = Reply> + Send + use<M> {
        let guard = match &request {
            ValuesRequest::Change(write) => {
                self.write_queue.enter(Scope::of_change(&write.change), write.change.fence.is_some())
            }
            ValuesRequest::Read(query) => self.write_queue.enter(Scope::of_query(query), false),
            _ => self.write_queue.enter(Scope::default(), false),
        };
        let attempt = self.consensus().ok().filter(|_| request.is_change()).map(|consensus| consensus.begin_attempt());
        Arc::clone(self).respond(request, author, sender, (guard, attempt))
    }

    async fn respond(
        self: Arc<Self>,
        request: ValuesRequest,
        author: Option<pb::Author>,
        sender: Option<VoterTerm>,
        (guard, attempt): (QueueGuard, Option<Attempt>),
    ) -> Reply {
        let access = self.rules.borrow().access.clone();
        if author.as_ref().is_some_and(|author| author.rules_revision < access.revision) {
            return Err(RequestError::Refused(access.revision));
        }
        let account = author.as_ref().filter(|_| access.revision > 0).map(|author| Arc::<str>::from(&*author.account));
        guard.wait().await;
        Ok(Response::Values(match request {
            ValuesRequest::Change(write) => {
                let writer = account.map(|account| (account.clone(), access.limits(&account)));
                let tally = match &write.change.delete_range {
                    Some(range) if self.uses(Features::LARGE_DELETIONS) => {
                        self.tallies.take(&self.store, range).await?
                    }
                    _ => None,
                };
                let change = ValuesChange { writer, tally, ..write.change };
                ValuesResponse::Change(self.change(change, author, guard, attempt).await?)
            }
            ValuesRequest::Read(query) => {
                self.confirm_leadership(sender).await?;
                ValuesResponse::Read(
                    read_blocking(&self.store, move |store| store.view()?.page(&query)).await.map_err(read_error)?,
                )
            }
            ValuesRequest::ChangesAfter(after) => ValuesResponse::ChangesAfter(
                changes_after(&self.store, after.0, POLL_TIMEOUT).await.map_err(read_error)?,
            ),
            ValuesRequest::Lease(query) => ValuesResponse::Lease(self.lease(query, account.unwrap_or_default()).await?),
            ValuesRequest::Etcd(request) => {
                ValuesResponse::Etcd(Box::pin(self.serve_etcd(request, author, sender, attempt)).await?)
            }
            ValuesRequest::LogEnd(_) => ValuesResponse::LogEnd(self.consensus()?.log_end().unwrap_or_default()),
            ValuesRequest::HasSpace(_) => ValuesResponse::HasSpace(self.space.state(&self.store).await),
        }))
    }

    async fn change(
        self: Arc<Self>,
        change: ValuesChange,
        author: Option<pb::Author>,
        guard: QueueGuard,
        attempt: Option<Attempt>,
    ) -> Result<Outcome, RequestError> {
        if let Some(refusal) = self.refusal(&change, author.is_some()).await? {
            drop(attempt);
            // An earlier attempt may have made the change (C2).
            self.confirm_leadership(None).await?;
            let first = self.with_machine(move |machine, tables| machine.stored_outcome(tables, &change));
            return Ok(first.await?.unwrap_or(refusal));
        }
        let kind = Kind::Values(wire::values::change_to_pb(&change));
        let outcome = self.append(kind, author, attempt, None).await.and_then(outcome);
        if outcome == Err(RequestError::OutcomeUnknown) && change.fence.is_some() {
            // Later requests wait until an empty change has followed this one, or another node leads.
            tokio::spawn(async move {
                while let Err(RequestError::OutcomeUnknown | RequestError::NotDone(Obstacle::NoQuorum)) =
                    self.propose(Kind::Values(pb::ValuesChange::default())).await
                {
                    sleep(RETRY_DELAY).await;
                }
                drop(guard);
            });
        }
        outcome
    }

    /// Returns why a change must not enter the log. The cluster's own values may use the safety margin of the disk.
    async fn refusal(&self, change: &ValuesChange, is_of_caller: bool) -> Result<Option<Outcome>, RequestError> {
        if is_of_caller && !self.take_space(change.bytes()).await {
            if change.adds_data() && !self.needs_only_response(change).await? {
                return Ok(Some(Outcome::Limit(Limit::Disk)));
            }
            read_blocking(&self.store, Store::release_reserve_if_full).await;
        }
        let usage = self.store.usage();
        if self.uses(Features::VALUE_HISTORY) {
            return Ok((is_of_caller && usage.requests >= MAX_REQUESTS).then_some(Outcome::Limit(Limit::Requests)));
        }
        // A member of 0.4.0 has disabled the feature. Without it, the log ignores all that is checked here.
        if change.needs_history() {
            return Err(RequestError::NotDone(Obstacle::Busy));
        }
        if change.is_late || change.not_held {
            return Ok(Some(if change.is_late { Outcome::Forgotten } else { Outcome::NotHeld }));
        }
        if usage.count < values::MAX_VALUES / 2 && usage.bytes < values::MAX_TOTAL_BYTES / 2 {
            return Ok(None);
        }
        let change = change.clone();
        Ok(self.with_machine(move |machine, tables| machine.exceeded_limit(tables, &change)).await?.map(Outcome::Limit))
    }

    /// Returns whether a change is small, and one of its conditions fails. Only the log can make that outcome final (C2).
    async fn needs_only_response(&self, change: &ValuesChange) -> Result<bool, RequestError> {
        if change.bytes() > SMALL_CHANGE_BYTES {
            return Ok(false);
        }
        let change = change.clone();
        Ok(self.with_machine(move |machine, tables| machine.unmet_condition(tables, &change, wall())).await?.is_some())
    }

    async fn lease(&self, query: pb::LeaseQuery, account: Arc<str>) -> Result<(u64, Option<LeaseTimes>), RequestError> {
        self.confirm_leadership(None).await?;
        let leadership = self.leadership()?;
        self.with_machine(move |machine, tables| {
            Ok((machine.usage().revision, machine.lease(tables, leadership(), &account, query.id, query.renew)?))
        })
        .await
    }

    /// Returns the epoch of the last restore or forced cluster.
    pub fn min_epoch(&self) -> quorate_core::types::Epoch {
        self.rules.borrow().least_epoch
    }

    pub(super) fn uses(&self, features: Features) -> bool {
        self.rules.borrow().features.contains(features)
    }

    /// Returns a clock for this term. It must be read under the lock of the store, so that its times are in order.
    pub(super) fn leadership(&self) -> Result<impl FnOnce() -> Leadership + Send + use<M>, RequestError> {
        let (term, start) = (self.consensus()?.leader_term().ok_or(NOT_LEADER)?, self.start);
        Ok(move || Leadership { term, now: Instant::ZERO + start.elapsed() })
    }

    pub(super) fn consensus(&self) -> Result<Consensus<M>, RequestError> {
        self.consensus.upgrade().ok_or(NOT_LEADER)
    }

    pub(super) async fn confirm_leadership(&self, sender: Option<VoterTerm>) -> Result<(), RequestError> {
        self.consensus()?.confirm_leadership(sender).await.map_err(log_error)
    }

    pub(super) async fn with_machine<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut values::Machine, &dyn Tables) -> Result<T, StorageError> + Send + 'static,
    ) -> Result<T, RequestError> {
        read_blocking(&self.store, |store| store.with_machine(call)).await.map_err(read_error)
    }

    /// Makes a change of the agent's own.
    pub(super) async fn propose(&self, kind: Kind) -> Result<Outcome, RequestError> {
        self.append(kind, None, None, None).await.and_then(outcome)
    }

    /// Appends an entry to the log, and returns its result. Without a time limit, that of the log applies.
    pub(super) async fn append(
        &self,
        kind: Kind,
        author: Option<pb::Author>,
        attempt: Option<Attempt>,
        limit: Option<Duration>,
    ) -> Result<applied::Kind, RequestError> {
        let entry = pb::Change { unix_millis: wall().0, author, kind: Some(kind) }.encode_to_vec();
        let consensus = self.consensus()?;
        let attempt = attempt.unwrap_or_else(|| consensus.begin_attempt());
        let result = consensus.propose_as(attempt, entry, limit).await.map_err(log_error)?;
        match pb::Applied::decode(result.as_slice()).ok().and_then(|applied| applied.kind) {
            Some(applied::Kind::Outdated(revision)) => Err(RequestError::Refused(revision)),
            applied => applied.ok_or_else(unexpected),
        }
    }
}

fn outcome(applied: applied::Kind) -> Result<Outcome, RequestError> {
    let applied::Kind::Values(outcome) = applied else { return Err(unexpected()) };
    wire::values::outcome(outcome).map_err(|_| unexpected())
}

/// Converts a read error. A node whose store fails reports that and stops leading, so a retry reaches another node.
pub(super) fn read_error(error: io::Error) -> RequestError {
    tracing::debug!("the values cannot be read: {error}");
    RequestError::NotDone(Obstacle::Busy)
}
