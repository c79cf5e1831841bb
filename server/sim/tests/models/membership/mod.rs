//! Model check of the two-phase agreement on views, in every order of events, for three nodes.
//!
//! The simulator samples long runs; this test explores all short ones. The nodes are the core's own `Integration`,
//! cloned and driven state by state. Their messages go into queues, and their writes onto a disk. The checker
//! (stateright) takes every possible next step, and recognises visited states by their hash.
//!
//! ```text
//!   steps: possible events     world: links, disks, three hosts     checker: V1 to V4, from the publications
//! ```
//!
//! These events may happen at any point, in any order: a message of the two phases (links keep the order and lose
//! nothing while they are up), a write that becomes durable, a timer, one end noticing a failed link (messages in
//! flight to that end are lost, received ones are not), a link that comes up again, a crash (any prefix of the writes
//! in flight may be stored, and the dead node's messages may still arrive), a start with a new boot.
//!
//! The omissions, with the reason why each is sound or its cost:
//!
//! - **Time** does not advance and all durations are zero. So a timer is due as soon as it is armed, and the checker
//!   may fire it at any point, which includes every real schedule. Timeouts, unlike timers that start due work, are
//!   bounded. Newcomers never interrupt a transition, and the wait for a node that was never reached never ends,
//!   because both take time.
//! - **Channels and links** below integration are given to it as facts. The simulator checks those layers.
//! - **Updates** (`Update`: reports, the views they refer to, the other end of a new link, which peers count as reached,
//!   the batch) arrive at once, except for as many as the bounds allow to be late. Nodes still disagree about each
//!   other until they have noticed the same failures. The simulator checks how that affects the map.
//! - **Faults** and incarnations are bounded. States beyond the bounds are not explored.
//! - Evictions, leaving and the causes of link failures do not occur. Histories stay far below their limit.
//!
//! In a state that only a fault can change, all nodes must have one stable view (V5). The exception is a node that is
//! blamed for not answering and kept out, since no step ends that. The test also checks that the interesting views are
//! reached at all. Otherwise an empty check would pass.
//!
//! `cargo test --test models membership:: -- --nocapture` prints how much each check explored; with
//! `--include-ignored` larger bounds are checked, for some minutes.

mod checker;
mod host;
mod steps;
mod world;

use quorate_sim::host::name;
use stateright::{Checker, HasDiscoveries, Model, Property};
use steps::Step;
use world::{Bounds, Initial, World};

/// Number of steps after which a check is aborted as endless.
const MAX_STEPS: usize = 10_000_000;

/// The model: three nodes, their initial state, the allowed faults, and a view that some path must reach.
struct Protocol {
    initial: Initial,
    bounds: Bounds,
    reachable: Property<Self>,
}

impl Model for Protocol {
    type State = World;
    type Action = Step;

    fn init_states(&self) -> Vec<World> {
        vec![World::new(self.initial, self.bounds)]
    }

    fn actions(&self, world: &World, steps: &mut Vec<Step>) {
        steps.extend(world.steps());
    }

    fn next_state(&self, world: &World, step: Step) -> Option<World> {
        world.after(step)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("V1 agreement", |_, world: &World| holds(world, "V1")),
            Property::always("V2 membership", |_, world: &World| holds(world, "V2")),
            Property::always("V3 transactional", |_, world: &World| holds(world, "V3")),
            Property::always("V4 one history", |_, world: &World| holds(world, "V4")),
            Property::always("assertions of the core", |_, world: &World| holds(world, "core")),
            Property::always("V5 one view in the end", |_, world: &World| {
                let excused = world.budget.blame || world.invariants.violation().is_some();
                excused || !world.is_quiet() || world.has_common_view()
            }),
            self.reachable.clone(),
        ]
    }
}

fn holds(world: &World, invariant: &str) -> bool {
    world.invariants.violation().is_none_or(|violation| violation.invariant != invariant)
}

/// Whether a view of these nodes, with this number of parents, is or was stable.
fn was_stable(world: &World, nodes: &[usize], parents: usize) -> bool {
    world.invariants.saw_stable(&nodes.iter().map(|&number| name(number)).collect::<Vec<_>>(), parents)
}

fn all_form() -> Property<Protocol> {
    Property::sometimes("all form one view", |_, world: &World| was_stable(world, &[0, 1, 2], 0))
}

