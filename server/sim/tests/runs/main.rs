//! Simulated clusters: fixed runs step by step, seeds, and that what is quiet stays so.

#![allow(clippy::unwrap_used)]

mod access;
mod common;
mod features;
mod golden;
mod scenarios;
mod seeds;
mod sites;
mod stability;
mod values;
