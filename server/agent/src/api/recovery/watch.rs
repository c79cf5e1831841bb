//! One stream of `WatchRecovery`.

use std::sync::Arc;

use quorate_proto::v1::{Bookmark, NoRecovery, WatchRecoveryResponse, watch_recovery_response::Message};
use tokio::sync::watch;

use crate::api::shared::{
    context::{Caller, Context, Watcher},
    error::ApiError,
    follower::Heard,
    watch::{Lull, Watch},
};

/// One stream of `WatchRecovery`.
#[derive(Debug)]
pub struct RecoveryWatch {
    context: Arc<Context>,
    heard: watch::Receiver<Heard>,
    lull: Lull,
    _watcher: Watcher,
}

impl RecoveryWatch {
    /// Opens a stream.
    ///
    /// # Errors
    /// [`ApiError::LimitReached`].
    pub fn open(caller: &Caller) -> Result<Self, ApiError> {
        let watcher = caller.watcher()?;
        let heard = caller.recovery.watch();
        Ok(Self { lull: Lull::new(caller), context: Arc::clone(&caller.context), heard, _watcher: watcher })
    }
}

impl Watch for RecoveryWatch {
    type Message = WatchRecoveryResponse;

    async fn next(&mut self) -> Result<Vec<WatchRecoveryResponse>, ApiError> {
        let message = match self.lull.or(self.heard.changed()).await? {
            Some(changed) => {
                changed.map_err(|_| ApiError::Stopping)?;
                match &*self.heard.borrow_and_update() {
                    Heard::Nothing => return Ok(Vec::new()),
                    Heard::Nobody => Message::NoRecovery(NoRecovery {}),
                    Heard::Standing(standing) => Message::Recovery(standing.recovery()),
                }
            }
            None => Message::Bookmark(Bookmark {}),
        };
        self.lull.sent();
        Ok(vec![WatchRecoveryResponse { header: self.context.header(), message: Some(message) }])
    }
}
