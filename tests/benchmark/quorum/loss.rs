//! Measures how long survivors lack quorum after one fault in a fresh cluster, compared with etcd.

use std::{
    fmt,
    time::{Duration, Instant},
};

use quorate_tests::{Cluster, Lab, MAX_WAIT, Plan, Probe, wait_for};
use rustix::process::Signal;
use tokio::time::sleep;

use crate::etcd::{Members, Readers};
use crate::run::SETTLE_TIME;

/// Members of a cluster, all of which vote.
const SIZE: usize = 5;
/// How long a member is frozen, or cut off.
const FAULT_DURATION: Duration = Duration::from_secs(3);

/// A fault and its target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Case {
    pub(super) fault: Fault,
    /// Whether the target is the leader.
    pub(super) leader: bool,
}

/// Fault of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    /// The member is killed.
    Kill,
    /// The member is killed and restarted at once.
    Restart,
    /// The member is asked to stop.
    Stop,
    /// The member is suspended for a while, and resumes.
    Freeze,
    /// The member's network is cut for a while.
    Cut,
}

/// Results of one round with Quorate, in seconds.
#[derive(Debug)]
pub(super) struct Loss {
    pub(super) case: Case,
    /// Longest time for which a survivor reported no quorum.
    pub(super) outage: f64,
    /// Longest time between two responses of a survivor that reported quorum.
    pub(super) gap: f64,
    /// Time from the fault until the last survivor reported quorum under a higher epoch.
    pub(super) renewed: f64,
}

/// Results of one round with etcd.
#[derive(Debug)]
pub(super) struct EtcdGap {
    pub(super) case: Case,
    /// The longest time, in seconds, between two linearizable reads that a survivor answered.
    pub(super) seconds: f64,
}

impl Case {
    /// Returns all cases, the leader's first.
    pub(super) fn all() -> impl Iterator<Item = Self> {
        [true, false].into_iter().flat_map(|leader| Fault::ALL.map(|fault| Self { fault, leader }))
    }

    /// Returns the cases of a quick run.
    pub(super) fn quick() -> impl Iterator<Item = Self> {
        Self::all().filter(|case| matches!(case.fault, Fault::Kill | Fault::Cut))
    }
}

impl Fault {
    const ALL: [Self; 5] = [Self::Kill, Self::Restart, Self::Stop, Self::Freeze, Self::Cut];

    /// Whether the member comes back.
    fn is_temporary(self) -> bool {
        matches!(self, Self::Restart | Self::Freeze | Self::Cut)
    }
}

/// Runs one round with Quorate.
pub(super) async fn quorate(case: Case) -> Loss {
    let mut cluster = Plan::inside(Lab::new(SIZE, 1)).with_quorum().start();
    let victim = pick_victim(&cluster, case.leader).await;
    sleep(SETTLE_TIME).await;
    let before = cluster.quorum_all().await;
    let probe = Probe::start(&cluster);
    let names: Vec<String> = cluster.agents().iter().map(|agent| agent.name().to_owned()).collect();
    wait_for_epoch_above(&probe, &names, before - 1).await;
    let survivors: Vec<String> = names.into_iter().filter(|name| *name != victim).collect();
    let number = cluster.agents().iter().position(|agent| agent.name() == victim).expect("an agent") + 1;
    probe.check();
    let start = Instant::now();
    match case.fault {
        Fault::Kill => cluster.agent_mut(&victim).sigkill(),
        Fault::Restart => {
            cluster.agent_mut(&victim).sigkill();
            cluster.agent_mut(&victim).restart();
        }
        Fault::Stop => cluster.agent(&victim).sigterm(),
        Fault::Freeze => cluster.agent(&victim).sigstop(),
        Fault::Cut => cluster.lab().cut_off(number),
    }
    let renewed = wait_for_epoch_above(&probe, &survivors, before).await.saturating_duration_since(start);
    if matches!(case.fault, Fault::Freeze | Fault::Cut) {
        sleep(FAULT_DURATION.saturating_sub(start.elapsed())).await;
        cluster.agent(&victim).sigcont();
        cluster.lab().reconnect(number);
    }
    if case.fault.is_temporary() {
        cluster.quorum_all().await;
    }
    // The round includes the effects that follow the last change.
    sleep(SETTLE_TIME).await;
    let stats = || survivors.iter().map(|name| probe.stats(name));
    let longest = |times: &mut dyn Iterator<Item = Duration>| times.max().unwrap_or_default().as_secs_f64();
    let (outage, between) =
        (longest(&mut stats().map(|stats| stats.longest_no)), longest(&mut stats().map(|stats| stats.longest_gap)));
    probe.check();
    Loss { case, outage, gap: between, renewed: renewed.as_secs_f64() }
}

