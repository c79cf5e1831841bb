//! Recovery of real services: real agents, real runners, real processes.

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
