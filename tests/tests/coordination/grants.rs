//! Tests of sessions, names, locks, elections and barriers while agents are killed. They use raw stubs, as any client
//! could.

use std::time::{Duration, Instant};

use quorate_proto::v1::{
    AcquireLockRequest, BarrierPlan, BindNameRequest, CampaignRequest, CloseSessionRequest, Consistency, EndReason,
    EnterBarrierRequest, GetBarrierRequest, GetLeaderRequest, GetLockRequest, GetLockResponse, GetNameRequest,
    GetSessionRequest, HoldLockRequest, HoldLockResponse, KeepAliveRequest, LeaveBarrierRequest, ListNamesRequest,
    LockClaim, ObserveLeaderRequest, OpenSessionRequest, OpenSessionResponse, ReleaseLockRequest, ResignRequest,
    WatchNamesRequest, barrier_plan::Parties, barrier_service_client::BarrierServiceClient,
    election_service_client::ElectionServiceClient, hold_lock_response, lock_service_client::LockServiceClient,
    name_service_client::NameServiceClient, observe_leader_response, session_service_client::SessionServiceClient,
    watch_names_response::Message,
};
use quorate_tests::{Agent, MAX_WAIT, Plan, lock_claim, next_message, wait_for, wait_until};
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};
use tonic_types::StatusExt;

pub(crate) fn reason(status: &Status) -> String {
    let info = status.get_details_error_info().unwrap_or_else(|| panic!("no ErrorInfo in {status:?}"));
    info.reason
}

fn secs(seconds: i64) -> Option<prost_types::Duration> {
    Some(prost_types::Duration { seconds, nanos: 0 })
}

async fn open(agent: &Agent, ttl: i64) -> OpenSessionResponse {
    let request = OpenSessionRequest { ttl: secs(ttl), label: "test".into(), ..OpenSessionRequest::default() };
    SessionServiceClient::new(agent.channel()).open_session(request).await.unwrap().into_inner()
}

async fn acquire(agent: &Agent, session: &str, path: &str) -> Result<(u64, u64), Status> {
    let request = AcquireLockRequest { session: session.into(), claim: Some(lock_claim(path)), ..<_>::default() };
    let response = timeout(MAX_WAIT, async { LockServiceClient::new(agent.channel()).acquire_lock(request).await });
    let token = response.await.expect("an answer in time")?.into_inner().token.unwrap();
    Ok((token.epoch, token.counter))
}

/// Requests a lock without waiting, and returns the reason of the refusal.
async fn refusal_reason(agent: &Agent, session: &str, path: &str) -> String {
    let claim = Some(LockClaim { no_wait: true, ..lock_claim(path) });
    let request = AcquireLockRequest { session: session.into(), claim, ..<_>::default() };
    reason(&LockServiceClient::new(agent.channel()).acquire_lock(request).await.unwrap_err())
}

async fn latest_lock(agent: &Agent, path: &str) -> GetLockResponse {
    let request = GetLockRequest { path: path.into(), consistency: Consistency::Latest.into(), require_quorum: false };
    LockServiceClient::new(agent.channel()).get_lock(request).await.unwrap().into_inner()
}

/// Keeps a session alive for as long as the sender lives.
async fn keep_alive(agent: &Agent, session: &str) -> mpsc::Sender<KeepAliveRequest> {
    let (sender, requests) = mpsc::channel(4);
    let mut client = SessionServiceClient::new(agent.channel());
    let request = KeepAliveRequest { session: session.into() };
    sender.send(request.clone()).await.unwrap();
    let mut responses = client.keep_alive(ReceiverStream::new(requests)).await.unwrap().into_inner();
    let weak_sender = sender.downgrade();
    tokio::spawn(async move {
        let mut interval = tokio::time::interval(Duration::from_millis(300));
        loop {
            tokio::select! {
                response = responses.message() => if !matches!(response, Ok(Some(_))) { return },
                _ = interval.tick() => {
                    let Some(sender) = weak_sender.upgrade() else { return };
                    let _ = sender.send(request.clone()).await;
                }
            }
        }
    });
    sender
}

