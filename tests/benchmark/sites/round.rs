//! One round of the site benchmark with Quorate: starts fresh sites, and ends with the loss of a site.

use std::{collections::BTreeSet, time::Duration};

use quorate::{SessionOptions, v1::LockClaim};
use quorate_tests::{Lab, id_of};
use tokio::{
    process::Command,
    time::{Instant, sleep},
};

use super::{
    Fault, ROUND_TRIP, SITES, Times, What,
    agents::{ARBITRATOR, LEVEL, PORT, Sites},
    delay,
    journal::now,
    node,
};
use crate::{run::CALM, spread::Spread};

/// Round-trip time while locks are measured; long enough to dominate all other costs.
const LONG_TRIP: Duration = Duration::from_millis(50);
/// Number of locks measured per site.
const LOCKS: usize = 20;
/// Number of round-trip measurements.
const TRIPS: usize = 5;
/// Observation time after the kill of the agent that represents a site: twice as long as the sites would wait for that
/// agent.
const WATCHED: Duration = Duration::from_secs(10);

/// Runs one round, and returns its results. Without `whole`, measures only the loss of a site.
///
/// # Errors
/// When the sites cannot be started, or do not answer.
pub(super) async fn run(times: Times, fault: Fault, whole: bool) -> Result<Vec<(What, f64)>, String> {
    let mut sites = Sites::start(times).await?;
    sleep(CALM).await;
    let mut values = Vec::new();
    let [mut owner, mut other] = SITES;
    if whole {
        values.extend(locks(&sites).await?);
        values.extend(representative(&mut sites).await?);
        values.extend(planned(&sites).await?);
        (owner, other) = (other, owner);
        sleep(CALM).await;
    }
    values.extend(loss(&mut sites, fault, owner, other).await?);
    Ok(values)
}

/// Measures the number of round trips per lock, as the median for each site.
async fn locks(sites: &Sites) -> Result<Vec<(What, f64)>, String> {
    delay(sites.cluster.lab(), LONG_TRIP);
    sleep(CALM).await;
    let trip = round_trip(sites.cluster.lab()).await?;
    let mut values = vec![(What::Trip, 1e3 * trip)];
    for site in SITES {
        let client = sites.above(site)?;
        let leader = client.quorum().await.map_err(|why| why.to_string())?.quorum.unwrap_or_default().holder;
        let session = client.open_session(SessionOptions::new()).await.map_err(|why| why.to_string())?;
        let mut taken = Vec::new();
        for _ in 0..LOCKS {
            let start = Instant::now();
            let claim = LockClaim { path: "benchmark".to_owned(), ..LockClaim::default() };
            session.acquire(claim).await.map_err(|why| why.to_string())?;
            taken.push(start.elapsed().as_secs_f64() / trip);
            session.release("benchmark").await.map_err(|why| why.to_string())?;
        }
        let what = if leader == site { What::NearLock } else { What::FarLock };
        values.extend(Spread::of(taken).map(|spread| (what, spread.median)));
        session.close().await.map_err(|why| why.to_string())?;
    }
    delay(sites.cluster.lab(), ROUND_TRIP);
    sleep(CALM).await;
    Ok(values)
}

/// Measures the round trip from the first site to the second, in seconds, as the time to connect.
async fn round_trip(lab: &Lab) -> Result<f64, String> {
    let script = "a=$EPOCHREALTIME; exec 3<>/dev/tcp/$0/$1; b=$EPOCHREALTIME; echo $(((${b/./} - ${a/./})))";
    let mut taken = Vec::new();
    for _ in 0..TRIPS {
        let mut command = lab.command(node(SITES[0]), "bash");
        command.args(["-c", script, &lab.address(0, node(SITES[1])), PORT]);
        let output = Command::from(command).output().await.map_err(|why| why.to_string())?;
        let micros: f64 = String::from_utf8_lossy(&output.stdout).trim().parse().map_err(|_| format!("{output:?}"))?;
        taken.push(micros / 1e6);
    }
    Spread::of(taken).map(|spread| spread.median).ok_or_else(|| "no round trip".to_owned())
}

/// Measures the kill of the agent that represents the ticket's site. The service runs under another agent.
async fn representative(sites: &mut Sites) -> Result<Vec<(What, f64)>, String> {
    let killed = sites.representative(SITES[0]).await?;
    let beside = if killed == "berlin-1" { "berlin-2" } else { "berlin-1" };
    sites.cli(SITES[0]).stdout(&["service", "move", "--wait", "shop", beside]).await;
    sleep(CALM).await;
    let witness = sites.above(ARBITRATOR)?;
    let view = async || witness.view().await.map(|answer| answer.view.as_ref().map(id_of));
    let before = view().await.map_err(|why| why.to_string())?.ok_or("the sites have no view")?;
    let mut views = BTreeSet::from([before]);
    let moment = now();
    sites.cluster.agent_mut(&killed).kill_dash_nine();
    let start = Instant::now();
    while start.elapsed() < WATCHED {
        views.extend(view().await.ok().flatten());
        sleep(Duration::from_millis(20)).await;
    }
    let elsewhere = sites.journal.since(moment).into_iter().find(|line| line.site != SITES[0]);
    if let Some(line) = elsewhere {
        return Err(format!("the ticket moved when {killed} was killed: {line:?}"));
    }
    Ok(vec![(What::Views, (views.len() - 1) as f64), (What::Pause, sites.journal.longest_pause(moment))])
}

/// Measures a move of the ticket by an operator.
async fn planned(sites: &Sites) -> Result<Vec<(What, f64)>, String> {
    let [old, new] = SITES;
    let moment = now();
    sites.cli(ARBITRATOR).stdout(&["--at", LEVEL, "service", "move", "shop", new]).await;
    let first = sites.journal.runs_in(new, moment).await;
    sites.journal.move_times(old, &first, moment)
}

/// Measures the loss of the site that has the ticket.
async fn loss(sites: &mut Sites, fault: Fault, owner: &str, other: &str) -> Result<Vec<(What, f64)>, String> {
    let moment = now();
    match fault {
        Fault::Killed => sites.kill(owner),
        Fault::Cut => sites.cluster.lab().cut_off(node(owner)),
    }
    sites.journal.failover(fault, owner, other, moment).await
}
