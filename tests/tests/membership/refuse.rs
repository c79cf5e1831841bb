//! Tests of refusals: a node that does not belong to the cluster learns the reason, and disturbs no member.

use quorate_tests::{Cluster, StreamChecker, id_of, names_of, wait_until};

use super::copy;

#[tokio::test]
async fn an_agent_of_another_cluster_is_refused() {
    let mut cluster = Cluster::form(2).await;
    let checker = StreamChecker::follow(&cluster).await;
    let view = cluster.agree_all().await;
    let foreign_agent = cluster.add("stranger", |spec| spec.cluster = "another".to_owned());
    let line = foreign_agent.wait_for_log(&["WARN", "refused by a peer", "WrongCluster"]).await;
    assert!(line.contains("another") && line.contains(&cluster.agents()[0].spec().cluster), "both are named: {line}");
    let line = cluster.agent("n1").wait_for_log(&["WARN", "peer refused", "stranger", "WrongCluster"]).await;
    assert!(line.contains("another"), "{line}");
    assert_eq!(id_of(&cluster.agree_all().await), id_of(&view), "the cluster is not disturbed");
    assert!(checker.reported_views("n1").is_empty());
    checker.verify(&cluster, &[]).await;
}

#[tokio::test]
async fn newcomer_with_duplicate_name_is_refused() {
    let mut cluster = Cluster::form(3).await;
    let checker = StreamChecker::follow(&cluster).await;
    let view = cluster.agree_all().await;
    let newcomer = cluster.add("second", |spec| spec.name = "n2".to_owned());
    let line = newcomer.wait_for_log(&["WARN", "refused by a peer", "NameTaken"]).await;
    assert!(line.contains("n2") && line.contains("set a different node_name"), "{line}");
    cluster.agent("n1").wait_for_log(&["WARN", "peer refused", "NameTaken"]).await;
    cluster.agent("n2").wait_for_log(&["WARN", "peer refused", "NameTaken"]).await;
    // The newcomer stays alone, and the others continue without a view change.
    newcomer.wait_for_members(&["n2"]).await;
    assert_eq!(id_of(&cluster.agree_all().await), id_of(&view));
    assert!(checker.reported_views("n1").is_empty(), "V6");
    checker.verify(&cluster, &[]).await;
}

/// A second agent on the same data folder would be the same node twice.
#[tokio::test]
async fn a_data_folder_in_use_is_refused() {
    let mut cluster = Cluster::form(1).await;
    let data = cluster.agent("n1").spec().data.clone();
    let mut second = cluster.add("second", |spec| (spec.data, spec.name) = (data, "n1".to_owned()));
    assert_eq!(second.exit().await.code(), Some(3), "{}", second.log());
    cluster.agree(&["n1"]).await;
}

/// A copy of a data folder is no second node.
#[tokio::test]
async fn a_copied_data_folder_is_refused() {
    let mut cluster = Cluster::form(2).await;
    let view = cluster.agree_all().await;
    let (name, data) = ("n2".to_owned(), cluster.agent("n2").spec().data.clone());
    let saved = data.with_extension("saved");
    super::copy_running(cluster.agent("n2"), &saved);
    let copy = cluster.add("copy", |spec| {
        spec.name = name;
        copy(&saved, &spec.data);
    });
    // The copy counts one start more than the original, so the original is the stale node. Only one of the two is
    // admitted, the other learns the reason, and the name is in the view once.
    let is_refused = async || [cluster.agent("n2").log(), copy.log()].iter().any(|log| was_refused(log));
    wait_until("one of the two to be refused", is_refused).await;
    let has_one_n2 = |current: &quorate::v1::View| names_of(current) == ["n1", "n2"] && id_of(current) >= id_of(&view);
    cluster.agent("n1").wait_for_view("n1 to be in a view with one n2", has_one_n2).await;
}

fn was_refused(log: &str) -> bool {
    let reasons = ["StaleBoot", "NameTaken"];
    log.lines().any(|line| line.contains("refused by a peer") && reasons.iter().any(|reason| line.contains(reason)))
}
