//! JSON output for services, their resource agents and their logs.

use quorate::v1;
use serde::Serialize;

use super::common::{Header, list, non_empty};
use super::recovery::Instance;
use crate::definition::Definition;
use crate::formatting::{enum_name, rfc3339, seconds};
use crate::service_status::{self, Cause, Diagnosis, ServiceStatus};

/// A service and its state.
#[derive(Debug, Serialize)]
pub struct ServiceRow {
    name: String,
    description: Option<String>,
    level: u32,
    version: u64,
    intent: String,
    intent_reason: Option<String>,
    state: &'static str,
    ready: usize,
    wanted: usize,
    node_names: Vec<String>,
}

impl From<&ServiceStatus<'_>> for ServiceRow {
    fn from(status: &ServiceStatus<'_>) -> Self {
        let description = status.defined.service.as_ref().and_then(|service| non_empty(&service.description));
        Self {
            name: status.name().to_owned(),
            description,
            level: status.defined.level,
            version: status.defined.version,
            intent: enum_name::<v1::ServiceIntent>(status.defined.intent),
            intent_reason: non_empty(&status.defined.reason),
            state: status.state(),
            ready: status.ready,
            wanted: status.wanted,
            node_names: status.nodes().into_iter().map(str::to_owned).collect(),
        }
    }
}

/// A drained node, on which no service may run.
#[derive(Debug, Serialize)]
pub struct DrainedNode {
    node_name: String,
    reason: String,
}

impl From<&v1::DrainedNode> for DrainedNode {
    fn from(node: &v1::DrainedNode) -> Self {
        Self { node_name: node.node_name.clone(), reason: node.reason.clone() }
    }
}

/// `service list`.
#[derive(Debug, Serialize)]
pub struct Services {
    header: Option<Header>,
    revision: u64,
    services: Vec<ServiceRow>,
    drained: Vec<DrainedNode>,
    maintenance: Vec<MaintenanceScope>,
}

/// Scope of a maintenance: a node, a service, or the cluster if it names neither.
#[derive(Debug, Serialize)]
pub struct MaintenanceScope {
    node_name: Option<String>,
    service: Option<String>,
    reason: String,
}

impl From<&v1::Maintenance> for MaintenanceScope {
    fn from(scope: &v1::Maintenance) -> Self {
        let (node_name, service) = (non_empty(&scope.node_name), non_empty(&scope.service));
        Self { node_name, service, reason: scope.reason.clone() }
    }
}

impl Services {
    pub fn new(services: &service_status::Services) -> Self {
        let response = &services.defined;
        Self {
            header: response.header.as_ref().map(Header::from),
            revision: response.revision,
            services: list(&services.statuses()),
            drained: list(&response.drained),
            maintenance: list(&response.maintenance),
        }
    }
}

/// `service why`.
#[derive(Debug, Serialize)]
pub struct DiagnosisOutput {
    header: Option<Header>,
    service: String,
    runs: bool,
    ready: usize,
    wanted: usize,
    reasons: Vec<Cause>,
    advice: Vec<String>,
    /// The last lines of the service's output, if it does not run.
    output: Vec<OutputLine>,
}

impl DiagnosisOutput {
    pub fn new(
        header: Option<&v1::ResponseHeader>,
        status: &ServiceStatus<'_>,
        diagnosis: &Diagnosis,
        output_lines: &[v1::OutputLine],
    ) -> Self {
        Self {
            header: header.map(Header::from),
            service: status.name().to_owned(),
            runs: diagnosis.is_running,
            ready: status.ready,
            wanted: status.wanted,
            reasons: diagnosis.causes.clone(),
            advice: diagnosis.advice.clone(),
            output: list(output_lines),
        }
    }
}

/// `service agents`.
#[derive(Debug, Serialize)]
pub struct ServiceAgents {
    header: Option<Header>,
    agents: Vec<ServiceAgent>,
}

#[derive(Debug, Serialize)]
struct ServiceAgent {
    name: String,
    summary: String,
    description: String,
    parameters: Vec<AgentParameter>,
    actions: Vec<AgentAction>,
}

#[derive(Debug, Serialize)]
struct AgentParameter {
    name: String,
    summary: String,
    description: String,
    r#type: String,
    default_value: String,
    required: bool,
}

#[derive(Debug, Serialize)]
struct AgentAction {
    name: String,
    timeout_seconds: Option<f64>,
    interval_seconds: Option<f64>,
}

impl From<&v1::ListServiceAgentsResponse> for ServiceAgents {
    fn from(response: &v1::ListServiceAgentsResponse) -> Self {
        Self { header: response.header.as_ref().map(Header::from), agents: list(&response.agents) }
    }
}

impl From<&v1::ServiceAgent> for ServiceAgent {
    fn from(agent: &v1::ServiceAgent) -> Self {
        Self {
            name: agent.name.clone(),
            summary: agent.summary.clone(),
            description: agent.description.clone(),
            parameters: list(&agent.parameters),
            actions: list(&agent.actions),
        }
    }
}

impl From<&v1::AgentParameter> for AgentParameter {
    fn from(parameter: &v1::AgentParameter) -> Self {
        let v1::AgentParameter { name, summary, description, r#type, default_value, required } = parameter.clone();
        Self { name, summary, description, r#type, default_value, required }
    }
}

impl From<&v1::AgentAction> for AgentAction {
    fn from(action: &v1::AgentAction) -> Self {
        Self {
            name: action.name.clone(),
            timeout_seconds: action.timeout.as_ref().and_then(seconds),
            interval_seconds: action.interval.as_ref().and_then(seconds),
        }
    }
}

/// A line of `service logs`.
#[derive(Debug, Serialize)]
pub struct OutputLine {
    time: Option<String>,
    node_name: String,
    instance: u32,
    stream: String,
    text: String,
}

impl From<&v1::OutputLine> for OutputLine {
    fn from(line: &v1::OutputLine) -> Self {
        Self {
            time: line.time.as_ref().and_then(rfc3339),
            node_name: line.node_name.clone(),
            instance: line.instance,
            stream: enum_name::<v1::OutputStream>(line.stream),
            text: line.text.clone(),
        }
    }
}

/// `service show`.
#[derive(Debug, Serialize)]
pub struct ServiceDetails {
    header: Option<Header>,
    service: ServiceRow,
    /// The TOML table that defines the service.
    definition: Definition,
    instances: Vec<Instance>,
    reasons: Vec<Cause>,
    advice: Vec<String>,
}

impl ServiceDetails {
    pub fn new(
        header: Option<&v1::ResponseHeader>,
        status: &ServiceStatus<'_>,
        definition: Definition,
        diagnosis: &Diagnosis,
    ) -> Self {
        Self {
            header: header.map(Header::from),
            service: status.into(),
            definition,
            instances: status.instances.iter().copied().map(Instance::from).collect(),
            reasons: diagnosis.causes.clone(),
            advice: diagnosis.advice.clone(),
        }
    }
}
