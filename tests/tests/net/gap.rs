//! Tests that quorum has no gap (Q4): whatever happens to a minority of the voters, including their leader, every other
//! node has quorum all the time. Their return disturbs no node either.
//!
//! A cluster of each size suffers one fault after the other, while a probe polls every agent and follows its stream. A
//! response may be delayed between two epochs, but must not deny quorum.
//!
//! ```sh
//! cargo test --workspace --test net gap::q4_three -- --nocapture
//! QUORATE_TEST_FAULT=freeze cargo test --workspace --test net gap::q4_three -- --nocapture
//! QUORATE_TEST_SECONDS=600 cargo test --workspace --test net gap:: -- --include-ignored --nocapture --test-threads 1
//! ```
//!
//! The last command continues with random faults, polls a millisecond after each response, and leaves all timers on
//! their defaults. It needs an otherwise idle machine.

use std::{
    env, fmt,
    time::{Duration, Instant},
};

use fastrand::Rng;
use quorate_tests::{
    Cluster, LIMIT, Lab, Plan, Probe, Told, exchange, failover::number, seeded, services::PATIENT, wait_for,
};

/// Flags that let a silent node return a second after it is reachable again, however often it was silent before.
const QUICK_RETURN: [&str; 3] = ["--damping-min=1s", "--damping-max=1s", "--redial-max=1s"];
/// Limit of the response time: more than three times what the API promises.
const LONGEST_ANSWER: Duration = Duration::from_secs(3);
/// Maximum number of voters that a cluster chooses by itself.
const MOST_VOTERS: usize = 5;
/// Frames from each peer: about twice the silence after which a channel is down.
const A_WHILE: u64 = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    /// The agent is frozen for longer than a lease lasts, and resumes before it is missed.
    Pause,
    /// The agent is frozen until the others have a view without it.
    Freeze,
    /// All the node's cables are pulled until the others have a view without it.
    Cut,
    /// The agent is killed, and restarted when the others have a view without it.
    Kill,
    /// The agent is killed and started again at once.
    Restart,
    /// The agent leaves the cluster, and is restarted when the others have a view without it.
    Leave,
}

/// One fault that hits `count` nodes at once.
#[derive(Debug, Clone, Copy)]
struct Blow {
    fault: Fault,
    with_leader: bool,
    count: usize,
}

/// A cluster under the probe.
struct Trial {
    cluster: Cluster,
    probe: Probe,
    pause: Duration,
    /// Missing and wrong responses.
    gaps: Vec<String>,
}

impl Fault {
    const ALL: [Self; 6] = [Self::Pause, Self::Freeze, Self::Cut, Self::Kill, Self::Restart, Self::Leave];
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{self:?}").to_lowercase())
    }
}

/// Returns the duration in `QUORATE_TEST_SECONDS`, if set.
fn seconds() -> Option<Duration> {
    let given = env::var("QUORATE_TEST_SECONDS").ok()?;
    Some(Duration::from_secs(given.parse().expect("QUORATE_TEST_SECONDS is a number")))
}

/// Returns the fault in `QUORATE_TEST_FAULT`, or else the given faults. Together the sizes cover all faults, and a
/// long run has all faults at each size.
fn faults(some: &[Fault]) -> Vec<Fault> {
    let Ok(asked) = env::var("QUORATE_TEST_FAULT") else {
        return if seconds().is_some() { Fault::ALL.to_vec() } else { some.to_vec() };
    };
    let found: Vec<_> = Fault::ALL.into_iter().filter(|fault| fault.to_string() == asked).collect();
    assert!(!found.is_empty(), "QUORATE_TEST_FAULT is one of {}", Fault::ALL.map(|fault| fault.to_string()).join(", "));
    found
}

/// Returns the number of voters of a cluster of this size, which is odd.
fn voters_of(size: usize) -> usize {
    MOST_VOTERS.min(size - 1 + size % 2)
}

impl Trial {
    async fn of(size: usize) -> Self {
        let plan = Plan::inside(Lab::new(size, 2)).quorate().flags(&QUICK_RETURN);
        let long = seconds().is_some();
        let (plan, pause) = if long { (plan, 600) } else { (plan.flags(&PATIENT), 2_300) };
        let cluster = plan.start();
        cluster.quorum_all().await;
        let between = Duration::from_millis(if long { 1 } else { 20 });
        let (probe, pause) = (Probe::with_streams(between, &cluster), Duration::from_millis(pause));
        let trial = Self { cluster, probe, pause, gaps: Vec::new() };
        trial.settled().await;
        trial
    }

    /// Waits until all nodes have quorum in one view and know enough voters, all of them present. Returns the voters,
    /// the leader first.
    async fn settled(&self) -> Vec<String> {
        self.cluster.quorum_all().await;
        let wanted = voters_of(self.cluster.agents().len());
        wait_for(format!("{wanted} voters, all there, and a leader"), LIMIT, async || {
            let (mut voters, mut leader) = (Vec::new(), None);
            for agent in self.cluster.agents() {
                let listed = agent.client().voters().await.map_err(|why| why.to_string())?.voters;
                if listed.len() != wanted || !listed.iter().all(|voter| voter.present) {
                    return Err(format!("{} knows {listed:?}", agent.name()));
                }
                // The leader itself is the first to know.
                leader = leader.or(listed.iter().position(|voter| voter.leader && voter.node_name == agent.name()));
                voters = listed.into_iter().map(|voter| voter.node_name).collect();
            }
            voters.swap(0, leader.ok_or("nobody says that it leads")?);
            Ok::<_, String>(voters)
        })
        .await
    }

