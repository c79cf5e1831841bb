//! Follows the state of recovery as its primary reports it. This agent makes one request for all streams that show the
//! state, and only while such a stream exists. So neither an idle cluster nor the number of streams costs the primary
//! anything.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use prost::{DecodeError, Message as _};
use quorate_core::request::{Obstacle, RequestError};
use quorate_proto::{
    store::v1::{recovery_answer::Kind as Answered, recovery_request::Kind as Asked},
    v1::Recovery,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use super::page::{PART_BYTES, first_part};
use crate::{driver::Handle, lock};

/// Minimum time between two requests.
const PAUSE: Duration = Duration::from_millis(50);

/// The last response of the primary.
#[derive(Clone, Debug)]
pub enum Heard {
    /// No response yet.
    Nothing,
    /// Recovery has no primary.
    Nobody,
    /// The state of recovery.
    Standing(Arc<Standing>),
}

/// The state of recovery at one moment.
#[derive(Debug)]
pub struct Standing {
    /// Number that differs for each state.
    revision: u64,
    recovery: Recovery,
    at: Instant,
}

impl Standing {
    /// Creates the state of a revision that was just received.
    #[must_use]
    pub fn new(revision: u64, recovery: Recovery) -> Self {
        Self { revision, recovery, at: Instant::now() }
    }

    /// Returns the state as it was received.
    #[must_use]
    pub fn then(&self) -> &Recovery {
        &self.recovery
    }

    /// Returns the state with its elapsed time brought up to date.
    #[must_use]
    pub fn recovery(&self) -> Recovery {
        let mut recovery = self.recovery.clone();
        let since = recovery.since.as_ref().and_then(|since| Duration::try_from(*since).ok()).unwrap_or_default();
        recovery.since = (since + self.at.elapsed()).try_into().ok();
        recovery
    }
}

/// Decodes a state of recovery. Leaves out details that would make it too large for one message.
///
/// # Errors
/// Those of the decoder.
pub fn read(bytes: &[u8]) -> Result<Recovery, DecodeError> {
    let mut recovery = Recovery::decode(bytes)?;
    let mut size = 0;
    for unplaced in &mut recovery.unplaced {
        size += unplaced.encoded_len();
        if size > PART_BYTES {
            unplaced.obstacles.clear();
        }
    }
    recovery.waits = first_part(recovery.waits, prost::Message::encoded_len);
    Ok(recovery)
}

impl Heard {
    /// The revision; 0 when there is none.
    fn revision(&self) -> u64 {
        if let Self::Standing(standing) = self { standing.revision } else { 0 }
    }
}

/// The shared source of all streams that watch recovery at this agent.
#[derive(Clone, Debug)]
pub struct Follower {
    handle: Handle,
    stopping: CancellationToken,
    following: Arc<Mutex<Option<watch::Sender<Heard>>>>,
}

impl Follower {
    /// Creates a follower, which follows the primary while a stream needs it.
    #[must_use]
    pub fn new(handle: Handle, stopping: CancellationToken) -> Self {
        Self { handle, stopping, following: Arc::default() }
    }

    /// Subscribes to the known state and all later updates.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<Heard> {
        let mut following = lock(&self.following);
        let sender = following.get_or_insert_with(|| {
            let sender = watch::Sender::new(Heard::Nothing);
            tokio::spawn(self.clone().follow(sender.clone()));
            sender
        });
        let mut heard = sender.subscribe();
        heard.mark_changed();
        heard
    }

    async fn follow(self, sender: watch::Sender<Heard>) {
        while !self.is_over(&sender) {
            let asked = Instant::now();
            let question = self.handle.request(None, Asked::StatusAfter(sender.borrow().revision()));
            let heard = tokio::select! {
                () = self.stopping.cancelled() => return,
                answer = question => match answer {
                    Ok(Answered::Status(status)) => match read(&status.recovery) {
                        Ok(recovery) => Heard::Standing(Arc::new(Standing::new(status.revision, recovery))),
                        Err(error) => {
                            tracing::error!(%error, "unreadable recovery status from the leader");
                            Heard::Nobody
                        }
                    },
                    Err(RequestError::NotDone(Obstacle::Stopping)) => return,
                    _ => Heard::Nobody,
                },
            };
            let is_news = heard.revision() != sender.borrow().revision() || matches!(*sender.borrow(), Heard::Nothing);
            if is_news {
                sender.send_replace(heard);
            }
            if !is_news || sender.borrow().revision() == 0 {
                sleep(PAUSE.saturating_sub(asked.elapsed())).await;
            }
        }
    }

    /// Whether no stream is left. The next stream then starts another follower.
    fn is_over(&self, sender: &watch::Sender<Heard>) -> bool {
        let mut following = lock(&self.following);
        let over = sender.receiver_count() == 0;
        if over {
            *following = None;
        }
        over
    }
}
