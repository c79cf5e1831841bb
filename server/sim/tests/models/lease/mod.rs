//! Model check of leases and of the change from one grant to the next, in every order of events, for three voters.
//!
//! The simulator samples long runs; this test explores all short ones. The nodes are the core's own `Quorum`, cloned
//! and driven state by state. They get views as from the integration layer. Their messages go into queues, and their
//! proposals into a log that keeps the contract of consensus. The checker (stateright) takes every possible next step,
//! and recognises visited states by their hash.
//!
//! ```text
//!   steps: possible events     world: links, heartbeats, one clock     checker: Q1 to Q3, from responses and publications
//!                              views: as integration gives them        consensus: one log, its leader, its responses
//! ```
//!
//! All three are in one view that has quorum, and their leases are fresh. From there, any of these events may happen at
//! any point, in any order: a tick of the clock (a lease lasts for two), links that fail and recover (the five ways to
//! partition three nodes), a view of all nodes that reach each other (all its members leave the earlier one, then each
//! installs it at any time), a node that campaigns and is elected by a majority, a grant that a majority records, a
//! leader that learns that it was replaced, a crash, a start with a new boot, a suspended machine, a heartbeat that
//! arrives at any time after it was sent, late messages between two nodes, a recorded grant of which the proposer is
//! not informed.
//!
//! Q1 is checked after every event, also in the middle of a step, and for all running nodes, including suspended ones:
//! each node must answer correctly if it is asked. Q2 and Q3 are checked when a node publishes, as in the simulator.
//!
//! The bounds and omissions, with the reason why each is sound or its cost:
//!
//! - **Faults**, ticks, views, epochs and terms are bounded. States beyond the bounds are not explored.
//! - **Messages** of the quorum layer, updates from consensus and notices of a stable view arrive at once, unless the
//!   bounds allow them to be late. Both ends notice the failure of a link at once.
//! - **Heartbeats** are sent with each tick and each new lease. They arrive at once, except for a late or an extra one.
//!   Their leases and votes count from the time of sending, by the core's own `Liveness`: a delayed answer can only give a
//!   shorter lease. The other rules of `Channels`, such as withholding leases and votes from a peer that was silent for
//!   a while, are omitted. So the model sends more, never less.
//! - **Clocks** all run at one rate, in whole ticks, though timers between ticks fire on time. `shorten_for_drift` handles
//!   different rates, and has its own test. The simulator skews the rates too.
//! - **Durations** other than the lease are zero, so no node waits for its turn. This includes every real schedule.
//! - **Founding, leaving, changes of voters** and moves to a new cluster do not occur. The simulator covers them.
//!
//! The test also checks that the interesting grants are reached at all. Otherwise an empty check would pass.
//!
//! `cargo test --test models lease:: -- --nocapture` prints how much each check explored; with
//! `--include-ignored` larger bounds are checked, for some minutes.

mod checker;
mod consensus;
mod host;
mod steps;
mod views;
mod world;

use std::sync::{Mutex, PoisonError};

use stateright::{Checker, HasDiscoveries, Model, Property};
use steps::Step;
use world::{Bounds, World};

/// Number of steps after which a check is aborted as endless.
const MAX_STEPS: usize = 20_000_000;

/// The model: three voters, the allowed faults, and the grants that some path must reach.
struct Protocol {
    bounds: Bounds,
    reachable: Vec<Property<Self>>,
}

impl Model for Protocol {
    type State = World;
    type Action = Step;

    fn init_states(&self) -> Vec<World> {
        vec![World::new(self.bounds)]
    }

    fn actions(&self, world: &World, steps: &mut Vec<Step>) {
        steps.extend(world.steps());
    }

    fn next_state(&self, world: &World, step: Step) -> Option<World> {
        world.after(step)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut properties = vec![
            Property::always("Q1 exclusive", |_, world: &World| holds(world, "Q1")),
            Property::always("Q2 fencing", |_, world: &World| holds(world, "Q2")),
            Property::always("Q3 loser first", |_, world: &World| holds(world, "Q3")),
            Property::always("assertions of the core", |_, world: &World| holds(world, "core")),
        ];
        properties.extend(self.reachable.iter().cloned());
        properties
    }
}

fn holds(world: &World, invariant: &str) -> bool {
    world.invariants.violation.as_ref().is_none_or(|violation| violation.invariant != invariant)
}

/// Whether a node gained quorum in a view of these nodes.
fn had_quorum(world: &World, nodes: &[usize]) -> bool {
    world.invariants.epochs.iter().any(|(epoch, view)| epoch.0 > 1 && world.views.nodes[view] == nodes)
}

fn quorum_without_primary() -> Property<Protocol> {
    Property::sometimes("those without the primary go on", |_, world: &World| had_quorum(world, &[1, 2]))
}

fn quorum_with_primary() -> Property<Protocol> {
    Property::sometimes("the primary goes on with one", |_, world: &World| had_quorum(world, &[0, 1]))
}

fn quorum_of_all() -> Property<Protocol> {
    Property::sometimes("all go on", |_, world: &World| had_quorum(world, &[0, 1, 2]))
}

