//! The cluster above: a cluster of clusters, in which this agent's cluster is one member.
//!
//! ```text
//!   another cluster --> gateway of any agent --tunnel--> seat         the agent that leads has it: a node like others,
//!   client, at=eu ----> API of any agent ------tunnel--> seat's API   whose disk are the durable values of the cluster
//! ```
//!
//! When another agent becomes the leader of the cluster, that agent continues the seat. The seat's peers notice only a
//! new connection.

mod calls;
mod door;
mod ground;
mod kept;
mod report;
mod seat;
mod session;
mod standby;
mod threads;
mod tickets;

pub use report::http_address;
pub use standby::SeatTls;

use std::{collections::BTreeMap, fmt, io, net::SocketAddr, sync::Arc, time::Duration};

use quorate_core::types::{Address, Network, NodeName};
use quorate_proto::peer::v1::OpenTunnel;
use tokio::{
    runtime::Handle as Runtime,
    sync::{mpsc, watch},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

use crate::{
    api::Calls,
    config::Config,
    driver::{Handle, Reign},
    metrics::Metrics,
    problems::{Problems, Subject},
    transport::{ByteStream, Connector, Tunnel, open_tunnel},
};

/// Pause before the seat is taken again after it failed.
const PAUSE: Duration = Duration::from_secs(1);

/// The parts of the agent's own cluster that the seat uses.
#[derive(Clone, Debug)]
pub struct Below {
    /// Name of this node in its own cluster.
    pub name: NodeName,
    /// Handle of the node's driver.
    pub handle: Handle,
    /// Opens connections to the other agents of the cluster.
    pub connector: Connector,
    /// Runtime that serves clients.
    pub serving: Runtime,
    /// Runtime that runs consensus.
    pub consensus: Runtime,
    /// The problems of the agent.
    pub problems: Problems,
    /// The metrics of the node.
    pub metrics: Metrics,
    /// Address at which clients reach the agent.
    pub api_address: String,
    /// Address of the agent's HTTP endpoint; empty if the endpoint is off.
    pub http_address: String,
}

/// An agent's part in the cluster above. Clones share their state.
#[derive(Clone, Debug)]
pub struct Above(Arc<Inner>);

struct Inner {
    config: Config,
    tls: SeatTls,
    below: Below,
    /// The seat, while this agent has it.
    seat: watch::Sender<Option<Arc<Seat>>>,
    /// The connection to the agent that has the seat, opened for the first client call.
    way: calls::Way,
}

/// The entry points of a running seat.
struct Seat {
    /// The API of the seat.
    calls: Calls,
    /// The seat's listening address on this machine, for each network.
    doors: BTreeMap<Network, SocketAddr>,
}

impl Above {
    /// Takes part in the cluster above until `cancel`. `tunnels` delivers the connections from other agents of this
    /// cluster.
    #[must_use]
    pub fn start(
        config: Config,
        tls: SeatTls,
        below: Below,
        tunnels: Option<mpsc::Receiver<Tunnel>>,
        cancel: &CancellationToken,
    ) -> Self {
        let (seat, way) = (watch::Sender::new(None), calls::Way::default());
        tokio::spawn(cancel.clone().run_until_cancelled_owned(tls.clone().watch(below.clone(), cancel.clone())));
        let above = Self(Arc::new(Inner { config, tls, below, seat, way }));
        for network in &above.0.config.networks {
            let door = door::open(above.clone(), network.clone());
            tokio::spawn(cancel.clone().run_until_cancelled_owned(door));
        }
        if let Some(tunnels) = tunnels {
            tokio::spawn(door::receive(above.clone(), tunnels));
        }
        let (taking, stop) = (above.clone(), cancel.clone());
        tokio::spawn(async move { taking.take_seats(stop).await });
        above
    }

    /// Runs the seat whenever this agent leads the cluster below.
    async fn take_seats(&self, cancel: CancellationToken) {
        let Inner { config, below, .. } = &*self.0;
        while let Some(Some(reign)) = cancel.run_until_cancelled(Reign::begin(below.handle.watch_leading())).await {
            let taken = seat::take(self, reign.clone(), &cancel).await;
            self.0.seat.send_replace(None);
            below.problems.set_seat(None);
            if let Some(why) = taken.err().filter(|_| !reign.is_over()) {
                let text = format!("this cluster cannot take part in the cluster '{}': {why}", config.cluster);
                below.problems.begin(Subject::Above, &config.cluster, text);
            }
            // The next leader takes the seat at once, and reports its own problems.
            if timeout(PAUSE, reign.over()).await.is_ok() {
                below.problems.end(Subject::Above, &config.cluster);
            }
            reign.end();
        }
    }

    /// Returns the names of the clusters above, the nearest first.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.0.config.levels()
    }

    fn seat(&self) -> Option<Arc<Seat>> {
        self.0.seat.borrow().clone()
    }

    /// Opens a tunnel to the agent that leads the cluster below.
    async fn tunnel(&self, network: Option<&Network>) -> io::Result<ByteStream> {
        let Below { handle, connector, .. } = &self.0.below;
        let gone = |_| io::Error::from(io::ErrorKind::NotConnected);
        let leader = handle.quorum().await.map_err(gone)?.grant.map(|grant| grant.primary.name);
        let node = match leader {
            Some(leader) => handle.node(leader).await.map_err(gone)?,
            None => None,
        };
        let asked = OpenTunnel {
            cluster_id: self.0.config.cluster.clone(),
            network: network.map(Network::to_string).unwrap_or_default(),
        };
        let addresses: Vec<Address> =
            node.into_iter().flat_map(|node| node.endpoints).map(|(_, address)| address).collect();
        let mut failed = io::Error::new(io::ErrorKind::NotConnected, "the cluster has no quorum");
        for address in addresses {
            match open_tunnel(&address, connector, asked.clone()).await {
                Ok(stream) => return Ok(stream),
                Err(why) => failed = why,
            }
        }
        Err(failed)
    }
}

impl fmt::Debug for Inner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterAbove").field("cluster", &self.config.cluster).finish_non_exhaustive()
    }
}
