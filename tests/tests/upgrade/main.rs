//! System tests of upgrades and downgrades of running clusters, and of features that start when all members support
//! them.

#![allow(clippy::unwrap_used)]

mod command;
mod features;
mod load;
mod releases;
mod support;
