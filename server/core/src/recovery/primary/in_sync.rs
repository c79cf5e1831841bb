//! The in-sync replicas of a role with a score command. A replica leaves the set when it ends or lags beside a promoted
//! one, or when either is in maintenance. It returns when it has caught up. Scores cannot show what an absent replica
//! has, so a promotion needs the score of an in-sync replica (P4). The first one needs the scores of all.
//!
//! An attribute records the set and its *watermark*, a score that all of them have reached. One that falls below it
//! has lost data.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::{String, ToString},
    vec::Vec,
};

use super::{
    Primary,
    lag::{LagTarget, LagTargets},
};
use crate::{
    database::{
        ChangeKind,
        attributes::{Attribute, AttributeKey, UNKNOWN_WATERMARK, WATERMARK_PREFIX},
    },
    recovery::placement::Obstacle,
    types::{
        Duration, Instant, NodeName, ServiceName,
        service::{Count, RoleRules},
    },
    wire::UnitState,
};

/// Age at which a score first becomes the watermark. A crash may cost a replica its latest writes.
const MIN_WATERMARK_AGE: Duration = Duration::from_secs(3);
/// Limit of that age, which doubles with each change: each one is a write of the voters.
const MAX_WATERMARK_AGE: Duration = Duration::from_secs(60);

/// A score that all in-sync replicas have had for a while.
#[derive(Clone, Copy, Hash, Debug, Default)]
struct Watermark {
    score: i64,
    /// The next score, and the time at which it is old enough.
    next: Option<(i64, Instant)>,
    age: Duration,
}

impl Watermark {
    /// Follows the lowest score of the in-sync replicas.
    fn update(&mut self, now: Instant, lowest: i64) {
        if let Some((score, _)) = self.next.take_if(|(_, due)| *due <= now) {
            self.score = score.min(lowest);
        }
        // Even before the first score is old enough, an empty replica must not pass.
        self.score = self.score.max(lowest.min(1));
        if self.next.is_none() && lowest != self.score {
            self.age = (self.age * 2).clamp(MIN_WATERMARK_AGE, MAX_WATERMARK_AGE);
            self.next = Some((lowest, now + self.age));
        }
    }
}

/// The in-sync replicas of one service.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct InSyncSet {
    /// Their nodes; empty before the first promotion.
    nodes: BTreeSet<NodeName>,
    watermark: Watermark,
    /// The time at which a promotion that is under way has taken `max_lag`.
    promotion_deadline: Option<Instant>,
}

impl InSyncSet {
    fn parse(text: &str) -> Self {
        let (nodes, score) = text.split_once(WATERMARK_PREFIX).unwrap_or((text, ""));
        let nodes = nodes.split_whitespace().filter_map(|name| NodeName::new(name).ok()).collect();
        let watermark = Watermark { score: score.parse().unwrap_or_default(), ..<_>::default() };
        Self { nodes, watermark, promotion_deadline: None }
    }

    fn to_text(&self) -> String {
        let watermark = (self.watermark.score > 0).then(|| format!("{WATERMARK_PREFIX}{}", self.watermark.score));
        Vec::from_iter(self.nodes.iter().map(ToString::to_string).chain(watermark)).join(" ")
    }

    fn excludes(&self, node: &NodeName) -> bool {
        !self.nodes.is_empty() && !self.nodes.contains(node)
    }
}

impl Primary {
    /// Returns the set of the last evaluation, or else of an earlier primary.
    fn in_sync_set(&self, replicas: &ServiceName) -> InSyncSet {
        self.roles.in_sync.get(replicas).cloned().unwrap_or_else(|| self.recorded_in_sync_set(replicas))
    }

    fn recorded_in_sync_set(&self, replicas: &ServiceName) -> InSyncSet {
        InSyncSet::parse(self.catalog.attributes.value(&AttributeKey::in_sync(replicas)).unwrap_or_default())
    }

    /// Returns whether the attribute has the current nodes.
    pub(super) fn is_in_sync_set_recorded(&self, replicas: &ServiceName) -> bool {
        self.in_sync_set(replicas).nodes == self.recorded_in_sync_set(replicas).nodes
    }

    /// Returns the nodes whose replicas may accept writes, from the end of their election to that of their demotion.
    fn writing_nodes(&self, replicas: &ServiceName) -> BTreeSet<NodeName> {
        let (role, election) = (replicas.role(), self.roles.elections.get(replicas).map(|election| &election.order));
        let winner = election.filter(|order| order.is_won).map(|order| &order.candidate);
        let changing =
            self.units_in(&role, &[UnitState::Starting, UnitState::Stopping]).filter(|(unit, _)| !unit.safety.is_stray);
        changing.map(|(_, node)| node).chain(winner).cloned().chain(self.promoted_nodes(&role)).collect()
    }

