//! Tests one stream of all kinds of events, with one cursor, while agents are killed (E1).

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate::{Client, SessionOptions};
use quorate_proto::v1::{
    BarrierPlan, EndReason, Event, EventKind, SnapshotReason, WatchEventsRequest, barrier_plan::Parties, event::Kind,
    event_service_client::EventServiceClient, name_change, session_change, watch_events_response::Message,
};
use quorate_tests::{Cluster, MAX_WAIT, Plan, lock_claim, wait_for, wait_until};
use tokio::{sync::watch, task::JoinHandle};

/// Events about sessions, names and barriers that a reader has received.
#[derive(Debug, Default)]
struct ReceivedEvents {
    cursor: String,
    /// Reasons of the snapshots that the reader received.
    snapshots: Vec<SnapshotReason>,
    /// Changes with their revisions, in short.
    changes: Vec<(u64, String)>,
    views: usize,
}

impl ReceivedEvents {
    fn record(&mut self, event: &Event) {
        let change = match event.kind.as_ref().unwrap() {
            Kind::View(_) => {
                self.views += 1;
                return;
            }
            Kind::Session(change) => match change.change.as_ref().unwrap() {
                session_change::Change::Opened(session) => (change.revision, format!("opened {}", session.session_id)),
                session_change::Change::Ended(ended) => {
                    (change.revision, format!("{} {}", ended.reason().as_str_name(), ended.session_id))
                }
            },
            Kind::Name(change) => match change.change.as_ref().unwrap() {
                name_change::Change::Bound(bound) => {
                    (change.revision, format!("bound {} {:?}", bound.path, bound.value))
                }
                name_change::Change::Unbound(unbound) => {
                    (change.revision, format!("unbound {}", unbound.binding.as_ref().unwrap().path))
                }
            },
            Kind::Barrier(step) => (step.revision, format!("{} {}", step.kind().as_str_name(), step.session_id)),
            Kind::TransitionStarted(_)
            | Kind::ViewStable(_)
            | Kind::Quorum(_)
            | Kind::Recovery(_)
            | Kind::Refusal(_) => return,
        };
        self.changes.push(change);
    }
}

/// Starts a reader that moves from agent to agent with its cursor, also when agents fail. It skips the `excluded`
/// endpoint.
fn spawn_reader(
    endpoints: Vec<String>,
    excluded: watch::Receiver<Option<String>>,
) -> (Arc<Mutex<ReceivedEvents>>, JoinHandle<()>) {
    let received = Arc::new(Mutex::new(ReceivedEvents::default()));
    let shared = Arc::clone(&received);
    let reader = tokio::spawn(async move {
        for endpoint in endpoints.iter().cycle().filter(|&endpoint| excluded.borrow().as_ref() != Some(endpoint)) {
            let Ok(mut client) = EventServiceClient::connect(format!("http://{endpoint}")).await else {
                tokio::task::yield_now().await;
                continue;
            };
            let cursor = shared.lock().unwrap().cursor.clone();
            let request = WatchEventsRequest { cursor, ..<_>::default() };
            let Ok(response) = client.watch_events(request).await else { continue };
            let mut stream = response.into_inner();
            // The reader also moves on without a failure.
            for _ in 0..10 {
                let Ok(Some(message)) = stream.message().await else { break };
                let mut received = shared.lock().unwrap();
                match message.message.unwrap() {
                    Message::Coordination(snapshot) => received.snapshots.push(snapshot.reason()),
                    Message::Event(event) => received.record(&event),
                    Message::Snapshot(_) | Message::Recovery(_) | Message::Bookmark(_) => {}
                }
                if !message.cursor.is_empty() {
                    received.cursor = message.cursor;
                }
            }
        }
    });
    (received, reader)
}

/// Runs one round: opens sessions, binds, locks, passes a barrier and ends the sessions. Ignores steps that fail by the
/// loss of an agent.
async fn run_round(cluster: &Cluster, round: u32) {
    let open = async |name: &str, ttl| {
        let client = Client::connect(cluster.endpoints(name)).await.ok()?;
        client.open_session(SessionOptions::new().ttl(Duration::from_secs(ttl))).await.ok()
    };
    let (first, second) = (open("n1", 5).await, open("n2", 5).await);
    let (Some(first), Some(second)) = (first, second) else { return };
    let _ = first.bind(&format!("names/{round}"), round.to_string()).await;
    let _ = first.acquire(lock_claim("lock")).await;
    let plan = BarrierPlan { parties: Some(Parties::Count(2)), ..<_>::default() };
    let _ = tokio::join!(first.enter_barrier("gate", plan.clone()), second.enter_barrier("gate", plan));
    let _ = first.close().await;
    // The second session is not closed, so it expires.
    drop(second);
}

/// Opens a new session, and waits until these readers have received that event.
async fn wait_for_readers(cluster: &Cluster, readers: &[&Arc<Mutex<ReceivedEvents>>]) {
    let client = Client::connect(cluster.endpoints("n1")).await.unwrap();
    let session = wait_for("a new session", MAX_WAIT, async || client.open_session(SessionOptions::new()).await).await;
    let change = format!("opened {}", session.id());
    wait_until("the readers to have caught up", async || {
        readers.iter().all(|received| received.lock().unwrap().changes.iter().any(|(_, received)| *received == change))
    })
    .await;
    session.close().await.unwrap();
}

