//! Tracks the coordination requests made at this node: forwarding to the primary, and callers that wait for results.
//!
//! ```text
//!   unsent --> sent to the primary --applied here, or refused there--> answered --granted, passed--> done
//!     ^           |
//!     +-----------+  a new primary lacks it
//! ```
//!
//! A changing request is answered when this node applies the resulting log entry. When it applies the first entry of a
//! new *grant* (quorum under a higher epoch), no earlier open request can take effect any more, so it sends them again.
//! So each request takes effect only once, whichever node fails, and no other node needs to remember it.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::{
    effect::{Effect, Out, Reply, WaitUntil},
    state::{BarrierStep, StateChange, StateEvent},
};
use crate::{
    settings::Limits,
    types::{Epoch, Path, Revision, SessionId},
    wire::{Act, Answer, Denial, Done, Entrance, Request},
};

/// Maximum number of requests that are sent and not answered.
const MAX_IN_FLIGHT: usize = 1024;
/// Up to this number, each request is sent on its own. Above it, new requests wait and are sent together.
const BATCH_THRESHOLD: usize = 32;

/// The requests made at this node.
#[derive(Clone, Hash, Debug, Default)]
pub struct PendingRequests {
    last_number: u64,
    /// Open requests by number.
    unanswered: BTreeMap<u64, PendingRequest>,
    /// Requests that were not sent under any grant yet.
    unsent: BTreeSet<u64>,
    /// Answers that are held back until this revision of this grant is committed.
    deferred: BTreeMap<(Epoch, Revision), Vec<(u64, Answer)>>,
    /// Answered requests that wait for a further event, by the object that they wait on.
    waits: BTreeMap<WaitKey, BTreeMap<u64, Wait>>,
    /// Location of each open request and each wait, by the id of its caller.
    locations: BTreeMap<u64, Location>,
    /// Number of callers that wait for the end of a session.
    session_waits: usize,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Location {
    Unanswered(u64),
    Waiting(WaitKey),
}

#[derive(Clone, Hash, Debug)]
struct PendingRequest {
    caller_id: u64,
    request: Request,
    until: WaitUntil,
    sent_in: Option<Epoch>,
}

/// The object that a request waits on.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
enum WaitKey {
    Name(Path, SessionId),
    Barrier(Path, SessionId),
    Session(SessionId),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Wait {
    until: WaitUntil,
    event: WaitEvent,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum WaitEvent {
    /// The session receives the name for which it is queued.
    Acquisition,
    /// The session ends, or loses the name.
    Loss,
    /// All participants have entered the barrier, or left it.
    Passage,
}

impl PendingRequests {
    /// Creates an empty table. New requests get numbers higher than `last`.
    pub fn after(last: u64) -> Self {
        Self { last_number: last, ..Self::default() }
    }

    /// Returns the number of waiting callers.
    pub fn len(&self) -> usize {
        self.locations.len()
    }

    /// Returns whether a further request fits. Each session may have a caller that waits for its end, and no number of waiting
    /// callers keeps a session from being renewed or from releasing what it holds (L5).
    pub fn has_room_for(&self, act: &Act, limits: &Limits) -> bool {
        let is_within_limit = act.only_keeps_or_releases() || self.len() - self.session_waits < limits.requests;
        is_within_limit && self.len() < limits.requests + 2 * limits.sessions
    }

    /// Queues the request of a caller.
    pub fn push(&mut self, caller_id: u64, request: Request, until: WaitUntil) {
        self.last_number += 1;
        self.unsent.insert(self.last_number);
        self.locations.insert(caller_id, Location::Unanswered(self.last_number));
        self.unanswered.insert(self.last_number, PendingRequest { caller_id, request, until, sent_in: None });
    }

    /// Forgets a request whose caller has stopped waiting. The request may still take effect.
    pub fn forget(&mut self, caller_id: u64) {
        match self.locations.remove(&caller_id) {
            Some(Location::Unanswered(number)) => {
                self.unsent.remove(&number);
                self.unanswered.remove(&number);
            }
            Some(Location::Waiting(key)) => self.remove_wait(&key, caller_id),
            None => {}
        }
    }

    /// Returns the requests to send to the primary of `epoch` now, with their numbers, and marks them as sent.
    pub fn take_unsent(&mut self, epoch: Epoch, limit_in_flight: bool) -> Vec<(u64, Request)> {
        let in_flight = self.unanswered.len() - self.unsent.len();
        let capacity = match limit_in_flight {
            true if in_flight >= BATCH_THRESHOLD && self.unsent.len() < BATCH_THRESHOLD => 0,
            true => MAX_IN_FLIGHT.saturating_sub(in_flight),
            false => MAX_IN_FLIGHT,
        };
        let numbers: Vec<u64> = self.unsent.iter().copied().take(capacity).collect();
        let mut taken = Vec::with_capacity(numbers.len());
        for number in numbers {
            self.unsent.remove(&number);
            if let Some(pending) = self.unanswered.get_mut(&number) {
                pending.sent_in = Some(epoch);
                taken.push((number, pending.request.clone()));
            }
        }
        taken
    }

    /// Returns the lowest request number without an answer.
    pub fn first_pending(&self) -> u64 {
        self.unanswered.keys().next().copied().unwrap_or(self.last_number + 1)
    }

    /// Handles the first entry of a new grant. Earlier requests without a log entry can no longer take effect, and are
    /// sent again. Held-back answers of earlier grants depend on lost entries, and are dropped.
    pub fn on_begin(&mut self, epoch: Epoch) {
        self.deferred = self.deferred.split_off(&(epoch, Revision::default()));
        let lost = self.unanswered.iter().filter(|(_, pending)| pending.sent_in.is_some_and(|sent| sent < epoch));
        self.unsent.extend(lost.map(|(number, _)| *number));
    }

    /// Sends all requests again after the primary, a site's seat, has moved to another machine and lost unsaved state.
    pub fn on_next_seat(&mut self) {
        self.deferred.clear();
        self.resend();
    }

    /// Queues all sent requests again, since they may be lost. The primary ignores duplicates.
    pub fn resend(&mut self) {
        self.unsent.extend(self.unanswered.keys().copied());
    }

    /// Ends all sent requests and all waits with `answer`, because their results are unknown. The callers must retry.
    pub fn fail_all(&mut self, answer: &Answer, out: Out<'_>) {
        let sent: Vec<u64> = self.unanswered.keys().filter(|number| !self.unsent.contains(number)).copied().collect();
        for number in sent {
            if let Some(pending) = self.unanswered.remove(&number) {
                self.locations.remove(&pending.caller_id);
                out.push(last_reply(pending.caller_id, Reply::Answer(answer.clone())));
            }
        }
        self.session_waits = 0;
        for (_, waits) in core::mem::take(&mut self.waits) {
            for caller_id in waits.into_keys() {
                self.locations.remove(&caller_id);
                out.push(last_reply(caller_id, Reply::Answer(answer.clone())));
            }
        }
        self.deferred.clear();
    }

    /// Holds an answer back until the log is committed up to its revision, under the grant that gave the answer.
    pub fn defer(&mut self, number: u64, answer: Answer) {
        self.deferred.entry((answer.epoch, answer.revision)).or_default().push((number, answer));
    }

    /// Delivers the held-back answers that are due: everything before `below` is published, and `latest` is the latest
    /// grant.
    pub fn deliver_deferred(&mut self, latest: Epoch, below: Revision, out: Out<'_>) {
        while let Some(entry) = self.deferred.first_entry().filter(|entry| *entry.key() < (latest, below)) {
            for (number, answer) in entry.remove() {
                self.on_answer(number, answer, out);
            }
        }
    }

    /// Handles the answer to a request.
    pub fn on_answer(&mut self, number: u64, answer: Answer, out: Out<'_>) {
        let Some(pending) = self.unanswered.remove(&number) else { return };
        self.unsent.remove(&number);
        self.locations.remove(&pending.caller_id);
        let PendingRequest { caller_id, request, until, .. } = pending;
        let session = match &answer.outcome {
            Ok(Done::Opened { session, .. }) => Some(*session),
            _ => request.session.map(|(session, _)| session),
        };
        let awaited = answer.outcome.as_ref().ok().and_then(|done| next_event(done, &request.act, until));
        let (Some(session), Some((event, path))) = (session, awaited) else {
            return out.push(last_reply(caller_id, Reply::Answer(answer)));
        };
        // A waiting caller receives its result now, and another reply when it loses what it holds.
        if event == WaitEvent::Loss {
            out.push(Effect::Reply { caller_id, reply: Reply::Answer(answer), last: false });
        }
        let key = match (event, path) {
            (WaitEvent::Passage, Some(path)) => WaitKey::Barrier(path, session),
            (_, Some(path)) => WaitKey::Name(path, session),
            (_, None) => WaitKey::Session(session),
        };
        self.add_wait(key, caller_id, Wait { until, event });
    }

    fn add_wait(&mut self, key: WaitKey, caller_id: u64, wait: Wait) {
        self.session_waits += usize::from(matches!(key, WaitKey::Session(_)));
        self.locations.insert(caller_id, Location::Waiting(key.clone()));
        self.waits.entry(key).or_default().insert(caller_id, wait);
    }

    fn remove_wait(&mut self, key: &WaitKey, caller_id: u64) {
        if let Some(waits) = self.waits.get_mut(key) {
            let was_waiting = waits.remove(&caller_id).is_some();
            self.session_waits -= usize::from(was_waiting && matches!(key, WaitKey::Session(_)));
            if waits.is_empty() {
                self.waits.remove(key);
            }
        }
    }

    /// Ends the waits that a committed change resolves. `has_ended` says whether a session has ended; if so, that is the
    /// reason in the reply.
    pub fn on_change(
        &mut self,
        epoch: Epoch,
        change: &StateChange,
        has_ended: impl Fn(SessionId) -> bool,
        out: Out<'_>,
    ) {
        let answer = |outcome| Answer { epoch, revision: change.revision, outcome };
        match &change.event {
            StateEvent::Bound(binding) => {
                let key = WaitKey::Name(binding.path.clone(), binding.session);
                self.resolve_waits(&key, out, |wait| {
                    let held = answer(Ok(Done::Held { token: binding.token }));
                    (wait.event == WaitEvent::Acquisition).then_some(Reply::Answer(held))
                });
            }
            StateEvent::Unbound { binding, end } => {
                let key = WaitKey::Name(binding.path.clone(), binding.session);
                self.resolve_waits(&key, out, |wait| (wait.event == WaitEvent::Loss).then_some(Reply::Lost(*end)));
            }
            StateEvent::Unqueued { path, session } => {
                let key = WaitKey::Name(path.clone(), *session);
                let outcome = if has_ended(*session) { Err(Denial::SessionEnded) } else { Ok(Done::Released) };
                self.resolve_waits(&key, out, |wait| {
                    (wait.event == WaitEvent::Acquisition).then(|| Reply::Answer(answer(outcome.clone())))
                });
            }
            StateEvent::Ended { session, end, .. } => {
                self.resolve_waits(&WaitKey::Session(*session), out, |_| Some(Reply::Lost(*end)));
            }
            StateEvent::Barrier { path, generation, step } => {
                for (session, outcome) in barrier_outcomes(*generation, step, has_ended) {
                    let key = WaitKey::Barrier(path.clone(), session);
                    self.resolve_waits(&key, out, |_| Some(Reply::Answer(answer(outcome.clone()))));
                }
            }
            StateEvent::GrantBegan { .. } | StateEvent::Rules(_) | StateEvent::Opened { .. } => {}
        }
    }

    /// Ends each wait on an object for which `reply_for` returns a reply.
    fn resolve_waits(&mut self, key: &WaitKey, out: Out<'_>, reply_for: impl Fn(&Wait) -> Option<Reply>) {
        let Some(waits) = self.waits.get(key) else { return };
        let resolved: Vec<(u64, Wait, Reply)> =
            waits.iter().filter_map(|(caller_id, wait)| Some((*caller_id, wait.clone(), reply_for(wait)?))).collect();
        for (caller_id, wait, reply) in resolved {
            self.remove_wait(key, caller_id);
            self.locations.remove(&caller_id);
            let continues = wait.event == WaitEvent::Acquisition
                && wait.until == WaitUntil::Lost
                && matches!(&reply, Reply::Answer(Answer { outcome: Ok(Done::Held { .. }), .. }));
            out.push(Effect::Reply { caller_id, reply, last: !continues });
            if continues {
                self.add_wait(key.clone(), caller_id, Wait { event: WaitEvent::Loss, ..wait });
            }
        }
    }
}

/// Returns the event that the caller still waits for after an answer, and the path of the name or the barrier; no path
/// if it waits for the end of the session.
fn next_event(done: &Done, act: &Act, until: WaitUntil) -> Option<(WaitEvent, Option<Path>)> {
    match (done, act, until) {
        (_, _, WaitUntil::Answer) => None,
        (Done::Queued { .. }, Act::Acquire(claim), _) => Some((WaitEvent::Acquisition, Some(claim.path.clone()))),
        (Done::Held { .. }, Act::Acquire(claim), WaitUntil::Lost) => Some((WaitEvent::Loss, Some(claim.path.clone()))),
        (Done::Bound { .. }, Act::Bind { path, .. }, WaitUntil::Lost) => Some((WaitEvent::Loss, Some(path.clone()))),
        (Done::Opened { .. } | Done::Renewed { .. }, _, WaitUntil::Lost) => Some((WaitEvent::Loss, None)),
        (Done::Entered { .. }, Act::Enter(Entrance { path, .. }), _)
        | (Done::Leaving { .. }, Act::Leave { path }, _) => Some((WaitEvent::Passage, Some(path.clone()))),
        _ => None,
    }
}

/// Returns the sessions whose waits a step of a barrier ends, each with its result.
fn barrier_outcomes(
    generation: u64,
    step: &BarrierStep,
    has_ended: impl Fn(SessionId) -> bool,
) -> Vec<(SessionId, Result<Done, Denial>)> {
    let single = match step {
        BarrierStep::Released(outcome) | BarrierStep::Completed(outcome) | BarrierStep::Aborted(outcome) => {
            let answer = outcome.answer();
            return outcome.participants().iter().map(|participant| (participant.session, answer.clone())).collect();
        }
        BarrierStep::Arrived(_) | BarrierStep::Left(_) | BarrierStep::Closed => return Vec::new(),
        BarrierStep::Withdrawn(session) if has_ended(*session) => (*session, Err(Denial::SessionEnded)),
        BarrierStep::Withdrawn(session) => (*session, Err(Denial::NotThere)),
        BarrierStep::Called(session) => (*session, Ok(Done::Called { generation })),
        BarrierStep::Missed(session, denial) => (*session, Err(denial.clone())),
        BarrierStep::Admitted(session, done) => (*session, Ok(done.clone())),
    };
    Vec::from([single])
}

/// Builds the last reply to a request.
pub fn last_reply(caller_id: u64, reply: Reply) -> Effect {
    Effect::Reply { caller_id, reply, last: true }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use alloc::{vec, vec::Vec};

    use super::{PendingRequests, last_reply};
    use crate::{
        coordination::effect::{Reply, WaitUntil},
        types::{Epoch, Revision},
        wire::{Act, Answer, Denial, Request},
    };

    fn refusal(epoch: u64) -> Answer {
        Answer { epoch: Epoch(epoch), revision: Revision(5), outcome: Err(Denial::SessionEnded) }
    }

    #[test]
    fn s1_denial_is_valid_only_under_its_own_grant() {
        let (mut requests, mut out) = (PendingRequests::default(), Vec::new());
        requests.push(7, Request { session: None, id: None, act: Act::Renew, permission: None }, WaitUntil::Answer);
        let (number, _) = requests.take_unsent(Epoch(3), true).pop().unwrap();
        requests.defer(number, refusal(3));
        // The next primary lacks the entries that the refusal depends on, and has other entries in their place.
        requests.on_begin(Epoch(4));
        requests.deliver_deferred(Epoch(4), Revision(9), &mut out);
        assert_eq!(out, []);
        assert_eq!(requests.take_unsent(Epoch(4), true).len(), 1, "it is asked again");
        requests.defer(number, refusal(4));
        requests.deliver_deferred(Epoch(3), Revision(9), &mut out);
        assert_eq!(out, [], "that grant has not begun here");
        requests.deliver_deferred(Epoch(4), Revision(6), &mut out);
        assert_eq!(out, vec![last_reply(7, Reply::Answer(refusal(4)))]);
    }
}