#[tokio::test]
async fn s1_a_lock_goes_from_holder_to_waiter_through_different_agents() {
    let cluster = Plan::new(3).form_quorate().await;
    let (session_a, session_b) = (open(cluster.agent("n1"), 60).await, open(cluster.agent("n2"), 60).await);
    let first = acquire(cluster.agent("n2"), &session_a.session, "db/migrate").await.unwrap();
    assert_eq!(
        acquire(cluster.agent("n3"), &session_a.session, "db/migrate").await.unwrap(),
        first,
        "a retry elsewhere"
    );
    let get = || latest_lock(cluster.agent("n1"), "db/migrate");
    let waiter = async { acquire(cluster.agent("n3"), &session_b.session, "db/migrate").await.unwrap() };
    let release = async {
        wait_until("the other one queues", async || get().await.waiting_session_ids == [session_b.session_id.clone()])
            .await;
        let request =
            ReleaseLockRequest { session: session_a.session.clone(), path: "db/migrate".into(), ..<_>::default() };
        LockServiceClient::new(cluster.agent("n1").channel()).release_lock(request).await.unwrap();
    };
    let (second, ()) = tokio::join!(waiter, release);
    assert!(second > first, "{second:?} after {first:?}");
    assert_eq!(get().await.holders[0].session_id, session_b.session_id);
    assert_eq!(refusal_reason(cluster.agent("n1"), &session_a.session, "db/migrate").await, "NAME_HELD");
}

#[tokio::test]
async fn s2_grants_survive_leader_crash() {
    let mut cluster = Plan::new(3).form_quorate().await;
    let leader = cluster.primary().await;
    let others: Vec<String> = cluster.others(&leader).into_iter().map(str::to_owned).collect();
    let session = open(cluster.agent(&leader), 20).await;
    let token = acquire(cluster.agent(&others[0]), &session.session, "lock").await.unwrap();
    let bound = BindNameRequest {
        session: session.session.clone(),
        path: "service/a".into(),
        value: b"1".to_vec(),
        expected_revision: Some(0),
        request_id: "bind-1".into(),
        ..<_>::default()
    };
    let mut names = NameServiceClient::new(cluster.agent(&others[1]).channel());
    let first = names.bind_name(bound.clone()).await.unwrap().into_inner();
    cluster.agent_mut(&leader).sigkill();
    let again = names.bind_name(bound).await.unwrap().into_inner();
    assert_eq!(again.modified_revision, first.modified_revision, "a retry is answered alike, by another leader");
    assert_eq!(acquire(cluster.agent(&others[0]), &session.session, "lock").await.unwrap(), token);
    let rival = open(cluster.agent(&others[1]), 20).await;
    assert_eq!(refusal_reason(cluster.agent(&others[1]), &rival.session, "lock").await, "NAME_HELD");
    // The restarted agent has the same state, and reports it under a later epoch.
    cluster.agent_mut(&leader).restart();
    cluster.quorum_all().await;
    let request =
        GetNameRequest { path: "service/a".into(), consistency: Consistency::Latest.into(), require_quorum: false };
    let mut names = NameServiceClient::new(cluster.agent(&leader).channel());
    let response = names.get_name(request).await.unwrap().into_inner();
    assert_eq!(response.bindings[0].value, b"1");
    assert!(response.header.unwrap().epoch > token.0);
}

#[tokio::test]
async fn s1_state_loss_delays_grants_until_lost_sessions_expire() {
    let mut cluster = Plan::new(3).form_quorate().await;
    // This session's client never calls again, so it never learns that the session was lost.
    let start = Instant::now();
    let lost = open(cluster.agent("n1"), 10).await;
    let token = acquire(cluster.agent("n1"), &lost.session, "lock").await.unwrap();
    let all = ["n1", "n2", "n3"];
    cluster.kill_and_restart(&all);
    cluster.quorum_all().await;
    let next = open(cluster.agent("n2"), 10).await;
    // Keep the session alive at two agents, of which at most one will be killed.
    let _alive =
        (keep_alive(cluster.agent("n2"), &next.session).await, keep_alive(cluster.agent("n3"), &next.session).await);
    assert_eq!(refusal_reason(cluster.agent("n2"), &next.session, "lock").await, "NAME_DELAYED");
    let lock = latest_lock(cluster.agent("n3"), "lock").await;
    assert!(lock.delayed && lock.holders.is_empty(), "{lock:?}");
    let bind = BindNameRequest { session: next.session.clone(), path: "service/a".into(), ..<_>::default() };
    let status = NameServiceClient::new(cluster.agent("n3").channel()).bind_name(bind).await;
    assert_eq!(reason(&status.unwrap_err()), "NAME_DELAYED");
    // The queued client gets the lock when the wait is over, although the leader has changed meanwhile.
    let leader = cluster.primary().await;
    cluster.agent_mut(&leader).sigkill();
    let other = cluster.others(&leader)[0].to_owned();
    assert!(acquire(cluster.agent(&other), &next.session, "lock").await.unwrap() > token);
    assert!(start.elapsed() > Duration::from_secs(10), "{:?}", start.elapsed());
}

