//! Tests of the SDK against mock agents.

#![allow(clippy::unwrap_used)]

mod calls;
mod outcomes;
mod recovery;
mod released;
mod released_0_3;
mod support;
mod values;
mod watches;
