//! Clients that write, retry, renew leases and read the history, over a network that loses, delays and duplicates.

use std::collections::BTreeMap;

use quorate_core::{
    access::AccountLimits,
    request::{Certainty, Obstacle, RequestError},
    types::{Duration, Instant, Path},
    values::{Condition, Edit, LeaseGrant, Outcome, PathRange, Query, RETRY_WINDOW, ValuesChange},
};

use super::{
    check::{Checker, Verdict, ensure},
    cluster::{Attempt, COPIES, Cluster},
};
use crate::dice::Dice;

const PATHS: [&str; 8] = ["A", "a", "a/1", "a/1/x", "a/2", "a/3", "b/1", "b/2"];
const ACCOUNTS: [&str; 2] = ["shop", "mail"];
const TIMEOUT: Duration = Duration::from_millis(500);
pub const TTL: Duration = Duration::from_secs(4);
/// Maximum part of a stall that may count against a lease.
pub const TICK: Duration = Duration::from_millis(500);

struct Call {
    attempt: Attempt,
    begun: Instant,
    /// The deadline of the current attempt.
    deadline: Option<Instant>,
    attempts_left: usize,
    effect: Certainty,
}

#[derive(Default)]
pub struct Clients {
    calls: BTreeMap<usize, Call>,
    next: usize,
    network: Vec<Attempt>,
    /// Each lease with its account, and the time until which it was promised.
    leases: Vec<(u64, &'static str, Instant)>,
    /// Leases of earlier calls may have ended with a restore.
    first_since_restore: usize,
}

/// Returns a put whose content names its call. Some contents need chunks.
pub fn put(dice: &mut Dice, call: usize, lease: u64) -> Edit {
    let value = Some(call.to_le_bytes().repeat(*dice.pick(&[1, 1, 120, 400])).into());
    Edit { path: Path::new(PATHS[dice.below(PATHS.len())]).expect("a path"), value, lease }
}

impl Clients {
    pub fn start_call(&mut self, dice: &mut Dice, cluster: &Cluster, checker: &mut Checker) {
        let (call, account) = (self.next, ACCOUNTS[self.next % 2]);
        self.next += 1;
        // Both accounts use the same ids.
        let (id, writer) = (Some((call / 2).to_string().into()), Some((account.into(), AccountLimits::default())));
        let mut change = ValuesChange { id, writer, ..ValuesChange::default() };
        let grant = Some(LeaseGrant { seed: dice.number(), ttl: TTL });
        match dice.below(20) {
            0 => change.delete_range = Some(PathRange::under(*dice.pick(&["a", "a/", "b/"]))),
            1 => change.revoke = self.leases.pop().map(|(id, ..)| id),
            2 | 3 => change.grant = grant,
            4 => (change.edits, change.grant) = (vec![put(dice, call, 0)], grant),
            5..8 => change.edits = vec![put(dice, call, self.leases.last().map_or(0, |(id, ..)| *id))],
            _ => {
                let edits = [put(dice, call, 0), put(dice, call, 0), Edit { value: None, ..put(dice, call, 0) }];
                let unique: BTreeMap<_, _> =
                    edits.into_iter().take(dice.between(1, 3)).map(|edit| (edit.path.clone(), edit)).collect();
                change.edits = unique.into_values().collect();
            }
        }
        if dice.chance(0.4) {
            let path = put(dice, call, 0).path;
            let revision =
                checker.current().get(&path).filter(|_| dice.chance(0.6)).map_or(0, |value| value.mark.modified);
            change.conditions.push(Condition::Modified { path, revision });
        }
        let attempt = Attempt { call, change, token: dice.chance(0.3).then_some(cluster.token) };
        checker.called(attempt.clone(), cluster.now);
        let attempts_left = dice.between(1, 5);
        self.calls.insert(
            call,
            Call { attempt, begun: cluster.now, deadline: None, attempts_left, effect: Certainty::NoEffect },
        );
    }