    /// Returns the set that follows from the reports, and adds the targets of its replicas.
    fn next_in_sync_set(
        &self,
        now: Instant,
        replicas: &ServiceName,
        rules: RoleRules,
        targets: &mut LagTargets,
    ) -> InSyncSet {
        let (known, holders) = (self.in_sync_set(replicas), self.writing_nodes(replicas));
        let (mut nodes, sources) = match holders.is_empty() {
            true => (known.nodes.clone(), self.former_holders(replicas)),
            false => (holders.clone(), holders.clone()),
        };
        // No score is read in maintenance or during a promotion, so any lag would go unnoticed.
        let is_promoting =
            self.units_in(&replicas.role(), &[UnitState::Starting]).any(|(_, node)| holders.contains(node));
        let promotion_deadline = is_promoting.then(|| known.promotion_deadline.unwrap_or(now + rules.max_lag));
        if promotion_deadline.is_some_and(|deadline| deadline <= now)
            || !holders.is_empty() && holders.iter().all(|node| self.catalog.is_maintained(replicas, node))
        {
            return InSyncSet { nodes, promotion_deadline, ..known };
        }
        let running = self.units_in(replicas, &[UnitState::Ready]).filter(|(unit, _)| !unit.in_maintenance);
        let running: BTreeSet<_> = running.map(|(_, node)| node).collect();
        let score =
            |node: &NodeName| self.score(replicas, rules, node).filter(|score| *score >= 0 && running.contains(node));
        let latest = sources.iter().filter_map(score).min();
        let mut watermark = known.watermark;
        watermark.score = watermark.score.min(latest.unwrap_or(i64::MAX));
        for &node in &running {
            // A replica returns only with a score that was read beside it. An earlier one lacks the writes of its absence.
            let is_recent =
                |source| self.replica(replicas, source).is_some_and(|state| state.score_peers.contains(node));
            if known.excludes(node) && (latest.is_none() || !sources.iter().all(is_recent)) {
                continue;
            }
            let key = (replicas.clone(), node.clone());
            let target = self.roles.lag_targets.get(&key).copied();
            // The replica may have used up its time under another primary.
            let is_unknown = target.is_none() && !self.roles.in_sync.contains_key(replicas);
            let max_lag = if is_unknown { rules.max_lag / RoleRules::MIN_LAG_INTERVALS } else { rules.max_lag };
            let mut target = target.or(latest.map(LagTarget::new));
            let verdict = target
                .as_mut()
                .zip(latest)
                .and_then(|(target, latest)| target.update(now, score(node), latest, max_lag));
            targets.extend(target.map(|target| (key, target)));
            let has_lost_data = latest.is_some() && score(node).is_some_and(|score| score < watermark.score);
            if !has_lost_data && verdict.unwrap_or(known.nodes.contains(node)) {
                nodes.insert(node.clone());
            } else if !sources.contains(node) {
                nodes.remove(node);
            }
        }
        match nodes.iter().filter_map(score).min().filter(|_| latest.is_some() && !holders.is_empty()) {
            Some(lowest) => watermark.update(now, lowest),
            None => watermark.next = None,
        }
        InSyncSet { nodes, watermark, promotion_deadline }
    }

    /// Updates the sets. Runs after placement.
    pub(super) fn update_in_sync_sets(&mut self, now: Instant) {
        let mut targets = LagTargets::new();
        let mut next = |replicas, rules: RoleRules| match rules.has_score_command {
            true => self.next_in_sync_set(now, replicas, rules, &mut targets),
            false => InSyncSet::default(),
        };
        let sets: BTreeMap<_, _> =
            self.all_roles().map(|(_, replicas, rules)| (replicas.clone(), next(replicas, rules))).collect();
        if sets.iter().any(|(replicas, set)| set.nodes != self.in_sync_set(replicas).nodes) {
            self.roles.check_at(now);
        }
        let watermarks = sets.values().filter_map(|set| Some(set.watermark.next?.1));
        let times = targets
            .values()
            .filter_map(|target| target.deadline)
            .chain(watermarks)
            .chain(sets.values().filter_map(|set| set.promotion_deadline));
        times.filter(|time| *time > now).for_each(|time| self.roles.check_at(time));
        (self.roles.in_sync, self.roles.lag_targets) = (sets, targets);
    }

