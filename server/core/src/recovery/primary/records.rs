//! Derives records for the cluster database from the members' reports: finished tasks (run-once services), instances
//! that run in maintenance, and tickets that no timeout frees (see `ticket_records`).

use super::{MemberRecord, Primary};
use crate::{
    database::{
        ChangeKind,
        catalog::{FinishedInstance, Scope},
    },
    types::{NodeName, Slot},
    wire::UnitState,
};

impl Primary {
    /// Returns the next change of services that the cluster database must record.
    pub fn next_record(&self) -> Option<ChangeKind> {
        let maintenance = || {
            let (unit, maintenance) =
                self.maintenance_record_change().or_else(|| Some((self.unrecorded_ticket()?, true)))?;
            Some(ChangeKind::Unsupervised { origin: self.origin(&unit.1), unit, unsupervised: maintenance })
        };
        self.unrecorded_task()
            .map(|(finished, version)| ChangeKind::Finished { finished, version })
            .or_else(maintenance)
            .or_else(|| self.handover_record_change())
            .or_else(|| self.in_sync_record_change())
            .or_else(|| self.data_record_change())
    }

    /// Returns an instance in maintenance that lacks its record (true), or a record without such an instance (false).
    fn maintenance_record_change(&self) -> Option<((Slot, NodeName), bool)> {
        if self.catalog.in_maintenance.is_empty() && self.catalog.unsupervised.is_empty() {
            return None;
        }
        let runs_in_maintenance = |slot: &Slot, node: &NodeName| {
            let is_maintained = || self.catalog.is_maintained(&slot.service, node);
            self.unit(slot, node)
                .is_some_and(|unit| unit.in_maintenance || unit.state == UnitState::Ready && is_maintained())
        };
        let reported = self.members.iter().filter(|(_, member)| member.has_reported);
        let units = reported.flat_map(|(node, member)| member.units.keys().map(move |slot| (slot, node)));
        let mut running = units
            .filter(|(slot, node)| runs_in_maintenance(slot, node))
            .map(|(slot, node)| (slot.clone(), node.clone()));
        let unrecorded = running.find(|unit| !self.catalog.unsupervised.contains(unit));
        // An earlier report may have crossed the order to keep running, and the instance would outlast quorum and its
        // watchdog. So only a report for the current catalog ends a record (F7).
        let knows_catalog = |member: &MemberRecord| {
            member.has_reported
                && member.safety.as_ref().is_none_or(|safety| safety.maintenance_revision == self.catalog.revision)
        };
        let may_get_ready = |slot: &Slot, node: &NodeName| {
            let state = self.unit(slot, node).map(|unit| unit.state);
            self.catalog.is_maintained(&slot.service, node)
                && matches!(state, Some(UnitState::Starting | UnitState::Frozen))
        };
        // The operator of a node in maintenance may mount its storage again by hand, so its record stays (F1).
        let is_reserved = |slot: &Slot, node: &NodeName| {
            let service = self.service_of(slot).filter(|definition| definition.is_single());
            self.catalog.in_maintenance.contains_key(&Scope::Node(node.clone()))
                && service
                    .is_some_and(|definition| definition.is_storage() || self.catalog.requires_fencing(definition))
        };
        let is_obsolete = |(slot, node): &&(Slot, NodeName)| {
            self.members.get(node).is_some_and(knows_catalog)
                && !is_reserved(slot, node)
                && !runs_in_maintenance(slot, node)
                && !may_get_ready(slot, node)
                && !self.keeps_record(slot, node)
        };
        // A record keeps its instance in place. Dependents lose theirs first, so that they can stop first.
        let obsolete = || {
            let all = self.catalog.unsupervised.iter().rev().filter(is_obsolete);
            all.max_by_key(|(slot, _)| self.level_of(&slot.service)).map(|unit| (unit.clone(), false))
        };
        unrecorded.map(|unit| (unit, true)).or_else(obsolete)
    }

    /// Returns a finished task that the cluster database has not recorded yet, and its version.
    fn unrecorded_task(&self) -> Option<(FinishedInstance, u64)> {
        let is_unrecorded_task = |(slot, node): &&(Slot, NodeName)| {
            let is_task = self.service_of(slot).is_some_and(|service| service.task);
            is_task && self.is_ready(slot, node) && !self.catalog.is_finished(slot, node)
        };
        let (slot, node) = self.placement.units.iter().find(is_unrecorded_task)?;
        let service = self.service_of(slot)?;
        Some((service.finished_key(slot, node), service.version))
    }
}
