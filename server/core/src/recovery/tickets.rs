//! Tickets (H3, H10). In a cluster of clusters, each site is one member of the *cluster above*, and its *seat* is the
//! node that represents it there. A *ticket* is the right to run a set of services in one site. The cluster above
//! models it as a service with one instance, whose "process" is that set of services.
//!
//! ```text
//!   seat --orders, rights--> TicketHolder --names, rights--> primary of the site --orders, leases--> members
//!   seat <--events, SiteState--           <--SiteSurvey-----
//! ```

mod holder;
pub(super) mod leases;
mod survey;

pub use holder::{TicketHolder, TicketName, TicketRun};
pub use leases::{TicketRight, TicketRights};
pub use survey::{SiteSurvey, TicketSurvey};

/// Prefix of the names of the tickets that a site has.
pub const TICKETS_PREFIX: &str = "_quorate/tickets/";
/// Prefix of the names of the tickets that a site returns once their services have stopped.
pub const ENDING_TICKETS_PREFIX: &str = "_quorate/ending-tickets/";
/// Prefix of the names that keep the token of each ticket for the next seat.
pub const TICKET_TOKENS_PREFIX: &str = "_quorate/ticket-tokens/";
