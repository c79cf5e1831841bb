//! Tests with three or more nodes: elections, proposals, changes of voters, and disaster recovery.

use std::{collections::BTreeMap, future::Future, time::Duration};

use quorate_consensus::{Error, Options, ProposeError, State};

use crate::support::{CLUSTER, Cluster, OTHER_CLUSTER, id, options, voters, wait_until, with_timeout};

fn names(numbers: &[u8]) -> BTreeMap<quorate_consensus::NodeId, String> {
    voters(numbers).into_iter().map(|voter| (voter.id, voter.name)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn founders_agree_and_apply_changes_in_same_order() {
    let cluster = Cluster::with_leader(3, options()).await;
    let state = cluster.nodes[&1].state();
    assert_eq!((state.cluster, state.leader, state.leading), (Some(CLUSTER), Some(id(1)), true));
    assert_eq!(state.voters, [names(&[1, 2, 3])]);
    assert!(state.learners.is_empty());
    // Founding again changes nothing; another cluster is refused.
    cluster.nodes[&2].found(CLUSTER, voters(&[1, 2, 3])).await.unwrap();
    cluster.nodes[&2].join(CLUSTER).await.unwrap();
    let other = cluster.nodes[&2].join(OTHER_CLUSTER).await;
    assert_eq!(other, Err(Error::OtherCluster { found: CLUSTER, requested: OTHER_CLUSTER }));
    let proposals = (0..200).map(|number| {
        let node = cluster.nodes[&1].clone();
        tokio::spawn(async move { node.propose(format!("change {number}").into_bytes()).await })
    });
    for proposal in proposals.collect::<Vec<_>>() {
        with_timeout("a proposal ends", proposal).await.unwrap().unwrap();
    }
    assert_eq!(cluster.changes(1).len(), 200);
    cluster.wait_replicated(1, &[2, 3]).await;
    wait_until("the others know who leads", || cluster.nodes[&2].state().leader == Some(id(1))).await;
    assert_eq!(cluster.propose(2, "no").await, Err(ProposeError::NotLeader { leader: Some(id(1)) }));
    cluster.nodes[&1].confirm_leadership(None).await.unwrap();
    assert!(matches!(cluster.nodes[&3].confirm_leadership(None).await, Err(ProposeError::NotLeader { .. })));
    // Many changes cause only a few state events.
    assert!(cluster.network.events(3).state_count < 10, "{}", cluster.network.events(3).state_count);
    assert_eq!(
        State { last: (0, 0), ..cluster.network.events(1).state },
        State { last: (0, 0), ..cluster.nodes[&1].state() }
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lost_leader_is_replaced_only_after_campaign() {
    let mut cluster = Cluster::with_leader(3, options()).await;
    cluster.propose(1, "before").await.unwrap();
    cluster.wait_replicated(1, &[2, 3]).await;
    cluster.kill(1);
    tokio::time::sleep(options().lease * 3).await;
    assert!(!cluster.nodes[&2].state().leading && !cluster.nodes[&3].state().leading);
    cluster.elect(3).await;
    cluster.propose(3, "after").await.unwrap();
    cluster.open(1).await;
    cluster.wait_replicated(3, &[1, 2]).await;
    // Hand-over, there and back.
    for to in [2, 1, 3] {
        let from = (1..=3).find(|number| cluster.nodes[number].state().leading).unwrap();
        cluster.nodes[&from].transfer(id(to));
        wait_until("the other leads", || cluster.nodes[&to].state().leading).await;
        cluster.propose(to, "more").await.unwrap();
    }
    cluster.wait_replicated(3, &[1, 2]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_keeps_the_lead_when_its_successor_does_not_follow() {
    let mut cluster = Cluster::with_leader(3, options()).await;
    cluster.propose(1, "before").await.unwrap();
    cluster.wait_replicated(1, &[2, 3]).await;
    cluster.kill(1);
    cluster.elect(2).await;
    cluster.nodes[&2].transfer(id(1));
    for _ in 0..20 {
        cluster.propose(2, "after").await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_does_not_hand_over_to_a_learner() {
    let mut cluster = Cluster::with_leader(3, options()).await;
    cluster.open(4).await;
    cluster.nodes[&4].join(CLUSTER).await.unwrap();
    with_timeout("the learner is added", cluster.nodes[&1].set_learners(voters(&[4]))).await.unwrap();
    cluster.propose(1, "before").await.unwrap();
    cluster.wait_replicated(1, &[4]).await;
    cluster.nodes[&1].transfer(id(4));
    for _ in 0..20 {
        cluster.propose(1, "after").await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarted_leader_does_not_wait_for_own_lease() {
    let mut cluster = Cluster::with_leader(3, Options { lease: Duration::from_secs(60), ..options() }).await;
    cluster.propose(1, "before").await.unwrap();
    cluster.wait_replicated(1, &[2, 3]).await;
    cluster.kill(1);
    cluster.open(1).await;
    cluster.elect(1).await;
    cluster.propose(1, "after").await.unwrap();
    cluster.wait_replicated(1, &[2, 3]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_campaigns_keep_term_and_later_campaign_wins() {
    let cluster = Cluster::with_leader(3, options()).await;
    let term = cluster.nodes[&1].state().term;
    // While a leader leads, and while a node is alone.
    for _ in 0..20 {
        cluster.nodes[&2].campaign();
    }
    cluster.network.cut(3, 1);
    cluster.network.cut(3, 2);
    for _ in 0..10 {
        cluster.nodes[&3].campaign();
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    cluster.propose(1, "still").await.unwrap();
    assert_eq!((cluster.nodes[&1].state().term, cluster.nodes[&3].state().term), (term, term));
    cluster.network.heal();
    cluster.network.cut(1, 2);
    cluster.network.cut(1, 3);
    cluster.wait_replicated(1, &[2]).await;
    cluster.elect(2).await;
    cluster.propose(2, "and on").await.unwrap();
    cluster.wait_replicated(2, &[3]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn isolated_leader_confirms_nothing() {
    let options = Options { request_timeout: options().lease * 2, ..options() };
    let cluster = Cluster::with_leader(3, options.clone()).await;
    cluster.propose(1, "one").await.unwrap();
    cluster.wait_replicated(1, &[2, 3]).await;
    cluster.network.cut(1, 2);
    cluster.network.cut(1, 3);
    assert_eq!(cluster.propose(1, "lost").await, Err(ProposeError::Unknown));
    // The lease has ended by now, so the next proposal is refused at once and was surely not made.
    assert_eq!(cluster.propose(1, "refused").await, Err(ProposeError::NoQuorum));
    assert_eq!(
        with_timeout("a read ends", cluster.nodes[&1].confirm_leadership(None)).await,
        Err(ProposeError::NoQuorum)
    );
    cluster.elect(2).await;
    cluster.propose(2, "two").await.unwrap();
    cluster.network.heal();
    cluster.wait_replicated(2, &[1, 3]).await;
    assert_eq!(cluster.changes(1), [b"one", b"two"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_changes_survive_restart_of_all_nodes() {
    let options = Options { snapshot_every: 20, keep: 5, ..options() };
    let mut cluster = Cluster::with_leader(3, options).await;
    let mut leader = 1;
    for round in 0..3_u8 {
        for number in 0..30 {
            cluster.propose(leader, &format!("{round}.{number}")).await.unwrap();
        }
        let changes = cluster.changes(leader);
        for number in 1..=3 {
            let node = cluster.nodes[&number].clone();
            cluster.kill(number);
            if round > 0 {
                node.close().await;
            }
        }
        for number in 1..=3 {
            cluster.open(number).await;
        }
        // No node leads without a campaign, not even the former leader.
        assert!((1..=3).all(|number| !cluster.nodes[&number].state().leading));
        leader = cluster.elect_any().await;
        assert_eq!(cluster.changes(leader), changes);
    }
    cluster.wait_replicated(leader, &[1, 2, 3]).await;
    assert_eq!(cluster.changes(2).len(), 90);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_voter_gets_snapshot_and_replaces_old_voter() {
    let options = Options { snapshot_every: 20, keep: 2, chunk: 1024, ..options() };
    let mut cluster = Cluster::with_leader(3, options).await;
    for number in 0..100 {
        cluster.propose(1, &format!("{number} {}", "x".repeat(200))).await.unwrap();
    }
    cluster.open(4).await;
    assert_eq!(cluster.nodes[&4].state(), State::default());
    cluster.nodes[&4].join(CLUSTER).await.unwrap();
    cluster.nodes[&4].join(CLUSTER).await.unwrap();
    assert_eq!(cluster.nodes[&4].state().cluster, Some(CLUSTER));
    with_timeout("the voters change", cluster.nodes[&1].set_voters(voters(&[1, 2, 4]))).await.unwrap();
    let state = cluster.nodes[&1].state();
    assert_eq!((state.voters, state.learners), (vec![names(&[1, 2, 4])], BTreeMap::new()));
    with_timeout("the same again", cluster.nodes[&1].set_voters(voters(&[1, 2, 4]))).await.unwrap();
    cluster.propose(1, "with the new one").await.unwrap();
    cluster.wait_replicated(1, &[2, 4]).await;
    // The one that was removed is not needed any more, and the new one counts.
    cluster.kill(3);
    cluster.kill(2);
    cluster.propose(1, "two of three").await.unwrap();
    cluster.nodes[&1].transfer(id(4));
    wait_until("the new one leads", || cluster.nodes[&4].state().leading).await;
    // A leader that leaves itself out hands over.
    cluster.open(2).await;
    cluster.wait_replicated(1, &[2]).await;
    with_timeout("the voters change", cluster.nodes[&4].set_voters(voters(&[1, 2]))).await.unwrap();
    wait_until("it leads no more", || !cluster.nodes[&4].state().leading).await;
    let leader = cluster.wait_for_leader(&[1, 2]).await;
    cluster.propose(leader, "on").await.unwrap();
    cluster.nodes[&4].forget().await.unwrap();
    assert_eq!(cluster.nodes[&4].state(), State::default());
    assert!(cluster.changes(4).is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreachable_new_voter_leaves_voters_unchanged() {
    let options = Options { snapshot_timeout: Duration::from_millis(400), ..options() };
    let cluster = Cluster::with_leader(3, options).await;
    for number in 0..20 {
        cluster.propose(1, &number.to_string()).await.unwrap();
    }
    let behind = with_timeout("it gives up", cluster.nodes[&1].set_voters(voters(&[1, 2, 5]))).await;
    assert_eq!(behind, Err(ProposeError::Behind { node: id(5) }));
    let state = cluster.nodes[&1].state();
    assert_eq!((state.voters, state.learners), (vec![names(&[1, 2, 3])], names(&[5])));
    with_timeout("back again", cluster.nodes[&1].set_voters(voters(&[1, 2, 3]))).await.unwrap();
    assert!(cluster.nodes[&1].state().learners.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forget_clears_state_and_allows_new_founding() {
    let mut cluster = Cluster::with_leader(3, options()).await;
    cluster.propose(1, "old").await.unwrap();
    cluster.wait_replicated(1, &[2]).await;
    cluster.nodes[&2].forget().await.unwrap();
    cluster.nodes[&2].forget().await.unwrap();
    assert_eq!(cluster.nodes[&2].state(), State::default());
    wait_until("it was told", || cluster.network.events(2).state == State::default()).await;
    assert_eq!(cluster.propose(2, "no").await, Err(ProposeError::NotLeader { leader: None }));
    cluster.close(2).await;
    cluster.open(2).await;
    assert_eq!(cluster.nodes[&2].state(), State::default());
    cluster.nodes[&2].found(OTHER_CLUSTER, voters(&[2])).await.unwrap();
    cluster.elect(2).await;
    cluster.propose(2, "new").await.unwrap();
    assert_eq!(cluster.changes(2), [b"new"]);
    // The others go on without it.
    cluster.propose(1, "two of three").await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lower_founding_wins_unless_other_may_have_elected_leader() {
    let mut cluster = Cluster::new(options());
    for number in 1..=3 {
        cluster.open(number).await;
    }
    // One node founds each of two clusters, and one of the founders campaigns without success.
    cluster.nodes[&1].found(CLUSTER, voters(&[1, 2, 3])).await.unwrap();
    cluster.nodes[&2].found(OTHER_CLUSTER, voters(&[1, 2, 3])).await.unwrap();
    cluster.nodes[&2].campaign();
    wait_until("it voted for itself", || cluster.nodes[&2].state().term > 0).await;
    let higher = with_timeout("it answers", cluster.nodes[&1].found(OTHER_CLUSTER, voters(&[1, 2, 3]))).await;
    assert_eq!(higher, Err(Error::OtherCluster { found: CLUSTER, requested: OTHER_CLUSTER }));
    for number in [2, 3] {
        with_timeout("it gives way", cluster.nodes[&number].found(CLUSTER, voters(&[1, 2, 3]))).await.unwrap();
    }
    cluster.elect(2).await;
    cluster.propose(2, "together").await.unwrap();
    cluster.wait_replicated(2, &[1, 3]).await;

    // A cluster that had a leader yields to no other founding.
    cluster.open(4).await;
    cluster.nodes[&4].found(OTHER_CLUSTER, voters(&[4])).await.unwrap();
    cluster.elect(4).await;
    cluster.propose(4, "kept").await.unwrap();
    let late = with_timeout("it answers", cluster.nodes[&4].found(CLUSTER, voters(&[1, 2, 3, 4]))).await;
    assert_eq!(late, Err(Error::OtherCluster { found: OTHER_CLUSTER, requested: CLUSTER }));
    assert_eq!(cluster.changes(4), [b"kept"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refounded_survivor_ignores_old_cluster() {
    let mut cluster = Cluster::with_leader(3, options()).await;
    for number in 0..10 {
        cluster.propose(1, &number.to_string()).await.unwrap();
    }
    cluster.wait_replicated(1, &[2, 3]).await;
    cluster.kill(1);
    cluster.kill(2);
    let (term, index) = cluster.nodes[&3].state().last;
    cluster.nodes[&3].refound(OTHER_CLUSTER, |machine| machine.changes.push(b"mended".to_vec())).await.unwrap();
    cluster.nodes[&3].refound(OTHER_CLUSTER, |_| panic!("twice")).await.unwrap();
    let state = cluster.nodes[&3].state();
    assert_eq!((state.cluster, state.voters), (Some(OTHER_CLUSTER), vec![names(&[3])]));
    assert!(state.last.0 > term && state.last.1 > index);
    cluster.elect(3).await;
    cluster.propose(3, "after").await.unwrap();
    // The old majority comes back, and continues in the old cluster.
    cluster.open(1).await;
    cluster.open(2).await;
    cluster.elect(1).await;
    cluster.propose(1, "elsewhere").await.unwrap();
    cluster.propose(3, "here").await.unwrap();
    assert_eq!(cluster.nodes[&3].state().voters, [names(&[3])]);
    let (old, new) = (cluster.changes(1), cluster.changes(3));
    assert_eq!((old.len(), new.len()), (11, 13));
    assert_eq!(new[10..], [b"mended".to_vec(), b"after".to_vec(), b"here".to_vec()]);
    // The new cluster survives a restart, and grows again.
    cluster.kill(3);
    cluster.open(3).await;
    cluster.elect(3).await;
    assert_eq!(cluster.changes(3), new);
    cluster.nodes[&2].forget().await.unwrap();
    cluster.nodes[&2].join(OTHER_CLUSTER).await.unwrap();
    with_timeout("the voters change", cluster.nodes[&3].set_voters(voters(&[2, 3]))).await.unwrap();
    cluster.wait_replicated(3, &[2]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_changes_replicate_in_bounded_messages() {
    // On a busy machine, one such change can take longer than the usual lease.
    let mut cluster = Cluster::with_leader(3, Options { lease: Duration::from_secs(10), ..options() }).await;
    let large = vec![7; quorate_consensus::MAX_CHANGE_BYTES];
    let too_large = cluster.nodes[&1].propose(vec![7; large.len() + 1]).await;
    assert_eq!(too_large, Err(ProposeError::TooLarge { size: large.len() + 1, limit: large.len() }));
    cluster.kill(3);
    for _ in 0..12 {
        cluster.nodes[&1].propose(large.clone()).await.unwrap();
    }
    cluster.open(3).await;
    cluster.wait_replicated(1, &[2, 3]).await;
    let largest = cluster.network.max_message_bytes.load(std::sync::atomic::Ordering::Relaxed);
    assert!(largest > 700_000 && largest <= quorate_consensus::MAX_MESSAGE_BYTES as u64, "{largest}");
}

#[tokio::test]
async fn close_applies_to_all_clones() {
    let cluster = Cluster::with_leader(1, options()).await;
    let node = cluster.nodes[&1].clone();
    node.propose(b"one".to_vec()).await.unwrap();
    node.clone().close().await;
    assert_eq!(node.propose(b"two".to_vec()).await, Err(ProposeError::NotLeader { leader: None }));
    assert_eq!(node.join(OTHER_CLUSTER).await, Err(Error::Stopped));
    assert_eq!(node.found(OTHER_CLUSTER, voters(&[2])).await, Err(Error::NotAVoter));
    assert_eq!(node.state(), State::default());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cancelled_refound_is_atomic() {
    let cluster = Cluster::with_leader(1, options()).await;
    cluster.propose(1, "kept").await.unwrap();
    let node = &cluster.nodes[&1];
    for polls in 1..6 {
        // Cancels the call after `polls` steps.
        let mut steps = 0;
        let mut refounding = Box::pin(node.refound(OTHER_CLUSTER, |machine| machine.changes.push(b"mended".to_vec())));
        std::future::poll_fn(|context| {
            steps += 1;
            match refounding.as_mut().poll(context) {
                std::task::Poll::Pending if steps < polls => std::task::Poll::Pending,
                _ => std::task::Poll::Ready(()),
            }
        })
        .await;
        drop(refounding);
        let is_new = node.join(OTHER_CLUSTER).await.is_ok();
        assert!(is_new || node.join(CLUSTER).await.is_ok());
        assert_eq!(node.read(|machine| machine.changes.contains(&b"mended".to_vec())), is_new);
        cluster.elect(1).await;
        assert_eq!(cluster.changes(1)[0], b"kept");
        if is_new {
            return;
        }
    }
}
