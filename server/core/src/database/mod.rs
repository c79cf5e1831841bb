//! The cluster database: the state that results from the replicated log. It is equal on all voters. This module neither
//! stores nor sends anything. A *grant* gives quorum to one view, under a new *epoch*. A *forced cluster* is one that
//! an operator creates from a minority after a disaster.

pub mod attributes;
pub mod catalog;
mod change;
pub mod fencing;
mod record;
mod succession;

use alloc::{format, sync::Arc, vec::Vec};

use catalog::{Catalog, Edit};
pub use change::{Applied, Change, ChangeKind};
use record::ACCESS_PREFIX;
pub use record::{History, MAX_HISTORY_BYTES, MAX_NAMES, MAX_RECORDS, MAX_REFUSALS, Record, RecordKind};

use crate::{
    access::{AccessState, Author},
    integration::Evictions,
    types::{Duration, Epoch, Features, Grant, NodeName, ViewRecord, VoterPolicy, WallTime},
    wire::Eviction,
};

/// How far the epochs of a restored database are above those of its backup. No cluster grants so many in between.
pub const EPOCHS_SKIPPED: u64 = 1_000_000_000;
/// A clock that shows less than this, the year 2001, is not set.
const MIN_CLOCK_MILLIS: u64 = 1_000_000_000_000;
/// Maximum difference between the clocks of two machines that counts as skew.
const CLOCK_SKEW_SECONDS: u64 = 1000;
/// A number that is ahead of the clock by less than this counts as recent, and not as skew.
const RECENT_SECONDS: u64 = 5;
/// Longest result of [`delay_before_skip`].
const MAX_DELAY_MILLIS: u64 = 10_000;

/// Returns the time that a restore or a forced cluster waits, so that its epoch can come from the clock (D4).
///
/// The epoch is slightly ahead of the clock just after another such command. [`skip_numbers`] would move it further ahead.
#[must_use]
pub fn delay_before_skip(known: Epoch, now: WallTime) -> Duration {
    let millis = known.0.saturating_add(1).saturating_mul(1000).saturating_sub(now.0);
    Duration::from_millis(if now.0 >= MIN_CLOCK_MILLIS && millis <= MAX_DELAY_MILLIS { millis } else { 0 })
}

/// Returns whether an epoch indicates a restore or a forced cluster within the last `age`. Only these take epochs from
/// the clock.
#[must_use]
pub fn was_skipped_within(epoch: Epoch, now: WallTime, age: Duration) -> bool {
    let first = (now.0 / 1000).saturating_sub(age.as_secs() + 1);
    now.0 >= MIN_CLOCK_MILLIS && (first..=(now.0 + MAX_DELAY_MILLIS) / 1000).contains(&epoch.0)
}

/// Returns a number above any that another copy of a counter may have reached from `known`, at a rate below
/// `per_second` (D4).
///
/// A fixed step would give the same numbers twice when one backup is restored twice. So the number comes from the clock, if it can.
#[must_use]
pub fn skip_numbers(known: u64, now: WallTime, per_second: u64) -> u64 {
    let clock = now.0.saturating_mul(per_second) / 1000;
    match (now.0 >= MIN_CLOCK_MILLIS, known.checked_sub(clock)) {
        (true, None) => clock,
        // The unapplied log of a forced cluster may contain a very recent restore, so a short step passes it.
        (true, Some(ahead)) if ahead / per_second < RECENT_SECONDS => known + RECENT_SECONDS * per_second,
        // Clock skew. The step is limited: unless the clock overtakes the number soon, the next restore would lower it.
        (true, Some(ahead)) if ahead / per_second < CLOCK_SKEW_SECONDS => known + CLOCK_SKEW_SECONDS * per_second,
        _ => known.saturating_add(EPOCHS_SKIPPED),
    }
}

/// The contents of the cluster database.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Database {
    /// The newest grant.
    pub grant: Option<Grant>,
    /// The highest epoch ever granted.
    pub epoch: Epoch,
    /// Cluster-wide rules.
    pub rules: Rules,
    /// The history.
    pub history: History,
    /// Refused calls. They have a separate history, so that a flood of them displaces no other records (A14).
    pub refusals: History,
    /// Rises with each change.
    pub revision: u64,
}

/// Cluster-wide rules: the operators' decisions, and the facts that a new coordination state needs about the previous
/// one.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Rules {
    /// How voters are chosen.
    pub policy: VoterPolicy,
    /// How long missing voters keep their place; none for the setting of each agent.
    pub voter_grace: Option<Duration>,
    /// Evicted nodes.
    pub evictions: Evictions,
    /// Grants of lower epochs are invalid: these epochs may have been granted before a restore, or elsewhere.
    pub least_epoch: Epoch,
    /// No session lasts for longer than this after its last sign of life.
    pub longest_ttl: Duration,
    /// The service catalog.
    pub catalog: Arc<Catalog>,
    /// The access control state.
    pub access: Arc<AccessState>,
    /// The features that the cluster uses.
    pub features: Features,
}

