//! JSON output for services, their resource agents and their logs.

use quorate::v1;
use serde::Serialize;

use super::common::{Header, list, some_text};
use super::recovery::Instance;
use crate::definition::Definition;
use crate::standing::{self, Cause, Standing, Why};
use crate::words::{seconds, time, word};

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

impl From<&Standing<'_>> for ServiceRow {
    fn from(from: &Standing<'_>) -> Self {
        let description = from.defined.service.as_ref().and_then(|service| some_text(&service.description));
        Self {
            name: from.name().to_owned(),
            description,
            level: from.defined.level,
            version: from.defined.version,
            intent: word::<v1::ServiceIntent>(from.defined.intent),
            intent_reason: some_text(&from.defined.reason),
            state: from.state(),
            ready: from.ready,
            wanted: from.wanted,
            node_names: from.nodes().into_iter().map(str::to_owned).collect(),
        }
    }
}

/// A drained node, on which no service may run.
#[derive(Debug, Serialize)]
pub struct Drained {
    node_name: String,
    reason: String,
}

impl From<&v1::DrainedNode> for Drained {
    fn from(from: &v1::DrainedNode) -> Self {
        Self { node_name: from.node_name.clone(), reason: from.reason.clone() }
    }
}

/// `service list`.
#[derive(Debug, Serialize)]
pub struct Services {
    header: Option<Header>,
    revision: u64,
    services: Vec<ServiceRow>,
    drained: Vec<Drained>,
    maintenance: Vec<Maintained>,
}

/// Scope of a maintenance: a node, a service, or the cluster if it names neither.
#[derive(Debug, Serialize)]
pub struct Maintained {
    node_name: Option<String>,
    service: Option<String>,
    reason: String,
}

impl From<&v1::Maintenance> for Maintained {
    fn from(from: &v1::Maintenance) -> Self {
        let (node_name, service) = (some_text(&from.node_name), some_text(&from.service));
        Self { node_name, service, reason: from.reason.clone() }
    }
}

impl Services {
    pub fn new(all: &standing::Services) -> Self {
        let answer = &all.defined;
        Self {
            header: answer.header.as_ref().map(Header::from),
            revision: answer.revision,
            services: list(&all.standings()),
            drained: list(&answer.drained),
            maintenance: list(&answer.maintenance),
        }
    }
}

/// `service why`.
#[derive(Debug, Serialize)]
pub struct WhyAnswer {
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

impl WhyAnswer {
    pub fn new(
        header: Option<&v1::ResponseHeader>,
        standing: &Standing<'_>,
        why: &Why,
        printed: &[v1::OutputLine],
    ) -> Self {
        Self {
            header: header.map(Header::from),
            service: standing.name().to_owned(),
            runs: why.runs,
            ready: standing.ready,
            wanted: standing.wanted,
            reasons: why.causes.clone(),
            advice: why.advice.clone(),
            output: list(printed),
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
    fn from(answer: &v1::ListServiceAgentsResponse) -> Self {
        Self { header: answer.header.as_ref().map(Header::from), agents: list(&answer.agents) }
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
            time: line.time.as_ref().and_then(time),
            node_name: line.node_name.clone(),
            instance: line.instance,
            stream: word::<v1::OutputStream>(line.stream),
            text: line.text.clone(),
        }
    }
}

/// `service show`.
#[derive(Debug, Serialize)]
pub struct ServiceShown {
    header: Option<Header>,
    service: ServiceRow,
    /// The TOML table that defines the service.
    definition: Definition,
    instances: Vec<Instance>,
    reasons: Vec<Cause>,
    advice: Vec<String>,
}

impl ServiceShown {
    pub fn new(
        header: Option<&v1::ResponseHeader>,
        standing: &Standing<'_>,
        definition: Definition,
        why: &Why,
    ) -> Self {
        Self {
            header: header.map(Header::from),
            service: standing.into(),
            definition,
            instances: standing.instances.iter().copied().map(Instance::from).collect(),
            reasons: why.causes.clone(),
            advice: why.advice.clone(),
        }
    }
}
