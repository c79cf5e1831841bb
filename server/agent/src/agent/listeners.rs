//! The agent's listeners: bound before anything else, so that a port in use is named before anything was changed.
//!
//! What the cluster can do without for a while does not keep the agent from starting: HTTP, and a network whose address comes
//! later, if another one has its own.

use std::{
    io,
    net::{SocketAddr, TcpListener as StdListener},
    time::Duration,
};

use quorate_core::types::Network;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::{net::TcpListener, runtime::Handle as Runtime, time::sleep};

use crate::{
    config::Config,
    error::AgentError,
    problems::{Problems, Subject},
};

/// How often an address that was taken is tried again.
const RETRY: Duration = Duration::from_secs(2);
/// What the problem of HTTP's address is known by; no network has such a name.
const HTTP: &str = "(http)";
/// Connections that wait to be accepted, as of the other listeners.
pub(super) const BACKLOG: i32 = 1024;

/// A listener that may have to wait for its address.
#[derive(Debug)]
pub enum Door {
    /// It is there.
    Open(TcpListener),
    /// Somebody else has the address.
    Taken(SocketAddr, Problems),
}

impl Door {
    /// Waits until the address can be had.
    pub async fn listener(self) -> TcpListener {
        let (address, problems) = match self {
            Self::Open(listener) => return listener,
            Self::Taken(address, problems) => (address, problems),
        };
        loop {
            sleep(RETRY).await;
            if let Ok(listener) = TcpListener::bind(address).await {
                problems.end(Subject::Listener, HTTP);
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
    /// Metrics and health.
    pub http: Option<Door>,
    /// Peers, one a network.
    pub peers: Vec<(Network, TcpListener)>,
}

impl Listeners {
    /// Binds what `config` names: on `serving` what clients call, on this runtime what peers do.
    ///
    /// # Errors
    /// [`AgentError::Listen`] for the first address that cannot be had.
    pub async fn bind(config: &Config, serving: &Runtime, problems: &Problems) -> Result<Self, AgentError> {
        let there = async |what: &str, address| {
            serving.spawn(listen(what.into(), address)).await.map_err(|why| AgentError::Runtime(why.to_string()))?
        };
        let api = there("the API (api.listen)", config.api_listen).await?;
        let http = match config.http_listen {
            Some(address) => Some(match there("HTTP (http.listen)", address).await {
                Ok(listener) => Door::Open(listener),
                Err(why) => {
                    let text = format!("{why}; metrics and health are served as soon as the address is free");
                    problems.begin(Subject::Listener, HTTP, text);
                    Door::Taken(address, problems.clone())
                }
            }),
            None => None,
        };
        let mut bound = Vec::new();
        for network in &config.networks {
            let what = format!("peers on network '{}' (network.listen)", network.name);
            match listen(what, network.listen).await {
                Err(why) if !is_missing(&why) => return Err(why),
                listener => bound.push((network, listener)),
            }
        }
        let works = bound.iter().any(|(_, listener)| listener.is_ok());
        let mut peers = Vec::new();
        for (network, listener) in bound {
            let listener = match listener {
                Err(why) if works => {
                    let (name, address) = (&network.name, network.listen);
                    let listener = ahead(address).map_err(|_| why)?;
                    let text = format!(
                        "this machine has no address {} yet, which network '{name}' needs: until then, the node uses its other networks",
                        address.ip()
                    );
                    problems.begin(Subject::Listener, name.as_str(), text);
                    tokio::spawn(until_there(address, name.to_string(), problems.clone()));
                    listener
                }
                listener => listener?,
            };
            peers.push((network.name.clone(), listener));
        }
        Ok(Self { api, http, peers })
    }
}

fn is_missing(why: &AgentError) -> bool {
    matches!(why, AgentError::Listen { source, .. } if source.kind() == io::ErrorKind::AddrNotAvailable)
}

/// Notices when an interface has the address.
async fn until_there(address: SocketAddr, network: String, problems: Problems) {
    let any_port = SocketAddr::new(address.ip(), 0);
    while StdListener::bind(any_port).is_err() {
        sleep(RETRY).await;
    }
    problems.end(Subject::Listener, &network);
}

/// Listens on an address that no interface has yet.
fn ahead(address: SocketAddr) -> io::Result<TcpListener> {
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

async fn listen(what: String, address: SocketAddr) -> Result<TcpListener, AgentError> {
    TcpListener::bind(address).await.map_err(|source| AgentError::Listen { what, address, source })
}