#[tokio::test]
async fn wait_for_missing_voter_follows_voter_grace_setting() {
    let mut cluster = Plan::new(3).flags(&["--voter-grace=1h"]).form_quorate().await;
    cluster.agent("n1").client().set_setting("voter_grace", "1s").await.unwrap();
    let lost = open(cluster.agent("n1"), 2).await;
    cluster.kill(&["n2", "n3"]);
    cluster.agent_mut("n2").restart();
    let next = wait_for("a session", MAX_WAIT, async || {
        let request = OpenSessionRequest { ttl: secs(2), ..OpenSessionRequest::default() };
        SessionServiceClient::new(cluster.agent("n2").channel()).open_session(request).await
    });
    assert_ne!(next.await.into_inner().session, lost.session);
}

#[tokio::test]
async fn session_expires_only_without_keep_alives() {
    let cluster = Plan::new(3).form_quorate().await;
    let start = Instant::now();
    let (silent, alive) = (open(cluster.agent("n1"), 10).await, open(cluster.agent("n2"), 10).await);
    let _alive = keep_alive(cluster.agent("n3"), &alive.session).await;
    acquire(cluster.agent("n1"), &silent.session, "lock").await.unwrap();
    acquire(cluster.agent("n2"), &alive.session, "other").await.unwrap();
    // The lock is granted when the silent session expires, and not before. The silent session's own request fails with
    // the reason.
    let (waited, granted) = tokio::join!(
        acquire(cluster.agent("n1"), &silent.session, "other"),
        acquire(cluster.agent("n2"), &alive.session, "lock")
    );
    granted.unwrap();
    assert_eq!(reason(&waited.unwrap_err()), "SESSION_ENDED");
    assert!(start.elapsed() > Duration::from_secs(10), "{:?}", start.elapsed());
    let mut sessions = SessionServiceClient::new(cluster.agent("n3").channel());
    // n3 reads its own copy, which can lag behind those of n1 and n2.
    let ended = wait_for("n3 to learn of the end", MAX_WAIT, async || {
        let get = GetSessionRequest { session_id: silent.session_id.clone(), ..<_>::default() };
        sessions.clone().get_session(get).await.err().ok_or("the session lives")
    })
    .await;
    assert_eq!(reason(&ended), "SESSION_ENDED");
    let get = GetSessionRequest { session_id: alive.session_id, ..<_>::default() };
    let response = sessions.get_session(get).await.unwrap().into_inner().session.unwrap();
    assert_eq!((response.paths, response.label.as_str()), (vec!["lock".to_owned(), "other".to_owned()], "test"));
    // A keep-alive stream for an ended session ends with the reason.
    let (_sender, requests) = mpsc::channel::<KeepAliveRequest>(1);
    _sender.send(KeepAliveRequest { session: silent.session.clone() }).await.unwrap();
    let mut responses = sessions.keep_alive(ReceiverStream::new(requests)).await.unwrap().into_inner();
    assert_eq!(reason(&responses.message().await.unwrap_err()), "SESSION_ENDED");
}

async fn hold(agent: &Agent, path: &str) -> Streaming<HoldLockResponse> {
    let request = HoldLockRequest { claim: Some(lock_claim(path)), ttl: secs(2), ..HoldLockRequest::default() };
    LockServiceClient::new(agent.channel()).hold_lock(request).await.unwrap().into_inner()
}

/// Returns the next message that is more than a confirmation that the lock is still held.
async fn next_change(stream: &mut Streaming<HoldLockResponse>) -> hold_lock_response::Message {
    loop {
        match next_message(stream).await.message.unwrap() {
            hold_lock_response::Message::Extended(_) => {}
            other => return other,
        }
    }
}

