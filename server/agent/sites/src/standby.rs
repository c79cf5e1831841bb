//! Checks whether this agent is ready to hold the seat. Each agent checks its TLS files continuously, not only at a
//! takeover.

use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use futures_util::future::OptionFuture;
use quorate_agent_access::certificates::CertificateMonitor;
use quorate_agent_config::Config;
use quorate_agent_host::{lock, problems::Subject};
use quorate_agent_services::keys::hash;
use quorate_agent_tls::{KnownCertificates, PeerTls};
use quorate_agent_transport::handshake;
use quorate_core::types::{NodeName, SeatAbility};
use rustls::ClientConfig;
use tokio::{task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

use super::ClusterBelow;

/// Pause before unusable files are read again.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// Time after which unchanged files are compared with those of the seat again.
const RECHECK_INTERVAL: Duration = Duration::from_secs(300);
/// Keys of the reported problems.
const FILES_PROBLEM: &str = "(files)";
const TRUST_PROBLEM: &str = "(trust)";

/// TLS between sites. After the first successful load, all seats of this agent keep the last valid files. Clones share
/// them.
#[derive(Clone, Debug)]
pub struct SeatTls {
    config: Arc<Config>,
    pub(super) known: KnownCertificates,
    tls: Arc<Mutex<Option<PeerTls>>>,
}

impl SeatTls {
    /// Returns TLS for a seat with this configuration. Reads no certificate yet.
    #[must_use]
    pub fn new(config: &Config) -> Self {
        Self { config: Arc::new(config.clone()), known: KnownCertificates::load(&config.data_dir), tls: Arc::default() }
    }

    /// Returns TLS for a seat, or none for plain text. Blocks.
    pub(super) fn load(&self) -> Result<Option<PeerTls>, String> {
        let (Config { tls, node_name, data_dir, .. }, mut loaded) = (&*self.config, lock(&self.tls));
        if loaded.is_none() {
            *loaded = PeerTls::from_config(tls, node_name, data_dir, &self.known)
                .map_err(|error| format!("above.{error}"))?;
        }
        Ok(loaded.clone())
    }

    /// Returns the ability of this agent to hold the seat. Blocks.
    #[must_use]
    pub fn ability(&self) -> SeatAbility {
        let Config { cluster, node_name, rejoin, .. } = &*self.config;
        let [a, b, c, d, e, f, g, h, ..] = hash(&format!("{cluster} {node_name} {rejoin}"));
        self.load().map_or(SeatAbility::Broken, |_| SeatAbility::Able(u64::from_be_bytes([a, b, c, d, e, f, g, h])))
    }

    /// Reports files that cannot be used, and certificates that expire.
    pub(super) async fn watch(self, below: ClusterBelow, cancel: CancellationToken) {
        let peer = loop {
            let files = self.clone();
            match spawn_blocking(move || files.load()).await {
                Ok(Ok(peer)) => break peer,
                Ok(Err(error)) => {
                    let text = format!("this agent cannot represent its site: {error}");
                    below.problems.begin(Subject::Above, FILES_PROBLEM, text);
                }
                Err(_) => return,
            }
            sleep(RETRY_PAUSE).await;
        };
        below.problems.end(Subject::Above, FILES_PROBLEM);
        let (known, metrics) = ((self.known.clone(), self.config.data_dir.clone()), below.metrics.clone());
        let monitor =
            CertificateMonitor { peer: peer.clone(), api: None, known, metrics, problems: below.problems.clone() };
        tokio::join!(monitor.run(cancel), OptionFuture::from(peer.map(|peer| self.check_trust(peer, &below))));
    }

    /// Reports a problem if this agent's files have a different CA than the seat's. Connects to this agent's own port,
    /// which forwards to the seat. Never ends.
    async fn check_trust(&self, tls: PeerTls, below: &ClusterBelow) {
        let Some(address) = self.config.networks.first().map(|network| network.listen.to_string()) else { return };
        let mut last_success: Option<(Arc<ClientConfig>, Instant)> = None;
        loop {
            sleep(RETRY_PAUSE).await;
            let files = tls.clone();
            let Ok(Some(config)) = spawn_blocking(move || files.client_config()).await else { return };
            if last_success
                .as_ref()
                .is_some_and(|(checked, time)| Arc::ptr_eq(checked, &config) && time.elapsed() < RECHECK_INTERVAL)
            {
                continue;
            }
            match handshake(&below.connector.dns, &address, config.clone()).await {
                Some(Ok(())) => {
                    last_success = Some((config, Instant::now()));
                    below.problems.end(Subject::Above, TRUST_PROBLEM);
                }
                Some(Err(fault)) => {
                    let text = format!(
                        "[above.tls] of this agent does not fit that of the agent that represents the site: {fault}"
                    );
                    below.problems.begin(Subject::Above, TRUST_PROBLEM, text);
                }
                None => {}
            }
        }
    }
}

/// Returns the problems of the members that may take over the seat from `me`.
pub(super) fn problems(me: &NodeName, members: &[(NodeName, SeatAbility)]) -> Vec<String> {
    let own = members.iter().find(|(name, _)| name == me).map(|(_, ability)| *ability);
    let problem = |(name, ability): &(NodeName, SeatAbility)| match (ability, own) {
        (SeatAbility::Broken, _) => {
            Some(format!("{name} cannot represent the site: repair the files of [above.tls], and restart its agent"))
        }
        (SeatAbility::Able(theirs), Some(SeatAbility::Able(ours))) if *theirs != ours => {
            Some(format!("{name} and {me} differ in above.cluster, above.site_name or above.rejoin"))
        }
        _ => None,
    };
    members.iter().filter_map(problem).collect()
}
