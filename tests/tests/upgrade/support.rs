//! Helpers of the upgrade tests: the programs of two releases, and clusters that run them.

use std::path::{Path, PathBuf};

use quorate::{Client, ClientOptions};
use quorate_tests::{Cli, Cluster, MAX_WAIT, Plan, previous_programs, services::LONG_TIMEOUTS};

/// Arguments that restart agents without a confirmation prompt.
pub const UPGRADE_ARGS: [&str; 4] = ["upgrade", "--run", "--yes", "--timeout=30s"];

/// The programs of the previous release.
pub struct PreviousRelease(PathBuf);

impl PreviousRelease {
    pub fn find() -> Self {
        Self(previous_programs().canonicalize().unwrap())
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

/// Installs a program on one node, restarts its agent, and waits until all have quorum.
pub async fn switch_program(cluster: &mut Cluster, cli: &Cli, node: &str, program: &Path) {
    cluster.agent_mut(node).spec_mut().install(program);
    // The plan lists every service without an account. The CLI of the previous release has no such check.
    let has_check = cli.stdout(&["upgrade", "--help"]).await.contains("--accept-lockout");
    let risks: &[&str] = if has_check { &["--accept-lockout"] } else { &[] };
    cli.stdout(&[&UPGRADE_ARGS[..], &["--wait=40s", node], risks].concat()).await;
    assert_eq!(running_program(cluster, node), program.canonicalize().unwrap());
    cluster.quorum_all().await;
}

/// The file that the process of an agent runs.
pub fn running_program(cluster: &Cluster, node: &str) -> PathBuf {
    std::fs::read_link(format!("/proc/{}/exe", cluster.agent(node).pid())).unwrap()
}
