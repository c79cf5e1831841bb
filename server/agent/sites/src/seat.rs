//! Runs the seat of a site while this agent holds it. The seat is a node that stores all its state in the site's
//! durable values.

use std::{
    collections::BTreeMap,
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use prost::Message;
use quorate_agent_api::level_service;
use quorate_agent_config::Config;
use quorate_agent_host::{
    clock::wall,
    dns::Dns,
    problems::{Problems, Subject},
};
use quorate_agent_level::{Level, LevelInputs, VERSION};
use quorate_agent_runtime::{
    consensus::ConsensusHandle,
    driver::{DriverExit, Handle, HandleError, Leadership, NodeStorage, SeatStorage},
};
use quorate_agent_transport::Connector;
use quorate_core::{
    Node,
    seat::{OutputGate, SeatChange},
    types::{Boot, Features, Identity, Network, NodeId, Secret},
};
use quorate_paged_store::{Edit, MAX_EDITS, PageBackend, PagedStore};
use quorate_proto::store::v1::SeatIdentity;
use tokio::{
    net::TcpListener,
    sync::{mpsc, watch},
    task::spawn_blocking,
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use uuid::Uuid;

use super::{
    ClusterAbove, ClusterBelow, SeatEndpoints, SeatTls, fenced_store::FencedStore, known_sites::KnownSites, report,
    runtime::SeatRuntime, seat_store::SeatStore, tickets::TicketTask,
};

/// Error text for a site that has left and no longer takes part.
const LEFT_ERROR: &str = "it has left, or a forced cluster has replaced its cluster; to have it join again, change above.rejoin on all its agents";
/// Maximum number of changes in one write.
const MAX_BATCH_CHANGES: usize = 64;

/// Runs the seat until this agent's leadership ends, or `cancel` is cancelled.
pub(super) async fn run(
    above: &ClusterAbove,
    leadership: Leadership,
    cancel: &CancellationToken,
) -> Result<(), String> {
    let (config, below) = (&above.0.config, &above.0.below);
    let problems = Problems::default();
    below.problems.set_seat(Some(problems.clone()));
    let tls = above.0.tls.load()?;
    let to_text = |error: io::Error| error.to_string();
    let values = below.handle.local_values().ok_or("this agent keeps no durable values")?;
    let fenced_store = FencedStore::open(values.clone(), leadership.clone(), below.consensus.clone(), cancel.clone());
    let fenced_store = match fenced_store.await {
        // The leadership has already ended.
        Err(error) if error.kind() == io::ErrorKind::NotConnected => return Ok(()),
        result => result.map_err(to_text)?,
    };
    let backend: Arc<dyn PageBackend> = Arc::new(fenced_store);
    let (root, prefix) = (config.seat_root(), config.seat_prefix());
    let (task_backend, task_prefix) = (backend.clone(), prefix.clone());
    // A site that rejoins has forgotten its views and votes. Under its former id, the other sites would mistake it for
    // an old copy.
    let id =
        if config.rejoin == 0 { below.handle.cluster().unwrap_or_default().0 } else { Uuid::new_v4().into_bytes() };
    let departure = (backend.clone(), format!("{prefix}/left"));
    let (epoch, known) = (leadership.epoch(), above.0.tls.known.clone());
    let opened = spawn_blocking(move || {
        delete_former_memberships(&*task_backend, &root, &task_prefix)?;
        if task_backend.get(&format!("{task_prefix}/left"))?.is_some() {
            return Err(io::Error::other(LEFT_ERROR));
        }
        let ids = load_or_create_identity(&*task_backend, &task_prefix, NodeId(id))?;
        let known = KnownSites::load(known, task_backend.clone(), &task_prefix)?;
        let (seat_store, state) = SeatStore::open(task_backend, task_prefix)?;
        Ok::<_, io::Error>((ids, seat_store.next_seat_number(epoch)?, seat_store, state, known))
    });
    let (ids, number, seat_store, state, known) =
        opened.await.map_err(|join_error| join_error.to_string())?.map_err(to_text)?;
    let known = AbortOnDropHandle::new(tokio::spawn(known.save_changes()));
    let shared = shared_features(&below.handle, config.features()).await.map_err(|error| error.to_string())?;
    let missing = state.durable.features_used.without(config.features());
    if !missing.is_empty() {
        return Err(unsupported(missing));
    }
    let features = shared | state.durable.features_used;
    let feature_task = follow_features(below.handle.clone(), leadership.clone(), config.features(), shared);
    let feature_task = AbortOnDropHandle::new(tokio::spawn(feature_task));
    let (id, boot, secret) = ids;
    let identity = Identity { name: config.node_name.clone(), id, boot };
    let volume = PagedStore::new(backend, format!("{prefix}/disk"));
    let (lease, seat_runtime) = (config.quorum.lease, SeatRuntime::start().map_err(to_text)?);
    let watermark = state.durable.cluster.map(|_| quorate_consensus::Position::default());
    let (cache_bytes, runtime) = (config.cache_bytes() / 2, seat_runtime.handle());
    let consensus = ConsensusHandle::open(volume, &identity, watermark, lease, cache_bytes, runtime, problems.clone());
    let consensus = consensus.await.map_err(|error| error.to_string())?;

    let mut settings = quorate_core::Settings { seat: Some(number), secret, ..config.settings(identity.clone()) };
    let profile = Arc::make_mut(&mut settings.profile);
    profile.features = features;
    // A seat moves to another machine within one view, so `ListSites` tells its address.
    profile.api_address.clear();
    let gate = OutputGate::new(&state);
    let seed = Uuid::new_v4().as_u64_pair().0;
    let mut node = Node::resume(settings, state, seed).map_err(|error| error.to_string())?;
    let (changes, receiver) = mpsc::unbounded_channel();
    let (stored_sender, stored) = watch::channel(0);
    let writer = spawn_blocking(move || write_changes(seat_store, receiver, &stored_sender));
    let (tickets, services) = TicketTask::open(below.handle.clone(), below.name.clone(), &config.cluster, secret).await;
    node.set_site_state(tickets.site_state());
    let (listeners, addresses) = listen(config).await.map_err(to_text)?;
    let metrics = below.metrics.above(VERSION, &config.cluster, config.node_name.as_str());
    let (ended, stopping) = (cancel.child_token(), CancellationToken::new());
    let connector =
        Connector { tls, plain_peers: config.tls.plain_peers, dns: Dns::new(&config.discovery.dns_servers) };
    let inputs = LevelInputs {
        config,
        node,
        identity,
        starts: 1,
        storage: NodeStorage::Seat(Box::new(SeatStorage { gate, changes, stored, leadership: leadership.clone() })),
        consensus,
        services,
        service_keys: <_>::default(),
        client_runtime: &below.serving,
        carriers: watch::channel(Default::default()).1,
        listeners,
        max_peer_connections: config.limits.max_connections,
        connector: connector.clone(),
        metrics: metrics.clone(),
        problems: problems.clone(),
    };
    let level = Level::start(inputs, &ended, &stopping);
    let tickets = AbortOnDropHandle::new(tokio::spawn(tickets.run(level.handle.clone(), leadership)));
    let report = report::run(below.clone(), level.handle.clone(), config.node_name.clone(), secret);
    let report = AbortOnDropHandle::new(tokio::spawn(report));
    let (sampler, handle, traffic) = (metrics.clone(), level.handle.clone(), level.traffic.clone());
    let sampling = AbortOnDropHandle::new(tokio::spawn(async move { sampler.run_sampler(&handle, &traffic).await }));
    below.problems.end(Subject::Above, &config.cluster);
    tracing::info!(cluster = config.cluster, site = %config.node_name, "this agent represents its cluster");
    let next = config.above.as_deref().map(|next| {
        let (name, handle) = (config.node_name.clone(), level.handle.clone());
        let this_level = ClusterBelow { name, handle, connector, metrics, problems, ..below.clone() };
        ClusterAbove::start(next.clone(), SeatTls::new(next), this_level, level.peer_calls.tunnels, &ended)
    });
    let calls = level_service(&level.context, next.as_ref().map(|next| (next.names(), next.calls())));
    above.0.seat.send_replace(Some(Arc::new(SeatEndpoints { calls, addresses })));
    let exit = level.driver.await;
    above.0.seat.send_replace(None);
    stopping.cancel();
    ended.cancel();
    let _ = writer.await;
    drop((tickets, report, sampling, feature_task, known, seat_runtime));
    match exit {
        Ok(DriverExit::Over | DriverExit::Cancelled | DriverExit::StorageFailed | DriverExit::Damaged) => Ok(()),
        Ok(DriverExit::Departed { .. } | DriverExit::Superseded) => {
            let (backend, path) = departure;
            let write = spawn_blocking(move || backend.put(vec![(path, Some(Vec::new().into()))]));
            write.await.map_err(|join_error| join_error.to_string())?.map_err(to_text)?;
            Err(LEFT_ERROR.to_owned())
        }
        Ok(DriverExit::Unsupported(missing)) => Err(unsupported(missing)),
        Ok(other) => Err(format!("its node ended: {other:?}")),
        Err(join_error) => Err(join_error.to_string()),
    }
}

/// Returns the features that all agents of the site support, since any of them may hold the next seat.
async fn shared_features(site: &Handle, own: Features) -> Result<Features, HandleError> {
    site.inspect(move |node| node.common_features(own)).await
}

/// Ends the leadership when the site's features differ from `announced`, which the seat announced. The next seat announces
/// the new features.
async fn follow_features(site: Handle, leadership: Leadership, own: Features, announced: Features) {
    let mut epoch = leadership.epoch();
    while let Some(next) = leadership.grant_after(epoch).await {
        epoch = next;
        if shared_features(&site, own).await.is_ok_and(|shared| shared != announced) {
            leadership.end();
        }
    }
}

fn unsupported(missing: Features) -> String {
    format!("it uses {missing}, which not all agents of this site support: upgrade them")
}

/// Writes the seat's changes in order, until the seat ends or the cluster refuses a write.
fn write_changes(
    mut seat_store: SeatStore,
    mut changes: mpsc::UnboundedReceiver<(u64, SeatChange)>,
    stored: &watch::Sender<u64>,
) {
    while let Some((last, batch)) = next_batch(&mut changes) {
        if let Err(why) = seat_store.write(batch) {
            tracing::debug!(%why, "the seat stores nothing any more");
            return;
        }
        stored.send_replace(last);
    }
}

/// Waits for changes, and returns a bounded batch of them with the number of the last. Further changes stay in the queue.
fn next_batch<T>(changes: &mut mpsc::UnboundedReceiver<(u64, T)>) -> Option<(u64, Vec<T>)> {
    let mut batch = Vec::new();
    changes.blocking_recv_many(&mut batch, MAX_BATCH_CHANGES);
    Some((batch.last()?.0, batch.into_iter().map(|(_, change)| change).collect()))
}

/// Deletes the state that the site stored as a different member.
fn delete_former_memberships(backend: &dyn PageBackend, root: &str, prefix: &str) -> io::Result<()> {
    let rejoin_prefix = format!("{root}/{}", Config::REJOIN_SEGMENT);
    let is_current = |path: &str| match prefix == root {
        true => !path.starts_with(&rejoin_prefix),
        false => path.starts_with(&format!("{prefix}/")),
    };
    let paths = backend.paths(&format!("{root}/"))?;
    let others: Vec<Edit> = paths.into_iter().filter(|path| !is_current(path)).map(|path| (path, None)).collect();
    others.chunks(MAX_EDITS).try_for_each(|edits| backend.put(edits.to_vec()))
}

/// Identity of a seat: node id, boot and secret.
type SeatIds = (NodeId, Boot, Secret);

/// Loads the identity of the seat. The first seat of a cluster creates it.
fn load_or_create_identity(backend: &dyn PageBackend, prefix: &str, site: NodeId) -> io::Result<SeatIds> {
    let path = format!("{prefix}/identity");
    let damaged = || io::Error::new(io::ErrorKind::InvalidData, format!("{path} is damaged"));
    if let Some(bytes) = backend.get(&path)? {
        let from = SeatIdentity::decode(&*bytes).map_err(|_| damaged())?;
        let id = |bytes: &[u8]| <[u8; 16]>::try_from(bytes).map_err(|_| damaged());
        let boot = Boot { count: from.boot_count, id: id(&from.boot_id)? };
        return Ok((NodeId(id(&from.node_id)?), boot, Secret(id(&from.secret)?)));
    }
    let [boot_id, secret] = [(); 2].map(|()| Uuid::new_v4().into_bytes());
    // A site that has lost its data gets a higher boot count.
    let boot = Boot { count: wall().0, id: boot_id };
    let message = SeatIdentity {
        node_id: site.0.to_vec(),
        boot_count: boot.count,
        boot_id: boot_id.to_vec(),
        secret: secret.to_vec(),
    };
    backend.put(vec![(path, Some(message.encode_to_vec().into()))])?;
    Ok((site, boot, Secret(secret)))
}

/// Binds a loopback listener for each network, and returns the listeners and their addresses. Connections to the site's
/// public listeners are forwarded there.
async fn listen(config: &Config) -> io::Result<(Vec<(Network, TcpListener)>, BTreeMap<Network, SocketAddr>)> {
    let (mut listeners, mut addresses) = (Vec::new(), BTreeMap::new());
    for network in &config.networks {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        addresses.insert(network.name.clone(), listener.local_addr()?);
        listeners.push((network.name.clone(), listener));
    }
    Ok((listeners, addresses))
}

#[cfg(test)]
mod tests {
    use super::{mpsc, next_batch};

    #[test]
    fn h9_long_queue_of_changes_loses_none() {
        let (sender, mut changes) = mpsc::unbounded_channel();
        (1..=1000).for_each(|number| sender.send((number, number)).unwrap());
        drop(sender);
        let batches: Vec<_> = std::iter::from_fn(|| next_batch(&mut changes)).collect();
        assert!(batches.len() > 1 && batches.iter().all(|(last, batch)| batch.last() == Some(last)));
        assert!(batches.into_iter().flat_map(|(_, batch)| batch).eq(1..=1000));
    }
}