impl Database {
    /// Applies a change.
    pub fn apply(&mut self, change: Change) -> Applied {
        self.apply_by(change, None)
    }

    /// Applies a change that a caller asked for.
    pub fn apply_by(&mut self, change: Change, author: Option<Author>) -> Applied {
        self.revision += 1;
        let Change { wall, kind } = change;
        match kind {
            ChangeKind::Grant { view, primary, views } => {
                return self.record_grant(wall, Grant { epoch: self.epoch.next(), view, primary }, views);
            }
            ChangeKind::Policy(policy) => {
                self.append_record_by(wall, RecordKind::Policy(policy.clone()), author);
                self.rules.policy = policy;
            }
            ChangeKind::VoterGrace(grace) => {
                self.append_record_by(wall, RecordKind::VoterGrace(grace), author);
                self.rules.voter_grace = grace;
            }
            ChangeKind::Evictions(entries) => entries.into_iter().for_each(|entry| self.evict(wall, entry)),
            ChangeKind::Catalog { expected, .. } if expected != self.rules.catalog.revision => {
                return Applied::Stale { revision: self.rules.catalog.revision };
            }
            ChangeKind::Catalog { edits, .. } => {
                let summaries = edits.iter().take(MAX_NAMES).map(Edit::summary).collect();
                self.append_record_by(wall, RecordKind::Catalog(summaries), author);
                Arc::make_mut(&mut self.rules.catalog).apply(edits);
            }
            ChangeKind::Access(next) if next.revision != self.rules.access.revision + 1 => {
                return Applied::Stale { revision: self.rules.access.revision };
            }
            ChangeKind::Access(next) => {
                for changes in self.rules.access.changes_to(&next).chunks(MAX_NAMES) {
                    self.append_record_by(
                        wall,
                        RecordKind::Action(format!("{ACCESS_PREFIX}{}", changes.join("; "))),
                        author.clone(),
                    );
                }
                self.rules.access = next;
            }
            ChangeKind::Features(features) => {
                for feature in features.without(self.rules.features).iter() {
                    self.append_record_by(
                        wall,
                        RecordKind::Action(format!("feature {feature} started")),
                        author.clone(),
                    );
                }
                self.rules.features = self.rules.features | features;
            }
            ChangeKind::Finished { finished, version } => {
                Arc::make_mut(&mut self.rules.catalog).finish(finished, version);
            }
            ChangeKind::Unsupervised { unit, unsupervised, origin } => {
                Arc::make_mut(&mut self.rules.catalog).set_unsupervised(unit, unsupervised, origin)
            }
            ChangeKind::Attribute { key, attribute } => {
                if !Arc::make_mut(&mut self.rules.catalog).attributes.set(key, attribute) {
                    return Applied::Unknown;
                }
            }
            // A fenced node may have returned under a later grant, so changes from an earlier epoch are dropped (F3).
            ChangeKind::Fencing { epoch, .. } if epoch != self.epoch => {
                return Applied::Stale { revision: self.rules.catalog.revision };
            }
            ChangeKind::Fencing { changes, .. } => {
                for change in changes {
                    let Catalog { fencing, unsupervised, in_maintenance, .. } = Arc::make_mut(&mut self.rules.catalog);
                    let is_maintained =
                        |node: &NodeName| in_maintenance.contains_key(&catalog::Scope::Node(node.clone()));
                    if let Some(line) = fencing.apply(wall, change, unsupervised, is_maintained) {
                        self.append_record_by(wall, RecordKind::Action(format!("fencing: {line}")), author.clone());
                    }
                }
                Arc::make_mut(&mut self.rules.catalog).update_removals();
            }
            ChangeKind::LongestTtl { ttl, epoch } => {
                let longest = &mut self.rules.longest_ttl;
                *longest = if epoch == self.epoch { ttl } else { ttl.max(*longest) };
            }
        }
        Applied::Done
    }

    fn record_grant(&mut self, wall: WallTime, grant: Grant, views: Vec<Arc<ViewRecord>>) -> Applied {
        let epoch = grant.epoch;
        self.epoch = epoch;
        for view in views {
            self.history.push_view(epoch, &view);
        }
        self.append_record(wall, RecordKind::Granted { view: grant.view.clone(), primary: grant.primary.name.clone() });
        self.grant = Some(grant);
        Applied::Granted { epoch }
    }

    fn evict(&mut self, wall: WallTime, entry: Eviction) {
        if self.rules.evictions.merge(entry.clone()) {
            let Eviction { name, evicted, reason, .. } = entry;
            let kind = if evicted { RecordKind::Evicted { name, reason } } else { RecordKind::Readmitted { name } };
            self.append_record(wall, kind);
        }
    }

