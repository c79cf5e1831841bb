//! Distributes the CA's private key to the voters, and to no other node. On the leader, also creates and rotates the
//! CA.

use std::time::Duration;

use futures_util::{StreamExt, stream::FuturesUnordered};
use quorate_agent_config::PeerMode;
use quorate_agent_host::{dns::Dns, problems::Subject};
use quorate_agent_runtime::driver::Handle;
use quorate_agent_tls::{PeerTls, registry, x509};
use quorate_agent_transport::request_admission;
use quorate_core::{quorum::QuorumStatus, types::NodeName};
use quorate_proto::store::v1::{NewAuthority, Registry, admission_request::Kind as RequestKind, registry_change::Kind};
use tokio::time::{Instant, sleep};

use super::{Context, Issuer, ask, refusal};

/// Time between two rounds: normally, and after a failure.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Time for which a leader tries to fetch the key before it makes a new CA.
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for which rounds must fail before a problem is reported.
const PROBLEM_DELAY: Duration = Duration::from_secs(10);
/// Key of the reported problem.
const PROBLEM_KEY: &str = "authority";

/// Runs a round after each change of quorum or the registry, and at intervals.
pub(super) async fn run(issuer: &Issuer, context: &Context, tls: &PeerTls, dns: &Dns) {
    let distributor = KeyDistributor { issuer, handle: &context.handle, tls, dns };
    let (mut quorum, mut log_registry) = (context.handle.watch_quorum(), issuer.log_registry.clone());
    let (mut failing_since, mut view): (Option<Instant>, _) = (None, None);
    let mut last_logged = String::new();
    while let Ok(status) = context.handle.quorum().await {
        // A holder that has just returned gets the whole time to answer.
        let current = context.handle.view().view.map(|view| view.id.clone());
        if std::mem::replace(&mut view, current) != view {
            failing_since = None;
        }
        let failed_for = failing_since.map(|since| since.elapsed()).unwrap_or_default();
        match distributor.run_round(&status, failed_for >= FETCH_TIMEOUT).await {
            Ok(()) => {
                failing_since = None;
                context.problems.end(Subject::Certificate, PROBLEM_KEY);
            }
            // While a cluster moves to TLS, the CA waits for the last node. `quorate upgrade` would stop at a problem.
            Err(error) if issuer.mode != PeerMode::Require && issuer.registry().generation == 0 => {
                if std::mem::replace(&mut last_logged, error) != last_logged {
                    tracing::info!("{last_logged}");
                }
            }
            Err(error) if failed_for >= PROBLEM_DELAY => {
                context.problems.begin(Subject::Certificate, PROBLEM_KEY, error)
            }
            Err(_) => failing_since = failing_since.or(Some(Instant::now())),
        }
        tokio::select! {
            () = sleep(if failing_since.is_some() && failed_for < PROBLEM_DELAY { RETRY_PAUSE } else { ROUND_INTERVAL }) => {}
            Ok(()) = quorum.changed() => {}
            Ok(()) = log_registry.changed() => {}
        }
    }
}

struct KeyDistributor<'a> {
    issuer: &'a Issuer,
    handle: &'a Handle,
    tls: &'a PeerTls,
    dns: &'a Dns,
}

