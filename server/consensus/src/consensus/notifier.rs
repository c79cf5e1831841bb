//! Reports state changes and failures to the caller. A slow caller gets only the newest of each.

use tokio::sync::{mpsc, watch};
use tokio_util::task::AbortOnDropHandle;

use crate::event::{Event, State};

/// The source of state and failure events for the caller.
pub(super) struct Notifier {
    publish_state: watch::Sender<State>,
    failure: watch::Sender<Option<String>>,
    events: mpsc::Sender<Event>,
    _task: AbortOnDropHandle<()>,
}

/// A handle that publishes a new state or a failure.
#[derive(Clone)]
pub(super) struct Publisher {
    publish_state: watch::Sender<State>,
    failure: watch::Sender<Option<String>>,
}

impl Notifier {
    pub(super) fn new(events: mpsc::Sender<Event>) -> Self {
        let (state, states) = watch::channel(State::default());
        let (failure, failures) = watch::channel(None);
        let task = tokio::spawn(forward_events(events.clone(), states, failures));
        Self { publish_state: state, failure, events, _task: AbortOnDropHandle::new(task) }
    }

    pub(super) fn publisher(&self) -> Publisher {
        Publisher { publish_state: self.publish_state.clone(), failure: self.failure.clone() }
    }

    pub(super) fn publish_state(&self, new: State) {
        self.publisher().publish_state(new);
    }

    pub(super) fn fail(&self, reason: &str) {
        self.publisher().fail(reason);
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failure.borrow().is_some()
    }

    /// Watches the current failure, which is `None` after recovery.
    pub(super) fn failures(&self) -> watch::Receiver<Option<String>> {
        self.failure.subscribe()
    }

    /// Publishes that there is no known leader, since the library can no longer report that.
    pub(super) fn clear_leader(&self) {
        let state = self.publish_state.borrow().clone();
        self.publish_state(State { leader: None, leading: false, ..state });
    }

    /// Reports damage. If the caller is busy, the next attempt to recover reports it again.
    pub(super) fn report_damage(&self, reason: String) {
        let _ = self.events.try_send(Event::Damaged { reason });
    }

    pub(super) fn clear_failure(&self) {
        self.failure.send_replace(None);
    }
}

impl Publisher {
    /// Whether this state differs from the published one.
    pub(super) fn is_new(&self, state: &State) -> bool {
        self.publish_state.borrow().differs(state)
    }

    pub(super) fn publish_state(&self, new: State) {
        self.publish_state.send_if_modified(|old| {
            let differs = old.differs(&new);
            if differs {
                *old = new;
            }
            differs
        });
    }

    /// Publishes a failure. Only the first failure counts.
    pub(super) fn fail(&self, reason: &str) {
        self.failure.send_if_modified(|old| {
            let is_first = old.is_none();
            old.get_or_insert_with(|| reason.to_owned());
            is_first
        });
    }
}

/// Sends each change as an event, until the receiver is dropped.
async fn forward_events(
    events: mpsc::Sender<Event>,
    mut states: watch::Receiver<State>,
    mut failures: watch::Receiver<Option<String>>,
) {
    loop {
        let event = tokio::select! {
            biased;
            Ok(()) = failures.changed() => match failures.borrow_and_update().clone() {
                Some(reason) => Event::Failed { reason },
                None => Event::Recovered,
            },
            Ok(()) = states.changed() => Event::State(states.borrow_and_update().clone()),
            else => return,
        };
        if events.send(event).await.is_err() {
            return;
        }
    }
}
