//! Tests that the features which a cluster of the previous release has left off start during its upgrade.

use quorate::{Reason, v1};
use quorate_tests::{Cluster, agent_program, sites::Sites, wait_until};

use crate::upgrade::support::*;

const DISABLE_ALL: &str = "--disable-feature=access-rules,tickets,value-history,daemon-options,fencing,roles,etcd-keys";

/// Returns how many features a node knows to be in use.
async fn features_in_use(cluster: &Cluster, node: &str) -> usize {
    let features = cluster.agent(node).client().programs(Some(node)).await.unwrap().features;
    features.iter().filter(|feature| feature.in_use).count()
}

/// Upgrades the two nodes that do not lead. Returns one of them, and the leader.
async fn upgrade_followers(cluster: &mut Cluster) -> (String, String) {
    let (leader, cli) = (cluster.primary().await, cli(cluster));
    let followers: Vec<_> = ["n1", "n2", "n3"].into_iter().filter(|node| *node != leader).collect();
    for node in &followers {
        switch_program(cluster, &cli, node, agent_program()).await;
    }
    (followers[0].to_owned(), leader)
}

#[tokio::test(flavor = "multi_thread")]
async fn g2_request_does_not_wait_for_a_leader_of_the_previous_release_to_start_a_feature() {
    let mut cluster = PreviousRelease::find().plan(3).form_quorate().await;
    assert_eq!(features_in_use(&cluster, "n1").await, 0);
    let (upgraded, leader) = upgrade_followers(&mut cluster).await;
    assert_eq!(cluster.primary().await, leader);
    cluster.cli(&[&upgraded]).stdout(&["value", "put", "a", "1", "--ttl=1h"]).await;
    wait_until("all features", async || features_in_use(&cluster, &leader).await == 7).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn g2_g3_disabled_features_start_with_the_upgrade_of_the_last_member() {
    let previous = PreviousRelease::find();
    let mut plan = previous.plan(4).flags(&[DISABLE_ALL, "--bootstrap-expect=3"]);
    plan.specs()[3].flags.push("--vote=never".into());
    let mut cluster = plan.start_without(&["n4"]);
    cluster.quorum_all().await;
    client(&cluster).put_value("a", "1").await.unwrap();
    let (upgraded, leader) = upgrade_followers(&mut cluster).await;

    // Only what needs a feature is refused meanwhile.
    let at_upgraded = cluster.agent(&upgraded).client().clone();
    at_upgraded.put_value("a", "2").await.unwrap();
    let error = at_upgraded.set_access_mode(v1::AccessMode::Enforced, None).await.unwrap_err();
    assert_eq!(error.reason(), Some(&Reason::ClusterState));
    assert!(error.to_string().contains(&format!("'{leader}' does not support access-rules")), "{error}");
    assert!(cli(&cluster).stdout(&["upgrade"]).await.contains(&format!("not supported by {leader}")));
    assert_eq!(features_in_use(&cluster, &upgraded).await, 0);

    let cli = cli(&cluster);
    switch_program(&mut cluster, &cli, &leader, agent_program()).await;
    wait_until("all features", async || features_in_use(&cluster, &upgraded).await == 10).await;
    let before = client(&cluster).value("a").await.unwrap().unwrap().modified_revision.to_string();
    client(&cluster).put_value("a", "3").await.unwrap();

    // Each voter replays entries from both sides of the start.
    cluster.kill_and_restart(&["n1", "n2", "n3"]);
    cluster.quorum_all().await;
    for node in ["n1", "n2", "n3"] {
        let cli = cluster.cli(&[node]);
        cli.wait_for_output(&["value", "get", "a"], "3").await;
        assert_eq!(cli.stdout(&["value", "get", "a", "--revision", &before]).await.trim(), "2");
    }

    // A new node that lacks the features is refused. A former member does not start, and its data stays usable.
    cluster.agent_mut("n4").restart();
    cluster.agent("n4").wait_for_log(&["the cluster uses access-rules", "which n4 does not support"]).await;
    cluster.agent_mut("n4").sigkill();
    cluster.agent_mut("n2").terminate().await;
    cluster.agent_mut("n2").spec_mut().install(&previous.file("quorated"));
    cluster.agent_mut("n2").restart();
    assert_eq!(cluster.agent_mut("n2").exit().await.code(), Some(2));
    cluster.agent("n2").wait_for_log(&["the cluster uses access-rules", "which this agent does not support"]).await;
    cluster.agent_mut("n2").spec_mut().install(agent_program());
    cluster.agent_mut("n2").restart();
    cluster.quorum_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn g2_restore_is_refused_while_a_member_lacks_a_feature_of_the_backup() {
    let source = plan_with(agent_program(), 1).form_quorate().await;
    client(&source).put_value("a", "1").await.unwrap();
    let (backup, uid) = (client(&source).backup().await.unwrap(), source.quorum("n1").await.cluster_uid);
    let mut plan = PreviousRelease::find().plan(2).flags(&["--disable-feature=tickets"]);
    plan.specs().iter_mut().for_each(|spec| spec.cluster.clone_from(&source.agent("n1").spec().cluster));
    plan.specs()[0].install(agent_program());
    let target = plan.form_quorate().await;
    let error = target.agent("n1").client().restore(&backup, Some(&uid), false).await.unwrap_err();
    assert!(error.to_string().contains("'n2' does not support tickets"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn g3_plan_refuses_a_program_that_lacks_a_feature_in_use() {
    let previous = PreviousRelease::find();
    let sizes = [("berlin", 1), ("paris", 1), ("rome", 1)];
    let mut sites = Sites::form_with_program(&sizes, agent_program(), &[]).await;
    let paris = cli(sites.site("paris"));
    paris.wait_until_healthy().await;
    let spec = sites.site_mut("paris").agent_mut("n1").spec_mut();
    spec.install(&previous.file("quorated"));
    let file = spec.data.with_extension("toml");
    let text = format!("disabled_features = ['value-history']\n{}", std::fs::read_to_string(&file).unwrap());
    std::fs::write(&file, text).unwrap();
    paris.wait_for_output(&["upgrade", "--end-quorum"], "uses value-history").await;
}
