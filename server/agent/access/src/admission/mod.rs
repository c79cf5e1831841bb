//! Admission of nodes by the cluster's own certificate authority (CA): invitations, renewal and revocation (A9, A10, A11).
//!
//! ```text
//!   quorated join --peer port--> port --+
//!   API --------------------------------+--links--> issuer (on the leader) --log--> registry
//!   renewal (on each node) -------------+
//!   key_distribution (on each voter) --peer port, TLS at both ends--> port of a holder: the key of the CA
//! ```
//!
//! The pure parts, `registry` and `trust`, are in `quorate-agent-tls`. The registry has no secret: the key of the CA never enters
//! the log.

mod api_certificate;
mod ask;
mod authority_keys;
pub mod invitation;
mod issuer;
mod key_distribution;
mod port;
pub mod refusal;
mod renewal;
#[cfg(test)]
mod tests;

use std::{path::PathBuf, sync::Arc};

use quorate_agent_config::Config;
use quorate_agent_host::{dns::Dns, problems::Problems};
use quorate_agent_runtime::{consensus::ConsensusHandle, driver::Handle, metrics::Metrics};
use quorate_agent_tls::{PeerTls, SetupError, secret};
use quorate_agent_transport::AdmissionCall;
use quorate_core::DurableState;
use tokio::{runtime::Handle as Runtime, sync::mpsc, task::spawn_blocking};
use tokio_util::sync::CancellationToken;

pub use self::{ask::ask, issuer::Issuer};

/// Admission state of a node before its driver starts.
#[derive(Debug)]
pub struct PreparedAdmission {
    issuer: Arc<Issuer>,
    tls: PeerTls,
    dns: Dns,
    /// The hosts for the certificate of the API, if the CA issues one.
    api_hosts: Option<Vec<String>>,
    /// The number of nodes that form the cluster.
    founders: usize,
    secret_file: Option<PathBuf>,
}

/// The running parts of the agent that the tasks of admission use.
#[derive(Debug)]
pub struct Context {
    /// The handle to the driver.
    pub handle: Handle,
    /// The current problems of the agent.
    pub problems: Problems,
    /// The metrics of the agent.
    pub metrics: Metrics,
}

/// Gives the node a key if it has none, and lets it answer as the leader. Returns none unless certificates come from the
/// cluster's own CA. The data folder must be locked.
///
/// # Errors
/// [`SetupError`] when the key cannot be written, or no certificate can have the node's name.
pub fn prepare(
    config: &Config,
    tls: Option<&PeerTls>,
    durable: &DurableState,
    consensus_handle: &ConsensusHandle,
) -> Result<Option<PreparedAdmission>, SetupError> {
    let Some((tls, credentials)) = tls.zip(tls.and_then(PeerTls::credentials)) else { return Ok(None) };
    if rustls::pki_types::DnsName::try_from(config.node_name.as_str()).is_err() {
        return Err(SetupError::NodeName(config.node_name.clone()));
    }
    credentials.ensure_key(config.node_name.as_str())?;
    credentials.set_evictions(&durable.evictions);
    let issuer = consensus_handle.install_issuer(|consensus| Issuer::new(config, consensus, credentials.clone()));
    let api_hosts = config.tls.api_authority.then(|| api_certificate::hosts(config));
    let (dns, founders) = (Dns::new(&config.discovery.dns_servers), config.quorum.bootstrap_expect);
    Ok(Some(PreparedAdmission {
        issuer,
        tls: tls.clone(),
        dns,
        api_hosts,
        founders,
        secret_file: config.tls.secret_file.clone(),
    }))
}

impl PreparedAdmission {
    /// Starts the tasks, which end with `cancel`.
    pub fn start(
        self,
        context: Context,
        calls: mpsc::Receiver<AdmissionCall>,
        runtime: &Runtime,
        cancel: &CancellationToken,
    ) {
        let Self { issuer, tls, dns, api_hosts, founders, secret_file } = self;
        runtime.spawn(cancel.clone().run_until_cancelled_owned(async move {
            tokio::join!(
                renewal::run(&issuer, &context, api_hosts.as_deref()),
                key_distribution::run(&issuer, &context, &tls, &dns),
                follow_quorum(&issuer, &context.handle, founders),
                mark_ended_secret(&issuer, secret_file),
                port::serve(&issuer, &context.handle, calls),
            )
        }));
    }
}

/// Tells the handshakes whether this node has quorum.
async fn follow_quorum(issuer: &Issuer, handle: &Handle, founders: usize) {
    let mut quorum = handle.watch_quorum();
    quorum.mark_changed();
    while quorum.changed().await.is_ok() {
        issuer.credentials.set_quorum(quorum.borrow_and_update().granted.is_some(), founders);
    }
}

/// Keeps later starts from using the secret, once an eviction has ended it (A11).
async fn mark_ended_secret(issuer: &Issuer, file: Option<PathBuf>) {
    let Some((file, id)) = file.zip(issuer.credentials.secret_id()) else { return };
    issuer.credentials.until_secret_ends().await;
    if let Ok(Err(error)) = spawn_blocking(move || secret::mark_ended(&file, &id)).await {
        tracing::warn!(
            "an eviction has ended the cluster's secret, and no note of that can be written beside it ({error}): replace it"
        );
    }
}
