//! Test setup for address failover: three nodes that can own the address, a client on a fourth node, and faults of the
//! owner.

use std::{fmt, time::Instant};

use quorate::v1::{Recovery, Service, placement::Count};
use rustix::process::Signal;

use super::{ADDRESS, AddressProbe, PORT, WebClient, definitions};
use crate::{
    cluster::{Cluster, Plan},
    lab::Lab,
    services::{LONG_TIMEOUTS, apply, ready, recovery},
    wait::{MAX_WAIT, wait_for},
};

/// Number of nodes that can own the address.
const NODES: usize = 3;
/// Flags that let a lost node return soon; damping is not under test here.
const QUICK_RETURN: [&str; 4] = ["--damping-min", "1s", "--redial-max", "1s"];

/// A cluster that holds the address, and its observers.
#[derive(Debug)]
pub struct FailoverSetup {
    // Field order: the observers leave the namespaces before the namespaces are removed.
    visitor: WebClient,
    residence: AddressProbe,
    cluster: Cluster,
    /// The number of services with a single instance. One more runs on every member.
    singles: usize,
}

/// Fault of the node that has the address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// Its agent is killed.
    AgentKilled,
    /// All its processes are killed, as if it had lost power; but its kernel is still there, with the address.
    AllKilled,
    /// The node is cut off the network.
    Cut,
    /// Its agent is frozen.
    AgentFrozen,
    /// All its processes are frozen; its kernel still answers requests for the address.
    AllFrozen,
    /// The program that holds the address is killed.
    HolderKilled,
    /// The program that holds the address is frozen.
    HolderFrozen,
}

impl FailoverSetup {
    /// Starts agents that run the services, with `tries` attempts on a node, and waits for the first response. The
    /// agents have long timeouts, so they do not lose quorum on a busy machine.
    pub async fn start(tries: u32) -> Self {
        Self::launch(definitions("eth0", tries), &LONG_TIMEOUTS).await
    }

    /// Like `start`, with these definitions and flags.
    pub async fn launch(services: Vec<Service>, flags: &[&str]) -> Self {
        let is_single = |service: &&Service| service.placement.iter().any(|at| at.count == Some(Count::Instances(1)));
        let singles = services.iter().filter(is_single).count();
        let lab = Lab::new(NODES + 1, 1);
        let mut plan = Plan::inside(lab);
        plan.specs().truncate(NODES);
        let cluster = plan.with_quorum().flags(&QUICK_RETURN).flags(flags).form().await;
        cluster.quorum_all().await;
        apply(cluster.agent("n1"), services).await.expect("the services can be applied");
        let probe = AddressProbe::start(cluster.lab(), NODES, ADDRESS);
        let client = WebClient::start(cluster.lab(), NODES + 1, ADDRESS, PORT);
        let setup = Self { visitor: client, residence: probe, cluster, singles };
        setup.recovered(&["n1", "n2", "n3"]).await;
        setup.first_owner(None).await;
        setup
    }

    /// The agents.
    #[must_use]
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The client.
    #[must_use]
    pub fn visitor(&self) -> &WebClient {
        &self.visitor
    }

    /// Returns the observer of the address's location.
    #[must_use]
    pub fn residence(&self) -> &AddressProbe {
        &self.residence
    }

    /// Waits until a node other than `except` responds to the client, and returns its name.
    pub async fn first_owner(&self, except: Option<&str>) -> String {
        let other = async || {
            let spans = self.visitor.seen().spans();
            let owner = spans.iter().map(|(node, _)| node).find(|node| Some(node.as_str()) != except);
            owner.cloned().ok_or(format!("{spans:?}; {:?}", self.residence.owners().spans()))
        };
        wait_for(format!("an answer of another node than {except:?}"), MAX_WAIT, other).await
    }

    /// Waits until this node has answered the client after that moment.
    pub async fn wait_for_response(&self, node: &str, moment: Instant) {
        let has_responded = async || match self.visitor.seen().span_of(node) {
            Some(span) if span.last_sent > moment => Ok(()),
            _ => {
                let instances = recovery(self.cluster.agent(node)).await.map(|status| status.instances);
                Err(format!("{:?}; {instances:?}", self.visitor.seen().spans()))
            }
        };
        wait_for(format!("a fresh answer of {node}"), MAX_WAIT, has_responded).await;
    }

    /// Waits until exactly these nodes take part, and recovery is complete.
    pub async fn recovered(&self, names: &[&str]) {
        let all = |recovery: &Recovery| match ready(recovery).values().map(Vec::len).sum::<usize>() {
            count if count == self.singles + names.len() => Ok(()),
            _ => Err(format!("{:?}", recovery.instances)),
        };
        self.cluster.recovered(names, all).await;
    }

    /// Injects a fault at this node.
    pub fn inject(&mut self, fault: Fault, node: &str) {
        let number = node_number(node);
        let lab = self.cluster.lab();
        match fault {
            Fault::AgentKilled => self.cluster.agent_mut(node).sigkill(),
            Fault::AllKilled => {
                lab.kill_all(number);
                self.cluster.agent_mut(node).sigkill();
            }
            Fault::Cut => lab.cut_off(number),
            Fault::AgentFrozen => self.cluster.agent(node).sigstop(),
            Fault::AllFrozen => lab.signal_all(number, Signal::STOP),
            Fault::HolderKilled => lab.kill_program(number, "vip.py"),
            Fault::HolderFrozen => lab.signal_program(number, "vip.py", Signal::STOP),
        }
    }

    /// Undoes a fault, and waits until the node is back.
    pub async fn repair(&mut self, fault: Fault, node: &str) {
        let number = node_number(node);
        match fault {
            Fault::AgentKilled | Fault::AllKilled => self.cluster.agent_mut(node).restart(),
            Fault::Cut => self.cluster.lab().reconnect(number),
            Fault::AgentFrozen => self.cluster.agent(node).sigcont(),
            Fault::AllFrozen => self.cluster.lab().signal_all(number, Signal::CONT),
            Fault::HolderKilled | Fault::HolderFrozen => {}
        }
        self.cluster.agree_all().await;
        self.recovered(&["n1", "n2", "n3"]).await;
    }
}

/// Returns the number in a node's name.
///
/// # Panics
/// When nodes are not called n1, n2, and so on.
#[must_use]
pub fn node_number(node: &str) -> usize {
    node.strip_prefix('n').and_then(|number| number.parse().ok()).expect("nodes are called n1, n2, ...")
}

impl Fault {
    /// All faults.
    pub const ALL: [Self; 7] = [
        Self::AgentKilled,
        Self::AllKilled,
        Self::Cut,
        Self::AgentFrozen,
        Self::AllFrozen,
        Self::HolderKilled,
        Self::HolderFrozen,
    ];

    /// Whether the node itself is lost to the others.
    #[must_use]
    pub fn is_node_loss(self) -> bool {
        !matches!(self, Self::HolderKilled | Self::HolderFrozen)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::AgentKilled => "kill -9 of the agent",
            Self::AllKilled => "kill -9 of all processes",
            Self::Cut => "the network is cut",
            Self::AgentFrozen => "SIGSTOP of the agent",
            Self::AllFrozen => "SIGSTOP of all processes",
            Self::HolderKilled => "kill -9 of the program",
            Self::HolderFrozen => "SIGSTOP of the program",
        })
    }
}
