//! Records of the tickets that no timeout frees: tickets with a failed stop, with required fencing, or with manual
//! failover (H3, H10).
//!
//! In a cluster of clusters each member is a site, represented by its *seat*, and each service is a *ticket*: the right
//! to run a set of services in one site. A *record* is a (ticket, site) entry in `Catalog::unsupervised`, and says that
//! the services may still run there. While a ticket has a record, it starts in no other site. A report of the site or a
//! confirmation by an operator ends the record.

use alloc::{format, string::String};

use super::Primary;
use crate::{
    database::catalog::TicketOrigin,
    recovery::{
        instance_path,
        placement::{PlacementFacts, of_service},
    },
    types::{NodeName, ServiceName, Slot, service::Failover},
    wire::{SiteState, UnitState},
};

impl Primary {
    pub(super) fn site_state(&self, site: &NodeName) -> Option<&SiteState> {
        self.safety_of(site)?.site.as_deref()
    }

    /// Returns the site id and catalog revision for a record that begins now; none outside a cluster of clusters.
    pub(super) fn origin(&self, site: &NodeName) -> Option<TicketOrigin> {
        let safety = self.safety_of(site).filter(|_| self.is_seat)?;
        Some(TicketOrigin { site_id: safety.identity.id, revision: self.catalog.revision })
    }

    /// Returns whether the site of a record has returned with another id, and so cannot know what is left running.
    pub(super) fn is_rebuilt(&self, record: &(Slot, NodeName)) -> bool {
        self.origin(&record.1).is_some_and(|current| !self.catalog.is_origin_site(record, current.site_id))
    }

    pub(super) fn is_manual(&self, slot: &Slot) -> bool {
        self.service_of(slot).is_some_and(|service| service.failover == Failover::Manual)
    }

    /// Returns whether a ticket needs a record before it starts in a site.
    fn needs_record_to_start(&self, slot: &Slot, site: &NodeName) -> bool {
        self.site_state(site).is_some_and(|state| {
            self.is_manual(slot) || state.tickets.get(&slot.service).is_some_and(|ticket| ticket.requires_fencing)
        })
    }

    fn has_failed_stop(&self, slot: &Slot, site: &NodeName) -> bool {
        self.site_state(site).is_some_and(|state| state.failed_stops.contains_key(&slot.service))
    }

    pub(super) fn is_live_on(&self, slot: &Slot, site: &NodeName) -> bool {
        self.unit(slot, site).is_some_and(|unit| unit.state.is_live())
    }

    fn needs_record(&self, slot: &Slot, site: &NodeName) -> bool {
        let is_live_or_planned =
            self.is_live_on(slot, site) || self.placement.units.contains(&(slot.clone(), site.clone()));
        self.has_failed_stop(slot, site) || is_live_or_planned && self.needs_record_to_start(slot, site)
    }

    fn has_placement(&self) -> bool {
        self.placement_facts.is_some() && self.members.values().all(|member| member.has_reported)
    }

    /// Returns a ticket that lacks its record. A ticket has at most one record, or two sites would wait for each other.
    pub(super) fn unrecorded_ticket(&self) -> Option<(Slot, NodeName)> {
        if !self.is_seat || !self.has_placement() {
            return None;
        }
        let mut slots = self.catalog.services.keys().map(|name| Slot { service: name.clone(), index: 0 });
        slots.find_map(|slot| {
            if of_service(&self.catalog.unsupervised, &slot.service).next().is_some() {
                return None;
            }
            let holder = self.members.keys().find(|site| self.is_live_on(&slot, site));
            let mut sites = self.members.keys().filter(|site| holder.is_none_or(|holder| holder == *site));
            let site = sites.clone().find(|site| self.has_failed_stop(&slot, site));
            let site = site.or_else(|| sites.find(|site| self.needs_record(&slot, site)))?.clone();
            Some((slot, site))
        })
    }

    /// Returns whether a ticket's record stays. A site that has restarted must first have found what is left running.
    pub(super) fn keeps_record(&self, slot: &Slot, site: &NodeName) -> bool {
        let is_ready = self.unit(slot, site).is_some_and(|unit| unit.state == UnitState::Ready);
        let is_in_doubt =
            |state: &SiteState| state.in_use.as_ref().is_none_or(|used| used.contains(&slot.service) && !is_ready);
        self.needs_record(slot, site)
            || self.is_rebuilt(&(slot.clone(), site.clone()))
            || self.site_state(site).is_some_and(|state| !self.has_placement() || is_in_doubt(state))
    }