fn two_continue() -> Property<Protocol> {
    Property::sometimes("the others go on", |_, world: &World| was_stable(world, &[1, 2], 1))
}

fn two_form() -> Property<Protocol> {
    Property::sometimes("two form a view", |_, world: &World| was_stable(world, &[0, 1], 0))
}

fn all_rejoin() -> Property<Protocol> {
    Property::sometimes("all agree anew", |_, world: &World| was_stable(world, &[0, 1, 2], 1))
}

fn sides_merge() -> Property<Protocol> {
    Property::sometimes("both sides meet again", |_, world: &World| was_stable(world, &[0, 1, 2], 2))
}

/// Explores all states, or stops at the first violation.
fn check(initial: Initial, bounds: Bounds, reachable: Property<Protocol>) {
    let expected = reachable.name;
    let protocol = Protocol { initial, bounds, reachable };
    let started = std::time::Instant::now();
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let checker = protocol.checker().threads(threads).finish_when(HasDiscoveries::AnyFailures);
    let checker = checker.target_state_count(MAX_STEPS).spawn_bfs().join();
    let (unique, all, depth) = (checker.unique_state_count(), checker.state_count(), checker.max_depth());
    println!("{initial:?}, {bounds:?}: {unique} states, {all} steps, depth {depth}, {:.1?}", started.elapsed());
    let mut failures = checker.discoveries().into_iter().filter(|(property, _)| *property != expected);
    if let Some((property, path)) = failures.next() {
        let violation = path.last_state().invariants.violation().cloned();
        panic!("{property}: {violation:?}\nfrom {initial:?}, after {:#?}", path.into_actions());
    }
    assert!(all < MAX_STEPS, "not all was explored");
    assert!(checker.discovery(expected).is_some(), "on no way: {expected}");
}

#[test]
#[ignore = "slow"]
fn unlinked_nodes_form_one_view() {
    check(Initial::Unlinked, Bounds { timeouts: 1, incarnation: 1, ..Bounds::default() }, all_form());
}

#[test]
#[ignore = "slow"]
fn crash_during_formation_keeps_invariants() {
    check(Initial::Linked, Bounds { crashes: 1, incarnation: 1, ..Bounds::default() }, two_form());
}

#[test]
fn crash_keeps_invariants() {
    check(Initial::Formed, Bounds { crashes: 1, incarnation: 2, ..Bounds::default() }, two_continue());
}

#[test]
#[ignore = "slow"]
fn link_failures_keep_invariants() {
    check(Initial::Formed, Bounds { cuts: 2, incarnation: 2, ..Bounds::default() }, two_continue());
}

#[test]
#[ignore = "slow"]
fn sides_merge_despite_late_updates() {
    check(Initial::Partitioned, Bounds { late: 2, incarnation: 3, ..Bounds::default() }, sides_merge());
}

#[test]
#[ignore = "slow"]
fn sides_merge_despite_link_failure() {
    check(Initial::Partitioned, Bounds { cuts: 1, incarnation: 3, ..Bounds::default() }, sides_merge());
}

#[test]
#[ignore = "slow"]
fn sides_merge_despite_phase_timeout() {
    let bounds = Bounds { timeouts: 1, incarnation: 4, blame: true, ..Bounds::default() };
    check(Initial::Partitioned, bounds, sides_merge());
}

fn one_crash() -> Bounds {
    Bounds { crashes: 1, incarnation: 3, ..Bounds::default() }
}

#[test]
#[ignore = "slow"]
fn large_crash_and_return() {
    check(Initial::Formed, one_crash(), all_rejoin());
}

#[test]
#[ignore = "slow"]
fn large_crash_with_a_timeout() {
    check(Initial::Formed, Bounds { timeouts: 1, incarnation: 2, ..one_crash() }, two_continue());
}

#[test]
#[ignore = "slow"]
fn large_split_and_merge() {
    check(Initial::Formed, Bounds { splits: 1, incarnation: 3, ..Bounds::default() }, sides_merge());
}

#[test]
#[ignore = "slow"]
fn large_crash_during_a_merge() {
    check(Initial::Partitioned, one_crash(), sides_merge());
}

#[test]
#[ignore = "slow"]
fn large_crash_with_a_late_report() {
    check(Initial::Formed, Bounds { late: 1, incarnation: 2, ..one_crash() }, two_continue());
}
