//! Follows the state of recovery as its primary reports it. This agent makes one request for all streams that show the
//! state, and only while such a stream exists. So neither an idle cluster nor the number of streams costs the primary
//! anything.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use prost::{DecodeError, Message as _};
use quorate_agent_host::lock;
use quorate_agent_runtime::driver::Handle;
use quorate_core::request::{Obstacle, RequestError};
use quorate_proto::{
    store::v1::{recovery_answer::Kind as RecoveryResponse, recovery_request::Kind as RecoveryRequest},
    v1::Recovery,
};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use super::page::{MAX_PART_BYTES, first_part};

/// Minimum time between two requests.
const MIN_REQUEST_INTERVAL: Duration = Duration::from_millis(50);

/// The last response of the primary.
#[derive(Clone, Debug)]
pub enum PrimaryStatus {
    /// No response yet.
    Unknown,
    /// Recovery has no primary.
    NoPrimary,
    /// The state of recovery.
    State(Arc<RecoverySample>),
}

/// The state of recovery at one moment.
#[derive(Debug)]
pub struct RecoverySample {
    /// Number that differs for each state.
    revision: u64,
    recovery: Recovery,
    received_at: Instant,
}

impl RecoverySample {
    /// Creates the state of a revision that was just received.
    #[must_use]
    pub fn new(revision: u64, recovery: Recovery) -> Self {
        Self { revision, recovery, received_at: Instant::now() }
    }

    /// Returns the state as it was received.
    #[must_use]
    pub fn as_received(&self) -> &Recovery {
        &self.recovery
    }

    /// Returns the state with its elapsed time brought up to date.
    #[must_use]
    pub fn recovery(&self) -> Recovery {
        let mut recovery = self.recovery.clone();
        let since = recovery.since.as_ref().and_then(|since| Duration::try_from(*since).ok()).unwrap_or_default();
        recovery.since = (since + self.received_at.elapsed()).try_into().ok();
        recovery
    }
}

/// Decodes a state of recovery. Leaves out details that would make it too large for one message.
///
/// # Errors
/// Those of the decoder.
pub fn decode_recovery(bytes: &[u8]) -> Result<Recovery, DecodeError> {
    let mut recovery = Recovery::decode(bytes)?;
    let mut size = 0;
    for unplaced in &mut recovery.unplaced {
        size += unplaced.encoded_len();
        if size > MAX_PART_BYTES {
            unplaced.obstacles.clear();
        }
    }
    recovery.waits = first_part(recovery.waits, prost::Message::encoded_len);
    Ok(recovery)
}

impl PrimaryStatus {
    /// The revision; 0 when there is none.
    fn revision(&self) -> u64 {
        if let Self::State(sample) = self { sample.revision } else { 0 }
    }
}

/// The shared source of all streams that watch recovery at this agent.
#[derive(Clone, Debug)]
pub struct RecoveryMonitor {
    handle: Handle,
    stopping: CancellationToken,
    sender: Arc<Mutex<Option<watch::Sender<PrimaryStatus>>>>,
}

impl RecoveryMonitor {
    /// Creates a follower, which follows the primary while a stream needs it.
    #[must_use]
    pub fn new(handle: Handle, stopping: CancellationToken) -> Self {
        Self { handle, stopping, sender: Arc::default() }
    }

    /// Subscribes to the known state and all later updates.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<PrimaryStatus> {
        let mut slot = lock(&self.sender);
        let sender = slot.get_or_insert_with(|| {
            let sender = watch::Sender::new(PrimaryStatus::Unknown);
            tokio::spawn(self.clone().run(sender.clone()));
            sender
        });
        let mut receiver = sender.subscribe();
        receiver.mark_changed();
        receiver
    }

    async fn run(self, sender: watch::Sender<PrimaryStatus>) {
        while !self.stop_if_unused(&sender) {
            let sent_at = Instant::now();
            let request = self.handle.request(None, RecoveryRequest::StatusAfter(sender.borrow().revision()));
            let update = tokio::select! {
                () = self.stopping.cancelled() => return,
                response = request => match response {
                    Ok(RecoveryResponse::Status(status)) => match decode_recovery(&status.recovery) {
                        Ok(recovery) => PrimaryStatus::State(Arc::new(RecoverySample::new(status.revision, recovery))),
                        Err(error) => {
                            tracing::error!(%error, "unreadable recovery status from the leader");
                            PrimaryStatus::NoPrimary
                        }
                    },
                    Err(RequestError::NotDone(Obstacle::Stopping)) => return,
                    _ => PrimaryStatus::NoPrimary,
                },
            };
            let is_changed =
                update.revision() != sender.borrow().revision() || matches!(*sender.borrow(), PrimaryStatus::Unknown);
            if is_changed {
                sender.send_replace(update);
            }
            if !is_changed || sender.borrow().revision() == 0 {
                sleep(MIN_REQUEST_INTERVAL.saturating_sub(sent_at.elapsed())).await;
            }
        }
    }

    /// Whether no stream is left. The next stream then starts another follower.
    fn stop_if_unused(&self, sender: &watch::Sender<PrimaryStatus>) -> bool {
        let mut slot = lock(&self.sender);
        let is_unused = sender.receiver_count() == 0;
        if is_unused {
            *slot = None;
        }
        is_unused
    }
}
