//! System tests of quorum and the cluster database, with real agents.

#![allow(clippy::unwrap_used)]

mod answers;
mod database;
mod departures;
mod disk;
mod operations;
mod slow;
mod voters;
