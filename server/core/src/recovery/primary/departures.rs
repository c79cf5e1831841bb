//! Departures of members. A leaving member keeps its vote until the stops that need quorum are over (U7). It also waits
//! for the end of its *duties*, the durable records that an instance may run on it. A site that shuts down waits until
//! its *tickets*, its rights to run services, have moved to other sites.

use alloc::collections::BTreeSet;

use super::{MemberRecord, Outbox, Primary, duties::is_unmanaged};
use crate::{
    types::{
        Duration, Instant, NodeName, Slot,
        service::{Failover, LossTimes, Units, stop_time},
    },
    wire::{UnitReport, UnitState},
};

/// Longest time for which a site that shuts down waits for its tickets to move, after its services have stopped.
/// It includes the time in which a new primary frees no ticket.
const TICKET_HANDOVER_TIMEOUT: Duration = LossTimes::LOCAL.ttl.saturating_add(Duration::from_secs(2));

/// State of the wait for tickets to move while a site shuts down.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum TicketHandover {
    None,
    Until(Instant),
    /// A ticket stays: it is manual, or no other site can take it.
    Expired,
}

impl Primary {
    /// Stops all services, and then all agents.
    pub fn shut_down(&mut self, now: Instant) -> Outbox {
        self.shuts_down = true;
        self.reconcile(now)
    }

    /// Returns whether all instances must leave a member without delay.
    pub(super) fn must_evacuate(&self, member: &MemberRecord) -> bool {
        member.host.leaving || self.shuts_down || self.conditions.expendable.contains(&member.host.name)
    }

    fn is_idle(&self) -> bool {
        self.members.values().all(|member| member.units.is_empty()) && self.duty_changes.is_empty()
    }

    fn awaits_tickets(&self) -> bool {
        matches!(self.ticket_handover, TicketHandover::Until(_))
    }

    /// Begins and ends the wait for tickets in a shutdown. Returns whether it did either.
    pub(super) fn update_ticket_handover(&mut self, now: Instant, has_tickets: bool) -> bool {
        let was_waiting = self.awaits_tickets();
        self.ticket_handover = match self.ticket_handover {
            _ if !self.shuts_down || !has_tickets => TicketHandover::None,
            TicketHandover::Until(end) if self.is_idle() && now < end => TicketHandover::Until(end),
            TicketHandover::Until(_) | TicketHandover::Expired if self.is_idle() => TicketHandover::Expired,
            _ => TicketHandover::Until(now + TICKET_HANDOVER_TIMEOUT),
        };
        self.awaits_tickets() != was_waiting
    }

    /// Returns the longest time for which a leaving member may have to stay.
    pub(super) fn stop_time(&self) -> Duration {
        if self.is_idle() && !self.awaits_tickets() || self.is_seat {
            return Duration::ZERO;
        }
        let services = self.order.iter().map(|service| (self.level_of(&service.name), &**service));
        stop_time(services).unwrap_or(Duration::from_secs(1))
    }

    /// Returns the instances whose maintenance has ended, and that their members take over as soon as they hold the names.
    pub(in crate::recovery) fn pending_takeovers(&self) -> impl Iterator<Item = &(Slot, NodeName)> {
        self.catalog.unsupervised.iter().filter(|unit @ (slot, node)| {
            self.members.contains_key(node)
                && !self.is_ticket_record(unit)
                && !self.catalog.is_maintained(&slot.service, node)
                && self.service_of(slot).is_some_and(|service| service.failover == Failover::Auto)
        })
    }

    /// Returns the members that have an instance to stop or to take over.
    pub(super) fn busy_members(&self, ending: &Units) -> BTreeSet<NodeName> {
        let stops =
            ending.iter().filter(|(slot, node)| self.unit(slot, node).is_some_and(|unit| !unit.safety.is_stuck));
        // Maintenance does not revoke an order to stop, so stops outside `ending` count too.
        let is_stopping = |unit: &UnitReport| unit.state == UnitState::Stopping && !unit.safety.is_stuck && !unit.late;
        let others = self.members.iter().filter(|(_, member)| member.units.values().any(is_stopping));
        let busy = stops.chain(self.pending_takeovers()).map(|(_, node)| node);
        busy.chain(others.map(|(node, _)| node)).cloned().collect()
    }

    /// Allows leaving members to go when nothing waits for them. Returns whether this has changed for any member.
    pub(super) fn approve_departures(&mut self) -> bool {
        let ends_quorum = self.conditions.quorum_ends || self.shuts_down;
        // A node that left with the duty of an ended instance would be fenced, so record all changes first (F5).
        // Without the record of its primary, a lagging replica would take the role (P7).
        let is_settled =
            self.duty_changes.is_empty() && self.handover_record_change().is_none() && !self.awaits_tickets();
        let may_leave = |node: &NodeName| {
            is_settled
                && if ends_quorum { self.stopping_members.is_empty() } else { !self.stopping_members.contains(node) }
        };
        let mut has_changed = false;
        for (node, member) in &mut self.members {
            let has_duty = |slot| self.catalog.fencing.duties.get(slot).is_some_and(|duty| duty.holder.name == *node);
            // The duty of a failed stop is recorded, so the node may leave while it holds that duty.
            let may_keep_duty = |unit: &UnitReport| {
                unit.in_maintenance || is_unmanaged(&self.catalog, unit, node) || unit.safety.is_stuck && unit.late
            };
            let may_leave = member.host.leaving
                && may_leave(node)
                && member.units.values().all(|unit| may_keep_duty(unit) || !has_duty(&unit.slot));
            has_changed |= core::mem::replace(&mut member.may_leave, may_leave) != may_leave;
        }
        has_changed
    }
}
