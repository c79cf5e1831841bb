//! Durable values, in one file.
//!
//! ```text
//!   apply  --the next change of the log-->  Store  --revision-->  whoever watches
//!   view   <-- values at one moment --------+   |
//!   pieces <-- a copy for another node -----+   +--> values.redb: on the disk after settle()
//! ```
//!
//! A change is readable at once and on the disk after [`Store::settle`]: the log has it until then, and what comes again from the log is
//! left out. So a change costs no wait for the disk here. Which changes there are, and in which order, is decided by the log above.

mod incoming;
mod pieces;
mod place;
mod recent;
mod requests;
mod store;
mod table;
mod view;
mod writers;

/// What the paths of the cluster's own values begin with. They are read and watched only by those who ask for exactly these, and are part of
/// no backup: they belong to this cluster and this time.
pub const OWN: &str = "_quorate/";
/// The first path after those.
const AFTER_OWN: &str = "_quorate0";

pub use incoming::Incoming;
pub use pieces::{Pieces, count};
pub use recent::{Changed, Since};
pub use store::{FILE, Store, Usage};
pub use view::{Page, Span, Value, View};
