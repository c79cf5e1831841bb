//! Failbacks: moves of working instances only to reach a preferred node. Such a move gets one attempt (U9).

use alloc::collections::BTreeSet;

use super::Primary;
use crate::{
    recovery::placement::of_service,
    types::{
        NodeName, Slot,
        service::{Failover, Units},
    },
};

impl Primary {
    /// Returns the instances that fail back, by themselves or with their group, and are not ready yet.
    pub(super) fn find_failbacks(&self) -> Units {
        let (mut services, mut units) = (BTreeSet::new(), Units::new());
        for service in self.order.iter().filter(|service| service.is_exclusive() && service.failover == Failover::Auto)
        {
            if !service.placement.keep || service.placement.with.as_ref().is_some_and(|with| services.contains(with)) {
                services.insert(&service.name);
                units.extend(
                    of_service(&self.placement.units, &service.name).filter(|unit| self.is_failing_back(unit)).cloned(),
                );
            }
        }
        units
    }

    fn is_failing_back(&self, unit @ (slot, target): &(Slot, NodeName)) -> bool {
        let mut usable = self
            .members
            .iter()
            .filter(|(node, member)| !member.host.leaving && !self.catalog.drained.contains_key(*node));
        !self.is_finished(slot, target)
            && !self.moves.contains_key(slot)
            && (self.failbacks.contains(unit) || usable.any(|(node, _)| self.is_ready(slot, node)))
    }
}
