//! The order of starts after the admission of a service: in moves, in drains, and after fencing (R1, U6).

use alloc::{format, string::String};

use super::Primary;
use crate::{
    database::fencing::DutyKind,
    types::{
        NodeName, ServiceName, Slot,
        service::{Service, Units},
    },
    wire::UnitReport,
};

impl Primary {
    /// Returns whether a new instance waits for services that are starting. A failed instance waits only for its group
    /// (U2). A role always waits for its replicas.
    pub(super) fn awaits_earlier_starts(&self, service: &Service, slot: &Slot, node: &NodeName) -> bool {
        if self.unit(slot, node).is_some_and(|unit| unit.state.is_live() || unit.tries > 0 && !slot.service.is_role()) {
            return false;
        }
        let is_unsettled = |dependency: &ServiceName| self.unsettled.contains(dependency);
        let has_failed = || self.failures.keys().any(|(name, _)| *name == service.name);
        let awaits_level = service.level > 0 && self.unsettled.iter().any(|other| self.level_of(other) < service.level);
        // A role waits for starting replicas, since they may have more data. None has more than the former holder.
        let has_former_holder =
            service.as_role().is_some_and(|(replicas, _)| !self.former_holders(replicas).is_empty());
        !has_former_holder && service.placement.with.iter().any(is_unsettled)
            || (awaits_level || service.after.iter().any(is_unsettled)) && !has_failed()
    }

    /// Returns whether a service follows storage that is not ready on a node. It would write into the empty mount point.
    pub(super) fn lacks_storage(&self, service: &Service, node: &NodeName, ending: &Units) -> bool {
        self.catalog.storage_of(service).any(|storage| !self.is_available(storage, node, ending))
    }

    /// Returns the instances that must leave their nodes, and the instances on lost nodes not known to have ended.
    pub(super) fn find_misplaced(&self) -> Units {
        let live = self.reported_units().filter(|(unit, _)| unit.state.is_live());
        let live = live.map(|(unit, node)| (unit.slot.clone(), node.clone()));
        let lost = self.lost_duties().filter(|(_, duty)| matches!(duty.kind, DutyKind::Fencing | DutyKind::FailedStop));
        live.filter(|unit| !self.placement.units.contains(unit) && !self.rollouts.queued.contains(unit))
            .chain(lost.map(|(slot, duty)| (slot.clone(), duty.holder.name.clone())))
            .collect()
    }

    /// Returns the reason why another service must stop before this one starts on a node.
    pub(super) fn awaited_stop(&self, service: &Service, node: &NodeName) -> Option<String> {
        let is_apart = |(slot, at): &&(Slot, NodeName)| {
            at == node
                && (service.placement.apart.contains(&slot.service)
                    || self.service_of(slot).is_some_and(|other| other.placement.apart.contains(&service.name)))
        };
        let shares_storage = |(slot, at): &&(Slot, NodeName)| {
            at != node
                && slot.service != service.name
                && self.service_of(slot).is_some_and(|other| {
                    self.catalog.share_a_node(service, other) && self.catalog.requires_fencing(other)
                })
        };
        // An instance that started while its service was `every_member` holds no lock, so it must stop first.
        let is_nameless = |(slot, at): &&(Slot, NodeName)| {
            let is_old =
                |unit: &UnitReport| unit.token.is_none() && !unit.safety.is_stray && unit.version != service.version;
            slot.service == service.name && service.is_exclusive() && self.unit(slot, at).is_some_and(is_old)
        };
        let misplaced = self.misplaced.iter().find(|unit| is_apart(unit) || shares_storage(unit) || is_nameless(unit));
        let retained = || self.rollouts.queued.iter().filter(is_apart).find(|unit| self.is_retained(unit));
        let (slot, at) = misplaced.or_else(retained)?;
        Some(format!("{slot} must stop on {at} first"))
    }
}
