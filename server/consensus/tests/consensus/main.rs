//! Consensus among real nodes in one process: on disks that fail, after damage, and over networks that are cut.

#![allow(clippy::unwrap_used)]

mod cluster;
mod contradictions;
mod damage;
mod disk;
mod messages;
mod paged_store;
mod reads;
mod soak;
mod support;
