//! Tests of whole agents in one process, on free ports of this machine: they agree on a view, one leaves, one dies, one
//! comes back.

use std::{fs, path::Path, time::Duration};

use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_agent::{
    agent::{Agent, Listeners, Runtimes},
    error::AgentError,
};
use quorate_agent_config::Config;
use quorate_agent_host::problems::Problems;
use quorate_agent_runtime::driver::{ClusterEventKind, Handle};
use quorate_core::{
    status::{ViewState, ViewStatus},
    types::ViewId,
};
use quorate_proto::v1::{
    BindNameRequest, GetSessionRequest, LeaveRequest, ListSessionsRequest, OpenSessionRequest, WatchEventsRequest,
    event_service_client::EventServiceClient, membership_service_client::MembershipServiceClient,
    name_service_client::NameServiceClient, session_service_client::SessionServiceClient,
    watch_events_response::Message,
};
use tempfile::tempdir;
use tokio::{net::TcpListener, task::JoinHandle, time::timeout};
use tokio_util::sync::CancellationToken;
use tonic_types::StatusExt;

const TIMEOUT: Duration = Duration::from_secs(60);

/// An agent under test.
struct Node {
    handle: Handle,
    api: String,
    kill: CancellationToken,
    stop: CancellationToken,
    task: JoinHandle<Result<(), AgentError>>,
}

/// The ports of a node, bound before any other node learns of them.
struct Ports {
    listeners: Listeners,
    config: String,
    peer: String,
}

async fn ports(name: &str, dir: &Path) -> Ports {
    let free = async || TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (api, peer) = (free().await, free().await);
    let at = |listener: &TcpListener| listener.local_addr().unwrap().to_string();
    let config = format!(
        "cluster = 'test'\nnode_name = '{name}'\ndata_dir = '{}'\n[api]\nlisten = '{}'\n[http]\nlisten = 'off'\n\
         [[network]]\nname = 'default'\nlisten = '{}'\n",
        dir.join(name).display(),
        at(&api),
        at(&peer),
    );
    let peer_at = at(&peer);
    let network = quorate_core::types::Network::new("default").unwrap();
    Ports { listeners: Listeners { api, etcd: None, http: None, peers: vec![(network, peer)] }, config, peer: peer_at }
}

impl Ports {
    /// Starts the agent, which looks for peers at `seeds`.
    async fn start(self, seeds: &[String]) -> Node {
        let text = format!("{}[timing]\nleave_timeout = '1m'\n[discovery]\nseeds = {seeds:?}\n", self.config);
        let config = Config::parse(&text).unwrap();
        let runtime = tokio::runtime::Handle::current();
        let runtimes = Runtimes { serving: &runtime, consensus: &runtime, services: &runtime };
        let agent = Agent::start(&config, self.listeners, runtimes, Problems::default()).await.unwrap();
        let (handle, kill) = (agent.handle().clone(), agent.cancel());
        let stop = CancellationToken::new();
        let task = tokio::spawn(agent.run_until(stop.clone().cancelled_owned()));
        Node { handle, api: format!("http://{}", config.api_listen), kill, stop, task }
    }
}

impl Node {
    /// Waits for a stable view with this number of members.
    async fn view_of(&self, members: usize) -> ViewId {
        let is_expected = |now: &ViewStatus| {
            now.state == ViewState::Stable && now.view.as_ref().is_some_and(|view| view.members.len() == members)
        };
        let mut view = self.handle.watch_view();
        // The result of `wait_for` locks the view, so it must be dropped before the view is read again.
        let reached = timeout(TIMEOUT, view.wait_for(is_expected)).await.map(|status| status.unwrap().view.clone());
        match reached {
            Ok(view) => view.unwrap().id.clone(),
            Err(_) => panic!("no stable view of {members}: {:?}", self.handle.view()),
        }
    }
}

/// Starts three agents, and waits until each has a stable view of all.
async fn start_three(dir: &Path) -> [Node; 3] {
    let (a, b, c) = (ports("n1", dir).await, ports("n2", dir).await, ports("n3", dir).await);
    let seeds = [a.peer.clone(), b.peer.clone(), c.peer.clone()];
    let nodes = [a.start(&seeds).await, b.start(&seeds).await, c.start(&seeds).await];
    for node in &nodes {
        node.view_of(3).await;
    }
    nodes
}

