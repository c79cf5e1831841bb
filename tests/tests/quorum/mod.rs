//! System tests of quorum and the cluster database, with real agents.

mod database;
mod departures;
mod disk;
mod lost_writes;
mod operations;
mod promises;
mod responses;
mod slow_disks;
mod voters;
