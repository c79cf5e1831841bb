//! Failed stops that get a member fenced, by `fence_on_stop_failure`. If the demotion of a role fails, or the stop of a
//! dependent (P3), such a fence switches a primary off before any replica has caught up. A failure justifies that loss. A
//! planned change does not, so its fence waits for an operator (P4).

use alloc::{format, string::String};

use super::{MemberRecord, Primary, handover_records::HandoverKind};
use crate::{
    types::{NodeName, ServiceName, service::RoleRules},
    wire::{UnitReport, UnitState},
};

impl Primary {
    /// Returns whether a member is to be fenced for a failed stop.
    pub(super) fn asks_for_fencing(&self, member: &MemberRecord) -> bool {
        member.units.values().any(|unit| self.justifies_fence(unit, member)) && self.protected_role(member).is_none()
    }

    /// Returns whether an instance with `fence_on_stop_failure`, or a later member of its group, has failed to stop.
    fn justifies_fence(&self, unit: &UnitReport, member: &MemberRecord) -> bool {
        // Copies that a probe found do not count: a wrong parameter would switch off one node after the other.
        unit.safety.is_stuck
            && !unit.safety.is_from_probe
            && self.catalog.fencing.duties.get(&unit.slot).is_some_and(|duty| duty.holder.name == member.host.name)
            && self.service_of(&unit.slot).map_or(unit.safety.asks_for_fencing, |service| {
                self.catalog.group_chain(service).any(|definition| definition.safeguards.fence_on_stop_failure)
            })
    }

    /// Returns a role whose last writes a fence of this member would lose in a planned change.
    fn protected_role(&self, member: &MemberRecord) -> Option<&ServiceName> {
        let has_ticket =
            |ticket: &ServiceName| self.tickets.as_ref().is_none_or(|tickets| tickets.held.contains(ticket));
        let found = self.all_roles().find(|(role, replicas, rules)| {
            !self.must_evacuate(member)
                && role.ticket.as_ref().is_none_or(has_ticket)
                && self.forced_targets(&role.name).next().is_none()
                && (self.awaits_planned_stop(replicas, *rules, member)
                    || self.is_in_planned_demotion(&role.name, &member.host.name))
        });
        found.map(|(role, ..)| &role.name)
    }

    /// Returns whether a promoted replica works, and only planned stops beside it have failed.
    fn awaits_planned_stop(&self, replicas: &ServiceName, rules: RoleRules, member: &MemberRecord) -> bool {
        let (role, node) = (replicas.role(), &member.host.name);
        let mut stuck = member.units.values().filter(|unit| self.justifies_fence(unit, member));
        self.has_ready_unit(&role, node)
            && self.has_ready_unit(replicas, node)
            && self.last_score(replicas, rules, node).is_none_or(|score| score >= 0)
            && stuck.all(|unit| !unit.safety.stops_after_failure)
    }

    fn is_in_planned_demotion(&self, role: &ServiceName, node: &NodeName) -> bool {
        self.units_in(role, &[UnitState::Stopping]).any(|(_, at)| at == node)
            && self
                .known_handover(role)
                .is_some_and(|record| record.node == *node && record.kind != HandoverKind::Unplanned)
    }

    /// Returns the role for whose data a member is not fenced after a failed stop.
    pub(super) fn role_delaying_fence(&self, node: &NodeName) -> Option<&ServiceName> {
        let member = self.members.get(node)?;
        let is_due = member.units.values().any(|unit| self.justifies_fence(unit, member)) && self.would_fence(node);
        is_due.then(|| self.protected_role(member))?
    }

    /// Returns the reason why a member is not fenced after a failed stop.
    pub(in crate::recovery) fn fence_wait(&self, node: &NodeName) -> Option<String> {
        let role = self.role_delaying_fence(node)?;
        let name = role.without_role();
        // The group of a removed service is unknown.
        let blocks_role = |unit: &UnitReport| {
            unit.safety.is_stuck
                && self.service_of(&unit.slot).is_none_or(|service| {
                    service.requires.contains(role) || self.catalog.is_same_or_later_member(&service.name, role)
                })
        };
        if self.has_ready_unit(role, node) && !self.members[node].units.values().any(blocks_role) {
            return Some(format!(
                "{node} is not fenced, since it has the primary of {name}; `quorate service switchover {name}` moves that"
            ));
        }
        Some(format!(
            "{node} is not fenced, since a planned change has yet to hand {name} over; `quorate service switchover {name} --force` accepts the loss of its last writes"
        ))
    }
}
