//! The cluster above: a cluster of clusters, in which this agent's cluster is one member.
//!
//! ```text
//!   another cluster --> door of any agent --way--> seat            the agent that leads has it: a node like others,
//!   client, at=eu ----> API of any agent --way--> seat's API       whose disk are the durable values of the cluster
//! ```
//!
//! When another agent leads the cluster, it continues the seat. Its peers notice a new connection only.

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
pub use seat::seat_prefix;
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

/// What the agent has of its own cluster for this.
#[derive(Clone, Debug)]
pub struct Below {
    /// Name of the node there.
    pub name: NodeName,
    /// The way to its driver.
    pub handle: Handle,
    /// Opens connections to the other agents there.
    pub connector: Connector,
    /// Where clients are served.
    pub serving: Runtime,
    /// Where consensus runs.
    pub consensus: Runtime,
    /// What is wrong with the agent.
    pub problems: Problems,
    /// The figures of the node there.
    pub metrics: Metrics,
    /// Where clients reach the agent.
    pub api_address: String,
    /// Where others reach its HTTP endpoint; empty if it is off.
    pub http_address: String,
}

/// An agent's part in the cluster above. Clones are the same one.
#[derive(Clone, Debug)]
pub struct Above(Arc<Inner>);

struct Inner {
    config: Config,
    tls: SeatTls,
    below: Below,
    /// The seat, while this agent has it.
    seat: watch::Sender<Option<Arc<Seat>>>,
    /// The way to the agent that has it, once a client has asked for it.
    way: calls::Way,
}

/// The seat, as others reach it.
struct Seat {
    /// Its API.
    calls: Calls,
    /// Where it listens on this machine, for each network.
    doors: BTreeMap<Network, SocketAddr>,
}

impl Above {
    /// Takes part until `cancel`. `tunnels` has those who come from other agents of this cluster.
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

    /// Has the seat whenever this agent leads the cluster below.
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
            // Whoever leads next takes the seat at once, and says whether it goes better.
            if timeout(PAUSE, reign.over()).await.is_ok() {
                below.problems.end(Subject::Above, &config.cluster);
            }
            reign.end();
        }
    }

    /// The names of the clusters above, the next one first.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.0.config.levels()
    }

    fn seat(&self) -> Option<Arc<Seat>> {
        self.0.seat.borrow().clone()
    }

    /// A way to the agent that leads the cluster below.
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
        f.debug_struct("Above").field("cluster", &self.config.cluster).finish_non_exhaustive()
    }
}
