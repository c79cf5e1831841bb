//! The leader's side of admission: changes the registry, and signs certificates for recorded keys.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use prost::Message;
use quorate_agent_config::{Config, PeerMode};
use quorate_agent_host::clock::wall;
use quorate_agent_runtime::{
    consensus::StateMachine,
    requests::admission::{AdmissionHandler, AdmissionResult, to_result},
};
use quorate_agent_tls::{
    Credentials, registry, trust,
    x509::{self, Claims, PublicKey, sha256},
};
use quorate_consensus::{Consensus, ProposeError, WeakConsensus};
use quorate_core::types::NodeName;
use quorate_proto::store::v1::{
    self as pb, AdmissionAnswer, AdmissionRefusal as Refusal, AdmissionRequest, Author, CertifyRequest, JoinRequest,
    OpenInvitation, RecordedKey, Registry, RegistryChange, RenewRequest, admission_request::Kind as Request,
    registry_change::Kind,
};
use tokio::sync::watch;

use super::authority_keys::AuthorityKeys;

/// Answers admission requests while this node leads.
#[derive(Debug)]
pub struct Issuer {
    pub(super) me: NodeName,
    pub(super) mode: PeerMode,
    pub(super) credentials: Credentials,
    pub(super) keys: AuthorityKeys,
    /// The registry from this node's log; old or empty unless the node votes.
    pub(super) log_registry: watch::Receiver<Arc<Registry>>,
    consensus: WeakConsensus<StateMachine>,
}

impl AdmissionHandler for Issuer {
    fn handle(&self, request: AdmissionRequest) -> BoxFuture<'_, AdmissionResult> {
        Box::pin(self.serve(request))
    }
}

impl Issuer {
    pub(super) fn new(config: &Config, consensus: &Consensus<StateMachine>, credentials: Credentials) -> Self {
        Self {
            me: config.node_name.clone(),
            mode: config.tls.peer_mode,
            credentials,
            keys: AuthorityKeys::load(&config.data_dir),
            log_registry: consensus.read(StateMachine::watch_registry),
            consensus: consensus.downgrade(),
        }
    }

    /// Serves a request of a member.
    ///
    /// # Errors
    /// The reason for the refusal.
    pub async fn serve(&self, request: AdmissionRequest) -> AdmissionResult {
        let with_registry =
            |registry: &Registry| AdmissionAnswer { registry: Some(registry.clone()), ..Default::default() };
        let AdmissionRequest { kind, author } = request;
        match kind {
            Some(Request::Probe(_)) => Ok(AdmissionAnswer::default()),
            Some(Request::Read(_)) => {
                let (mut registry, now) = (Arc::unwrap_or_clone(self.latest_registry().await?), wall().0);
                registry.invitations.retain(|open_invitation| registry::is_valid(open_invitation, now));
                let root =
                    self.signing_key(&registry).ok().and_then(|key| x509::authority_certificate(&key, None).ok());
                Ok(AdmissionAnswer { root: root.unwrap_or_default(), ..with_registry(&registry) })
            }
            Some(Request::Certify(request)) => self.certify_for_api(request).await,
            Some(Request::Invite(invitation)) => {
                self.signing_key(&*self.latest_registry().await?)?;
                self.change(Kind::Invite(OpenInvitation { unix_millis: wall().0, ..invitation }), author).await?;
                Ok(with_registry(&self.registry()))
            }
            // The registry from before the change shows whether there was an invitation.
            Some(Request::Cancel(node)) => {
                let previous = self.latest_registry().await?;
                self.change(Kind::Cancel(node), author).await.map(|()| with_registry(&previous))
            }
            Some(Request::Join(request)) => self.join(request, author).await,
            Some(Request::Renew(request)) => self.renew(request).await,
            // Links may be relayed or in plain text, so they never carry the key of the CA.
            Some(Request::AuthorityKey(_)) | None => Err(Refusal::BadRequest),
        }
    }

    async fn join(&self, request: JoinRequest, author: Option<Author>) -> AdmissionResult {
        let key = PublicKey::from_request(&request.signing_request).ok_or(Refusal::BadRequest)?;
        self.signing_key(&*self.latest_registry().await?)?;
        self.change(Kind::Join(recorded_key(&request.node, &key, sha256(&request.secret))), author).await?;
        self.certify(&request.node, &key, None, 0)
    }

    /// Renews a node's certificate. Any member may ask, since a certificate is useless without its private key.
    async fn renew(&self, request: RenewRequest) -> AdmissionResult {
        let RenewRequest { node, signing_request, certificate, revision, secret_id } = request;
        let key = PublicKey::from_request(&signing_request).ok_or(Refusal::BadRequest)?;
        let registry = self.latest_registry().await?;
        let has_secret = !secret_id.is_empty();
        let is_ended =
            registry::is_secret_ended(&registry, &secret_id, |node| self.credentials.evicted().contains(node));
        // An eviction ends only the secrets that are recorded.
        if has_secret && registry.generation > 0 {
            self.change(Kind::Secret(secret_id.clone()), None).await?;
        }
        // The handshake has checked the secret. While plain text is accepted, membership itself is the proof. The leader needs none.
        let is_open = self.mode != PeerMode::Require && registry::recorded_key(&registry, &node).is_none();
        let is_proven = has_secret && !is_ended || is_open || node == self.me.as_str();
        if certificate.is_empty()
            && has_secret
            && !is_proven
            && !registry::has_key(&registry, &node, &key.fingerprint())
        {
            return Err(if self.credentials.evicted().contains(&node) {
                Refusal::Evicted
            } else {
                Refusal::SecretEnded
            });
        }
        if certificate.is_empty() && is_proven {
            self.signing_key(&registry)?;
            self.change(Kind::Enrol(recorded_key(&node, &key, secret_id)), None).await?;
        }
        self.certify(&node, &key, Claims::parse(&certificate), revision)
    }

