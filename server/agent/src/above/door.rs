//! Listeners for connections from other clusters. Every agent listens, and forwards the connections to the agent that
//! has the seat.

use std::{io, time::Duration};

use quorate_core::types::Network;
use tokio::{
    io::{AsyncRead, AsyncWrite, copy_bidirectional},
    net::{TcpListener, TcpStream},
    sync::{mpsc, oneshot},
    time::sleep,
};

use super::{Above, calls};
use crate::{config::NetworkConfig, problems::Subject, transport::Tunnel};

/// Interval between attempts to bind an address that is in use.
const RETRY: Duration = Duration::from_secs(2);

/// Listens on one network, for ever.
pub(super) async fn open(above: Above, network: NetworkConfig) {
    let problems = &above.0.below.problems;
    let which = format!("above {}", network.name);
    let listener = loop {
        match TcpListener::bind(network.listen).await {
            Ok(listener) => break listener,
            Err(why) => {
                let text = format!("cannot listen for other clusters on {}: {why}", network.listen);
                problems.begin(Subject::Listener, &which, text);
                sleep(RETRY).await;
            }
        }
    };
    problems.end(Subject::Listener, &which);
    loop {
        match listener.accept().await {
            Ok((tcp, remote)) => {
                let (above, name) = (above.clone(), network.name.clone());
                tokio::spawn(async move {
                    if let Err(why) = pass(&above, &name, tcp).await {
                        tracing::debug!(%remote, %why, "a connection of another cluster was not passed on");
                    }
                });
            }
            Err(why) => {
                tracing::warn!(%why, "cannot accept a connection of another cluster");
                sleep(RETRY).await;
            }
        }
    }
}

async fn pass(above: &Above, network: &Network, mut tcp: TcpStream) -> io::Result<()> {
    tcp.set_nodelay(true)?;
    if above.seat().is_some() {
        return bring(above, network, tcp).await;
    }
    let mut tunnel = above.tunnel(Some(network)).await?;
    copy_bidirectional(&mut tcp, &mut tunnel).await.map(drop)
}

/// Forwards a connection to the seat on this agent.
async fn bring(above: &Above, network: &Network, mut from: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    let door = above.seat().and_then(|seat| seat.doors.get(network).copied());
    let door = door.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "the seat has no such network"))?;
    let mut seat = TcpStream::connect(door).await?;
    seat.set_nodelay(true)?;
    copy_bidirectional(&mut from, &mut seat).await.map(drop)
}

/// Accepts tunnels from other agents of this cluster, until the channel closes.
pub(super) async fn receive(above: Above, mut tunnels: mpsc::Receiver<Tunnel>) {
    while let Some(Tunnel { asked, answer }) = tunnels.recv().await {
        // A request that gets no response shows its sender that the seat is not here.
        if asked.cluster_id != above.0.config.cluster || above.seat().is_none() {
            continue;
        }
        let (bring_it, brought) = oneshot::channel();
        if answer.send(bring_it).is_err() {
            continue;
        }
        let above = above.clone();
        tokio::spawn(async move {
            let Ok(stream) = brought.await else { return Ok(()) };
            match Network::new(&asked.network) {
                Ok(network) => bring(&above, &network, stream).await,
                Err(_) => calls::serve(&above, stream).await,
            }
        });
    }
}
