//! Tests that the cluster guards its quorum (Q7) against concurrent departure requests from raw stubs.

use std::fs;

use futures_util::future::join_all;
use quorate::v1::{
    EvictNodeRequest, GetAgentRequest, LeaveRequest, RestartAgentRequest, admin_service_client::AdminServiceClient,
    membership_service_client::MembershipServiceClient,
};
use quorate_tests::{Agent, BrokenDisk, Cluster, Plan, Probe, services::LONG_TIMEOUTS, wait_until};
use tonic::{Status, transport::Channel};
use tonic_types::StatusExt;

async fn start_ready(size: usize) -> Cluster {
    let cluster = Plan::new(size).flags(&LONG_TIMEOUTS).form_quorate().await;
    cluster.wait_for_voters("n1", size).await;
    for agent in cluster.agents() {
        wait_until("readiness", async || agent.is_ready().await).await;
    }
    cluster
}

/// Returns whether a departure was allowed. The only other outcome is the refusal that names quorum.
fn is_allowed<T>(outcome: Result<T, Status>) -> bool {
    let Err(status) = outcome else { return true };
    let info = status.get_details_error_info().unwrap_or_else(|| panic!("{status:?}"));
    assert_eq!(info.reason, "CLUSTER_STATE", "{status:?}");
    assert_eq!(info.metadata.get("state").map(String::as_str), Some("ends_quorum"), "{status:?}");
    false
}

async fn leave(agent: &Agent, end_quorum: bool) -> bool {
    is_allowed(MembershipServiceClient::new(agent.channel()).leave(LeaveRequest { end_quorum, boot_count: 0 }).await)
}

async fn evict(agent: &Agent, name: &str) -> bool {
    let request = EvictNodeRequest { node_name: name.into(), ..EvictNodeRequest::default() };
    is_allowed(MembershipServiceClient::new(agent.channel()).evict_node(request).await)
}

async fn restart(agent: &Agent) -> bool {
    let mut admin = AdminServiceClient::new(agent.channel());
    let boot_id = admin.get_agent(GetAgentRequest {}).await.unwrap().into_inner().agent.unwrap().boot_id;
    let request = RestartAgentRequest { node_name: agent.name().into(), boot_id, end_quorum: false };
    is_allowed(admin.restart_agent(request).await)
}

#[tokio::test]
async fn q7_three_of_five_that_leave_at_once_do_not_end_quorum() {
    let cluster = start_ready(5).await;
    let probe = Probe::start(&cluster);
    let outcomes = join_all(["n1", "n2", "n3"].map(|name| leave(cluster.agent(name), false))).await;
    assert!(outcomes.iter().filter(|has_left| **has_left).count() >= 2, "{outcomes:?}");
    cluster.quorum_of(&["n4", "n5"]).await;
    probe.assert_no_gap(&["n4", "n5"]);
}

#[tokio::test]
async fn q7_second_concurrent_leave_that_ends_quorum_is_refused() {
    let cluster = start_ready(3).await;
    let outcomes = join_all(["n2", "n3"].map(|name| leave(cluster.agent(name), false))).await;
    assert_eq!(outcomes.iter().filter(|has_left| **has_left).count(), 1, "{outcomes:?}");
    let survivor = if outcomes[0] { "n3" } else { "n2" };
    cluster.quorum_of(&["n1", survivor]).await;
    assert!(!restart(cluster.agent(survivor)).await && !evict(cluster.agent("n1"), survivor).await);
    assert!(leave(cluster.agent(survivor), true).await);
    cluster.wait_for_minority("n1").await;
}

#[tokio::test]
async fn q7_no_user_agent_confirms_the_end_of_quorum() {
    let cluster = start_ready(3).await;
    assert!(leave(cluster.agent("n3"), false).await);
    cluster.quorum_of(&["n1", "n2"]).await;
    let endpoint = Channel::from_shared(format!("http://{}", cluster.agent("n1").api())).unwrap();
    let channel = endpoint.user_agent("quorate-rust/0.3.0").unwrap().connect_lazy();
    let (mut members, mut admin) = (MembershipServiceClient::new(channel.clone()), AdminServiceClient::new(channel));
    let boot_id = admin.get_agent(GetAgentRequest {}).await.unwrap().into_inner().agent.unwrap().boot_id;
    let restart = RestartAgentRequest { node_name: "n1".into(), boot_id, end_quorum: false };
    assert!(!is_allowed(admin.restart_agent(restart).await));
    assert!(!is_allowed(members.evict_node(EvictNodeRequest { node_name: "n2".into(), ..<_>::default() }).await));
    assert!(!is_allowed(members.leave(LeaveRequest::default()).await));
}

