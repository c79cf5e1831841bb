//! The checker of M3: a client that stops when its promise of quorum is over has stopped before another side acts.

use quorate_core::types::ViewId;

use super::Checkers;
use crate::host::{Host, Time};

impl Checkers {
    /// Has a client of this host ask for a new promise.
    pub fn renew_promise(&mut self, time: Time, host: &mut Host) {
        let now = host.now(time);
        if let Some(remaining) = host.node.as_mut().and_then(|node| node.promise_quorum(now)) {
            self.promises.insert(host.number, host.to_sim_time(now.at + remaining));
        }
    }

    /// Checks that the view for which a host has quorum contains each node whose client still relies on a promise.
    pub(super) fn check_promises(&mut self, time: Time, hosts: &[Host], host: usize, id: &ViewId) {
        let Some(view) = hosts[host].node.as_ref().and_then(|node| node.history().get(id)) else { return };
        let is_broken =
            |(other, end): &(&usize, &Time)| **end > time && view.member(&hosts[**other].identity.name).is_none();
        if let Some((other, end)) = self.promises.iter().find(is_broken) {
            self.fail(
                time,
                "M3",
                format!("n{host} has quorum for {id}, but a client of n{other} relies on it until {end:?}"),
            );
        }
    }
}
