//! Integration tests that run services as real processes under real runners.
//!
//! Each test has its own folder and run, and waits for conditions instead of fixed times. At its end no process of its
//! run may be left. A scan of all processes checks that, independently of the crate's own code.

#![allow(clippy::unwrap_used, reason = "tests")]

mod checks;
mod commands;
mod endings;
mod logs;
mod refusals;
mod remains;
mod rights;
mod starts;
mod support;
