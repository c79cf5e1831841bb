//! One run of the membership benchmark: a fresh group forms, and then suffers one fault or stays idle.

use std::time::{Duration, Instant};

use tokio::time::sleep;

use crate::{
    idle::{self, Idle},
    sightings::{Sightings, all_see},
    systems::{Group, System},
};

/// Pause between the formation of a group and the fault, so that background work settles.
pub(crate) const CALM: Duration = Duration::from_secs(2);

/// Fault of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The member's process is killed.
    Kill,
    /// The member's network is cut, so the member falls silent.
    Cut,
}

/// Observations of one group.
#[derive(Debug, Clone, Default)]
pub(crate) struct Seen {
    /// Time from the start of the first member until every member saw all members.
    pub(crate) formed: Option<Duration>,
    /// Highest number of distinct member counts that any member saw during formation.
    pub(crate) counts: usize,
    /// Time from the fault until all survivors saw one member fewer.
    pub(crate) noticed: Option<Duration>,
    /// The cost while idle.
    pub(crate) idle: Option<Idle>,
    /// Description of a failure, if any.
    pub(crate) problem: Option<String>,
}

/// Runs a group with a fault at one member: the last member in even runs, the first in odd runs.
pub(crate) async fn with_fault(
    system: System,
    size: usize,
    fault: Fault,
    number: usize,
    seen: &mut Seen,
) -> Result<(), String> {
    let mut group = form(system, size, seen).await?;
    sleep(CALM).await;
    let victim = if number.is_multiple_of(2) { size } else { 1 };
    seen.noticed = Some(strike(system, group.as_mut(), fault, victim).await?);
    Ok(())
}

/// Runs a group without a fault, and measures its idle cost.
pub(crate) async fn in_peace(system: System, size: usize, window: Duration, seen: &mut Seen) -> Result<(), String> {
    let group = form(system, size, seen).await?;
    sleep(2 * CALM).await;
    seen.idle = Some(idle::measure(group.as_ref(), window).await?);
    Ok(())
}

async fn form(system: System, size: usize, seen: &mut Seen) -> Result<Box<dyn Group>, String> {
    let group = system.start(size)?;
    let formed = all_see(group.sightings(), size, group.started(), system.limit(size)).await;
    seen.counts = group.sightings().iter().map(Sightings::different).max().unwrap_or_default();
    let explain = |why: String| format!("did not form: {why}; the last member said: {}", group.last_words(size));
    seen.formed = Some(formed.map_err(explain)?);
    Ok(group)
}

async fn strike(system: System, group: &mut dyn Group, fault: Fault, victim: usize) -> Result<Duration, String> {
    let size = group.sightings().len();
    let mut survivors = group.sightings().to_vec();
    survivors.remove(victim - 1);
    let start = Instant::now();
    match fault {
        Fault::Kill => group.kill(victim),
        Fault::Cut => group.cut(victim),
    }
    let noticed = all_see(&survivors, size - 1, start, system.limit(size)).await;
    noticed.map_err(|why| {
        let words = group.last_words(if victim == 1 { size } else { 1 });
        format!("did not notice: {why}; a survivor said: {words}")
    })
}
