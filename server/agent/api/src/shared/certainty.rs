//! Tracks whether the current call may have had an effect. A call may have several steps, and the error of a later step
//! must not deny the effect of an earlier one (C1).

use std::cell::Cell;

use quorate_core::request::Certainty;
use tokio::task::futures::TaskLocalFuture;

tokio::task_local! {
    static EFFECT: Cell<Certainty>;
}

/// A call with the record of its effect.
pub type Scope<F> = TaskLocalFuture<Cell<Certainty>, F>;

/// Runs a call that has had no effect so far.
pub fn scope<F: Future>(call: F) -> Scope<F> {
    EFFECT.scope(Cell::default(), call)
}

/// Adds the effect of a step. The agent's own work has no record.
pub fn record(effect: Certainty) {
    let _ = EFFECT.try_with(|known| known.set(known.get().max(effect)));
}

/// Returns the effect of all steps so far.
pub fn current() -> Certainty {
    EFFECT.try_with(Cell::get).unwrap_or_default()
}
