//! A node loses quorum soon after it has left the views of all other nodes, even if they still hear it.

use quorate_core::{quorum::tally::has_majority, types::Duration};

use crate::host::{Host, Time};

/// The time after which all votes and leases for a node have expired, with room for slow clocks.
const EXPIRY_TIME: Duration = Duration::from_secs(2);
/// The same for seats, which have longer leases.
const SEAT_EXPIRY_TIME: Duration = Duration::from_secs(10);

/// The checker of nodes outside all views.
#[derive(Clone, Debug, Default)]
pub struct OutsiderChecker {
    /// Since when each host has had quorum outside the views of the others.
    since: Vec<Option<Time>>,
}

impl OutsiderChecker {
    /// Checks all hosts, and describes the first violation.
    pub fn check(&mut self, time: Time, hosts: &[Host]) -> Option<String> {
        self.since.resize(hosts.len(), None);
        let views: Vec<_> =
            hosts.iter().filter_map(|host| Some((host.number, host.node.as_ref()?.view().view?))).collect();
        for (host, since) in hosts.iter().zip(&mut self.since) {
            let is_included = views.iter().any(|(other, view)| *other != host.number && view.contains(&host.identity));
            *since = (!is_included && has_quorum_from_others(time, host)).then(|| since.unwrap_or(time));
            let limit = if host.site.is_some() { SEAT_EXPIRY_TIME } else { EXPIRY_TIME };
            if since.is_some_and(|since| time.since(since) > limit) {
                return Some(format!("n{} has had quorum for {limit:?} outside the views of all others", host.number));
            }
        }
        None
    }
}

/// Whether a host has quorum, and needs more than its own vote for that.
fn has_quorum_from_others(time: Time, host: &Host) -> bool {
    host.node.as_ref().filter(|_| host.paused.is_none()).is_some_and(|node| {
        let needs_others =
            node.lease_voter_sets().is_some_and(|sets| !has_majority(sets, |id| *id == host.identity.id));
        needs_others && node.granted(host.now(time)).is_some()
    })
}
