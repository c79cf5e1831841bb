//! Keeps a node that has lost its data folder from forming a second cluster with a second CA.
//!
//! The first node of a cluster with its own CA has `bootstrap_expect = 1`. Without its certificate it can talk to no member, so the
//! core cannot learn that the cluster exists. But the members dial its address again and again.

use std::{net::IpAddr, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use quorate_agent_config::{Config, PeerMode};
use quorate_agent_tls::PeerTls;
use quorate_agent_transport::TLS_HANDSHAKE;
use quorate_core::{DurableState, types::Network};
use tokio::{io::AsyncReadExt, net::TcpListener, time::timeout};

use crate::error::AgentError;

/// Time for a dial to arrive, beyond the longest pause between two.
const DIAL_MARGIN: Duration = Duration::from_secs(1);
/// Longest wait for a dial.
const MAX_WAIT: Duration = Duration::from_secs(30);

/// Returns whether the node may form a cluster as `bootstrap_expect` says. Before it forms one alone, it listens for members.
///
/// # Errors
/// [`AgentError::Setup`] if a member of an existing cluster dials the node.
pub(super) async fn may_form(
    config: &Config,
    tls: Option<&PeerTls>,
    durable: &DurableState,
    listeners: &[(Network, TcpListener)],
) -> Result<bool, AgentError> {
    let Some(credentials) = tls.and_then(PeerTls::credentials).filter(|_| durable.cluster.is_none()) else {
        return Ok(true);
    };
    // Only an existing cluster can have issued a certificate.
    if credentials.certified().is_some() {
        return Ok(false);
    }
    if config.quorum.bootstrap_expect != 1 || tls.is_none_or(|tls| tls.mode() != PeerMode::Require) {
        return Ok(true);
    }
    let wait = (config.timing.redial_max + DIAL_MARGIN).min(MAX_WAIT);
    tracing::info!(?wait, "the node is new: it listens for an existing cluster before it forms one");
    let mut dials: FuturesUnordered<_> = listeners.iter().map(|(_, listener)| first_tls_dial(listener)).collect();
    match timeout(wait, dials.next()).await {
        Ok(Some(member)) => Err(AgentError::Setup(format!(
            "this node has a new data folder and would form a new cluster, but {member} dials it with TLS: a cluster exists. \
             Run `quorate node invite {}` at a member, and `quorated join` here. To form a new cluster, first stop the old agents",
            config.node_name
        ))),
        Ok(None) | Err(_) => Ok(true),
    }
}

/// Returns the sender of the first connection that begins with a TLS handshake. Closes all connections.
async fn first_tls_dial(listener: &TcpListener) -> IpAddr {
    let mut first_reads = FuturesUnordered::new();
    loop {
        tokio::select! {
            Ok((mut stream, remote)) = listener.accept() => first_reads.push(async move {
                stream.read_u8().await.is_ok_and(|first| first == TLS_HANDSHAKE).then_some(remote.ip())
            }),
            Some(tls_peer) = first_reads.next() => if let Some(remote) = tls_peer {
                return remote;
            },
            // Accepting fails, as when the process has no free file descriptor.
            else => tokio::time::sleep(DIAL_MARGIN).await,
        }
    }
}
