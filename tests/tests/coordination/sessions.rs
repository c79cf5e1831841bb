//! Tests of the Rust SDK's sessions: they are kept alive at any responding agent, and the holder's own clock detects
//! their loss first.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::{Duration, Instant},
};

use futures_util::StreamExt;
use quorate::{
    Client, Code, Error, Loss, NameWatchOptions, Reason, Session, SessionOptions,
    v1::{BarrierPlan, LockClaim, barrier_plan::Parties, watch_names_response::Message},
};
use quorate_tests::{Cluster, MAX_WAIT, Plan, lock_claim, wait_until};
use tokio::time::timeout;

const TTL: Duration = Duration::from_secs(5);
/// Time to live in tests that kill agents: far longer than the other agents need to respond.
const LONG_TTL: Duration = Duration::from_secs(12);

async fn open(cluster: &Cluster, first: &str) -> Session {
    open_for(TTL, cluster, first).await
}

async fn open_for(ttl: Duration, cluster: &Cluster, first: &str) -> Session {
    let client = Client::connect(cluster.endpoints(first)).await.unwrap();
    client.open_session(SessionOptions::new().ttl(ttl).label("test")).await.unwrap()
}

#[tokio::test]
async fn a_session_outlives_the_agents_that_keep_it_alive() {
    let mut cluster = Plan::new(3).form_quorate().await;
    let session = open_for(LONG_TTL, &cluster, "n1").await;
    let token = session.acquire(lock_claim("a")).await.unwrap().token;
    for agent in ["n1", "n2"] {
        cluster.agent_mut(agent).sigkill();
        let killed = Instant::now();
        wait_until("more than a session's time passes", async || {
            assert!(session.is_live(), "it was lost after {:?}", killed.elapsed());
            killed.elapsed() > LONG_TTL + Duration::from_secs(1)
        })
        .await;
        assert_eq!(session.acquire(lock_claim("a")).await.unwrap().token, token, "the lock is still held");
        cluster.agent_mut(agent).restart();
        cluster.quorum_all().await;
    }
    session.close().await.unwrap();
}

#[tokio::test]
async fn another_client_resumes_session_by_token() {
    let cluster = Plan::new(3).form_quorate().await;
    let session = open(&cluster, "n1").await;
    let held = session.acquire(lock_claim("a")).await.unwrap().token;
    let (id, token) = (session.id().to_owned(), session.token().to_owned());
    // As when its program dies: the session is neither kept alive nor closed.
    drop(session);
    let client = Client::connect(cluster.endpoints("n2")).await.unwrap();
    let session = client.resume_session(&token).await.unwrap();
    assert_eq!((session.id(), session.ttl()), (id.as_str(), TTL));
    let resumed_at = Instant::now();
    wait_until("more than a session's time passes", async || {
        assert!(session.is_live(), "it is kept alive");
        resumed_at.elapsed() > TTL + Duration::from_secs(1)
    })
    .await;
    assert_eq!(session.acquire(lock_claim("a")).await.unwrap().token, held, "the lock is still held");
    session.close().await.unwrap();
    let error = client.resume_session(&token).await.unwrap_err();
    assert_eq!(error.reason(), Some(&Reason::SessionEnded));
    let error = client.resume_session("none").await.unwrap_err();
    assert_eq!(error.reason(), Some(&Reason::BadRequest));
}

#[tokio::test]
async fn s1_holder_detects_loss_before_session_expires() {
    let cluster = Plan::new(3).form_quorate().await;
    let (holder, waiter) = (open(&cluster, "n1").await, open(&cluster, "n2").await);
    let first = holder.acquire(lock_claim("a")).await.unwrap().token;
    // With all agents frozen, no session can be kept alive, and the agents' time stands still.
    cluster.agents().iter().for_each(quorate_tests::Agent::sigstop);
    assert_eq!(holder.lost(Duration::ZERO).await, Loss::Silent);
    assert!(!holder.is_live());
    cluster.agents().iter().for_each(quorate_tests::Agent::sigcont);
    wait_until("it is found again", async || holder.is_live()).await;
    assert_eq!(holder.acquire(lock_claim("a")).await.unwrap().token, first, "it had what was left of its time");

    let (id, client) = (holder.id().to_owned(), Client::connect(cluster.endpoints("n3")).await.unwrap());
    drop(holder);
    let second = waiter.acquire(lock_claim("a")).await.unwrap().token.unwrap();
    assert!(Some(second) > first, "{second:?} after {first:?}");
    wait_until("all know that it expired", async || {
        client.session(&id).await.is_err_and(|error| error.reason() == Some(&Reason::SessionEnded))
    })
    .await;
    let ended = client.session(&id).await.unwrap_err();
    assert!(matches!(ended, Error::Refused(refusal) if refusal.code == Code::FailedPrecondition));
}

