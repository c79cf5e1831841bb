//! Starts, probes and monitors a systemd unit.

use std::{collections::BTreeSet, io, time::Duration};

use backon::{ConstantBuilder, Retryable};
use tokio::time::{Instant, timeout_at};

use crate::{
    cgroup,
    failure::{Failure, is_booted},
    stop::{check_remains, refuse_lazy_unmount},
    systemd::{RESPONSE_TIMEOUT, Systemd, Unit},
};

/// Pause between two attempts to reach systemd.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Starts a unit, and waits until it is active. A unit that is already active stays as it is. Calls `on_begin` before the
/// start. With `needs_proof`, refuses a unit that would leave other units behind.
pub(crate) async fn start(
    name: &str,
    needs_proof: bool,
    on_begin: impl FnOnce() -> io::Result<()>,
) -> Result<(), Failure> {
    let no_systemd = |error| Failure::NoSystemd { cause: Box::new(error), booted: is_booted() };
    let systemd = Systemd::connect().await.map_err(no_systemd)?;
    let unit = systemd.load(name).await.map_err(no_systemd)?;
    check_startable(&unit, name).await?;
    let parts = systemd.with_parts(name).await?;
    check_triggers(&systemd, &unit, name, &parts).await?;
    if needs_proof {
        check_wants(&systemd, &parts).await?;
        for part in &parts {
            refuse_lazy_unmount(&systemd.load(part).await?, part).await?;
        }
        if let Err(failure) = check_remains(&systemd, &parts).await {
            // The stop that follows fails as well, and keeps the instance here.
            on_begin().map_err(Failure::NotifyFailed)?;
            return Err(failure);
        }
    }
    for part in &parts {
        systemd.load(part).await?.reset_failed().await;
    }
    // This fails if an earlier start has done it, or if the agent has no unit.
    let _ = unit.order_before_agent().await;
    systemd.subscribe().await?;
    let mut jobs = systemd.jobs().await?;
    on_begin().map_err(Failure::NotifyFailed)?;
    let job = unit.start().await?;
    let result = jobs.wait_for(&systemd, &job).await?;
    let state = unit.state().await?;
    let outcome = unit.outcome().await.unwrap_or_default();
    if needs_proof {
        reset_clean_failures(&systemd, &parts).await?;
    }
    if state.is_up() {
        return Ok(());
    }
    if let Some(unmet) = &state.unmet_condition {
        return Err(Failure::UnmetCondition(format!(
            "{name} was not started: its condition {unmet} is not met on this node"
        )));
    }
    Err(Failure::UnexpectedState(match result.as_deref() {
        Some("done") if state.active == "inactive" => {
            format!("{name} ended as soon as it was started: if that is intended, set RemainAfterExit=yes in the unit")
        }
        Some("done" | "failed") | None => state.describe(name, &outcome),
        Some("assert") => {
            return Err(Failure::UnmetCondition(format!(
                "{name} was not started: an assertion in its file is not met on this node"
            )));
        }
        Some(result) => format!("{name} was not started: {result}"),
    }))
}

/// Resets the units whose failed start has left nothing. Only at this point is it known that no failed stop came
/// before.
async fn reset_clean_failures(systemd: &Systemd, parts: &[String]) -> Result<(), Failure> {
    for part in parts {
        let unit = systemd.load(part).await?;
        if unit.is_suspect().await? && !unit.outcome().await?.may_have_remains() {
            unit.reset_failed().await;
        }
    }
    Ok(())
}

/// Checks that the cluster may start the unit.
async fn check_startable(unit: &Unit<'_>, name: &str) -> Result<(), Failure> {
    let state = unit.state().await?;
    match state.load.as_str() {
        "loaded" if state.is_enabled() => Err(Failure::Enabled(name.to_owned())),
        "loaded" => Ok(()),
        "not-found" => Err(Failure::Missing(name.to_owned())),
        "masked" => Err(Failure::Masked(name.to_owned())),
        _ => Err(Failure::NotLoaded { unit: name.to_owned(), reason: state.load_error }),
    }
}