#[tokio::test]
async fn hold_lock_without_session_holds_until_call_ends() {
    let cluster = Plan::new(3).form_quorate().await;
    let mut first = hold(cluster.agent("n1"), "lock").await;
    let hold_lock_response::Message::Held(held) = next_change(&mut first).await else { panic!("not held") };
    let mut second = hold(cluster.agent("n2"), "lock").await;
    let hold_lock_response::Message::Queued(queued) = next_change(&mut second).await else { panic!("not queued") };
    assert_eq!((queued.ahead, queued.holder_session_ids, queued.delayed), (0, vec![held.session_id], false));
    assert_eq!(latest_lock(cluster.agent("n3"), "lock").await.waiting, 1);
    drop(first);
    let hold_lock_response::Message::Held(again) = next_change(&mut second).await else { panic!("not held") };
    let second = again.token.unwrap();
    let first = held.token.unwrap();
    assert!((second.epoch, second.counter) > (first.epoch, first.counter));
    // When another client closes the session, the holder is notified.
    let session = open(cluster.agent("n1"), 60).await;
    let claim = Some(lock_claim("mine"));
    let request = HoldLockRequest { session: session.session.clone(), claim, ..<_>::default() };
    let mut locks = LockServiceClient::new(cluster.agent("n1").channel());
    let mut mine = locks.hold_lock(request).await.unwrap().into_inner();
    assert!(matches!(next_change(&mut mine).await, hold_lock_response::Message::Held(_)));
    let close = CloseSessionRequest { session: session.session };
    let mut sessions = SessionServiceClient::new(cluster.agent("n2").channel());
    sessions.close_session(close.clone()).await.unwrap();
    let hold_lock_response::Message::Lost(lost) = next_change(&mut mine).await else { panic!("not lost") };
    assert_eq!(lost.reason(), EndReason::Closed);
    sessions.close_session(close).await.expect("closing is safe to repeat");
}

/// A client that cancels many calls at once keeps its connection, and everything that it holds over that connection.
#[tokio::test]
async fn cancelled_calls_keep_connection_open() {
    let cluster = Plan::new(1).form_quorate().await;
    let channel = cluster.agent("n1").channel();
    let request = HoldLockRequest { claim: Some(lock_claim("lock")), ttl: secs(2), ..HoldLockRequest::default() };
    let mut held = LockServiceClient::new(channel.clone()).hold_lock(request).await.unwrap().into_inner();
    assert!(matches!(next_change(&mut held).await, hold_lock_response::Message::Held(_)));
    for _ in 0..10 {
        let calls = (0..400).map(|_| {
            let mut locks = LockServiceClient::new(channel.clone());
            async move { locks.get_lock(GetLockRequest { path: "lock".into(), ..<_>::default() }).await }
        });
        let _ = timeout(Duration::from_millis(2), futures_util::future::join_all(calls)).await;
    }
    for _ in 0..2 {
        assert!(matches!(next_message(&mut held).await.message, Some(hold_lock_response::Message::Extended(_))));
    }
}

#[tokio::test]
async fn b1_a_double_barrier_is_passed_and_left_together() {
    let cluster = Plan::new(3).form_quorate().await;
    let plan = || Some(BarrierPlan { parties: Some(Parties::Count(3)), is_double: true, ..BarrierPlan::default() });
    let pass = async |name: &str| {
        let agent = cluster.agent(name);
        let session = open(agent, 60).await.session;
        let mut barriers = BarrierServiceClient::new(agent.channel());
        for generation in 1..=2 {
            let enter = EnterBarrierRequest {
                session: session.clone(),
                path: "job".into(),
                plan: plan(),
                request_id: format!("enter-{generation}"),
                ..<_>::default()
            };
            let entered = barriers.enter_barrier(enter).await.unwrap().into_inner();
            assert_eq!(entered.generation, generation);
            let request_id = format!("leave-{generation}");
            let leave = LeaveBarrierRequest { session: session.clone(), path: "job".into(), request_id };
            assert_eq!(barriers.leave_barrier(leave).await.unwrap().into_inner().generation, generation);
        }
    };
    timeout(MAX_WAIT, async { tokio::join!(pass("n1"), pass("n2"), pass("n3")) }).await.expect("all pass");
    let get = GetBarrierRequest { path: "job".into(), ..<_>::default() };
    let mut barriers = BarrierServiceClient::new(cluster.agent("n2").channel());
    let barrier = barriers.get_barrier(get).await.unwrap().into_inner().barrier.unwrap();
    assert_eq!((barrier.generation, barrier.past.len()), (3, 2));
    // A participant that waits for too many others gets an error at the deadline, also without a session.
    let plan = BarrierPlan { parties: Some(Parties::Count(2)), deadline: secs(1), ..BarrierPlan::default() };
    let enter = EnterBarrierRequest { path: "late".into(), plan: Some(plan), ..EnterBarrierRequest::default() };
    let broken = timeout(MAX_WAIT, barriers.enter_barrier(enter)).await.expect("an answer in time").unwrap_err();
    assert_eq!(reason(&broken), "BARRIER_BROKEN");
    assert_eq!(broken.get_details_error_info().unwrap().metadata["why"], "overdue");
}

