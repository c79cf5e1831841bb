//! Tests of whole agents: in this process, as processes, and with simulated time, network and disks.

#![allow(clippy::unwrap_used)]

mod cluster;
mod dev;
mod fuzz;
#[allow(dead_code)]
#[path = "../../../../tests/src/ports.rs"]
mod ports;
mod process;
mod seeded;
