//! Tests of the order of effects: which state is durable before which message is sent. They step through a cluster of
//! two nodes, and deliver its frames by hand.

use alloc::{boxed::Box, string::String, vec, vec::Vec};

use crate::{
    Command, DurableState, Effect, Event, Node, Outcome, Publication, Settings, Timer,
    status::ViewState,
    types::{
        Address, Boot, ConnId, Duration, Identity, Incarnation, Instant, Loss, Network, NodeId, NodeName, Now, WallTime,
    },
    wire::{Frame, Payload, Refusal},
};

fn name(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

fn network() -> Network {
    Network::new("default").unwrap()
}

/// One node, with its effects that were not executed yet.
struct Peer {
    node: Node,
    now: Now,
    effects: Vec<Effect>,
    timers: Vec<(Instant, Timer)>,
    /// Whether only the node's heartbeats are delivered.
    is_muted: bool,
}

impl Peer {
    fn new(text: &str, durable: DurableState) -> Self {
        let boot = Boot { count: 1, id: [1; 16] };
        let id = NodeId([text.as_bytes()[0]; 16]);
        let identity = Identity { name: name(text), id, boot };
        let settings = Settings::new("c", identity, vec![(network(), Address::new(text))]);
        let node = Node::new(settings, durable, 1).unwrap();
        let mut peer = Self { node, now: now(0), effects: vec![], timers: vec![], is_muted: false };
        peer.handle(Event::Start);
        peer
    }

    fn handle(&mut self, event: Event) {
        let mut out = Vec::new();
        self.node.handle(self.now, event, &mut out);
        for effect in out {
            match effect {
                Effect::Arm { timer, at } => self.timers.push((at, timer)),
                Effect::Send { frame: Frame::LinkData { .. }, .. } if self.is_muted => {}
                Effect::Log(_) | Effect::Publish(Publication::NodeChanged { .. }) => {}
                effect => self.effects.push(effect),
            }
        }
    }

    /// Fires the timers that are due up to `until`.
    fn advance_to(&mut self, until: u64) {
        while let Some(at) = self.timers.iter().map(|(at, _)| *at).min().filter(|at| *at <= now(until).at) {
            let next = self.timers.iter().position(|(due, _)| *due == at).unwrap();
            let (_, timer) = self.timers.remove(next);
            self.now.at = self.now.at.max(at);
            self.handle(Event::Timer(timer));
        }
        self.now = now(until);
    }

    /// Removes and returns the effects that match `predicate`.
    fn take(&mut self, predicate: impl Fn(&Effect) -> bool) -> Vec<Effect> {
        self.effects.extract_if(.., |effect| predicate(effect)).collect()
    }

    /// The payloads among the frames that wait to be sent.
    fn payloads(&self) -> Vec<&Payload> {
        let payloads = self.effects.iter().filter_map(|effect| match effect {
            Effect::Send { frame: Frame::LinkData { payload, .. }, .. } => Some(payload),
            _ => None,
        });
        payloads.collect()
    }

    fn writes(&self) -> Vec<(u64, Incarnation)> {
        let write = |effect: &Effect| match effect {
            Effect::Persist { number, durable } => Some((*number, durable.promised)),
            _ => None,
        };
        self.effects.iter().filter_map(write).collect()
    }

    fn state(&self) -> ViewState {
        self.node.view().state
    }
}

fn now(millis: u64) -> Now {
    Now { at: Instant::from_nanos(millis * 1_000_000), wall: WallTime(millis) }
}

/// Delivers all pending frames in both directions, until none is left. Disk writes stay pending.
fn deliver_frames(a: &mut Peer, b: &mut Peer) {
    let forward = |from: &mut Peer, to: &mut Peer, outgoing: ConnId, incoming: ConnId| {
        let mut has_delivered = false;
        for effect in from.take(|effect| matches!(effect, Effect::Send { .. })) {
            let Effect::Send { conn, frame } = effect else { unreachable!() };
            if conn == outgoing {
                has_delivered = true;
                to.handle(Event::Frame { conn: incoming, frame });
            }
        }
        has_delivered
    };
    while forward(a, b, ConnId(2), ConnId(1)) | forward(b, a, ConnId(1), ConnId(2)) {}
}

/// Two nodes with a link between them, which `a` dialled, and no view yet.
fn linked_pair() -> (Peer, Peer) {
    let (mut a, mut b) = (Peer::new("a", DurableState::default()), Peer::new("b", DurableState::default()));
    a.handle(Event::Discovered { source: "test".into(), addresses: vec![Address::new("b")] });
    assert_eq!(a.take(|effect| matches!(effect, Effect::Dial { .. })).len(), 1);
    b.handle(Event::Accepted { conn: ConnId(1), network: network(), remote: Address::new("a") });
    a.handle(Event::Connected { conn: ConnId(2) });
    deliver_frames(&mut a, &mut b);
    (a, b)
}

/// Runs both nodes until `until`, one heartbeat at a time.
fn run_both(a: &mut Peer, b: &mut Peer, from: u64, until: u64) {
    for millis in (from..=until).step_by(10) {
        a.advance_to(millis);
        b.advance_to(millis);
        deliver_frames(a, b);
    }
}

/// Returns both nodes at the point where `a` has begun to lead.
fn pair_with_controller() -> (Peer, Peer) {
    let (mut a, mut b) = linked_pair();
    run_both(&mut a, &mut b, 10, 1100);
    (a, b)
}

#[test]
fn v2_a_controller_promises_durably_before_it_proposes() {
    let (mut a, mut b) = pair_with_controller();
    assert_eq!(a.writes(), [(1, Incarnation(1))]);
    assert!(b.writes().is_empty(), "nothing was proposed yet");
    a.handle(Event::Persisted { number: 1 });
    assert!(a.payloads().iter().any(|payload| matches!(payload, Payload::Prepare(_))));
    deliver_frames(&mut a, &mut b);
    assert_eq!(b.writes(), [(1, Incarnation(1))]);
}

#[test]
fn v2_member_persists_its_promise_before_sending_it() {
    let (mut a, mut b) = pair_with_controller();
    a.handle(Event::Persisted { number: 1 });
    deliver_frames(&mut a, &mut b);
    assert!(b.payloads().is_empty(), "the promise is not durable yet");
    b.handle(Event::Persisted { number: 1 });
    assert!(b.payloads().iter().any(|payload| matches!(payload, Payload::Promise { .. })));
}

#[test]
fn duplicate_proposal_gets_a_promise_after_the_write() {
    let (mut a, mut b) = pair_with_controller();
    a.handle(Event::Persisted { number: 1 });
    let messages: Vec<Effect> = a.take(|effect| matches!(effect, Effect::Send { frame: Frame::LinkData { .. }, .. }));
    for (n, effect) in messages.iter().chain(&messages).enumerate() {
        let Effect::Send { frame: Frame::LinkData { own, peer, seq, ack, payload }, .. } = effect.clone() else {
            unreachable!()
        };
        // The second round comes as new messages, as over a renewed link.
        let seq = if n < messages.len() { seq } else { seq + messages.len() as u64 };
        b.handle(Event::Frame { conn: ConnId(1), frame: Frame::LinkData { own, peer, seq, ack, payload } });
    }
    assert_eq!(b.writes().len(), 1);
    assert!(!b.payloads().iter().any(|payload| matches!(payload, Payload::Reject { .. })), "{:?}", b.payloads());
    b.handle(Event::Persisted { number: 1 });
    assert!(b.payloads().iter().any(|payload| matches!(payload, Payload::Promise { .. })));
}

#[test]
fn e1_history_request_without_promise_is_rejected() {
    let (mut a, mut b) = pair_with_controller();
    a.handle(Event::Persisted { number: 1 });
    let prepare = a.take(|effect| matches!(effect, Effect::Send { frame: Frame::LinkData { .. }, .. })).pop().unwrap();
    let Effect::Send { frame: Frame::LinkData { own, peer, seq, ack, payload: Payload::Prepare(proposal) }, .. } =
        prepare
    else {
        panic!("the last message is the proposal")
    };
    let fetch = Payload::FetchHistory { id: proposal.id.clone(), known: vec![] };
    b.handle(Event::Frame { conn: ConnId(1), frame: Frame::LinkData { own, peer, seq, ack, payload: fetch } });
    assert!(b.payloads().iter().any(|payload| matches!(payload, Payload::Reject { .. })), "{:?}", b.payloads());
    assert!(!b.payloads().iter().any(|payload| matches!(payload, Payload::History { .. })));
}

#[test]
fn v3_view_is_installed_after_all_promises_and_then_stable() {
    let (mut a, mut b) = pair_with_controller();
    a.handle(Event::Persisted { number: 1 });
    deliver_frames(&mut a, &mut b);
    assert_eq!((a.state(), b.state()), (ViewState::Forming, ViewState::Forming));
    b.handle(Event::Persisted { number: 1 });
    deliver_frames(&mut a, &mut b);
    assert_eq!((a.state(), b.state()), (ViewState::Stable, ViewState::Stable));
    let steps: Vec<&str> = b.effects.iter().filter_map(publication_name).collect();
    assert_eq!(steps, ["view", "stable"]);
}

fn publication_name(effect: &Effect) -> Option<&'static str> {
    match effect {
        Effect::Publish(Publication::TransitionStarted { .. }) => Some("left"),
        Effect::Publish(Publication::View { .. }) => Some("view"),
        Effect::Publish(Publication::Stable { .. }) => Some("stable"),
        _ => None,
    }
}

