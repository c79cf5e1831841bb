//! The state of a site's tickets (its rights to run sets of services), as the primary of the site sees it.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
};

use crate::types::{Duration, ServiceName};

/// The services of a site, grouped by ticket.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SiteSurvey {
    /// The services that have a ready instance.
    pub ready: BTreeSet<ServiceName>,
    /// The tickets that service definitions refer to.
    pub tickets: BTreeMap<ServiceName, TicketSurvey>,
    /// The tickets under which a process may run or start, whatever the definitions say now.
    pub in_use: BTreeSet<ServiceName>,
    /// The tickets with a service that has failed to stop, and that service.
    pub failed_stops: BTreeMap<ServiceName, ServiceName>,
    /// Whether a process may run whose ticket is unknown.
    pub has_unknown_process: bool,
    /// Whether the whole site shuts down.
    pub shuts_down: bool,
}

/// The services of one ticket.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TicketSurvey {
    /// The service with the longest `loss_timeout`, and that time.
    pub slowest: (ServiceName, Duration),
    /// Whether all services are ready or stopped.
    pub is_ready: bool,
    /// Whether all services are stopped or disabled.
    pub is_disabled: bool,
    /// Whether one of the services has `fencing = "required"`.
    pub requires_fencing: bool,
    /// The failure of a service that has been tried on all its nodes.
    pub failure: Option<String>,
    /// The reason why a service can run on no node, even with the ticket.
    pub obstacle: Option<String>,
    /// Description of a service that waits for fencing, or for a replica. No other site may take over because of it.
    pub wait_reason: Option<String>,
    /// A number that changes when an operator changes or restarts one of the services.
    pub generation: u64,
}

impl SiteSurvey {
    /// Returns whether no process runs or starts under a ticket.
    #[must_use]
    pub fn is_free(&self, ticket: &ServiceName) -> bool {
        !self.has_unknown_process && !self.in_use.contains(ticket)
    }
}
