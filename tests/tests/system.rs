//! Whole-system tests, one module for each area. They are one program, since each program takes long to link.

#![allow(clippy::unwrap_used)]

mod access;
mod cli;
mod coordination;
mod input;
mod membership;
mod net;
mod quorum;
mod recovery;
mod sites;
mod tls;
mod upgrade;
mod values;
