//! One run of the membership benchmark: a fresh group forms, and then suffers one fault or stays idle.

use std::time::{Duration, Instant};

use tokio::time::sleep;

use crate::{
    idle::{self, IdleCost},
    member_counts::{MemberCounts, wait_for_count},
    systems::{Group, System},
};

/// Pause between the formation of a group and the fault, so that background work settles.
pub(crate) const SETTLE_TIME: Duration = Duration::from_secs(2);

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
pub(crate) struct RunResult {
    /// Time from the start of the first member until every member saw all members.
    pub(crate) formed: Option<Duration>,
    /// Highest number of distinct member counts that any member saw during formation.
    pub(crate) distinct_sizes: usize,
    /// Time from the fault until all survivors saw one member fewer.
    pub(crate) detected: Option<Duration>,
    /// The cost while idle.
    pub(crate) idle: Option<IdleCost>,
    /// Description of a failure, if any.
    pub(crate) problem: Option<String>,
}

/// Runs a group with a fault at one member: the last member in even runs, the first in odd runs.
pub(crate) async fn with_fault(
    system: System,
    size: usize,
    fault: Fault,
    number: usize,
    result: &mut RunResult,
) -> Result<(), String> {
    let mut group = form(system, size, result).await?;
    sleep(SETTLE_TIME).await;
    let victim = if number.is_multiple_of(2) { size } else { 1 };
    result.detected = Some(inject_and_detect(system, group.as_mut(), fault, victim).await?);
    Ok(())
}

/// Runs a group without a fault, and measures its idle cost.
pub(crate) async fn without_fault(
    system: System,
    size: usize,
    window: Duration,
    result: &mut RunResult,
) -> Result<(), String> {
    let group = form(system, size, result).await?;
    sleep(2 * SETTLE_TIME).await;
    result.idle = Some(idle::measure(group.as_ref(), window).await?);
    Ok(())
}

async fn form(system: System, size: usize, result: &mut RunResult) -> Result<Box<dyn Group>, String> {
    let group = system.start(size)?;
    let formed = wait_for_count(group.member_counts(), size, group.started(), system.timeout(size)).await;
    result.distinct_sizes = group.member_counts().iter().map(MemberCounts::distinct).max().unwrap_or_default();
    let explain = |error: String| format!("did not form: {error}; the last member said: {}", group.log_tail(size));
    result.formed = Some(formed.map_err(explain)?);
    Ok(group)
}

async fn inject_and_detect(
    system: System,
    group: &mut dyn Group,
    fault: Fault,
    victim: usize,
) -> Result<Duration, String> {
    let size = group.member_counts().len();
    let mut survivors = group.member_counts().to_vec();
    survivors.remove(victim - 1);
    let start = Instant::now();
    match fault {
        Fault::Kill => group.kill(victim),
        Fault::Cut => group.cut(victim),
    }
    let detected = wait_for_count(&survivors, size - 1, start, system.timeout(size)).await;
    detected.map_err(|error| {
        let log_tail = group.log_tail(if victim == 1 { size } else { 1 });
        format!("did not notice: {error}; a survivor said: {log_tail}")
    })
}
