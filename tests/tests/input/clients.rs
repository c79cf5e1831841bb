//! Tests with bad clients and with many clients: each gets a specific error or a limit error, and the agent's memory
//! stays bounded.

use futures_util::{StreamExt, stream};
use quorate::v1::{
    self, SnapshotReason, WatchEventsRequest, WatchEventsResponse, event, event_service_client::EventServiceClient,
    membership_service_client::MembershipServiceClient, watch_events_response::Message,
};
use quorate_tests::{
    Agent, MAX_WAIT, Plan, StabilityCheck, ViewKey, id_of, next_message, services::LONG_TIMEOUTS, wait_for,
};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    task::JoinSet,
    time::timeout,
};
use tonic::{
    Code, Status, Streaming,
    transport::{Channel, Endpoint},
};
use tonic_types::StatusExt;

fn endpoint(agent: &Agent) -> Endpoint {
    Endpoint::from_shared(format!("http://{}", agent.api())).unwrap()
}

async fn connect(agent: &Agent) -> Channel {
    timeout(MAX_WAIT, endpoint(agent).connect()).await.expect("a connection in time").unwrap()
}

/// Raises this process's limit of open files to the maximum.
fn raise_open_files() {
    let limit = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit }).unwrap();
}

/// Returns the code of an error, its documented reason, and the field or limit that it names.
fn reason(status: &Status) -> (Code, String, Option<String>) {
    let info = status.get_details_error_info().unwrap_or_else(|| panic!("no reason: {status:?}"));
    assert_eq!(info.domain, "quorate.v1");
    let subject = info.metadata.get("field").or_else(|| info.metadata.get("limit_of"));
    (status.code(), info.reason, subject.cloned())
}

async fn message(stream: &mut Streaming<WatchEventsResponse>) -> Message {
    next_message(stream).await.message.expect("a message that says something")
}

/// Reads until the stream reports this view. Returns the reasons of the snapshots that restarted the stream.
async fn read_until_view(stream: &mut Streaming<WatchEventsResponse>, view: &ViewKey) -> Vec<SnapshotReason> {
    let mut reasons = Vec::new();
    loop {
        let reported = match message(stream).await {
            Message::Snapshot(snapshot) => {
                reasons.push(snapshot.reason());
                snapshot.view
            }
            Message::Event(v1::Event { kind: Some(event::Kind::View(view)), .. }) => Some(view),
            _ => None,
        };
        if reported.as_ref().map(id_of).as_ref() == Some(view) {
            return reasons;
        }
    }
}

/// Returns the next view that the stream reports.
async fn next_view(mut stream: Streaming<WatchEventsResponse>) -> ViewKey {
    loop {
        if let Message::Event(v1::Event { kind: Some(event::Kind::View(view)), .. }) = message(&mut stream).await {
            return id_of(&view);
        }
    }
}

#[tokio::test]
async fn bad_requests_are_refused_with_reason() {
    let cluster = Plan::new(2).flags(&LONG_TIMEOUTS).form().await;
    let baseline = StabilityCheck::start(&cluster).await;
    let channel = connect(cluster.agent("n1")).await;
    let mut events = EventServiceClient::new(channel.clone());
    let mut membership = MembershipServiceClient::new(channel);
    let bad = |field: &str| (Code::InvalidArgument, "BAD_REQUEST".to_owned(), Some(field.to_owned()));
    for cursor in ["x", "AAAA", "%%%", "ä", &"A".repeat(600_000)] {
        let request = WatchEventsRequest { cursor: cursor.to_owned(), ..<_>::default() };
        let status = events.watch_events(request).await.unwrap_err();
        assert_eq!(reason(&status), (Code::InvalidArgument, "BAD_CURSOR".to_owned(), None), "{status}");
    }
    for kind in [0, 10, 99, -1, i32::MAX] {
        let request = WatchEventsRequest { kinds: vec![kind], ..<_>::default() };
        let status = events.watch_events(request).await.unwrap_err();
        assert_eq!(reason(&status), bad("kinds"), "{status}");
        assert!(status.message().contains(&kind.to_string()), "{status}");
    }
    for page_token in ["x", "AQ", "%%%", &"A".repeat(100_000)] {
        let request = v1::ListNodesRequest { page_token: page_token.to_owned(), ..Default::default() };
        let status = membership.list_nodes(request).await.unwrap_err();
        assert_eq!(reason(&status), (Code::InvalidArgument, "BAD_PAGE_TOKEN".to_owned(), None), "{status}");
    }
    let request = v1::ListNodesRequest { page_size: u32::MAX, ..Default::default() };
    assert_eq!(reason(&membership.list_nodes(request).await.unwrap_err()), bad("page_size"));
    for length in [1024 * 1024 + 1, 64 * 1024 * 1024] {
        let request = v1::GetNodeRequest { node_name: "x".repeat(length) };
        let status = membership.get_node(request).await.unwrap_err();
        assert_eq!(reason(&status), bad("request"), "{status}");
        assert!(status.message().contains("1048576"), "what is allowed: {status}");
    }
    baseline.verify(&cluster).await;
}