#[tokio::test]
async fn election_is_observed_across_log_leader_crash() {
    let mut cluster = Plan::new(3).form_quorate().await;
    let holder = cluster.primary().await;
    let others: Vec<String> = cluster.others(&holder).into_iter().map(str::to_owned).collect();
    let mut elections = ElectionServiceClient::new(cluster.agent(&others[0]).channel());
    let observe = ObserveLeaderRequest { path: "boss".into(), require_quorum: false };
    let mut stream = elections.observe_leader(observe).await.unwrap().into_inner();
    let mut leader = async || loop {
        match next_message(&mut stream).await.message.unwrap() {
            observe_leader_response::Message::Leader(leader) => return Some(leader.value),
            observe_leader_response::Message::NoLeader(_) => return None,
            observe_leader_response::Message::Bookmark(_) => {}
        }
    };
    assert_eq!(leader().await, None);
    let (session_a, session_b) = (open(cluster.agent(&others[0]), 60).await, open(cluster.agent(&others[1]), 60).await);
    let campaign = |session: &OpenSessionResponse, value: &[u8]| CampaignRequest {
        session: session.session.clone(),
        path: "boss".into(),
        value: value.to_vec(),
        ..CampaignRequest::default()
    };
    elections.campaign(campaign(&session_a, b"one")).await.unwrap();
    assert_eq!(leader().await, Some(b"one".to_vec()));
    let mut others_elections = ElectionServiceClient::new(cluster.agent(&others[1]).channel());
    let second = tokio::spawn(async move { others_elections.campaign(campaign(&session_b, b"two")).await });
    cluster.agent_mut(&holder).sigkill();
    let resign = ResignRequest { session: session_a.session, path: "boss".into(), ..ResignRequest::default() };
    let queued = async || {
        let request = GetLockRequest { path: "boss".into(), ..GetLockRequest::default() };
        let mut locks = LockServiceClient::new(cluster.agent(&others[0]).channel());
        reason(&locks.get_lock(request).await.unwrap_err()) == "NAME_MISMATCH"
    };
    wait_until("the agents go on", queued).await;
    elections.resign(resign).await.unwrap();
    timeout(MAX_WAIT, second).await.expect("elected in time").unwrap().unwrap();
    while leader().await != Some(b"two".to_vec()) {}
    let request =
        GetLeaderRequest { path: "boss".into(), consistency: Consistency::Latest.into(), require_quorum: false };
    assert_eq!(elections.get_leader(request).await.unwrap().into_inner().leader.unwrap().value, b"two");
}

