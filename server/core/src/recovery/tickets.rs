//! Tickets: services of the cluster above, whose process is a group of services in one site (H3, H10).
//!
//! ```text
//!   seat --orders, rights--> TicketHolder --names, rights--> primary of the site --orders, leases--> members
//!   seat <--facts, SiteState--            <--Survey---------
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
/// Name that a site has while another site lacks fencing, and would not wait for a proof. Its value is the name of that site.
pub const OUTDATED_SITE: &str = "_quorate/outdated-site";
/// Prefix of the names that keep the token of each ticket for the next seat.
pub const TICKET_TOKENS_PREFIX: &str = "_quorate/ticket-tokens/";