#[tokio::test]
async fn undecodable_request_is_refused_with_reason() {
    let cluster = Plan::new(1).form().await;
    let n1 = cluster.agent("n1");
    // A string that is longer than its message, and messages with an unknown compression.
    for body in [&b"\0\0\0\0\x02\x0a\x7f"[..], b"\x01\0\0\0\x02\x0a\x7f", b"\x07\0\0\0\0"] {
        let response = grpc_web(n1, body, body.len()).await;
        assert!(
            response.contains("grpc-status: 3") && response.contains("request:%20cannot%20be%20read"),
            "{response}"
        );
        assert!(response.contains("grpc-status-details-bin"), "{response}");
    }
}

/// Calls GetNode as a browser does, with this body and a declared length of `length`. Returns the whole response.
async fn grpc_web(agent: &Agent, body: &[u8], length: usize) -> String {
    let mut tcp = TcpStream::connect(agent.api()).await.unwrap();
    let head = format!(
        "POST /quorate.v1.MembershipService/GetNode HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
         Content-Type: application/grpc-web+proto\r\nContent-Length: {length}\r\n\r\n"
    );
    tcp.write_all(head.as_bytes()).await.unwrap();
    // An agent that has refused the request no longer reads it.
    let _ = tcp.write_all(body).await;
    let mut response = Vec::new();
    let _ =
        timeout(MAX_WAIT, tcp.read_to_end(&mut response)).await.expect("the agent answers, and ends the connection");
    String::from_utf8_lossy(&response).into_owned()
}

/// Many large requests that never complete.
#[tokio::test]
async fn l1_requests_that_never_end_are_bounded() {
    // The first requests must still hold their memory when a busy machine has read the last ones.
    let cluster = Plan::new(2).flags(&LONG_TIMEOUTS).flags(&["--handshake-timeout=15s"]).form().await;
    let baseline = StabilityCheck::start(&cluster).await;
    let n1 = cluster.agent("n1");
    // 900,000 bytes of a message of 1,000,000.
    let half = [&[0][..], &1_000_000_u32.to_be_bytes(), &vec![0; 900_000]].concat();
    let calls = (0..100).map(|_| grpc_web(n1, &half, 1_000_005));
    let responses: Vec<_> = stream::iter(calls).buffer_unordered(100).collect().await;
    let count = |status: &str| responses.iter().filter(|response| response.contains(status)).count();
    let (slow, full) = (count("grpc-status: 3"), count("grpc-status: 8"));
    println!("{slow} did not come in time, for {full} there was no room");
    assert!(slow > 0 && full > 0 && slow + full > 90, "{responses:?}");
    baseline.verify(&cluster).await;
}

#[tokio::test]
async fn l1_clients_over_limit_get_limit_reached() {
    raise_open_files();
    let cluster = Plan::new(2).flags(&LONG_TIMEOUTS).form().await;
    let baseline = StabilityCheck::start(&cluster).await;
    let n1 = cluster.agent("n1");
    let call = async || {
        let mut client = MembershipServiceClient::new(connect(n1).await);
        let response = client.get_view(v1::GetViewRequest {}).await;
        (client, response.map(drop))
    };
    let mut admitted = Vec::new();
    let refused = wait_for("a client for which there is no room", MAX_WAIT, async || {
        let batch: Vec<_> = stream::iter((0..50).map(|_| call())).buffer_unordered(50).collect().await;
        let (good, bad): (Vec<_>, Vec<_>) = batch.into_iter().partition(|(_, response)| response.is_ok());
        admitted.extend(good);
        bad.into_iter().find_map(|(_, response)| response.err()).ok_or(format!("{} are served", admitted.len()))
    })
    .await;
    println!("{} clients were served", admitted.len());
    let full = (Code::ResourceExhausted, "LIMIT_REACHED".to_owned(), Some("connections".to_owned()));
    assert_eq!(reason(&refused), full, "{refused}");
    assert!((900..=1000).contains(&admitted.len()), "{} of 1,000 were served", admitted.len());
    // These are more than the spare slots, and keep their connections.
    let further: Vec<_> = stream::iter((0..100).map(|_| call())).buffer_unordered(100).collect().await;
    for (_, response) in &further {
        assert_eq!(reason(response.as_ref().unwrap_err()), full);
    }
    for (client, _) in &mut admitted {
        client.get_view(v1::GetViewRequest {}).await.expect("who is in stays in");
    }
    admitted.clear();
    let room = async || call().await.1;
    wait_for("room again", MAX_WAIT, room).await;
    baseline.verify(&cluster).await;
}

