//! Tests of the API services over a real connection, with a fake driver that the test controls.

#![allow(clippy::unwrap_used)]

mod bursts;
mod member_changes;

use std::{net::SocketAddr, sync::Arc, time::Duration};

use quorate_agent_host::clock::wall;
use quorate_agent_runtime::{
    driver::fake::{FakeDriver, identity},
    metrics::Metrics,
};
use quorate_agent_transport::ConnectionLimits;
use quorate_core::{Readiness, status::MembershipState};
use quorate_proto::v1::{
    self, EventKind, GetNodeRequest, GetViewRequest, ListEventsRequest, ListNodesRequest, SnapshotReason, ViewState,
    WatchEventsRequest, WatchEventsResponse, WatchMembershipRequest, WatchMembershipResponse,
    admin_service_client::AdminServiceClient, event, event_service_client::EventServiceClient,
    membership_service_client::MembershipServiceClient, membership_service_server::MembershipService,
    watch_events_response as events, watch_membership_response as membership,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
    time::{Instant, timeout},
};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Request, Status, Streaming, transport::Channel};
use tonic_health::pb::{HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient};
use tonic_reflection::pb::v1::{
    ServerReflectionRequest, server_reflection_client::ServerReflectionClient,
    server_reflection_request::MessageRequest, server_reflection_response::MessageResponse,
};
use tonic_types::StatusExt;

use super::{
    AgentInfo, AllowedHosts, ApiLayers, Context, LevelRouterLayer, RequestLimitLayer,
    membership::changes,
    serve,
    shared::{context::Handlers, watch::BOOKMARK_INTERVAL},
};

const TIMEOUT: Duration = Duration::from_secs(20);
const READY: Readiness = Readiness { stale: None, not_ready: None, is_cut_off: false, is_evicted: false };

/// An API of node `n1`.
struct TestApi {
    fake: FakeDriver,
    address: SocketAddr,
    channel: Channel,
    stopping: CancellationToken,
    server: JoinHandle<Result<(), String>>,
}

/// Starts an API that allows `watchers` watch streams, each of which may lag `buffer` events behind.
async fn api_with(watchers: usize, buffer: usize) -> TestApi {
    let fake = FakeDriver::new(buffer);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let info = AgentInfo {
        version: "1.2.3",
        cluster: "test".into(),
        levels: vec!["test".into()],
        identity: identity("n1"),
        boot_count: 1,
        api_address: address.to_string(),
        level: 0,
        site: String::new(),
        http_address: None,
        listen_addresses: vec![],
        advertise_addresses: vec![],
        config_toml: "x = 1".into(),
        start_time: wall(),
        start_instant: Instant::now(),
    };
    let stopping = CancellationToken::new();
    let metrics = Metrics::new("1.2.3", "test", "n1");
    let gate = quorate_agent_access::Gate::new(fake.handle.clone(), <_>::default(), metrics.clone());
    let context = Context::new(fake.handle.clone(), gate, info, metrics, watchers, stopping.clone());
    let intake = RequestLimitLayer::new(context.metrics(), TIMEOUT);
    let allowed = AllowedHosts::of(Vec::new(), "n1", None, context.metrics());
    let layers =
        ApiLayers { allowed_hosts: allowed, request_limit: intake, level_router: LevelRouterLayer::new("test", None) };
    let limits = ConnectionLimits {
        max_connections: 64,
        spare_connections: 0,
        probation_timeout: TIMEOUT,
        probation_bytes: 64 * 1024,
        refused: <_>::default(),
    };
    let server = tokio::spawn(serve(listener.into(), Arc::new(context), layers, limits, None, TIMEOUT));
    let channel = Channel::from_shared(format!("http://{address}")).unwrap().connect().await.unwrap();
    TestApi { fake, address, channel, stopping, server }
}

async fn api() -> TestApi {
    api_with(64, 1024).await
}

impl TestApi {
    fn membership(&self) -> MembershipServiceClient<Channel> {
        MembershipServiceClient::new(self.channel.clone())
    }

