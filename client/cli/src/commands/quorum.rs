//! `quorate quorum`: shows the quorum status, or runs a command while the node has quorum.

use std::time::Duration;

use quorate::QuorumLease;
use tokio::time::timeout;

use super::held_session::print_hint;
use crate::app::App;
use crate::args::QuorumArgs;
use crate::failure::Failure;
use crate::job::{Job, check_executable};
use crate::signals::Signals;
use crate::{json, text};

/// Time before the end of the lease at which the command is killed.
const KILL_MARGIN: Duration = Duration::from_millis(25);
/// Time for the first answer of the agent, however short `--wait` is.
const MIN_WAIT: Duration = Duration::from_secs(1);

pub async fn run(mut app: App, args: QuorumArgs) -> Result<(), Failure> {
    if !args.command.is_empty() {
        return run_command(&app, &args).await;
    }
    let response = app.client.quorum().await?;
    app.out.show(&json::QuorumOutput::from(&response), |paint| text::quorum::quorum(&response, paint))?;
    let granted = response.quorum.is_some_and(|quorum| quorum.granted);
    if granted { Ok(()) } else { Err(Failure::NoQuorum) }
}

async fn run_command(app: &App, args: &QuorumArgs) -> Result<(), Failure> {
    app.require_one_endpoint("a command under quorum")?;
    check_executable(&args.command).map_err(|error| Failure::cannot_run(&args.command, &error))?;
    let mut signals = Signals::install()?;
    let lease = tokio::select! {
        lease = await_quorum(app, args.wait.wait) => lease?,
        signal = signals.next() => return Err(Failure::Interrupted(signal)),
    };
    let env = [("QUORATE_EPOCH", lease.epoch().to_string())];
    let mut job = Job::start(&args.command, &env, Box::new(move || lease.left().saturating_sub(KILL_MARGIN)))?;
    loop {
        tokio::select! {
            biased;
            signal = signals.next() => job.forward_signal(signal),
            result = job.wait() => {
                let lost = || Failure::Lost("the node has lost quorum, or its agent is silent; the command was killed".into());
                return if job.has_expired(&result) { Err(lost()) } else { result };
            }
        }
    }
}

/// Waits for quorum. Only with a limit, it also waits for an agent that does not answer.
async fn await_quorum(app: &App, limit: Option<Duration>) -> Result<QuorumLease, Failure> {
    let Some(limit) = limit else {
        if let Some(quorum) = app.client.quorum().await?.quorum.filter(|quorum| !quorum.granted) {
            print_hint(&format!("waiting for quorum: {}; press Ctrl-C to give up", quorum.text));
        }
        return Ok(app.client.await_quorum().await?);
    };
    let timed_out = |_| Failure::NotGranted(format!("quorum: timed out after {}", humantime::format_duration(limit)));
    Ok(timeout(limit.max(MIN_WAIT), app.client.await_quorum()).await.map_err(timed_out)??)
}
