//! This agent's copy of the access rules, and the logic that keeps it up to date.
//!
//! A voter takes the rules from its copy of the cluster database. Every member learns the current revision from the
//! coordination log, and fetches the rules from the leader if it lacks that revision.

use std::{path::Path, sync::Arc, time::Duration};

use quorate_agent_runtime::driver::Handle;
use quorate_agent_wire::access as records;
use quorate_core::access::AccessState;
use quorate_proto::store::v1::access_request::Kind as AccessRequestKind;
use tokio::{
    sync::{Mutex, watch},
    time::{Instant, sleep, timeout},
};

use super::{error::AccessError, file, peer_requests};

/// Maximum time that a call waits for rules that are known to exist.
const FETCH_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum time that a call waits to learn whether newer rules exist.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause after a failed fetch.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// This agent's copy of the access rules.
#[derive(Debug)]
pub struct AccessPolicy {
    handle: Handle,
    rules: watch::Sender<Arc<AccessState>>,
    /// The copy on disk was damaged, so rules exist.
    is_copy_damaged: bool,
    /// Start time of the last request to the leader, and whether it was answered. Many callers share one request.
    last_request: Mutex<Option<(Instant, bool)>>,
}

impl AccessPolicy {
    /// Creates the policy from the stored copy in this folder.
    pub(super) fn new(handle: Handle, folder: Option<&Path>) -> Self {
        let stored = folder.map_or_else(|| Ok(AccessState::default()), file::read);
        if let Err(error) = &stored {
            tracing::warn!("{error}; this agent refuses calls until it has the access rules from the cluster");
        }
        let is_copy_damaged = stored.is_err();
        Self {
            handle,
            rules: watch::Sender::new(Arc::new(stored.unwrap_or_default())),
            is_copy_damaged,
            last_request: Mutex::default(),
        }
    }

    /// Returns the newest rules that this node has.
    pub fn get(&self) -> Arc<AccessState> {
        self.update_if_newer(&self.handle.database_access());
        self.rules.borrow().clone()
    }

    /// Subscribes to changes of the rules.
    pub(super) fn watch(&self) -> watch::Receiver<Arc<AccessState>> {
        self.rules.subscribe()
    }

    /// Adopts these rules if they are newer.
    pub fn update_if_newer(&self, rules: &Arc<AccessState>) {
        if rules.revision > self.rules.borrow().revision {
            self.rules.send_if_modified(|current| {
                let is_newer = rules.revision > current.revision;
                if is_newer {
                    *current = rules.clone();
                }
                is_newer
            });
        }
    }

    /// Returns the rules for a call, of at least revision `min_revision`. Without quorum, this node's copy is sufficient.
    ///
    /// # Errors
    /// [`AccessError::NoRules`] when they do not arrive in time.
    pub async fn current(&self, min_revision: u64) -> Result<Arc<AccessState>, AccessError> {
        let (local, required) = (self.get(), self.announced_revision().max(min_revision));
        if local.revision >= required || local.revision >= min_revision.max(1) && self.handle.epoch() == 0 {
            return Ok(local);
        }
        timeout(FETCH_TIMEOUT, Box::pin(self.fetch(required))).await.map_err(|_| AccessError::NoRules)?;
        Ok(self.get())
    }

    /// Asks the leader for newer rules, if this node has quorum. Returns false if the leader did not answer.
    pub async fn refresh(&self) -> bool {
        self.handle.epoch() == 0 || timeout(REFRESH_TIMEOUT, Box::pin(self.query_leader())).await.unwrap_or(false)
    }

    /// Keeps the rules up to date. Ends with the driver.
    pub(super) async fn follow(&self) {
        let (mut database, mut log) = (self.handle.watch_rules(), self.handle.watch_rules_revision());
        loop {
            self.fetch(self.announced_revision()).await;
            tokio::select! {
                Ok(()) = database.changed() => {}
                Ok(()) = log.changed() => {}
                else => return,
            }
        }
    }

    fn announced_revision(&self) -> u64 {
        self.handle.rules_revision().max(self.is_copy_damaged.into())
    }

    async fn fetch(&self, revision: u64) {
        while self.get().revision < revision {
            self.query_leader().await;
            if self.get().revision < revision {
                sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// Returns whether the leader has answered a request that began after this call.
    async fn query_leader(&self) -> bool {
        let called_at = Instant::now();
        let mut last_request = self.last_request.lock().await;
        if let Some((_, has_response)) = last_request.filter(|(sent_at, _)| *sent_at > called_at) {
            return has_response;
        }
        let sent_at = Instant::now();
        let response =
            peer_requests::send(&self.handle, None, AccessRequestKind::AfterRevision(self.get().revision)).await;
        let has_response = response.is_some();
        *last_request = Some((sent_at, has_response));
        match response.and_then(|response| response.access).map(records::state) {
            Some(Ok(rules)) => self.update_if_newer(&Arc::new(rules)),
            Some(Err(error)) => tracing::error!("the access rules of the leader cannot be read: {error}"),
            None => {}
        }
        has_response
    }
}
