//! Audit trail: reports refusals, and actions that change no database, to the log, the events and the history. No call
//! waits for the audit.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_core::access::Author;
use quorate_proto::{
    store::v1::{AuditNote, AuditNotes, AuditText, change::Kind},
    v1::Refusal,
};
use tokio::{
    sync::{Notify, broadcast, watch},
    time::sleep,
};

use super::{lock, records};
use crate::{clock::wall, consensus::Proposal, driver::Handle};

/// Minimum time between two reports of refusals.
const PERIOD: Duration = Duration::from_secs(60);
/// Maximum number of kinds of refusals in one report. The rest go into one summary (A14).
const KINDS: usize = 16;
/// Maximum number of actions of one account that an agent records individually in a period.
const ACTIONS: u64 = 60;
/// Maximum number of notes that wait for quorum. Refusals may fill a quarter of the queue.
const WAITING: usize = 1024;
/// Maximum number of notes in one log entry.
const BATCH: usize = 64;
/// Pause while there is no quorum.
const RETRY: Duration = Duration::from_millis(500);

/// For each account: the number of its actions in this period, and the last action that was only counted.
type Actions = BTreeMap<Arc<str>, (u64, Option<(Author, String)>)>;

/// Actions and refusals that wait to be recorded.
#[derive(Debug)]
pub struct Audit {
    waiting: watch::Sender<VecDeque<AuditNote>>,
    /// Refusals since the last report, by caller and text.
    refused: Mutex<BTreeMap<(Option<Author>, String), u64>>,
    has_refused: Notify,
    actions: Mutex<Actions>,
    events: broadcast::Sender<Refusal>,
}

impl Audit {
    pub(super) fn new() -> Self {
        let events = broadcast::Sender::new(4 * KINDS);
        Self {
            waiting: watch::Sender::default(),
            refused: Mutex::default(),
            has_refused: Notify::new(),
            actions: Mutex::default(),
            events,
        }
    }

    /// Subscribes to future refusals.
    pub fn refusals(&self) -> broadcast::Receiver<Refusal> {
        self.events.subscribe()
    }

    /// Waits until the history has all notes.
    pub async fn recorded(&self) {
        drop(self.waiting.subscribe().wait_for(VecDeque::is_empty).await);
    }

    /// Logs an action, and records it. An account's actions beyond [`ACTIONS`] in a period are only counted (A15).
    pub(super) fn action(&self, author: Author, text: String) {
        tracing::info!(
            account = &*author.account,
            credential = &*author.credential,
            address = &*author.address,
            action = text,
            "audit"
        );
        let mut actions = lock(&self.actions);
        let (count, last) = actions.entry(author.account.clone()).or_default();
        *count += 1;
        if *count <= ACTIONS {
            self.enqueue(Some(&author), AuditText { text, refused: 0 }, WAITING);
        } else {
            *last = Some((author, text));
        }
    }

    /// Records the actions that were only counted, once in each period.
    pub(super) async fn fold_actions(&self) {
        loop {
            sleep(PERIOD).await;
            let actions = std::mem::take(&mut *lock(&self.actions));
            for (count, (author, text)) in actions.into_values().filter_map(|(count, last)| Some((count, last?))) {
                let text =
                    format!("{} further actions, which the agent's log lists; the last one: {text}", count - ACTIONS);
                self.enqueue(Some(&author), AuditText { text, refused: 0 }, WAITING);
            }
        }
    }

    /// Adds a history record that no caller has caused.
    pub fn note(&self, text: String) {
        self.enqueue(None, AuditText { text, refused: 0 }, WAITING / 4);
    }

    pub(super) fn refusal(&self, author: Author, text: String) {
        let (mut refused, kind) = (lock(&self.refused), (Some(author), text));
        let has_room = refused.len() < KINDS || refused.contains_key(&kind);
        *refused.entry(if has_room { kind } else { (None, "other calls".to_owned()) }).or_default() += 1;
        self.has_refused.notify_one();
    }

    fn enqueue(&self, author: Option<&Author>, text: AuditText, room: usize) {
        self.waiting.send_modify(|waiting| {
            if waiting.len() < room {
                let author = author.map(records::author_out);
                waiting.push_back(AuditNote { unix_millis: wall().0, author, text: Some(text) });
            }
        });
    }

    /// Reports the first refusal at once, and later ones together.
    pub(super) async fn fold(&self) {
        loop {
            self.has_refused.notified().await;
            let refused = std::mem::take(&mut *lock(&self.refused));
            for ((author, text), count) in refused {
                let Author { account, credential, address, .. } = author.clone().unwrap_or_default();
                tracing::warn!(
                    account = &*account,
                    credential = &*credential,
                    address = &*address,
                    count,
                    call = text,
                    "access denied"
                );
                let caller = author.as_ref().map(records::caller);
                // There may be no watcher.
                let _ = self.events.send(Refusal { caller, text: text.clone(), count });
                self.enqueue(author.as_ref(), AuditText { text, refused: count }, WAITING / 4);
            }
            sleep(PERIOD).await;
        }
    }

    /// Writes the notes to the cluster database. A note may be written twice when the leader changes.
    pub(super) async fn record(&self, handle: &Handle) {
        let mut waiting = self.waiting.subscribe();
        let batch = |all: watch::Ref<'_, VecDeque<AuditNote>>| all.iter().take(BATCH).cloned().collect::<Vec<_>>();
        while let Ok(notes) = waiting.wait_for(|all| !all.is_empty()).await.map(batch) {
            let count = notes.len();
            match handle.request(None, Proposal::from(Kind::Audit(AuditNotes { notes }))).await {
                Ok(_) => self.waiting.send_modify(|all| drop(all.drain(..count))),
                _ => sleep(RETRY).await,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a14_a_flood_is_counted_in_few_notes_and_leaves_room_for_actions() {
        let audit = Audit::new();
        let flood = async {
            for _ in 0..100 {
                (0..1000).for_each(|number| audit.refusal(Author::default(), number.to_string()));
                sleep(PERIOD * 2).await;
            }
        };
        tokio::select! { () = flood => {}, () = audit.fold() => {} }
        audit.action(Author::default(), "evicted".into());
        let texts: Vec<_> = audit.waiting.borrow().iter().filter_map(|note| note.text.clone()).collect();
        assert_eq!(texts[..=KINDS].iter().map(|text| text.refused).sum::<u64>(), 1000);
        assert_eq!(texts.last().map(|last| last.text.as_str()), Some("evicted"));
    }
}