/// Waits until all files of a killed node are closed. The node runs in this process, and its tasks end a little later.
async fn wait_for_closed_files(folder: &Path) {
    let is_open = || {
        let files = fs::read_dir("/proc/self/fd").unwrap().filter_map(Result::ok);
        files.filter_map(|file| fs::read_link(file.path()).ok()).any(|file| file.starts_with(folder))
    };
    let wait = async {
        while is_open() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TIMEOUT, wait).await.expect("the files of the node are closed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_agents_agree_on_one_view() {
    let dir = tempdir().unwrap();
    let [a, b, c] = start_three(dir.path()).await;
    let view = a.view_of(3).await;
    assert_eq!([b.view_of(3).await, c.view_of(3).await], [view.clone(), view]);
    let nodes = a.handle.nodes().await.unwrap();
    assert_eq!(nodes.len(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_agent_causes_new_view_at_once() {
    let dir = tempdir().unwrap();
    let [a, b, c] = start_three(dir.path()).await;
    let kill_time = tokio::time::Instant::now();
    c.kill.cancel();
    let (at_a, at_b) = tokio::join!(a.view_of(2), b.view_of(2));
    assert_eq!(at_a, at_b);
    // The connections are reset; nobody waits for `detect_timeout`.
    println!("a new view {:?} after the death", kill_time.elapsed());
    assert!(timeout(TIMEOUT, c.task).await.unwrap().unwrap().is_ok());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leaving_is_confirmed_and_ends_the_agent() {
    let dir = tempdir().unwrap();
    let [a, b, c] = start_three(dir.path()).await;
    let mut events = EventServiceClient::connect(c.api.clone()).await.unwrap();
    let mut watch = events.watch_events(WatchEventsRequest::default()).await.unwrap().into_inner();
    let mut client = MembershipServiceClient::connect(c.api.clone()).await.unwrap();
    let left = timeout(TIMEOUT, client.leave(LeaveRequest::default())).await.unwrap().unwrap().into_inner();
    assert!(left.confirmed);
    assert!(timeout(TIMEOUT, c.task).await.unwrap().unwrap().is_ok());
    let last = async {
        loop {
            if let Err(status) = watch.message().await {
                break status;
            }
        }
    };
    let status = timeout(TIMEOUT, last).await.unwrap();
    assert_eq!(status.get_details_error_info().unwrap().reason, "STOPPING");
    assert_eq!(a.view_of(2).await, b.view_of(2).await);

    b.stop.cancel();
    assert!(timeout(TIMEOUT, b.task).await.unwrap().unwrap().is_ok());
    a.view_of(1).await;
}

/// An interrupted stream of one agent resumes at another agent: each view once, in order.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn e1_event_stream_resumes_at_another_agent() {
    let dir = tempdir().unwrap();
    let [a, b, c] = start_three(dir.path()).await;
    let view = a.view_of(3).await;
    let mut client = EventServiceClient::connect(a.api.clone()).await.unwrap();
    let mut watch = client.watch_events(WatchEventsRequest::default()).await.unwrap().into_inner();
    let first = timeout(TIMEOUT, watch.message()).await.unwrap().unwrap().unwrap();
    let Some(Message::Snapshot(snapshot)) = first.message else { panic!("no snapshot") };
    assert_eq!(snapshot.view.unwrap().id.unwrap().incarnation, view.incarnation.0);
    drop(watch);

    c.stop.cancel();
    let without = b.view_of(2).await;
    let mut client = EventServiceClient::connect(b.api.clone()).await.unwrap();
    let request = WatchEventsRequest { cursor: first.cursor, kinds: vec![1], ..<_>::default() };
    let mut watch = client.watch_events(request).await.unwrap().into_inner();
    let mut incarnations = Vec::new();
    while incarnations.last() != Some(&without.incarnation.0) {
        let response = timeout(TIMEOUT, watch.message()).await.unwrap().unwrap().unwrap();
        if let Some(Message::Event(event)) = response.message
            && let Some(quorate_proto::v1::event::Kind::View(view)) = event.kind
        {
            incarnations.push(view.id.unwrap().incarnation);
        }
    }
    assert!(incarnations.is_sorted_by(|a, b| a < b) && incarnations[0] > view.incarnation.0, "{incarnations:?}");
    a.view_of(2).await;
}

/// An agent that is killed and started again on its data folder is a member again, and learns what it missed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn v4_restarted_agent_learns_missed_views() {
    let dir = tempdir().unwrap();
    let [a, _b, c] = start_three(dir.path()).await;
    c.kill.cancel();
    timeout(TIMEOUT, c.task).await.unwrap().unwrap().unwrap();
    wait_for_closed_files(&dir.path().join("n3")).await;
    let without = a.view_of(2).await;
    let again = ports("n3", dir.path()).await;
    let nodes = a.handle.nodes().await.unwrap();
    let peers: Vec<_> = nodes.iter().flat_map(|node| &node.endpoints).map(|(_, at)| at.to_string()).collect();
    let c = again.start(&peers).await;
    let view = c.view_of(3).await;
    assert_eq!(a.view_of(3).await, view);
    let history = c.handle.history(None).await.unwrap();
    let views: Vec<_> = history
        .events
        .iter()
        .filter_map(|event| match &event.kind {
            ClusterEventKind::View { view, missed } => Some((view.id.clone(), *missed)),
            _ => None,
        })
        .collect();
    assert!(views.contains(&(without, true)) && views.contains(&(view, false)), "{views:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn huge_session_fits_default_message_limit() {
    const NAMES: u32 = 4500;
    let dir = tempdir().unwrap();
    let mut alone = ports("n1", dir.path()).await;
    alone.config.push_str("[quorum]\nbootstrap_expect = 1\n");
    let node = alone.start(&[]).await;
    let mut sessions = SessionServiceClient::connect(node.api.clone()).await.unwrap();
    let ttl = Some(prost_types::Duration { seconds: 600, nanos: 0 });
    let opened = sessions.open_session(OpenSessionRequest { ttl, ..Default::default() }).await.unwrap().into_inner();
    let names = NameServiceClient::connect(node.api.clone()).await.unwrap();
    // With about 1 KiB each, the names exceed the 4 MiB that clients accept.
    let rest = vec!["x".repeat(250); 4].join("/");
    let bind = |number: u32| {
        let path = format!("{number}/{rest}");
        let request = BindNameRequest { session: opened.session.clone(), path, ..Default::default() };
        let mut names = names.clone();
        async move { names.bind_name(request).await }
    };
    stream::iter(0..NAMES).map(bind).buffer_unordered(64).try_for_each(async |_| Ok(())).await.unwrap();
    let get_request = GetSessionRequest { session_id: opened.session_id, ..<_>::default() };
    let session_info = sessions.get_session(get_request).await.unwrap().into_inner().session.unwrap();
    assert_eq!(session_info.path_count, NAMES);
    assert!((1000..4000).contains(&session_info.paths.len()), "{}", session_info.paths.len());
    let listed = sessions.list_sessions(ListSessionsRequest::default()).await.unwrap().into_inner();
    assert!(listed.sessions.iter().any(|session| session.path_count == NAMES));
}
