//! Distributes the CA's private key to the voters, and to no other node. On the leader, also creates and rotates the
//! CA.

use std::time::Duration;

use futures_util::{StreamExt, stream::FuturesUnordered};
use quorate_core::{quorum::QuorumStatus, types::NodeName};
use quorate_proto::store::v1::{NewAuthority, Registry, admission_request::Kind as Asked, registry_change::Kind};
use tokio::time::{Instant, sleep};

use super::{Issuer, ask, refusal, registry, x509};
use crate::{api::Context, dns::Dns, driver::Handle, problems::Subject, tls::PeerTls, transport::ask_admission};

/// Time between two rounds: normally, and after a failure.
const EVERY: Duration = Duration::from_secs(1);
const RETRY: Duration = Duration::from_millis(250);
/// Time for which a leader tries to fetch the key before it makes a new CA.
const PATIENCE: Duration = Duration::from_secs(5);
/// Time for which rounds must fail before a problem is reported.
const QUIET: Duration = Duration::from_secs(10);
/// Key of the reported problem.
const PROBLEM: &str = "authority";

/// Runs a round after each change of quorum or the registry, and at intervals.
pub(super) async fn run(issuer: &Issuer, context: &Context, tls: &PeerTls, dns: &Dns) {
    let custody = Custody { issuer, handle: &context.handle, tls, dns };
    let (mut quorum, mut logged) = (context.handle.watch_quorum(), issuer.logged.clone());
    let mut failing: Option<Instant> = None;
    while let Ok(status) = context.handle.quorum().await {
        let failed_for = failing.map(|since| since.elapsed()).unwrap_or_default();
        match custody.round(&status, failed_for >= PATIENCE).await {
            Ok(()) => {
                failing = None;
                context.problems.end(Subject::Certificate, PROBLEM);
            }
            Err(why) if failed_for >= QUIET => context.problems.begin(Subject::Certificate, PROBLEM, why),
            Err(_) => failing = failing.or(Some(Instant::now())),
        }
        tokio::select! {
            () = sleep(if failing.is_some() && failed_for < QUIET { RETRY } else { EVERY }) => {}
            Ok(()) = quorum.changed() => {}
            Ok(()) = logged.changed() => {}
        }
    }
}

struct Custody<'a> {
    issuer: &'a Issuer,
    handle: &'a Handle,
    tls: &'a PeerTls,
    dns: &'a Dns,
}

impl Custody<'_> {
    async fn round(&self, status: &QuorumStatus, out_of_patience: bool) -> Result<(), String> {
        let Issuer { me, keys, .. } = self.issuer;
        // Without quorum the list of voters may be old.
        if status.granted.is_none() || status.voters.is_empty() {
            return Ok(());
        }
        if status.voters.iter().all(|voter| voter.name != *me) {
            return keys.keep(Vec::new()).await;
        }
        let registry = self.issuer.registry();
        if status.leader.as_ref() != Some(me) {
            let may_fetch = registry.holders.contains(&me.to_string());
            return if may_fetch { self.key(&registry).await.map(drop) } else { Ok(()) };
        }
        if registry.generation == 0 {
            self.probe(status).await?;
            return self.rotate(&registry, None).await;
        }
        // The log names each holder before it gets the key, so no eviction misses one (A11).
        let evicted = self.issuer.credentials.evicted();
        for voter in status.voters.iter().map(|voter| voter.name.to_string()) {
            if registry::key_of(&registry, &voter).is_some() && !evicted.contains(&voter) {
                self.change(Kind::Share(voter)).await?;
            }
        }
        match self.key(&registry).await {
            Ok(key) if registry.exposed => self.rotate(&registry, Some(key)).await,
            Ok(_) => Ok(()),
            Err(_) if out_of_patience => self.rotate(&registry, None).await,
            Err(why) => Err(why),
        }
    }

    /// Checks that all nodes with a log take part: an agent of an earlier release would skip the changes of the registry.
    async fn probe(&self, status: &QuorumStatus) -> Result<(), String> {
        for node in status.voters.iter().map(|voter| &voter.name).chain(&status.copies) {
            ask(self.handle, Some(node.clone()), Asked::Probe(true), None).await.map_err(|_| {
                format!("the cluster has no CA yet: {node} must run with `tls.peer.authority = \"cluster\"`")
            })?;
        }
        Ok(())
    }

    /// Returns the key of the current CA. Fetches it from another holder if this node lacks it.
    async fn key(&self, registry: &Registry) -> Result<Vec<u8>, String> {
        if let Some(key) = self.issuer.keys.current(registry) {
            return Ok(key);
        }
        let missing = "this voter lacks the key of the cluster's CA, and reaches no holder directly in TLS";
        let key = self.fetch(registry).await.ok_or(missing)?;
        self.issuer.keys.keep(vec![key.clone()]).await.map(|()| key)
    }

    async fn fetch(&self, registry: &Registry) -> Option<Vec<u8>> {
        let (tls, certificate) = (self.tls.dialling()?, registry.authorities.first()?);
        let holders = registry.holders.iter().filter_map(|holder| NodeName::new(holder).ok());
        let holders = self.handle.nodes_named(holders.filter(|name| *name != self.issuer.me).collect()).await.ok()?;
        let mut calls = FuturesUnordered::new();
        for (_, address) in holders.iter().flat_map(|holder| &holder.endpoints) {
            let request = Asked::AuthorityKey(registry.generation);
            calls.push(ask_admission(address.as_str(), self.dns, tls.clone(), request));
        }
        while let Some(called) = calls.next().await {
            if let Ok((answer, _)) = called
                && x509::fits(&answer.authority_key, certificate)
            {
                return Some(answer.authority_key);
            }
        }
        None
    }

    /// Installs a new CA. The previous CA signs it, so that nodes that are currently off can trust it.
    async fn rotate(&self, registry: &Registry, previous: Option<Vec<u8>>) -> Result<(), String> {
        // A new leader may not have applied the last rotation yet, and must not overwrite its key.
        if !self.issuer.latest().await.is_ok_and(|latest| latest.generation == registry.generation) {
            return Ok(());
        }
        let failed = |why: rcgen::Error| format!("cannot make a CA: {why}");
        let key = x509::new_key().map_err(failed)?;
        let certificate = x509::authority_certificate(&key, previous.as_deref()).map_err(failed)?;
        self.issuer.keys.keep(previous.into_iter().chain([key.clone()]).collect()).await?;
        let (generation, holder) = (registry.generation + 1, self.issuer.me.to_string());
        self.change(Kind::Rotate(NewAuthority { generation, certificate, holder })).await?;
        tracing::info!(generation, "the cluster has a new CA");
        self.issuer.keys.keep(vec![key]).await
    }

    async fn change(&self, kind: Kind) -> Result<(), String> {
        let failed = |why| format!("cannot change the cluster's CA: {}", refusal::text(why, self.issuer.me.as_str()));
        self.issuer.change(kind, None).await.map_err(failed)
    }
}
