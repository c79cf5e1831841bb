//! Finds members whose certificates this node would refuse now. Open connections outlast a change of the CA file, so only a new
//! handshake shows that.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use quorate_agent_host::{
    dns::Dns,
    problems::{Problems, Subject},
};
use quorate_core::types::{Address, NodeName};
use quorate_tls::Fault;
use rustls::ClientConfig;
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{
    CallError, Connector,
    connector::{Target, connect_once},
};

/// Pause between two checks of the files, and between two handshakes with a member that has failed one.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Time limit of a handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);

/// Tries a handshake with all other members after each change of the TLS files, and repeats those that fail. Never ends while the
/// certificates come from files.
pub async fn check_trust<F: Future<Output = Vec<(NodeName, Address)>>>(
    connector: Connector,
    members: impl Fn() -> F,
    problems: Problems,
) {
    let Some(tls) = connector.tls.filter(|tls| tls.credentials().is_none()) else { return };
    let (mut config, mut suspects) = (tls.client_config(), BTreeSet::new());
    loop {
        sleep(CHECK_INTERVAL).await;
        let files = tls.clone();
        let Ok(Some(current)) = spawn_blocking(move || files.client_config()).await else { return };
        let is_new = config.replace(current.clone()).is_none_or(|before| !Arc::ptr_eq(&before, &current));
        if !is_new && suspects.is_empty() {
            continue;
        }
        let before = std::mem::take(&mut suspects);
        for (name, address) in members().await.into_iter().filter(|(name, _)| is_new || before.contains(name)) {
            match handshake(&connector.dns, address.as_str(), current.clone()).await {
                Some(Err(fault)) => {
                    let text =
                        format!("a new connection to {name} fails, so a restart would split the cluster: {fault}");
                    problems.begin(Subject::Certificate, &problem_key(&name), text);
                    suspects.insert(name);
                }
                Some(Ok(())) => problems.end(Subject::Certificate, &problem_key(&name)),
                // The member is tried again.
                None => suspects.extend([name]),
            }
        }
        before.difference(&suspects).for_each(|name| problems.end(Subject::Certificate, &problem_key(name)));
    }
}

/// Tries a handshake with the peer at this address. Returns whether both ends trust each other's CA; none without an answer.
pub async fn handshake(dns: &Dns, address: &str, tls: Arc<ClientConfig>) -> Option<Result<(), Fault>> {
    let cancel = CancellationToken::new();
    let _close = cancel.clone().drop_guard();
    match timeout(HANDSHAKE_TIMEOUT, connect_once(dns, Target::new(address, &cancel), tls)).await.ok()? {
        Err(CallError::Untrusted(fault @ (Fault::UnknownIssuer | Fault::Refused(_)))) => Some(Err(fault)),
        Ok(_) | Err(CallError::Untrusted(_)) => Some(Ok(())),
        Err(_) => None,
    }
}

fn problem_key(name: &NodeName) -> String {
    format!("trust {name}")
}
