//! Disk storage of the durable values, in a redb file. [`quorate_core::values`] decides its contents.
//!
//! ```text
//!   apply   -- the next entry of the log -->  Store  --> values.redb: on the disk after sync()
//!   view    <-- the values at one moment -----+
//!   pieces  <-- a copy for another node ------+
//! ```
//!
//! A change is readable at once, and the log keeps it until [`Store::sync`]. So a change does not wait for the disk
//! here.

mod incoming;
mod location;
mod store;
mod tables;
mod view;

pub use incoming::IncomingCopy;
pub use store::{FILE, Store};
pub use view::{Pieces, View};
