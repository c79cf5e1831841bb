//! One round of the site benchmark with Quorate: starts fresh sites, and ends with the loss of a site.

use std::{collections::BTreeSet, time::Duration};

use quorate::{SessionOptions, v1::LockClaim};
use quorate_tests::{Lab, id_of};
use tokio::{
    process::Command,
    time::{Instant, sleep},
};

use super::{
    Fault, Metric, ROUND_TRIP, SITES, Timing,
    agents::{ARBITRATOR, LEVEL, PORT, Sites},
    journal::now,
    node, set_round_trip,
};
use crate::{run::SETTLE_TIME, spread::Spread};

/// Round-trip time while locks are measured; long enough to dominate all other costs.
const LONG_ROUND_TRIP: Duration = Duration::from_millis(50);
/// Number of locks measured per site.
const LOCKS: usize = 20;
/// Number of round-trip measurements.
const TRIPS: usize = 5;
/// Observation time after the kill of the agent that represents a site: twice as long as the sites would wait for that
/// agent.
const OBSERVATION_TIME: Duration = Duration::from_secs(10);

/// Runs one round, and returns its results. Without `all_metrics`, measures only the loss of a site.
///
/// # Errors
/// When the sites cannot be started, or do not answer.
pub(super) async fn run(timing: Timing, fault: Fault, all_metrics: bool) -> Result<Vec<(Metric, f64)>, String> {
    let mut sites = Sites::start(timing).await?;
    sleep(SETTLE_TIME).await;
    let mut values = Vec::new();
    let [mut owner, mut other] = SITES;
    if all_metrics {
        values.extend(measure_locks(&sites).await?);
        values.extend(kill_representative(&mut sites).await?);
        values.extend(planned_move(&sites).await?);
        (owner, other) = (other, owner);
        sleep(SETTLE_TIME).await;
    }
    values.extend(lose_site(&mut sites, fault, owner, other).await?);
    Ok(values)
}

/// Measures the number of round trips per lock, as the median for each site.
async fn measure_locks(sites: &Sites) -> Result<Vec<(Metric, f64)>, String> {
    set_round_trip(sites.cluster.lab(), LONG_ROUND_TRIP);
    sleep(SETTLE_TIME).await;
    let trip = round_trip(sites.cluster.lab()).await?;
    let mut values = vec![(Metric::RoundTrip, 1e3 * trip)];
    for site in SITES {
        let client = sites.parent_client(site)?;
        let leader = client.quorum().await.map_err(|error| error.to_string())?.quorum.unwrap_or_default().holder;
        let session = client.open_session(SessionOptions::new()).await.map_err(|error| error.to_string())?;
        let mut samples = Vec::new();
        for _ in 0..LOCKS {
            let start = Instant::now();
            let claim = LockClaim { path: "benchmark".to_owned(), ..LockClaim::default() };
            session.acquire(claim).await.map_err(|error| error.to_string())?;
            samples.push(start.elapsed().as_secs_f64() / trip);
            session.release("benchmark").await.map_err(|error| error.to_string())?;
        }
        let metric = if leader == site { Metric::NearLock } else { Metric::FarLock };
        values.extend(Spread::of(samples).map(|spread| (metric, spread.median)));
        session.close().await.map_err(|error| error.to_string())?;
    }
    set_round_trip(sites.cluster.lab(), ROUND_TRIP);
    sleep(SETTLE_TIME).await;
    Ok(values)
}

/// Measures the round trip from the first site to the second, in seconds, as the time to connect.
async fn round_trip(lab: &Lab) -> Result<f64, String> {
    let script = "a=$EPOCHREALTIME; exec 3<>/dev/tcp/$0/$1; b=$EPOCHREALTIME; echo $(((${b/./} - ${a/./})))";
    let mut samples = Vec::new();
    for _ in 0..TRIPS {
        let mut command = lab.command(node(SITES[0]), "bash");
        command.args(["-c", script, &lab.address(0, node(SITES[1])), PORT]);
        let output = Command::from(command).output().await.map_err(|error| error.to_string())?;
        let micros: f64 = String::from_utf8_lossy(&output.stdout).trim().parse().map_err(|_| format!("{output:?}"))?;
        samples.push(micros / 1e6);
    }
    Spread::of(samples).map(|spread| spread.median).ok_or_else(|| "no round trip".to_owned())
}

/// Measures the kill of the agent that represents the ticket's site. The service runs under another agent.
async fn kill_representative(sites: &mut Sites) -> Result<Vec<(Metric, f64)>, String> {
    let killed = sites.representative(SITES[0]).await?;
    let other_agent = if killed == "berlin-1" { "berlin-2" } else { "berlin-1" };
    sites.cli(SITES[0]).stdout(&["service", "move", "--wait", "shop", other_agent]).await;
    sleep(SETTLE_TIME).await;
    let arbitrator = sites.parent_client(ARBITRATOR)?;
    let view = async || arbitrator.view().await.map(|response| response.view.as_ref().map(id_of));
    let before = view().await.map_err(|error| error.to_string())?.ok_or("the sites have no view")?;
    let mut views = BTreeSet::from([before]);
    let moment = now();
    sites.cluster.agent_mut(&killed).sigkill();
    let start = Instant::now();
    while start.elapsed() < OBSERVATION_TIME {
        views.extend(view().await.ok().flatten());
        sleep(Duration::from_millis(20)).await;
    }
    let elsewhere = sites.journal.since(moment).into_iter().find(|line| line.site != SITES[0]);
    if let Some(line) = elsewhere {
        return Err(format!("the ticket moved when {killed} was killed: {line:?}"));
    }
    Ok(vec![(Metric::Views, (views.len() - 1) as f64), (Metric::Pause, sites.journal.longest_pause(moment))])
}

/// Measures a move of the ticket by an operator.
async fn planned_move(sites: &Sites) -> Result<Vec<(Metric, f64)>, String> {
    let [old, new] = SITES;
    let moment = now();
    sites.cli(ARBITRATOR).stdout(&["--at", LEVEL, "service", "move", "shop", new]).await;
    let first = sites.journal.wait_for_run(new, moment).await;
    sites.journal.move_times(old, &first, moment)
}

/// Measures the loss of the site that has the ticket.
async fn lose_site(sites: &mut Sites, fault: Fault, owner: &str, other: &str) -> Result<Vec<(Metric, f64)>, String> {
    let moment = now();
    match fault {
        Fault::Killed => sites.kill(owner),
        Fault::Cut => sites.cluster.lab().cut_off(node(owner)),
    }
    sites.journal.failover_times(fault, owner, other, moment).await
}
