//! Tracks the coordination requests made at this node: forwarding to the primary, and callers that wait for results.
//!
//! ```text
//!   unsent --> sent to the primary --applied here, or refused there--> answered --granted, passed--> done
//!     ^           |
//!     +-----------+  a new primary lacks it
//! ```
//!
//! A changing request is answered when this node applies the resulting log entry. When it applies the first entry of a
//! new grant, no earlier request that is still open can take effect any more, so the node sends these requests again.
//! So each request takes effect only once, whichever node fails, and no other node needs to remember it.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::{
    effect::{Effect, Out, Patience, Reply},
    state::{BarrierStep, News, What},
};
use crate::{
    types::{Epoch, Path, Revision, SessionId},
    wire::{Act, Answer, Denial, Done, Request},
};

/// Maximum number of requests that are sent and not answered.
const WINDOW: usize = 1024;
/// Up to this number, each request is sent on its own. Above it, new requests wait and are sent together.
const EAGER: usize = 32;

/// The requests made at this node.
#[derive(Clone, Hash, Debug, Default)]
pub struct Asks {
    next: u64,
    /// Open requests by number.
    asked: BTreeMap<u64, Ask>,
    /// Requests that were not sent under any grant yet.
    unsent: BTreeSet<u64>,
    /// Answers that are held back until this revision of this grant is committed.
    pending: BTreeMap<(Epoch, Revision), Vec<(u64, Answer)>>,
    /// Answered requests that wait for a further event, by the object that they wait on.
    waits: BTreeMap<On, BTreeMap<u64, Wait>>,
    /// Location of each open request and each wait, by ticket.
    tickets: BTreeMap<u64, Place>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Place {
    Asked(u64),
    Waiting(On),
}

#[derive(Clone, Hash, Debug)]
struct Ask {
    ticket: u64,
    request: Request,
    patience: Patience,
    sent: Option<Epoch>,
}

/// The object that a request waits on.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
enum On {
    Name(Path, SessionId),
    Barrier(Path),
    Session(SessionId),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Wait {
    session: SessionId,
    patience: Patience,
    what: Awaited,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Awaited {
    Hold,
    Loss,
    Passage { generation: u64, out: bool },
}

impl Asks {
    /// Creates an empty table. New requests get numbers higher than `last`.
    pub fn after(last: u64) -> Self {
        Self { next: last, ..Self::default() }
    }

    /// Returns the number of waiting callers.
    pub fn len(&self) -> usize {
        self.tickets.len()
    }

    /// Queues the request of a caller.
    pub fn ask(&mut self, ticket: u64, request: Request, patience: Patience) {
        self.next += 1;
        self.unsent.insert(self.next);
        self.tickets.insert(ticket, Place::Asked(self.next));
        self.asked.insert(self.next, Ask { ticket, request, patience, sent: None });
    }

    /// Forgets a request whose caller has stopped waiting. The request may still take effect.
    pub fn forget(&mut self, ticket: u64) {
        match self.tickets.remove(&ticket) {
            Some(Place::Asked(number)) => {
                self.unsent.remove(&number);
                self.asked.remove(&number);
            }
            Some(Place::Waiting(on)) => self.unwait(&on, ticket),
            None => {}
        }
    }

    /// Returns the requests to send to the primary of `epoch` now, and marks them as sent.
    pub fn take(&mut self, epoch: Epoch, limit: bool) -> Vec<(u64, Request)> {
        let under_way = self.asked.len() - self.unsent.len();
        let room = match limit {
            true if under_way >= EAGER && self.unsent.len() < EAGER => 0,
            true => WINDOW.saturating_sub(under_way),
            false => usize::MAX,
        };
        let numbers: Vec<u64> = self.unsent.iter().copied().take(room).collect();
        let mut taken = Vec::with_capacity(numbers.len());
        for number in numbers {
            self.unsent.remove(&number);
            if let Some(ask) = self.asked.get_mut(&number) {
                ask.sent = Some(epoch);
                taken.push((number, ask.request.clone()));
            }
        }
        taken
    }

    /// Returns the lowest request number without an answer.
    pub fn least(&self) -> u64 {
        self.asked.keys().next().copied().unwrap_or(self.next + 1)
    }

    /// Handles the first entry of a new grant. Earlier requests without a log entry can no longer take effect, and are
    /// sent again. Held-back answers of earlier grants depend on lost entries, and are dropped.
    pub fn on_begin(&mut self, epoch: Epoch) {
        self.pending = self.pending.split_off(&(epoch, Revision::default()));
        let lost = self.asked.iter().filter(|(_, ask)| ask.sent.is_some_and(|sent| sent < epoch));
        self.unsent.extend(lost.map(|(number, _)| *number));
    }

    /// Handles the start of the next seat of the same primary. Anything that the previous seat had not shared is lost.
    pub fn on_next_seat(&mut self) {
        self.pending.clear();
        self.resend();
    }

    /// Queues all sent requests again, since they may be lost. The primary ignores duplicates.
    pub fn resend(&mut self) {
        self.unsent.extend(self.asked.keys().copied());
    }

    /// Ends all sent requests and all waits with `answer`, because their results are unknown. The callers must retry.
    pub fn miss(&mut self, answer: &Answer, out: Out<'_>) {
        let sent: Vec<u64> = self.asked.keys().filter(|number| !self.unsent.contains(number)).copied().collect();
        for number in sent {
            if let Some(ask) = self.asked.remove(&number) {
                self.tickets.remove(&ask.ticket);
                out.push(last(ask.ticket, Reply::Answer(answer.clone())));
            }
        }
        for (_, waits) in core::mem::take(&mut self.waits) {
            for ticket in waits.into_keys() {
                self.tickets.remove(&ticket);
                out.push(last(ticket, Reply::Answer(answer.clone())));
            }
        }
        self.pending.clear();
    }

    /// Holds an answer back until the log is committed up to its revision, under the grant that gave the answer.
    pub fn hold_back(&mut self, number: u64, answer: Answer) {
        self.pending.entry((answer.epoch, answer.revision)).or_default().push((number, answer));
    }

    /// Delivers the held-back answers that are due: everything before `below` is published, and `begun` is the latest
    /// grant.
    pub fn release(&mut self, begun: Epoch, below: Revision, out: Out<'_>) {
        while let Some(entry) = self.pending.first_entry().filter(|entry| *entry.key() < (begun, below)) {
            for (number, answer) in entry.remove() {
                self.on_answer(number, answer, out);
            }
        }
    }

    /// Handles the answer to a request.
    pub fn on_answer(&mut self, number: u64, answer: Answer, out: Out<'_>) {
        let Some(ask) = self.asked.remove(&number) else { return };
        self.unsent.remove(&number);
        self.tickets.remove(&ask.ticket);
        let Ask { ticket, request, patience, .. } = ask;
        let session = match &answer.outcome {
            Ok(Done::Opened { session, .. }) => Some(*session),
            _ => request.session.map(|(session, _)| session),
        };
        let awaited = answer.outcome.as_ref().ok().and_then(|done| awaited(done, &request.act, patience));
        let (Some(session), Some((what, path))) = (session, awaited) else {
            return out.push(last(ticket, Reply::Answer(answer)));
        };
        // A waiting caller receives its result now, and another reply when it loses what it holds.
        if what == Awaited::Loss {
            out.push(Effect::Reply { ticket, reply: Reply::Answer(answer), last: false });
        }
        let on = match (what, path) {
            (Awaited::Passage { .. }, Some(path)) => On::Barrier(path),
            (_, Some(path)) => On::Name(path, session),
            (_, None) => On::Session(session),
        };
        self.wait(on, ticket, Wait { session, patience, what });
    }

    fn wait(&mut self, on: On, ticket: u64, wait: Wait) {
        self.tickets.insert(ticket, Place::Waiting(on.clone()));
        self.waits.entry(on).or_default().insert(ticket, wait);
    }

    fn unwait(&mut self, on: &On, ticket: u64) {
        if let Some(waits) = self.waits.get_mut(on) {
            waits.remove(&ticket);
            if waits.is_empty() {
                self.waits.remove(on);
            }
        }
    }

    /// Ends the waits that a committed change resolves. `is_over` says whether a session has ended; if so, that is the
    /// reason in the reply.
    pub fn on_news(&mut self, epoch: Epoch, news: &News, is_over: impl Fn(SessionId) -> bool, out: Out<'_>) {
        let answer = |outcome| Answer { epoch, revision: news.revision, outcome };
        match &news.what {
            What::Bound(binding) => {
                let on = On::Name(binding.path.clone(), binding.session);
                self.meet(&on, out, |wait| {
                    let held = answer(Ok(Done::Held { token: binding.token }));
                    (wait.what == Awaited::Hold).then_some(Reply::Answer(held))
                });
            }
            What::Unbound { binding, end } => {
                let on = On::Name(binding.path.clone(), binding.session);
                self.meet(&on, out, |wait| (wait.what == Awaited::Loss).then_some(Reply::Lost(*end)));
            }
            What::Unqueued { path, session } => {
                let on = On::Name(path.clone(), *session);
                let outcome = if is_over(*session) { Err(Denial::SessionEnded) } else { Ok(Done::Released) };
                self.meet(&on, out, |wait| {
                    (wait.what == Awaited::Hold).then(|| Reply::Answer(answer(outcome.clone())))
                });
            }
            What::Ended { session, end, .. } => {
                self.meet(&On::Session(*session), out, |_| Some(Reply::Lost(*end)));
            }
            What::Barrier { path, generation, step } => {
                let on = On::Barrier(path.clone());
                let met = |wait: &Wait| match met(wait, *generation, step)? {
                    Err(Denial::NotThere) if is_over(wait.session) => Some(Err(Denial::SessionEnded)),
                    outcome => Some(outcome),
                };
                self.meet(&on, out, |wait| met(wait).map(|outcome| Reply::Answer(answer(outcome))));
            }
            What::Begun { .. } | What::Rules(_) | What::Opened { .. } => {}
        }
    }

    /// Ends each wait on an object for which `end` returns a reply.
    fn meet(&mut self, on: &On, out: Out<'_>, end: impl Fn(&Wait) -> Option<Reply>) {
        let Some(waits) = self.waits.get(on) else { return };
        let over: Vec<(u64, Wait, Reply)> =
            waits.iter().filter_map(|(ticket, wait)| Some((*ticket, wait.clone(), end(wait)?))).collect();
        for (ticket, wait, reply) in over {
            self.unwait(on, ticket);
            self.tickets.remove(&ticket);
            let goes_on = wait.what == Awaited::Hold
                && wait.patience == Patience::Lost
                && matches!(&reply, Reply::Answer(Answer { outcome: Ok(Done::Held { .. }), .. }));
            out.push(Effect::Reply { ticket, reply, last: !goes_on });
            if goes_on {
                self.wait(on.clone(), ticket, Wait { what: Awaited::Loss, ..wait });
            }
        }
    }
}

/// Returns the event that the caller still waits for after an answer, and where: a name, a barrier, or the session
/// itself.
fn awaited(done: &Done, act: &Act, patience: Patience) -> Option<(Awaited, Option<Path>)> {
    match (done, act, patience) {
        (_, _, Patience::Answer) => None,
        (Done::Queued { .. }, Act::Acquire(claim), _) => Some((Awaited::Hold, Some(claim.path.clone()))),
        (Done::Held { .. }, Act::Acquire(claim), Patience::Lost) => Some((Awaited::Loss, Some(claim.path.clone()))),
        (Done::Bound { .. }, Act::Bind { path, .. }, Patience::Lost) => Some((Awaited::Loss, Some(path.clone()))),
        (Done::Opened { .. } | Done::Renewed { .. }, _, Patience::Lost) => Some((Awaited::Loss, None)),
        (Done::Entered { generation }, Act::Enter { path, .. }, _) => {
            Some((Awaited::Passage { generation: *generation, out: false }, Some(path.clone())))
        }
        (Done::Leaving { generation }, Act::Leave { path }, _) => {
            Some((Awaited::Passage { generation: *generation, out: true }, Some(path.clone())))
        }
        _ => None,
    }
}

/// Returns the result of a wait at a barrier, if this step ends the wait.
fn met(wait: &Wait, at: u64, step: &BarrierStep) -> Option<Result<Done, Denial>> {
    let Awaited::Passage { generation, out } = wait.what else { return None };
    match step {
        BarrierStep::Released if at == generation && !out => Some(Ok(Done::Passed { generation })),
        BarrierStep::Completed if at == generation && out => Some(Ok(Done::Left { generation })),
        BarrierStep::Aborted(why) if at == generation => Some(Err(Denial::Broken { generation, why: why.clone() })),
        BarrierStep::Gone(session) if *session == wait.session => Some(Err(Denial::NotThere)),
        _ => None,
    }
}

/// Builds the last reply to a request.
pub fn last(ticket: u64, reply: Reply) -> Effect {
    Effect::Reply { ticket, reply, last: true }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use alloc::{vec, vec::Vec};

    use super::{Asks, last};
    use crate::{
        coordination::effect::{Patience, Reply},
        types::{Epoch, Revision},
        wire::{Act, Answer, Denial, Request},
    };

    fn refusal(epoch: u64) -> Answer {
        Answer { epoch: Epoch(epoch), revision: Revision(5), outcome: Err(Denial::SessionEnded) }
    }

    #[test]
    fn s1_a_refusal_counts_only_under_the_grant_that_it_was_given_under() {
        let (mut asks, mut out) = (Asks::default(), Vec::new());
        asks.ask(7, Request { session: None, id: None, act: Act::Renew, permission: None }, Patience::Answer);
        let (number, _) = asks.take(Epoch(3), true).pop().unwrap();
        asks.hold_back(number, refusal(3));
        // The next primary lacks the entries that the refusal depends on, and has other entries in their place.
        asks.on_begin(Epoch(4));
        asks.release(Epoch(4), Revision(9), &mut out);
        assert_eq!(out, []);
        assert_eq!(asks.take(Epoch(4), true).len(), 1, "it is asked again");
        asks.hold_back(number, refusal(4));
        asks.release(Epoch(3), Revision(9), &mut out);
        assert_eq!(out, [], "that grant has not begun here");
        asks.release(Epoch(4), Revision(6), &mut out);
        assert_eq!(out, vec![last(7, Reply::Answer(refusal(4)))]);
    }
}
