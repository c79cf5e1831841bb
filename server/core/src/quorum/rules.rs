//! Applies the cluster-wide rules from the cluster database, and records evictions, features and session TTLs in it.

use alloc::vec::Vec;

use super::{
    Quorum,
    consensus::Order,
    effect::{Effect, Out},
};
use crate::{
    database::{Applied, Change, ChangeKind, Rules, catalog::Catalog},
    integration::Evictions,
    types::{Duration, Epoch, Features, Now},
    wire::Eviction,
};

/// Maximum number of evictions in one log entry.
const MAX_EVICTIONS_PER_ENTRY: usize = 32;

impl Quorum {
    /// Handles a change of the cluster-wide rules by an applied log entry.
    pub(super) fn on_rules(&mut self, rules: Rules, out: Out<'_>) {
        if rules.evictions != self.rules.evictions {
            out.push(Effect::Evictions(rules.evictions.all()));
        }
        if rules.longest_ttl != self.rules.longest_ttl {
            out.push(Effect::LongestTtl(rules.longest_ttl));
        }
        if rules.access.revision != self.rules.access.revision {
            out.push(Effect::Access(rules.access.clone()));
        }
        if rules.features != self.rules.features {
            out.push(Effect::Features(rules.features));
        }
        let (new, old): (&Catalog, &Catalog) = (&rules.catalog, &self.rules.catalog);
        if new.revision != old.revision
            || new.finished.len() != old.finished.len()
            || new.unsupervised != old.unsupervised
            || new.fencing != old.fencing
            || new.attributes != old.attributes
        {
            out.push(Effect::Catalog(rules.catalog.clone()));
        }
        let grace = self.electorate.set_grace(rules.voter_grace);
        if rules.voter_grace != self.rules.voter_grace {
            out.push(Effect::VoterGrace(grace));
        }
        // An epoch below `least_epoch` may have been used before a restore, so the primary must seek a new grant.
        if let Some(own) = &mut self.own_grant {
            own.is_outdated |= own.grant.epoch < rules.least_epoch;
        }
        self.rules = rules;
    }

    /// Returns the first epoch after the last restore.
    pub fn least_epoch(&self) -> Epoch {
        self.rules.least_epoch
    }

    /// Records the evictions that the database lacks, if this node is the leader. Evictions also work without quorum.
    pub fn record_evictions(&mut self, now: Now, evictions: &Evictions, out: Out<'_>) {
        let missing = evictions.iter().filter(|entry| self.rules.evictions.accepts(entry));
        let missing: Vec<Eviction> = missing.take(MAX_EVICTIONS_PER_ENTRY).cloned().collect();
        if !missing.is_empty() {
            self.record_change(now, ChangeKind::Evictions(missing), out);
        }
    }

    /// Records the features that the database lacks, if this node is the leader.
    pub fn record_features(&mut self, now: Now, wanted: Features, out: Out<'_>) {
        if !self.rules.features.contains(wanted) {
            self.record_change(now, ChangeKind::Features(wanted), out);
        }
    }

    /// Records the longest session TTL, if this node is the primary.
    pub fn record_longest_ttl(&mut self, now: Now, ttl: Duration, out: Out<'_>) {
        if let Some(own) = self.own_grant.as_ref().filter(|_| ttl != self.rules.longest_ttl) {
            let kind = ChangeKind::LongestTtl { ttl, epoch: own.grant.epoch };
            self.record_change(now, kind, out);
        }
    }

    /// Returns whether this node can propose a record now.
    #[must_use]
    pub fn can_record(&self) -> bool {
        self.pending_record.is_none() && self.state.leading && self.own_grant.is_some()
    }

    /// Proposes a change that must outlast this grant, if this node is the leader. Only one proposal is in flight
    /// at a time.
    pub fn record_change(&mut self, now: Now, kind: ChangeKind, out: Out<'_>) {
        if self.can_record() {
            let number = self.next_number();
            self.pending_record =
                Some((number, if let ChangeKind::Fencing { epoch, .. } = kind { Some(epoch) } else { None }));
            let change = Change { wall: now.wall, kind };
            out.push(Effect::Consensus(Order::Propose { number, change }));
        }
    }

    /// Handles the end of a consensus request. Returns whether the request was one of these records.
    ///
    /// The proposal for an earlier view can reach the log after the current grant. The log then refuses all fencing
    /// records of that grant, so the primary needs a new grant.
    pub(super) fn on_recorded(&mut self, now: Now, number: u64, applied: Option<&Applied>) -> bool {
        let Some((_, epoch)) = self.pending_record.take_if(|(pending, _)| *pending == number) else { return false };
        if let (Some(epoch), Some(Applied::Stale { .. })) = (epoch, applied) {
            self.on_outdated(now, epoch);
        }
        true
    }
}
