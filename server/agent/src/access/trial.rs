//! Ends a trial of enforced rules that nobody has confirmed.

use std::{sync::Arc, time::Duration};

use quorate_core::{
    access::{AccessState, Trial},
    database::{Change, ChangeKind},
};
use tokio::time::sleep;

use super::gate::Gate;
use crate::{clock::wall, consensus::Proposal};

/// Pause between two attempts.
const RETRY: Duration = Duration::from_millis(500);

/// Times each trial. Every agent does so, so that the next leader can end the trial.
pub(super) async fn run(gate: &Gate) {
    let mut rules = gate.rules.watch();
    while let Ok(Some(trial)) = rules.wait_for(|rules| rules.trial.is_some()).await.map(|rules| rules.trial) {
        tokio::select! {
            () = end(gate, trial) => {}
            () = async { drop(rules.wait_for(|rules| rules.trial != Some(trial)).await) } => {}
        }
    }
}

async fn end(gate: &Gate, trial: Trial) {
    sleep(Duration::from_millis(trial.end.0.saturating_sub(wall().0)).min(trial.length)).await;
    loop {
        let (rules, leads) =
            (gate.rules.get(), gate.handle.watch_leading().borrow().is_some_and(|leading| leading.lasts()));
        if leads && rules.trial == Some(trial) {
            tracing::warn!("nobody confirmed the enforced access rules in time: the mode returns to {}", trial.before);
            let next =
                AccessState { revision: rules.revision + 1, mode: trial.before, trial: None, ..(*rules).clone() };
            let change = Change { wall: wall(), kind: ChangeKind::Access(Arc::new(next)) };
            if gate.handle.request(None, Proposal::from(&change)).await.is_err() {
                tracing::debug!("the end of the trial is not recorded yet");
            }
        }
        sleep(RETRY).await;
    }
}
