//! Helpers of the CLI tests: clusters, commands and processes.

use std::{fs, process::Command};

use quorate_tests::{Cli, Cluster, Output, Plan};
use tokio::task::JoinHandle;

/// Starts a cluster of one node.
pub async fn single_node() -> (Cluster, Cli) {
    let cluster = Plan::new(1).with_quorum().form().await;
    let cli = cluster.cli(&["n1"]);
    cli.wait_for_success(&["value", "count"]).await;
    (cluster, cli)
}

/// Starts a cluster of three nodes with quorum. The CLI has the endpoints of all.
pub async fn three_nodes(flags: &[&str]) -> (Cluster, Cli) {
    let cluster = Plan::new(3).flags(flags).form_quorate().await;
    let cli = cluster.cli(&["n1", "n2", "n3"]);
    (cluster, cli)
}

/// Runs a command in the background.
pub fn spawn(cli: &Cli, args: &[&str]) -> JoinHandle<Output> {
    let (cli, args) = (cli.clone(), args.iter().map(ToString::to_string).collect::<Vec<_>>());
    tokio::spawn(async move { cli.run(&args.iter().map(String::as_str).collect::<Vec<_>>()).await })
}

/// Sends a signal to a process, or with a negative id to a process group.
pub fn send_signal(signal: &str, pid: impl std::fmt::Display) {
    assert!(Command::new("sh").args(["-c", &format!("kill -{signal} {pid}")]).status().unwrap().success());
}

pub fn is_running(pid: u32) -> bool {
    fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z"))
}
