//! System tests of service recovery, with real agents, runners and processes.

#![allow(clippy::unwrap_used)]

mod agents;
mod daemons;
mod forecasts;
mod maintenance;
mod many;
mod misbehaviour;
mod order;
mod programs;
mod readiness;
mod right;
mod stays;
mod units;
