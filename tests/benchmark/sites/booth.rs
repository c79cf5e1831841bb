//! Site failover with booth: a daemon beside each Pacemaker cluster, and an arbitrator. `boothd` is taken from `PATH`.

use std::{fs, process::Command, time::Duration};

use quorate_tests::wait_for;
use tokio::time::sleep;

use super::{
    Fault, Metric, SITES, Timing,
    journal::now,
    node,
    pacemaker::{Clusters, run_checked},
};
use crate::{run::SETTLE_TIME, systems::Process};

/// How long a daemon may take to answer after its start.
const START_TIMEOUT: Duration = Duration::from_secs(20);

/// Runs one round: an operator moves the ticket, and then the ticket's site is lost. `phase` is the time of the fault,
/// as a share of the interval between two renewals of the ticket.
///
/// # Errors
/// When the clusters cannot be started, or booth refuses a command.
pub(super) async fn run(timing: Timing, fault: Fault, phase: f64) -> Result<Vec<(Metric, f64)>, String> {
    let (expire, keys) = match timing {
        Timing::Default => (5, "acquire-after = 5\ntimeout = 500ms"),
        Timing::Long => (30, "timeout = 3"),
    };
    let mut clusters = Clusters::start().await?;
    let config = start(&mut clusters, &format!("expire = {expire}\nretries = 3\n{keys}\n")).await?;
    let booth =
        async |site, verb| run_checked(client(&clusters, node(site), &[verb, "-c", &config, "-w", "shop"])).await;
    let ([first, second], journal) = (SITES, &clusters.journal);
    booth(first, "grant").await?;
    journal.wait_for_run(first, 0.0).await;
    sleep(SETTLE_TIME).await;

    let moment = now();
    booth(first, "revoke").await?;
    booth(second, "grant").await?;
    let granted = tokio::time::Instant::now();
    let moved = journal.wait_for_run(second, moment).await;
    tokio::time::sleep_until(granted + Duration::from_secs(expire).mul_f64((1.0 + phase) / 2.0)).await;
    let mut values = journal.move_times(first, &moved, moment)?;

    let moment = now();
    match fault {
        Fault::Killed => clusters.lab.kill_all(node(second)),
        Fault::Cut => clusters.lab.cut_off(node(second)),
    }
    values.extend(journal.failover_times(fault, second, first, moment).await?);
    Ok(values)
}

/// Starts the daemons with these keys of the ticket, and waits until they answer. Returns their configuration file.
async fn start(clusters: &mut Clusters, keys: &str) -> Result<String, String> {
    let arbitrator = SITES.len() + 1;
    let [first_site, second_site, third_site] = [1, 2, arbitrator].map(|node| clusters.lab.address(0, node));
    let text = format!("site = {first_site}\nsite = {second_site}\narbitrator = {third_site}\nticket = shop\n{keys}");
    let config = clusters.journal.folder().join("booth.conf").display().to_string();
    fs::write(&config, text).map_err(|error| error.to_string())?;
    for node in 1..=arbitrator {
        let mut command = match SITES.get(node - 1) {
            Some(site) => clusters.inside(site, "setpriv")?,
            None => clusters.lab.command(node, "setpriv"),
        };
        command.args(["--pdeathsig", "KILL", "boothd", "daemon", "-S"]);
        command.args(["-c", &config, "-l", &format!("{config}.{node}")]);
        clusters.children.push(Process::start_silent(&mut command).map_err(|error| error.to_string())?);
        let list = async || run_checked(client(clusters, node, &["list", "-c", &config])).await;
        wait_for("boothd to answer (that of Debian 12 hangs on Linux 6.9 and later)", START_TIMEOUT, list).await;
    }
    // Each daemon first asks the others for the state of the ticket, and accepts no command meanwhile.
    sleep(SETTLE_TIME * 3).await;
    Ok(config)
}

fn client(clusters: &Clusters, node: usize, args: &[&str]) -> Command {
    let mut command = clusters.lab.command(node, "timeout");
    command.args(["15", "boothd", "client"]).args(args);
    command
}
