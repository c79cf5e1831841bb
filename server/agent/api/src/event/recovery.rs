//! The recovery part of an event stream: a snapshot of the services and their recovery, then each change.

use std::{collections::BTreeMap, sync::Arc};

use quorate_proto::v1::{
    NoRecovery, NodeFencing, Recovery, RecoveryChange, RecoverySnapshot, RecoveryStep, ServiceInstance,
    recovery_change::Change,
};
use tokio::sync::watch;

use crate::shared::{
    error::ApiError,
    recovery_monitor::{PrimaryStatus, RecoveryMonitor, RecoverySample},
};

/// Feed of recovery changes for one reader.
#[derive(Debug)]
pub struct RecoveryFeed {
    statuses: watch::Receiver<PrimaryStatus>,
    /// The state last sent to the reader.
    sent: SentState,
}

/// The state last sent to a reader.
#[derive(Debug)]
enum SentState {
    Initial,
    /// There is no primary. Holds the previous state, if it was known.
    NoPrimary(Option<Arc<RecoverySample>>),
    State(Arc<RecoverySample>),
}

/// The next update for a reader.
#[derive(Debug, PartialEq)]
pub enum RecoveryEvent {
    /// The complete current state.
    Snapshot(Box<RecoverySnapshot>),
    /// The changes since the last update.
    Changes(Vec<RecoveryChange>),
}

impl RecoveryFeed {
    /// Creates a feed of the known state and all later updates.
    #[must_use]
    pub fn new(follower: &RecoveryMonitor) -> Self {
        Self { statuses: follower.watch(), sent: SentState::Initial }
    }

    /// Returns the next update. Cancel-safe.
    ///
    /// # Errors
    /// [`ApiError::Stopping`] ends the stream.
    pub async fn next(&mut self) -> Result<RecoveryEvent, ApiError> {
        loop {
            self.statuses.changed().await.map_err(|_| ApiError::Stopping)?;
            let now = match &*self.statuses.borrow_and_update() {
                PrimaryStatus::Unknown => continue,
                PrimaryStatus::NoPrimary => None,
                PrimaryStatus::State(state) => Some(Arc::clone(state)),
            };
            let (update, sent) = next_update(std::mem::replace(&mut self.sent, SentState::Initial), now);
            self.sent = sent;
            return Ok(update);
        }
    }
}

/// Returns the update for a reader, and the reader's state after it.
fn next_update(sent: SentState, now: Option<Arc<RecoverySample>>) -> (RecoveryEvent, SentState) {
    let update = match (&sent, &now) {
        (SentState::Initial, now) => RecoveryEvent::Snapshot(Box::new(RecoverySnapshot {
            recovery: now.as_deref().map(RecoverySample::recovery),
        })),
        (SentState::NoPrimary(_), None) => RecoveryEvent::Changes(Vec::new()),
        (SentState::State(before), None) => {
            let (epoch, change) = (before.as_received().epoch, Some(Change::NoRecovery(NoRecovery {})));
            RecoveryEvent::Changes(vec![RecoveryChange { epoch, change }])
        }
        (SentState::NoPrimary(Some(before)), Some(now)) => {
            RecoveryEvent::Changes(diff(before.as_received(), now.as_received(), true))
        }
        (SentState::NoPrimary(None), Some(now)) => {
            RecoveryEvent::Changes(diff(&Recovery::default(), now.as_received(), true))
        }
        (SentState::State(before), Some(now)) => {
            RecoveryEvent::Changes(diff(before.as_received(), now.as_received(), false))
        }
    };
    let next_sent = match (sent, now) {
        (_, Some(now)) => SentState::State(now),
        (SentState::State(before), None) => SentState::NoPrimary(Some(before)),
        (SentState::NoPrimary(before), None) => SentState::NoPrimary(before),
        (SentState::Initial, None) => SentState::NoPrimary(None),
    };
    (update, next_sent)
}

/// Returns the differences between two states. With `is_first`, they always include the stage.
fn diff(before: &Recovery, now: &Recovery, is_first: bool) -> Vec<RecoveryChange> {
    let mut changes = Vec::new();
    let (old, new) = (index_instances(before), index_instances(now));
    let gone = old.iter().filter(|(key, _)| !new.contains_key(*key));
    changes.extend(gone.map(|(_, item)| Change::Gone((*item).clone())));
    let changed = new.iter().filter(|(key, item)| old.get(*key) != Some(*item));
    changes.extend(changed.map(|(_, item)| Change::Instance((*item).clone())));
    let known: BTreeMap<_, _> = before.unplaced.iter().map(|item| ((&item.service, item.instance), item)).collect();
    let unplaced = now.unplaced.iter().filter(|item| known.get(&(&item.service, item.instance)) != Some(item));
    changes.extend(unplaced.cloned().map(Change::Unplaced));
    let blocked = now.blocked.iter().filter(|service| !before.blocked.contains(service));
    changes.extend(blocked.cloned().map(Change::Blocked));
    let summary = |node: &NodeFencing| {
        (node.stage, node.reason.clone(), node.problems.clone(), node.last_proof.as_ref().map(|proof| proof.time))
    };
    let sent: BTreeMap<_, _> = before.fencing.iter().map(|node| (&node.node_name, summary(node))).collect();
    let fencing = now.fencing.iter().filter(|node| sent.get(&node.node_name) != Some(&summary(node)));
    changes.extend(fencing.cloned().map(Change::Fencing));
    // The step comes last, after the changes that caused it.
    let step = |recovery: &Recovery| (recovery.epoch, recovery.stage, recovery.level, recovery.leader.clone());
    if is_first || step(before) != step(now) {
        let Recovery { stage, level, since, .. } = *now;
        changes.push(Change::Step(RecoveryStep { stage, level, leader: now.leader.clone(), since }));
    }
    changes.into_iter().map(|change| RecoveryChange { epoch: now.epoch, change: Some(change) }).collect()
}

