//! Tests that quorum has no gap (Q4): whatever happens to a minority of the voters, including their leader, every other
//! node has quorum all the time. Their return disturbs no node either.
//!
//! A cluster of each size suffers one fault after the other, while a probe polls every agent and follows its stream. A
//! response may be delayed between two epochs, but must not deny quorum.
//!
//! ```sh
//! cargo test --workspace --test system net::gap::q4_three -- --nocapture
//! QUORATE_TEST_FAULT=freeze cargo test --workspace --test system net::gap::q4_three -- --nocapture
//! QUORATE_TEST_SECONDS=600 cargo test --workspace --test system net::gap:: -- --include-ignored --nocapture --test-threads 1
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
    AgentStats, Cluster, Lab, MAX_WAIT, Plan, Probe, failover::node_number, seeded, services::LONG_TIMEOUTS, wait_for,
    wait_for_frames,
};

/// Flags that let a silent node return a second after it is reachable again, however often it was silent before.
const FAST_RETURN_FLAGS: [&str; 3] = ["--damping-min=1s", "--damping-max=1s", "--redial-max=1s"];
/// Limit of the response time: more than three times what the API promises.
const MAX_RESPONSE_TIME: Duration = Duration::from_secs(3);
/// Maximum number of voters that a cluster chooses by itself.
const MAX_VOTERS: usize = 5;
/// Frames from each peer: about twice the silence after which a channel is down.
const SETTLE_FRAMES: u64 = 20;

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
struct Injection {
    fault: Fault,
    with_leader: bool,
    count: usize,
}

/// A cluster under the probe.
struct ProbedCluster {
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
fn soak_duration() -> Option<Duration> {
    let text = env::var("QUORATE_TEST_SECONDS").ok()?;
    Some(Duration::from_secs(text.parse().expect("QUORATE_TEST_SECONDS is a number")))
}

/// Returns the fault in `QUORATE_TEST_FAULT`, or else the given faults. Together the sizes cover all faults, and a
/// long run has all faults at each size.
fn faults(defaults: &[Fault]) -> Vec<Fault> {
    let Ok(name) = env::var("QUORATE_TEST_FAULT") else {
        return if soak_duration().is_some() { Fault::ALL.to_vec() } else { defaults.to_vec() };
    };
    let matching: Vec<_> = Fault::ALL.into_iter().filter(|fault| fault.to_string() == name).collect();
    assert!(
        !matching.is_empty(),
        "QUORATE_TEST_FAULT is one of {}",
        Fault::ALL.map(|fault| fault.to_string()).join(", ")
    );
    matching
}

/// Returns the number of voters of a cluster of this size, which is odd.
fn voter_count(size: usize) -> usize {
    MAX_VOTERS.min(size - 1 + size % 2)
}

impl ProbedCluster {
    async fn start(size: usize) -> Self {
        let plan = Plan::inside(Lab::new(size, 2)).with_quorum().flags(&FAST_RETURN_FLAGS);
        let is_soak = soak_duration().is_some();
        let (plan, pause) = if is_soak { (plan, 600) } else { (plan.flags(&LONG_TIMEOUTS), 2_300) };
        let cluster = plan.start_with_quorum().await;
        let poll_interval = Duration::from_millis(if is_soak { 1 } else { 20 });
        let (probe, pause) = (Probe::with_streams(poll_interval, &cluster), Duration::from_millis(pause));
        let scenario = Self { cluster, probe, pause, gaps: Vec::new() };
        scenario.wait_until_stable().await;
        scenario
    }

