//! System tests of the command line client, against real clusters.

mod absent_nodes;
mod changes;
mod commands;
mod drains;
mod following;
mod guard;
mod holding;
mod logs;
mod maintenance;
mod once;
mod operator;
mod plans;
mod roles;
mod services;
mod status;
mod stuck;
mod support;
mod values;
