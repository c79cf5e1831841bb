//! Watches one object for one reader: its current state first, then the state after each change. A reader that lags may
//! miss intermediate states, but never the current one.

use std::sync::Arc;

use quorate_core::coordination::{News, Update};

use super::{
    context::{Caller, Watcher},
    error::ApiError,
    leader::At,
    watch::Lull,
};
use crate::{
    audience::{Interest, Missed, Reader},
    driver::Access,
};

/// The next update for a reader.
#[derive(Debug)]
pub enum Seen<T> {
    /// The new state.
    Changed(At, T),
    /// The state has not changed for a while.
    Quiet(At),
}

/// Watch of the state of one object.
pub struct Present<T> {
    /// The reader.
    pub caller: Caller,
    look: Arc<dyn Fn(Access<'_>) -> T + Send + Sync>,
    concerns: Box<dyn Fn(&News) -> bool + Send + Sync>,
    interest: Interest,
    live: Option<Reader<Update>>,
    last: Option<(At, T)>,
    lull: Lull,
    _watcher: Watcher,
}

impl<T: Clone + PartialEq + Send + Sync + 'static> Present<T> {
    /// Creates a watch of the state that `look` reads. The state is read again after each change that `concerns`
    /// accepts. `interest` must cover these changes.
    ///
    /// # Errors
    /// Those of [`Caller::watcher`].
    pub fn new(
        caller: &Caller,
        interest: Interest,
        look: impl Fn(Access<'_>) -> T + Send + Sync + 'static,
        concerns: impl Fn(&News) -> bool + Send + Sync + 'static,
    ) -> Result<Self, ApiError> {
        Ok(Self {
            _watcher: caller.watcher()?,
            caller: caller.clone(),
            look: Arc::new(look),
            concerns: Box::new(concerns),
            interest,
            live: None,
            last: None,
            lull: Lull::new(caller),
        })
    }

    /// Returns the next update.
    ///
    /// # Errors
    /// [`ApiError::Stopping`] and [`ApiError::NotServed`] end the stream.
    pub async fn next_update(&mut self) -> Result<Seen<T>, ApiError> {
        loop {
            if self.live.is_none() || self.last.is_none() {
                let (look, interest) = (Arc::clone(&self.look), self.interest.clone());
                let seen = self.caller.look(false, move |access| (access.watch(interest), look(access)));
                let ((live, now), at) = seen.await?;
                self.live = Some(live);
                if self.last.as_ref().is_none_or(|(_, last)| *last != now) {
                    self.last = Some((at, now.clone()));
                    self.lull.sent();
                    return Ok(Seen::Changed(at, now));
                }
            }
            let (Some(live), Some((at, _))) = (&mut self.live, &self.last) else { continue };
            let stale = match self.lull.or(live.next()).await? {
                Some(Ok(update)) => update.news.as_ref().is_none_or(|news| news.iter().any(&self.concerns)),
                Some(Err(Missed::Lagged)) => true,
                Some(Err(Missed::Closed)) => return Err(ApiError::Stopping),
                None => return Ok(Seen::Quiet(*at)),
            };
            if stale {
                self.live = None;
            }
        }
    }
}
