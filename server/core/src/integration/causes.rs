//! Explains why a view changes: the causes of a transition, and their summary as text.

use alloc::{format, string::String, vec::Vec};

use super::Integration;
use crate::types::{Cause, CauseKind, Identity, NodeName, Sighting};

/// Maximum number of sightings (reports of a loss) listed for one node.
const MAX_SIGHTINGS: usize = 8;
/// Maximum number of causes spelled out in a summary.
const MAX_SUMMARY_CAUSES: usize = 4;

impl Integration {
    /// The differences between the view and the map, for each node.
    pub(super) fn causes(&self) -> Vec<Cause> {
        let removed = self.members().filter(|identity| !self.map.has(&identity.name));
        let mut causes: Vec<Cause> = removed.map(|identity| self.removal_cause(&identity.name)).collect();
        for identity in self.map.iter() {
            if !self.current.as_ref().is_some_and(|view| view.contains(identity)) {
                causes.push(cause(self.join_kind(identity), &identity.name));
            }
        }
        if causes.is_empty() {
            let unsettled = |name: &&NodeName| self.reports.get(name).is_some_and(|report| report.unsettled);
            let name = self.map.names().find(unsettled).unwrap_or(&self.me.name);
            causes.push(cause(CauseKind::Interrupted, name));
        }
        causes
    }

    fn removal_cause(&self, name: &NodeName) -> Cause {
        if let Some(reason) = self.evictions.reason(name) {
            return Cause { detail: String::from(reason), ..cause(CauseKind::Evicted, name) };
        }
        if self.reports.get(name).is_some_and(|report| report.leaving) {
            return cause(CauseKind::Left, name);
        }
        if self.reports.iter().any(|report| report.unresponsive.contains(name)) {
            return cause(CauseKind::Unresponsive, name);
        }
        Cause { sightings: self.sightings(name), ..cause(CauseKind::Lost, name) }
    }

    /// Returns the nodes that report the loss of a node, each with the channel and the failure.
    fn sightings(&self, name: &NodeName) -> Vec<Sighting> {
        let mut sightings = Vec::new();
        for report in self.reports.iter().filter(|report| report.origin.name != *name) {
            for unreached in report.unreached.iter().filter(|unreached| unreached.name == *name) {
                sightings.extend(unreached.losses.iter().map(|(network, loss)| Sighting {
                    observer: report.origin.name.clone(),
                    network: network.clone(),
                    loss: *loss,
                }));
            }
        }
        sightings.truncate(MAX_SIGHTINGS);
        sightings
    }

    fn join_kind(&self, identity: &Identity) -> CauseKind {
        if self.history.iter().any(|view| view.contains(identity)) {
            return CauseKind::Returned;
        }
        let known = self.history.iter().any(|view| view.member(&identity.name).is_some());
        if known { CauseKind::Restarted } else { CauseKind::Joined }
    }
}

fn cause(kind: CauseKind, name: &NodeName) -> Cause {
    Cause { kind, name: name.clone(), sightings: Vec::new(), detail: String::new() }
}

/// One sentence that sums up the causes.
pub fn summary(causes: &[Cause]) -> String {
    let texts: Vec<String> = causes.iter().take(MAX_SUMMARY_CAUSES).map(|cause| format!("{cause}")).collect();
    let mut text = texts.join("; ");
    if causes.len() > MAX_SUMMARY_CAUSES {
        text.push_str(&format!("; and {} more", causes.len() - MAX_SUMMARY_CAUSES));
    }
    text
}