#[test]
fn v3_a_member_leaves_its_view_before_it_promises_the_next() {
    let (mut a, mut b) = pair_with_controller();
    a.handle(Event::Persisted { number: 1 });
    deliver_frames(&mut a, &mut b);
    b.handle(Event::Persisted { number: 1 });
    deliver_frames(&mut a, &mut b);
    a.effects.clear();
    a.handle(Event::Closed { conn: ConnId(2), loss: Loss::Reset });
    for millis in (1110..1300).step_by(10) {
        a.advance_to(millis);
    }
    let order: Vec<&str> = a
        .effects
        .iter()
        .filter_map(
            |effect| if matches!(effect, Effect::Persist { .. }) { Some("write") } else { publication_name(effect) },
        )
        .collect();
    assert_eq!(order, ["left", "write"]);
    assert_eq!(a.state(), ViewState::Transition);
    a.handle(Event::Persisted { number: 2 });
    assert_eq!(a.state(), ViewState::Stable, "alone, all have installed at once");
    assert_eq!(a.node.view().view.unwrap().members.len(), 1);
}

#[test]
fn v5_silent_candidate_is_replaced_as_controller() {
    let (mut a, mut b) = pair_with_controller();
    a.is_muted = true;
    a.handle(Event::Persisted { number: 1 });
    run_both(&mut a, &mut b, 1110, 12_000);
    assert_eq!(b.writes(), [(1, Incarnation(1))], "b leads");
}