    fn events(&self) -> EventServiceClient<Channel> {
        EventServiceClient::new(self.channel.clone())
    }

    async fn watch(&self, cursor: &str) -> Streaming<WatchEventsResponse> {
        let request = WatchEventsRequest { cursor: cursor.into(), with_missed_views: true, ..<_>::default() };
        self.events().watch_events(request).await.unwrap().into_inner()
    }

    async fn watch_membership(&self, request: WatchMembershipRequest) -> Streaming<WatchMembershipResponse> {
        self.membership().watch_membership(request).await.unwrap().into_inner()
    }
}

async fn next<T>(stream: &mut Streaming<T>) -> T {
    timeout(TIMEOUT, stream.message()).await.expect("a message in time").unwrap().expect("no end")
}

fn reason(status: &Status) -> (Code, String) {
    (status.code(), status.get_details_error_info().map(|info| info.reason).unwrap_or_default())
}

/// Summarises a message of an event stream as a short text.
fn summarize(response: &WatchEventsResponse) -> String {
    assert!(!response.cursor.is_empty() && response.header.is_some());
    match response.message.as_ref().unwrap() {
        events::Message::Snapshot(snapshot) => {
            let view = snapshot.view.as_ref().map_or(0, |view| view.id.as_ref().unwrap().incarnation);
            let state = snapshot.state().as_str_name().trim_start_matches("VIEW_STATE_").to_owned();
            format!("{} {view} {state}", snapshot.reason().as_str_name().trim_start_matches("SNAPSHOT_REASON_"))
        }
        events::Message::Bookmark(_) => "bookmark".into(),
        events::Message::Coordination(snapshot) => format!("standing {}", snapshot.revision),
        events::Message::Recovery(_) => "services".into(),
        events::Message::Event(event) => {
            assert_eq!(event.cursor, response.cursor);
            summarize_event(event.kind.as_ref().unwrap())
        }
    }
}

fn summarize_event(kind: &event::Kind) -> String {
    let number = |id: &Option<v1::ViewId>| id.as_ref().unwrap().incarnation;
    match kind {
        event::Kind::View(view) if view.missed => format!("missed {}", number(&view.id)),
        event::Kind::View(view) => format!("view {}", number(&view.id)),
        event::Kind::TransitionStarted(started) => format!("left {}", number(&started.left_view_id)),
        event::Kind::ViewStable(stable) => format!("stable {}", number(&stable.view_id)),
        event::Kind::Quorum(quorum) => format!("quorum {}", quorum.epoch),
        event::Kind::Session(change) => format!("session {}", change.revision),
        event::Kind::Name(change) => format!("name {}", change.revision),
        event::Kind::Barrier(step) => format!("barrier {}", step.revision),
        event::Kind::Refusal(refusal) => format!("refusal {}", refusal.count),
        event::Kind::Recovery(change) => format!("recovery {}", change.epoch),
    }
}

/// Returns the next messages other than bookmarks, each with its cursor.
async fn next_with_cursors(stream: &mut Streaming<WatchEventsResponse>, count: usize) -> Vec<(String, String)> {
    let mut taken = Vec::new();
    while taken.len() < count {
        let response = next(stream).await;
        let summary = summarize(&response);
        if summary != "bookmark" {
            taken.push((summary, response.cursor));
        }
    }
    taken
}

async fn next_summaries(stream: &mut Streaming<WatchEventsResponse>, count: usize) -> Vec<String> {
    next_with_cursors(stream, count).await.into_iter().map(|(summary, _)| summary).collect()
}

#[tokio::test]
async fn a1_handler_refuses_request_without_permit() {
    let read = Handlers.get_view(Request::new(GetViewRequest {})).await.unwrap_err();
    let change = Handlers.evict_node(Request::new(v1::EvictNodeRequest::default())).await.unwrap_err();
    for status in [read, change] {
        assert_eq!((status.code(), status.message()), (Code::Internal, "the call has no permit"));
    }
}