    pub fn send_and_retry(&mut self, dice: &mut Dice, cluster: &mut Cluster, checker: &mut Checker) -> Verdict {
        for (number, mut call) in std::mem::take(&mut self.calls) {
            if call.deadline.take_if(|deadline| *deadline <= cluster.now).is_some() {
                call.effect = call.effect.after(&RequestError::OutcomeUnknown);
            }
            if call.deadline.is_none() {
                if call.attempts_left == 0 {
                    checker.gave_up(number, call.effect)?;
                    continue;
                }
                call.attempts_left -= 1;
                call.attempt.change.is_late = cluster.now.since(call.begun) >= RETRY_WINDOW;
                if dice.chance(0.25) {
                    call.effect = call.effect.after(&RequestError::NotDone(Obstacle::NoLink));
                } else {
                    call.deadline = Some(cluster.now + TIMEOUT);
                    self.network.extend(dice.chance(0.9).then(|| call.attempt.clone()));
                }
            }
            self.calls.insert(number, call);
        }
        self.network.extract_if(.., |_| dice.chance(0.25)).for_each(|attempt| cluster.accept(attempt));
        Ok(())
    }

    pub fn receive(&mut self, dice: &mut Dice, cluster: &mut Cluster, checker: &mut Checker) -> Verdict {
        for (number, reply) in cluster.replies.drain(..).filter(|_| dice.chance(0.8)) {
            let Ok(outcome) = reply else { continue };
            checker.responded(number, &outcome)?;
            if let (Some(call), Outcome::Done { lease: lease @ 1.., changed: 0, .. }) =
                (self.calls.remove(&number), outcome)
                && number >= self.first_since_restore
            {
                self.leases.push((lease, ACCOUNTS[number % 2], call.begun + TTL));
            }
        }
        Ok(())
    }

    pub fn use_lease(&mut self, dice: &mut Dice, cluster: &mut Cluster, checker: &mut Checker) -> Verdict {
        for (id, account, until) in std::mem::take(&mut self.leases) {
            let renew = dice.chance(0.1);
            if let Some(times) = cluster.lease(account, id, renew) {
                self.leases.push((id, account, if renew { cluster.now + times.ttl } else { until }));
            } else {
                checker.coverage.expiries += 1;
                ensure(until <= cluster.now, "D6", || {
                    format!("lease {id} ended at {:?}, before {until:?}", cluster.now)
                })?;
            }
        }
        Ok(())
    }

    /// Lets time pass in which the leader serves nothing. Leases must keep their remaining time.
    pub fn stall(&mut self, cluster: &mut Cluster, time: Duration) {
        for (_, _, until) in self.leases.iter_mut().filter(|(_, _, until)| *until > cluster.now + TICK) {
            *until = *until + time.saturating_sub(TICK);
        }
        cluster.now = cluster.now + time;
    }

    pub fn abandon_calls(&mut self) {
        (self.calls, self.network) = Default::default();
    }

    pub fn forget_leases(&mut self) {
        (self.leases, self.first_since_restore) = (Vec::new(), self.next);
    }
}

/// Lists a prefix at an earlier revision, in small pages from any copies.
pub fn read_history(dice: &mut Dice, cluster: &Cluster, checker: &mut Checker) -> Verdict {
    let revision = cluster.usage(cluster.leader).revision.saturating_sub(dice.below(20) as u64).max(1);
    let prefix = *dice.pick(&["", "a", "a/"]);
    let (mut query, mut values) =
        (Query { range: PathRange::under(prefix), revision, count: 2, ..Query::default() }, Vec::new());
    while let Some(page) = cluster.read(dice.below(COPIES), &query).filter(|page| page.revision == revision) {
        values.extend(page.values);
        let Some((last, _)) = values.last().filter(|_| page.more) else {
            return checker.shows("D7", prefix, revision, &values);
        };
        query.after = last.to_string();
    }
    Ok(())
}
