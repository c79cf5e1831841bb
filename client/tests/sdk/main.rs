//! Tests of the SDK against mock agents.

#![allow(clippy::unwrap_used)]

mod calls;
mod outcomes;
mod recovery;
mod sessions;
mod support;
mod values;
mod watches;
