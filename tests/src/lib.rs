//! Harness of the whole-system tests: agents as real processes, with real sockets and disks.
//!
//! [`Cluster`] starts and ends `quorated` processes and queries their views; [`Agent`] is one such process. [`Probe`]
//! polls all agents for quorum. [`StreamChecker`] records every event stream, and checks it against the history of all
//! agents. [`history`] records and checks the requests and responses of clients. [`Cli`] runs `quorate`, and [`Lab`]
//! puts agents on private networks that can be cut. Nothing here sleeps to let things happen: tests wait for a
//! condition ([`wait_for`]), and report what they saw on a timeout.
//!
//! Agents on a busy machine may lose quorum or each other for a moment. Where a test would notice that, and is not about the
//! defaults, its agents have the flags [`LONG_TIMEOUTS`](services::LONG_TIMEOUTS).
//!
//! `make check-tests-AREA` runs the tests of one folder; the tests of failing networks need root and `ip netns`.
//! `QUORATE_TEST_PROGRAMS` names a folder with `quorated` and `quorate` to test instead of fresh ones.
//!
//! ```text
//!   tests/*.rs --> Cluster --> Agent --> quorated (process) --> its log in a file
//!       |             `-------> Lab (network namespaces, forwarders into them)
//!       |--> StreamChecker --> SDK watches, pinned streams
//!       `--> Cli --> quorate (process)
//! ```

mod agent;
mod binaries;
mod cli;
mod cluster;
mod database;
mod disk;
pub mod etcd;
pub mod failover;
mod health;
pub mod history;
mod lab;
pub mod links;
pub mod memory;
mod ports;
mod probe;
mod process;
mod scenario;
mod seed;
pub mod services;
pub mod sites;
mod stability;
mod steps;
mod streams;
pub mod systemd;
pub mod ticket_service;
pub mod tls;
mod traffic;
mod views;
mod wait;
pub mod web;

pub use agent::{Agent, Spec};
pub use binaries::{agent_program, build_programs, cli_program, previous_programs};
pub use cli::{Cli, Output, RunningCommand, quorated};
pub use cluster::{Cluster, Plan};
pub use disk::{BrokenDisk, SmallDisk, slow_disk, wrong_clock};
pub use lab::{Capture, Impairment, Lab};
pub use ports::{free_address, free_block, free_port};
pub use probe::{AgentStats, Probe, ProbeSummary};
pub use scenario::FaultScenario;
pub use seed::seeded;
pub use stability::StabilityCheck;
pub use steps::{lock_claim, next_message};
pub use streams::StreamChecker;
pub use traffic::{metrics, wait_for_frames};
pub use views::{History, ViewKey, causes_of, id_of, names_of};
pub use wait::{MAX_WAIT, wait_for, wait_until};
