//! One stream of `WatchRecovery`.

use std::sync::Arc;

use quorate_proto::v1::{Bookmark, NoRecovery, WatchRecoveryResponse, watch_recovery_response::Message};
use tokio::sync::watch;

use crate::shared::{
    context::{Caller, Context, WatchSlot},
    error::ApiError,
    recovery_monitor::PrimaryStatus,
    watch::{IdleTimer, Watch},
};

/// One stream of `WatchRecovery`.
#[derive(Debug)]
pub struct RecoveryWatch {
    context: Arc<Context>,
    statuses: watch::Receiver<PrimaryStatus>,
    idle: IdleTimer,
    _watcher: WatchSlot,
}

impl RecoveryWatch {
    /// Opens a stream.
    ///
    /// # Errors
    /// [`ApiError::LimitReached`].
    pub fn open(caller: &Caller) -> Result<Self, ApiError> {
        let watcher = caller.watch_slot()?;
        let statuses = caller.recovery.watch();
        Ok(Self { idle: IdleTimer::new(caller), context: Arc::clone(&caller.context), statuses, _watcher: watcher })
    }
}

impl Watch for RecoveryWatch {
    type Message = WatchRecoveryResponse;

    async fn next(&mut self) -> Result<Vec<WatchRecoveryResponse>, ApiError> {
        let message = match self.idle.wait_for(self.statuses.changed()).await? {
            Some(changed) => {
                changed.map_err(|_| ApiError::Stopping)?;
                match &*self.statuses.borrow_and_update() {
                    PrimaryStatus::Unknown => return Ok(Vec::new()),
                    PrimaryStatus::NoPrimary => Message::NoRecovery(NoRecovery {}),
                    PrimaryStatus::State(state) => Message::Recovery(state.recovery()),
                }
            }
            None => Message::Bookmark(Bookmark {}),
        };
        self.idle.on_sent();
        Ok(vec![WatchRecoveryResponse { header: self.context.header(), message: Some(message) }])
    }
}
