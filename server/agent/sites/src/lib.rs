//! The cluster above: a cluster of clusters, in which this agent's cluster is one member.
//!
//! ```text
//!   another cluster --> gateway of any agent --tunnel--> seat         the agent that leads has it: a node like others,
//!   client, at=eu ----> API of any agent ------tunnel--> seat's API   whose disk are the durable values of the cluster
//! ```
//!
//! When another agent becomes the leader of the cluster, that agent continues the seat. The seat's peers notice only a
//! new connection. This crate knows the cluster below only through [`ClusterBelow`], and stores nothing of a seat in the
//! data folder.

mod calls;
mod fenced_store;
mod gateway;
mod known_sites;
mod report;
mod runtime;
mod seat;
mod seat_store;
mod session;
mod standby;
mod tickets;

use std::{collections::BTreeMap, fmt, io, net::SocketAddr, sync::Arc, time::Duration};

use quorate_agent_api::ApiService;
use quorate_agent_config::Config;
use quorate_agent_host::problems::{Problems, Subject};
use quorate_agent_runtime::{
    driver::{Handle, Leadership},
    metrics::Metrics,
};
use quorate_agent_transport::{ByteStream, Connector, TunnelCall, open_tunnel};
use quorate_core::types::{Address, Network, NodeName};
use quorate_proto::peer::v1::OpenTunnel;
pub use report::http_address;
pub use standby::SeatTls;
use tokio::{
    runtime::Handle as Runtime,
    sync::{mpsc, watch},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

/// Pause before the seat is taken again after it failed.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The parts of the agent's own cluster that the seat uses.
#[derive(Clone, Debug)]
pub struct ClusterBelow {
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
pub struct ClusterAbove(Arc<Inner>);

struct Inner {
    config: Config,
    tls: SeatTls,
    below: ClusterBelow,
    /// The seat, while this agent has it.
    seat: watch::Sender<Option<Arc<SeatEndpoints>>>,
    /// The connection to the agent that has the seat, opened for the first client call.
    connection: calls::SeatConnection,
}

/// The entry points of a running seat.
struct SeatEndpoints {
    /// The API of the seat.
    calls: ApiService,
    /// The seat's listening address on this machine, for each network.
    addresses: BTreeMap<Network, SocketAddr>,
}

impl ClusterAbove {
    /// Takes part in the cluster above until `cancel`. `tunnels` delivers the connections from other agents of this
    /// cluster.
    #[must_use]
    pub fn start(
        config: Config,
        tls: SeatTls,
        below: ClusterBelow,
        tunnels: mpsc::Receiver<TunnelCall>,
        cancel: &CancellationToken,
    ) -> Self {
        let (seat, connection) = (watch::Sender::new(None), calls::SeatConnection::default());
        tokio::spawn(cancel.clone().run_until_cancelled_owned(tls.clone().watch(below.clone(), cancel.clone())));
        let above = Self(Arc::new(Inner { config, tls, below, seat, connection }));
        for network in &above.0.config.networks {
            let gateway = gateway::listen(above.clone(), network.clone());
            tokio::spawn(cancel.clone().run_until_cancelled_owned(gateway));
        }
        tokio::spawn(gateway::accept_tunnels(above.clone(), tunnels));
        let (runner, stop) = (above.clone(), cancel.clone());
        tokio::spawn(async move { runner.run_seats(stop).await });
        above
    }

    /// Runs the seat whenever this agent leads the cluster below.
    async fn run_seats(&self, cancel: CancellationToken) {
        let Inner { config, below, .. } = &*self.0;
        while let Some(Some(leadership)) =
            cancel.run_until_cancelled(Leadership::begin(below.handle.watch_primary_lease())).await
        {
            let result = seat::run(self, leadership.clone(), &cancel).await;
            self.0.seat.send_replace(None);
            below.problems.set_seat(None);
            if let Some(error) = result.err().filter(|_| !leadership.is_over()) {
                let text = format!("this cluster cannot take part in the cluster '{}': {error}", config.cluster);
                below.problems.begin(Subject::Above, &config.cluster, text);
            }
            // The next leader takes the seat at once, and reports its own problems.
            if timeout(RETRY_PAUSE, leadership.wait_until_over()).await.is_ok() {
                below.problems.end(Subject::Above, &config.cluster);
            }
            leadership.end();
        }
    }

    /// Returns the names of the clusters above, the nearest first.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.0.config.levels()
    }

    fn seat(&self) -> Option<Arc<SeatEndpoints>> {
        self.0.seat.borrow().clone()
    }

    /// Opens a tunnel to the agent that leads the cluster below.
    async fn tunnel_to_leader(&self, network: Option<&Network>) -> io::Result<ByteStream> {
        let ClusterBelow { handle, connector, .. } = &self.0.below;
        let not_connected = |_| io::Error::from(io::ErrorKind::NotConnected);
        let leader = handle.quorum().await.map_err(not_connected)?.grant.map(|grant| grant.primary.name);
        let node = match leader {
            Some(leader) => handle.node(leader).await.map_err(not_connected)?,
            None => None,
        };
        let request = OpenTunnel {
            cluster_id: self.0.config.cluster.clone(),
            network: network.map(Network::to_string).unwrap_or_default(),
        };
        let addresses: Vec<Address> =
            node.into_iter().flat_map(|node| node.endpoints).map(|(_, address)| address).collect();
        let mut last_error = io::Error::new(io::ErrorKind::NotConnected, "the cluster has no quorum");
        for address in addresses {
            match open_tunnel(&address, connector, request.clone()).await {
                Ok(stream) => return Ok(stream),
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }
}

impl fmt::Debug for Inner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClusterAbove").field("cluster", &self.config.cluster).finish_non_exhaustive()
    }
}
