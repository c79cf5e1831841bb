//! Process supervision: a runner that outlives the agent starts, monitors, freezes and stops each service.
//!
//! ```text
//!   agent                              one folder for each instance             runner (a process for each start)
//!   Instance  --orders, rights-->      runner.sock                        -->   Runner    --parent, subreaper--> service
//!             <--events---                                                <--             <--READY=1-- notify.sock
//!   adopt, sweep, Remains  <--         facts.json, end.json, log          <--
//! ```
//!
//! The agent may be killed or frozen at any moment, but its services stay supervised. Each run of a service has a
//! [`runner`], a small process that is the ancestor of the service and of all its forks, including detached ones. The
//! runner lets them run only until the moment that the agent allowed ([`RightToRun`]), and acts on its own when that right
//! expires. It reports [`Event::Gone`] only when the kernel confirms that the runner has no child left.
//!
//! This crate only manages processes. It knows nothing of clusters, placement or dependencies.
//!
//! Limits: processes that another program starts on behalf of a service (`systemd-run`, `docker run`) are not
//! descendants of the runner. They need commands, including one that ends them by force ([`Kind::Commands`]). After a
//! runner was killed, [`Remains`] misses a detached process that has reset both its environment and its resource
//! limits.

mod account;
mod action;
mod action_client;
mod atomic_file;
mod call;
pub mod call_guard;
pub mod check;
mod end;
mod event;
mod exit;
mod exit_reason;
pub mod file_limit;
mod folder;
mod groups;
mod instance;
mod launch;
mod mark;
mod moment;
mod notify;
pub mod output;
mod process;
mod program;
mod refusal;
mod remains;
mod run_record;
pub mod runner;
mod runner_scan;
mod signal;
mod snapshot;
mod spawn;
mod sweep;
pub mod watchdog;
mod wire;

pub use account::{is_in_group, traversal_error, user_id, user_name};
pub use action::{Action, ActionCommand, FOREIGN_PROCESSES_VARIABLE, FoundRole, PROMOTED_VARIABLE};
pub use action_client::{kill_processes, kill_tree, lacks_action_socket, run_action};
pub use atomic_file::{create_folder, create_spares, write_atomically};
pub use call::{CallOutput, call};
pub use end::{EndRecord, StopOutcome, StopReason};
pub use event::{Event, Health, Notification};
pub use exit::Exit;
pub use folder::CONFIRMATION_FILE;
pub use instance::{AdoptError, AdoptOutcome, Instance, InstanceError, LaunchError, adopt, restore_end_record};
pub use launch::{Hook, Launch, RUN_VARIABLE, RunId};
pub use moment::{Moment, RightToRun};
pub use notify::notify;
pub use process::{ProcessId, become_subreaper};
pub use program::{Environment, Kind, LapsePolicy, LogLimits, OrphanPolicy, PATH, Program};
pub use refusal::Refusal;
pub use remains::{Remains, RemainsError};
pub use signal::{SignalName, UnknownSignal};
pub use snapshot::Snapshot;
pub use sweep::{SweepOutcome, sweep};

/// Exit code of a start command whose service cannot run on this machine, as `EX_UNAVAILABLE` of sysexits(3).
pub const UNAVAILABLE: u8 = 69;
