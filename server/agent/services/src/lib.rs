//! Runs the services of this node: executes the core's orders on processes, and reports their events to the core.
//!
//! ```text
//!   core  --ProcessOrder, rights-->  Supervisor  --> Unit (a task for each instance)  --> runner (a process)  --> service
//!   core  <--ProcessEvent----------              <--                                  <--
//! ```
//!
//! Also runs probes and fence agents, feeds the watchdog, and makes access keys. This crate decides nothing, and knows neither
//! the driver nor the API. The core decides which instance runs, and for how long without quorum. The runner makes sure that no
//! process is left behind.

mod block_device;
pub mod end_report;
mod failures;
pub mod fence_agent;
mod fencing;
mod fencing_file;
mod inherited;
mod installation;
mod journal;
mod key_file;
pub mod keys;
mod launch;
mod lineage;
pub mod metadata;
mod monitoring;
pub mod output;
mod reasons;
mod record;
pub mod roles;
mod stand_ins;
mod strays;
mod supervisor;
mod unit;
pub mod unmount;

pub use failures::record_failures;
pub use fence_agent::CALL_GUARD_COMMAND;
pub use fencing::{FEEDER_COMMAND, TimedWork};
pub use inherited::{InheritedInstance, find_inherited};
pub use lineage::former_ids;
pub use record::Record;
pub use stand_ins::StandIns;
pub use strays::machine_id;
pub use supervisor::{Rights, ServiceEnv, Supervisor, SupervisorChannels, SupervisorOrder, right_for};
