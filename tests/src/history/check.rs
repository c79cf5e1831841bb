//! Linearizability checker: whether overlapping calls can have taken effect in sequence, each at some moment between
//! its start and its response.
//!
//! The search is that of Wing and Gong (Testing and verifying concurrent objects, 1993), which tries every call that
//! could be next. It caches the states that it has tried, following Lowe (Testing for linearizability, 2017). Each name
//! is checked separately, which is enough (Herlihy and Wing, 1990). A call without a response may take effect at any
//! time after its start, or never.

use std::collections::HashSet;

use super::{model::Register, record::Call};

/// The calls that were carried out so far, as bits.
type DoneSet = Vec<u64>;

/// Searches for a valid order of the calls.
///
/// # Errors
/// When there is none. The message describes the longest valid order, and the calls that could have been next.
pub fn linearize(calls: &[Call]) -> Result<(), String> {
    let mut calls: Vec<&Call> = calls.iter().collect();
    calls.sort_by_key(|call| call.start_time);
    let responses = calls.iter().filter(|call| call.response.is_some()).count();
    let mut visited: HashSet<(DoneSet, Register)> = HashSet::new();
    let start = State { done: vec![0; calls.len().div_ceil(64)], responses: 0, register: Register::default() };
    let (mut open, mut best) = (vec![start.clone()], start);
    while let Some(state) = open.pop() {
        if state.responses == responses {
            return Ok(());
        }
        if !visited.insert((state.done.clone(), state.register.clone())) {
            continue;
        }
        if state.responses > best.responses {
            best = state.clone();
        }
        // Push in reverse, so that the call that began first is tried first.
        for (number, call) in state.candidates(&calls).into_iter().rev() {
            let reply = call.response.as_ref().map(|(_, reply)| reply);
            if let Some(register) = state.register.after(&call.request, reply) {
                open.push(state.with(number, call.response.is_some(), register));
            }
        }
    }
    let next: Vec<_> = best.candidates(&calls).into_iter().map(|(_, call)| call).collect();
    Err(format!(
        "{} of {responses} answers fit; then it is {:?}, and none of these fits: {next:#?}",
        best.responses, best.register
    ))
}

#[derive(Clone)]
struct State {
    done: DoneSet,
    /// Number of the done calls that had a response.
    responses: usize,
    register: Register,
}