#[test]
fn v5_hanging_disk_does_not_block_the_view() {
    let (mut a, mut b) = pair_with_controller();
    // While `a` might still add `b` to its view, `b` delays forming a view of its own.
    run_both(&mut a, &mut b, 1110, 11_000);
    b.handle(Event::Persisted { number: 1 });
    assert_eq!((a.writes().len(), a.state(), b.state()), (1, ViewState::Forming, ViewState::Stable));
    assert_eq!(b.node.view().view.unwrap().members.len(), 1);
    // The node waits for the disk, and a while longer. Otherwise a node with a slow disk would join and leave over and
    // over.
    run_both(&mut a, &mut b, 11_010, 40_000);
    a.handle(Event::Persisted { number: 1 });
    run_both(&mut a, &mut b, 40_010, 41_500);
    b.handle(Event::Persisted { number: 2 });
    deliver_frames(&mut a, &mut b);
    a.handle(Event::Persisted { number: 2 });
    deliver_frames(&mut a, &mut b);
    assert_eq!((a.state(), b.state()), (ViewState::Stable, ViewState::Stable));
    assert_eq!(a.node.view().view.unwrap().members.len(), 2);
}

#[test]
fn v2_incarnations_rise_over_a_restart() {
    let durable = DurableState { promised: Incarnation(41), ..DurableState::default() };
    let mut a = Peer::new("a", durable);
    for millis in (10..1200).step_by(10) {
        a.advance_to(millis);
    }
    assert_eq!(a.writes(), [(1, Incarnation(42))]);
}

#[test]
fn eviction_is_persisted_before_the_reply_and_refuses_the_node() {
    let (mut a, mut b) = linked_pair();
    a.handle(Event::Command(Command::Evict { name: name("b"), reason: "test".into(), caller_id: 7 }));
    assert!(a.take(|effect| matches!(effect, Effect::Reply { .. })).is_empty());
    let (number, _) = a.writes()[0];
    a.handle(Event::Persisted { number });
    let reply = a.take(|effect| matches!(effect, Effect::Reply { .. }));
    assert_eq!(reply, [Effect::Reply { caller_id: 7, outcome: Outcome::Done }]);
    a.handle(Event::Accepted { conn: ConnId(5), network: network(), remote: Address::new("b") });
    let hello = b.take(|effect| matches!(effect, Effect::Send { frame: Frame::Hello(_), .. }));
    assert!(hello.is_empty(), "b was the accepting end; it introduces itself anew below");
    let mut restarted = Peer::new("b", DurableState::default());
    restarted.handle(Event::Discovered { source: "test".into(), addresses: vec![Address::new("a")] });
    restarted.handle(Event::Connected { conn: ConnId(2) });
    for effect in restarted.take(|effect| matches!(effect, Effect::Send { .. })) {
        let Effect::Send { frame, .. } = effect else { unreachable!() };
        a.handle(Event::Frame { conn: ConnId(5), frame });
    }
    let refused = |effect: &Effect| {
        matches!(effect, Effect::Send { conn: ConnId(5), frame: Frame::Refuse { reason: Refusal::Evicted, .. } })
    };
    assert!(a.effects.iter().any(refused));
}

#[test]
fn unexpected_frames_and_events_do_not_panic() {
    let (mut a, _) = linked_pair();
    a.handle(Event::Accepted { conn: ConnId(9), network: network(), remote: Address::new("x") });
    let relay = Frame::Relay {
        source: name("x"),
        destination: name("a"),
        frame: Box::new(Frame::LinkAck { own: 1, peer: 1, ack: 1 }),
    };
    for frame in [
        relay,
        Frame::LinkReset { own: u64::MAX, peer: u64::MAX },
        Frame::Refuse { reason: Refusal::Myself, text: String::new(), newest: None },
    ] {
        a.handle(Event::Frame { conn: ConnId(9), frame });
    }
    a.handle(Event::Frame { conn: ConnId(77), frame: Frame::LinkAck { own: 1, peer: 1, ack: 1 } });
    a.handle(Event::Closed { conn: ConnId(78), loss: Loss::Reset });
    a.handle(Event::Timer(Timer::Transition(u64::MAX)));
    a.handle(Event::Persisted { number: u64::MAX });
    a.advance_to(Duration::from_secs(3).as_millis() as u64);
}