#[tokio::test]
async fn a_session_that_somebody_else_closed_is_lost_at_once() {
    let cluster = Plan::new(1).form_quorate().await;
    let session = open(&cluster, "n1").await;
    session.bind("a", "value").await.unwrap();
    let other = session.clone();
    let (loss, closed) = tokio::join!(session.lost(Duration::ZERO), other.close());
    closed.unwrap();
    let Loss::Ended(error) = loss else { panic!("{loss:?}") };
    assert_eq!(error.reason(), Some(&Reason::SessionEnded));
    assert!(session.left().is_zero());
    let refused = session.bind("b", "value").await.unwrap_err();
    assert_eq!(refused.reason(), Some(&Reason::SessionEnded));
}

#[tokio::test]
async fn session_supports_elections_names_barriers_and_locks() {
    let cluster = Plan::new(3).form_quorate().await;
    let (first, other) = (open(&cluster, "n1").await, open(&cluster, "n2").await);
    let client = Client::connect(cluster.endpoints("n3")).await.unwrap();
    let mut names = client.watch_names(NameWatchOptions::new("office")).unwrap();

    first.campaign("office", "one").await.unwrap();
    let leader = client.leader("office").await.unwrap().leader.unwrap();
    assert_eq!((leader.session_id.as_str(), leader.value.as_slice()), (first.id(), &b"one"[..]));
    first.proclaim("office", "still one").await.unwrap();
    let (second, resigned) = tokio::join!(other.campaign("office", "two"), first.resign("office"));
    assert!(second.unwrap().token > leader.token && resigned.is_ok());
    let mut values = Vec::new();
    while !values.iter().any(|value| value == b"two") {
        match names.next().await.unwrap().unwrap().message {
            Some(Message::Bound(binding)) => values.push(binding.value),
            Some(Message::Snapshot(snapshot)) => values.extend(snapshot.bindings.into_iter().map(|first| first.value)),
            _ => {}
        }
    }

    first.bind("names/b", "1").await.unwrap();
    other.bind("names/a", [0xff]).await.unwrap();
    let bound = client.name("names/b").await.unwrap();
    assert_eq!(bound.bindings[0].value, b"1");
    wait_until("the other agent has both", async || client.names("names/").await.unwrap().bindings.len() == 2).await;
    assert_eq!(first.bind("names/a", "2").await.unwrap_err().reason(), Some(&Reason::NameHeld));
    first.unbind("names/b").await.unwrap();

    let plan = BarrierPlan { parties: Some(Parties::Count(2)), is_double: true, ..BarrierPlan::default() };
    let (a, b) = tokio::join!(first.enter_barrier("gate", plan.clone()), other.enter_barrier("gate", plan.clone()));
    assert_eq!(a.unwrap().generation, b.unwrap().generation);
    wait_until("the other agent knows that both are inside", async || {
        client.barrier("gate").await.is_ok_and(|response| response.barrier.unwrap().inside)
    })
    .await;
    assert_eq!(client.barriers("ga").await.unwrap().barriers.len(), 1);
    let (a, b) = tokio::join!(first.leave_barrier("gate"), other.leave_barrier("gate"));
    assert!(a.is_ok() && b.is_ok());
    let entered = first.enter_barrier("gate", plan);
    let aborted = async {
        wait_until("one is there", async || {
            client
                .barrier("gate")
                .await
                .is_ok_and(|response| response.barrier.unwrap().arrived_session_ids == [first.id()])
        })
        .await;
        first.abort_barrier("gate", "enough").await.unwrap();
    };
    let (broken, ()) = tokio::join!(entered, aborted);
    assert_eq!(broken.unwrap_err().reason(), Some(&Reason::BarrierBroken));

    let info = client.session(first.id()).await.unwrap().session.unwrap();
    assert_eq!((info.label.as_str(), info.node_name.as_str()), ("test", "n1"));
    assert_eq!(client.sessions().await.unwrap().sessions.len(), 2);
    first.acquire(lock_claim("lock")).await.unwrap();
    first.release("lock").await.unwrap();
    wait_until("it is free", async || client.lock("lock").await.unwrap().holders.is_empty()).await;
}

