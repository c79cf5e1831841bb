//! Listeners for connections from other clusters. Every agent listens, and forwards the connections to the agent that
//! has the seat.

use std::{io, sync::LazyLock, time::Duration};

use quorate_agent_config::NetworkConfig;
use quorate_agent_host::{logging::Throttle, problems::Subject, warn_if};
use quorate_agent_transport::{TunnelCall, local_user};
use quorate_core::types::Network;
use tokio::{
    io::{AsyncRead, AsyncWrite, copy_bidirectional},
    net::{TcpListener, TcpStream},
    sync::{mpsc, oneshot},
    time::sleep,
};

use super::{ClusterAbove, calls};

/// Interval between attempts to bind an address that is in use.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Listens on one network, for ever.
pub(super) async fn listen(above: ClusterAbove, network: NetworkConfig) {
    let problems = &above.0.below.problems;
    let problem_key = format!("above {}", network.name);
    let listener = loop {
        match TcpListener::bind(network.listen).await {
            Ok(listener) => break listener,
            Err(error) => {
                let text = format!("cannot listen for other clusters on {}: {error}", network.listen);
                problems.begin(Subject::Listener, &problem_key, text);
                sleep(RETRY_INTERVAL).await;
            }
        }
    };
    problems.end(Subject::Listener, &problem_key);
    loop {
        match listener.accept().await {
            Ok((tcp, remote)) => {
                let (above, name) = (above.clone(), network.name.clone());
                tokio::spawn(async move {
                    if let Err(why) = forward(&above, &name, tcp).await {
                        tracing::debug!(%remote, %why, "a connection of another cluster was not passed on");
                    }
                });
            }
            Err(why) => {
                tracing::warn!(%why, "cannot accept a connection of another cluster");
                sleep(RETRY_INTERVAL).await;
            }
        }
    }
}

async fn forward(above: &ClusterAbove, network: &Network, mut tcp: TcpStream) -> io::Result<()> {
    tcp.set_nodelay(true)?;
    // The seat sees only this agent's user.
    let tls = &above.0.config.tls;
    if tls.accepts_plain_peers()
        && let Err(fault) = local_user::check_peer(tls.plain_peers, tcp.peer_addr()?, tcp.local_addr()?)
    {
        static THROTTLE: LazyLock<Throttle> = LazyLock::new(Throttle::default);
        let (remote, fault) = (tcp.peer_addr()?.ip().to_string(), fault.ok_or(io::ErrorKind::NotConnected)?);
        warn_if!(THROTTLE.should_log_each(&remote, fault.kind()), remote, "a site is refused: {fault}");
        return Ok(());
    }
    if above.seat().is_some() {
        return forward_to_seat(above, network, tcp).await;
    }
    let mut tunnel = above.tunnel_to_leader(Some(network)).await?;
    copy_bidirectional(&mut tcp, &mut tunnel).await.map(drop)
}

/// Forwards a connection to the seat on this agent.
async fn forward_to_seat(
    above: &ClusterAbove,
    network: &Network,
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
) -> io::Result<()> {
    let address = above.seat().and_then(|seat| seat.addresses.get(network).copied());
    let address = address.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "the seat has no such network"))?;
    let mut seat = TcpStream::connect(address).await?;
    seat.set_nodelay(true)?;
    copy_bidirectional(&mut stream, &mut seat).await.map(drop)
}

/// Accepts tunnels from other agents of this cluster, until the channel closes.
pub(super) async fn accept_tunnels(above: ClusterAbove, mut tunnels: mpsc::Receiver<TunnelCall>) {
    while let Some(TunnelCall { request, reply }) = tunnels.recv().await {
        // A request that gets no response shows its sender that the seat is not here.
        if request.cluster_id != above.0.config.cluster || above.seat().is_none() {
            continue;
        }
        let (stream_sender, stream_receiver) = oneshot::channel();
        if reply.send(stream_sender).is_err() {
            continue;
        }
        let above = above.clone();
        tokio::spawn(async move {
            let Ok(stream) = stream_receiver.await else { return Ok(()) };
            match Network::new(&request.network) {
                Ok(network) => forward_to_seat(&above, &network, stream).await,
                Err(_) => calls::serve(&above, stream).await,
            }
        });
    }
}
