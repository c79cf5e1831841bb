//! The gate: holds the parts of access control for one level of an agent, and runs their tasks.

use std::{path::Path, sync::Arc};

use quorate_core::access::{AccessMode, AccessState, Author, Credentials, Subject};
use quorate_proto::store::v1::AccessRequest;

use super::{
    audit::Audit, expiry::ExpiryWatch, file, keys::ServiceKeys, limits::Usage, questions, report::Report,
    rulebook::Rulebook, trial,
};
use crate::{
    driver::{Handle, Questions},
    metrics::Metrics,
    problems::Problems,
};

/// Settings and shared state that a gate gets from its agent.
#[derive(Clone, Debug, Default)]
pub struct GateOptions {
    /// The name of the node.
    pub node: Arc<str>,
    /// The least strict mode that this agent uses.
    pub least_mode: AccessMode,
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
    pub rules: Rulebook,
    /// Actions and refusals that wait to be written to the history.
    pub audit: Audit,
    pub(super) report: Report,
    pub(super) usage: Usage,
    pub(super) expiry: ExpiryWatch,
    pub(super) options: GateOptions,
    pub(super) handle: Handle,
    pub(super) metrics: Metrics,
}

impl Gate {
    /// Creates a gate with the rules that this node has stored.
    #[must_use]
    pub fn new(handle: Handle, options: GateOptions, metrics: Metrics) -> Arc<Self> {
        let rules = Rulebook::new(handle.clone(), options.folder.as_deref());
        Arc::new(Self {
            rules,
            audit: Audit::new(),
            report: Report::new(),
            usage: Usage::default(),
            expiry: ExpiryWatch::default(),
            options,
            handle,
            metrics,
        })
    }

    /// Runs the background tasks of access control. Never ends.
    pub fn run(self: Arc<Self>, asked: Questions<AccessRequest>) -> impl Future<Output = ()> + Send {
        // Subscribe here, so that the writer also sees changes from before its first poll.
        let keep = self.options.folder.clone().map(|folder| file::keep(folder, self.rules.watch()));
        async move {
            tokio::join!(
                self.rules.follow(),
                futures_util::future::OptionFuture::from(keep),
                questions::serve(self.clone(), asked),
                trial::run(&self),
                self.expiry.run(&self),
                self.audit.fold(),
                self.audit.fold_actions(),
                self.audit.record(&self.handle),
                self.show_mode(),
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
        rules.mode.max(self.options.least_mode)
    }

    pub(super) fn author(&self, credentials: &Credentials, subject: &Subject) -> Author {
        let Subject { account, credential, .. } = subject.clone();
        Author { account, credential, address: credentials.address.clone(), node: self.options.node.clone() }
    }

    async fn show_mode(&self) {
        let mut rules = self.rules.watch();
        rules.mark_changed();
        while rules.changed().await.is_ok() {
            self.metrics.access().mode(self.mode(&rules.borrow_and_update()));
        }
    }
}
