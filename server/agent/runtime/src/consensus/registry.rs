//! The registry of the cluster's own CA as part of the state machine of the log. `quorate-agent-tls` has its rules.

use std::sync::Arc;

use prost::Message;
use quorate_agent_tls::{registry, x509::hex};
use quorate_core::{
    access::Author,
    database::{Database, RecordKind},
    integration::Evictions,
    types::{NodeName, WallTime},
};
use quorate_proto::store::v1::{
    AdmissionAnswer, AdmissionRefusal as Refusal, Registry, RegistryChange, registry_change::Kind,
};
use tokio::sync::watch;

use crate::requests::admission::to_answer;

/// The registry on a node with a log. Readers get a published copy, and do not wait for the disk.
#[derive(Clone, Debug, Default)]
pub struct RegistryReplica {
    registry: Arc<Registry>,
    published: watch::Sender<Arc<Registry>>,
}

impl RegistryReplica {
    /// Subscribes to changes of the registry.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<Arc<Registry>> {
        self.published.subscribe()
    }

    /// Applies an entry of the log, records it in the history, and returns an encoded `AdmissionAnswer`.
    pub fn apply(
        &mut self,
        change: RegistryChange,
        database: &mut Database,
        wall: WallTime,
        author: Option<Author>,
    ) -> Vec<u8> {
        // A registry from 0.4.0 lacks the evicted nodes, which must not end a later secret.
        self.revoke(&database.rules.evictions);
        let text = change.kind.as_ref().and_then(summary);
        let apply =
            |kind| self.edit(|registry| registry::apply(registry, kind, is_evicted_in(&database.rules.evictions)));
        let applied = change.kind.ok_or(Refusal::BadRequest).and_then(apply);
        if let (Ok(true), Some(text)) = (applied, text) {
            database.revision += 1;
            database.append_record_by(wall, RecordKind::Action(text), author);
        }
        to_answer(applied.map(|_| AdmissionAnswer::default())).encode_to_vec()
    }

    /// Revokes evicted nodes, in the same entry of the log that records their eviction.
    pub fn revoke(&mut self, evictions: &Evictions) {
        let evicted: Vec<String> = evictions.names().iter().map(ToString::to_string).collect();
        let is_known =
            self.registry.evicted == evicted && !registry::mentions(&self.registry, is_evicted_in(evictions));
        if self.registry.revision > 0 && !is_known {
            self.edit(|registry| registry::revoke(registry, evicted));
        }
    }

    /// Skips revisions when an operator forces a new cluster from this copy.
    pub fn skip_revisions(&mut self) {
        self.edit(registry::skip_revisions);
    }

    /// Returns the registry for a snapshot; none in a cluster without its own CA.
    #[must_use]
    pub fn snapshot(&self) -> Option<Registry> {
        (self.registry.revision > 0).then(|| (*self.registry).clone())
    }

    /// Restores the registry from a snapshot.
    pub fn restore(&mut self, snapshot: Option<Registry>) {
        self.edit(|registry| *registry = snapshot.unwrap_or_default());
    }

    fn edit<T>(&mut self, edit: impl FnOnce(&mut Registry) -> T) -> T {
        let result = edit(Arc::make_mut(&mut self.registry));
        self.published.send_replace(Arc::clone(&self.registry));
        result
    }
}

/// Returns the history text for a change.
fn summary(change: &Kind) -> Option<String> {
    Some(match change {
        Kind::Invite(open) => format!("node {} invited", open.node),
        Kind::Cancel(node) => format!("invitation of node {node} cancelled"),
        Kind::Join(key) => format!("node {} admitted by invitation, key {}", key.node, hex(&key.fingerprint)),
        Kind::Enrol(key) => format!("node {} admitted as a member, key {}", key.node, hex(&key.fingerprint)),
        Kind::Rotate(new) => format!("CA {} made by node {}", new.generation, new.holder),
        Kind::Share(_) | Kind::Secret(_) => return None,
    })
}

fn is_evicted_in(evictions: &Evictions) -> impl Fn(&str) -> bool {
    |node| NodeName::new(node).is_ok_and(|name| evictions.has(&name))
}