/// Waits until all members vote, and picks the victim: the leader, or the last follower.
async fn pick_victim(cluster: &Cluster, leader: bool) -> String {
    cluster.quorum_all().await;
    wait_for("all to vote, and one to lead", MAX_WAIT, async || {
        let voters = cluster.agents()[0].client().voters().await.map_err(|error| error.to_string())?.voters;
        if voters.len() != SIZE || !voters.iter().any(|voter| voter.leader) {
            return Err(format!("{voters:?}"));
        }
        let chosen = voters.into_iter().rfind(|voter| voter.leader == leader);
        Ok(chosen.expect("one leads, others do not").node_name)
    })
    .await
}

/// Waits until all `names` have reported quorum under an epoch above `epoch`. Returns when the last of them first did
/// so.
async fn wait_for_epoch_above(probe: &Probe, names: &[String], epoch: u64) -> Instant {
    wait_for(format!("a yes of {names:?} above epoch {epoch}"), MAX_WAIT, async || {
        let risen =
            |name: &String| probe.stats(name).highest_epoch.filter(|(highest, _)| *highest > epoch).ok_or(name.clone());
        let all: Vec<(u64, Instant)> = names.iter().map(risen).collect::<Result<_, _>>()?;
        all.into_iter().map(|(_, at)| at).max().ok_or("nobody".to_owned())
    })
    .await
}

/// Runs one round with etcd.
///
/// # Errors
/// When etcd does not behave as expected.
pub(super) async fn etcd(case: Case) -> Result<EtcdGap, String> {
    let mut members = Members::inside(Lab::new(SIZE, 1))?;
    let all: Vec<usize> = (0..SIZE).collect();
    let leader = members.leader().await?;
    let victim = if case.leader { leader } else { (leader + 1) % SIZE };
    let survivors: Vec<usize> = all.iter().copied().filter(|member| *member != victim).collect();
    sleep(SETTLE_TIME).await;
    let term = members.wait_for_term(&all, 0).await?;
    let readers = Readers::start(&members, &survivors);
    sleep(SETTLE_TIME / 4).await;
    readers.longest_gap();
    let start = Instant::now();
    match case.fault {
        Fault::Kill => members.signal(victim, Signal::KILL),
        Fault::Restart => members.restart(victim)?,
        Fault::Stop => members.signal(victim, Signal::TERM),
        Fault::Freeze => members.signal(victim, Signal::STOP),
        Fault::Cut => members.lab().cut_off(victim + 1),
    }
    members.wait_for_term(&survivors, if case.leader { term } else { 0 }).await?;
    if matches!(case.fault, Fault::Freeze | Fault::Cut) {
        sleep(FAULT_DURATION.saturating_sub(start.elapsed())).await;
        members.signal(victim, Signal::CONT);
        members.lab().reconnect(victim + 1);
    }
    if case.fault.is_temporary() {
        members.wait_for_term(&all, 0).await?;
    }
    sleep(SETTLE_TIME).await;
    // The survivors may still have to agree on a leader again.
    members.wait_for_term(&survivors, 0).await?;
    Ok(EtcdGap { case, seconds: readers.longest_gap().as_secs_f64() })
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let target = if self.leader { "the leader" } else { "another member" };
        f.pad(&match self.fault {
            Fault::Kill => format!("kill -9 of {target}"),
            Fault::Restart => format!("kill -9 and restart of {target}"),
            Fault::Stop => format!("SIGTERM of {target}"),
            Fault::Freeze => format!("{target} is frozen for 3 s"),
            Fault::Cut => format!("{target} is cut off for 3 s"),
        })
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { case, outage, gap: between, renewed } = self;
        write!(f, "{case}: said no for {outage:.3} s, {between:.3} s between two yeses, new epoch after {renewed:.3} s")
    }
}

impl fmt::Display for EtcdGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "etcd, {}: {:.3} s between two answered reads", self.case, self.seconds)
    }
}
