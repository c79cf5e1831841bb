//! Lets requests wait for their turn among the [fenced writes](quorate_core::values::Fences).

use quorate_core::values::{Fences, Scope, Turn};
use tokio::sync::watch;

/// The fenced writes under way. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Gates(watch::Sender<Fences>);

/// The position of a request among the fenced writes, until it is dropped.
#[derive(Debug)]
pub struct Pass {
    gates: Gates,
    turn: Turn,
}

impl Gates {
    pub fn enter(&self, scope: Scope, is_fenced: bool) -> Pass {
        let mut turn = Turn::default();
        self.0.send_if_modified(|fences| {
            turn = fences.enter(scope, is_fenced);
            false
        });
        Pass { gates: self.clone(), turn }
    }
}

impl Pass {
    pub async fn wait(&self) {
        // The pass keeps the sender alive.
        let _ = self.gates.0.subscribe().wait_for(|fences| fences.is_due(&self.turn)).await;
    }
}

impl Drop for Pass {
    fn drop(&mut self) {
        self.gates.0.send_if_modified(|fences| fences.leave(&self.turn));
    }
}
