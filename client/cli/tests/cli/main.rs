//! Tests of the CLI against mock agents.

#![allow(clippy::unwrap_used)]

mod backup;
mod commands;
mod import;
mod outcomes;
mod roles;
mod runner;
mod services;
mod values;

#[path = "../../../tests/sdk/support/mod.rs"]
mod support;
