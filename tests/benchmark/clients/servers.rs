//! Three members of Quorate or etcd on loopback, with default settings.

use std::{any::Any, fmt};

use quorate_tests::{Plan, free_port};

use super::job::Protocol;
use crate::{
    etcd::Members,
    idle::{processor_seconds, resident_bytes},
};

const SIZE: usize = 3;
const HOST: &str = "127.0.0.1";

/// A server, and the protocol of its clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum System {
    Quorate,
    Etcd,
    /// Quorate's listener for the clients of etcd.
    EtcdListener,
}

/// Members that run until this value is dropped.
pub(super) struct Servers {
    pub(super) system: System,
    /// The address of each member as `host:port`. That of the leader is the first.
    pub(super) endpoints: Vec<String>,
    pids: Vec<u32>,
    _members: Box<dyn Any>,
}

impl System {
    pub(super) fn protocol(self) -> Protocol {
        if self == Self::Quorate { Protocol::Quorate } else { Protocol::Etcd }
    }
}

impl Servers {
    /// Starts the members, and waits until they have a leader.
    pub(super) async fn start(system: System) -> Result<Self, String> {
        let (mut endpoints, pids, leader, members): (Vec<String>, _, _, Box<dyn Any>) = if system == System::Etcd {
            let members = Members::start(SIZE)?;
            let endpoints = (0..SIZE).map(|member| members.api(member).trim_start_matches("http://").into()).collect();
            let pids = (0..SIZE).map(|member| members.pid(member)).collect();
            (endpoints, pids, members.leader().await?, Box::new(members))
        } else {
            let mut plan = Plan::new(SIZE).with_quorum();
            let endpoints = plan.specs().iter_mut().map(|spec| {
                if system == System::Quorate {
                    return spec.api.clone();
                }
                let listener = format!("{HOST}:{}", free_port(HOST));
                spec.flags.push(format!("--etcd-listen={listener}"));
                listener
            });
            let endpoints = endpoints.collect();
            let cluster = plan.start();
            cluster.quorum_all().await;
            let primary = cluster.primary().await;
            let leader = cluster.agents().iter().position(|agent| agent.name() == primary).ok_or("no leader")?;
            (endpoints, cluster.agents().iter().map(|agent| agent.pid()).collect(), leader, Box::new(cluster))
        };
        endpoints.rotate_left(leader);
        Ok(Self { system, endpoints, pids, _members: members })
    }

    /// Returns the processor time that all members have used, in seconds.
    pub(super) fn processor_seconds(&self) -> Result<f64, String> {
        self.pids.iter().map(|&pid| processor_seconds(pid)).sum::<Option<_>>().ok_or_else(has_ended)
    }

    /// Returns the resident memory of the largest member, in bytes.
    pub(super) fn memory(&self) -> Result<f64, String> {
        self.pids.iter().try_fold(0.0, |most, &pid| Some(resident_bytes(pid)?.max(most))).ok_or_else(has_ended)
    }
}

fn has_ended() -> String {
    "a member has ended".into()
}

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Quorate => "Quorate",
            Self::Etcd => "etcd",
            Self::EtcdListener => "Quorate with etcd's client",
        })
    }
}
