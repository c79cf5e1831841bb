//! Runs the seat of a site while this agent holds it. The seat is a node that stores all its state in the site's
//! durable values.

use std::{
    collections::BTreeMap,
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use prost::Message;
use quorate_core::{
    Node,
    seat::{Change, Outlet},
    types::{Boot, Features, Identity, Network, NodeId, Secret},
};
use quorate_proto::store::v1::SeatIdentity;
use quorate_volume::{Edit, MAX_EDITS, Shelf, Volume};
use tokio::{
    net::TcpListener,
    sync::{mpsc, watch},
    task::spawn_blocking,
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use uuid::Uuid;

use super::{Above, Below, Seat, SeatTls, ground::Ground, kept::Ledger, report, threads::Threads, tickets::Tickets};
use crate::{
    api::level_calls,
    clock::wall,
    config::Config,
    consensus::Council,
    dns::Dns,
    driver::{Ended, Handle, HandleError, Keep, Reign, Site},
    level::{Beginning, Level, VERSION},
    problems::{Problems, Subject},
    transport::{Connector, Entrance},
};

/// Error text for a site that has left and no longer takes part.
const LEFT: &str = "it has left, or a forced cluster has replaced its cluster; to have it join again, change above.rejoin on all its agents";
/// Maximum bytes of a connection up to its first frame.
const FIRST_FRAME: usize = 64 * 1024;
/// Maximum number of changes in one write.
const CHANGES: usize = 64;

/// Runs the seat until this agent's leadership ends, or `cancel` is cancelled.
pub(super) async fn take(above: &Above, reign: Reign, cancel: &CancellationToken) -> Result<(), String> {
    let (config, below) = (&above.0.config, &above.0.below);
    let problems = Problems::default();
    below.problems.set_seat(Some(problems.clone()));
    let tls = above.0.tls.load()?;
    let in_words = |why: io::Error| why.to_string();
    let values = below.handle.own_values().ok_or("this agent keeps no durable values")?;
    let ground = Ground::enter(values.clone(), reign.clone(), below.consensus.clone(), cancel.clone());
    let ground = match ground.await {
        // The leadership has already ended.
        Err(why) if why.kind() == io::ErrorKind::NotConnected => return Ok(()),
        entered => entered.map_err(in_words)?,
    };
    let shelf: Arc<dyn Shelf> = Arc::new(ground);
    let (root, prefix) = (config.seat_root(), config.seat_prefix());
    let (shelf_too, prefix_too) = (shelf.clone(), prefix.clone());
    // A site that rejoins has forgotten its views and votes. Under its former id, the other sites would mistake it for
    // an old copy.
    let id =
        if config.rejoin == 0 { below.handle.cluster().unwrap_or_default().0 } else { Uuid::new_v4().into_bytes() };
    let departure = (shelf.clone(), format!("{prefix}/left"));
    let epoch = reign.epoch();
    let opened = spawn_blocking(move || {
        forget_others(&*shelf_too, &root, &prefix_too)?;
        if shelf_too.get(&format!("{prefix_too}/left"))?.is_some() {
            return Err(io::Error::other(LEFT));
        }
        let known = identity(&*shelf_too, &prefix_too, NodeId(id))?;
        let (ledger, kept) = Ledger::open(shelf_too, prefix_too)?;
        Ok::<_, io::Error>((known, ledger.number_seat(epoch)?, ledger, kept))
    });
    let (known, number, ledger, kept) = opened.await.map_err(|died| died.to_string())?.map_err(in_words)?;
    let shared = shared_features(&below.handle, config.features()).await.map_err(|why| why.to_string())?;
    let lacking = kept.durable.features_used.without(config.features());
    if !lacking.is_empty() {
        return Err(unsupported(lacking));
    }
    let features = shared | kept.durable.features_used;
    let following = follow_features(below.handle.clone(), reign.clone(), config.features(), shared);
    let following = AbortOnDropHandle::new(tokio::spawn(following));
    let (id, boot, secret) = known;
    let identity = Identity { name: config.node_name.clone(), id, boot };
    let volume = Volume::new(shelf, format!("{prefix}/disk"));
    let (lease, threads) = (config.quorum.lease, Threads::start().map_err(in_words)?);
    let watermark = kept.durable.cluster.map(|_| quorate_consensus::Position::default());
    let (cache_bytes, runtime) = (config.cache_bytes() / 2, threads.handle());
    let council = Council::open(volume, &identity, watermark, lease, cache_bytes, runtime, problems.clone());
    let council = council.await.map_err(|why| why.to_string())?;

    let mut settings = quorate_core::Settings { seat: Some(number), secret, ..config.settings(identity.clone()) };
    Arc::make_mut(&mut settings.profile).features = features;
    let outlet = Outlet::new(&kept);
    let seed = Uuid::new_v4().as_u64_pair().0;
    let mut node = Node::resume(settings, kept, seed).map_err(|why| why.to_string())?;
    let (changes, waiting) = mpsc::unbounded_channel();
    let (store, stored) = watch::channel(0);
    let keeper = spawn_blocking(move || keep(ledger, waiting, &store));
    let (tickets, services) = Tickets::open(below.handle.clone(), below.name.clone(), &config.cluster, secret).await;
    node.set_site_state(tickets.site_state());
    let (listeners, doors) = listen(config).await.map_err(in_words)?;
    let metrics = below.metrics.above(VERSION, &config.cluster, config.node_name.as_str());
    let (ended, stopping) = (cancel.child_token(), CancellationToken::new());
    let connector = Connector { tls, dns: Dns::new(&config.discovery.dns_servers) };
    let beginning = Beginning {
        config,
        node,
        identity,
        starts: 1,
        keep: Keep::Site(Box::new(Site { outlet, changes, stored, reign: reign.clone() })),
        council,
        services,
        service_keys: <_>::default(),
        serving: &below.serving,
        carriers: watch::channel(Default::default()).1,
        listeners,
        entrance: Entrance {
            limit: config.limits.max_connections,
            spare: 0,
            patience: config.limits.handshake_timeout,
            first_bytes: FIRST_FRAME,
            turned_away: metrics.turned_away("peers"),
        },
        connector: connector.clone(),
        metrics: metrics.clone(),
        problems: problems.clone(),
    };
    let level = Level::start(beginning, &ended, &stopping);
    let tickets = AbortOnDropHandle::new(tokio::spawn(tickets.run(level.handle.clone(), reign)));
    let report = report::run(below.clone(), level.handle.clone(), config.node_name.clone(), secret);
    let report = AbortOnDropHandle::new(tokio::spawn(report));
    let (measured, traffic) = (level.handle.clone(), level.traffic.clone());
    let figures = metrics.clone();
    let sampling = AbortOnDropHandle::new(tokio::spawn(async move { figures.watch(&measured, &traffic).await }));
    below.problems.end(Subject::Above, &config.cluster);
    tracing::info!(cluster = config.cluster, site = %config.node_name, "this agent represents its cluster");
    let next = config.above.as_deref().map(|next| {
        let (name, handle) = (config.node_name.clone(), level.handle.clone());
        let here = Below { name, handle, connector, metrics, problems, ..below.clone() };
        Above::start(next.clone(), SeatTls::new(next), here, level.tunnels, &ended)
    });
    let calls = level_calls(&level.context, next.as_ref().map(|next| (next.names(), next.calls())));
    above.0.seat.send_replace(Some(Arc::new(Seat { calls, doors })));
    let how = level.driver.await;
    above.0.seat.send_replace(None);
    stopping.cancel();
    ended.cancel();
    let _ = keeper.await;
    drop((tickets, report, sampling, following, threads));
    match how {
        Ok(Ended::Over | Ended::Cancelled | Ended::StorageFailed | Ended::Damaged) => Ok(()),
        Ok(Ended::Departed { .. } | Ended::Superseded) => {
            let (shelf, path) = departure;
            let noted = spawn_blocking(move || shelf.put(vec![(path, Some(Vec::new().into()))]));
            noted.await.map_err(|died| died.to_string())?.map_err(in_words)?;
            Err(LEFT.to_owned())
        }
        Ok(Ended::Unsupported(lacking)) => Err(unsupported(lacking)),
        Ok(other) => Err(format!("its node ended: {other:?}")),
        Err(died) => Err(died.to_string()),
    }
}

/// Returns the features that all agents of the site support, since any of them may hold the next seat.
async fn shared_features(site: &Handle, own: Features) -> Result<Features, HandleError> {
    let members = site.look(|access| access.member_features()).await?;
    Ok(members.into_iter().map(|(_, features)| features).fold(own, Features::shared_with))
}

/// Ends the leadership when the site's features differ from `told`, which the seat announced. The next seat announces
/// the new features.
async fn follow_features(site: Handle, reign: Reign, own: Features, told: Features) {
    let mut epoch = reign.epoch();
    while let Some(next) = reign.grant_after(epoch).await {
        epoch = next;
        if shared_features(&site, own).await.is_ok_and(|shared| shared != told) {
            reign.end();
        }
    }
}

fn unsupported(lacking: Features) -> String {
    format!("it uses {lacking}, which not all agents of this site support: upgrade them")
}

/// Writes the seat's changes in order, until the seat ends or the cluster refuses a write.
fn keep(mut ledger: Ledger, mut changes: mpsc::UnboundedReceiver<(u64, Change)>, stored: &watch::Sender<u64>) {
    while let Some((last, all)) = next_batch(&mut changes) {
        if let Err(why) = ledger.write(all) {
            tracing::debug!(%why, "the seat stores nothing any more");
            return;
        }
        stored.send_replace(last);
    }
}

/// Waits for changes, and returns a bounded batch of them with the number of the last. Further changes stay in the queue.
fn next_batch<T>(changes: &mut mpsc::UnboundedReceiver<(u64, T)>) -> Option<(u64, Vec<T>)> {
    let mut batch = Vec::new();
    changes.blocking_recv_many(&mut batch, CHANGES);
    Some((batch.last()?.0, batch.into_iter().map(|(_, change)| change).collect()))
}

/// Deletes the state that the site stored as a different member.
fn forget_others(shelf: &dyn Shelf, root: &str, prefix: &str) -> io::Result<()> {
    let again = format!("{root}/{}", Config::REJOIN_SEGMENT);
    let is_present = |path: &str| match prefix == root {
        true => !path.starts_with(&again),
        false => path.starts_with(&format!("{prefix}/")),
    };
    let all = shelf.paths(&format!("{root}/"))?;
    let others: Vec<Edit> = all.into_iter().filter(|path| !is_present(path)).map(|path| (path, None)).collect();
    others.chunks(MAX_EDITS).try_for_each(|edits| shelf.put(edits.to_vec()))
}

/// Identity of a seat: node id, boot and secret.
type Who = (NodeId, Boot, Secret);

/// Loads the identity of the seat. The first seat of a cluster creates it.
fn identity(shelf: &dyn Shelf, prefix: &str, site: NodeId) -> io::Result<Who> {
    let path = format!("{prefix}/identity");
    let misfit = || io::Error::new(io::ErrorKind::InvalidData, format!("{path} is damaged"));
    if let Some(bytes) = shelf.get(&path)? {
        let from = SeatIdentity::decode(&*bytes).map_err(|_| misfit())?;
        let id = |bytes: &[u8]| <[u8; 16]>::try_from(bytes).map_err(|_| misfit());
        let boot = Boot { count: from.boot_count, id: id(&from.boot_id)? };
        return Ok((NodeId(id(&from.node_id)?), boot, Secret(id(&from.secret)?)));
    }
    let [boot_id, secret] = [(); 2].map(|()| Uuid::new_v4().into_bytes());
    // A site that has lost its data gets a higher boot count.
    let boot = Boot { count: wall().0, id: boot_id };
    let known = SeatIdentity {
        node_id: site.0.to_vec(),
        boot_count: boot.count,
        boot_id: boot_id.to_vec(),
        secret: secret.to_vec(),
    };
    shelf.put(vec![(path, Some(known.encode_to_vec().into()))])?;
    Ok((site, boot, Secret(secret)))
}

/// Binds a loopback listener for each network, and returns the listeners and their addresses. Connections to the site's
/// public listeners are forwarded there.
async fn listen(config: &Config) -> io::Result<(Vec<(Network, TcpListener)>, BTreeMap<Network, SocketAddr>)> {
    let (mut listeners, mut doors) = (Vec::new(), BTreeMap::new());
    for network in &config.networks {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        doors.insert(network.name.clone(), listener.local_addr()?);
        listeners.push((network.name.clone(), listener));
    }
    Ok((listeners, doors))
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