#[tokio::test]
async fn get_view_fails_before_first_view() {
    let api = api().await;
    let status = api.membership().get_view(GetViewRequest {}).await.unwrap_err();
    assert_eq!(reason(&status), (Code::Unavailable, "NO_VIEW".into()));
    api.fake.install(1, &["n1", "n2"], &[]);
    api.fake.stabilise(1);
    let response = api.membership().get_view(GetViewRequest {}).await.unwrap().into_inner();
    assert_eq!(response.state(), ViewState::Stable);
    let view = response.view.unwrap();
    assert_eq!(view.members.len(), 2);
    assert!(!view.missed);
    assert_eq!(view.transition.unwrap().summary, "n2 joined");
    let header = response.header.unwrap();
    assert_eq!((header.cluster_id.as_str(), header.node_name.as_str()), ("test", "n1"));
    assert_eq!(header.view_id, view.id);
}

#[tokio::test]
async fn watch_sends_snapshot_then_events() {
    let api = api().await;
    api.fake.install(1, &["n1"], &[]);
    let mut watch = api.watch("").await;
    assert_eq!(next_summaries(&mut watch, 1).await, ["START 1 INSTALLED"]);
    api.fake.stabilise(1);
    api.fake.transition(1);
    api.fake.learn(2, &["n2"], &[]);
    api.fake.install(3, &["n1", "n2"], &[1, 2]);
    api.fake.stabilise(3);
    assert_eq!(next_summaries(&mut watch, 5).await, ["stable 1", "left 1", "missed 2", "view 3", "stable 3"]);
    assert_eq!(next_summaries(&mut api.watch("").await, 1).await, ["START 3 STABLE"]);
}

/// A stream resumed from any cursor delivers exactly what the uncut stream would have. Only the current state (stable,
/// or in transition) may be sent again, in place of the steps that led to it.
#[tokio::test]
async fn e1_resumed_stream_has_no_gap_or_duplicate() {
    let api = api().await;
    let mut watch = api.watch("").await;
    assert_eq!(next_summaries(&mut watch, 1).await, ["START 0 FORMING"]);
    api.fake.install(1, &["n1"], &[]);
    api.fake.stabilise(1);
    api.fake.transition(1);
    api.fake.learn(2, &["n2"], &[]);
    // n1 was proposed for this view, but moved on before it committed to the view.
    api.fake.learn(3, &["n1", "n3"], &[]);
    api.fake.install(4, &["n1", "n2", "n3"], &[1, 2, 3]);
    api.fake.stabilise(4);
    let all = next_with_cursors(&mut watch, 7).await;
    let views = ["view 1", "missed 2", "missed 3", "view 4"];
    for (n, (summary, cursor)) in all.iter().enumerate() {
        let mut resumed = api.watch(cursor).await;
        let first = next_summaries(&mut resumed, 1).await.remove(0);
        assert!(first.starts_with("RESUMED"), "{first}");
        let delivered = all[..=n].iter().filter(|(summary, _)| views.contains(&summary.as_str())).count();
        let mut rest: Vec<_> = views[delivered..].to_vec();
        if summary != "stable 4" {
            rest.push("stable 4");
        }
        assert_eq!(next_summaries(&mut resumed, rest.len()).await, rest, "after {summary}");
        // No past events remain: the next event is new.
        api.fake.transition(4);
        assert_eq!(next_summaries(&mut resumed, 1).await, ["left 4"], "after {summary}");
        api.fake.stabilise(4);
    }
}

#[tokio::test]
async fn resumed_stream_reports_current_state() {
    let api = api().await;
    api.fake.install(1, &["n1"], &[]);
    let cursor = next_with_cursors(&mut api.watch("").await, 1).await.remove(0).1;
    assert_eq!(next_summaries(&mut api.watch(&cursor).await, 1).await, ["RESUMED 1 INSTALLED"]);
    api.fake.stabilise(1);
    let stable = next_with_cursors(&mut api.watch(&cursor).await, 2).await;
    assert_eq!(stable[1].0, "stable 1");
    api.fake.transition(1);
    assert_eq!(next_summaries(&mut api.watch(&cursor).await, 2).await, ["RESUMED 1 INSTALLED", "left 1"]);
    assert_eq!(next_summaries(&mut api.watch(&stable[1].1).await, 2).await, ["RESUMED 1 STABLE", "left 1"]);
}

