//! Explains why a view changes: the causes of a transition, and their summary as text.

use alloc::{format, string::String, vec::Vec};

use super::Integration;
use crate::types::{Cause, CauseKind, NodeName, Sighting, join_kind};

/// Maximum number of sightings (reports of a loss) listed for one node.
const MAX_SIGHTINGS: usize = 8;
/// Maximum number of causes spelled out in a summary.
const MAX_SUMMARY_CAUSES: usize = 4;

impl Integration {
    /// The differences between the view and the map, for each node.
    pub(super) fn causes(&self) -> Vec<Cause> {
        let removed = self.members().filter(|identity| !self.map.has(&identity.name));
        let mut causes: Vec<Cause> = removed.map(|identity| self.removal_cause(&identity.name)).collect();
        let earlier: Vec<_> = self.history.iter().map(AsRef::as_ref).collect();
        for identity in self.map.iter() {
            if !self.current.as_ref().is_some_and(|view| view.contains(identity)) {
                causes.push(Cause::new(join_kind(&earlier, identity), &identity.name));
            }
        }
        if causes.is_empty() {
            let unsettled = |name: &&NodeName| self.reports.get(name).is_some_and(|report| report.unsettled);
            let name = self.map.names().find(unsettled).unwrap_or(&self.me.name);
            causes.push(Cause::new(CauseKind::Interrupted, name));
        }
        causes
    }

    fn removal_cause(&self, name: &NodeName) -> Cause {
        if let Some(reason) = self.evictions.reason(name) {
            return Cause { detail: String::from(reason), ..Cause::new(CauseKind::Evicted, name) };
        }
        if self.reports.get(name).is_some_and(|report| report.leaving) {
            return Cause::new(CauseKind::Left, name);
        }
        if self.reports.iter().any(|report| report.unresponsive.contains(name)) {
            return Cause::new(CauseKind::Unresponsive, name);
        }
        Cause { sightings: self.sightings(name), ..Cause::new(CauseKind::Lost, name) }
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
