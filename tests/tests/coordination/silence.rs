//! Tests of idle streams with generated stubs: the agent is never silent, and a silent client loses its lock.

use std::time::{Duration, Instant};

use quorate::v1::{
    AwaitBarrierRequest, BarrierPlan, EnterBarrierRequest, HoldLockRequest, HoldLockResponse, OpenSessionRequest,
    await_barrier_response, barrier_plan::Parties, barrier_service_client::BarrierServiceClient,
    hold_lock_response::Message, lock_service_client::LockServiceClient, session_service_client::SessionServiceClient,
};
use quorate_tests::{Agent, MAX_WAIT, Plan, lock_claim, next_message, services::LONG_TIMEOUTS};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    sync::oneshot,
    time::timeout,
};
use tonic::{Streaming, transport::Channel};

async fn session(agent: &Agent) -> String {
    let request = OpenSessionRequest { ttl: Duration::from_secs(600).try_into().ok(), ..<_>::default() };
    SessionServiceClient::new(agent.channel()).open_session(request).await.unwrap().into_inner().session
}

async fn hold(channel: Channel, request: HoldLockRequest) -> Streaming<HoldLockResponse> {
    let claim = Some(lock_claim("job"));
    LockServiceClient::new(channel).hold_lock(HoldLockRequest { claim, ..request }).await.unwrap().into_inner()
}

/// Returns a channel through a relay, and a sender that stops the relay. The connection stays open then, as that of a frozen client does.
async fn relay(agent: &Agent) -> (Channel, oneshot::Sender<()>) {
    let (relay, api, (freeze, frozen)) =
        (TcpListener::bind("127.0.0.1:0").await.unwrap(), agent.api().to_owned(), oneshot::channel::<()>());
    let channel = Channel::from_shared(format!("http://{}", relay.local_addr().unwrap())).unwrap().connect_lazy();
    tokio::spawn(async move {
        let (mut client, mut agent) = (relay.accept().await.unwrap().0, TcpStream::connect(api).await.unwrap());
        tokio::select! {
            _ = copy_bidirectional(&mut client, &mut agent) => {}
            _ = frozen => std::future::pending().await,
        }
    });
    (channel, freeze)
}

/// Waits for the grant. Returns a time until which the lock is valid, if the call began after `start`.
async fn wait_for_grant(stream: &mut Streaming<HoldLockResponse>, start: Instant) -> Instant {
    loop {
        if let Some(Message::Held(held)) = next_message(stream).await.message {
            return start + Duration::try_from(held.valid_for.unwrap()).unwrap();
        }
    }
}

fn with_ttl(seconds: u64) -> HoldLockRequest {
    HoldLockRequest { ttl: Duration::from_secs(seconds).try_into().ok(), ..<_>::default() }
}

#[tokio::test]
async fn unreachable_holder_keeps_lock_for_promised_time() {
    let check = async |stops_agent: bool| {
        let keepalive = if stops_agent { "--keepalive=30s" } else { "--keepalive=1s" };
        let cluster = Plan::new(3).flags(&LONG_TIMEOUTS).flags(&[keepalive]).form_quorate().await;
        let leader = cluster.primary().await;
        let follower = if leader == "n1" { "n2" } else { "n1" };
        let ((channel, freeze), start) = (relay(cluster.agent(follower)).await, Instant::now());
        let mut first = hold(channel, with_ttl(12)).await;
        let valid_until = wait_for_grant(&mut first, start).await;
        let mut second = hold(cluster.agent(&leader).channel(), HoldLockRequest::default()).await;
        freeze.send(()).unwrap();
        if stops_agent {
            cluster.agent(follower).sigterm();
        }
        wait_for_grant(&mut second, start).await;
        assert!(Instant::now() >= valid_until, "two holders; the agent was stopped: {stops_agent}");
    };
    tokio::join!(check(false), check(true));
}

#[tokio::test]
async fn ending_idle_call_or_connection_frees_lock_at_once() {
    let cluster = Plan::new(1).flags(&LONG_TIMEOUTS).form_quorate().await;
    let n1 = cluster.agent("n1");
    for keeps_connection in [true, false] {
        let channel = n1.channel();
        let _connection = keeps_connection.then(|| channel.clone());
        let mut first = hold(channel, with_ttl(3600)).await;
        wait_for_grant(&mut first, Instant::now()).await;
        let mut second = hold(n1.channel(), HoldLockRequest::default()).await;
        // The second message comes after 5 s.
        for _ in 0..2 {
            assert!(matches!(next_message(&mut second).await.message, Some(Message::Queued(_))));
        }
        drop(first);
        timeout(MAX_WAIT, wait_for_grant(&mut second, Instant::now())).await.expect("the lock is free");
    }
}

#[tokio::test]
async fn a_client_of_hold_lock_that_falls_silent_loses_its_lock() {
    let cluster = Plan::new(1).flags(&LONG_TIMEOUTS).form_quorate().await;
    let n1 = cluster.agent("n1");
    let (channel, freeze) = relay(n1).await;
    let mut first = hold(channel, with_ttl(3)).await;
    wait_for_grant(&mut first, Instant::now()).await;
    let mut second = hold(n1.channel(), HoldLockRequest::default()).await;
    // The second message comes after more than the TTL: a client that answers keeps its lock.
    for _ in 0..2 {
        assert!(matches!(next_message(&mut second).await.message, Some(Message::Queued(_))));
    }

    freeze.send(()).unwrap();
    // The agent closes a connection without answers only after 40 s.
    for _ in 0..4 {
        if matches!(next_message(&mut second).await.message, Some(Message::Held(_))) {
            return;
        }
    }
    panic!("the silent client still has the lock");
}

#[tokio::test]
async fn lock_of_session_is_confirmed_periodically() {
    let cluster = Plan::new(1).flags(&LONG_TIMEOUTS).form_quorate().await;
    let n1 = cluster.agent("n1");
    let mut held = hold(n1.channel(), HoldLockRequest { session: session(n1).await, ..<_>::default() }).await;
    while !matches!(next_message(&mut held).await.message, Some(Message::Held(_))) {}
    assert!(matches!(next_message(&mut held).await.message, Some(Message::Extended(_))));
}

#[tokio::test]
async fn await_barrier_sends_bookmarks_until_all_have_arrived() {
    use await_barrier_response::Message::{Bookmark, Passed};
    let cluster = Plan::new(1).flags(&LONG_TIMEOUTS).form_quorate().await;
    let n1 = cluster.agent("n1");
    let arrive = async |session| {
        let plan = Some(BarrierPlan { parties: Some(Parties::Count(2)), ..<_>::default() });
        let enter = Some(EnterBarrierRequest { session, path: "gate".into(), plan, ..<_>::default() });
        let request = AwaitBarrierRequest { enter, require_quorum: false };
        BarrierServiceClient::new(n1.channel()).await_barrier(request).await.unwrap().into_inner()
    };
    let mut first = arrive(String::new()).await;
    for _ in 0..2 {
        assert!(matches!(next_message(&mut first).await.message, Some(Bookmark(_))));
    }
    let second = arrive(session(n1).await).await;
    for mut stream in [first, second] {
        while !matches!(next_message(&mut stream).await.message, Some(Passed(_))) {}
        assert_eq!(stream.message().await.unwrap(), None);
    }
}
