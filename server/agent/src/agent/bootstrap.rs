//! Decides whether this start of an agent may form a cluster (Q8).
//!
//! `quorated init` leaves the permission in the data folder, so it is lost with the disk. A machine that is set up again gets
//! a new one, and with `bootstrap_expect = 1` it needs no other node. So such a node first listens: members dial its address.

use std::{
    fs,
    net::IpAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use quorate_agent_config::{Config, PeerMode};
use quorate_agent_host::store::{self, error::StoreError};
use quorate_agent_tls::PeerTls;
use quorate_agent_transport::TLS_HANDSHAKE;
use quorate_core::{
    DurableState, Settings,
    settings::Forming,
    types::{ClusterUid, Network},
};
use tokio::{io::AsyncReadExt, net::TcpListener, sync::watch, time::timeout};

use crate::error::AgentError;

/// Time for a dial to arrive, beyond the longest pause between two.
const DIAL_MARGIN: Duration = Duration::from_secs(1);
/// Longest wait for a dial.
const MAX_WAIT: Duration = Duration::from_secs(30);

/// The file in the data folder that lets the node form a cluster.
const PERMISSION_FILE: &str = "new-cluster";

/// Lets the node with this configuration form a cluster, once.
///
/// # Errors
/// [`StoreError`] when the data folder cannot be written, is in use, or is that of another node.
pub(crate) fn give_permission(config: &Config) -> Result<(), StoreError> {
    let _lock = store::reserve(&config.data_dir, &config.cluster, &config.node_name)?;
    store::replace(
        &config.data_dir,
        PERMISSION_FILE,
        b"This node may form a new cluster. It removes this file when it has one.\n",
    )
}

/// Removes the permission as soon as the node has a cluster.
pub(super) async fn spend_permission(folder: PathBuf, mut cluster: watch::Receiver<Option<ClusterUid>>) {
    if has_permission(&folder) && cluster.wait_for(Option::is_some).await.is_ok() {
        let file = folder.join(PERMISSION_FILE);
        if let Err(error) = fs::remove_file(&file) {
            tracing::warn!("cannot remove {}: {error}", file.display());
        }
    }
}

fn has_permission(folder: &Path) -> bool {
    folder.join(PERMISSION_FILE).exists()
}

/// Sets whether the node may form a cluster. Before it forms one alone, it listens for members.
///
/// # Errors
/// [`AgentError::Setup`] if a member of an existing cluster dials a node that cannot join it.
pub(super) async fn decide(
    settings: &mut Settings,
    config: &Config,
    tls: Option<&PeerTls>,
    durable: &DurableState,
    listeners: &[(Network, TcpListener)],
) -> Result<(), AgentError> {
    if has_permission(&config.data_dir) {
        settings.forming = Forming::Allowed;
    }
    let Some(credentials) = tls.and_then(PeerTls::credentials).filter(|_| durable.cluster.is_none()) else {
        return Ok(());
    };
    // Only an existing cluster can have issued a certificate.
    if credentials.certified().is_some() {
        Arc::make_mut(&mut settings.profile).bootstrap_expect = 0;
        return Ok(());
    }
    let forms_alone = settings.forming == Forming::Allowed && config.quorum.bootstrap_expect == 1;
    if !forms_alone || tls.is_none_or(|tls| tls.mode() != PeerMode::Require) {
        return Ok(());
    }
    let wait = (config.timing.redial_max + DIAL_MARGIN).min(MAX_WAIT);
    tracing::info!(?wait, "the node is new: it listens for an existing cluster before it forms one");
    let mut dials: FuturesUnordered<_> = listeners.iter().map(|(_, listener)| first_tls_dial(listener)).collect();
    match timeout(wait, dials.next()).await {
        Ok(Some(peer)) if credentials.secret_id().is_some() => {
            tracing::warn!(%peer, "another agent dials this node, so it does not form a cluster alone; `quorate form` does");
            settings.forming = Forming::Never;
            Ok(())
        }
        Ok(Some(member)) => Err(AgentError::Setup(format!(
            "this node has a new data folder and would form a new cluster, but {member} dials it with TLS: a cluster exists. \
             Run `quorate node invite {}` at a member, and `quorated join` here. To form a new cluster, first stop the old agents",
            config.node_name
        ))),
        Ok(None) | Err(_) => Ok(()),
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