/// Held by the running check, because each takes all processors and a few gigabytes.
static CHECK_LOCK: Mutex<()> = Mutex::new(());

/// Explores all states, or stops at the first violation.
fn check(bounds: Bounds, reachable: Vec<Property<Protocol>>) {
    let _guard = CHECK_LOCK.lock().unwrap_or_else(PoisonError::into_inner);
    let expected: Vec<&str> = reachable.iter().map(|property| property.name).collect();
    let protocol = Protocol { bounds, reachable };
    let started = std::time::Instant::now();
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let checker = protocol.checker().threads(threads).finish_when(HasDiscoveries::AnyFailures);
    let checker = checker.target_state_count(MAX_STEPS).spawn_bfs().join();
    let (unique, all, depth) = (checker.unique_state_count(), checker.state_count(), checker.max_depth());
    println!("{bounds:?}: {unique} states, {all} steps, depth {depth}, {:.1?}", started.elapsed());
    let mut failures = checker.discoveries().into_iter().filter(|(property, _)| !expected.contains(property));
    if let Some((property, path)) = failures.next() {
        let violation = path.last_state().invariants.violation.clone();
        panic!("{property}: {violation:?}\nafter {:#?}", path.into_actions());
    }
    assert!(all < MAX_STEPS, "not all was explored");
    for property in expected {
        assert!(checker.discovery(property).is_some(), "on no way: {property}");
    }
}

/// One view after the first, with one grant by one new leader at most.
const SHORT: Bounds = Bounds {
    ticks: 3,
    partitions: 0,
    crashes: 0,
    suspends: 0,
    beats: 0,
    stalls: 0,
    late: 0,
    lost_responses: 0,
    incarnation: 2,
    epoch: 2,
    term: 2,
};

#[test]
fn partition_keeps_invariants() {
    check(Bounds { ticks: 4, partitions: 1, ..SHORT }, vec![quorum_without_primary(), quorum_with_primary()]);
}

#[test]
#[ignore = "slow"]
fn two_partitions_keep_invariants() {
    check(Bounds { ticks: 2, partitions: 2, ..SHORT }, vec![quorum_without_primary(), quorum_with_primary()]);
}

#[test]
#[ignore = "slow"]
fn partition_with_late_heartbeat_keeps_invariants() {
    check(Bounds { ticks: 2, partitions: 1, late: 1, ..SHORT }, vec![quorum_without_primary()]);
}

#[test]
#[ignore = "slow"]
fn partition_with_late_messages_keeps_invariants() {
    check(Bounds { partitions: 1, stalls: 1, ..SHORT }, vec![quorum_without_primary()]);
}

#[test]
#[ignore = "slow"]
fn partition_with_lost_grant_response_keeps_invariants() {
    let bounds = Bounds { partitions: 1, lost_responses: 1, epoch: 3, term: 3, ..SHORT };
    check(bounds, vec![quorum_without_primary(), quorum_with_primary()]);
}

#[test]
#[ignore = "slow"]
fn partition_between_heartbeats_keeps_invariants() {
    check(Bounds { partitions: 1, beats: 1, ..SHORT }, vec![quorum_without_primary(), quorum_with_primary()]);
}

#[test]
fn crash_keeps_invariants() {
    check(Bounds { ticks: 2, crashes: 1, incarnation: 3, ..SHORT }, vec![quorum_without_primary(), quorum_of_all()]);
}

#[test]
#[ignore = "slow"]
fn crash_during_partition_keeps_invariants() {
    check(Bounds { ticks: 2, partitions: 1, crashes: 1, ..SHORT }, vec![quorum_without_primary()]);
}

#[test]
#[ignore = "slow"]
fn suspend_keeps_invariants() {
    check(Bounds { suspends: 1, ..SHORT }, vec![quorum_without_primary(), quorum_with_primary()]);
}

#[test]
#[ignore = "slow"]
fn large_crash_during_two_partitions() {
    check(Bounds { ticks: 2, partitions: 2, crashes: 1, ..SHORT }, vec![quorum_without_primary(), quorum_of_all()]);
}

#[test]
#[ignore = "slow"]
fn large_two_partitions_with_two_views() {
    check(Bounds { ticks: 2, partitions: 2, incarnation: 3, ..SHORT }, vec![quorum_of_all()]);
}

#[test]
#[ignore = "slow"]
fn large_crash_during_partition_with_two_views() {
    check(Bounds { ticks: 2, partitions: 1, crashes: 1, incarnation: 3, ..SHORT }, vec![quorum_of_all()]);
}

#[test]
#[ignore = "slow"]
fn large_suspend_during_partition() {
    check(Bounds { partitions: 1, suspends: 1, ..SHORT }, vec![quorum_without_primary()]);
}

#[test]
#[ignore = "slow"]
fn large_partition_with_late_heartbeat_and_messages() {
    check(Bounds { ticks: 2, partitions: 1, late: 1, stalls: 1, ..SHORT }, vec![quorum_without_primary()]);
}