#[tokio::test]
async fn e1_node_without_view_refuses_cursor() {
    let (old, new) = (api().await, api().await);
    old.fake.install(1, &["n1"], &[]);
    let cursor = next_with_cursors(&mut old.watch("").await, 1).await.remove(0).1;
    let request = WatchEventsRequest { cursor, ..<_>::default() };
    let status = new.events().watch_events(request).await.unwrap_err();
    assert_eq!(reason(&status), (Code::Unavailable, "NO_VIEW".into()));
}

#[tokio::test]
async fn e1_cursor_ahead_waits_for_end_of_transition() {
    let (ahead, behind) = (api().await, api().await);
    for api in [&ahead, &behind] {
        api.fake.install(1, &["n1", "n2"], &[]);
        api.fake.transition(1);
    }
    ahead.fake.install(2, &["n1", "n2"], &[1]);
    let cursor = next_with_cursors(&mut ahead.watch("").await, 1).await.remove(0).1;
    let mut events = behind.events();
    let list = events.list_events(ListEventsRequest { cursor: cursor.clone(), ..ListEventsRequest::default() });
    let watch = behind.watch(&cursor);
    tokio::pin!(list, watch);
    assert!(timeout(Duration::from_millis(100), &mut watch).await.is_err(), "it begins before the view is here");
    assert!(timeout(Duration::from_millis(100), &mut list).await.is_err(), "it is listed before the view is here");
    behind.fake.install(2, &["n1", "n2"], &[1]);
    behind.fake.stabilise(2);
    assert_eq!(
        next_summaries(&mut timeout(TIMEOUT, watch).await.unwrap(), 2).await,
        ["RESUMED 2 INSTALLED", "stable 2"]
    );
    let listed = timeout(TIMEOUT, list).await.unwrap().unwrap().into_inner();
    assert!(listed.events.is_empty() && !listed.history_dropped, "{listed:?}");
}

#[tokio::test]
async fn e1_cursor_older_than_history_restarts_with_reason() {
    let api = api().await;
    api.fake.install(1, &["n1"], &[]);
    let cursor = next_with_cursors(&mut api.watch("").await, 1).await.remove(0).1;
    (2..40).for_each(|n| api.fake.install(n, &["n1"], &[n - 1]));
    assert_eq!(next_summaries(&mut api.watch(&cursor).await, 1).await, ["HISTORY_DROPPED 39 INSTALLED"]);
    let request = ListEventsRequest { cursor, ..ListEventsRequest::default() };
    assert!(api.events().list_events(request).await.unwrap().into_inner().history_dropped);
}

#[tokio::test]
async fn lagging_reader_gets_lagged_snapshot() {
    let api = api_with(8, 4).await;
    api.fake.install(1, &["n1"], &[]);
    let mut watch = api.watch("").await;
    assert_eq!(next_summaries(&mut watch, 1).await, ["START 1 INSTALLED"]);
    // The test runs on one thread, so the stream sees nothing of these before all are published.
    (2..20).for_each(|n| api.fake.install(n, &["n1"], &[n - 1]));
    assert_eq!(next_summaries(&mut watch, 1).await, ["LAGGED 19 INSTALLED"]);
    api.fake.stabilise(19);
    assert_eq!(next_summaries(&mut watch, 1).await, ["stable 19"]);
}

