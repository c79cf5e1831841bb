//! This agent's copy of the access rules, and the logic that keeps it up to date.
//!
//! A voter takes the rules from its copy of the cluster database. Every member learns the current revision from the
//! coordination log, and fetches the rules from the leader if it lacks that revision.

use std::{path::Path, sync::Arc, time::Duration};

use quorate_core::access::AccessState;
use quorate_proto::store::v1::access_request::Kind as Question;
use tokio::{
    sync::{Mutex, watch},
    time::{Instant, sleep, timeout},
};

use super::{error::AccessError, file, questions, records};
use crate::driver::Handle;

/// Maximum time that a call waits for rules that are known to exist.
const PATIENCE: Duration = Duration::from_secs(2);
/// Maximum time that a call waits to learn whether newer rules exist.
const QUESTION: Duration = Duration::from_secs(1);
/// Pause after a failed fetch.
const RETRY: Duration = Duration::from_millis(200);

/// This agent's copy of the access rules.
#[derive(Debug)]
pub struct Rulebook {
    handle: Handle,
    rules: watch::Sender<Arc<AccessState>>,
    /// The copy on disk was damaged, so rules exist.
    is_lost: bool,
    /// Start time of the last request to the leader, and whether it was answered. Many callers share one request.
    asked: Mutex<Option<(Instant, bool)>>,
}

impl Rulebook {
    /// Creates the policy from the stored copy in this folder.
    pub(super) fn new(handle: Handle, folder: Option<&Path>) -> Self {
        let read = folder.map_or_else(|| Ok(AccessState::default()), file::read);
        if let Err(why) = &read {
            tracing::warn!("{why}; this agent refuses calls until it has the access rules from the cluster");
        }
        let is_lost = read.is_err();
        Self { handle, rules: watch::Sender::new(Arc::new(read.unwrap_or_default())), is_lost, asked: Mutex::default() }
    }

    /// Returns the newest rules that this node has.
    pub fn get(&self) -> Arc<AccessState> {
        self.offer(&self.handle.database_access());
        self.rules.borrow().clone()
    }

    /// Subscribes to changes of the rules.
    pub(super) fn watch(&self) -> watch::Receiver<Arc<AccessState>> {
        self.rules.subscribe()
    }

    /// Adopts these rules if they are newer.
    pub fn offer(&self, offered: &Arc<AccessState>) {
        if offered.revision > self.rules.borrow().revision {
            self.rules.send_if_modified(|known| {
                let is_newer = offered.revision > known.revision;
                if is_newer {
                    *known = offered.clone();
                }
                is_newer
            });
        }
    }

    /// Returns the rules for a call, of at least revision `least`. Without quorum, this node's copy is sufficient.
    ///
    /// # Errors
    /// [`AccessError::NoRules`] when they do not arrive in time.
    pub async fn current(&self, least: u64) -> Result<Arc<AccessState>, AccessError> {
        let (held, wanted) = (self.get(), self.announced().max(least));
        if held.revision >= wanted || held.revision >= least.max(1) && self.handle.epoch() == 0 {
            return Ok(held);
        }
        timeout(PATIENCE, Box::pin(self.fetch(wanted))).await.map_err(|_| AccessError::NoRules)?;
        Ok(self.get())
    }

    /// Asks the leader for newer rules, if this node has quorum. Returns false if the leader did not answer.
    pub async fn refresh(&self) -> bool {
        self.handle.epoch() == 0 || timeout(QUESTION, Box::pin(self.ask())).await.unwrap_or(false)
    }

    /// Keeps the rules up to date. Ends with the driver.
    pub(super) async fn follow(&self) {
        let (mut database, mut log) = (self.handle.watch_rules(), self.handle.watch_rules_revision());
        loop {
            self.fetch(self.announced()).await;
            tokio::select! {
                Ok(()) = database.changed() => {}
                Ok(()) = log.changed() => {}
                else => return,
            }
        }
    }

    fn announced(&self) -> u64 {
        self.handle.rules_revision().max(self.is_lost.into())
    }

    async fn fetch(&self, revision: u64) {
        while self.get().revision < revision {
            self.ask().await;
            if self.get().revision < revision {
                sleep(RETRY).await;
            }
        }
    }

    /// Returns whether the leader has answered a request that began after this call.
    async fn ask(&self) -> bool {
        let wanted = Instant::now();
        let mut asked = self.asked.lock().await;
        if let Some((_, answered)) = asked.filter(|(begun, _)| *begun > wanted) {
            return answered;
        }
        let begun = Instant::now();
        let answer = questions::ask(&self.handle, None, Question::AfterRevision(self.get().revision)).await;
        let answered = answer.is_some();
        *asked = Some((begun, answered));
        match answer.and_then(|answer| answer.access).map(records::state) {
            Some(Ok(rules)) => self.offer(&Arc::new(rules)),
            Some(Err(why)) => tracing::error!("the access rules of the leader cannot be read: {why}"),
            None => {}
        }
        answered
    }
}