#[tokio::test]
async fn e1_a_watch_resumes_at_another_agent() {
    let cluster = Plan::new(3).form_quorate().await;
    let session = open(cluster.agent("n1"), 60).await.session;
    let bind = async |path: &str| {
        let request = BindNameRequest { session: session.clone(), path: path.into(), ..BindNameRequest::default() };
        NameServiceClient::new(cluster.agent("n1").channel()).bind_name(request).await.unwrap();
    };
    bind("service/a").await;
    bind("other/x").await;
    let watch = async |name: &str, cursor: &str| {
        let request = WatchNamesRequest { prefix: "service/".into(), cursor: cursor.into(), require_quorum: false };
        let mut names = NameServiceClient::new(cluster.agent(name).channel());
        names.watch_names(request).await.unwrap().into_inner()
    };
    let mut stream = watch("n2", "").await;
    let mut next = async || loop {
        let message = next_message(&mut stream).await;
        match message.message.unwrap() {
            Message::Snapshot(snapshot) => {
                let paths: Vec<_> = snapshot.bindings.into_iter().map(|binding| binding.path).collect();
                return (format!("all {paths:?}"), message.cursor);
            }
            Message::Bound(binding) => return (binding.path, message.cursor),
            Message::Unbound(unbound) => panic!("{unbound:?}"),
            Message::Bookmark(_) => {}
        }
    };
    // The copy of n2 may be a moment behind.
    let (first, mut cursor) = next().await;
    if first != "all [\"service/a\"]" {
        let (path, at) = next().await;
        assert_eq!(path, "service/a");
        cursor = at;
    }
    bind("service/b").await;
    bind("service/c").await;
    let mut resumed = watch("n3", &cursor).await;
    let mut paths = Vec::new();
    while paths.len() < 2 {
        if let Some(Message::Bound(binding)) = next_message(&mut resumed).await.message {
            paths.push(binding.path);
        }
    }
    assert_eq!(paths, ["service/b", "service/c"]);
    let request = ListNamesRequest { page_size: 2, consistency: Consistency::Latest.into(), ..<_>::default() };
    let mut names = NameServiceClient::new(cluster.agent("n2").channel());
    let page = names.list_names(request.clone()).await.unwrap().into_inner();
    let more = ListNamesRequest { page_token: page.next_page_token, ..request };
    let rest = names.list_names(more).await.unwrap().into_inner();
    let all: Vec<_> = page.bindings.into_iter().chain(rest.bindings).map(|binding| binding.path).collect();
    assert_eq!(all, ["other/x", "service/a", "service/b", "service/c"]);
    assert_eq!(rest.next_page_token, "");
}

#[tokio::test]
async fn bad_input_is_named_and_changes_nothing() {
    let cluster = Plan::new(1).form_quorate().await;
    let agent = cluster.agent("n1");
    let session = open(agent, 60).await;
    let mut names = NameServiceClient::new(agent.channel());
    let bind = |session: &str, path: &str, value: Vec<u8>| BindNameRequest {
        session: session.into(),
        path: path.into(),
        value,
        ..BindNameRequest::default()
    };
    let wrong = format!("{}.{:032x}", session.session_id, 1);
    let cases = [
        (bind("", "a", vec![]), "SESSION_REQUIRED"),
        (bind("nonsense", "a", vec![]), "BAD_REQUEST"),
        (bind(&wrong, "a", vec![]), "SESSION_TOKEN_WRONG"),
        (bind(&format!("999999-1.{:032x}", 1), "a", vec![]), "SESSION_UNKNOWN"),
        (bind(&session.session, "/a", vec![]), "BAD_REQUEST"),
        (bind(&session.session, "a//b", vec![]), "BAD_REQUEST"),
        (bind(&session.session, "a", vec![0; 64 * 1024 + 1]), "LIMIT_REACHED"),
        (BindNameRequest { expected_revision: Some(7), ..bind(&session.session, "a", vec![]) }, "NAME_CHANGED"),
        (BindNameRequest { request_id: "x".repeat(129), ..bind(&session.session, "a", vec![]) }, "BAD_REQUEST"),
    ];
    for (request, expected) in cases {
        let status = names.bind_name(request).await.unwrap_err();
        assert_eq!(reason(&status), expected, "{status:?}");
    }
    let all = names.list_names(ListNamesRequest::default()).await.unwrap().into_inner();
    assert_eq!(all.bindings, []);
    let watch = WatchNamesRequest { cursor: "nonsense".into(), ..WatchNamesRequest::default() };
    assert_eq!(reason(&names.watch_names(watch).await.unwrap_err()), "BAD_CURSOR");
    let open = OpenSessionRequest { ttl: secs(7200), ..OpenSessionRequest::default() };
    let status = SessionServiceClient::new(agent.channel()).open_session(open).await.unwrap_err();
    assert_eq!(reason(&status), "BAD_REQUEST");
    assert_eq!(status.get_details_error_info().unwrap().metadata["field"], "ttl");
}
