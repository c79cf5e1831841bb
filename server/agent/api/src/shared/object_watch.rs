//! Watches one object for one reader: its current state first, then the state after each change. A reader that lags may
//! miss intermediate states, but never the current one.

use std::sync::Arc;

use quorate_agent_runtime::{
    driver::NodeReader,
    subscribers::{Interest, ReadError, Reader},
};
use quorate_core::coordination::{StateChange, Update};

use super::{
    context::{Caller, WatchSlot},
    error::ApiError,
    leader::AtRevision,
    watch::IdleTimer,
};

/// The next update for a reader.
#[derive(Debug)]
pub enum ObjectUpdate<T> {
    /// The new state.
    Changed(AtRevision, T),
    /// The state has not changed for a while.
    Idle(AtRevision),
}

/// Watch of the state of one object.
pub struct ObjectWatch<T> {
    /// The reader.
    pub caller: Caller,
    read: Arc<dyn Fn(NodeReader<'_>) -> T + Send + Sync>,
    is_relevant: Box<dyn Fn(&StateChange) -> bool + Send + Sync>,
    interest: Interest,
    reader: Option<Reader<Update>>,
    last: Option<(AtRevision, T)>,
    idle: IdleTimer,
    _watcher: WatchSlot,
}

impl<T: Clone + PartialEq + Send + Sync + 'static> ObjectWatch<T> {
    /// Creates a watch of the state that `read` returns. The state is read again after each change that `is_relevant`
    /// accepts. `interest` must cover these changes.
    ///
    /// # Errors
    /// Those of [`Caller::watch_slot`].
    pub fn new(
        caller: &Caller,
        interest: Interest,
        read: impl Fn(NodeReader<'_>) -> T + Send + Sync + 'static,
        is_relevant: impl Fn(&StateChange) -> bool + Send + Sync + 'static,
    ) -> Result<Self, ApiError> {
        Ok(Self {
            _watcher: caller.watch_slot()?,
            caller: caller.clone(),
            read: Arc::new(read),
            is_relevant: Box::new(is_relevant),
            interest,
            reader: None,
            last: None,
            idle: IdleTimer::new(caller),
        })
    }

    /// Returns the next update.
    ///
    /// # Errors
    /// [`ApiError::Stopping`] and [`ApiError::NotServed`] end the stream.
    pub async fn next_update(&mut self) -> Result<ObjectUpdate<T>, ApiError> {
        loop {
            if self.reader.is_none() || self.last.is_none() {
                let (read, interest) = (Arc::clone(&self.read), self.interest.clone());
                let result = self.caller.read_state(false, move |access| (access.watch(interest), read(access)));
                let ((reader, current), revision) = result.await?;
                self.reader = Some(reader);
                if self.last.as_ref().is_none_or(|(_, last)| *last != current) {
                    self.last = Some((revision, current.clone()));
                    self.idle.on_sent();
                    return Ok(ObjectUpdate::Changed(revision, current));
                }
            }
            let (Some(reader), Some((revision, _))) = (&mut self.reader, &self.last) else { continue };
            let is_stale = match self.idle.wait_for(reader.next()).await? {
                Some(Ok(update)) => update.changes.as_ref().is_none_or(|changes| changes.iter().any(&self.is_relevant)),
                Some(Err(ReadError::Lagged)) => true,
                Some(Err(ReadError::Closed)) => return Err(ApiError::Stopping),
                None => return Ok(ObjectUpdate::Idle(*revision)),
            };
            if is_stale {
                self.reader = None;
            }
        }
    }
}