    /// Picks the victims: voters first, then other nodes. The rest keeps a majority of the voters and of the nodes.
    async fn victims(&self, blow: Blow) -> Vec<String> {
        let voters = self.settled().await;
        let all = self.cluster.agents().iter().map(|agent| agent.name().to_owned());
        let non_voters = all.filter(|name| !voters.contains(name));
        let chosen = voters.iter().skip(usize::from(!blow.with_leader)).take((voters.len() - 1) / 2);
        chosen.cloned().chain(non_voters).take(blow.count).collect()
    }

    async fn suffer(&mut self, blow: Blow) {
        let victims = self.victims(blow).await;
        let all: Vec<String> = self.cluster.agents().iter().map(|agent| agent.name().to_owned()).collect();
        let rest: Vec<&str> =
            all.iter().map(String::as_str).filter(|name| !victims.iter().any(|one| one == name)).collect();
        self.probe.check();
        let struck = Instant::now();
        self.strike(blow.fault, &victims, &rest).await;
        let without = struck.elapsed();
        self.settled().await;
        exchange(&self.cluster, &rest, A_WHILE).await;
        let who = format!("{} of {}: {:7} {}", victims.len(), all.len(), blow.fault, victims.join(" "));
        let who = if blow.with_leader { format!("{who} (leader)") } else { who };
        println!("{who}: {without:.1?}, and {:.1?} until all were back", struck.elapsed() - without);
        for name in rest {
            self.judge(name, &who);
        }
    }

    async fn strike(&mut self, fault: Fault, victims: &[String], rest: &[&str]) {
        let cluster = &mut self.cluster;
        match fault {
            Fault::Pause => {
                victims.iter().for_each(|name| cluster.agent(name).sigstop());
                // This sleep is the pause under test.
                tokio::time::sleep(self.pause).await;
                victims.iter().for_each(|name| cluster.agent(name).sigcont());
            }
            Fault::Freeze => {
                victims.iter().for_each(|name| cluster.agent(name).sigstop());
                cluster.quorum_of(rest).await;
                victims.iter().for_each(|name| cluster.agent(name).sigcont());
            }
            Fault::Cut => {
                victims.iter().for_each(|name| cluster.lab().cut_off(number(name)));
                cluster.quorum_of(rest).await;
                victims.iter().for_each(|name| cluster.lab().reconnect(number(name)));
            }
            Fault::Kill => {
                victims.iter().for_each(|name| cluster.agent_mut(name).kill_dash_nine());
                cluster.quorum_of(rest).await;
                victims.iter().for_each(|name| cluster.agent_mut(name).restart());
            }
            Fault::Restart => {
                victims.iter().for_each(|name| cluster.agent_mut(name).kill_dash_nine());
                victims.iter().for_each(|name| cluster.agent_mut(name).restart());
            }
            Fault::Leave => {
                victims.iter().for_each(|name| cluster.agent(name).sigterm());
                for name in victims {
                    assert!(cluster.agent_mut(name).exit().await.success(), "{name} leaves");
                }
                cluster.quorum_of(rest).await;
                victims.iter().for_each(|name| cluster.agent_mut(name).restart());
            }
        }
    }

    /// Checks the responses that an unharmed node has given meanwhile.
    fn judge(&mut self, name: &str, who: &str) {
        let Told { refusals, refusal, failures, failure, waited, no, .. } = self.probe.told(name);
        println!("    {name}: longest answer {waited:.0?}, {refusals} times no, for {no:.0?}");
        let wrong = [
            refusal.map(|why| format!("said no {refusals} times, for {no:.0?}: {why}")),
            failure.map(|why| format!("did not answer {failures} times: {why}")),
            (waited > LONGEST_ANSWER).then(|| format!("took {waited:.1?} to answer")),
        ];
        self.gaps.extend(wrong.into_iter().flatten().map(|wrong| format!("{who}: {name} {wrong}")));
    }

    fn end(self) {
        println!("{}", self.probe.check());
        assert!(self.gaps.is_empty(), "Q4:\n{}", self.gaps.join("\n"));
    }
}

/// Picks a random fault, and a random number of victims that leaves a majority.
fn any(faults: &[Fault], most: usize, chance: &mut Rng) -> Blow {
    Blow { fault: faults[chance.usize(..faults.len())], with_leader: chance.bool(), count: chance.usize(1..=most) }
}

async fn no_gap(size: usize, some: &[Fault]) {
    let (faults, most) = (faults(some), (size - 1) / 2);
    let mut trial = Trial::of(size).await;
    for &fault in &faults {
        trial.suffer(Blow { fault, with_leader: true, count: most }).await;
    }
    if let Some(seconds) = seconds() {
        let (_, mut chance) = seeded("random faults to a minority");
        let begin = Instant::now();
        while begin.elapsed() < seconds {
            trial.suffer(any(&faults, most, &mut chance)).await;
        }
    }
    trial.end();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn q4_three() {
    no_gap(3, &Fault::ALL).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn q4_four() {
    no_gap(4, &[Fault::Freeze, Fault::Leave]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn q4_five() {
    no_gap(5, &[Fault::Cut, Fault::Restart, Fault::Kill]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn q4_nine() {
    no_gap(9, &[Fault::Freeze, Fault::Kill]).await;
}