/// Ten thousand readers of one agent all receive the new view.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_thousand_watchers_see_a_new_view() {
    raise_open_files();
    // On a busy machine, opening the streams takes so long that the first would get a keep-alive check.
    let mut cluster =
        Plan::new(3).flags(&LONG_TIMEOUTS).flags(&["--max-watchers=10000", "--keepalive=1h"]).form().await;
    let n1 = cluster.agent("n1");
    let open = async |channel: Channel| {
        let mut client = EventServiceClient::new(channel);
        let mut stream = client.watch_events(WatchEventsRequest::default()).await?.into_inner();
        assert!(matches!(message(&mut stream).await, Message::Snapshot(_)));
        Ok::<_, Status>(stream)
    };
    // Each stream is read from the start, because the client's HTTP/2 drops a connection with too many unread frames.
    // Many are opened at once, because on a busy machine each round waits for the bookmarks of all that are open.
    let mut readers = JoinSet::new();
    let channels: Vec<Channel> = stream::iter(0..10).then(|_| connect(n1)).collect().await;
    let opening = channels.iter().cycle().take(10_000).map(|channel| open(channel.clone()));
    let mut opened = stream::iter(opening).buffer_unordered(2_500);
    while let Some(stream) = opened.next().await {
        readers.spawn(next_view(stream.unwrap()));
    }
    let status = open(connect(n1).await).await.unwrap_err();
    let full = (Code::ResourceExhausted, "LIMIT_REACHED".to_owned(), Some("watch streams".to_owned()));
    assert_eq!(reason(&status), full, "{status}");
    println!("{} KiB resident with {} watchers", n1.memory("VmRSS") / 1024, readers.len());
    let view = id_of(&cluster.kill_and_agree("n3").await);
    while let Some(reported) = readers.join_next().await {
        assert_eq!(reported.unwrap(), view);
    }
    let n1 = cluster.agent("n1");
    println!("{} KiB at most", n1.memory("VmHWM") / 1024);
    assert!(n1.memory("VmHWM") < 1024 * 1024 * 1024);
}

/// The agent does not wait for a reader that does not read. That reader's stream restarts with a snapshot that reports
/// the lag.
#[tokio::test]
async fn e1_lagging_reader_gets_lagged_snapshot() {
    let mut cluster = Plan::new(3).flags(&["--event-buffer=16", "--damping-min=0s"]).form().await;
    // The window passes one byte at a time, and only while the stream is read.
    let narrow = endpoint(cluster.agent("n1")).initial_stream_window_size(1).connect().await.unwrap();
    let mut client = EventServiceClient::new(narrow);
    let mut slow = client.watch_events(WatchEventsRequest::default()).await.unwrap().into_inner();
    let before = cluster.agent("n1").memory("VmRSS");
    // Each start and each crash is three events.
    for _ in 0..5 {
        cluster.kill_and_agree("n3").await;
        cluster.restart_and_agree("n3").await;
    }
    let growth = cluster.agent("n1").memory("VmRSS").saturating_sub(before);
    assert!(growth < 64 * 1024 * 1024, "{growth} bytes more");
    let view = id_of(&cluster.agree_all().await);
    let reasons = read_until_view(&mut slow, &view).await;
    assert!(reasons.contains(&SnapshotReason::Lagged), "{reasons:?}");
    assert_eq!(reasons.first(), Some(&SnapshotReason::Start), "{reasons:?}");
    // From here on, the reader receives every event.
    let last = id_of(&cluster.kill_and_agree("n3").await);
    assert!(read_until_view(&mut slow, &last).await.is_empty(), "it began anew although it reads");
}
