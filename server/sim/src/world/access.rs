//! Simulated changes of the access rules while clients work. Agents use old rules for as long as they can (A6).

use std::{collections::BTreeMap, sync::Arc};

use quorate_core::{
    access::AccessState,
    database::ChangeKind,
    wire::{Act, Denial, Done, Permission},
};

use super::World;

/// The state of the access rules in a run.
#[derive(Clone, Debug, Default)]
pub struct AccessModel {
    /// The newest revision that an agent could have acknowledged.
    pub acknowledged: u64,
    /// How many requests were refused because older rules had allowed them.
    pub outdated: u64,
    /// The revision by which each host decides. It rises only when the primary refuses a request.
    host_revisions: BTreeMap<usize, u64>,
    /// For each open request: its host, and whether newer rules than the host's were acknowledged before it was made.
    pending: BTreeMap<u64, (usize, bool)>,
    /// Whether the rules have ever changed.
    is_active: bool,
}

impl World {
    /// Changes the access rules, if a leader can commit that. Returns the new rules.
    pub fn change_access(&mut self, edit: impl FnOnce(&mut AccessState)) -> Option<Arc<AccessState>> {
        self.access.is_active = true;
        let rules = self.commit_change(|database| {
            let rules = &database.rules;
            let mut next = AccessState { revision: rules.access.revision + 1, ..(*rules.access).clone() };
            edit(&mut next);
            Some(ChangeKind::Access(Arc::new(next)))
        });
        Some(rules?.access)
    }

    /// The permission that an agent puts on a request.
    pub(super) fn permission(&mut self, ticket: u64, host: usize, act: &Act) -> Option<Permission> {
        if !self.access.is_active || act.only_keeps_or_releases() {
            return None;
        }
        // An agent acknowledges a change when the entry for it is committed.
        let states = self.hosts.iter().filter_map(|host| host.node.as_ref()?.coordination_state());
        let committed = states.filter(|(state, committed)| state.revision() <= *committed);
        let access = &mut self.access;
        access.acknowledged = committed.map(|(state, _)| state.rules_revision()).fold(access.acknowledged, u64::max);
        let rules_revision = access.host_revisions.get(&host).copied().unwrap_or_default();
        access.pending.insert(ticket, (host, rules_revision < access.acknowledged));
        Some(Permission { rules_revision, account: "sim".into(), sessions: 0, names: 20 })
    }

    /// Checks the answer to a request.
    pub(super) fn check_permission(&mut self, ticket: u64, outcome: &Result<Done, Denial>) {
        match (self.access.pending.remove(&ticket), outcome) {
            (Some((host, _)), Err(Denial::Outdated(revision))) => {
                self.access.host_revisions.insert(host, *revision);
                self.access.outdated += 1;
            }
            (Some((host, true)), Ok(done)) => {
                self.fail("A6", format!("host {host} allowed a request by replaced rules, and it passed: {done:?}"));
            }
            _ => {}
        }
    }
}
