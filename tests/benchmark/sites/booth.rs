//! Site failover with booth: a daemon beside each Pacemaker cluster, and an arbitrator. `boothd` is taken from `PATH`.

use std::{fs, process::Command, time::Duration};

use quorate_tests::wait_for;
use tokio::time::sleep;

use super::{
    Fault, SITES, Times, What,
    journal::now,
    node,
    pacemaker::{Clusters, succeed},
};
use crate::{run::CALM, systems::Process};

/// How long a daemon may take to answer after its start.
const START: Duration = Duration::from_secs(20);

/// Runs one round: an operator moves the ticket, and then the ticket's site is lost. `phase` is the time of the fault,
/// as a share of the interval between two renewals of the ticket.
///
/// # Errors
/// When the clusters cannot be started, or booth refuses a command.
pub(super) async fn run(times: Times, fault: Fault, phase: f64) -> Result<Vec<(What, f64)>, String> {
    let (expire, keys) = match times {
        Times::Default => (5, "acquire-after = 5\ntimeout = 500ms"),
        Times::Long => (30, "timeout = 3"),
    };
    let mut clusters = Clusters::start().await?;
    let config = start(&mut clusters, &format!("expire = {expire}\nretries = 3\n{keys}\n")).await?;
    let order = async |site, verb| succeed(client(&clusters, node(site), &[verb, "-c", &config, "-w", "shop"])).await;
    let ([first, second], journal) = (SITES, &clusters.journal);
    order(first, "grant").await?;
    journal.runs_in(first, 0.0).await;
    sleep(CALM).await;

    let moment = now();
    order(first, "revoke").await?;
    order(second, "grant").await?;
    let granted = tokio::time::Instant::now();
    let moved = journal.runs_in(second, moment).await;
    tokio::time::sleep_until(granted + Duration::from_secs(expire).mul_f64((1.0 + phase) / 2.0)).await;
    let mut values = journal.move_times(first, &moved, moment)?;

    let moment = now();
    match fault {
        Fault::Killed => clusters.lab.kill_all(node(second)),
        Fault::Cut => clusters.lab.cut_off(node(second)),
    }
    values.extend(journal.failover(fault, second, first, moment).await?);
    Ok(values)
}

/// Starts the daemons with these keys of the ticket, and waits until they answer. Returns their configuration file.
async fn start(clusters: &mut Clusters, keys: &str) -> Result<String, String> {
    let arbitrator = SITES.len() + 1;
    let [one, two, third] = [1, 2, arbitrator].map(|node| clusters.lab.address(0, node));
    let text = format!("site = {one}\nsite = {two}\narbitrator = {third}\nticket = shop\n{keys}");
    let config = clusters.journal.folder().join("booth.conf").display().to_string();
    fs::write(&config, text).map_err(|why| why.to_string())?;
    for node in 1..=arbitrator {
        let mut command = match SITES.get(node - 1) {
            Some(site) => clusters.inside(site, "setpriv")?,
            None => clusters.lab.command(node, "setpriv"),
        };
        command.args(["--pdeathsig", "KILL", "boothd", "daemon", "-S"]);
        command.args(["-c", &config, "-l", &format!("{config}.{node}")]);
        clusters.children.push(Process::start_silent(&mut command).map_err(|why| why.to_string())?);
        let list = async || succeed(client(clusters, node, &["list", "-c", &config])).await;
        wait_for("boothd to answer (that of Debian 12 hangs on Linux 6.9 and later)", START, list).await;
    }
    // Each daemon first asks the others for the state of the ticket, and accepts no command meanwhile.
    sleep(CALM * 3).await;
    Ok(config)
}

fn client(clusters: &Clusters, node: usize, args: &[&str]) -> Command {
    let mut command = clusters.lab.command(node, "timeout");
    command.args(["15", "boothd", "client"]).args(args);
    command
}
