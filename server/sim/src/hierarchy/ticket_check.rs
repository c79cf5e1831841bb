//! Checks the processes that run under tickets, in all sites (H3, H10, D4).

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::types::{Slot, Token};

use crate::world::World;

/// The processes that were seen so far.
#[derive(Clone, Debug, Default)]
pub(super) struct TicketChecker {
    /// Their sites and numbers.
    seen: BTreeSet<(usize, u64)>,
    /// The last token of each instance, with its site and host.
    tokens: BTreeMap<Slot, (Option<Token>, (usize, usize))>,
}

impl TicketChecker {
    /// Returns an invariant that the current processes violate, with a description.
    pub(super) fn violation(&mut self, sites: &[World]) -> Option<(&'static str, String)> {
        let mut users = BTreeMap::new();
        for (site, world) in sites.iter().enumerate() {
            let all = (0..world.hosts.len())
                .flat_map(|host| world.runners.of(host).iter().map(move |candidate| (host, candidate)));
            for (host, process) in all {
                let (slot, token, Some(ticket)) = (&process.slot, process.token, &process.service.ticket) else {
                    continue;
                };
                let (other_site, other) = *users.entry(ticket).or_insert((site, slot));
                if other_site != site {
                    return Some(("H3", format!("{other} runs in site {other_site}, and {slot} in site {site}")));
                }
                if self.seen.insert((site, process.number))
                    && let Some((before, location)) = self.tokens.insert(slot.clone(), (token, (site, host)))
                    && (token < before || token == before && location != (site, host))
                {
                    return Some(("D4", format!("{slot} starts in site {site} with {token:?}, after {before:?}")));
                }
            }
        }
        None
    }
}
