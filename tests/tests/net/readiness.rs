//! Tests of the readiness checks (C5): a rolling restart that waits for them loses no lock and no quorum.

use quorate::v1::{
    self, membership_service_client::MembershipServiceClient, quorum_service_client::QuorumServiceClient,
    value_service_client::ValueServiceClient,
};
use quorate_tests::{Agent, Cluster, Lab, Plan, Probe, wait_until};
use tonic::Code;

use super::{FAST_RETRY_FLAGS, staleness::assert_stale};

/// Restarts all agents in turn, each as soon as `is_ready` holds for the previous agent, while a command runs under a
/// lock.
async fn rolling_restart(is_network_late: bool, is_ready: impl AsyncFn(&Agent) -> bool) {
    let mut cluster = Plan::inside(Lab::new(3, 1)).flags(&FAST_RETRY_FLAGS).form_quorate().await;
    let mut command = cluster.cli(&["n1", "n2", "n3"]).start(&["lock", "job", "--ttl=20s", "--", "sleep", "1000"]);
    wait_until("the lock to be held", async || holders(&cluster).await.contains("exclusive")).await;
    let before = holders(&cluster).await;

    for node in [3, 2, 1, 3, 2, 1] {
        let name = format!("n{node}");
        let probe = Probe::start(&cluster);
        cluster.agent_mut(&name).terminate().await;
        if is_network_late {
            cluster.lab().cut_off(node);
        }
        cluster.agent_mut(&name).restart();
        if is_network_late {
            cluster.agree(&[&name]).await;
            assert!(!is_ready(cluster.agent(&name)).await, "{name} is ready while it is alone");
            cluster.lab().reconnect(node);
        }
        wait_until(format!("{name} to be ready"), async || is_ready(cluster.agent(&name)).await).await;
        assert!(cluster.quorum(&name).await.granted, "{name} is ready without quorum");
        probe.assert_no_gap(&cluster.others(&name));
    }
    assert_eq!(command.try_wait().unwrap(), None, "the command has ended");
    assert_eq!(holders(&cluster).await, before);
}

/// The holders of the lock, with their sessions and tokens.
async fn holders(cluster: &Cluster) -> String {
    cluster.cli(&["n1", "n2", "n3"]).json(&["lock", "job", "--show"]).await["holders"].to_string()
}

#[tokio::test]
async fn c5_a_rolling_restart_paced_by_readyz_keeps_locks_and_quorum() {
    rolling_restart(false, Agent::is_ready).await;
}

#[tokio::test]
async fn c5_a_rolling_restart_paced_by_grpc_health_survives_a_late_network() {
    rolling_restart(true, async |agent| agent.serves("").await || agent.is_ready().await).await;
}

#[tokio::test]
async fn c5_first_node_is_ready_alone_but_isolated_new_disk_is_not() {
    let mut cluster =
        Plan::inside(Lab::new(3, 1)).with_quorum().flags(&FAST_RETRY_FLAGS).start_without(&["n1", "n2", "n3"]);
    for name in ["n1", "n2", "n3"] {
        cluster.agent_mut(name).restart();
        wait_until(format!("{name} to be ready"), async || cluster.agent(name).is_ready().await).await;
    }
    cluster.quorum_all().await;

    cluster.agent_mut("n3").sigkill();
    std::fs::remove_dir_all(&cluster.agent("n3").spec().data).unwrap();
    cluster.lab().cut_off(3);
    cluster.agent_mut("n3").restart();
    cluster.agree(&["n3"]).await;
    assert!(!cluster.agent("n3").is_ready().await);
    let put = v1::PutValueRequest { path: "mode".into(), ..<_>::default() };
    assert_stale(ValueServiceClient::new(cluster.agent("n3").channel()).put_value(put).await);
    cluster.lab().reconnect(3);
    wait_until("n3 to be ready", async || cluster.agent("n3").is_ready().await).await;
    cluster.agent_mut("n2").sigkill();
    cluster.quorum_of(&["n1", "n3"]).await;
}

#[tokio::test]
async fn c5_new_node_is_not_ready_while_seeds_do_not_resolve() {
    let silent_server = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let dns = format!("--dns-server={}", silent_server.local_addr().unwrap());
    let cluster = Plan::new(1).flags(&[&dns, "--seed=n2.quorate.test:7501", "--bootstrap-expect=3"]).start();
    cluster.agree(&["n1"]).await;
    assert!(!cluster.agent("n1").is_ready().await);
}

#[tokio::test]
async fn c5_q7_node_that_relays_between_voters_may_not_leave() {
    let mut cluster = Plan::inside(Lab::new(3, 1)).flags(&FAST_RETRY_FLAGS).form_quorate().await;
    cluster.wait_for_voters("n1", 3).await;
    cluster.agent_mut("n3").terminate().await;
    cluster.lab().block_pair(0, [2, 3]);
    cluster.agent_mut("n3").restart();
    cluster.agree(&["n1", "n2", "n3"]).await;
    cluster.wait_for_voters("n1", 3).await;
    let n1 = QuorumServiceClient::new(cluster.agent("n1").channel());
    let request = v1::ExplainQuorumRequest { failing_nodes: vec!["n1".into()], ..<_>::default() };
    wait_until("n1 to be needed", async || {
        !n1.clone().explain_quorum(request.clone()).await.unwrap().into_inner().kept
    })
    .await;
    cluster.quorum_all().await;
    assert!(!cluster.agent("n3").is_ready().await);
    let leave = v1::LeaveRequest::default();
    let refusal = MembershipServiceClient::new(cluster.agent("n1").channel()).leave(leave).await.unwrap_err();
    assert_eq!(refusal.code(), Code::FailedPrecondition, "{refusal:?}");

    cluster.lab().unblock_pair(0, [2, 3]);
    wait_until("n3 to be ready", async || cluster.agent("n3").is_ready().await).await;
}
