//! The plan of an upgrade, computed from the responses of agents. It is also the JSON output of `quorate upgrade`.

mod notices;

use std::collections::BTreeSet;

use quorate::v1;
use serde::Serialize;

use crate::args::UpgradeArgs;
use crate::service_status::{first_in_group, is_role, requirements, without_role};

/// The plan of an upgrade.
#[derive(Debug, Serialize)]
pub struct Plan {
    /// All members. The members that restart come first, in restart order.
    pub nodes: Vec<UpgradeStep>,
    pub features: Vec<Feature>,
    /// Reasons why the upgrade cannot run; empty if it can.
    pub obstacles: Vec<String>,
    /// Changes for services, while an agent has the release from before them.
    pub notices: Vec<notices::Notice>,
}

/// The planned action for one member.
#[derive(Debug, Serialize)]
pub struct UpgradeStep {
    pub node_name: String,
    pub role: Role,
    pub version: Option<String>,
    pub installed_version: Option<String>,
    pub restarts: bool,
    /// Services that run on while the agent restarts.
    pub kept_services: BTreeSet<String>,
    /// Services that move to another node, since maintenance does not cover services with a ticket.
    pub moved_services: BTreeSet<String>,
    /// Services that run nowhere in this cluster until the agent is back.
    pub stopped_services: BTreeSet<String>,
    #[serde(skip)]
    pub boot_id: String,
}

/// The quorum role of a member, in restart order. The leader restarts last, so leadership changes only once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    NonVoter,
    Voter,
    Leader,
}

/// A feature, and whether the cluster can use it.
#[derive(Debug, Serialize)]
pub struct Feature {
    pub name: String,
    pub in_use: bool,
    pub lacking_nodes: Vec<String>,
}

/// The responses from which a plan is made.
pub struct PlanInputs<'a> {
    pub programs: v1::GetUpgradeResponse,
    pub voters: &'a [v1::Voter],
    pub defined: &'a [v1::DefinedService],
    pub instances: &'a [v1::ServiceInstance],
}

impl Plan {
    pub fn new(inputs: PlanInputs<'_>, args: &UpgradeArgs) -> Self {
        let programs = &inputs.programs.programs;
        let is_chosen = |program: &v1::NodeProgram| args.nodes.is_empty() || args.nodes.contains(&program.node_name);
        let unknown = args.nodes.iter().filter(|name| programs.iter().all(|program| program.node_name != **name));
        let mut obstacles: Vec<_> = unknown.map(|name| format!("{name} is not a member")).collect();
        let failing = programs.iter().filter(|program| is_chosen(program) && !program.problem.is_empty());
        obstacles.extend(failing.map(|program| format!("{} cannot restart: {}", program.node_name, program.problem)));
        obstacles.extend(programs.iter().filter(|program| is_chosen(program)).filter_map(skipped_release));
        let step = |program| inputs.step(program, is_chosen(program) && (args.all || program.replaced));
        let mut nodes: Vec<UpgradeStep> = programs.iter().map(step).collect();
        nodes.sort_by_key(|step| (!step.restarts, step.restarts.then_some(step.role)));
        let services = Vec::from_iter(inputs.defined.iter().filter_map(|defined| defined.service.as_ref()));
        let has_lax_agent = programs.iter().any(|program| is_lax(&program.version));
        let notices = if has_lax_agent { notices::find(&services) } else { Vec::new() };
        let feature = |v1::ClusterFeature { name, in_use, lacking_nodes }| Feature { name, in_use, lacking_nodes };
        Self { nodes, features: inputs.programs.features.into_iter().map(feature).collect(), obstacles, notices }
    }

    /// The members that restart, in their order.
    pub fn restarts(&self) -> impl Iterator<Item = &UpgradeStep> {
        self.nodes.iter().filter(|step| step.restarts)
    }
}

/// Returns the obstacle of a member whose installed program is more than one release ahead. Its peers could not work with it.
fn skipped_release(program: &v1::NodeProgram) -> Option<String> {
    let release = |version: &str| {
        let mut numbers = version.split('.').map(str::parse::<u32>);
        Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
    };
    let v1::NodeProgram { node_name, version, installed_version, .. } = program;
    let ((major, minor), installed) = (release(version)?, release(installed_version)?);
    let next = minor.saturating_add(1);
    (installed.0 == major && installed.1 > next).then(|| {
        format!(
            "{node_name} cannot go from {version} to {installed_version}: upgrade all nodes to {major}.{next}.0 first"
        )
    })
}

/// Whether a release is the last one before the safe defaults.
fn is_lax(version: &str) -> bool {
    version.starts_with("0.4.")
}