/// Service, index and node.
type InstanceKey<'a> = (&'a str, u32, &'a str);

/// Indexes the instances by service, index and node.
fn index_instances(recovery: &Recovery) -> BTreeMap<InstanceKey<'_>, &ServiceInstance> {
    recovery
        .instances
        .iter()
        .map(|item| ((item.service.as_str(), item.instance, item.node_name.as_str()), item))
        .collect()
}

#[cfg(test)]
mod tests {
    use quorate_proto::v1::{BlockedService, InstanceState, RecoveryStage, UnplacedInstance};

    use super::*;

    fn instance(service: &str, node: &str, state: InstanceState) -> ServiceInstance {
        let (service, node_name) = (service.to_owned(), node.to_owned());
        ServiceInstance { service, node_name, state: state.into(), ..ServiceInstance::default() }
    }

    fn recovery(epoch: u64, stage: RecoveryStage, instances: Vec<ServiceInstance>) -> Recovery {
        Recovery { epoch, stage: stage.into(), leader: "n1".to_owned(), instances, ..Recovery::default() }
    }

    fn changes_of(update: RecoveryEvent) -> Vec<Change> {
        match update {
            RecoveryEvent::Changes(changes) => changes.into_iter().filter_map(|event| event.change).collect(),
            RecoveryEvent::Snapshot(snapshot) => panic!("a snapshot: {snapshot:?}"),
        }
    }

    fn received(recovery: &Recovery) -> Option<Arc<RecoverySample>> {
        Some(Arc::new(RecoverySample::new(1, recovery.clone())))
    }

    #[test]
    fn only_differences_follow_the_snapshot() {
        let ready = recovery(1, RecoveryStage::Recovered, vec![instance("web", "n1", InstanceState::Ready)]);
        let (update, sent) = next_update(SentState::Initial, received(&ready));
        assert!(matches!(update, RecoveryEvent::Snapshot(snapshot) if snapshot.recovery.is_some()));
        let (update, sent) = next_update(sent, received(&ready));
        assert_eq!(changes_of(update), []);
        let failed = instance("web", "n1", InstanceState::Failed);
        let elsewhere = instance("web", "n2", InstanceState::Starting);
        let moved = recovery(1, RecoveryStage::Level, vec![failed.clone(), elsewhere.clone()]);
        let (update, sent) = next_update(sent, received(&moved));
        let step = RecoveryStep { stage: RecoveryStage::Level.into(), leader: "n1".to_owned(), ..Default::default() };
        assert_eq!(
            changes_of(update),
            [Change::Instance(failed.clone()), Change::Instance(elsewhere.clone()), Change::Step(step)]
        );
        let (update, _) = next_update(sent, received(&recovery(1, RecoveryStage::Level, vec![elsewhere])));
        assert_eq!(changes_of(update), [Change::Gone(failed)]);
    }

    #[test]
    fn loss_of_primary_is_sent_once_without_repeating_state() {
        let ready = recovery(1, RecoveryStage::Recovered, vec![instance("web", "n1", InstanceState::Ready)]);
        let (_, sent) = next_update(SentState::Initial, received(&ready));
        let (update, sent) = next_update(sent, None);
        assert_eq!(changes_of(update), [Change::NoRecovery(NoRecovery {})]);
        let (update, sent) = next_update(sent, None);
        assert_eq!(changes_of(update), []);
        let (update, _) = next_update(sent, received(&ready));
        let step =
            RecoveryStep { stage: RecoveryStage::Recovered.into(), leader: "n1".to_owned(), ..Default::default() };
        assert_eq!(changes_of(update), [Change::Step(step)]);
    }

    #[test]
    fn unplaced_and_blocked_are_sent_only_when_new() {
        let before = recovery(1, RecoveryStage::Level, Vec::new());
        let unplaced = UnplacedInstance { service: "web".to_owned(), instance: 0, obstacles: Vec::new() };
        let blocked = BlockedService { service: "app".to_owned(), requires: "web".to_owned() };
        let now = Recovery { unplaced: vec![unplaced.clone()], blocked: vec![blocked.clone()], ..before.clone() };
        let (update, sent) = next_update(next_update(SentState::Initial, received(&before)).1, received(&now));
        assert_eq!(changes_of(update), [Change::Unplaced(unplaced), Change::Blocked(blocked)]);
        assert_eq!(changes_of(next_update(sent, received(&now)).0), []);
    }
}
