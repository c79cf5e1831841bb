//! Polls the nodes over the public API to find the view that they agree on.

use std::{collections::BTreeSet, net::SocketAddr, time::Duration};

use futures_util::future::join_all;
use quorate_proto::v1::{
    GetQuorumRequest, GetViewRequest, GetViewResponse, ViewState, membership_service_client::MembershipServiceClient,
    quorum_service_client::QuorumServiceClient,
};
use quorate_tls::{ClientTls, Connector, Faults};
use tokio::{
    sync::{mpsc::Sender, watch},
    time::{Instant, timeout},
};
use tonic::{
    Request,
    metadata::MetadataValue,
    transport::{Channel, Endpoint},
};

/// How long an agreed view may lack quorum before that is reported as a failure.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(3);

/// Nodes that are to agree on one view.
#[derive(Clone, Debug)]
pub(super) struct Group {
    /// Name of the group, when there are several.
    pub(super) name: String,
    /// For each node: its name, the name that stands for it in the view (its site's, at `level`), and its API address.
    pub(super) nodes: Vec<(String, String, SocketAddr)>,
    /// Name of the cluster of clusters to query, sent as `quorate-at`; none for the nodes' own cluster.
    pub(super) level: Option<&'static str>,
}

/// A view that all running nodes have.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct AgreedView {
    /// The view id as text: `incarnation@controller`.
    pub(super) id: String,
    /// The members in rank order.
    pub(super) members: Vec<String>,
    /// The reason why the view has no quorum, if it has none.
    pub(super) no_quorum_reason: Option<String>,
}

/// Polls the nodes, and reports each view that all of `running` agree on, once it has quorum or is overdue for it. Ends
/// when the receiver is dropped.
pub(super) async fn follow(
    group: Group,
    tls: Option<ClientTls>,
    mut running: watch::Receiver<BTreeSet<String>>,
    sender: Sender<(String, AgreedView)>,
) {
    let Group { name, nodes, level } = group;
    let client = |(node, member, api)| (node, member, client(api, tls.clone()));
    let clients: Vec<(String, String, Channel)> = nodes.into_iter().map(client).collect();
    // Poll quickly during a change, but not so fast that polling becomes the load.
    let interval =
        Duration::from_millis(50).max(Duration::from_millis(10) * u32::try_from(clients.len()).unwrap_or(50));
    // The wait starts anew at each poll that finds no agreed view, or one with quorum.
    let (mut last, mut wait_start) = (None, Instant::now());
    while !sender.is_closed() {
        let expected = running.borrow_and_update().clone();
        let mut current = agreed_view(&clients, &expected, level).await;
        match &current {
            Some(view) if view.no_quorum_reason.is_some() && wait_start.elapsed() < QUORUM_TIMEOUT => current = None,
            Some(view) if view.no_quorum_reason.is_some() => {}
            _ => wait_start = Instant::now(),
        }
        let pause = if current.is_some() && current == last { interval * 5 } else { interval };
        if let Some(view) = current.filter(|view| last.as_ref() != Some(view)) {
            last = Some(view.clone());
            if sender.send((name.clone(), view)).await.is_err() {
                return;
            }
        }
        // The pause ends early when a node starts or ends.
        if let Ok(Err(_)) = timeout(pause, running.changed()).await {
            return;
        }
    }
}

fn client(api: SocketAddr, tls: Option<ClientTls>) -> Channel {
    let endpoint = Endpoint::from_shared(format!("http://{api}")).expect("an IP address and a port make a URI");
    let connector = Connector::new(tls, None, Faults::default());
    endpoint.connect_timeout(Duration::from_secs(1)).connect_with_connector_lazy(connector)
}

/// Returns the view that all expected nodes report as stable, if there is one.
async fn agreed_view(
    clients: &[(String, String, Channel)],
    expected: &BTreeSet<String>,
    level: Option<&'static str>,
) -> Option<AgreedView> {
    let running = || clients.iter().filter(|(name, ..)| expected.contains(name));
    let mut responses = join_all(running().map(|(.., client)| fetch_view(client.clone(), level))).await.into_iter();
    let mut first = responses.next()??;
    let is_same = responses.all(|response| {
        let Some(AgreedView { id, members, no_quorum_reason }) = response else { return false };
        first.no_quorum_reason = first.no_quorum_reason.take().or(no_quorum_reason);
        id == first.id && members == first.members
    });
    let is_complete = running().all(|(_, member, _)| first.members.contains(member));
    (is_same && is_complete).then_some(first)
}

async fn fetch_view(channel: Channel, level: Option<&'static str>) -> Option<AgreedView> {
    let (mut views, mut quorum) = (MembershipServiceClient::new(channel.clone()), QuorumServiceClient::new(channel));
    let both = async {
        tokio::join!(
            views.get_view(at_level(GetViewRequest {}, level)),
            quorum.get_quorum(at_level(GetQuorumRequest { probe: true }, level))
        )
    };
    let (view, quorum) = timeout(Duration::from_secs(2), both).await.ok()?;
    let quorum = quorum.ok()?.into_inner().quorum?;
    let no_quorum_reason = (!quorum.granted).then_some(quorum.text);
    Some(AgreedView { no_quorum_reason, ..stable_view(view.ok()?.into_inner())? })
}

fn at_level<M>(message: M, level: Option<&'static str>) -> Request<M> {
    let mut request = Request::new(message);
    if let Some(level) = level {
        request.metadata_mut().insert("quorate-at", MetadataValue::from_static(level));
    }
    request
}

fn stable_view(response: GetViewResponse) -> Option<AgreedView> {
    if response.state() != ViewState::Stable {
        return None;
    }
    let view = response.view?;
    let id = view.id?;
    Some(AgreedView {
        id: format!("{}@{}", id.incarnation, id.controller),
        members: view.members.into_iter().map(|member| member.node_name).collect(),
        no_quorum_reason: None,
    })
}
