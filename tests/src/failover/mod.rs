//! Test harness for the example `ip-failover`: a virtual address moves between the nodes of a `Lab`, while a client
//! observes it.
//!
//! ```text
//!   nodes 1..3: agents, which run the programs of tests/examples/ip-failover     AddressProbe: node with the address
//!   last node: no agent                                                           WebClient: node that responds there
//! ```

mod address_probe;
mod definitions;
mod owner_log;
mod setup;
mod web_client;

pub use address_probe::AddressProbe;
pub use definitions::{definitions, program, quick_definitions, quick_flags};
pub use owner_log::{Overlap, OwnerLog, Span};
pub use setup::{FailoverSetup, Fault, node_number};
pub use web_client::WebClient;

/// The virtual address: an unused address on the first network of every `Lab`.
pub const ADDRESS: std::net::Ipv4Addr = std::net::Ipv4Addr::new(10, 90, 0, 100);
/// Port of the web server at that address.
pub const PORT: u16 = 80;
