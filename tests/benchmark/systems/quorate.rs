//! Quorate in the membership benchmark: agents built from this tree, each with a client that reads its event stream.
//!
//! The clients are tasks of this process; each reaches its agent through a forwarder into the namespace.

use std::time::{Duration, Instant};

use quorate::v1::{self, EventKind, event::Kind, watch_events_response::Message};
use quorate_proto::v1::event_service_client::EventServiceClient;
use quorate_tests::{Agent, Cluster, Lab, Plan};
use tokio::{task::JoinSet, time::sleep};
use tonic::transport::Channel;

use super::{Group, tail};
use crate::member_counts::MemberCounts;

/// Pause before a stream that could not be opened is tried again.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Agents and their clients.
pub(crate) struct Agents {
    started: Instant,
    counts: Vec<MemberCounts>,
    cluster: Cluster,
    _clients: JoinSet<()>,
}

impl Agents {
    /// Starts `size` agents together, with the defaults. With `quorum`, they form a cluster with quorum.
    pub(crate) fn start(size: usize, quorum: bool) -> Self {
        let plan = Plan::inside(Lab::new(size, 1));
        let plan = if quorum { plan.with_quorum() } else { plan };
        let started = Instant::now();
        let cluster = plan.start();
        let counts: Vec<_> = (0..size).map(|_| MemberCounts::default()).collect();
        let mut clients = JoinSet::new();
        for (agent, agent_counts) in cluster.agents().iter().zip(&counts) {
            clients.spawn(follow(format!("http://{}", agent.api()), agent_counts.clone()));
        }
        Self { started, counts, cluster, _clients: clients }
    }

    /// Waits until all agents agree on a view and, if `quorum` is set, have quorum.
    pub(crate) async fn wait_until_ready(&self, quorum: bool) {
        self.cluster.agree_all().await;
        if quorum {
            self.cluster.quorum_all().await;
        }
    }

    fn agent(&self, node: usize) -> &Agent {
        &self.cluster.agents()[node - 1]
    }
}

impl Group for Agents {
    fn started(&self) -> Instant {
        self.started
    }

    fn member_counts(&self) -> &[MemberCounts] {
        &self.counts
    }

    fn pid(&self, node: usize) -> u32 {
        self.agent(node).pid()
    }

    fn kill(&mut self, node: usize) {
        let name = self.agent(node).name().to_owned();
        self.cluster.agent_mut(&name).sigkill();
    }

    fn cut(&mut self, node: usize) {
        self.cluster.lab().unplug(0, node);
    }

    fn log_tail(&self, node: usize) -> String {
        tail(&self.agent(node).spec().log)
    }
}

/// Reads the views of one agent forever.
async fn follow(api: String, counts: MemberCounts) {
    loop {
        // The read ends when the agent is not listening yet, or no longer.
        let _ = read(&api, &counts).await;
        sleep(RETRY_DELAY).await;
    }
}

async fn read(api: &str, counts: &MemberCounts) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let mut client = EventServiceClient::connect(api.to_owned()).await?;
    let request = v1::WatchEventsRequest { kinds: vec![EventKind::View.into()], ..<_>::default() };
    let mut stream = client.watch_events(request).await?.into_inner();
    while let Some(response) = stream.message().await? {
        match response.message {
            Some(Message::Snapshot(v1::EventSnapshot { view: Some(view), .. })) => {
                counts.record(view.members.len());
                record_past_views(&mut client, counts).await?;
            }
            Some(Message::Event(v1::Event { kind: Some(Kind::View(view)), .. })) if !view.missed => {
                counts.record(view.members.len());
            }
            _ => {}
        }
    }
    Ok(())
}

/// Records the views that the agent had before the stream began.
async fn record_past_views(
    client: &mut EventServiceClient<Channel>,
    counts: &MemberCounts,
) -> Result<(), tonic::Status> {
    let listed = client.list_events(v1::ListEventsRequest::default()).await?.into_inner();
    for event in listed.events {
        match event.kind {
            Some(Kind::View(view)) if !view.missed => counts.record_past(view.members.len()),
            _ => {}
        }
    }
    Ok(())
}
