//! TLS between real agents, and to them.

#![allow(clippy::unwrap_used)]

mod admission;
mod clients;
mod damage;
mod files;
mod invited;
mod modes;
mod peers;
