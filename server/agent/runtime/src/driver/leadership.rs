//! Tracks the period in which one agent leads its cluster, and so has the seat in the cluster above.
//!
//! ```text
//!   grant 7      grant 8                 grant 9 of another agent
//!   |-- acts --|  |-- acts --|  waits    |
//!   |---------- one leadership ----------|
//! ```
//!
//! Each change of the view ends a grant. The leadership continues if the next grant comes soon and has the same
//! primary.

use quorate_core::{
    seat::{MAX_PAUSE, keeps_seat},
    types::Epoch,
};
use quorate_processes::Moment;
use tokio::{sync::watch, time::sleep};
use tokio_util::sync::CancellationToken;

/// The right of an agent to lead its cluster, from its first grant until it knows a grant of another agent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PrimaryLease {
    /// The first of the consecutive grants that the agent has led.
    first_epoch: Epoch,
    /// The last of these grants.
    epoch: Epoch,
    /// The end of the right, unless it is renewed. It may be in the past.
    until: Moment,
}

impl PrimaryLease {
    /// Whether the agent may act now.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.until > Moment::now()
    }

    /// Updates the published value with the node's present `right`. Returns whether the change is more than a renewal.
    pub(super) fn update(current: &mut Option<Self>, right: Option<(Epoch, Moment)>, is_last_primary: bool) -> bool {
        let previous = *current;
        *current = match right {
            Some((epoch, until)) => {
                let first = previous
                    .filter(|previous| keeps_seat(previous.epoch, epoch))
                    .map_or(epoch, |previous| previous.first_epoch);
                Some(Self { first_epoch: first, epoch, until })
            }
            None => previous
                .filter(|_| is_last_primary)
                .map(|previous| Self { until: previous.until.min(Moment::now()), ..previous }),
        };
        let state = |lease: Option<Self>| lease.map(|lease| (lease.epoch, lease.is_valid()));
        state(previous) != state(*current)
    }
}

/// A period of leadership: one agent leads its cluster, and no other agent does. Clones refer to the same period.
#[derive(Clone, Debug)]
pub struct Leadership {
    lease: watch::Receiver<Option<PrimaryLease>>,
    /// The right with which the leadership began.
    first_lease: PrimaryLease,
    /// Cancelled when the leadership ends. It never resumes after that.
    ended: CancellationToken,
}

impl Leadership {
    /// Waits until the agent leads. Returns `None` if the agent has stopped.
    pub async fn begin(mut lease: watch::Receiver<Option<PrimaryLease>>) -> Option<Self> {
        let first_lease = (*lease.wait_for(|current| current.is_some_and(|current| current.is_valid())).await.ok()?)?;
        Some(Self { lease, first_lease, ended: CancellationToken::new() })
    }

    /// Returns the epoch of the grant under which the leadership began.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.first_lease.epoch
    }

    /// Whether the agent may act now.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.own_lease(*self.lease.borrow()).is_some_and(|own| own.is_valid())
    }

    /// Whether the leadership is known to be over.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.own_lease(*self.lease.borrow()).is_none()
    }

    /// Waits until the agent may act, and returns its grant. Returns `None` if the leadership is over.
    pub async fn grant(&self) -> Option<Epoch> {
        self.wait_for(PrimaryLease::is_valid).await.map(|own| own.epoch)
    }

    /// Waits until the agent may act under a grant after `epoch`, and returns that grant. Returns `None` if the
    /// leadership is over.
    pub async fn grant_after(&self, epoch: Epoch) -> Option<Epoch> {
        self.wait_for(|own| own.epoch > epoch && own.is_valid()).await.map(|own| own.epoch)
    }

    /// Waits until the leadership is over.
    pub async fn wait_until_over(&self) {
        self.wait_for(|_| false).await;
    }

    /// Ends the leadership.
    pub fn end(&self) {
        self.ended.cancel();
    }

    fn own_lease(&self, lease: Option<PrimaryLease>) -> Option<PrimaryLease> {
        lease.filter(|lease| lease.first_epoch == self.first_lease.first_epoch && !self.ended.is_cancelled())
    }

    async fn wait_for(&self, condition: impl Fn(&PrimaryLease) -> bool) -> Option<PrimaryLease> {
        let mut lease = self.lease.clone();
        loop {
            // The time is read under the lock, so that a later renewal of an expired right is announced.
            let state = {
                let current = lease.borrow_and_update();
                self.own_lease(*current).map(|own| (own, condition(&own)))
            };
            let remaining = match state {
                Some((own, true)) => return Some(own),
                Some((own, false)) => own.until.after(MAX_PAUSE).until(Moment::now()),
                None => break,
            };
            if remaining.is_zero() {
                break;
            }
            tokio::select! {
                () = sleep(remaining) => {}
                () = self.ended.cancelled() => {}
                changed = lease.changed() => if changed.is_err() { break },
            }
        }
        self.end();
        None
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::time::Duration;

    use futures_util::FutureExt;

    use super::*;

    /// The driver's side.
    struct Agent(watch::Sender<Option<PrimaryLease>>);

    impl Agent {
        async fn leading(epoch: u64) -> (Self, Leadership) {
            let agent = Self(watch::Sender::new(None));
            agent.set_primary(epoch);
            let leadership = Leadership::begin(agent.0.subscribe()).await.unwrap();
            (agent, leadership)
        }

        fn set_primary(&self, epoch: u64) {
            let right = Some((Epoch(epoch), Moment::now().after(Duration::from_secs(3600))));
            self.0.send_if_modified(|current| PrimaryLease::update(current, right, true));
        }

        fn end_lease(&self, is_last_primary: bool) {
            self.0.send_if_modified(|current| PrimaryLease::update(current, None, is_last_primary));
        }
    }

    #[tokio::test]
    async fn h1_leadership_pauses_between_two_grants_of_one_agent() {
        let (agent, leadership) = Agent::leading(7).await;
        for next in [7, 8, 9] {
            agent.end_lease(true);
            let mut waiting = Box::pin(leadership.grant());
            assert!(!leadership.is_active() && waiting.as_mut().now_or_never().is_none());
            agent.set_primary(next);
            assert_eq!(waiting.now_or_never(), Some(Some(Epoch(next))));
        }
    }

    #[tokio::test]
    async fn h1_leadership_ends_if_another_agent_may_have_led() {
        let (agent, leadership) = Agent::leading(7).await;
        agent.set_primary(9);
        assert!(!leadership.is_active() && leadership.is_over(), "it knows nothing of grant 8");

        let (agent, leadership) = Agent::leading(7).await;
        agent.end_lease(false);
        assert_eq!(leadership.grant().now_or_never(), Some(None));
    }

    #[tokio::test]
    async fn timed_out_leadership_never_resumes() {
        let (agent, leadership) = Agent::leading(7).await;
        agent.end_lease(true);
        assert_eq!(leadership.grant().await, None);
        agent.set_primary(8);
        assert!(!leadership.is_active());
        assert_eq!(Leadership::begin(agent.0.subscribe()).await.unwrap().epoch(), Epoch(8));
    }
}