#[tokio::test]
async fn e1_one_cursor_resumes_all_kinds_of_events() {
    let mut cluster = Plan::new(3).form_quorate().await;
    let excluded = watch::Sender::new(None);
    let (first, reader_one) = spawn_reader(cluster.endpoints("n1"), excluded.subscribe());
    let (second, reader_two) = spawn_reader(cluster.endpoints("n3"), excluded.subscribe());
    wait_until("both have begun", async || {
        [&first, &second].iter().all(|received| received.lock().unwrap().snapshots.len() == 1)
    })
    .await;
    for round in 0..6 {
        run_round(&cluster, round).await;
        let victim = ["n1", "n2", "n3"][round as usize % 3];
        cluster.agent_mut(victim).sigkill();
        run_round(&cluster, 100 + round).await;
        // The history of a restarted agent begins with its new copy, and an older cursor rightly gets a snapshot there.
        // So the readers stay away until they have passed that point.
        excluded.send_replace(Some(cluster.agent(victim).api().to_owned()));
        wait_for_readers(&cluster, &[&first, &second]).await;
        cluster.restart_and_agree(victim).await;
        cluster.quorum_all().await;
        wait_for("the new copy", MAX_WAIT, async || cluster.agent(victim).client().sessions().await).await;
        wait_for_readers(&cluster, &[&first, &second]).await;
        excluded.send_replace(None);
    }
    let client = Client::connect(cluster.endpoints("n2")).await.unwrap();
    wait_until("all sessions are over", async || client.sessions().await.is_ok_and(|all| all.sessions.is_empty()))
        .await;
    let last = client.open_session(SessionOptions::new().label("last")).await.unwrap();
    let end = format!("opened {}", last.id());
    let at_end = |received: &Arc<Mutex<ReceivedEvents>>| {
        received.lock().unwrap().changes.iter().any(|(_, change)| *change == end)
    };
    wait_until("both readers are at the end", async || at_end(&first) && at_end(&second)).await;
    reader_one.abort();
    reader_two.abort();

    let (first, second) = (first.lock().unwrap(), second.lock().unwrap());
    assert_eq!(first.snapshots, [SnapshotReason::Start], "nothing was dropped: {:?}", first.snapshots);
    assert_eq!(second.snapshots, [SnapshotReason::Start], "nothing was dropped: {:?}", second.snapshots);
    assert!(first.changes.is_sorted_by_key(|(revision, _)| *revision));
    assert_eq!(first.changes, second.changes, "both were told the same");
    assert!(first.views >= 12, "{} views", first.views);
    let mut counts = BTreeMap::<&str, usize>::new();
    for (_, change) in &first.changes {
        *counts.entry(change.split(' ').next().unwrap()).or_default() += 1;
    }
    println!("{} views, {counts:?}", first.views);
    // Each event comes once: every opened session has ended, and every bound name is unbound.
    let ended =
        [EndReason::Closed, EndReason::Expired].map(|reason| counts.get(reason.as_str_name()).copied().unwrap_or(0));
    assert_eq!(counts["opened"], ended[0] + ended[1] + 1, "{counts:?}");
    assert_eq!(counts["bound"], counts["unbound"], "{counts:?}");
    assert!(ended.iter().all(|count| *count > 0) && counts["BARRIER_STEP_KIND_RELEASED"] > 0, "{counts:?}");
}

#[tokio::test]
async fn filters_choose_kinds_and_paths() {
    let cluster = Plan::new(1).form_quorate().await;
    let agent = cluster.agent("n1");
    let mut client = EventServiceClient::connect(format!("http://{}", agent.api())).await.unwrap();
    let first = agent.client().open_session(SessionOptions::new().label("one")).await.unwrap();
    first.bind("a/1", "x").await.unwrap();
    let request = WatchEventsRequest {
        kinds: vec![EventKind::Name.into(), EventKind::Barrier.into()],
        path_prefix: "a/".into(),
        ..<_>::default()
    };
    let mut stream = client.watch_events(request).await.unwrap().into_inner();
    let mut next = async || loop {
        match stream.message().await.unwrap().unwrap().message.unwrap() {
            Message::Snapshot(_) | Message::Recovery(_) | Message::Bookmark(_) => {}
            other => break other,
        }
    };
    let Message::Coordination(snapshot) = next().await else { panic!() };
    assert_eq!((snapshot.bindings.len(), snapshot.sessions.len(), snapshot.more), (1, 0, false));
    first.bind("b/1", "x").await.unwrap();
    let second = agent.client().open_session(SessionOptions::new().label("two")).await.unwrap();
    second.bind("a/2", "y").await.unwrap();
    let Message::Event(Event { kind: Some(Kind::Name(change)), .. }) = next().await else { panic!() };
    let Some(name_change::Change::Bound(bound)) = change.change else { panic!() };
    assert_eq!((bound.path.as_str(), bound.value.as_slice()), ("a/2", &b"y"[..]));

    let refusal = client.watch_events(WatchEventsRequest { kinds: vec![10], ..<_>::default() }).await.unwrap_err();
    assert!(refusal.message().contains("allowed are 1 to 9"), "{refusal}");
    let refusal = client.watch_events(WatchEventsRequest { path_prefix: "x".repeat(1025), ..<_>::default() }).await;
    assert!(refusal.unwrap_err().message().contains("path_prefix"));
}
