//! Ends a trial of enforced rules that nobody has confirmed.

use std::{sync::Arc, time::Duration};

use quorate_agent_host::clock::wall;
use quorate_agent_runtime::consensus::Proposal;
use quorate_core::{
    access::{AccessState, Trial},
    database::{Change, ChangeKind},
};
use tokio::time::sleep;

use super::gate::Gate;

/// Pause between two attempts.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Times each trial. Every agent does so, so that the next leader can end the trial.
pub(super) async fn run(gate: &Gate) {
    let mut rules = gate.rules.watch();
    while let Ok(Some(trial)) = rules.wait_for(|rules| rules.trial.is_some()).await.map(|rules| rules.trial) {
        tokio::select! {
            () = end_at_deadline(gate, trial) => {}
            () = async { drop(rules.wait_for(|rules| rules.trial != Some(trial)).await) } => {}
        }
    }
}

async fn end_at_deadline(gate: &Gate, trial: Trial) {
    sleep(Duration::from_millis(trial.end.0.saturating_sub(wall().0)).min(trial.length)).await;
    loop {
        let (rules, is_leader) =
            (gate.rules.get(), gate.handle.watch_primary_lease().borrow().is_some_and(|leading| leading.is_valid()));
        if is_leader && rules.trial == Some(trial) {
            tracing::warn!(
                "nobody confirmed the enforced access rules in time: the mode returns to {}",
                trial.previous
            );
            let next =
                AccessState { revision: rules.revision + 1, mode: trial.previous, trial: None, ..(*rules).clone() };
            let change = Change { wall: wall(), kind: ChangeKind::Access(Arc::new(next)) };
            if gate.handle.request(None, Proposal::from(&change)).await.is_err() {
                tracing::debug!("the end of the trial is not recorded yet");
            }
        }
        sleep(RETRY_PAUSE).await;
    }
}
