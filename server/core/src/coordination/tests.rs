//! Tests of two members with a large state: no step grows with it (L2), and both end with the same.

use alloc::{collections::VecDeque, format, vec, vec::Vec};

use super::{Coordination, Effect, LeaderConfig, Record, Reply, State, WaitUntil, snapshot::MAX_CHUNK_BYTES};
use crate::{
    settings::Settings,
    types::{Boot, Duration, Epoch, Grant, Identity, Incarnation, Instant, NodeId, NodeName, Secret, ViewId},
    wire::{Act, CoordinationMessage, Opening, Participant, Request},
};

const TTL: Duration = Duration::from_secs(10);
const SESSIONS: usize = 5000;

/// Member 0 is the only voter.
struct Pair {
    members: [Coordination; 2],
    now: Instant,
    /// Effects that are not executed yet, each with its member.
    effects: VecDeque<(usize, Effect)>,
}

fn identity(member: usize) -> Identity {
    let name = NodeName::new(&format!("n{member}")).unwrap();
    Identity { name, id: NodeId([member as u8; 16]), boot: Boot { count: 1, id: [0; 16] } }
}

impl Pair {
    /// Returns a pair whose member 0 has many sessions, and has been alone so far.
    fn new() -> Self {
        let member = |member| Coordination::new(&Settings::new("c", identity(member), vec![]), None, Incarnation(0));
        let mut pair = Self { members: [0, 1].map(member), now: Instant::ZERO, effects: VecDeque::new() };
        pair.grant(1, 0, 1);
        pair.step(0, |member, now, out| member.on_longest_ttl(now, TTL, out));
        (0..SESSIONS).for_each(|number| pair.open(number));
        pair
    }

    /// Runs one step of a member, and checks how much of a snapshot it has sent.
    fn step(&mut self, member: usize, act: impl FnOnce(&mut Coordination, Instant, &mut Vec<Effect>)) {
        let mut out = Vec::new();
        act(&mut self.members[member], self.now, &mut out);
        let snapshot_bytes = |effect: &Effect| match effect {
            Effect::Send { message: CoordinationMessage::Snapshot(chunk), .. } => {
                chunk.records.iter().map(Record::bytes).sum()
            }
            _ => 0,
        };
        assert!(out.iter().map(snapshot_bytes).sum::<usize>() < 3 * MAX_CHUNK_BYTES);
        self.effects.extend(out.into_iter().map(|effect| (member, effect)));
    }

    fn grant(&mut self, epoch: u64, primary: usize, size: usize) {
        let view = ViewId { incarnation: Incarnation(epoch), controller: identity(primary).name };
        let grant = Grant { epoch: Epoch(epoch), view, primary: identity(primary) };
        let config = LeaderConfig {
            configs: vec![[identity(0).id].into()],
            replaced: <_>::default(),
            members: (0..size).map(|member| Participant { identity: identity(member), labels: vec![] }).collect(),
            exclusive_since: self.now,
        };
        for number in 0..size {
            let config = (number == primary).then(|| config.clone());
            self.step(number, |member, now, out| member.on_grant(now, Some(&grant), config, out));
        }
    }

    fn submit(&mut self, act: Act) {
        let request = Request { session: None, id: None, act, permission: None };
        self.step(0, |member, now, out| member.submit(now, 0, request, WaitUntil::Answer, out));
    }

    fn open(&mut self, number: usize) {
        let (client, node, (label, group)) = (format!("{number}").into(), identity(0).name, <_>::default());
        self.submit(Act::Open(Opening { ttl: TTL, secret: Secret([7; 16]), label, group, client, node, member: None }));
    }

    /// Executes the next effect. Returns whether there was one.
    fn execute_one(&mut self) -> bool {
        match self.effects.pop_front() {
            Some((from, Effect::Send { message, .. })) => {
                self.step(1 - from, |member, now, out| member.on_message(now, &identity(from), message, out));
            }
            Some((number, Effect::ArmRound { at })) => {
                self.now = self.now.max(at);
                self.step(number, Coordination::on_round);
            }
            effect => return effect.is_some(),
        }
        true
    }

    fn state(&self, member: usize) -> Option<&State> {
        self.members[member].state().map(|(state, _)| state)
    }

    /// Executes all effects, and checks that both members then have the same state, with this many sessions.
    #[track_caller]
    fn expect_sessions(&mut self, sessions: usize) {
        while self.execute_one() {}
        assert!(self.state(0) == self.state(1), "the states differ");
        assert_eq!(self.state(1).map(|state| state.sizes().0), Some(sessions));
    }
}

#[test]
fn l2_member_gets_the_state_in_chunks_while_it_changes() {
    let mut pair = Pair::new();
    pair.effects.clear();
    pair.grant(2, 0, 2);
    for number in SESSIONS..SESSIONS + 100 {
        pair.execute_one();
        pair.open(number);
    }
    pair.expect_sessions(SESSIONS + 100);
}

#[test]
fn l2_new_primary_fetches_the_state_in_chunks() {
    let mut pair = Pair::new();
    pair.grant(2, 1, 2);
    pair.expect_sessions(SESSIONS);
}

#[test]
fn l2_sessions_that_expire_together_end_in_several_steps() {
    let mut pair = Pair::new();
    pair.grant(2, 0, 2);
    pair.expect_sessions(SESSIONS);
    pair.now = pair.now + TTL * 2;
    pair.step(0, |member, now, out| member.on_timer(now, true, out));
    assert!((SESSIONS - 1000..SESSIONS).contains(&pair.state(0).unwrap().sizes().0));
    pair.expect_sessions(0);
}

#[test]
fn s2_member_that_falls_behind_the_log_gets_the_state() {
    let mut pair = Pair::new();
    pair.grant(2, 0, 2);
    pair.expect_sessions(SESSIONS);
    (0..70_000).for_each(|_| pair.submit(Act::Sync));
    pair.open(SESSIONS);
    pair.expect_sessions(SESSIONS + 1);
}

#[test]
fn l5_waiting_callers_keep_no_session_from_being_renewed() {
    let mut pair = Pair::new();
    pair.members[0].limits.requests = 10;
    let sessions: Vec<_> = pair.state(0).unwrap().sessions_from(&<_>::default()).map(|session| session.id).collect();
    let mut caller_id = 0;
    let mut is_refused = |session, act, until| {
        caller_id += 1;
        let request = Request { session: Some((session, Secret([7; 16]))), id: None, act, permission: None };
        pair.effects.clear();
        pair.step(0, |member, now, out| member.submit(now, caller_id, request, until, out));
        let is_refusal = |reply: &Reply| matches!(reply, Reply::Answer(answer) if answer.outcome.is_err());
        pair.effects.iter().any(|(_, effect)| matches!(effect, Effect::Reply { reply, .. } if is_refusal(reply)))
    };
    assert!(sessions[..100].iter().all(|session| !is_refused(*session, Act::Renew, WaitUntil::Lost)));
    assert!(!is_refused(sessions[0], Act::Sync, WaitUntil::Answer));

    for caller_id in 1000..1010 {
        let request = Request { session: None, id: None, act: Act::Sync, permission: None };
        pair.members[0].requests.push(caller_id, request, WaitUntil::Answer);
    }
    let Coordination { requests, limits, .. } = &pair.members[0];
    assert_eq!([Act::Sync, Act::Renew].map(|act| requests.has_room_for(&act, limits)), [false, true]);
}
