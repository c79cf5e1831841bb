//! System tests of upgrades and downgrades of running clusters, and of features that start when all members support
//! them.

mod command;
mod defaults;
mod features;
mod load;
mod releases;
mod support;
