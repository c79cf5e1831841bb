//! Durable values: the way between their store, the log and those who ask.
//!
//! ```text
//!   the agent that leads --ValuesRequest without names--> serve
//!   any agent --ValuesRequest--> driver of the node that leads --checks who holds which names--> serve --> the log
//!                                                                                                 |
//!   any voter <-- reads and watches what its own store has <-- Keeper applies the log <----------+
//! ```

mod bulk;
mod gates;
mod local;
mod reader;
mod serve;
mod words;

pub use bulk::Bulk;
pub use gates::Pass;
pub use local::Local;
pub use reader::read_blocking;
pub use serve::{Fence, changes_after, find};
pub use words::{change, change_out, news, outcome, outcome_out, page, path_of};
