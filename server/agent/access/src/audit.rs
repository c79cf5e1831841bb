//! Audit trail: reports refusals, and actions that change no database, to the log, the events and the history. No call
//! waits for the audit.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_agent_host::{clock::wall, lock};
use quorate_agent_runtime::{consensus::Proposal, driver::Handle};
use quorate_agent_wire::access as records;
use quorate_core::access::Author;
use quorate_proto::{
    store::v1::{AuditNote, AuditNotes, AuditText, change::Kind},
    v1::Refusal,
};
use tokio::{
    sync::{Notify, broadcast, watch},
    time::sleep,
};

/// Minimum time between two reports of refusals.
const REPORT_PERIOD: Duration = Duration::from_secs(60);
/// Maximum number of kinds of refusals in one report. The rest go into one summary (A14).
const MAX_REFUSAL_KINDS: usize = 16;
/// Maximum number of actions of one account that an agent records individually in a period.
const MAX_ACTIONS: u64 = 60;
/// Maximum number of notes that wait for quorum. Refusals may fill a quarter of the queue.
const MAX_PENDING: usize = 1024;
/// Maximum number of notes in one log entry.
const MAX_BATCH_NOTES: usize = 64;
/// Pause while there is no quorum.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// For each account: the number of its actions in this period, and the last action that was only counted.
type ActionCounts = BTreeMap<Arc<str>, (u64, Option<(Author, String)>)>;

/// Actions and refusals that wait to be recorded.
#[derive(Debug)]
pub struct Audit {
    pending: watch::Sender<VecDeque<AuditNote>>,
    /// Refusals since the last report, by caller and text.
    refusal_counts: Mutex<BTreeMap<(Option<Author>, String), u64>>,
    new_refusal: Notify,
    actions: Mutex<ActionCounts>,
    events: broadcast::Sender<Refusal>,
}

impl Audit {
    pub(super) fn new() -> Self {
        let events = broadcast::Sender::new(4 * MAX_REFUSAL_KINDS);
        Self {
            pending: watch::Sender::default(),
            refusal_counts: Mutex::default(),
            new_refusal: Notify::new(),
            actions: Mutex::default(),
            events,
        }
    }

    /// Subscribes to future refusals.
    pub fn refusals(&self) -> broadcast::Receiver<Refusal> {
        self.events.subscribe()
    }

    /// Waits until the history has all notes.
    pub async fn flush(&self) {
        drop(self.pending.subscribe().wait_for(VecDeque::is_empty).await);
    }

    /// Logs an action, and records it. An account's actions beyond [`MAX_ACTIONS`] in a period are only counted (A15).
    pub(super) fn record_action(&self, author: Author, text: String) {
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
        if *count <= MAX_ACTIONS {
            self.enqueue(Some(&author), AuditText { text, refused: 0 }, MAX_PENDING);
        } else {
            *last = Some((author, text));
        }
    }

    /// Records the actions that were only counted, once in each period.
    pub(super) async fn summarize_actions(&self) {
        loop {
            sleep(REPORT_PERIOD).await;
            let actions = std::mem::take(&mut *lock(&self.actions));
            for (count, (author, text)) in actions.into_values().filter_map(|(count, last)| Some((count, last?))) {
                let text = format!(
                    "{} further actions, which the agent's log lists; the last one: {text}",
                    count - MAX_ACTIONS
                );
                self.enqueue(Some(&author), AuditText { text, refused: 0 }, MAX_PENDING);
            }
        }
    }

    /// Adds a history record that no caller has caused.
    pub fn note(&self, text: String) {
        self.enqueue(None, AuditText { text, refused: 0 }, MAX_PENDING / 4);
    }

    pub(super) fn record_refusal(&self, author: Author, text: String) {
        let (mut refused, kind) = (lock(&self.refusal_counts), (Some(author), text));
        let has_room = refused.len() < MAX_REFUSAL_KINDS || refused.contains_key(&kind);
        *refused.entry(if has_room { kind } else { (None, "other calls".to_owned()) }).or_default() += 1;
        self.new_refusal.notify_one();
    }

    fn enqueue(&self, author: Option<&Author>, text: AuditText, capacity: usize) {
        self.pending.send_modify(|pending| {
            if pending.len() < capacity {
                let author = author.map(records::author_to_pb);
                pending.push_back(AuditNote { unix_millis: wall().0, author, text: Some(text) });
            }
        });
    }

    /// Reports the first refusal at once, and later ones together.
    pub(super) async fn summarize_refusals(&self) {
        loop {
            self.new_refusal.notified().await;
            let refused = std::mem::take(&mut *lock(&self.refusal_counts));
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
                self.enqueue(author.as_ref(), AuditText { text, refused: count }, MAX_PENDING / 4);
            }
            sleep(REPORT_PERIOD).await;
        }
    }

    /// Writes the notes to the cluster database. A note may be written twice when the leader changes.
    pub(super) async fn write_notes(&self, handle: &Handle) {
        let mut pending = self.pending.subscribe();
        let batch = |queue: watch::Ref<'_, VecDeque<AuditNote>>| {
            queue.iter().take(MAX_BATCH_NOTES).cloned().collect::<Vec<_>>()
        };
        while let Ok(notes) = pending.wait_for(|queue| !queue.is_empty()).await.map(batch) {
            let count = notes.len();
            match handle.request(None, Proposal::from(Kind::Audit(AuditNotes { notes }))).await {
                Ok(_) => self.pending.send_modify(|queue| drop(queue.drain(..count))),
                _ => sleep(RETRY_PAUSE).await,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a14_refusal_flood_is_summarized_and_actions_still_fit() {
        let audit = Audit::new();
        let flood = async {
            for _ in 0..100 {
                (0..1000).for_each(|number| audit.record_refusal(Author::default(), number.to_string()));
                sleep(REPORT_PERIOD * 2).await;
            }
        };
        tokio::select! { () = flood => {}, () = audit.summarize_refusals() => {} }
        audit.record_action(Author::default(), "evicted".into());
        let texts: Vec<_> = audit.pending.borrow().iter().filter_map(|note| note.text.clone()).collect();
        assert_eq!(texts[..=MAX_REFUSAL_KINDS].iter().map(|text| text.refused).sum::<u64>(), 1000);
        assert_eq!(texts.last().map(|last| last.text.as_str()), Some("evicted"));
    }
}
