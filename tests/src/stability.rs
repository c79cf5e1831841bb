//! Checks that a cluster stays undisturbed by a test's input: the same view, and bounded memory.

use std::fs;

use quorate::v1;

use crate::{agent::Agent, cluster::Cluster, streams::StreamChecker, views::id_of};

/// Maximum memory of an agent under any input, in bytes: far more than it needs, and far less than the tests send.
const MAX_MEMORY: u64 = 400 * 1024 * 1024;

/// State of the cluster before the test's input.
#[derive(Debug)]
pub struct StabilityCheck {
    checker: StreamChecker,
    view: v1::View,
}

impl StabilityCheck {
    /// Notes the view, and follows the streams of all agents from here on.
    pub async fn start(cluster: &Cluster) -> Self {
        let checker = StreamChecker::follow(cluster).await;
        let view = cluster.agree_all().await;
        Self { checker, view }
    }

    /// Checks that the view is unchanged, that no stream has reported another view, and that no agent has exceeded
    /// `MAX_MEMORY`.
    ///
    /// # Panics
    /// When a check fails.
    pub async fn verify(self, cluster: &Cluster) {
        assert_eq!(id_of(&cluster.agree_all().await), id_of(&self.view), "the view changed");
        for agent in cluster.agents() {
            let views: Vec<_> = self.checker.reported_views(agent.name()).iter().map(id_of).collect();
            assert!(views.is_empty(), "{} told of {views:?}", agent.name());
            let (resident, peak) = (agent.memory("VmRSS"), agent.memory("VmHWM"));
            println!("{}: {} KiB resident, {} KiB at most", agent.name(), resident / 1024, peak / 1024);
            assert!(peak < MAX_MEMORY, "{} had {peak} bytes in memory", agent.name());
        }
        self.checker.verify(cluster, &[]).await;
    }
}

impl Agent {
    /// A size in `/proc/PID/status`, such as `VmRSS`, in bytes.
    ///
    /// # Panics
    /// When the agent does not run.
    #[must_use]
    pub fn memory(&self, field: &str) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid())).expect("its status");
        let line = status.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
        let kib = line.and_then(|line| line.trim().strip_suffix(" kB")?.trim().parse::<u64>().ok());
        kib.unwrap_or_else(|| panic!("no {field} in:\n{status}")) * 1024
    }
}
