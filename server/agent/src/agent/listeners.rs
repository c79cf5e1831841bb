//! Binds the agent's listeners. This happens first, so that a port in use is reported before anything is changed.
//!
//! Two failures do not prevent the start, since the cluster can tolerate them for a while: the HTTP address is in use,
//! or a network has no address yet while another network has one.

use std::{
    io,
    net::{SocketAddr, TcpListener as StdListener},
    time::Duration,
};

use quorate_agent_config::Config;
use quorate_agent_host::problems::{Problems, Subject};
use quorate_core::types::Network;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::{net::TcpListener, runtime::Handle as Runtime, time::sleep};

use crate::error::AgentError;

/// Retry interval for an unavailable address.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// Key of the problem with the HTTP address. No network can have this name.
const HTTP_PROBLEM: &str = "(http)";
/// Length of the accept queue, the same as for the other listeners.
pub(super) const BACKLOG: i32 = 1024;

/// A listener that may have to wait for its address.
#[derive(Debug)]
pub enum DeferredListener {
    /// The listener is bound.
    Bound(TcpListener),
    /// The address is in use.
    InUse(SocketAddr, Problems),
}

impl DeferredListener {
    /// Waits until the address can be bound, and returns the listener.
    pub async fn listener(self) -> TcpListener {
        let (address, problems) = match self {
            Self::Bound(listener) => return listener,
            Self::InUse(address, problems) => (address, problems),
        };
        loop {
            sleep(RETRY_INTERVAL).await;
            if let Ok(listener) = TcpListener::bind(address).await {
                problems.end(Subject::Listener, HTTP_PROBLEM);
                return listener;
            }
        }
    }
}

/// All listeners of an agent, bound.
#[derive(Debug)]
pub struct Listeners {
    /// The public API.
    pub api: TcpListener,
    /// Clients of etcd's protocol.
    pub etcd: Option<TcpListener>,
    /// Metrics and health.
    pub http: Option<DeferredListener>,
    /// Peers, one listener for each network.
    pub peers: Vec<(Network, TcpListener)>,
}

impl Listeners {
    /// Binds the addresses in `config`: client listeners on `serving`, peer listeners on the current runtime.
    ///
    /// # Errors
    /// [`AgentError::Listen`] for the first address that cannot be bound.
    pub async fn bind(config: &Config, serving: &Runtime, problems: &Problems) -> Result<Self, AgentError> {
        let listen_on_serving = async |purpose: &str, address| {
            serving.spawn(listen(purpose.into(), address)).await.map_err(AgentError::runtime)?
        };
        let api = listen_on_serving("the API (api.listen)", config.api_listen).await?;
        let etcd = match config.etcd_listen {
            Some(address) => Some(listen_on_serving("etcd's clients (etcd.listen)", address).await?),
            None => None,
        };
        let http = match config.http_listen {
            Some(address) => Some(match listen_on_serving("HTTP (http.listen)", address).await {
                Ok(listener) => DeferredListener::Bound(listener),
                Err(error) => {
                    let text = format!("{error}; metrics and health are served as soon as the address is free");
                    problems.begin(Subject::Listener, HTTP_PROBLEM, text);
                    DeferredListener::InUse(address, problems.clone())
                }
            }),
            None => None,
        };
        let mut bound = Vec::new();
        for network in &config.networks {
            let purpose = format!("peers on network '{}' (network.listen)", network.name);
            match listen(purpose, network.listen).await {
                Err(error) if !is_address_missing(&error) => return Err(error),
                listener => bound.push((network, listener)),
            }
        }
        let has_any_listener = bound.iter().any(|(_, listener)| listener.is_ok());
        let mut peers = Vec::new();
        for (network, listener) in bound {
            let listener = match listener {
                Err(error) if has_any_listener => {
                    let (name, address) = (&network.name, network.listen);
                    let listener = listen_freebind(address).map_err(|_| error)?;
                    let text = format!(
                        "this machine has no address {} yet, which network '{name}' needs: until then, the node uses its other networks",
                        address.ip()
                    );
                    problems.begin(Subject::Listener, name.as_str(), text);
                    tokio::spawn(wait_for_address(address, name.to_string(), problems.clone()));
                    listener
                }
                listener => listener?,
            };
            peers.push((network.name.clone(), listener));
        }
        Ok(Self { api, etcd, http, peers })
    }
}

fn is_address_missing(error: &AgentError) -> bool {
    matches!(error, AgentError::Listen { source, .. } if source.kind() == io::ErrorKind::AddrNotAvailable)
}

/// Waits until an interface has the address, then ends the network's problem.
async fn wait_for_address(address: SocketAddr, network: String, problems: Problems) {
    let any_port = SocketAddr::new(address.ip(), 0);
    while StdListener::bind(any_port).is_err() {
        sleep(RETRY_INTERVAL).await;
    }
    problems.end(Subject::Listener, &network);
}

/// Listens on an address that no interface has yet.
fn listen_freebind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    match address {
        SocketAddr::V4(_) => socket.set_freebind_v4(true)?,
        SocketAddr::V6(_) => socket.set_freebind_v6(true)?,
    }
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    socket.set_nonblocking(true)?;
    TcpListener::from_std(socket.into())
}

async fn listen(purpose: String, address: SocketAddr) -> Result<TcpListener, AgentError> {
    TcpListener::bind(address).await.map_err(|source| AgentError::Listen { purpose, address, source })
}