impl KeyDistributor<'_> {
    async fn run_round(&self, status: &QuorumStatus, has_timed_out: bool) -> Result<(), String> {
        let Issuer { me, keys, .. } = self.issuer;
        // Without quorum the list of voters may be old.
        if status.granted.is_none() || status.voters.is_empty() {
            return Ok(());
        }
        if status.voters.iter().all(|voter| voter.name != *me) {
            // The successor of the only voter gets the key from here.
            return if !keys.is_empty() && self.is_handed_over(status).await {
                keys.store(Vec::new()).await
            } else {
                Ok(())
            };
        }
        let registry = self.issuer.registry();
        if status.leader.as_ref() != Some(me) {
            let may_fetch = registry.holders.contains(&me.to_string());
            return if may_fetch { self.ensure_key(&registry).await.map(drop) } else { Ok(()) };
        }
        if registry.generation == 0 {
            self.probe(status).await?;
            return self.rotate(&registry, None).await;
        }
        // The log names each holder before it gets the key, so no eviction misses one (A11).
        let evicted = self.issuer.credentials.evicted();
        for voter in status.voters.iter().map(|voter| voter.name.to_string()) {
            if registry::recorded_key(&registry, &voter).is_some() && !evicted.contains(&voter) {
                self.change(Kind::Share(voter)).await?;
            }
        }
        match self.ensure_key(&registry).await {
            Ok(key) if registry.exposed => self.rotate(&registry, Some(key)).await,
            Ok(_) => Ok(()),
            // Clients cannot follow a CA that the old one has not signed, so it is the last resort.
            Err(_) if let Some(holder) = self.absent_holder(&registry) => Err(format!(
                "the leader lacks the key of the cluster's CA, and waits for {holder}: start that node. If it is gone for good, \
                 run `quorate evict {holder} --reason gone`, and give all clients the new CA"
            )),
            Err(_) if has_timed_out => self.rotate(&registry, None).await,
            Err(error) => Err(error),
        }
    }

    /// Returns whether a voter leads, and has the key. A node that has just lost its vote may still lead, so the voter is named.
    async fn is_handed_over(&self, status: &QuorumStatus) -> bool {
        let Some(leader) = status.voters.iter().find(|voter| status.leader.as_ref() == Some(&voter.name)) else {
            return false;
        };
        let read = ask(self.handle, Some(leader.name.clone()), RequestKind::Read(true), None).await;
        read.is_ok_and(|read| !read.root.is_empty())
    }

    /// Returns a node that may have the key, and is not a member now. The key of an exposed CA is not worth the wait.
    fn absent_holder<'r>(&self, registry: &'r Registry) -> Option<&'r String> {
        let view = self.handle.view().view;
        let is_member = |holder: &str| {
            view.iter().flat_map(|view| &view.members).any(|member| member.identity.name.as_str() == holder)
        };
        registry.holders.iter().find(|holder| !registry.exposed && !is_member(holder))
    }

    /// Checks that all nodes with a log are configured for the cluster's own CA.
    async fn probe(&self, status: &QuorumStatus) -> Result<(), String> {
        for node in status.voters.iter().map(|voter| &voter.name).chain(&status.copies) {
            ask(self.handle, Some(node.clone()), RequestKind::Probe(true), None).await.map_err(|_| {
                format!("the cluster has no CA yet: {node} must run with `tls.peer.authority = \"cluster\"`")
            })?;
        }
        Ok(())
    }

    /// Returns the key of the current CA. Fetches it from another holder if this node lacks it.
    async fn ensure_key(&self, registry: &Registry) -> Result<Vec<u8>, String> {
        if let Some(key) = self.issuer.keys.current(registry) {
            return Ok(key);
        }
        let missing = "this voter lacks the key of the cluster's CA, and reaches no holder directly in TLS";
        let key = self.fetch_key(registry).await.ok_or(missing)?;
        self.issuer.keys.store(vec![key.clone()]).await.map(|()| key)
    }

    async fn fetch_key(&self, registry: &Registry) -> Option<Vec<u8>> {
        let (tls, certificate) = (self.tls.client_config()?, registry.authorities.first()?);
        let holders = registry.holders.iter().filter_map(|holder| NodeName::new(holder).ok());
        let holders = self.handle.nodes_named(holders.filter(|name| *name != self.issuer.me).collect()).await.ok()?;
        let mut calls = FuturesUnordered::new();
        for (_, address) in holders.iter().flat_map(|holder| &holder.endpoints) {
            let request = RequestKind::AuthorityKey(registry.generation);
            calls.push(request_admission(address.as_str(), self.dns, tls.clone(), request));
        }
        while let Some(result) = calls.next().await {
            if let Ok((answer, _)) = result
                && x509::is_key_of(&answer.authority_key, certificate)
            {
                return Some(answer.authority_key);
            }
        }
        None
    }

    /// Installs a new CA. The previous CA signs it, so that nodes that are currently off can trust it.
    async fn rotate(&self, registry: &Registry, previous: Option<Vec<u8>>) -> Result<(), String> {
        // A new leader may not have applied the last rotation yet, and must not overwrite its key.
        if !self.issuer.latest_registry().await.is_ok_and(|latest| latest.generation == registry.generation) {
            return Ok(());
        }
        let to_text = |error: rcgen::Error| format!("cannot make a CA: {error}");
        let key = x509::new_key().map_err(to_text)?;
        let certificate = x509::authority_certificate(&key, previous.as_deref()).map_err(to_text)?;
        self.issuer.keys.store(previous.into_iter().chain([key.clone()]).collect()).await?;
        let (generation, holder) = (registry.generation + 1, self.issuer.me.to_string());
        self.change(Kind::Rotate(NewAuthority { generation, certificate, holder })).await?;
        tracing::info!(generation, "the cluster has a new CA");
        self.issuer.keys.store(vec![key]).await
    }

    async fn change(&self, kind: Kind) -> Result<(), String> {
        let to_text =
            |error| format!("cannot change the cluster's CA: {}", refusal::text(error, self.issuer.me.as_str()));
        self.issuer.change(kind, None).await.map_err(to_text)
    }
}
