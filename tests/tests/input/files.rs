//! Tests of the limit of open files: an agent raises it to the maximum, warns when it may be too low, and survives
//! reaching it.

use std::fs;

use quorate_tests::{Agent, MAX_WAIT, Plan, services::LONG_TIMEOUTS, wait_for};
use tokio::net::TcpStream;

/// Returns a launcher that sets these limits of open files. The agent may raise the soft limit up to the hard limit.
fn with_file_limits(soft: u32, hard: u32) -> Vec<String> {
    let script = format!("ulimit -Sn {soft} && ulimit -Hn {hard} && exec \"$@\"");
    ["sh", "-c", &script, "sh"].map(str::to_owned).to_vec()
}

/// Returns an agent's soft and hard limits of open files.
fn limits(agent: &Agent) -> Vec<u32> {
    let limits = fs::read_to_string(format!("/proc/{}/limits", agent.pid())).unwrap();
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files")).unwrap();
    line.split_whitespace().filter_map(|field| field.parse().ok()).collect()
}

#[tokio::test]
async fn file_limit_is_raised_and_low_limit_warns() {
    let mut plan = Plan::new(2);
    plan.specs()[0].launcher = with_file_limits(64, 900);
    plan.specs()[1].launcher = with_file_limits(64, 900);
    plan.specs()[1].flags = ["--max-connections=50", "--max-nodes=50"].map(str::to_owned).to_vec();
    let cluster = plan.form().await;
    let (n1, n2) = (cluster.agent("n1"), cluster.agent("n2"));
    assert_eq!((limits(n1), limits(n2)), (vec![900, 900], vec![900, 900]));
    n1.wait_for_log(&["WARN", "may have 900 files open", "room for", "LimitNOFILE"]).await;
    assert!(!n2.log().contains("files open"), "{}", n2.log());
}

/// Clients try to use up all of the agent's open files. Some are rejected, and the agent can still do its own work,
/// such as promising a view.
#[tokio::test]
async fn l1_clients_cannot_exhaust_file_descriptors() {
    let mut plan = Plan::new(3).flags(&LONG_TIMEOUTS);
    plan.specs()[0].launcher = with_file_limits(64, 64);
    let mut cluster = plan.form().await;
    let mut connections = Vec::new();
    for _ in 0..200 {
        connections.push(TcpStream::connect(cluster.agent("n1").api()).await.unwrap());
    }
    cluster.agent_mut("n3").sigkill();
    // n1 has no room for another client now, so n2 is asked.
    wait_for("a view of n1 and n2", MAX_WAIT, async || {
        let view = cluster.agent("n2").view().await.ok().and_then(|response| response.view);
        let names: Vec<_> = view.iter().flat_map(|view| &view.members).map(|member| member.node_name.clone()).collect();
        assert_ne!(names, ["n2"], "n1 was left out");
        if names == ["n1", "n2"] { Ok(()) } else { Err(format!("{names:?}")) }
    })
    .await;
    drop(connections);
    cluster.agree(&["n1", "n2"]).await;
    cluster.restart_and_agree("n3").await;
    assert!(!cluster.agent("n1").log().contains("Too many open files"), "{}", cluster.agent("n1").log());
}
