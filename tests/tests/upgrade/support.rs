//! Helpers of the upgrade tests: the programs of two releases, and clusters that run them.

use std::path::{Path, PathBuf};

use quorate::{Client, ClientOptions};
use quorate_tests::{Cli, Cluster, MAX_WAIT, Plan, previous_programs, services::LONG_TIMEOUTS};

/// Arguments that restart agents without a confirmation prompt.
pub const UPGRADE_ARGS: [&str; 4] = ["upgrade", "--run", "--yes", "--timeout=30s"];

/// The programs of a previous release.
pub struct PreviousRelease(PathBuf);

impl PreviousRelease {
    /// Returns all releases from which clusters upgrade.
    pub fn all() -> Vec<Self> {
        previous_programs().into_iter().map(|folder| Self(folder.canonicalize().unwrap())).collect()
    }

    pub fn latest() -> Self {
        Self::all().pop().unwrap()
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    /// Plans a cluster of this release.
    pub fn plan(&self, size: usize) -> Plan {
        plan_with(&self.file("quorated"), size)
    }
}

/// Plans a cluster that runs `program`.
pub fn plan_with(program: &Path, size: usize) -> Plan {
    let mut plan = Plan::new(size).flags(&LONG_TIMEOUTS);
    plan.specs().iter_mut().for_each(|spec| spec.install(program));
    plan
}

fn endpoints(cluster: &Cluster) -> impl Iterator<Item = &str> {
    cluster.agents().iter().map(|agent| agent.api())
}

/// The CLI with all agents.
pub fn cli(cluster: &Cluster) -> Cli {
    Cli::new(endpoints(cluster))
}

/// Returns a client of all agents, with long timeouts and many retries.
pub fn client(cluster: &Cluster) -> Client {
    Client::new(ClientOptions::new(endpoints(cluster)).call_timeout(MAX_WAIT).rounds(100)).unwrap()
}

/// The file that the process of an agent runs.
pub fn running_program(cluster: &Cluster, node: &str) -> PathBuf {
    std::fs::read_link(format!("/proc/{}/exe", cluster.agent(node).pid())).unwrap()
}