    /// Adds an event to the history.
    pub fn append_record(&mut self, wall: WallTime, kind: RecordKind) {
        self.append_record_by(wall, kind, None);
    }

    /// Adds a caller's action or refused call to the matching history.
    pub fn append_record_by(&mut self, wall: WallTime, kind: RecordKind, author: Option<Author>) {
        let history = if matches!(kind, RecordKind::Refused { .. }) { &mut self.refusals } else { &mut self.history };
        history.push_by(wall, self.epoch, kind, author);
    }

    /// Restores a backup, and keeps the history. With a backup of this cluster (`is_own`) the current history continues
    /// that of the backup. Otherwise the history of the backup comes first. `made` is the time of the backup.
    pub fn restore(&mut self, wall: WallTime, backup: Self, made: WallTime, is_own: bool) {
        let former_nodes = (!is_own && backup.uses_proofs()).then(|| backup.known_nodes());
        let Self { epoch, rules, history, .. } = backup;
        let Rules { policy, voter_grace, evictions, longest_ttl, catalog, access, .. } = rules;
        self.revision += 1;
        if !is_own {
            let recent = core::mem::replace(&mut self.history, history);
            self.history.append(recent);
        }
        match (self.rules.features.contains(Features::VALUE_HISTORY), is_own) {
            // Entries from before the feature replay under their rules, which ignore the clock.
            (false, _) => self.skip_epochs(epoch, WallTime(0)),
            (true, false) => self.continue_at(self.epoch.next().max(Epoch(skip_numbers(epoch.0, wall, 1)))),
            // This log has granted all epochs since the backup, so they need not run ahead of the clock.
            (true, true) => self.continue_at(Epoch(self.epoch.max(epoch).0.saturating_add(1).max(wall.0 / 1000))),
        }
        self.rules.policy = policy;
        self.rules.voter_grace = voter_grace;
        self.rules.longest_ttl = self.rules.longest_ttl.max(longest_ttl);
        let current = Arc::make_mut(&mut self.rules.catalog);
        let in_maintenance = current.in_maintenance.clone();
        current.restore(&catalog);
        // Entries from before the feature replay under their rules, which end the maintenance.
        if self.rules.features.contains(Features::FENCING) {
            let room = catalog::MAX_DRAINED.saturating_sub(in_maintenance.len());
            current.in_maintenance =
                core::mem::take(&mut current.in_maintenance).into_iter().take(room).chain(in_maintenance).collect();
            current.fencing.former_nodes.extend(former_nodes.into_iter().flatten());
        }
        Arc::make_mut(&mut self.rules.access).restore(&access, is_own);
        for entry in evictions.all() {
            self.rules.evictions.merge(entry);
        }
        self.append_record(wall, RecordKind::Restored { made, epoch });
    }

    /// Skips all epochs that may have been granted without this copy knowing (Q2): after a restore, and when an
    /// operator creates a new cluster from this copy.
    pub fn skip_epochs(&mut self, above: Epoch, now: WallTime) {
        self.continue_at(Epoch(skip_numbers(self.epoch.max(above).0, now, 1)));
    }

    fn continue_at(&mut self, epoch: Epoch) {
        (self.epoch, self.rules.least_epoch) = (epoch, epoch);
    }
}

#[cfg(test)]
mod tests {
    use alloc::{string::String, vec, vec::Vec};

    use super::{Applied, Change, ChangeKind, Database, EPOCHS_SKIPPED, RecordKind};
    use crate::{
        types::{Boot, Duration, Epoch, Identity, Incarnation, NodeId, NodeName, ViewId, VoterPolicy, WallTime},
        wire::Eviction,
    };

    fn name(text: &str) -> NodeName {
        NodeName::new(text).unwrap()
    }

    fn grant(database: &mut Database) -> Epoch {
        let view = ViewId { incarnation: Incarnation(7), controller: name("n1") };
        let primary = Identity { name: name("n1"), id: NodeId([1; 16]), boot: Boot { count: 1, id: [2; 16] } };
        let kind = ChangeKind::Grant { view, primary, views: vec![] };
        match database.apply(Change { wall: WallTime(1), kind }) {
            Applied::Granted { epoch } => epoch,
            other => panic!("{other:?}"),
        }
    }

    fn pin_voters(database: &mut Database) {
        let policy = VoterPolicy::Pinned { names: [name("n1")].into() };
        database.apply(Change { wall: WallTime(2), kind: ChangeKind::Policy(policy) });
    }

