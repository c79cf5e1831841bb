//! The output formats of `-o json`. They are a contract, written down in README.md: fields are added, never changed.
//!
//! Names are snake_case, durations are seconds as floats in fields that end in `_seconds`, times are RFC 3339, enums
//! are lower-case words, and what is unknown is null.

pub mod access;
mod admission;
mod common;
mod coordination;
mod database;
mod event;
mod fencing;
mod membership;
mod quorum;
mod recovery;
mod services;
mod sites;
mod status;
mod values;

pub use admission::{Invited, NodeKeys, Uninvited};
pub use common::Header;
pub use coordination::{Barriers, Binding, Closed, Freed, Held, Leader, Lock, NameChange, Names, Sessions};
pub use database::{BackupFile, Forced, HistoryRecord, Restored, Settings, VerifiedBackup};
pub use event::Event;
pub use fencing::{Fencing, NodeFencing};
pub use membership::{Agent, Change, Links, Members, Nodes};
pub use quorum::{Explanation, QuorumAnswer, Voters};
pub use recovery::{Decision, Plan, RecoveryAnswer, Shifts};
pub use services::{OutputLine, ServiceAgents, ServiceShown, Services, WhyAnswer};
pub use sites::Sites;
pub use status::Status;
pub use values::{ChangedValues, Lease, Transferred, Value, ValueChange, ValueCount, ValuePaths, Values};
