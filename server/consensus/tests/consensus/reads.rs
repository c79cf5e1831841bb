//! Tests of linearizable reads: a leader confirms a read only if a majority had its term after the read began.

use std::time::Duration;

use futures_util::FutureExt;
use quorate_consensus::{Options, ProposeError, VoterTerm};
use tokio::time::{sleep, timeout};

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
    tokio::spawn(async move {
        leader.propose_as(leader.begin_attempt(), b"two".into(), Some(options().request_timeout * 100)).await
    });
    wait_until("a follower has the change", || cluster.changes(2).len() == 2).await;
    let result = read(&cluster, cluster.nodes[&2].voter_term()).await;
    drop(paused);
    assert_eq!(result, Err(ProposeError::NoQuorum));
}

/// Returns a cluster on a simulated clock whose leader, node 1, commits nothing, and a sender that confirms its reads.
async fn stalled_leader() -> (Cluster, Option<VoterTerm>) {
    let cluster = Cluster::with_leader(3, Options { blocking: false, ..options() }).await;
    cluster.propose(1, "one").await.unwrap();
    cluster.wait_replicated(1, &[2, 3]).await;
    cluster.network.cut(1, 2);
    cluster.network.cut(1, 3);
    let sender = cluster.nodes[&2].voter_term();
    (cluster, sender)
}

/// Begins a read, and then heals the network. Returns the number of changes that the read sees.
async fn changes_seen(cluster: &Cluster, sender: Option<VoterTerm>) -> usize {
    let seen = read(cluster, sender).map(|result| result.map(|()| cluster.changes(1).len()));
    tokio::join!(biased; seen, async { cluster.network.heal() }).0.unwrap()
}

#[tokio::test(start_paused = true)]
async fn d9_read_waits_for_a_cancelled_change_in_the_log() {
    let (cluster, sender) = stalled_leader().await;
    timeout(Duration::from_millis(10), cluster.propose(1, "two")).await.unwrap_err();
    assert_eq!(changes_seen(&cluster, sender).await, 2);
}

#[tokio::test(start_paused = true)]
async fn d9_read_waits_for_a_cancelled_change_in_the_queue() {
    let (cluster, sender) = stalled_leader().await;
    assert_eq!(cluster.propose(1, "two").now_or_never(), None);
    assert_eq!(changes_seen(&cluster, sender).await, 2);
}

#[tokio::test(start_paused = true)]
async fn d9_read_waits_for_a_change_that_times_out_in_the_queue() {
    let (cluster, sender) = stalled_leader().await;
    let leader = &cluster.nodes[&1];
    let propose =
        |change: &str| leader.propose_as(leader.begin_attempt(), change.into(), Some(Duration::from_millis(1)));
    let first = tokio::join!(propose("two"), async {
        tokio::task::yield_now().await;
        propose("three").await
    });
    assert_eq!(first, (Err(ProposeError::Unknown), Err(ProposeError::Unknown)));
    assert_eq!(changes_seen(&cluster, sender).await, 3);
}

#[tokio::test(start_paused = true)]
async fn d9_read_waits_for_an_attempt_whose_remote_caller_has_left_before_its_proposal() {
    let (cluster, sender) = stalled_leader().await;
    let leader = cluster.nodes[&1].clone();
    let attempt = leader.begin_attempt();
    leader.abandon_attempts();
    tokio::spawn(async move {
        sleep(Duration::from_millis(100)).await;
        leader.propose_as(attempt, b"two".into(), None).await
    });
    assert_eq!(changes_seen(&cluster, sender).await, 2);
}

#[tokio::test(start_paused = true)]
async fn d9_read_waits_for_a_change_with_a_caller_only_when_it_is_overdue() {
    let (cluster, sender) = stalled_leader().await;
    let leader = cluster.nodes[&1].clone();
    tokio::spawn(async move { leader.propose(b"two".into()).await });
    sleep(options().lease / 2).await;
    assert_eq!(read(&cluster, sender).now_or_never(), Some(Ok(())));
    sleep(options().lease).await;
    assert_eq!(changes_seen(&cluster, sender).await, 2);
}

#[tokio::test(start_paused = true)]
async fn d9_change_that_a_later_leader_has_discarded_holds_up_no_read() {
    let (cluster, _) = stalled_leader().await;
    timeout(Duration::from_millis(10), cluster.propose(1, "two")).await.unwrap_err();
    cluster.elect(2).await;
    cluster.propose(2, "three").await.unwrap();
    cluster.network.heal();
    cluster.wait_replicated(2, &[1]).await;
    cluster.nodes[&2].transfer(id(1));
    cluster.wait_for_leader(&[1]).await;
    assert_eq!(read(&cluster, None).await, Ok(()));
    assert_eq!(cluster.network.events(1).contradiction, None);
}
