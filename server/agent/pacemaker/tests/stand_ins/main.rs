//! Calls the stand-ins as resource agents do, with a cluster in memory.

#![allow(clippy::unwrap_used)]

mod attributes;
mod failures;
mod fake;
mod status;
