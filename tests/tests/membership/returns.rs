//! Randomized test: machines return to a cluster of five, one after the other, in every state that operators produce.
//! The other nodes never notice (U5).

use std::{
    fs,
    path::{Path, PathBuf},
};

use fastrand::Rng;
use quorate_tests::{Cluster, LIMIT, Plan, Probe, seeded, services::PATIENT, wait_for, wrong_clock};

use super::{copy, wait_for_all_voters};

/// Environment variable that overrides the number of returns.
const RETURNS: &str = "QUORATE_RETURNS";
const DAY: i64 = 24 * 3600;
const NODES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];
/// Essential files of a data folder.
const FILES: [&str; 2] = ["identity.quorate", "database.redb"];

/// State in which a machine returns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum With {
    /// Its folder as it was.
    Same,
    /// A copy of its folder that is some starts old.
    Restored,
    /// The folder of another node of the cluster.
    Swapped,
    /// The folder of a node with the same name, from another cluster with the same name.
    Foreign,
    /// Half of its folder.
    Half,
    /// Its folder, with a damaged file.
    Damaged,
    /// Nothing.
    Nothing,
    /// Nothing, and a clock that is off by an hour, a day or a year.
    WrongClock,
    /// Its folder, while another machine runs on a copy of it.
    Cloned,
}

const ALL: [With; 9] = [
    With::Same,
    With::Restored,
    With::Swapped,
    With::Foreign,
    With::Half,
    With::Damaged,
    With::Nothing,
    With::WrongClock,
    With::Cloned,
];

/// The machines, and the stored data that they return with.
struct Machines {
    cluster: Cluster,
    /// Another cluster of the same name, which has ended.
    foreign: Cluster,
    chance: Rng,
}

#[tokio::test]
async fn u5_random_returns_disturb_nobody() {
    let count = std::env::var(RETURNS).map_or(ALL.len(), |count| count.parse().expect("a number"));
    let (_, chance) = seeded("returns");
    let mut machines = Machines::new(chance).await;
    let mut all = ALL;
    for number in 0..count {
        if number % all.len() == 0 {
            machines.chance.shuffle(&mut all);
        }
        let (name, with) = (format!("n{}", machines.chance.usize(1..=NODES.len())), all[number % all.len()]);
        println!("{}. {name}: {with:?}", number + 1);
        let probe = Probe::start(&machines.cluster);
        machines.bring_back(&name, with).await;
        probe.without_a_gap(&machines.cluster.others(&name));
    }
}

impl Machines {
    async fn new(chance: Rng) -> Self {
        let plan = || Plan::new(NODES.len()).quorate().flags(&PATIENT).flags(&["--damping-min", "1s"]);
        let mut foreign = plan().start();
        foreign.quorum_all().await;
        NODES.into_iter().for_each(|name| foreign.agent_mut(name).kill_dash_nine());
        let mut plan = plan();
        plan.specs().iter_mut().for_each(|spec| spec.cluster.clone_from(&foreign.agent("n1").spec().cluster));
        let cluster = plan.start();
        cluster.quorum_all().await;
        for agent in cluster.agents() {
            copy(&agent.spec().data, &old(&agent.spec().data));
        }
        Self { cluster, foreign, chance }
    }

    /// Lets a machine fail and return, and waits until it votes again.
    async fn bring_back(&mut self, name: &str, with: With) {
        let data = self.cluster.agent(name).spec().data.clone();
        if with == With::Cloned {
            let mut clone = self.cluster.add("clone", |spec| {
                name.clone_into(&mut spec.name);
                spec.launcher.clear();
                copy(&data, &spec.data);
            });
            clone.logged(&["WARN", "refused by a peer", "NameTaken"]).await;
            clone.kill_dash_nine();
            fs::remove_dir_all(&clone.spec().data).unwrap();
            fs::remove_file(&clone.spec().log).unwrap();
        } else {
            self.cluster.agent_mut(name).kill_dash_nine();
            self.cluster.agent_mut(name).spec_mut().launcher.clear();
            self.prepare(name, &data, with);
            self.cluster.agent_mut(name).restart();
            self.help(name, &data, with).await;
        }
        self.cluster.quorum_all().await;
        wait_for_all_voters(&self.cluster, name).await;
    }

    fn prepare(&mut self, name: &str, data: &Path, with: With) {
        let a_file = data.join(FILES[self.chance.usize(..FILES.len())]);
        match with {
            With::Same | With::Cloned => {}
            With::Restored => replace(data, &old(data)),
            With::Swapped => {
                let other = NODES.into_iter().find(|other| *other != name).unwrap();
                replace(data, &self.cluster.agent(other).spec().data.clone());
            }
            With::Foreign => replace(data, &self.foreign.agent(name).spec().data),
            With::Half => fs::remove_file(a_file).unwrap(),
            With::Damaged => {
                let mut bytes = fs::read(&a_file).unwrap();
                let from = self.chance.usize(..bytes.len() / 2);
                bytes[from..].fill(self.chance.u8(..));
                fs::write(a_file, bytes).unwrap();
            }
            With::Nothing => fs::remove_dir_all(data).unwrap(),
            With::WrongClock => {
                fs::remove_dir_all(data).unwrap();
                let off = [-3600, 3600, -DAY, DAY, -365 * DAY, 365 * DAY][self.chance.usize(..6)];
                wrong_clock(self.cluster.agent_mut(name).spec_mut(), off);
            }
        }
    }

    /// Acts as the operator: follows the one-line advice for a problem that the agent cannot repair itself.
    async fn help(&mut self, name: &str, data: &Path, with: With) {
        let agent = self.cluster.agent_mut(name);
        match with {
            With::Swapped => {
                assert_eq!(agent.exit().await.code(), Some(3), "{}", agent.log());
                assert!(agent.log().lines().last().unwrap().contains("belongs to node"), "{}", agent.log());
            }
            With::Foreign => {
                wait_for("the problem to be told", LIMIT, async || {
                    let problems = agent.client().agent().await.map_err(|why| why.to_string())?.agent.unwrap().problems;
                    let is_told = problems.iter().any(|problem| problem.subject == "refused");
                    if is_told { Ok(()) } else { Err(format!("{problems:?}")) }
                })
                .await;
                agent.kill_dash_nine();
            }
            _ => return,
        }
        fs::remove_dir_all(data).unwrap();
        agent.restart();
    }
}

fn old(data: &Path) -> PathBuf {
    data.with_extension("old")
}

fn replace(data: &Path, by: &Path) {
    fs::remove_dir_all(data).unwrap();
    copy(by, data);
}
