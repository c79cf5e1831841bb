//! Access to the machine on which an agent runs: clocks, DNS, the log, current problems, thread priorities and the
//! data folder.
//!
//! This crate knows nothing of connections, clients or the driver.

pub mod clock;
pub mod dns;
pub mod logging;
pub mod own_program;
pub mod problems;
pub mod renewal;
pub mod scheduling;
pub mod store;

/// Locks a mutex whose data is valid after a panic.
pub fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
