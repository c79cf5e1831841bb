//! The gate: holds the parts of access control for one level of an agent, and runs their tasks.

use std::{path::Path, sync::Arc};

use quorate_agent_host::problems::Problems;
use quorate_agent_runtime::{
    driver::{Handle, RequestReceiver},
    metrics::Metrics,
};
use quorate_agent_services::keys::ServiceKeys;
use quorate_core::access::{AccessMode, AccessState, Author, Credentials, Subject};
use quorate_proto::store::v1::AccessRequest;

use super::{
    audit::Audit, expiry::ExpiryMonitor, file, limits::AccountUsage, peer_requests, policy::AccessPolicy,
    report::AccessReport,
};

/// Settings and shared state that a gate gets from its agent.
#[derive(Clone, Debug, Default)]
pub struct GateOptions {
    /// The name of the node.
    pub node: Arc<str>,
    /// The mode in the agent's configuration.
    pub mode: AccessMode,
    /// The name of the level, if it is a cluster of clusters.
    pub upper_level: Option<String>,
    /// Folder for the copy of the rules. The seat of a site has no folder.
    pub folder: Option<Arc<Path>>,
    /// The keys of the agent's services.
    pub service_keys: ServiceKeys,
    /// The source of the API's certificates.
    pub api_tls: ApiTrust,
    /// Maximum number of API connections.
    pub max_connections: usize,
    /// The agent's list of problems.
    pub problems: Problems,
}

/// The source of an API's certificates.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum ApiTrust {
    /// The API has no TLS.
    #[default]
    PlainText,
    /// Certificate files. The handshake has checked a client's certificate, and only services may use plain text.
    Files,
    /// The cluster's own CA. A client's certificate counts only as an access key.
    OwnAuthority,
}

/// Access control on one level of an agent.
#[derive(Debug)]
pub struct Gate {
    /// The rules.
    pub rules: AccessPolicy,
    /// Actions and refusals that wait to be written to the history.
    pub audit: Audit,
    pub(super) report: AccessReport,
    pub(super) usage: AccountUsage,
    pub(super) expiry: ExpiryMonitor,
    pub(super) options: GateOptions,
    pub(super) handle: Handle,
    pub(super) metrics: Metrics,
}

impl Gate {
    /// Creates a gate with the rules that this node has stored.
    #[must_use]
    pub fn new(handle: Handle, options: GateOptions, metrics: Metrics) -> Arc<Self> {
        let rules = AccessPolicy::new(handle.clone(), options.folder.as_deref());
        Arc::new(Self {
            rules,
            audit: Audit::new(),
            report: AccessReport::new(),
            usage: AccountUsage::default(),
            expiry: ExpiryMonitor::default(),
            options,
            handle,
            metrics,
        })
    }

    /// Runs the background tasks of access control. Never ends.
    pub fn run(self: Arc<Self>, requests: RequestReceiver<AccessRequest>) -> impl Future<Output = ()> + Send {
        // Subscribe here, so that the writer also sees changes from before its first poll.
        let writer = self.options.folder.clone().map(|folder| file::write_on_change(folder, self.rules.watch()));
        async move {
            tokio::join!(
                self.rules.follow(),
                futures_util::future::OptionFuture::from(writer),
                peer_requests::serve(self.clone(), requests),
                self.expiry.run(&self),
                self.audit.summarize_refusals(),
                self.audit.summarize_actions(),
                self.audit.write_notes(&self.handle),
                self.update_mode_metric(),
            );
        }
    }

    /// Returns whether callers on this machine may use plain text with an API that has TLS.
    #[must_use]
    pub fn accepts_plain_text(&self) -> bool {
        self.options.api_tls != ApiTrust::Files || !self.options.service_keys.is_empty()
    }

    /// Returns the access mode in effect at this agent.
    #[must_use]
    pub fn mode(&self, rules: &AccessState) -> AccessMode {
        rules.mode_at(self.options.mode)
    }

    /// Returns the mode in the agent's configuration.
    #[must_use]
    pub fn configured_mode(&self) -> AccessMode {
        self.options.mode
    }

    pub(super) fn author(&self, credentials: &Credentials, subject: &Subject) -> Author {
        let Subject { account, credential, .. } = subject.clone();
        Author { account, credential, address: credentials.address.clone(), node: self.options.node.clone() }
    }

    async fn update_mode_metric(&self) {
        let mut rules = self.rules.watch();
        rules.mark_changed();
        while rules.changed().await.is_ok() {
            self.metrics.access().mode(self.mode(&rules.borrow_and_update()));
        }
    }
}