    #[test]
    fn q2_restore_never_reuses_an_epoch() {
        let mut database = Database::default();
        grant(&mut database);
        pin_voters(&mut database);
        let backup = database.clone();
        let last_epoch = (0..5).map(|_| grant(&mut database)).last().unwrap();
        database.restore(WallTime(3), backup.clone(), WallTime(2), true);
        assert!(grant(&mut database) > last_epoch);
        // Restored into a new cluster, the epoch exceeds all that the old cluster may have granted since the backup.
        let mut fresh = Database::default();
        grant(&mut fresh);
        fresh.restore(WallTime(3), backup, WallTime(2), false);
        assert!(grant(&mut fresh) > Epoch(EPOCHS_SKIPPED));
        assert!(fresh.rules.least_epoch > last_epoch);
    }

    #[test]
    fn d4_epochs_rise_across_backups_restores_and_losses() {
        let mut empty = Database::default();
        empty.rules.features = super::Features::VALUE_HISTORY;
        for series in 0..4_u64.pow(5) {
            let (mut database, mut backup, mut last) = (empty.clone(), empty.clone(), Epoch(0));
            let mut now = WallTime(1_800_000_000_000);
            for step in 0..5 {
                while super::delay_before_skip(database.epoch, now) > Duration::ZERO {
                    now.0 += 100;
                }
                match (series >> (2 * step)) & 3 {
                    0 => backup = database.clone(),
                    1 => (0..2).for_each(|_| database.restore(now, backup.clone(), now, true)),
                    2 => database.skip_epochs(Epoch(0), now),
                    _ => {
                        database = empty.clone();
                        database.restore(now, backup.clone(), now, false);
                    }
                }
                let epoch = grant(&mut database);
                assert!(epoch.0 < now.0 / 1000 + 5, "series {series}, step {step}: far ahead of the clock");
                assert!(epoch > core::mem::replace(&mut last, epoch), "series {series}, step {step}");
            }
        }
    }

    #[test]
    fn restore_resets_rules_and_keeps_history() {
        let mut database = Database::default();
        pin_voters(&mut database);
        let backup = database.clone();
        database.apply(Change { wall: WallTime(3), kind: ChangeKind::Policy(VoterPolicy::default()) });
        for own in [true, false] {
            let mut restored = database.clone();
            restored.restore(WallTime(4), backup.clone(), WallTime(3), own);
            assert_eq!(restored.rules.policy, backup.rules.policy);
            let numbers: Vec<u64> = restored.history.iter().map(|record| record.number).collect();
            assert!(numbers.is_sorted_by(|a, b| a < b), "{numbers:?}");
            assert_eq!(numbers.len(), if own { 3 } else { 4 });
            let last = restored.history.iter().last().unwrap();
            assert!(matches!(last.kind, RecordKind::Restored { made: WallTime(3), .. }));
        }
    }

    #[test]
    fn s1_only_newest_primary_lowers_longest_ttl() {
        let mut database = Database::default();
        let set_ttl = |database: &mut Database, ttl, epoch| {
            let kind = ChangeKind::LongestTtl { ttl: Duration::from_secs(ttl), epoch };
            database.apply(Change { wall: WallTime(1), kind });
            database.rules.longest_ttl.as_secs()
        };
        let before = grant(&mut database);
        assert_eq!(set_ttl(&mut database, 60, before), 60);
        assert_eq!(set_ttl(&mut database, 10, before), 10);
        assert_eq!(set_ttl(&mut database, 60, before), 60);
        let newest = grant(&mut database);
        assert_eq!(set_ttl(&mut database, 10, before), 60, "it may not know of sessions that were opened since");
        assert_eq!(set_ttl(&mut database, 70, before), 70);
        assert_eq!(set_ttl(&mut database, 10, newest), 10);
    }

    #[test]
    fn a14_a_flood_of_refusals_displaces_no_other_history() {
        let mut database = Database::default();
        pin_voters(&mut database);
        let history = database.history.clone();
        for _ in 0..2 * super::MAX_RECORDS {
            database.append_record(WallTime(1), RecordKind::Refused { text: String::from("x"), count: 1 });
        }
        assert_eq!((database.history, database.refusals.iter().count()), (history, super::MAX_REFUSALS));
    }

    #[test]
    fn repeated_eviction_is_recorded_once() {
        let mut database = Database::default();
        let entry = Eviction { name: name("n3"), stamp: 1, evicted: true, reason: String::from("disk") };
        for _ in 0..2 {
            let kind = ChangeKind::Evictions(vec![entry.clone()]);
            database.apply(Change { wall: WallTime(1), kind });
        }
        assert_eq!(database.history.iter().count(), 1);
        let lifted = Eviction { stamp: 2, evicted: false, ..entry };
        database.apply(Change { wall: WallTime(1), kind: ChangeKind::Evictions(vec![lifted]) });
        assert_eq!(database.history.iter().count(), 2);
        assert!(!database.rules.evictions.has(&name("n3")));
    }
}
