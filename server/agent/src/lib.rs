//! The node agent of Quorate: the shell around the pure core.
//!
//! It turns the core's effects into IO and IO into the core's events. `quorated` is a thin `main` over this library, so
//! that tests can drive every part without a process.

pub mod above;
pub mod access;
pub mod admission;
pub mod agent;
pub mod api;
pub mod certificates;
pub mod cli;
pub mod clock;
pub mod config;
pub mod consensus;
pub mod definition;
pub mod dev;
pub mod discovery;
pub mod dns;
pub mod driver;
pub mod ended;
pub mod error;
mod expiry;
pub mod http;
pub mod init;
pub mod level;
pub mod logging;
pub mod members;
pub mod metrics;
pub mod own_program;
pub mod parent;
pub mod problems;
pub mod recovery_status;
pub mod requests;
pub mod scheduling;
pub mod services;
pub mod store;
pub mod subscribers;
pub mod tls;
pub mod transport;
pub mod upgrade;
pub mod values;
pub mod wire;

/// Locks a mutex whose data is valid after a panic.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