    /// Returns the next change of the attributes.
    pub(super) fn in_sync_record_change(&self) -> Option<ChangeKind> {
        self.roles.in_sync.iter().find_map(|(replicas, set)| {
            let (key, value) = (AttributeKey::in_sync(replicas), set.to_text());
            let has_changed = self.catalog.attributes.value(&key).unwrap_or_default() != value;
            let attribute = (!value.is_empty()).then_some(Attribute { value, machine: 0 });
            has_changed.then_some(ChangeKind::Attribute { key, attribute })
        })
    }

    pub(super) fn is_out_of_sync(&self, replicas: &ServiceName, node: &NodeName) -> bool {
        self.in_sync_set(replicas).excludes(node) || self.has_lost_data(replicas, node)
    }

    /// Returns whether a replica is in sync, and the attribute has it too. The next primary knows only the attribute.
    pub(super) fn is_durably_in_sync(&self, replicas: &ServiceName, node: &NodeName) -> bool {
        !self.is_out_of_sync(replicas, node) && !self.recorded_in_sync_set(replicas).excludes(node)
    }

    /// Returns whether an in-sync replica has less data than before, as on a new disk or from a snapshot.
    pub(super) fn has_lost_data(&self, replicas: &ServiceName, node: &NodeName) -> bool {
        let InSyncSet { nodes, watermark, .. } = self.in_sync_set(replicas);
        let score = self.replica(replicas, node).filter(|state| !state.was_promoted).and_then(|state| state.score);
        nodes.contains(node) && score.is_some_and(|score| (0..watermark.score).contains(&score))
    }

    /// Returns an in-sync node that is ahead of a replica which is out of sync, and has no primary to catch up with.
    pub(super) fn better_in_sync_node(
        &self,
        replicas: &ServiceName,
        rules: RoleRules,
        node: &NodeName,
    ) -> Option<NodeName> {
        if !self.is_out_of_sync(replicas, node)
            || self.is_live(&replicas.role())
            || !self.former_holders(replicas).is_empty()
        {
            return None;
        }
        let own = self.score(replicas, rules, node);
        self.in_sync_set(replicas).nodes.into_iter().find(|other| self.score(replicas, rules, other) > own)
    }

    /// Returns a node to wait for, preferably the last holder, if none of these replicas with a score is in sync and has
    /// its data.
    pub(super) fn missing_in_sync_node(&self, replicas: &ServiceName, ready: &BTreeSet<&NodeName>) -> Option<NodeName> {
        let is_present = |node: &NodeName| ready.contains(node);
        let has_data = |node| !self.is_reinstalled(replicas, node) && !self.has_lost_data(replicas, node);
        let nodes = self.in_sync_set(replicas).nodes;
        if nodes.is_empty() || nodes.iter().any(|node| is_present(node) && has_data(node)) {
            return None;
        }
        // If all in-sync replicas have lost their data, any other may have the most.
        let holder = self.recorded_holder(&replicas.role()).filter(|holder| nodes.contains(holder));
        let others = nodes.iter().cloned().chain(self.recorded_nodes(replicas).into_keys());
        holder.into_iter().chain(others.filter(|node| !self.is_surplus(replicas, node))).find(|node| !is_present(node))
    }

    /// Returns the obstacle of a first promotion while only the `ready` ones of the `placed` replicas have a score. Any other
    /// may have the most data.
    pub(super) fn missing_first_scores(
        &self,
        replicas: &ServiceName,
        rules: RoleRules,
        placed: &BTreeSet<&NodeName>,
        ready: &BTreeSet<&NodeName>,
    ) -> Option<Obstacle> {
        if !rules.has_score_command || !self.in_sync_set(replicas).nodes.is_empty() {
            return None;
        }
        let service = self.catalog.services.get(replicas)?;
        let needed = if let Count::Exactly(count) = service.placement.count {
            count as usize
        } else {
            let drained = self
                .members
                .iter()
                .filter(|(node, member)| member.host.runs_services && self.catalog.drained.contains_key(*node));
            let recorded = self.recorded_nodes(replicas);
            let nodes = placed.iter().copied().chain(drained.map(|(node, _)| node)).chain(recorded.keys());
            nodes.filter(|node| self.is_selected(service, node)).collect::<BTreeSet<_>>().len()
        };
        let missing = placed.difference(ready).next().copied();
        (ready.len() < needed).then(|| Obstacle::MissingScore(missing.cloned()))
    }

    /// Returns whether the service was removed since its last promotion, so that any replica may have run alone.
    pub(super) fn is_in_sync_set_unknown(&self, replicas: &ServiceName) -> bool {
        self.in_sync_set(replicas).watermark.score == UNKNOWN_WATERMARK
    }
}
