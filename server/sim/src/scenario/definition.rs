//! The services of a scenario. Their defaults and implied keys are those of `server/agent/definition`.

use quorate_core::types::{
    Duration,
    resource::{Fingerprint, Resource},
    service::{
        Count, DEFAULT_GRACE, Failover, Fencing, InTransition, Placement, Promotion, Restart, RoleRules, Safeguards,
        Service, WithoutQuorum,
    },
};

use super::{Node, service_name};
use crate::world::Program;

/// The definition of a service. Most methods set the key of the same name.
#[derive(Clone, Debug)]
#[must_use]
pub struct Definition {
    service: Service,
    program: Program,
    role: Option<Box<Self>>,
}

/// Defines one instance of a command.
pub fn command(name: &str) -> Definition {
    let (second, pause) = (Duration::from_secs(1), Duration::from_millis(100));
    let placement = Placement {
        count: Count::Exactly(1),
        selector: Vec::new(),
        network: None,
        preferred: Vec::new(),
        only_preferred: false,
        spread: None,
        keep: true,
        with: None,
        apart: Vec::new(),
    };
    let service = Service {
        name: service_name(name),
        version: 0,
        revision: 0,
        task: false,
        after: Vec::new(),
        requires: Vec::new(),
        level: 0,
        ticket: None,
        site_needs: Vec::new(),
        placement,
        without_quorum: WithoutQuorum::Stop,
        grace: DEFAULT_GRACE,
        loss_timeout: second / 2,
        failover: Failover::Auto,
        safeguards: Safeguards::default(),
        resource: Resource::default(),
        in_transition: InTransition::Keep,
        start_timeout: second * 30,
        stop_timeout: second * 10,
        restart: Restart { tries: 3, window: second * 60, pause, pause_max: second * 10 },
        promotion: Promotion::None,
        body: <_>::default(),
    };
    Definition { service, program: Program { name: name.to_owned(), ..Program::default() }, role: None }
}

/// Defines one instance of a resource agent. All nodes probe for its resource before it starts.
pub fn resource(name: &str) -> Definition {
    command(name).start_timeout(300).stop_timeout(300).set(|service| {
        service.safeguards = Safeguards { is_resource: true, probe: true, ..Safeguards::default() };
    })
}

/// Defines three replicas with a score command, and their role `NAME:promoted`. A scenario can have one database.
pub fn database(name: &str) -> Definition {
    let role = command(&format!("{name}:promoted")).with(name).requires(name).stop_timeout(30);
    let role = role.set(|service| service.promotion = Promotion::Role(RoleRules::new(1, true)));
    Definition { role: Some(role.into()), ..command(name).instances(3) }
}

/// Makes a group: each member runs with the one before it, and requires that one.
pub fn group<const N: usize>(members: [Definition; N]) -> [Definition; N] {
    let mut earlier: Option<String> = None;
    members.map(|member| match earlier.replace(member.service.name.to_string()) {
        Some(earlier) => member.follows(&earlier),
        None => member,
    })
}

impl Definition {
    /// Sets any field for which there is no method.
    pub fn set(mut self, change: impl FnOnce(&mut Service)) -> Self {
        change(&mut self.service);
        self
    }

    /// Prefers these nodes, in this order.
    pub fn on(self, nodes: &[Node]) -> Self {
        self.set(|service| service.placement.preferred = nodes.iter().map(|node| node.name()).collect())
    }

    /// Allows only these nodes, and prefers them in this order.
    pub fn only_on(self, nodes: &[Node]) -> Self {
        self.on(nodes).set(|service| service.placement.only_preferred = true)
    }

    /// Runs this many instances.
    pub fn instances(self, count: u32) -> Self {
        self.set(|service| service.placement.count = Count::Exactly(count))
    }

    /// Runs an instance on each node.
    pub fn every_member(self) -> Self {
        self.without_probe().set(|service| service.placement.count = Count::Every)
    }

    /// Returns to a node that it prefers.
    pub fn failback(self) -> Self {
        self.set(|service| service.placement.keep = false)
    }

    /// Runs on a node of another service. That implies `requires` for a role.
    pub fn with(self, other: &str) -> Self {
        let other = service_name(other);
        self.set(|service| {
            service.requires.extend(other.is_role().then(|| other.clone()));
            service.placement.with = Some(other);
        })
    }