    /// Returns whether an entry of `Catalog::unsupervised` only records a ticket, and stands for no maintenance.
    pub(super) fn is_ticket_record(&self, (slot, site): &(Slot, NodeName)) -> bool {
        self.is_seat
            && !self.catalog.is_maintained(&slot.service, site)
            && self.unit(slot, site).is_none_or(|unit| !unit.in_maintenance)
    }

    /// Adds the records that do not pin their ticket. A manual ticket prefers that site, which has the latest data.
    pub(super) fn add_record_facts(&self, facts: &mut PlacementFacts) {
        for record @ (slot, site) in self.catalog.unsupervised.iter().filter(|record| self.is_ticket_record(record)) {
            let (is_member, is_manual) = (self.members.contains_key(site), self.is_manual(slot));
            if is_member || is_manual {
                facts.movable.insert(record.clone());
            }
            if is_member && is_manual && !self.is_rebuilt(record) {
                facts.running.retain(|(other, _)| other != slot);
                facts.running.insert(record.clone());
            }
        }
    }

    /// Returns the reason why a ticket must not start in a site yet.
    pub(in crate::recovery) fn record_obstacle(&self, slot: &Slot, site: &NodeName) -> Option<String> {
        if !self.is_seat {
            return None;
        }
        let mut records = of_service(&self.catalog.unsupervised, &slot.service);
        // A site that does not know its tickets in use yet delays nothing here: a record or the end of its lease covers
        // it.
        let is_in_use = |other: &&NodeName| {
            let used = self.site_state(other).and_then(|state| state.in_use.as_ref());
            *other != site
                && (self.has_failed_stop(slot, other) || used.is_some_and(|used| used.contains(&slot.service)))
        };
        let own_record = records.clone().find(|record| record.1 != *site || self.is_rebuilt(record));
        if let Some(record @ (ticket, other)) = own_record.or_else(|| self.find_predecessor(slot)) {
            let subject = if ticket == slot { "it" } else { ticket.service.as_str() };
            Some(format!("{subject} may still run in {other}{}", self.remedy_text(record)))
        } else if let Some(other) = self.members.keys().find(is_in_use) {
            Some(format!("it may still run in {other}{}", self.remedy_text(&(slot.clone(), other.clone()))))
        } else {
            let is_unrecorded = self.needs_record_to_start(slot, site) && records.next().is_none();
            is_unrecorded.then(|| String::from("its start is being recorded"))
        }
    }

    /// Returns the record of an earlier ticket whose services this ticket may have taken over: no site has them under
    /// the earlier name any more.
    fn find_predecessor(&self, slot: &Slot) -> Option<&(Slot, NodeName)> {
        let version = self.service_of(slot)?.version;
        let has_services = |name: &ServiceName| {
            let may_have = |site: &NodeName| self.site_state(site).is_none_or(|state| state.tickets.contains_key(name));
            self.catalog.services.contains_key(name) && self.members.keys().any(may_have)
        };
        let mut earlier = self.catalog.ticket_origins.iter().filter(|(_, origin)| origin.revision < version);
        earlier.find_map(|(record @ (ticket, site), _)| {
            let is_lost = !self.members.contains_key(site) || self.is_rebuilt(record);
            let may_run =
                is_lost || self.has_failed_stop(ticket, site) || !self.catalog.services.contains_key(&ticket.service);
            (ticket != slot && may_run && !has_services(&ticket.service)).then_some(record)
        })
    }

    /// Returns the clause that says why a ticket may still run in a site, and what ends the wait.
    fn remedy_text(&self, record @ (slot, site): &(Slot, NodeName)) -> String {
        let confirm = format!("fence confirm {site}");
        let command =
            instance_path(slot).filter(|_| self.is_manual(slot)).map_or(confirm, |path| format!("free {path}"));
        match self.site_state(site).and_then(|state| state.failed_stops.get(&slot.service)) {
            _ if !self.members.contains_key(site) => format!(", which is lost (see `quorate {command}`)"),
            _ if self.is_rebuilt(record) => format!(", which has joined as a new member (see `quorate {command}`)"),
            Some(service) => format!(", where {service} has failed to stop"),
            None => String::from(": the status of that site tells what it waits for"),
        }
    }

    /// Returns whether a leaving site must wait for the end of a record. Otherwise an operator would have to end the
    /// record later.
    pub(super) fn awaits_end_of_record(&self, site: &NodeName) -> bool {
        let mut records =
            self.catalog.unsupervised.iter().filter(|record| record.1 == *site && self.is_ticket_record(record));
        records.any(|record| !self.has_failed_stop(&record.0, site) && !self.is_rebuilt(record))
    }
}