#[tokio::test]
async fn q7_an_eviction_and_a_leave_at_once_do_not_end_quorum() {
    let cluster = start_ready(3).await;
    let (is_evicted, has_left) = tokio::join!(evict(cluster.agent("n1"), "n2"), leave(cluster.agent("n3"), false));
    let remaining = [("n1", false), ("n2", is_evicted), ("n3", has_left)];
    let remaining: Vec<_> = remaining.iter().filter(|(_, is_gone)| !is_gone).map(|(name, _)| *name).collect();
    assert!(remaining.len() < 3);
    cluster.quorum_of(&remaining).await;
}

#[tokio::test]
async fn q7_a_voter_that_has_just_fallen_silent_does_not_count() {
    let cluster = start_ready(3).await;
    let holder = cluster.primary().await;
    let others = cluster.others(&holder);
    cluster.agent(others[0]).sigstop();
    assert!(!leave(cluster.agent(others[1]), false).await);
}

#[tokio::test]
async fn q7_a_voter_whose_disk_fails_does_not_count() {
    let mut plan = Plan::new(3).flags(&LONG_TIMEOUTS);
    let disk = BrokenDisk::attach(&mut plan.specs()[2]);
    let cluster = plan.form_quorate().await;
    wait_until("n3 to be ready", async || cluster.agent("n3").is_ready().await).await;
    disk.fail_syncs();
    wait_until("n3 to notice", async || {
        cluster.cli(&["n1"]).run(&["value", "put", "a", "1"]).await;
        !cluster.agent("n3").is_ready().await
    })
    .await;
    assert!(!leave(cluster.agent("n2"), false).await && !evict(cluster.agent("n1"), "n2").await);
}

#[tokio::test]
async fn q7_an_agent_without_quorum_evicts_only_with_a_confirmation() {
    let cluster = start_ready(3).await;
    ["n1", "n2"].into_iter().for_each(|name| cluster.agent(name).sigstop());
    cluster.agree(&["n3"]).await;
    let mut members = MembershipServiceClient::new(cluster.agent("n3").channel());
    let request =
        |node_name: &str, end_quorum| EvictNodeRequest { node_name: node_name.into(), end_quorum, ..<_>::default() };
    let refusal = members.evict_node(request("n2", false)).await.unwrap_err();
    assert_eq!(refusal.get_details_error_info().unwrap().reason, "STALE");
    members.evict_node(request("n9", true)).await.unwrap();
    ["n1", "n2"].into_iter().for_each(|name| cluster.agent(name).sigcont());
    cluster.agree_all().await;
}

/// Signals are not guarded. The disks of two voters are gone, so only force brings quorum back.
#[tokio::test]
async fn force_is_advised_after_two_voters_lose_their_disks() {
    let mut cluster = start_ready(3).await;
    for name in ["n3", "n2"] {
        cluster.agent_mut(name).sigkill();
        fs::remove_dir_all(&cluster.agent(name).spec().data).unwrap();
    }
    cluster.restart(&["n2", "n3"]);
    cluster.agree_all().await;
    for name in ["n1", "n2"] {
        let cli = cluster.cli(&[name]);
        cli.wait_for_output(&["quorum"], "force-new-cluster").await;
        wait_until("not ready", async || !cluster.agent(name).is_ready().await).await;
    }
}

#[tokio::test]
async fn q7_mutual_eviction_succeeds_only_once() {
    let cluster = start_ready(3).await;
    let evict = async |through: &str, name: &str| {
        let request = EvictNodeRequest { node_name: name.into(), ..EvictNodeRequest::default() };
        MembershipServiceClient::new(cluster.agent(through).channel()).evict_node(request).await
    };
    let outcomes = tokio::join!(evict("n1", "n3"), evict("n3", "n1"));
    assert!(outcomes.0.is_ok() != outcomes.1.is_ok(), "{outcomes:?}");
}