    /// Issues a certificate if the node's present one (`current`) is missing or due. Adds the registry if it is newer than
    /// `revision`. Only the leader's clock counts (A10).
    fn certify(&self, node: &str, key: &PublicKey, current: Option<Claims>, revision: u64) -> AdmissionResult {
        let (registry, now) = (self.registry(), wall().0 / 1000);
        registry::check_certifiable(&registry, node, &key.fingerprint(), self.credentials.evicted().contains(node))?;
        let current = current.filter(|claims| claims.revision >= registry.least_revision);
        let mut renew_after = current.map_or(0, |claims| claims.renew_after(now));
        let mut chain = Vec::new();
        if renew_after == 0 {
            let issued = x509::issue_for_node(&self.signing_key(&registry)?, node, key, registry.revision, now);
            let issued = issued.map_err(|_| Refusal::BadRequest)?;
            renew_after = Claims::parse(&issued).ok_or(Refusal::BadRequest)?.renew_after(now);
            chain.push(issued);
            chain.extend_from_slice(&registry.authorities);
        }
        let registry = (registry.revision > revision).then(|| (*registry).clone());
        Ok(AdmissionAnswer { registry, chain, renew_after_millis: renew_after * 1000, ..Default::default() })
    }

    /// Signs the certificate of an API or of a client. Only members can ask for one.
    async fn certify_for_api(&self, request: CertifyRequest) -> AdmissionResult {
        let CertifyRequest { signing_request, name, hosts, key_id, expire_unix_millis } = request;
        let key = PublicKey::from_request(&signing_request).ok_or(Refusal::BadRequest)?;
        let (registry, now) = (self.latest_registry().await?, wall().0 / 1000);
        let authority_key = self.signing_key(&registry)?;
        let issued = if key_id.is_empty() {
            x509::issue_for_api(&authority_key, &name, &hosts, &key, now)
        } else {
            x509::issue_for_client(&authority_key, &name, &key_id, &key, (now, expire_unix_millis.div_ceil(1000)))
        };
        let chain =
            std::iter::once(issued.map_err(|_| Refusal::BadRequest)?).chain(registry.authorities.iter().cloned());
        Ok(AdmissionAnswer { chain: chain.collect(), ..AdmissionAnswer::default() })
    }

    fn signing_key(&self, registry: &Registry) -> Result<Vec<u8>, Refusal> {
        let authority = trust::trusted_authority(registry, &self.credentials.evicted());
        authority.and_then(|_| self.keys.current(registry)).ok_or(Refusal::NotReady)
    }

    pub(super) fn registry(&self) -> Arc<Registry> {
        self.log_registry.borrow().clone()
    }

    /// Returns the registry with all acknowledged changes. Fails unless this node leads.
    pub(super) async fn latest_registry(&self) -> Result<Arc<Registry>, Refusal> {
        let consensus = self.consensus.upgrade().ok_or(Refusal::Unavailable)?;
        consensus.confirm_leadership(None).await.map_err(|_| Refusal::Unavailable)?;
        Ok(self.registry())
    }

    /// Changes the registry. A request that is refused, or changes nothing, adds no log entry.
    pub(super) async fn change(&self, kind: Kind, author: Option<Author>) -> Result<(), Refusal> {
        let evicted = self.credentials.evicted();
        if !registry::check(&self.registry(), &kind, |node| evicted.contains(node))? {
            return Ok(());
        }
        let kind = Some(pb::change::Kind::Registry(RegistryChange { kind: Some(kind) }));
        let change = pb::Change { unix_millis: wall().0, kind, author };
        match self.consensus.upgrade().ok_or(Refusal::Unavailable)?.propose(change.encode_to_vec()).await {
            Ok(bytes) if is_outdated(&bytes) => Err(Refusal::Outdated),
            Ok(bytes) => to_result(AdmissionAnswer::decode(&*bytes).map_err(|_| Refusal::Uncertain)?).map(drop),
            Err(ProposeError::Unknown) => Err(Refusal::Uncertain),
            Err(_) => Err(Refusal::Unavailable),
        }
    }
}

/// Whether the log skipped a change before it reached the registry, because newer access rules exist (A6).
fn is_outdated(result: &[u8]) -> bool {
    matches!(pb::Applied::decode(result), Ok(pb::Applied { kind: Some(pb::applied::Kind::Outdated(_)) }))
}

fn recorded_key(node: &str, key: &PublicKey, secret_hash: Vec<u8>) -> RecordedKey {
    RecordedKey { node: node.to_owned(), fingerprint: key.fingerprint(), secret_hash, unix_millis: wall().0 }
}
