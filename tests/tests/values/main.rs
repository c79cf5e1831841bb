//! Durable values of real agents.

#![allow(clippy::unwrap_used)]

mod backups;
mod basics;
mod damage;
mod history;
mod leases;
mod retries;
mod space;
mod support;