impl State {
    /// Returns the calls that may come next. A call may not precede another call that ended before it began.
    fn candidates<'a>(&self, calls: &[&'a Call]) -> Vec<(usize, &'a Call)> {
        let rest = || calls.iter().copied().enumerate().filter(|(number, _)| !self.has(*number));
        let limit = rest().filter_map(|(_, call)| call.response.as_ref().map(|(end, _)| *end)).min();
        rest().filter(|(_, call)| limit.is_none_or(|limit| call.start_time <= limit)).collect()
    }

    fn has(&self, number: usize) -> bool {
        self.done[number / 64] >> (number % 64) & 1 == 1
    }

    fn with(&self, number: usize, has_response: bool, register: Register) -> Self {
        let mut done = self.done.clone();
        done[number / 64] |= 1 << (number % 64);
        Self { done, responses: self.responses + usize::from(has_response), register }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::time::Duration;

    use super::{
        super::model::{Invocation, Reply},
        *,
    };

    fn call(invocation: Invocation, began: u64, ended: Option<(u64, Reply)>) -> Call {
        let at = Duration::from_millis;
        Call { request: invocation, start_time: at(began), response: ended.map(|(end, reply)| (at(end), reply)) }
    }

    fn acquire(session: &str, value: &str) -> Invocation {
        Invocation::Acquire { session: session.into(), value: value.into(), expected: None }
    }

    fn acquired(counter: u64) -> Reply {
        Reply::Acquired { token: (1, counter), revision: counter }
    }

    fn holder(session: &str, value: &str) -> Reply {
        Reply::Holder(Some((session.into(), value.into())))
    }

    fn release(session: &str) -> Invocation {
        Invocation::Release { session: session.into() }
    }

    #[test]
    fn overlapping_calls_may_come_in_any_order() {
        linearize(&[
            call(acquire("a", "1"), 0, Some((10, acquired(1)))),
            call(Invocation::Read, 1, Some((9, Reply::Holder(None)))),
            call(Invocation::Read, 2, Some((8, holder("a", "1")))),
            call(acquire("b", "2"), 3, Some((20, acquired(2)))),
            call(release("a"), 11, Some((12, Reply::Released))),
        ])
        .unwrap();
    }

    #[test]
    fn stale_read_is_rejected() {
        let calls = [
            call(acquire("a", "1"), 0, Some((1, acquired(1)))),
            call(Invocation::Read, 2, Some((3, Reply::Holder(None)))),
        ];
        assert!(linearize(&calls).unwrap_err().contains("1 of 2 answers fit"));
    }

    #[test]
    fn two_holders_are_rejected() {
        let calls =
            [call(acquire("a", ""), 0, Some((1, acquired(1)))), call(acquire("b", ""), 2, Some((3, acquired(2))))];
        linearize(&calls).unwrap_err();
        let released = [&calls[..], &[call(release("a"), 1, None)]].concat();
        linearize(&released).unwrap();
    }

    #[test]
    fn token_that_does_not_rise_is_rejected() {
        let calls = |second| {
            [
                call(acquire("a", ""), 0, Some((1, acquired(5)))),
                call(release("a"), 2, Some((3, Reply::Released))),
                call(acquire("b", ""), 4, Some((5, acquired(second)))),
            ]
        };
        linearize(&calls(6)).unwrap();
        linearize(&calls(5)).unwrap_err();
    }

    #[test]
    fn lost_update_is_rejected() {
        let change = |value: &str, expected| Invocation::Acquire {
            session: "a".into(),
            value: value.into(),
            expected: Some(expected),
        };
        let again = |revision| Reply::Acquired { token: (1, 1), revision };
        let first = call(acquire("a", "0"), 0, Some((1, acquired(1))));
        let update = call(change("1", 1), 2, Some((5, again(2))));
        let two = |reply| call(change("2", 1), 3, Some((6, reply)));
        linearize(&[first.clone(), update.clone(), two(Reply::Conflict)]).unwrap();
        linearize(&[first, update, two(again(3))]).unwrap_err();
    }

    #[test]
    fn stale_or_overwritten_durable_value_is_rejected() {
        let set = |value: &str, expected| Invocation::Set { value: Some(value.into()), expected };
        let value_reply = |value: &str, revision| Reply::Value(Some((value.into(), revision)));
        let calls = [
            call(set("1", Some(0)), 0, Some((1, Reply::Set(3)))),
            call(set("2", Some(3)), 2, Some((3, Reply::Set(5)))),
            call(Invocation::Read, 4, Some((5, value_reply("2", 5)))),
        ];
        linearize(&calls).unwrap();
        let with = |more| linearize(&[&calls[..], &[more]].concat());
        with(call(Invocation::Read, 6, Some((7, value_reply("1", 3))))).unwrap_err();
        with(call(Invocation::Read, 6, Some((7, Reply::Value(None))))).unwrap_err();
        with(call(set("3", Some(3)), 6, Some((7, Reply::Set(7))))).unwrap_err();
        with(call(set("3", Some(3)), 6, Some((7, Reply::Conflict)))).unwrap();
        with(call(Invocation::Set { value: None, expected: None }, 6, Some((7, Reply::Deleted(false))))).unwrap_err();
    }

    #[test]
    fn call_without_response_takes_effect_late_or_never() {
        let lost = call(acquire("a", "1"), 0, None);
        let none = call(Invocation::Read, 5, Some((6, Reply::Holder(None))));
        let late = call(Invocation::Read, 7, Some((8, holder("a", "1"))));
        linearize(&[lost.clone(), none.clone(), late.clone()]).unwrap();
        linearize(&[lost.clone(), none.clone()]).unwrap();
        let gone = call(Invocation::Read, 9, Some((10, Reply::Holder(None))));
        linearize(&[lost.clone(), none.clone(), late.clone(), gone.clone()]).unwrap_err();
        let ended = call(Invocation::EndSession { session: "a".into() }, 3, None);
        linearize(&[lost, none, late, gone, ended]).unwrap();
    }
}
