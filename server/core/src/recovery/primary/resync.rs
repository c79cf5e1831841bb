//! Resynchronization after a restart. A replica is often ready long before it has the primary's data again. A rolling
//! change waits for that, since its next step would leave no successor (U8).

use alloc::collections::BTreeMap;

use super::Primary;
use crate::{
    recovery::placement::of_service,
    types::{Instant, NodeName, ServiceName, service::Service},
};

/// The state of a replica that has caught up once. Nobody waits for one that has always lagged.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum SyncState {
    /// It has caught up since its last turn.
    InSync,
    /// It has had its turn in a rolling change, which waits for it until this time.
    Resync(Instant),
    /// That time is over, and it has no score. The change halts.
    NoScore,
}

/// The states by service and node.
pub(super) type SyncStates = BTreeMap<(ServiceName, NodeName), SyncState>;

impl Primary {
    /// Updates the states. Runs after the scores with which a replica has caught up are known.
    pub(super) fn update_sync_states(&mut self, now: Instant) {
        let mut states = SyncStates::new();
        for (_, replicas, rules) in self.all_roles().filter(|(.., rules)| rules.has_score_command) {
            let Some(service) = self.catalog.services.get(replicas) else { continue };
            let is_rolling = of_service(&self.rollouts.queued, replicas).next().is_some();
            for (slot, node) in of_service(&self.placement.units, replicas) {
                let key = (replicas.clone(), node.clone());
                let has_turn = is_rolling && of_service(&self.roles.ending, replicas).any(|(_, at)| at == node);
                let state = match self.roles.sync_states.get(&key).copied() {
                    Some(_) if has_turn => Some(SyncState::Resync(now + service.start_timeout)),
                    _ if self.is_ready(slot, node) && self.has_caught_up(service, node) => Some(SyncState::InSync),
                    known @ (None | Some(SyncState::InSync)) => known,
                    _ if !is_rolling => None,
                    known @ Some(SyncState::Resync(end)) if now < end => known,
                    _ => self.score(replicas, rules, node).is_none().then_some(SyncState::NoScore),
                };
                states.extend(state.map(|state| (key, state)));
            }
        }
        for (key, old) in core::mem::take(&mut self.roles.sync_states) {
            match (old, states.get(&key)) {
                (_, Some(SyncState::Resync(end))) => self.roles.check_at(*end),
                (SyncState::InSync, _) | (SyncState::NoScore, Some(SyncState::NoScore)) => {}
                _ => self.roles.check_at(now),
            }
        }
        self.roles.sync_states = states;
    }

    /// Returns the state of a replica for which a rolling change waits. Without a primary, it could not catch up.
    pub(super) fn pending_sync(&self, service: &Service, node: &NodeName) -> Option<SyncState> {
        let role = service.role()?;
        let state = self.roles.sync_states.get(&(service.name.clone(), node.clone())).copied();
        state.filter(|state| *state != SyncState::InSync && self.ready_node(&role.name).is_some())
    }
}
