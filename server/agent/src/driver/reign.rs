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
    seat::{LONGEST_PAUSE, continues},
    types::Epoch,
};
use quorate_processes::Moment;
use tokio::{sync::watch, time::sleep};
use tokio_util::sync::CancellationToken;

/// The right of an agent to lead its cluster, from its first grant until it knows a grant of another agent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Leading {
    /// The first of the consecutive grants that the agent has led.
    first: Epoch,
    /// The last of these grants.
    epoch: Epoch,
    /// The end of the right, unless it is renewed. It may be in the past.
    until: Moment,
}

impl Leading {
    /// Whether the agent may act now.
    #[must_use]
    pub fn lasts(&self) -> bool {
        self.until > Moment::now()
    }

    /// Updates the published value with the node's present `right`. Returns whether the change is more than a renewal.
    pub(super) fn update(known: &mut Option<Self>, right: Option<(Epoch, Moment)>, is_last_primary: bool) -> bool {
        let before = *known;
        *known = match right {
            Some((epoch, until)) => {
                let first = before.filter(|before| continues(before.epoch, epoch)).map_or(epoch, |before| before.first);
                Some(Self { first, epoch, until })
            }
            None => before
                .filter(|_| is_last_primary)
                .map(|before| Self { until: before.until.min(Moment::now()), ..before }),
        };
        let state = |leading: Option<Self>| leading.map(|leading| (leading.epoch, leading.lasts()));
        state(before) != state(*known)
    }
}

/// A period of leadership: one agent leads its cluster, and no other agent does. Clones refer to the same period.
#[derive(Clone, Debug)]
pub struct Reign {
    leading: watch::Receiver<Option<Leading>>,
    /// The right with which the leadership began.
    begun: Leading,
    /// Cancelled when the leadership ends. It never resumes after that.
    ended: CancellationToken,
}

impl Reign {
    /// Waits until the agent leads. Returns `None` if the agent has stopped.
    pub async fn begin(mut leading: watch::Receiver<Option<Leading>>) -> Option<Self> {
        let begun = (*leading.wait_for(|now| now.is_some_and(|now| now.lasts())).await.ok()?)?;
        Some(Self { leading, begun, ended: CancellationToken::new() })
    }

    /// Returns the epoch of the grant under which the leadership began.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.begun.epoch
    }

    /// Whether the agent may act now.
    #[must_use]
    pub fn lasts(&self) -> bool {
        self.own(*self.leading.borrow()).is_some_and(|own| own.lasts())
    }

    /// Whether the leadership is known to be over.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.own(*self.leading.borrow()).is_none()
    }

    /// Waits until the agent may act, and returns its grant. Returns `None` if the leadership is over.
    pub async fn grant(&self) -> Option<Epoch> {
        self.wait_for(Leading::lasts).await.map(|own| own.epoch)
    }

    /// Waits until the agent may act under a grant after `epoch`, and returns that grant. Returns `None` if the
    /// leadership is over.
    pub async fn grant_after(&self, epoch: Epoch) -> Option<Epoch> {
        self.wait_for(|own| own.epoch > epoch && own.lasts()).await.map(|own| own.epoch)
    }

    /// Waits until the leadership is over.
    pub async fn over(&self) {
        self.wait_for(|_| false).await;
    }

    /// Ends the leadership.
    pub fn end(&self) {
        self.ended.cancel();
    }

    fn own(&self, leading: Option<Leading>) -> Option<Leading> {
        leading.filter(|leading| leading.first == self.begun.first && !self.ended.is_cancelled())
    }

    async fn wait_for(&self, is_wanted: impl Fn(&Leading) -> bool) -> Option<Leading> {
        let mut leading = self.leading.clone();
        loop {
            // The time is read under the lock, so that a later renewal of an expired right is announced.
            let found = {
                let now = leading.borrow_and_update();
                self.own(*now).map(|own| (own, is_wanted(&own)))
            };
            let left = match found {
                Some((own, true)) => return Some(own),
                Some((own, false)) => own.until.after(LONGEST_PAUSE).until(Moment::now()),
                None => break,
            };
            if left.is_zero() {
                break;
            }
            tokio::select! {
                () = sleep(left) => {}
                () = self.ended.cancelled() => {}
                changed = leading.changed() => if changed.is_err() { break },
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
    struct Agent(watch::Sender<Option<Leading>>);

    impl Agent {
        async fn leading(epoch: u64) -> (Self, Reign) {
            let agent = Self(watch::Sender::new(None));
            agent.leads(epoch);
            let reign = Reign::begin(agent.0.subscribe()).await.unwrap();
            (agent, reign)
        }

        fn leads(&self, epoch: u64) {
            let right = Some((Epoch(epoch), Moment::now().after(Duration::from_secs(3600))));
            self.0.send_if_modified(|known| Leading::update(known, right, true));
        }

        fn waits(&self, is_last_primary: bool) {
            self.0.send_if_modified(|known| Leading::update(known, None, is_last_primary));
        }
    }

    #[tokio::test]
    async fn h1_a_reign_pauses_between_two_grants_of_one_agent() {
        let (agent, reign) = Agent::leading(7).await;
        for next in [7, 8, 9] {
            agent.waits(true);
            let mut waiting = Box::pin(reign.grant());
            assert!(!reign.lasts() && waiting.as_mut().now_or_never().is_none());
            agent.leads(next);
            assert_eq!(waiting.now_or_never(), Some(Some(Epoch(next))));
        }
    }

    #[tokio::test]
    async fn h1_a_reign_is_over_when_another_agent_may_have_led() {
        let (agent, reign) = Agent::leading(7).await;
        agent.leads(9);
        assert!(!reign.lasts() && reign.is_over(), "it knows nothing of grant 8");

        let (agent, reign) = Agent::leading(7).await;
        agent.waits(false);
        assert_eq!(reign.grant().now_or_never(), Some(None));
    }

    #[tokio::test]
    async fn a_reign_that_has_waited_in_vain_never_goes_on() {
        let (agent, reign) = Agent::leading(7).await;
        agent.waits(true);
        assert_eq!(reign.grant().await, None);
        agent.leads(8);
        assert!(!reign.lasts());
        assert_eq!(Reign::begin(agent.0.subscribe()).await.unwrap().epoch(), Epoch(8));
    }
}