#[tokio::test]
async fn a_session_ends_with_the_process_that_it_is_tied_to() {
    let cluster = Plan::new(3).form_quorate().await;
    let cli = cluster.cli(&["n1"]);
    let mut holder = cli.start(&["lock", "a", "--tied", "--ttl", "1h"]);
    let client = Client::connect(cluster.endpoints("n3")).await.unwrap();
    let holders = async || client.lock("a").await.unwrap().holders;
    wait_until("it is held", async || holders().await.len() == 1).await;
    let id = holders().await[0].session_id.clone();
    holder.kill().await.unwrap();
    wait_until("it is free, long before its time", async || holders().await.is_empty()).await;
    wait_until("n3 knows that too", async || {
        client.session(&id).await.is_err_and(|error| error.reason() == Some(&Reason::SessionEnded))
    })
    .await;

    for unused_pid in [u32::MAX, u32::try_from(i32::MAX).unwrap()] {
        let refused = client.open_session(SessionOptions::new().tied_to_process(unused_pid)).await.unwrap_err();
        assert_eq!(refused.reason(), Some(&Reason::BadRequest), "{refused}");
    }
    // A closed session leaves nothing behind for the process that it was tied to.
    let mine = client.open_session(SessionOptions::new().tied_to_process(std::process::id())).await.unwrap();
    assert!(mine.is_live());
    mine.close().await.unwrap();
}

/// Tasks that share a session hold a lock one after the other. A task that stops waiting does not get the lock later.
#[tokio::test]
async fn lock_excludes_tasks_of_one_session_and_is_released_on_drop() {
    let cluster = Plan::new(3).form_quorate().await;
    let (session, other) = (open(&cluster, "n1").await, open(&cluster, "n2").await);
    let inside = AtomicUsize::new(0);
    let work = async || {
        let held = session.lock(lock_claim("a")).await.unwrap();
        assert_eq!(inside.fetch_add(1, Ordering::SeqCst), 0, "two tasks hold it");
        let error = session.lock(LockClaim { no_wait: true, ..lock_claim("a") }).await.unwrap_err();
        assert_eq!(error.reason(), Some(&Reason::NameHeld));
        tokio::task::yield_now().await;
        inside.fetch_sub(1, Ordering::SeqCst);
        held.release().await.unwrap();
    };
    futures_util::future::join_all((0..5).map(|_| work())).await;

    let held = other.lock(lock_claim("a")).await.unwrap();
    assert!(timeout(Duration::from_millis(300), session.lock(lock_claim("a"))).await.is_err());
    let leadership = timeout(MAX_WAIT, session.lead("office", "x")).await.expect("another path is free");
    drop(leadership.unwrap());
    // Dropped, as by a panic.
    drop(held);
    wait_until("nobody holds it, waits for it, or leads", async || {
        let client = cluster.agent("n3").client();
        let (lock, leader) = (client.lock("a").await.unwrap(), client.leader("office").await.unwrap().leader);
        lock.holders.is_empty() && lock.waiting == 0 && leader.is_none()
    })
    .await;
}

#[tokio::test]
async fn waiter_fails_over_from_frozen_agent() {
    let cluster = Plan::new(3).form_quorate().await;
    let session = open(&cluster, "n1").await;
    let holder = open(&cluster, "n2").await;
    let held = holder.lock(lock_claim("a")).await.unwrap();
    let waiter = tokio::spawn(async move { session.lock(lock_claim("a")).await.map(|held| held.token()) });
    let queued = async || cluster.agent("n2").client().lock("a").await.is_ok_and(|lock| lock.waiting == 1);
    wait_until("it waits", queued).await;
    cluster.agent("n1").sigstop();
    held.release().await.unwrap();
    let since = Instant::now();
    waiter.await.unwrap().unwrap();
    println!("granted through another agent after {:?}", since.elapsed());
    cluster.agent("n1").sigcont();
}

/// A frozen agent still has the request, and executes it when it resumes.
#[tokio::test]
async fn lock_request_abandoned_at_frozen_agent_is_not_granted() {
    let cluster = Plan::new(3).form_quorate().await;
    let session = open(&cluster, "n1").await;
    cluster.agent("n1").sigstop();
    for (number, path) in ["a", "b", "c"].into_iter().enumerate() {
        let wait = Duration::from_millis(50 * (number as u64 + 1));
        assert!(timeout(wait, session.lock(lock_claim(path))).await.is_err(), "the agent is silent");
    }
    cluster.agent("n1").sigcont();
    // These requests are ordered after the abandoned requests for the same paths.
    for path in ["a", "b", "c"] {
        session.lock(lock_claim(path)).await.unwrap().release().await.unwrap();
    }
    wait_until("nobody has or wants any of them", async || {
        let client = cluster.agent("n2").client();
        let mut free = true;
        for path in ["a", "b", "c"] {
            let lock = client.lock(path).await.unwrap();
            free &= lock.holders.is_empty() && lock.waiting == 0;
        }
        free
    })
    .await;
}
