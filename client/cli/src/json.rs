//! The output formats of `-o json`. They are a contract, written down in README.md: fields are added, never changed.
//!
//! Names are snake_case, durations are seconds as floats in fields that end in `_seconds`, times are RFC 3339, enums
//! are lower-case words, and what is unknown is null.

pub mod access;
mod admission;
mod common;
mod coordination;
mod database;
mod etcd;
mod event;
mod fencing;
mod membership;
mod object;
mod quorum;
mod recovery;
mod roles;
mod services;
mod sites;
mod status;
mod values;

pub use admission::{InviteOutput, NodeKeys, UninviteOutput};
pub use common::Header;
pub use coordination::{
    BarrierParticipant, Barriers, Binding, ClosedBarrier, FreeOutput, GrantOutput, Leader, Lock, NameChange, Names,
    Sessions,
};
pub use database::{BackupFile, ForceOutput, HistoryRecord, RestoreOutput, Settings, VerifiedBackup};
pub use etcd::{EtcdCopy, EtcdKey, EtcdKeys};
pub use event::Event;
pub use fencing::{Fencing, NodeFencing};
pub use membership::{Agent, Links, Members, MembershipChange, Nodes, View};
pub use quorum::{Explanation, QuorumOutput, Voters};
pub use recovery::{Decision, Plan, RecoveryOutput, Shifts};
pub use roles::{AttributeChange, Attributes, Switchover};
pub use services::{DiagnosisOutput, OutputLine, ServiceAgents, ServiceDetails, Services};
pub use sites::Sites;
pub use status::Status;
pub use values::{ChangedValues, Lease, TransferSummary, Value, ValueChange, ValueCount, ValuePaths, Values};