impl UpgradeStep {
    /// Whether the agent goes from a release that lets callers without rights in to one that does not.
    pub fn begins_to_enforce(&self) -> bool {
        let is_lax = |version: &Option<String>| version.as_deref().is_some_and(is_lax);
        // An installed program that refuses the configuration names no version.
        self.restarts && is_lax(&self.version) && !is_lax(&self.installed_version)
    }

    /// Records services that stop during this restart, and all their dependents. `running` lists the running services.
    pub fn stop(&mut self, services: &BTreeSet<String>, running: &[v1::Service]) {
        let mut pending = Vec::from_iter(services.iter().cloned());
        while let Some(name) = pending.pop() {
            if self.stopped_services.insert(name.clone()) {
                pending.extend(
                    running
                        .iter()
                        .filter(|service| requirements(service).any(|required| without_role(required) == name))
                        .map(|service| service.name.clone()),
                );
            }
        }
        self.moved_services = &self.moved_services - &self.stopped_services;
        self.kept_services = &self.kept_services - &self.stopped_services;
    }

    /// Returns the services that cannot move, because `with` ties them to a service that is kept on the node.
    pub fn tied_services(&self, running: &[v1::Service]) -> BTreeSet<String> {
        let first = first_in_group(running);
        let staying: BTreeSet<_> = self.kept_services.iter().map(|name| first(name)).collect();
        self.moved_services.iter().filter(|name| staying.contains(&first(name))).cloned().collect()
    }
}

impl PlanInputs<'_> {
    /// Returns the services that run in the cluster.
    pub fn running(&self) -> Vec<v1::Service> {
        let services = self.defined.iter().filter_map(|defined| defined.service.as_ref());
        let is_running = |service: &&v1::Service| {
            self.instances.iter().any(|instance| instance.wanted && instance.service == service.name)
        };
        services.filter(is_running).cloned().collect()
    }

    /// Returns the running services with a ticket. They stop without quorum, also in maintenance.
    pub fn running_with_ticket(&self) -> BTreeSet<String> {
        self.running().into_iter().filter(|service| !service.ticket.is_empty()).map(|service| service.name).collect()
    }

    fn step(&self, program: &v1::NodeProgram, restarts: bool) -> UpgradeStep {
        let voter = self.voters.iter().find(|voter| voter.node_name == program.node_name);
        let with_ticket = self.running_with_ticket();
        let runs_here = |instance: &&v1::ServiceInstance| {
            restarts && instance.node_name == program.node_name && instance.state() == v1::InstanceState::Ready
        };
        // A role shares the fate of its service.
        let instances = self.instances.iter().filter(runs_here).filter(|instance| !is_role(&instance.service));
        let services = instances.map(|instance| instance.service.clone());
        let (moved_services, kept_services) = services.partition(|name| with_ticket.contains(name));
        let non_empty = |text: &String| (!text.is_empty()).then(|| text.clone());
        UpgradeStep {
            node_name: program.node_name.clone(),
            role: voter.map_or(Role::NonVoter, |voter| if voter.leader { Role::Leader } else { Role::Voter }),
            version: non_empty(&program.version),
            installed_version: non_empty(&program.installed_version),
            restarts,
            kept_services,
            moved_services,
            stopped_services: BTreeSet::new(),
            boot_id: program.boot_id.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_tied_to_remaining_service_stops_with_dependents() {
        let service = |name: &str, with: &str, requires: &[&str]| v1::Service {
            name: name.to_owned(),
            placement: Some(v1::Placement { with: with.to_owned(), ..<_>::default() }),
            requires: requires.iter().map(ToString::to_string).collect(),
            ..<_>::default()
        };
        let running = [("store", "", &[][..]), ("db", "store", &[]), ("free", "", &[]), ("web", "", &["db:promoted"])];
        let running = running.map(|(name, with, requires)| service(name, with, requires));
        let inputs = PlanInputs { programs: <_>::default(), voters: &[], defined: &[], instances: &[] };
        let mut step = inputs.step(&v1::NodeProgram::default(), true);
        (step.kept_services, step.moved_services) = (["store".into()].into(), ["db".into(), "free".into()].into());
        step.stop(&step.tied_services(&running), &running);
        assert_eq!(Vec::from_iter(step.stopped_services), ["db", "web"]);
        assert_eq!(Vec::from_iter(step.moved_services), ["free"]);
    }

    #[test]
    fn plan_skips_no_release() {
        let obstacle = |version: &str| {
            let (node_name, installed_version) = ("n1".into(), "0.5.0".into());
            skipped_release(&v1::NodeProgram {
                node_name,
                version: version.into(),
                installed_version,
                ..<_>::default()
            })
        };
        let advice = "n1 cannot go from 0.3.0 to 0.5.0: upgrade all nodes to 0.4.0 first";
        assert_eq!(obstacle("0.3.0").as_deref(), Some(advice));
        assert_eq!(["0.4.1", "0.5.0", "0.6.0", ""].map(obstacle), [None, None, None, None]);
    }
}
