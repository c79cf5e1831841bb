//! Services for tests: shell scripts that log their start and end, and detect a second running instance.

use std::{collections::BTreeMap, fs};

use quorate::v1::{
    self, ApplyServicesRequest, GetRecoveryRequest, InstanceState, Recovery, check, placement::Count, readiness,
    recovery_service_client::RecoveryServiceClient, service::Kind,
};
use rustix::process::Pid;
use tempfile::TempDir;
use tonic::{Status, transport::Channel};

use crate::{
    agent::Agent,
    process::{kill_with_variable, with_environment},
    wait::MAX_WAIT,
    wait::wait_for,
};

/// Flags with long timeouts, so that agents keep their view and quorum on a machine so busy that a lease of 0.4 s or a
/// silence limit of 1 s would expire. After a crash, a session of a few seconds may expire before quorum returns.
pub const LONG_TIMEOUTS: [&str; 4] = ["--heartbeat=200ms", "--detect-timeout=3s", "--lease=2s", "--leave-timeout=30s"];

/// A folder in which test services log what they do.
#[derive(Debug)]
pub struct ServiceFixture {
    folder: TempDir,
}

impl Default for ServiceFixture {
    fn default() -> Self {
        Self { folder: tempfile::tempdir().expect("a temporary folder") }
    }
}

impl ServiceFixture {
    /// Returns a service that runs until it is ended, with at most one instance at a time.
    #[must_use]
    pub fn single(&self, name: &str) -> v1::Service {
        let (lock, log) = (self.file(&format!("{name}.lock")), self.file("log"));
        // The process itself holds the lock, so the lock is free as soon as the process is gone.
        let script = format!(
            "exec 9>{lock}; flock -n 9 || echo TWICE {name} $QUORATE_NODE >> {log}
             echo start {name} $QUORATE_NODE $QUORATE_TOKEN >> {log}
             trap 'echo end {name} $QUORATE_NODE >> {log}; exit 0' TERM
             while :; do sleep 0.05; done"
        );
        self.script(name, &script)
    }

    /// A service that runs on every member.
    #[must_use]
    pub fn everywhere(&self, name: &str) -> v1::Service {
        let log = self.file("log");
        let script = format!("echo start {name} $QUORATE_NODE >> {log}; exec sleep 100000");
        let placement = v1::Placement { count: Some(Count::EveryMember(v1::EveryMember {})), ..<_>::default() };
        v1::Service { placement: Some(placement), ..self.script(name, &script) }
    }

    /// A single instance of this script.
    #[must_use]
    pub fn script(&self, name: &str, script: &str) -> v1::Service {
        let marker = self.marker();
        let program = v1::Program {
            command: ["/bin/sh", "-c", script].map(str::to_owned).into(),
            environment: [("QUORATE_TEST".to_owned(), marker)].into(),
            ..v1::Program::default()
        };
        v1::Service { name: name.to_owned(), kind: Some(Kind::Program(program)), ..v1::Service::default() }
    }

    /// Makes a service ready only once it has logged its start, which takes a while on a busy machine.
    #[must_use]
    pub fn ready_when_logged(&self, service: v1::Service) -> v1::Service {
        let grep = format!("grep -qE '^start {}( |$)' {}", service.name, self.file("log"));
        let command = ["/bin/sh", "-c", &grep].map(str::to_owned).into();
        let check = v1::Check { kind: Some(check::Kind::Command(v1::CommandCheck { command })), ..<_>::default() };
        let readiness = v1::Readiness { kind: Some(readiness::Kind::Check(check)), ..<_>::default() };
        v1::Service { readiness: Some(readiness), ..service }
    }

    /// A file beside the log.
    #[must_use]
    pub fn file(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    /// How many processes of services run on a node.
    #[must_use]
    pub fn processes_on(&self, node: &str) -> usize {
        let name = |pid: &Pid| fs::read_to_string(format!("/proc/{}/comm", pid.as_raw_nonzero())).unwrap_or_default();
        let variables = [self.variable(), format!("QUORATE_NODE={node}")];
        with_environment(&variables).filter(|pid| name(pid).trim() != "sleep").count()
    }

    /// Kills all processes that any of these services has started, as if their machines had lost power.
    pub fn kill(&self) {
        kill_with_variable(self.variable());
    }

    /// Returns the environment entry that all processes of these services have.
    fn variable(&self) -> String {
        format!("QUORATE_TEST={}", self.marker())
    }

    fn marker(&self) -> String {
        self.folder.path().display().to_string()
    }

    /// Returns the lines that the services have logged.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        fs::read_to_string(self.file("log")).unwrap_or_default().lines().map(str::to_owned).collect()
    }