    /// Runs on no node of another service. That implies `after` for a role.
    pub fn apart(self, other: &str) -> Self {
        let other = service_name(other);
        self.set(|service| {
            service.after.extend(other.is_role().then(|| other.clone()));
            service.placement.apart.push(other);
        })
    }

    /// Runs only while another service is ready.
    pub fn requires(self, other: &str) -> Self {
        self.set(|service| service.requires.push(service_name(other)))
    }

    /// Joins the group of another service, as its next member.
    pub fn follows(self, other: &str) -> Self {
        self.with(other).requires(other)
    }

    /// Starts after another service.
    pub fn after(self, other: &str) -> Self {
        self.set(|service| service.after.push(service_name(other)))
    }

    /// Starts after everything on lower levels.
    pub fn level(self, level: u32) -> Self {
        self.set(|service| service.level = level)
    }

    /// Requires fencing.
    pub fn fenced(self) -> Self {
        self.set(|service| service.safeguards.fencing = Fencing::Required)
    }

    /// Requires fencing, also of a member on which it fails to stop.
    pub fn fence_on_stop_failure(self) -> Self {
        self.fenced().set(|service| service.safeguards.fence_on_stop_failure = true)
    }

    /// Fails over only when an operator says so.
    pub fn manual_failover(self) -> Self {
        self.set(|service| service.failover = Failover::Manual)
    }

    /// Starts without a probe.
    pub fn without_probe(self) -> Self {
        self.set(|service| service.safeguards.probe = false)
    }

    /// Runs on for this long without quorum.
    pub fn grace(self, seconds: u64) -> Self {
        self.set(|service| service.grace = Duration::from_secs(seconds))
    }

    /// Has this long to become ready.
    pub fn start_timeout(self, seconds: u64) -> Self {
        self.set(|service| service.start_timeout = Duration::from_secs(seconds))
    }

    /// Has this long to stop.
    pub fn stop_timeout(self, seconds: u64) -> Self {
        self.set(|service| service.stop_timeout = Duration::from_secs(seconds))
    }

    /// Runs another program, or controls another resource, than the one with the name of the service.
    pub fn program(mut self, name: &str) -> Self {
        name.clone_into(&mut self.program.name);
        self
    }

    /// Needs this long to become ready.
    pub fn starts_in(mut self, seconds: u64) -> Self {
        self.program.start_time = Duration::from_secs(seconds);
        self
    }

    /// Needs this long to stop.
    pub fn stops_in(mut self, seconds: u64) -> Self {
        self.program.stop_time = Duration::from_secs(seconds);
        self
    }

    /// Passes its first health check this long after it is ready.
    pub fn healthy_in(mut self, seconds: u64) -> Self {
        self.program.health_delay = Duration::from_secs(seconds);
        self
    }

    /// Changes the role of a [`database`]. Its start is the promotion, and its stop the demotion.
    pub fn role(mut self, change: impl FnOnce(Self) -> Self) -> Self {
        self.role = Some(change(*self.role.expect("only a database has a role")).into());
        self
    }

    /// Prefers these nodes for the role of a [`database`].
    pub fn promoted_on(self, nodes: &[Node]) -> Self {
        self.role(|role| role.on(nodes))
    }

    /// Promotes a replica of a [`database`] only if this many are ready.
    pub fn min_ready(self, count: u32) -> Self {
        self.role(|role| role.set(|service| service.promotion = Promotion::Role(RoleRules::new(count, true))))
    }

    pub(super) fn build(self) -> Service {
        let Self { mut service, program, role } = self;
        service.body = program.body();
        let fingerprint = Fingerprint::of([String::from_utf8_lossy(&service.body)]);
        let probe_target = (service.safeguards.is_resource && !service.is_storage()).then_some(fingerprint);
        service.resource = Resource { fingerprint, storage: Vec::new(), probe_target };
        if let Some(role) = role {
            let Service { grace, loss_timeout, failover, restart, .. } = service;
            service.promotion =
                Promotion::Replicas(Service { grace, loss_timeout, failover, restart, ..role.build() }.into());
        }
        service
    }
}
