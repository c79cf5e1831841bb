//! Stops or kills a systemd unit and the units that are its parts.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::{
    cgroup,
    failure::Failure,
    systemd::{Systemd, Unit},
};

/// Interval between two checks whether a unit has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Time in which a kill by systemd must have had its effect.
const KILL_TIMEOUT: Duration = Duration::from_secs(1);

/// Stops a unit, and waits until nothing of it and its parts is left.
pub(crate) async fn stop(systemd: &Systemd, name: &str) -> Result<(), Failure> {
    let unit = systemd.load(name).await?;
    if !unit.state().await?.is_down() {
        systemd.subscribe().await?;
        let mut jobs = systemd.jobs().await?;
        let job = unit.stop().await?;
        jobs.wait_for(systemd, &job).await?;
        let state = unit.state().await?;
        if !state.is_down() {
            return Err(Failure::UnexpectedState(format!(
                "{name} was stopped, and is {} ({})",
                state.active, state.sub
            )));
        }
    }
    for name in systemd.with_parts(name).await? {
        await_end(systemd, &name).await?;
    }
    Ok(())
}

/// Waits for the end of a unit. Stops it only if systemd is not doing so, since systemd knows the order.
async fn await_end(systemd: &Systemd, name: &str) -> Result<(), Failure> {
    let (unit, mut stop_requested) = (systemd.load(name).await?, false);
    loop {
        let state = unit.state().await?;
        if state.is_down() {
            // Depending on its `KillMode`, the unit may leave processes behind.
            if !cgroup::is_populated(&state.id) {
                return Ok(());
            }
            cgroup::kill(&state.id);
        } else if state.active == "activating" || state.is_up() && !state.queued {
            if std::mem::replace(&mut stop_requested, true) && !state.queued {
                return Err(Failure::UnexpectedState(format!(
                    "{name} was stopped, and is {} ({})",
                    state.active, state.sub
                )));
            }
            unit.stop().await?;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Stops a unit, and checks that the stop commands have done their work.
pub(crate) async fn release(name: &str) -> Result<(), Failure> {
    let systemd = Systemd::connect().await?;
    // systemd runs no `ExecStop=` for a unit whose start it interrupts.
    for name in systemd.with_parts(name).await? {
        let unit = systemd.load(&name).await?;
        if unit.state().await?.has_lost_its_file() {
            return Err(Failure::UnexpectedState(format!(
                "the file of {name} is gone, and with it the stop command: restore it"
            )));
        }
        if !unit.state().await?.is_down() {
            refuse_lazy_unmount(&unit, &name).await?;
        }
        let is_starting = async || Ok::<_, Failure>(unit.state().await?.active == "activating");
        while is_starting().await? && unit.outcome().await?.remains_active {
            sleep(POLL_INTERVAL).await;
        }
    }
    stop(&systemd, name).await?;
    check_remains(&systemd, &systemd.with_parts(name).await?).await
}

/// Fails for a mount whose stop succeeds while the file system is in use.
pub(crate) async fn refuse_lazy_unmount(unit: &Unit<'_>, name: &str) -> Result<(), Failure> {
    if name.ends_with(".mount") && unit.outcome().await?.unmounts_lazily {
        return Err(Failure::UnmetCondition(format!(
            "{name} has LazyUnmount=yes, so its stop proves nothing: remove that"
        )));
    }
    Ok(())
}

/// Fails if one of these units may have left something other than a process.
pub(crate) async fn check_remains(systemd: &Systemd, names: &[String]) -> Result<(), Failure> {
    for name in names {
        if systemd.load(name).await?.is_suspect().await? {
            return Err(Failure::UnexpectedState(format!(
                "the stop command of {name} has failed or has not run; release it by hand, then `systemctl reset-failed`"
            )));
        }
    }
    Ok(())
}

/// Kills the services among a unit and its parts whose work consists of processes, and releases the others. If systemd
/// does not answer, kills the unit's control group.
pub(crate) async fn release_or_kill(name: &str) -> Result<(), Failure> {
    let kill_daemons = async {
        let systemd = Systemd::connect().await?;
        for name in systemd.with_parts(name).await? {
            // Another kind of unit may wait for a service that is not killed yet.
            let unit = systemd.load(&name).await?;
            if name.ends_with(".service")
                && !unit.outcome().await?.is_oneshot
                && !unit.state().await?.has_lost_its_file()
            {
                kill_before_cleanup(&systemd, &name).await?;
            }
        }
        Ok::<_, Failure>(())
    };
    kill_daemons.await.inspect_err(|_| cgroup::kill(&cgroup::primary_name(name)))?;
    release(name).await
}

/// Kills all processes of a unit and its parts, first without the bus.
pub(crate) async fn kill(name: &str) -> Result<(), Failure> {
    cgroup::kill(&cgroup::primary_name(name));
    let systemd = Systemd::connect().await?;
    for name in systemd.with_parts(name).await? {
        kill_unit(&systemd, &name).await?;
    }
    Ok(())
}

/// Kills the processes of a unit until none is left. A job that stops it keeps systemd from starting it again.
async fn kill_unit(systemd: &Systemd, name: &str) -> Result<(), Failure> {
    let unit = systemd.load(name).await?;
    loop {
        let state = unit.state().await?;
        if state.is_down() && !cgroup::is_populated(&state.id) {
            return Ok(());
        }
        unit.stop().await?;
        unit.kill().await;
        cgroup::kill(&state.id);
        sleep(POLL_INTERVAL).await;
    }
}

/// Kills the processes of a unit, and lets its `ExecStopPost=` finish. systemd cannot start that while it sends the signals itself.
async fn kill_before_cleanup(systemd: &Systemd, name: &str) -> Result<(), Failure> {
    let (unit, mut killed_at) = (systemd.load(name).await?, None::<Instant>);
    loop {
        let state = unit.state().await?;
        if state.is_down() {
            break;
        } else if state.sub == "stop-post" {
            killed_at = Some(Instant::now());
        } else if let Some(time) = killed_at {
            if time.elapsed() > KILL_TIMEOUT {
                break;
            }
        } else {
            unit.stop().await?;
            unit.kill().await;
            killed_at = Some(Instant::now());
        }
        sleep(POLL_INTERVAL).await;
    }
    kill_unit(systemd, name).await
}
