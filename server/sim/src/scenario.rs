//! Scenarios: stories of services and faults on three nodes, played by real cores in virtual time.
//!
//! ```
//! use quorate_sim::scenario::*;
//!
//! play(|c| {
//!     c.run(group([command("fs").on(&[N3, N2]), command("db").stops_in(2)]));
//!     c.drain(N3);
//!     c.wait_on("db", &[N2]);
//!     c.trace().has_in_order(&["n3 db ended", "n3 fs stops", "n2 fs starts"]);
//! });
//! ```
//!
//! A scenario defines services ([`Definition`]), gives the commands of an operator (`operator.rs`), does things to the
//! machines (this file), and asserts on what users can observe (`observations.rs`). All checkers of invariants run
//! meanwhile. Times are whole seconds. `README.md` of this crate says what belongs into a scenario.

mod definition;
mod lines;
mod observations;
mod operator;

use std::{env, fmt, sync::Arc};

pub use quorate_core::recovery::{DirectiveError, FailureKind, FenceStage, Obstacle};
use quorate_core::types::{Candidacy, Duration, Features, NodeName, Profile, ServiceName};

pub use self::{
    Node::{N1, N2, N3},
    definition::{Definition, command, database, group, resource},
    lines::Lines,
    operator::Scope,
};
pub use crate::world::Flaw;
use crate::{
    config::tune,
    fault::Fault,
    host,
    network::Network,
    world::{Script, World},
};

/// All nodes.
pub const ALL: [Node; 3] = [N1, N2, N3];
/// The virtual time after which a wait fails.
const MAX_WAIT: Duration = Duration::from_secs(120);
/// Seconds in which everything happens that waits only for a default timeout.
const QUIET_SECONDS: u64 = 30;

/// A node. Its number is that of its host; host 0 is never started.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Node {
    /// The node `n1`.
    N1 = 1,
    /// The node `n2`.
    N2,
    /// The node `n3`.
    N3,
}

impl Node {
    /// Returns the name of the node.
    #[must_use]
    pub fn name(self) -> NodeName {
        host::name(self.host())
    }

    fn host(self) -> usize {
        self as usize
    }
}

/// Maximum number of clusters that are formed to get the wanted first primary.
const MAX_FORMATIONS: u64 = 20;

/// A cluster of three voters with the default timeouts, and no fence device.
///
/// Each method that waits or asserts panics at its caller, and prints the seed, the trace and the status.
#[derive(Debug)]
pub struct Scenario {
    world: World,
    seed: u64,
}

/// Plays a story once with each node as the first primary.
///
/// `QUORATE_SCENARIO_SEEDS` sets another number of runs. With `QUORATE_TRACE`, a failure also prints the log of the simulator.
#[track_caller]
pub fn play(story: fn(&mut Scenario)) {
    for seed in 0..seeds() {
        play_once(seed, ALL[seed as usize % ALL.len()], story);
    }
}

/// Like [`play`], for a story that depends on which node is the first primary.
#[track_caller]
pub fn play_with_primary(primary: Node, story: fn(&mut Scenario)) {
    for seed in 0..seeds() {
        play_once(seed, primary, story);
    }
}

fn seeds() -> u64 {
    env::var("QUORATE_SCENARIO_SEEDS").map_or(3, |count| count.parse().expect("QUORATE_SCENARIO_SEEDS is a number"))
}

#[track_caller]
fn play_once(seed: u64, primary: Node, story: fn(&mut Scenario)) {
    // The node that starts first mostly becomes the primary. Where it does not, another seed takes its turn.
    let mut formed = (0..MAX_FORMATIONS).map(|attempt| Scenario::form(seed + (attempt << 32), primary));
    let mut scenario =
        formed.find(|scenario| scenario.primary() == Some(primary)).expect("no seed gives this first primary");
    story(&mut scenario);
    scenario.check_invariants();
}

fn service_name(name: &str) -> ServiceName {
    ServiceName::or_role(name).unwrap_or_else(|error| panic!("{error}"))
}

/// Time, and the failure of a scenario.
impl Scenario {
    #[track_caller]
    fn form(seed: u64, primary: Node) -> Self {
        let network = Network::new(1, Duration::from_micros(50), Duration::from_millis(1));
        let mut world = World::new(seed, ALL.len() + 1, network, tune);
        world.trace = env::var_os("QUORATE_TRACE").map(|_| Vec::new());
        for host in &mut world.hosts {
            host.profile = Arc::new(Profile { bootstrap_expect: 3, ..Profile::default() });
        }
        world.start_script();
        let mut scenario = Self { world, seed };
        scenario.start_agent(primary);
        scenario.pass(3);
        ALL.into_iter().for_each(|node| scenario.start_agent(node));
        scenario.wait_for_members(3);
        scenario.retry("the features", |world| {
            (0..world.hosts.len())
                .all(|host| world.hosts[host].node.is_none() || world.uses_features(host, Features::known()))
        });
        scenario.retry("the state of fencing", |world| world.install_fencing(false, false));
        scenario.pass(3);
        scenario
    }

    /// Lets this many seconds pass.
    #[track_caller]
    pub fn pass(&mut self, seconds: u64) {
        self.world.run_for(Duration::from_secs(seconds));
        self.check_invariants();
    }

    /// Lets all default timeouts expire. Call it before you assert that something has not happened.
    #[track_caller]
    pub fn pass_timeouts(&mut self) {
        self.pass(QUIET_SECONDS);
    }

    /// Waits until a condition holds, for at most two minutes.
    #[track_caller]
    pub fn wait_for(&mut self, what: impl fmt::Display, holds: impl Fn(&Self) -> bool) {
        self.repeat(&what, &mut |scenario| holds(scenario));
    }

