//! Reports state changes and failures to the caller. A slow caller gets only the newest of each.

use tokio::sync::{mpsc, watch};
use tokio_util::task::AbortOnDropHandle;

use crate::event::{Event, State};

/// The source of state and failure events for the caller.
pub(super) struct News {
    state: watch::Sender<State>,
    failed: watch::Sender<Option<String>>,
    events: mpsc::Sender<Event>,
    _teller: AbortOnDropHandle<()>,
}

/// A handle that publishes a new state or a failure.
#[derive(Clone)]
pub(super) struct Herald {
    state: watch::Sender<State>,
    failed: watch::Sender<Option<String>>,
}

impl News {
    pub(super) fn new(events: mpsc::Sender<Event>) -> Self {
        let (state, states) = watch::channel(State::default());
        let (failed, failures) = watch::channel(None);
        let teller = tokio::spawn(tell(events.clone(), states, failures));
        Self { state, failed, events, _teller: AbortOnDropHandle::new(teller) }
    }

    pub(super) fn herald(&self) -> Herald {
        Herald { state: self.state.clone(), failed: self.failed.clone() }
    }

    pub(super) fn state(&self, new: State) {
        self.herald().state(new);
    }

    pub(super) fn fail(&self, why: &str) {
        self.herald().fail(why);
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failed.borrow().is_some()
    }

    /// Watches the current failure, which is `None` after recovery.
    pub(super) fn failures(&self) -> watch::Receiver<Option<String>> {
        self.failed.subscribe()
    }

    /// Publishes that there is no known leader, since the library can no longer report that.
    pub(super) fn silence(&self) {
        let state = self.state.borrow().clone();
        self.state(State { leader: None, leading: false, ..state });
    }

    /// Reports damage. If the caller is busy, the next attempt to recover reports it again.
    pub(super) fn damaged(&self, why: String) {
        let _ = self.events.try_send(Event::Damaged { why });
    }

    pub(super) fn mended(&self) {
        self.failed.send_replace(None);
    }
}

impl Herald {
    /// Whether this state differs from the published one.
    pub(super) fn is_new(&self, state: &State) -> bool {
        self.state.borrow().differs(state)
    }

    pub(super) fn state(&self, new: State) {
        self.state.send_if_modified(|old| {
            let differs = old.differs(&new);
            if differs {
                *old = new;
            }
            differs
        });
    }

    /// Publishes a failure. Only the first failure counts.
    pub(super) fn fail(&self, why: &str) {
        self.failed.send_if_modified(|old| {
            let first = old.is_none();
            old.get_or_insert_with(|| why.to_owned());
            first
        });
    }
}

/// Sends each change as an event, until the receiver is dropped.
async fn tell(
    events: mpsc::Sender<Event>,
    mut states: watch::Receiver<State>,
    mut failures: watch::Receiver<Option<String>>,
) {
    loop {
        let event = tokio::select! {
            biased;
            Ok(()) = failures.changed() => match failures.borrow_and_update().clone() {
                Some(why) => Event::Failed { why },
                None => Event::Mended,
            },
            Ok(()) = states.changed() => Event::State(states.borrow_and_update().clone()),
            else => return,
        };
        if events.send(event).await.is_err() {
            return;
        }
    }
}
