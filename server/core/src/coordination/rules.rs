//! Puts the revision of the access rules into the log. From that entry on, the primary refuses requests that older
//! rules allowed (A6), and all members know that they need newer rules.

use alloc::{sync::Arc, vec::Vec};

use super::{Coordination, State, effect::Out, leader::Leader};
use crate::{
    access::{AccessMode, AccessState, Need, PathAccess, Right},
    types::Instant,
    wire::{Act, EntryKind, Request},
};

impl Coordination {
    /// Handles new access rules from the cluster database.
    pub fn on_rules(&mut self, now: Instant, rules: Arc<AccessState>, out: Out<'_>) {
        self.rules = rules;
        self.log_rules(now);
        self.advance_commit(now, out);
    }

    /// If this node is the primary: appends the revision unless the log has it, and ends the waits that the rules forbid.
    pub(super) fn log_rules(&mut self, now: Instant) {
        let (Some(epoch), Some(replica)) = (self.leader.as_ref().and_then(Leader::serving_epoch), &self.replica) else {
            return;
        };
        let (logged, revision) = (replica.state.rules_revision(), self.rules.revision);
        if logged > revision {
            return;
        }
        // No caller waits for the request number 0.
        let from = (self.me.name.clone(), 0);
        let is_enforced = self.rules.mode_at(self.access_mode) == AccessMode::Enforced;
        let releases = is_enforced.then(|| forbidden_waits(&replica.state, &self.rules)).into_iter().flatten();
        let releases = releases.map(|request| EntryKind::Request { from: from.clone(), request });
        for kind in (logged < revision).then_some(EntryKind::Rules(revision)).into_iter().chain(releases) {
            let Some(replica) = &mut self.replica else { return };
            let (entry, applied) = replica.propose(now, epoch, kind, &self.limits);
            if applied.outcome.is_ok() {
                self.queue_result(&entry, applied);
            }
        }
    }
}

/// Requests that take sessions out of the queues for names that their accounts may not use. Each queue is emptied from its
/// end, so that none of these sessions gets the name meanwhile.
fn forbidden_waits(state: &State, rules: &AccessState) -> Vec<Request> {
    let mut requests = Vec::new();
    for (path, name) in state.names_from("") {
        for session in name.queue.values().rev().filter_map(|waiter| state.session(waiter.session)) {
            let needs = [Need::Right(Right::Use), Need::Path(path.clone(), PathAccess::Use)];
            if needs.iter().any(|need| rules.refuses_account(&session.account, need)) {
                let act = Act::Release { path: path.clone(), kind: name.kind, token: None };
                requests.push(Request { session: Some((session.id, session.secret)), id: None, act, permission: None });
            }
        }
    }
    requests
}
