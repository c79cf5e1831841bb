//! Tests of cluster formation: agents that start together all reach one view, with few intermediate views.

use std::{collections::BTreeSet, time::Instant};

use quorate_tests::{Cluster, Plan, StreamChecker, id_of, names_of, services::LONG_TIMEOUTS};

/// Returns the distinct view sizes that each agent saw before its first view of all.
async fn observed_view_sizes(cluster: &Cluster) -> Vec<BTreeSet<usize>> {
    let histories = cluster.histories().await;
    let installed = histories.values().map(|history| history.values().filter(|view| !view.missed));
    installed.map(|views| views.map(|view| view.members.len()).collect()).collect()
}

async fn check_formation(size: usize) {
    let started = Instant::now();
    let cluster = Plan::new(size).flags(&LONG_TIMEOUTS).start();
    let view = cluster.agree_all().await;
    let names: Vec<_> = cluster.agents().iter().map(|agent| agent.name()).collect();
    assert_eq!(names_of(&view), names);
    let sizes = observed_view_sizes(&cluster).await;
    println!("{size} nodes: view {:?} after {:?}, sizes seen {sizes:?}", id_of(&view), started.elapsed());
    // V7: agents that start together join together. On a busy machine, a late agent may have been alone at first, or
    // found the others in a view already.
    assert!(sizes.iter().all(|agent_sizes| agent_sizes.len() <= 3), "too many different sizes were seen: {sizes:?}");

    let checker = StreamChecker::follow(&cluster).await;
    checker.verify(&cluster, &[]).await;
    assert_eq!(id_of(&cluster.agree_all().await), id_of(&view), "the view stays");
}

#[tokio::test]
async fn v5_three_agents_form_one_view() {
    check_formation(3).await;
}

#[tokio::test]
async fn v5_five_agents_form_one_view() {
    check_formation(5).await;
}

#[tokio::test]
async fn single_agent_forms_a_cluster() {
    let cluster = Cluster::form(1).await;
    let view = cluster.agree(&["n1"]).await;
    assert_eq!((names_of(&view), view.members.len()), (vec!["n1"], 1));
    assert_eq!(view.id.unwrap().controller, "n1");
}
