//! Derives records for the cluster database from the members' reports: finished tasks, instances that run in
//! maintenance, and tickets that need a proof.

use super::{Lead, Post};
use crate::{
    database::{
        ChangeKind,
        catalog::{Finished, Scope},
    },
    types::{NodeName, Slot},
    wire::UnitState,
};

impl Lead {
    /// Returns the next change of services that the cluster database must record.
    pub fn unrecorded(&self) -> Option<ChangeKind> {
        let kept = || {
            let (unit, kept) = self.unkept().or_else(|| Some((self.unrecorded_ticket()?, true)))?;
            Some(ChangeKind::Kept { origin: self.origin(&unit.1), unit, kept })
        };
        self.unfinished().map(|(finished, version)| ChangeKind::Finished { finished, version }).or_else(kept)
    }

    /// Returns an instance that runs in maintenance without a record, or a record without such an instance.
    fn unkept(&self) -> Option<((Slot, NodeName), bool)> {
        if self.catalog.maintained.is_empty() && self.catalog.kept.is_empty() {
            return None;
        }
        let runs_on = |slot: &Slot, node: &NodeName| {
            let is_maintained = || self.catalog.is_maintained(&slot.service, node);
            self.unit(slot, node).is_some_and(|unit| unit.kept || unit.state == UnitState::Ready && is_maintained())
        };
        let reported = self.posts.iter().filter(|(_, post)| post.reported);
        let units = reported.flat_map(|(node, post)| post.units.keys().map(move |slot| (slot, node)));
        let mut running =
            units.filter(|(slot, node)| runs_on(slot, node)).map(|(slot, node)| (slot.clone(), node.clone()));
        let begun = running.find(|unit| !self.catalog.kept.contains(unit));
        // An earlier report may have crossed the order to keep running. The member would then outlast its right and its
        // watchdog (F7).
        let knows_catalog = |post: &Post| {
            post.reported
                && post.safety.as_ref().is_none_or(|safety| safety.maintenance_revision == self.catalog.revision)
        };
        let may_get_ready = |slot: &Slot, node: &NodeName| {
            let state = self.unit(slot, node).map(|unit| unit.state);
            self.catalog.is_maintained(&slot.service, node)
                && matches!(state, Some(UnitState::Starting | UnitState::Frozen))
        };
        // The operator of a node in maintenance may mount its storage again by hand (F1).
        let is_reserved = |slot: &Slot, node: &NodeName| {
            let service = self.service_of(slot).filter(|one| one.is_single());
            self.catalog.maintained.contains_key(&Scope::Node(node.clone()))
                && service.is_some_and(|one| one.is_storage() || self.catalog.requires_fencing(one))
        };
        let is_over = |(slot, node): &&(Slot, NodeName)| {
            self.posts.get(node).is_some_and(knows_catalog)
                && !is_reserved(slot, node)
                && !runs_on(slot, node)
                && !may_get_ready(slot, node)
                && !self.keeps_record(slot, node)
        };
        let over = || self.catalog.kept.iter().find(is_over).map(|unit| (unit.clone(), false));
        begun.map(|unit| (unit, true)).or_else(over)
    }

    /// Returns a finished task that the cluster database has not recorded yet, and its version.
    fn unfinished(&self) -> Option<(Finished, u64)> {
        let task = |(slot, node): &&(Slot, NodeName)| {
            let is_task = self.service_of(slot).is_some_and(|service| service.task);
            is_task && self.is_ready(slot, node) && !self.catalog.is_finished(slot, node)
        };
        let (slot, node) = self.goal.units.iter().find(task)?;
        let service = self.service_of(slot)?;
        Some((service.finished(slot, node), service.version))
    }
}
