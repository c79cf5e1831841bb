//! Randomized test: machines return to a cluster of five, one after the other, in every state that operators produce.
//! The other nodes never notice (U5).

use std::{
    fs,
    path::{Path, PathBuf},
};

use fastrand::Rng;
use quorate_tests::{Cluster, MAX_WAIT, Plan, Probe, seeded, services::LONG_TIMEOUTS, wait_for, wrong_clock};

use super::copy;

/// Environment variable that overrides the number of returns.
const RETURNS_VARIABLE: &str = "QUORATE_RETURNS";
const DAY: i64 = 24 * 3600;
const NODES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];
/// Essential files of a data folder.
const FILES: [&str; 2] = ["identity.quorate", "database.redb"];

/// State in which a machine returns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ReturnState {
    /// Its folder as it was.
    Same,
    /// A copy of its folder that is some starts old.
    Restored,
    /// The folder of another node of the cluster.
    Swapped,
    /// The folder of a node with the same name, from another cluster with the same name.
    Foreign,
    /// Half of its folder.
    MissingFile,
    /// Its folder, with a damaged file.
    Damaged,
    /// Nothing.
    Empty,
    /// Nothing, and a clock that is off by an hour, a day or a year.
    WrongClock,
    /// Its folder, while another machine runs on a copy of it.
    Cloned,
}

const ALL_STATES: [ReturnState; 9] = [
    ReturnState::Same,
    ReturnState::Restored,
    ReturnState::Swapped,
    ReturnState::Foreign,
    ReturnState::MissingFile,
    ReturnState::Damaged,
    ReturnState::Empty,
    ReturnState::WrongClock,
    ReturnState::Cloned,
];

/// The machines, and the stored data that they return with.
struct Machines {
    cluster: Cluster,
    /// Another cluster of the same name, which has ended.
    foreign: Cluster,
    rng: Rng,
}

#[tokio::test]
async fn u5_random_returns_disturb_nobody() {
    let count = std::env::var(RETURNS_VARIABLE).map_or(ALL_STATES.len(), |count| count.parse().expect("a number"));
    let (_, rng) = seeded("returns");
    let mut machines = Machines::new(rng).await;
    let mut states = ALL_STATES;
    for number in 0..count {
        if number % states.len() == 0 {
            machines.rng.shuffle(&mut states);
        }
        let (name, state) = (format!("n{}", machines.rng.usize(1..=NODES.len())), states[number % states.len()]);
        println!("{}. {name}: {state:?}", number + 1);
        let probe = Probe::start(&machines.cluster);
        machines.fail_and_return(&name, state).await;
        probe.assert_no_gap(&machines.cluster.others(&name));
    }
}

impl Machines {
    async fn new(rng: Rng) -> Self {
        let plan = || Plan::new(NODES.len()).with_quorum().flags(&LONG_TIMEOUTS).flags(&["--damping-min", "1s"]);
        let mut foreign = plan().start_with_quorum().await;
        foreign.kill(&NODES);
        let mut plan = plan();
        plan.specs().iter_mut().for_each(|spec| spec.cluster.clone_from(&foreign.agent("n1").spec().cluster));
        let cluster = plan.start_with_quorum().await;
        for agent in cluster.agents() {
            super::copy_running(agent, &old_copy_path(&agent.spec().data));
        }
        Self { cluster, foreign, rng }
    }

    /// Lets a machine fail and return, and waits until it votes again.
    async fn fail_and_return(&mut self, name: &str, state: ReturnState) {
        let data = self.cluster.agent(name).spec().data.clone();
        if state == ReturnState::Cloned {
            let mut clone = self.cluster.add("clone", |spec| {
                name.clone_into(&mut spec.name);
                spec.launcher.clear();
                copy(&data, &spec.data);
            });
            clone.wait_for_log(&["WARN", "refused by a peer", "NameTaken"]).await;
            clone.sigkill();
            fs::remove_dir_all(&clone.spec().data).unwrap();
            fs::remove_file(&clone.spec().log).unwrap();
        } else {
            self.cluster.agent_mut(name).sigkill();
            self.cluster.agent_mut(name).spec_mut().launcher.clear();
            self.prepare(name, &data, state);
            self.cluster.agent_mut(name).restart();
            self.follow_advice(name, &data, state).await;
        }
        self.cluster.quorum_all().await;
        self.cluster.wait_for_all_voters(name).await;
    }

    fn prepare(&mut self, name: &str, data: &Path, state: ReturnState) {
        let file = data.join(FILES[self.rng.usize(..FILES.len())]);
        match state {
            ReturnState::Same | ReturnState::Cloned => {}
            ReturnState::Restored => replace(data, &old_copy_path(data)),
            ReturnState::Swapped => {
                let other = NODES.into_iter().find(|other| *other != name).unwrap();
                replace(data, &self.cluster.agent(other).spec().data.clone());
            }
            ReturnState::Foreign => replace(data, &self.foreign.agent(name).spec().data),
            ReturnState::MissingFile => fs::remove_file(file).unwrap(),
            ReturnState::Damaged => {
                let mut bytes = fs::read(&file).unwrap();
                let from = self.rng.usize(..bytes.len() / 2);
                bytes[from..].fill(self.rng.u8(..));
                fs::write(file, bytes).unwrap();
            }
            ReturnState::Empty => fs::remove_dir_all(data).unwrap(),
            ReturnState::WrongClock => {
                fs::remove_dir_all(data).unwrap();
                let offset = [-3600, 3600, -DAY, DAY, -365 * DAY, 365 * DAY][self.rng.usize(..6)];
                wrong_clock(self.cluster.agent_mut(name).spec_mut(), offset);
            }
        }
    }

    /// Acts as the operator: follows the one-line advice for a problem that the agent cannot repair itself.
    async fn follow_advice(&mut self, name: &str, data: &Path, state: ReturnState) {
        let agent = self.cluster.agent_mut(name);
        match state {
            ReturnState::Swapped => {
                assert_eq!(agent.exit().await.code(), Some(3), "{}", agent.log());
                assert!(agent.log().lines().last().unwrap().contains("belongs to node"), "{}", agent.log());
            }
            ReturnState::Foreign => {
                wait_for("the problem to be told", MAX_WAIT, async || {
                    let problems =
                        agent.client().agent().await.map_err(|error| error.to_string())?.agent.unwrap().problems;
                    let is_reported = problems.iter().any(|problem| problem.subject == "refused");
                    if is_reported { Ok(()) } else { Err(format!("{problems:?}")) }
                })
                .await;
                agent.sigkill();
            }
            _ => return,
        }
        fs::remove_dir_all(data).unwrap();
        agent.restart();
    }
}

fn old_copy_path(data: &Path) -> PathBuf {
    data.with_extension("old")
}

fn replace(data: &Path, source: &Path) {
    fs::remove_dir_all(data).unwrap();
    copy(source, data);
}
