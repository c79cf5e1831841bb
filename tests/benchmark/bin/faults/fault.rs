//! The faults that the experiment injects into a machine.

use quorate::v1::{self, control_service_request::Action};
use quorate_tests::{Cluster, Impairment, failover::node_number, services::control};
use rustix::process::Signal;

/// The network of the virtual address, and the other one.
const FRONT_NETWORK: usize = 0;
const BACK_NETWORK: usize = 1;

/// A fault of one node: usually the node of the database, see [`Fault::hits_other_node`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    AgentKilled,
    OtherAgentKilled,
    LeaderKilled,
    PowerLost,
    OtherPowerLost,
    AgentFrozen,
    AllFrozen,
    FrontUnplugged,
    BackUnplugged,
    Isolated,
    OtherIsolated,
    PairPartitioned,
    Lossy,
    LongPacketsLost,
    Flapping,
    DatabaseKilled,
    DatabaseFrozen,
    HolderKilled,
    Drained,
    AgentStopped,
}

/// All faults, with their descriptions.
pub const FAULTS: [(Fault, &str); 20] = [
    (Fault::AgentKilled, "the agent beside the database is killed"),
    (Fault::OtherAgentKilled, "another agent is killed"),
    (Fault::LeaderKilled, "the agent that leads is killed"),
    (Fault::PowerLost, "all processes beside the database are killed"),
    (Fault::OtherPowerLost, "all processes of another node are killed"),
    (Fault::AgentFrozen, "the agent beside the database is frozen"),
    (Fault::AllFrozen, "all processes beside the database are frozen"),
    (Fault::FrontUnplugged, "the database's network has no cable"),
    (Fault::BackUnplugged, "the other network has no cable"),
    (Fault::Isolated, "the database's node is cut off"),
    (Fault::OtherIsolated, "another node is cut off"),
    (Fault::PairPartitioned, "two nodes cannot reach each other"),
    (Fault::Lossy, "a fifth of all packets is lost"),
    (Fault::LongPacketsLost, "long packets are lost on the other network"),
    (Fault::Flapping, "another node's second network comes and goes"),
    (Fault::DatabaseKilled, "the database is killed"),
    (Fault::DatabaseFrozen, "the database is frozen"),
    (Fault::HolderKilled, "the program that holds the address is killed"),
    (Fault::Drained, "an operator drains the node"),
    (Fault::AgentStopped, "the agent is stopped as for an upgrade"),
];

impl Fault {
    /// Whether the fault hits a node where the database does not run.
    pub fn hits_other_node(self) -> bool {
        matches!(self, Self::OtherAgentKilled | Self::OtherPowerLost | Self::OtherIsolated | Self::Flapping)
    }

    /// Whether other services of that node may end, because the node itself is lost or given up.
    pub fn is_node_loss(self) -> bool {
        !matches!(
            self,
            Self::FrontUnplugged
                | Self::BackUnplugged
                | Self::PairPartitioned
                | Self::Lossy
                | Self::LongPacketsLost
                | Self::Flapping
                | Self::DatabaseKilled
                | Self::DatabaseFrozen
                | Self::HolderKilled
        )
    }

    pub async fn inject(self, cluster: &mut Cluster, node: &str) {
        let (number, other) = (node_number(node), node_number(cluster.others(node)[0]));
        let lab = cluster.lab();
        match self {
            Self::AgentKilled | Self::OtherAgentKilled | Self::LeaderKilled => {
                cluster.agent_mut(node).sigkill();
            }
            Self::PowerLost | Self::OtherPowerLost => {
                lab.kill_all(number);
                cluster.agent_mut(node).sigkill();
            }
            Self::AgentFrozen => cluster.agent(node).sigstop(),
            Self::AllFrozen => lab.signal_all(number, Signal::STOP),
            Self::FrontUnplugged => lab.unplug(FRONT_NETWORK, number),
            Self::BackUnplugged => lab.unplug(BACK_NETWORK, number),
            Self::Isolated | Self::OtherIsolated => lab.cut_off(number),
            Self::PairPartitioned => lab.block_everywhere([number, other]),
            Self::Lossy => lab.impair(FRONT_NETWORK, number, [Impairment::with_loss(0.2); 2]),
            Self::LongPacketsLost => {
                lab.impair(BACK_NETWORK, number, [Impairment { max_length: Some(1400), ..Impairment::default() }; 2]);
            }
            Self::Flapping => {
                for _ in 0..5 {
                    lab.unplug(BACK_NETWORK, number);
                    tokio::time::sleep(std::time::Duration::from_millis(300)).await;
                    lab.plug_in(BACK_NETWORK, number);
                    tokio::time::sleep(std::time::Duration::from_millis(300)).await;
                }
            }
            Self::DatabaseKilled => lab.kill_program(number, "bin/postgres"),
            Self::DatabaseFrozen => lab.signal_program(number, "bin/postgres", Signal::STOP),
            Self::HolderKilled => lab.kill_program(number, "vip.py"),
            Self::Drained => {
                let drain = v1::DrainNode { node_name: node.to_owned(), reason: "new disk".to_owned() };
                control(cluster.agent(node), Action::Drain(drain)).await.expect("a node can be drained");
            }
            Self::AgentStopped => {
                cluster.agent(node).sigterm();
                cluster.agent_mut(node).exit().await;
            }
        }
    }

    pub async fn repair(self, cluster: &mut Cluster, node: &str) {
        let (number, other) = (node_number(node), node_number(cluster.others(node)[0]));
        match self {
            Self::AgentKilled | Self::OtherAgentKilled | Self::LeaderKilled => cluster.agent_mut(node).restart(),
            Self::PowerLost | Self::OtherPowerLost | Self::AgentStopped => cluster.agent_mut(node).restart(),
            Self::AgentFrozen => cluster.agent(node).sigcont(),
            Self::AllFrozen => cluster.lab().signal_all(number, Signal::CONT),
            Self::FrontUnplugged => cluster.lab().plug_in(FRONT_NETWORK, number),
            Self::BackUnplugged => cluster.lab().plug_in(BACK_NETWORK, number),
            Self::Isolated | Self::OtherIsolated => cluster.lab().reconnect(number),
            Self::PairPartitioned => cluster.lab().unblock_everywhere([number, other]),
            Self::Lossy => cluster.lab().clear(FRONT_NETWORK, number),
            Self::LongPacketsLost => cluster.lab().clear(BACK_NETWORK, number),
            Self::Drained => {
                let undrain = Action::Undrain(node.to_owned());
                control(cluster.agent(node), undrain).await.expect("a node can be undrained");
            }
            Self::Flapping | Self::DatabaseKilled | Self::DatabaseFrozen | Self::HolderKilled => {}
        }
    }
}