/// Fails if another unit could start this one after it has moved away.
async fn check_triggers(systemd: &Systemd, unit: &Unit<'_>, name: &str, parts: &[String]) -> Result<(), Failure> {
    for trigger in unit.state().await?.triggered_by {
        let state = systemd.load(&trigger).await?.state().await?;
        if state.is_enabled() || state.is_up() && !parts.contains(&trigger) {
            return Err(Failure::UnmetCondition(format!(
                "{trigger} would start {name} on this node without asking Quorate: systemctl disable --now {trigger}"
            )));
        }
    }
    Ok(())
}

/// Fails if these units would leave something behind: a mount that they pull in, also through other units, or a service of a target.
async fn check_wants(systemd: &Systemd, parts: &[String]) -> Result<(), Failure> {
    for part in parts {
        let mut seen = BTreeSet::new();
        // Each unit, and whether only targets lead to it.
        let mut pending = vec![(part.clone(), true)];
        while let Some((name, is_member)) = pending.pop() {
            if !seen.insert((name.clone(), is_member)) {
                continue;
            }
            let state = systemd.load(&name).await?.state().await?;
            let (is_root, is_target, is_up) = (name == *part, name.ends_with(".target"), state.is_up());
            // The targets of the boot lead to every mount of the machine.
            if !is_root && (state.load != "loaded" || parts.contains(&state.id) || is_up && is_target) {
                continue;
            }
            if !is_root && !is_up && (name.ends_with(".mount") || is_member && name.ends_with(".service")) {
                return Err(Failure::UnmetCondition(format!(
                    "{part} would start {name}, which stays after a move: give that PartOf={part}, or make it an earlier member of the group"
                )));
            }
            let has_members = is_member && is_target && name != "network-online.target";
            pending.extend(state.wants.into_iter().map(|name| (name, has_members)));
            pending.extend(state.triggers.into_iter().filter(|_| is_root || !is_up).map(|name| (name, false)));
        }
    }
    Ok(())
}

/// Succeeds if the unit or one of its parts is active, or is starting or stopping. With `needs_proof`, its remains count as well.
pub(crate) async fn probe(name: &str, needs_proof: bool) -> Result<(), Failure> {
    let systemd = Systemd::connect().await?;
    for part in systemd.with_parts(name).await? {
        let unit = systemd.load(&part).await?;
        let state = unit.state().await?;
        if !matches!(state.active.as_str(), "inactive" | "failed")
            || needs_proof && (cgroup::is_populated(&state.id) || unit.is_suspect().await?)
        {
            return Ok(());
        }
    }
    Err(Failure::UnexpectedState(format!("{name} is not active")))
}

/// Succeeds if the unit stays active for `hold`. A short outage of systemd is not a failure of the unit: systemd may
/// re-execute itself, as it does in an upgrade.
pub(crate) async fn watch(name: &str, hold: Duration) -> Result<(), Failure> {
    let deadline = Instant::now() + hold;
    let attempts = (|| watch_until(name, deadline))
        .retry(ConstantBuilder::new().with_delay(RETRY_DELAY).without_max_times())
        .when(|failure| failure.is_bus_error() && Instant::now() < deadline);
    timeout_at(deadline + RESPONSE_TIMEOUT, attempts).await.unwrap_or(Err(Failure::Disconnected))
}

async fn watch_until(name: &str, deadline: Instant) -> Result<(), Failure> {
    let systemd = Systemd::connect().await?;
    systemd.subscribe().await?;
    let unit = systemd.load(name).await?;
    let mut changes = unit.changes().await?;
    loop {
        let state = unit.state().await?;
        if !state.is_up() {
            return Err(Failure::UnexpectedState(state.describe(name, &unit.outcome().await.unwrap_or_default())));
        }
        // systemd keeps a target active when somebody unmounts its part.
        for mount in state.wants.iter().filter(|unit| unit.ends_with(".mount") && state.parts.contains(unit)) {
            if systemd.load(mount).await?.state().await?.is_down() {
                return Err(Failure::UnexpectedState(format!("{mount}, a part of {name}, is not mounted")));
            }
        }
        match timeout_at(deadline, changes.next()).await {
            Ok(changed) => changed?,
            Err(_) => return Ok(()),
        }
    }
}