    /// Repeats a change until the cluster accepts it.
    #[track_caller]
    fn retry(&mut self, what: &str, mut change: impl FnMut(&mut World) -> bool) {
        self.repeat(&what, &mut |scenario| change(&mut scenario.world));
    }

    #[track_caller]
    fn repeat(&mut self, what: &dyn fmt::Display, attempt: &mut dyn FnMut(&mut Self) -> bool) {
        let end = self.world.time + MAX_WAIT;
        while !attempt(self) {
            assert!(self.world.time < end, "waited in vain for {what}");
            self.world.run_for(Duration::from_millis(50));
            self.check_invariants();
        }
    }

    /// `mutants/run` looks for this form of a violation.
    #[track_caller]
    fn check_invariants(&self) {
        assert_eq!(self.world.check.violation(), None);
    }

    fn script(&self) -> &Script {
        self.world.script.as_ref().expect("a scenario has a script")
    }

    fn script_mut(&mut self) -> &mut Script {
        self.world.script.as_mut().expect("a scenario has a script")
    }
}

impl Drop for Scenario {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.world.trace.iter().flatten().for_each(|line| println!("{line}"));
            println!("seed {}, at {:?}; the trace:", self.seed, self.world.time);
            self.script().trace.iter().for_each(|(time, line)| println!("{time:>14?}  {line}"));
            println!("the status, from {:?}:\n{}", self.primary(), self.status());
        }
    }
}

/// Machines and their agents.
impl Scenario {
    /// Starts an agent, and its machine if that is off.
    pub fn start_agent(&mut self, node: Node) {
        self.world.start(node.host());
    }

    /// Asks an agent to leave, as SIGTERM does.
    pub fn ask_to_leave(&mut self, node: Node) {
        self.world.leave(node.host());
    }

    /// Asks an agent to leave, and waits until it has exited and the others know that.
    #[track_caller]
    pub fn stop_agent(&mut self, node: Node) {
        self.ask_to_leave(node);
        self.wait_for("the agent to exit", |c| !c.has_agent(node));
        self.wait_for("a view without the agent", |c| c.members().is_some_and(|members| !members.contains(&node)));
    }

    /// Kills an agent. Its runners end all instances that are not in maintenance, and report that to other agents.
    pub fn kill_agent(&mut self, node: Node) {
        self.world.crash(node.host());
    }

    /// Restarts an agent as a witness.
    #[track_caller]
    pub fn make_witness(&mut self, node: Node) {
        self.stop_agent(node);
        Arc::make_mut(&mut self.world.hosts[node.host()].profile).candidacy = Candidacy::Witness;
        self.start_agent(node);
        self.wait_for_members(3);
    }

    /// Cuts the power of a machine. Its peers see their connections end.
    pub fn power_off(&mut self, node: Node) {
        self.world.power_off(node.host());
    }

    /// Cuts the power of these machines, and starts them again.
    pub fn reboot(&mut self, nodes: &[Node]) {
        nodes.iter().for_each(|node| self.power_off(*node));
        nodes.iter().for_each(|node| self.start_agent(*node));
    }

    /// Suspends a machine with all its processes, until its power is cut.
    pub fn freeze(&mut self, node: Node) {
        self.world.pause(node.host(), Duration::from_secs(24 * 3600), true);
    }

    /// Pulls the cable of a machine.
    pub fn cut(&mut self, node: Node) {
        Fault::Split(vec![node.host()]).apply(&mut self.world);
    }

    /// Drops all that a machine sends. It still receives.
    pub fn mute(&mut self, node: Node) {
        for other in ALL.into_iter().filter(|other| *other != node) {
            Fault::CutOneWay(node.host(), other.host(), None).apply(&mut self.world);
        }
    }

    /// Makes a machine fall silent: it loses its cable and then its power.
    pub fn lose(&mut self, node: Node) {
        self.cut(node);
        self.power_off(node);
    }

    /// Ends all faults of the network.
    pub fn heal(&mut self) {
        self.world.heal();
    }
}

/// Programs and resources. They have the name of their service, unless [`Definition::program`] gives them another.
impl Scenario {
    /// Gives a program a flaw on these nodes.
    pub fn damage(&mut self, nodes: &[Node], program: &str, flaw: Flaw) {
        self.script_mut().flaws.extend(nodes.iter().map(|node| (node.host(), program.to_owned(), flaw)));
    }

    /// Ends all flaws of a program on these nodes.
    pub fn repair(&mut self, nodes: &[Node], program: &str) {
        let is_meant = |host: usize| nodes.iter().any(|node| node.host() == host);
        self.script_mut().flaws.retain(|(host, name, _)| !is_meant(*host) || name != program);
    }

    /// Starts a resource behind the back of the cluster.
    pub fn start_by_hand(&mut self, node: Node, resource: &str) {
        self.script_mut().resources.insert((node.host(), resource.to_owned()));
    }

    /// Stops a resource behind the back of the cluster.
    #[track_caller]
    pub fn stop_by_hand(&mut self, node: Node, resource: &str) {
        assert!(self.script_mut().resources.remove(&(node.host(), resource.to_owned())), "it is not active there");
    }

    /// Sets the scores of the replicas on `n1`, `n2` and `n3`. Each is 1 at first, and nothing else changes it.
    pub fn set_scores(&mut self, scores: [i64; 3]) {
        for (node, score) in ALL.into_iter().zip(scores) {
            self.world.roles.replicas[node.host()].data = score;
        }
    }
}
