//! Tests of simulated clusters: scripted runs, random runs with fixed seeds, and the stability of quiet clusters.

#![allow(clippy::unwrap_used)]

mod access;
mod common;
mod features;
mod golden;
mod overload;
mod scenarios;
mod seeds;
mod sites;
mod stability;
mod values;