    /// Waits until all nodes have quorum in one view and know enough voters, all of them present. Returns the voters,
    /// the leader first.
    async fn wait_until_stable(&self) -> Vec<String> {
        self.cluster.quorum_all().await;
        let expected = voter_count(self.cluster.agents().len());
        wait_for(format!("{expected} voters, all there, and a leader"), MAX_WAIT, async || {
            let (mut voters, mut leader) = (Vec::new(), None);
            for agent in self.cluster.agents() {
                let listed = agent.client().voters().await.map_err(|reason| reason.to_string())?.voters;
                if listed.len() != expected || !listed.iter().all(|voter| voter.present) {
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
    async fn victims(&self, injection: Injection) -> Vec<String> {
        let voters = self.wait_until_stable().await;
        let all = self.cluster.agents().iter().map(|agent| agent.name().to_owned());
        let non_voters = all.filter(|name| !voters.contains(name));
        let chosen = voters.iter().skip(usize::from(!injection.with_leader)).take((voters.len() - 1) / 2);
        chosen.cloned().chain(non_voters).take(injection.count).collect()
    }

    async fn run_injection(&mut self, injection: Injection) {
        let victims = self.victims(injection).await;
        let all: Vec<String> = self.cluster.agents().iter().map(|agent| agent.name().to_owned()).collect();
        let rest: Vec<&str> =
            all.iter().map(String::as_str).filter(|name| !victims.iter().any(|victim| victim == name)).collect();
        self.probe.check();
        let injected_at = Instant::now();
        self.inject_and_repair(injection.fault, &victims, &rest).await;
        let outage = injected_at.elapsed();
        self.wait_until_stable().await;
        wait_for_frames(&self.cluster, &rest, SETTLE_FRAMES).await;
        let label = format!("{} of {}: {:7} {}", victims.len(), all.len(), injection.fault, victims.join(" "));
        let label = if injection.with_leader { format!("{label} (leader)") } else { label };
        println!("{label}: {outage:.1?}, and {:.1?} until all were back", injected_at.elapsed() - outage);
        for name in rest {
            self.check_responses(name, &label);
        }
    }

    async fn inject_and_repair(&mut self, fault: Fault, victims: &[String], rest: &[&str]) {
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
                victims.iter().for_each(|name| cluster.lab().cut_off(node_number(name)));
                cluster.quorum_of(rest).await;
                victims.iter().for_each(|name| cluster.lab().reconnect(node_number(name)));
            }
            Fault::Kill => {
                cluster.kill(victims);
                cluster.quorum_of(rest).await;
                cluster.restart(victims);
            }
            Fault::Restart => {
                cluster.kill_and_restart(victims);
            }
            Fault::Leave => {
                cluster.stop(victims).await;
                cluster.quorum_of(rest).await;
                cluster.restart(victims);
            }
        }
    }

    /// Checks the responses that an unharmed node has given meanwhile.
    fn check_responses(&mut self, name: &str, label: &str) {
        let AgentStats {
            refusals,
            first_refusal: refusal,
            failures,
            first_failure: failure,
            longest_wait: waited,
            longest_no: no,
            ..
        } = self.probe.stats(name);
        println!("    {name}: longest answer {waited:.0?}, {refusals} times no, for {no:.0?}");
        let violation = [
            refusal.map(|reason| format!("said no {refusals} times, for {no:.0?}: {reason}")),
            failure.map(|reason| format!("did not answer {failures} times: {reason}")),
            (waited > MAX_RESPONSE_TIME).then(|| format!("took {waited:.1?} to answer")),
        ];
        self.gaps.extend(violation.into_iter().flatten().map(|violation| format!("{label}: {name} {violation}")));
    }

    fn finish(self) {
        println!("{}", self.probe.check());
        assert!(self.gaps.is_empty(), "Q4:\n{}", self.gaps.join("\n"));
    }
}

/// Picks a random fault, and a random number of victims that leaves a majority.
fn random_injection(faults: &[Fault], max_victims: usize, rng: &mut Rng) -> Injection {
    Injection { fault: faults[rng.usize(..faults.len())], with_leader: rng.bool(), count: rng.usize(1..=max_victims) }
}

async fn check_no_gap(size: usize, defaults: &[Fault]) {
    let (faults, max_victims) = (faults(defaults), (size - 1) / 2);
    let mut scenario = ProbedCluster::start(size).await;
    for &fault in &faults {
        scenario.run_injection(Injection { fault, with_leader: true, count: max_victims }).await;
    }
    if let Some(seconds) = soak_duration() {
        let (_, mut rng) = seeded("random faults to a minority");
        let started = Instant::now();
        while started.elapsed() < seconds {
            scenario.run_injection(random_injection(&faults, max_victims, &mut rng)).await;
        }
    }
    scenario.finish();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn q4_three_nodes_keep_quorum() {
    check_no_gap(3, &Fault::ALL).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn q4_four_nodes_keep_quorum() {
    check_no_gap(4, &[Fault::Freeze, Fault::Leave]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn q4_five_nodes_keep_quorum() {
    check_no_gap(5, &[Fault::Cut, Fault::Restart, Fault::Kill]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn q4_nine_nodes_keep_quorum() {
    check_no_gap(9, &[Fault::Freeze, Fault::Kill]).await;
}
