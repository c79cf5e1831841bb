//! System tests of quorum and the cluster database, with real agents.

#![allow(clippy::unwrap_used)]

mod database;
mod departures;
mod disk;
mod operations;
mod responses;
mod slow_disks;
mod voters;