    /// Waits until the services have logged `count` lines. A ready service may not have logged its start yet.
    pub async fn wait_for_lines(&self, count: usize) -> Vec<String> {
        wait_for("services to write down what they do", MAX_WAIT, async || match self.lines() {
            lines if lines.len() >= count => Ok(lines),
            lines => Err(format!("{} of {count} lines: {lines:?}", lines.len())),
        })
        .await
    }

    /// Clears the log.
    pub fn clear_log(&self) {
        fs::write(self.file("log"), "").expect("the log can be written");
    }

    /// Returns the number of running processes that these services have started.
    #[must_use]
    pub fn processes(&self) -> usize {
        with_environment(&[self.variable()]).count()
    }

    /// Waits until no process of these services is left.
    pub async fn wait_for_exit(&self) {
        let remaining = async || match self.processes() {
            0 => Ok(()),
            remaining => Err(format!("{remaining} processes are left")),
        };
        wait_for("no process of a service", MAX_WAIT, remaining).await;
    }
}

/// Kills leftover processes: services in maintenance outlive their agents.
impl Drop for ServiceFixture {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Makes a service require other services.
#[must_use]
pub fn requiring(service: v1::Service, requires: &[&str]) -> v1::Service {
    v1::Service { requires: requires.iter().map(|&name| name.to_owned()).collect(), ..service }
}

/// A span of time in milliseconds.
#[must_use]
pub fn millis(millis: u64) -> Option<prost_types::Duration> {
    prost_types::Duration::try_from(std::time::Duration::from_millis(millis)).ok()
}

/// The recovery service of an agent.
#[must_use]
pub fn recovery_client(agent: &Agent) -> RecoveryServiceClient<Channel> {
    RecoveryServiceClient::new(agent.channel())
}

/// Applies definitions, and removes all others.
pub async fn apply(agent: &Agent, services: Vec<v1::Service>) -> Result<v1::ApplyServicesResponse, Status> {
    let request = ApplyServicesRequest { services, prune: true, ..<_>::default() };
    Ok(recovery_client(agent).apply_services(request).await?.into_inner())
}

/// Sends a control action for a service.
pub async fn control(agent: &Agent, action: v1::control_service_request::Action) -> Result<(), Status> {
    let request = v1::ControlServiceRequest { action: Some(action) };
    recovery_client(agent).control_service(request).await.map(drop)
}

/// Returns the recovery status.
pub async fn recovery(agent: &Agent) -> Result<Recovery, Status> {
    let response = recovery_client(agent).get_recovery(GetRecoveryRequest {}).await?.into_inner();
    response.recovery.ok_or_else(|| Status::internal("no recovery"))
}

/// Returns the nodes with ready instances, by service.
#[must_use]
pub fn ready(recovery: &Recovery) -> BTreeMap<String, Vec<String>> {
    let mut ready: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for instance in recovery.instances.iter().filter(|instance| instance.state() == InstanceState::Ready) {
        ready.entry(instance.service.clone()).or_default().push(instance.node_name.clone());
    }
    ready
}

/// Returns the reason of the last failure by service and node, once each of `services` has failed on each of `nodes`.
///
/// # Errors
/// The pairs of service and node that have not failed yet.
pub fn failed_everywhere(
    recovery: &Recovery,
    services: &[&str],
    nodes: &[&str],
) -> Result<BTreeMap<(String, String), String>, String> {
    let failed = recovery.instances.iter().filter(|instance| instance.tries > 0 && !instance.reason.is_empty());
    let reasons: BTreeMap<_, _> = failed
        .map(|instance| ((instance.service.clone(), instance.node_name.clone()), instance.reason.clone()))
        .collect();
    let all = services.iter().flat_map(|service| nodes.iter().map(move |node| (*service, *node)));
    let missing: Vec<_> = all.filter(|(a, b)| !reasons.contains_key(&((*a).to_owned(), (*b).to_owned()))).collect();
    if missing.is_empty() { Ok(reasons) } else { Err(format!("not failed yet: {missing:?}")) }
}
