//! JSON output for services, their resource agents and their logs.

use quorate::v1;

use super::common::{Header, list, non_empty};
use super::object::objects;
use super::recovery::Instance;
use super::roles::{Replica, replicas};
use crate::definition::Definition;
use crate::formatting::{enum_name, rfc3339, seconds};
use crate::service_status::{self, Cause, Diagnosis, ServiceStatus};

objects! {
    /// A service and its state.
    pub struct ServiceRow from(status: &ServiceStatus<'_>) {
        name: String = status.name().to_owned(),
        description: Option<String> =
            status.defined.service.as_ref().and_then(|service| non_empty(&service.description)),
        level: u32 = status.defined.level,
        version: u64 = status.defined.version,
        intent: String = enum_name::<v1::ServiceIntent>(status.defined.intent),
        intent_reason: Option<String> = non_empty(&status.defined.reason),
        state: &'static str = status.state(),
        ready: usize,
        wanted: usize,
        node_names: Vec<String> = status.nodes().into_iter().map(str::to_owned).collect(),
        promoted_nodes: Vec<String> = status.promoted_nodes().into_iter().map(str::to_owned).collect(),
        replicas: Vec<Replica> = status.role.as_ref().map(replicas).unwrap_or_default(),
    }

    /// A drained node, on which no service may run.
    pub struct DrainedNode from(node: &v1::DrainedNode) {
        node_name: String,
        reason: String,
    }

    /// `service list`.
    pub struct Services new(services: &service_status::Services) {
        header: Option<Header> = services.defined.header.as_ref().map(Header::from),
        revision: u64 = services.defined.revision,
        services: Vec<ServiceRow> = list(&services.statuses()),
        drained: Vec<DrainedNode> = list(&services.defined.drained),
        maintenance: Vec<MaintenanceScope> = list(&services.defined.maintenance),
    }

    /// Scope of a maintenance: a node, a service, or the cluster if it names neither.
    pub struct MaintenanceScope from(scope: &v1::Maintenance) {
        node_name: Option<String> = non_empty(&scope.node_name),
        service: Option<String> = non_empty(&scope.service),
        reason: String,
    }

    /// `service why`.
    pub struct DiagnosisOutput new(
        header: Option<&v1::ResponseHeader>,
        status: &ServiceStatus<'_>,
        diagnosis: &Diagnosis,
        output_lines: &[v1::OutputLine],
    ) {
        header: Option<Header> = header.map(Header::from),
        service: String = status.name().to_owned(),
        runs: bool = diagnosis.is_running,
        ready: usize = status.ready,
        wanted: usize = status.wanted,
        reasons: Vec<Cause> = diagnosis.causes.clone(),
        advice: Vec<String> = diagnosis.advice.clone(),
        /// The last lines of the service's output, if it does not run.
        output: Vec<OutputLine> = list(output_lines),
        promoted_nodes: Vec<String> = status.promoted_nodes().into_iter().map(str::to_owned).collect(),
        replicas: Vec<Replica> = status.role.as_ref().map(replicas).unwrap_or_default(),
    }

    /// `service agents`.
    pub struct ServiceAgents from(response: &v1::ListServiceAgentsResponse) {
        header: Option<Header> = response.header.as_ref().map(Header::from),
        agents: Vec<ServiceAgent> = list(&response.agents),
    }

    struct ServiceAgent from(agent: &v1::ServiceAgent) {
        name: String,
        summary: String,
        description: String,
        parameters: Vec<AgentParameter> = list(&agent.parameters),
        actions: Vec<AgentAction> = list(&agent.actions),
    }

    struct AgentParameter from(parameter: &v1::AgentParameter) {
        name: String,
        summary: String,
        description: String,
        r#type: String,
        default_value: String,
        required: bool,
    }

    struct AgentAction from(action: &v1::AgentAction) {
        name: String,
        timeout_seconds: Option<f64> = action.timeout.as_ref().and_then(seconds),
        interval_seconds: Option<f64> = action.interval.as_ref().and_then(seconds),
    }

    /// A line of `service logs`.
    pub struct OutputLine from(line: &v1::OutputLine) {
        time: Option<String> = line.time.as_ref().and_then(rfc3339),
        node_name: String,
        instance: u32,
        stream: String = enum_name::<v1::OutputStream>(line.stream),
        text: String,
    }

    /// `service show`.
    pub struct ServiceDetails new(
        header: Option<&v1::ResponseHeader>,
        status: &ServiceStatus<'_>,
        table: Definition,
        diagnosis: &Diagnosis,
    ) {
        header: Option<Header> = header.map(Header::from),
        service: ServiceRow = status.into(),
        /// The TOML table that defines the service.
        definition: Definition = table,
        instances: Vec<Instance> = status.instances.iter().copied().map(Instance::from).collect(),
        reasons: Vec<Cause> = diagnosis.causes.clone(),
        advice: Vec<String> = diagnosis.advice.clone(),
    }
}
