//! The start of a unit, and the watch over it.

use std::{collections::BTreeSet, io, time::Duration};

use tokio::time::{Instant, sleep, timeout_at};

use crate::{
    failure::{Failure, is_booted},
    systemd::{ANSWER, Systemd, Unit},
};

/// From one try to reach systemd to the next.
const AGAIN: Duration = Duration::from_millis(200);

/// Starts a unit, and waits until it is active. One that is active already stays as it is. `begun` is called before it is started.
/// With `needs_proof`, it refuses a unit that would leave others behind.
pub(crate) async fn start(
    name: &str,
    needs_proof: bool,
    begun: impl FnOnce() -> io::Result<()>,
) -> Result<(), Failure> {
    let nowhere = |why| Failure::NoSystemd { why: Box::new(why), booted: is_booted() };
    let systemd = Systemd::connect().await.map_err(nowhere)?;
    let unit = systemd.load(name).await.map_err(nowhere)?;
    check(&unit, name).await?;
    let parts = systemd.with_parts(name).await?;
    if needs_proof {
        check_wants(&systemd, &parts).await?;
    }
    for part in &parts {
        systemd.load(part).await?.reset_failed().await;
    }
    // This fails if an earlier start has done it, or if the agent has no unit.
    let _ = unit.order_before_agent().await;
    systemd.subscribe().await?;
    let mut jobs = systemd.jobs().await?;
    begun().map_err(Failure::Untold)?;
    let job = unit.start().await?;
    let result = jobs.end_of(&systemd, &job).await?;
    let state = unit.state().await?;
    if state.is_up() {
        return Ok(());
    }
    if let Some(unmet) = &state.unmet {
        return Err(Failure::Unmet(format!("{name} was not started: its condition {unmet} is not met on this node")));
    }
    Err(Failure::State(match result.as_deref() {
        Some("done") if state.active == "inactive" => {
            format!("{name} ended as soon as it was started: if that is intended, set RemainAfterExit=yes in the unit")
        }
        Some("done" | "failed") | None => state.in_words(name, &unit.outcome().await.unwrap_or_default()),
        Some("assert") => {
            return Err(Failure::Unmet(format!(
                "{name} was not started: an assertion in its file is not met on this node"
            )));
        }
        Some(result) => format!("{name} was not started: {result}"),
    }))
}

/// Whether the cluster may start it.
async fn check(unit: &Unit<'_>, name: &str) -> Result<(), Failure> {
    let state = unit.state().await?;
    match state.load.as_str() {
        "loaded" if state.is_enabled() => Err(Failure::Enabled(name.to_owned())),
        "loaded" => Ok(()),
        "not-found" => Err(Failure::Missing(name.to_owned())),
        "masked" => Err(Failure::Masked(name.to_owned())),
        _ => Err(Failure::NotLoaded { unit: name.to_owned(), why: state.load_error }),
    }
}

/// Fails if these units would leave something behind: a mount that they pull in, also through other units, or a service of a target.
async fn check_wants(systemd: &Systemd, parts: &[String]) -> Result<(), Failure> {
    let mut seen = BTreeSet::from_iter(parts.iter().cloned());
    for part in parts {
        let own = systemd.load(part).await?.state().await?;
        let mut open = [own.wants.as_slice(), &own.triggers].concat();
        while let Some(name) = open.pop() {
            let is_member = part.ends_with(".target") && name.ends_with(".service") && own.wants.contains(&name);
            if !seen.insert(name.clone()) && !is_member {
                continue;
            }
            let state = systemd.load(&name).await?.state().await?;
            if state.load != "loaded" || parts.contains(&state.id) {
                continue;
            }
            if !state.is_up() && (is_member || name.ends_with(".mount")) {
                return Err(Failure::Unmet(format!(
                    "{part} would start {name}, which stays after a move: give that PartOf={part}, or make it an earlier member of the group"
                )));
            }
            // The targets of the boot lead to every mount of the machine.
            if !state.is_up() {
                open.extend(state.wants.into_iter().chain(state.triggers));
            } else if !name.ends_with(".target") {
                open.extend(state.wants);
            }
        }
    }
    Ok(())
}

/// Succeeds if the unit or one of its parts is active, or is starting or stopping.
pub(crate) async fn probe(name: &str) -> Result<(), Failure> {
    let systemd = Systemd::connect().await?;
    for part in systemd.with_parts(name).await? {
        if !matches!(systemd.load(&part).await?.state().await?.active.as_str(), "inactive" | "failed") {
            return Ok(());
        }
    }
    Err(Failure::State(format!("{name} is not active")))
}

/// Succeeds when it is active for so long. That systemd cannot be asked for a while is no failure of the unit: it may
/// execute itself anew, as it does when it is upgraded.
pub(crate) async fn watch(name: &str, hold: Duration) -> Result<(), Failure> {
    let end = Instant::now() + hold;
    loop {
        match timeout_at(end + ANSWER, look(name, end)).await {
            Ok(Err(trouble)) if trouble.is_trouble() && Instant::now() < end => sleep(AGAIN).await,
            Ok(done) => return done,
            Err(_) => return Err(Failure::Lost),
        }
    }
}

async fn look(name: &str, end: Instant) -> Result<(), Failure> {
    let systemd = Systemd::connect().await?;
    systemd.subscribe().await?;
    let unit = systemd.load(name).await?;
    let mut changes = unit.changes().await?;
    loop {
        let state = unit.state().await?;
        if !state.is_up() {
            return Err(Failure::State(state.in_words(name, &unit.outcome().await.unwrap_or_default())));
        }
        // systemd keeps a target active when somebody unmounts its part.
        for mount in state.wants.iter().filter(|unit| unit.ends_with(".mount") && state.parts.contains(unit)) {
            if systemd.load(mount).await?.state().await?.is_down() {
                return Err(Failure::State(format!("{mount}, a part of {name}, is not mounted")));
            }
        }
        match timeout_at(end, changes.next()).await {
            Ok(changed) => changed?,
            Err(_) => return Ok(()),
        }
    }
}
