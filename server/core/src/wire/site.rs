//! The state of a site, by which the primary of a cluster of clusters places tickets (U9, H10).
//! A *site* is a member cluster, and its *seat* is the node that represents it. A *ticket* is the right of one site to
//! run a group of services. The cluster of clusters defines it as a service, so a `ServiceName` names it.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
};

use crate::types::{Duration, ServiceName, service::Service};

/// The services of a site, as its seat reports them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct SiteState {
    /// The services that have a ready instance.
    pub ready: BTreeSet<ServiceName>,
    /// The tickets that service definitions refer to.
    pub tickets: BTreeMap<ServiceName, SiteTicket>,
    /// The tickets under which a process may run; none while that may be any ticket.
    pub in_use: Option<BTreeSet<ServiceName>>,
    /// The tickets with a service that has failed to stop, and that service.
    pub failed_stops: BTreeMap<ServiceName, ServiceName>,
}

/// The services of one ticket in a site.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SiteTicket {
    /// The service with the longest `loss_timeout`, and that time.
    pub slowest: (ServiceName, Duration),
    /// The reason to prefer another site, with its text; none if the services are healthy.
    pub problem: Option<(SiteProblem, String)>,
    /// Whether a service has `fencing = "required"`.
    pub requires_fencing: bool,
    /// Whether all services are stopped or disabled.
    pub is_disabled: bool,
}

/// A reason to prefer another site for a ticket.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum SiteProblem {
    /// A service kept failing when the site last had the ticket, a while ago.
    EarlierFailure,
    /// A service keeps failing, or did so a moment ago.
    Failure,
    /// A service can run on no node.
    NoNode,
}

impl SiteState {
    /// Returns the reason why the site must not get a ticket; none if it may.
    #[must_use]
    pub fn obstacle(&self, ticket: &Service) -> Option<String> {
        let Some(SiteTicket { slowest: (service, needed), is_disabled, .. }) = self.tickets.get(&ticket.name) else {
            return Some(String::from("no service there has this ticket"));
        };
        if *is_disabled {
            return Some(String::from("its services are stopped or disabled there"));
        }
        // The next site waits only as long as the ticket specifies, so a site that stops more slowly is refused.
        let allowed = ticket.loss_timeout;
        if *needed > allowed {
            return Some(format!(
                "{service} may need {needed:?} to stop (`loss_timeout`), but its ticket allows {allowed:?} (`stop_within`)"
            ));
        }
        let missing = ticket.site_needs.iter().find(|name| !self.ready.contains(name.as_str()))?;
        Some(format!("{missing} is not ready there"))
    }
}
