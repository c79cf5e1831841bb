//! The lease of a ticket, from the seat down to each member (H3). A *ticket* is the right to run a set of services in
//! one site. The cluster above models it as a service, so it has a `ServiceName`. The *seat* is the site's node in that
//! cluster, the *primary* leads the site, and a *runner* is an instance's parent process. A *right* is a deadline on
//! the local clock; a *lease* is the same as time left, so that it can be sent to another node.
//!
//! ```text
//!   cluster above --right--> seat --rights--> primary <---request with the member's time-- member --deadline--> runner
//!                                                     ---remaining time of each ticket--->
//! ```
//!
//! The seat and the primary share one clock. A member counts from the moment of its request, so a late response gives
//! it less time, never more. No step extends a lease: only the cluster above does.

use alloc::{collections::BTreeMap, vec::Vec};

use crate::{
    types::{Duration, Instant, ServiceName, Token, service::Service},
    wire::TicketLease,
};

/// Pause between two requests of a member whose leases are valid.
const RENEWAL_INTERVAL: Duration = Duration::from_millis(250);

/// The right of a site to run the services of a ticket, by the clock of this node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct TicketRight {
    /// End of the right. No service starts later.
    pub until: Instant,
    /// The time after `until` within which all services must have stopped.
    pub stop_within: Duration,
    /// The fencing token of the ticket.
    pub token: Option<Token>,
}

/// The ticket rights that a node knows.
pub type TicketRights = BTreeMap<ServiceName, TicketRight>;

/// Converts the unexpired rights to leases. Each is 1/32 shorter, for clocks that differ by 1 % in each direction.
pub fn leases(rights: &TicketRights, now: Instant) -> Vec<TicketLease> {
    let shortened = |span: Duration| span.saturating_sub(span / 32);
    let lease = |(ticket, right): (&ServiceName, &TicketRight)| TicketLease {
        ticket: ticket.clone(),
        left: shortened(right.until.since(now)),
        stop_within: right.stop_within,
        token: right.token,
    };
    rights.iter().filter(|(_, right)| right.until > now).map(lease).collect()
}

/// The leases that a member has received, converted to rights on its own clock.
#[derive(Clone, Hash, Debug, Default)]
pub struct Leases {
    rights: TicketRights,
    /// Time of the last request to the primary.
    last_request: Instant,
    is_due: bool,
}

impl Leases {
    /// Sets the tickets that are needed now. A request is due if a lease is missing or needs a renewal.
    pub fn set_needed(&mut self, now: Instant, tickets: &[&ServiceName]) {
        self.rights.retain(|ticket, _| tickets.contains(&ticket));
        let is_missing = |ticket: &&ServiceName| self.right(ticket).until <= now;
        self.is_due =
            tickets.iter().any(is_missing) || !tickets.is_empty() && now.since(self.last_request) >= RENEWAL_INTERVAL;
    }

    /// Returns whether a request is due. If so, the request counts as sent.
    pub fn take_request(&mut self, now: Instant) -> bool {
        if self.is_due {
            self.last_request = now;
        }
        core::mem::take(&mut self.is_due)
    }

    /// Handles the response to the request that was sent at `sent_at`.
    pub fn on_response(&mut self, sent_at: Instant, leases: Vec<TicketLease>) {
        let from = sent_at.min(self.last_request);
        for TicketLease { ticket, left, stop_within, token } in leases {
            self.rights.insert(ticket, TicketRight { until: from + left, stop_within, token });
        }
    }

    /// Returns the latest time at which a service may start; none if it needs no ticket.
    pub fn latest_start(&self, service: &Service) -> Option<Instant> {
        Some(self.right(service.ticket.as_ref()?).until.min(self.deadline(service)?))
    }

    /// Returns when a service must begin to stop, unless its lease is renewed; none if it needs no ticket.
    pub fn deadline(&self, service: &Service) -> Option<Instant> {
        let TicketRight { until, stop_within, .. } = self.right(service.ticket.as_ref()?);
        Some(until + stop_within - service.loss_timeout)
    }

    /// Returns the time that a service has to stop after the loss of its ticket. The next site waits for that long.
    pub fn stop_time(&self, now: Instant, service: &Service) -> Duration {
        let remaining = self.deadline(service).map_or(Duration::ZERO, |deadline| deadline.since(now));
        (service.loss_timeout + remaining).min(service.stop_timeout.max(service.loss_timeout))
    }

    /// Returns the token with which an instance starts: its `own` token, nested in the token of its ticket.
    pub fn token(&self, service: &Service, own: Option<Token>) -> Option<Token> {
        let ticket = service.ticket.as_ref().and_then(|ticket| self.right(ticket).token);
        ticket.map(|ticket| ticket.nest(own)).or(own)
    }

    /// Returns the right for a ticket. A missing right counts as expired long ago.
    fn right(&self, ticket: &ServiceName) -> TicketRight {
        self.rights.get(ticket).copied().unwrap_or_default()
    }
}