#[tokio::test]
async fn filtered_events_still_advance_cursor() {
    let api = api().await;
    let request = WatchEventsRequest { kinds: vec![EventKind::ViewStable.into()], ..<_>::default() };
    let mut watch = api.events().watch_events(request).await.unwrap().into_inner();
    assert_eq!(summarize(&next(&mut watch).await), "START 0 FORMING");
    api.fake.install(1, &["n1"], &[]);
    let bookmark = next(&mut watch).await;
    assert_eq!(summarize(&bookmark), "bookmark");
    assert_eq!(next_summaries(&mut api.watch(&bookmark.cursor).await, 1).await, ["RESUMED 1 INSTALLED"]);
    api.fake.stabilise(1);
    assert_eq!(summarize(&next(&mut watch).await), "stable 1");
}

#[tokio::test]
async fn idle_stream_sends_bookmarks() {
    let api = api().await;
    let mut watch = api.watch_membership(WatchMembershipRequest::default()).await;
    assert!(matches!(next(&mut watch).await.message, Some(membership::Message::Snapshot(_))));
    let started = Instant::now();
    assert!(matches!(next(&mut watch).await.message, Some(membership::Message::Bookmark(_))));
    assert!(started.elapsed() > BOOKMARK_INTERVAL / 2, "{:?}", started.elapsed());
}

#[tokio::test]
async fn membership_stream_reports_node_changes() {
    let api = api().await;
    let mut watch = api.watch_membership(WatchMembershipRequest::default()).await;
    let Some(membership::Message::Snapshot(snapshot)) = next(&mut watch).await.message else { panic!("no snapshot") };
    assert_eq!(snapshot.reason(), SnapshotReason::Start);
    assert_eq!(snapshot.nodes.len(), 1);
    assert!(snapshot.nodes[0].is_self);
    api.fake.set_node("n2", Some(MembershipState::Outsider));
    let Some(membership::Message::Node(node)) = next(&mut watch).await.message else { panic!("no node") };
    assert_eq!((node.node_name.as_str(), node.state()), ("n2", v1::NodeState::Outsider));
    api.fake.install(1, &["n1", "n2"], &[]);
    assert!(matches!(next(&mut watch).await.message, Some(membership::Message::View(_))));
    api.fake.set_node("n2", None);
    let Some(membership::Message::NodeForgotten(forgotten)) = next(&mut watch).await.message else {
        panic!("not forgotten")
    };
    assert_eq!(forgotten.node_name, "n2");
}

