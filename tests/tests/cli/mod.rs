//! System tests of the command line client, against real clusters.

mod commands;
mod guard;
mod holding;
mod logs;
mod once;
mod services;
mod status;
mod stuck;
mod support;
mod values;
