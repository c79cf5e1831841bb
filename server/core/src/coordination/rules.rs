//! Puts the revision of the access rules into the log. From that entry on, the primary refuses requests that older
//! rules allowed (A6), and all members know that they need newer rules.

use super::{Coordination, effect::Out, lead::Lead};
use crate::{types::Instant, wire::EntryKind};

impl Coordination {
    /// The access rules in the cluster database have this revision.
    pub fn on_rules(&mut self, now: Instant, revision: u64, out: Out<'_>) {
        self.rules_revision = revision;
        self.log_rules(now);
        self.progress(now, out);
    }

    /// Appends the revision, if this node is the primary and the log lacks it.
    pub(super) fn log_rules(&mut self, now: Instant) {
        let (Some(epoch), Some(replica)) = (self.lead.as_ref().and_then(Lead::serves), &mut self.replica) else {
            return;
        };
        if replica.state.rules_revision() < self.rules_revision {
            let (entry, applied) = replica.propose(now, epoch, EntryKind::Rules(self.rules_revision), &self.limits);
            self.note(&entry, applied);
        }
    }
}