#[tokio::test]
async fn l1_fetches_of_changing_node_are_rate_limited() {
    let api = api().await;
    let mut watch = api.watch_membership(WatchMembershipRequest::default()).await;
    next(&mut watch).await;
    let started = Instant::now();
    let mut state = MembershipState::Outsider;
    for _ in 0..300 {
        state = if state == MembershipState::Member { MembershipState::Outsider } else { MembershipState::Member };
        api.fake.set_node("n2", Some(state));
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    loop {
        let Some(membership::Message::Node(node)) = next(&mut watch).await.message else { panic!("no node") };
        if node.state() == v1::NodeState::Member && api.fake.fetches() > 1 {
            break;
        }
        api.fake.set_node("n2", Some(MembershipState::Member));
    }
    let max_fetches = started.elapsed().as_millis() / changes::MIN_FETCH_INTERVAL.as_millis() + 1;
    assert!(api.fake.fetches() as u128 <= max_fetches, "{} fetches, at most {max_fetches}", api.fake.fetches());
}

#[tokio::test]
async fn figures_arrive_at_requested_interval() {
    let api = api().await;
    for bad in [(0, 1), (0, 99_000_000), (3601, 0), (-1, 0), (1, -5)] {
        let figures_interval = Some(prost_types::Duration { seconds: bad.0, nanos: bad.1 });
        let request = WatchMembershipRequest { figures_interval, ..WatchMembershipRequest::default() };
        let status = api.membership().watch_membership(request).await.unwrap_err();
        assert_eq!(reason(&status), (Code::InvalidArgument, "BAD_REQUEST".into()), "{bad:?}");
    }
    let figures_interval = Some(prost_types::Duration { seconds: 0, nanos: 100_000_000 });
    let mut watch = api.watch_membership(WatchMembershipRequest { figures_interval, ..Default::default() }).await;
    next(&mut watch).await;
    for _ in 0..3 {
        assert!(matches!(next(&mut watch).await.message, Some(membership::Message::Node(_))));
    }
}

#[tokio::test]
async fn bad_cursors_are_refused() {
    let api = api().await;
    let foreign = super::shared::cursor::CursorCodec::of(
        "other",
        tokio::sync::watch::channel(None).1,
        api.fake.handle.watch_features(),
    )
    .write(&quorate_agent_runtime::driver::ViewCursor::default());
    for cursor in ["x".to_owned(), "!!".to_owned(), foreign] {
        let status = api.events().watch_events(WatchEventsRequest { cursor, ..<_>::default() }).await.unwrap_err();
        assert_eq!(reason(&status), (Code::InvalidArgument, "BAD_CURSOR".into()));
    }
    let status = api.events().watch_events(WatchEventsRequest { kinds: vec![0], ..Default::default() }).await;
    assert_eq!(reason(&status.unwrap_err()), (Code::InvalidArgument, "BAD_REQUEST".into()));
}

#[tokio::test]
async fn l1_watch_streams_are_limited() {
    let api = api_with(2, 16).await;
    let (mut a, mut b) = (api.watch("").await, api.watch("").await);
    next_summaries(&mut a, 1).await;
    next_summaries(&mut b, 1).await;
    let refused = api.events().watch_events(WatchEventsRequest::default()).await.unwrap_err();
    assert_eq!(reason(&refused), (Code::ResourceExhausted, "LIMIT_REACHED".into()));
    drop(a);
    let again = async { while api.events().watch_events(WatchEventsRequest::default()).await.is_err() {} };
    timeout(TIMEOUT, again).await.expect("the place is free again");
}

#[tokio::test]
async fn shutdown_ends_streams_after_leave_returns() {
    let api = api().await;
    let mut watch = api.watch("").await;
    next_summaries(&mut watch, 1).await;
    let mut client = api.membership();
    let refusal = client.leave(v1::LeaveRequest { end_quorum: true, boot_count: 7 }).await.unwrap_err();
    assert!(refusal.message().contains("has restarted"), "{refusal}");
    let response = client.leave(v1::LeaveRequest { end_quorum: true, boot_count: 1 }).await.unwrap().into_inner();
    assert!(response.confirmed);
    api.stopping.cancel();
    let status = timeout(TIMEOUT, watch.message()).await.unwrap().unwrap_err();
    assert_eq!(reason(&status), (Code::Unavailable, "STOPPING".into()));
    timeout(TIMEOUT, api.server).await.unwrap().unwrap().unwrap();
    assert!(TcpStream::connect(api.address).await.is_err());
}

#[tokio::test]
async fn nodes_are_listed_in_pages() {
    let api = api().await;
    for n in 2..=5 {
        let state = if n % 2 == 0 { MembershipState::Outsider } else { MembershipState::Member };
        api.fake.set_node(&format!("n{n}"), Some(state));
    }
    let mut names = Vec::new();
    let mut page_token = String::new();
    loop {
        let request = ListNodesRequest { page_size: 2, page_token };
        let page = api.membership().list_nodes(request).await.unwrap().into_inner();
        names.extend(page.nodes.iter().map(|node| node.node_name.clone()));
        page_token = page.next_page_token;
        if page_token.is_empty() {
            break;
        }
    }
    assert_eq!(names, ["n1", "n3", "n5", "n2", "n4"]);
    let bad = api.membership().list_nodes(ListNodesRequest { page_size: 0, page_token: "x".into() }).await;
    assert_eq!(reason(&bad.unwrap_err()), (Code::InvalidArgument, "BAD_PAGE_TOKEN".into()));
    let bad = api.membership().list_nodes(ListNodesRequest { page_size: 1001, page_token: String::new() }).await;
    assert_eq!(reason(&bad.unwrap_err()), (Code::InvalidArgument, "BAD_REQUEST".into()));
}

#[tokio::test]
async fn get_node_finds_known_nodes_only() {
    let api = api().await;
    let get = async |node_name: &str| {
        let request = GetNodeRequest { node_name: node_name.into() };
        api.membership().get_node(request).await.map(|response| response.into_inner().node.unwrap().node_name)
    };
    assert_eq!(get("").await.unwrap(), "n1");
    assert_eq!(reason(&get("n9").await.unwrap_err()), (Code::NotFound, "NODE_NOT_FOUND".into()));
    assert_eq!(reason(&get("N 9").await.unwrap_err()), (Code::InvalidArgument, "BAD_REQUEST".into()));
}

#[tokio::test]
async fn eviction_errors_have_code_and_reason() {
    let api = api().await;
    let evict = async |node_name: &str, reason: &str| {
        let request = v1::EvictNodeRequest { node_name: node_name.into(), reason: reason.into(), end_quorum: true };
        api.membership().evict_node(request).await
    };
    assert!(evict("n2", "broken").await.is_ok());
    for (name, text, code, expected) in [
        ("n1", "", Code::InvalidArgument, "BAD_REQUEST"),
        ("", "", Code::InvalidArgument, "BAD_REQUEST"),
        ("n2", &*"x".repeat(257), Code::InvalidArgument, "BAD_REQUEST"),
        ("evicted", "", Code::FailedPrecondition, "EVICTION_STATE"),
        ("many", "", Code::ResourceExhausted, "LIMIT_REACHED"),
        ("busy", "", Code::ResourceExhausted, "LIMIT_REACHED"),
    ] {
        assert_eq!(reason(&evict(name, text).await.unwrap_err()), (code, expected.into()), "{name}");
    }
    let readmit = v1::ReadmitNodeRequest { node_name: "evicted".into() };
    let status = api.membership().readmit_node(readmit).await.unwrap_err();
    assert_eq!(reason(&status), (Code::FailedPrecondition, "EVICTION_STATE".into()));
}

#[tokio::test]
async fn history_is_listed_in_pages_after_a_cursor_or_a_time() {
    let api = api().await;
    api.fake.install(1, &["n1"], &[]);
    api.fake.learn(2, &["n2"], &[]);
    (3..=6).for_each(|n| api.fake.install(n, &["n1"], if n == 3 { &[1, 2] } else { &[5, 4][..0] }));
    let list = async |request: ListEventsRequest| api.events().list_events(request).await.unwrap().into_inner();
    let summaries = |page: &v1::ListEventsResponse| -> Vec<String> {
        page.events.iter().map(|event| summarize_event(event.kind.as_ref().unwrap())).collect()
    };
    let first = list(ListEventsRequest { page_size: 2, ..Default::default() }).await;
    assert_eq!(summaries(&first), ["view 1", "missed 2"]);
    assert!(!first.history_dropped);
    let page_token = first.next_page_token.clone();
    let second = list(ListEventsRequest { page_size: 100, page_token: page_token.clone(), ..Default::default() }).await;
    assert_eq!(summaries(&second), ["view 3", "view 4", "view 5", "view 6"]);
    assert!(second.next_page_token.is_empty());

    let since_time = Some(prost_types::Timestamp { seconds: 5, nanos: 0 });
    assert_eq!(summaries(&list(ListEventsRequest { since_time, ..Default::default() }).await), ["view 5", "view 6"]);
    let cursor = first.events[1].cursor.clone();
    let after = list(ListEventsRequest { cursor, ..Default::default() }).await;
    assert_eq!(summaries(&after), ["view 3", "view 4", "view 5", "view 6"]);

    let other = ListEventsRequest { page_token, since_time, ..Default::default() };
    let status = api.events().list_events(other).await.unwrap_err();
    assert_eq!(reason(&status), (Code::InvalidArgument, "BAD_PAGE_TOKEN".into()));
}

#[tokio::test]
async fn get_agent_reports_identity() {
    let api = api().await;
    let response = AdminServiceClient::new(api.channel.clone()).get_agent(v1::GetAgentRequest {}).await.unwrap();
    let agent = response.into_inner().agent.unwrap();
    assert_eq!((agent.version.as_str(), agent.boot_count, agent.pid), ("1.2.3", 1, std::process::id()));
    assert_eq!(agent.node_id, "01010101-0101-0101-0101-010101010101");
    assert_eq!(agent.api_address, api.address.to_string());
}

#[tokio::test]
async fn health_follows_readiness() {
    let api = api().await;
    let check = async |service: &str| {
        let request = HealthCheckRequest { service: service.into() };
        HealthClient::new(api.channel.clone()).check(request).await.unwrap().into_inner().status()
    };
    let becomes = async |service: &str, expected: ServingStatus| {
        timeout(TIMEOUT, async { while check(service).await != expected {} }).await.expect("the status in time");
    };
    becomes("quorate.v1.MembershipService", ServingStatus::Serving).await;
    assert_eq!(check("").await, ServingStatus::NotServing);
    api.fake.readiness.send_replace(READY);
    becomes("", ServingStatus::Serving).await;
    assert!(api.fake.handle.leave().await.unwrap().confirmed);
    becomes("", ServingStatus::NotServing).await;
    becomes("quorate.v1.MembershipService", ServingStatus::NotServing).await;
}

#[tokio::test]
async fn health_watch_of_unknown_service_stays_open() {
    let api = api().await;
    let mut client = HealthClient::new(api.channel.clone());
    let request = |service: &str| HealthCheckRequest { service: service.into() };
    assert_eq!(client.check(request("no.such.Service")).await.unwrap_err().code(), Code::NotFound);
    let mut unknown = client.watch(request("no.such.Service")).await.unwrap().into_inner();
    assert_eq!(next(&mut unknown).await.status(), ServingStatus::ServiceUnknown);
    let mut overall = client.watch(request("")).await.unwrap().into_inner();
    assert_eq!(next(&mut overall).await.status(), ServingStatus::NotServing);
    api.fake.readiness.send_replace(READY);
    assert_eq!(next(&mut overall).await.status(), ServingStatus::Serving);
    assert!(futures_util::poll!(std::pin::pin!(unknown.message())).is_pending(), "the stream must go on");
}

#[tokio::test]
async fn reflection_names_the_public_services_only() {
    let api = api().await;
    let message_request = Some(MessageRequest::ListServices(String::new()));
    let requests = tokio_stream::iter([ServerReflectionRequest { host: String::new(), message_request }]);
    let mut client = ServerReflectionClient::new(api.channel.clone());
    let mut responses = client.server_reflection_info(requests).await.unwrap().into_inner();
    let Some(MessageResponse::ListServicesResponse(list)) = next(&mut responses).await.message_response else {
        panic!("no list")
    };
    let names: Vec<_> = list.service.iter().map(|service| service.name.as_str()).collect();
    for service in ["quorate.v1.MembershipService", "quorate.v1.EventService", "grpc.health.v1.Health"] {
        assert!(names.contains(&service), "{names:?}");
    }
    assert!(!names.iter().any(|name| name.contains("peer")), "{names:?}");
}

#[tokio::test]
async fn browsers_can_call_over_http_1() {
    let api = api().await;
    let mut tcp = TcpStream::connect(api.address).await.unwrap();
    let head = "POST /quorate.v1.AdminService/GetAgent HTTP/1.1\r\nhost: n1\r\nconnection: close\r\n\
                content-type: application/grpc-web+proto\r\nx-grpc-web: 1\r\ncontent-length: 5\r\n\r\n";
    tcp.write_all(head.as_bytes()).await.unwrap();
    tcp.write_all(&[0; 5]).await.unwrap();
    let mut response = Vec::new();
    timeout(TIMEOUT, tcp.read_to_end(&mut response)).await.unwrap().unwrap();
    let response = String::from_utf8_lossy(&response);
    assert!(response.contains("200 OK") && response.contains("grpc-status:0"), "{response}");
}
