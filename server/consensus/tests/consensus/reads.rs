//! Tests of linearizable reads: a leader confirms a read only if a majority had its term after the read began.

use quorate_consensus::{Options, ProposeError, VoterTerm};

use crate::support::{Cluster, id, options, wait_until, with_timeout};

/// Returns a cluster whose leader, node 1, has been cut off after a change.
async fn isolated_leader(count: u8) -> Cluster {
    let cluster = Cluster::with_leader(count, Options { request_timeout: options().lease * 4, ..options() }).await;
    let others: Vec<u8> = (2..=count).collect();
    cluster.propose(1, "one").await.unwrap();
    cluster.wait_replicated(1, &others).await;
    others.iter().for_each(|&other| cluster.network.cut(1, other));
    cluster
}

async fn read(cluster: &Cluster, sender: Option<VoterTerm>) -> Result<(), ProposeError> {
    with_timeout("a read ends", cluster.nodes[&1].confirm_leadership(sender)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sender_confirms_a_read_only_as_a_voter_of_the_same_term() {
    let cluster = isolated_leader(3).await;
    let sender = cluster.nodes[&3].voter_term().unwrap();
    assert_eq!(read(&cluster, Some(sender)).await, Ok(()));
    assert_eq!(read(&cluster, Some(VoterTerm { id: id(4), ..sender })).await, Err(ProposeError::NoQuorum));
    assert_eq!(read(&cluster, cluster.nodes[&1].voter_term()).await, Err(ProposeError::NoQuorum));
    cluster.elect(2).await;
    cluster.propose(2, "two").await.unwrap();
    assert_eq!(read(&cluster, cluster.nodes[&3].voter_term()).await, Err(ProposeError::NoQuorum));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sender_and_leader_are_no_majority_of_five() {
    let cluster = isolated_leader(5).await;
    assert_eq!(read(&cluster, cluster.nodes[&3].voter_term()).await, Err(ProposeError::NoQuorum));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voter_knows_its_term_after_a_restart() {
    let mut cluster = isolated_leader(3).await;
    cluster.elect(2).await;
    let before = cluster.nodes[&2].voter_term();
    cluster.close(2).await;
    cluster.open(2).await;
    assert_eq!(cluster.nodes[&2].voter_term(), before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voters_of_a_later_term_confirm_no_probe() {
    let cluster = isolated_leader(3).await;
    cluster.elect(2).await;
    cluster.propose(2, "two").await.unwrap();
    cluster.network.heal();
    assert!(read(&cluster, None).await.is_err());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_does_not_use_an_earlier_round_of_probes() {
    let cluster = isolated_leader(3).await;
    cluster.network.heal();
    while read(&cluster, None).await.is_err() {}
    cluster.network.cut(1, 2);
    cluster.network.cut(1, 3);
    assert_eq!(read(&cluster, None).await, Err(ProposeError::NoQuorum));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_waits_for_a_change_that_a_follower_has_applied() {
    let cluster = Cluster::with_leader(3, options()).await;
    cluster.propose(1, "one").await.unwrap();
    let (leader, pause) = (cluster.nodes[&1].clone(), cluster.nodes[&1].read(|machine| machine.pause.clone()));
    let paused = pause.lock().await;
    tokio::spawn(async move { leader.propose_within(b"two".into(), options().request_timeout * 100).await });
    wait_until("a follower has the change", || cluster.changes(2).len() == 2).await;
    let result = read(&cluster, cluster.nodes[&2].voter_term()).await;
    drop(paused);
    assert_eq!(result, Err(ProposeError::NoQuorum));
}
