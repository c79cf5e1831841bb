//! `quorated`, the node agent of Quorate: its command line, and the start and stop of an agent.
//!
//! The crates in the folders beside `src` do the work; `ARCHITECTURE.md` shows them. `main` is a thin layer over this library,
//! so that tests can run agents without a process.

// These macros panic when the reader is gone.
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod agent;
pub mod cli;
pub mod dev;
pub mod error;
pub mod init;
pub mod join;
pub mod output;
pub mod parent;
