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

/// Time after a view within which quorum is expected. After that, a lack of quorum is a failure.
const QUORUM_LIMIT: Duration = Duration::from_secs(3);

/// Nodes that are to agree on one view.
#[derive(Clone, Debug)]
pub(super) struct Group {
    /// Name of the group, when there are several.
    pub(super) name: String,
    /// The nodes: name, member name and API address of each.
    pub(super) nodes: Vec<(String, String, SocketAddr)>,
    /// The level to query; none for the nodes' own cluster.
    pub(super) at: Option<&'static str>,
}

/// A view that all running nodes have.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Agreed {
    /// The view id as text: `incarnation@controller`.
    pub(super) id: String,
    /// The members in rank order.
    pub(super) members: Vec<String>,
    /// The reason why the view has no quorum, if it has none.
    pub(super) lacks_quorum: Option<String>,
}

/// Polls the nodes, and reports each view that all of `running` agree on, once it has quorum or is overdue for it. Ends
/// when the receiver is dropped.
pub(super) async fn follow(
    group: Group,
    tls: Option<ClientTls>,
    mut running: watch::Receiver<BTreeSet<String>>,
    told: Sender<(String, Agreed)>,
) {
    let Group { name, nodes, at } = group;
    let client = |(node, member, api)| (node, member, client(api, tls.clone()));
    let clients: Vec<(String, String, Channel)> = nodes.into_iter().map(client).collect();
    // Poll quickly during a change, but not so fast that polling becomes the load.
    let quick = Duration::from_millis(50).max(Duration::from_millis(10) * u32::try_from(clients.len()).unwrap_or(50));
    let (mut last, mut since) = (None, Instant::now());
    while !told.is_closed() {
        let expected = running.borrow_and_update().clone();
        let mut now = agreed(&clients, &expected, at).await;
        match &now {
            Some(view) if view.lacks_quorum.is_some() && since.elapsed() < QUORUM_LIMIT => now = None,
            Some(view) if view.lacks_quorum.is_some() => {}
            _ => since = Instant::now(),
        }
        let pause = if now.is_some() && now == last { quick * 5 } else { quick };
        if let Some(view) = now.filter(|view| last.as_ref() != Some(view)) {
            last = Some(view.clone());
            if told.send((name.clone(), view)).await.is_err() {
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
async fn agreed(
    clients: &[(String, String, Channel)],
    expected: &BTreeSet<String>,
    at: Option<&'static str>,
) -> Option<Agreed> {
    let running = || clients.iter().filter(|(name, ..)| expected.contains(name));
    let mut answers = join_all(running().map(|(.., client)| ask(client.clone(), at))).await.into_iter();
    let mut first = answers.next()??;
    let same = answers.all(|answer| {
        let Some(Agreed { id, members, lacks_quorum }) = answer else { return false };
        first.lacks_quorum = first.lacks_quorum.take().or(lacks_quorum);
        id == first.id && members == first.members
    });
    let whole = running().all(|(_, member, _)| first.members.contains(member));
    (same && whole).then_some(first)
}

async fn ask(channel: Channel, at: Option<&'static str>) -> Option<Agreed> {
    let (mut views, mut quorum) = (MembershipServiceClient::new(channel.clone()), QuorumServiceClient::new(channel));
    let both = async {
        tokio::join!(views.get_view(about(GetViewRequest {}, at)), quorum.get_quorum(about(GetQuorumRequest {}, at)))
    };
    let (view, quorum) = timeout(Duration::from_secs(2), both).await.ok()?;
    let quorum = quorum.ok()?.into_inner().quorum?;
    let lacks_quorum = (!quorum.granted).then_some(quorum.text);
    Some(Agreed { lacks_quorum, ..stable(view.ok()?.into_inner())? })
}

fn about<M>(message: M, at: Option<&'static str>) -> Request<M> {
    let mut request = Request::new(message);
    if let Some(at) = at {
        request.metadata_mut().insert("quorate-at", MetadataValue::from_static(at));
    }
    request
}

fn stable(answer: GetViewResponse) -> Option<Agreed> {
    if answer.state() != ViewState::Stable {
        return None;
    }
    let view = answer.view?;
    let id = view.id?;
    Some(Agreed {
        id: format!("{}@{}", id.incarnation, id.controller),
        members: view.members.into_iter().map(|member| member.node_name).collect(),
        lacks_quorum: None,
    })
}
