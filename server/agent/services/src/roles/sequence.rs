//! `quorated ocf VERB PLAN`: the sequences of actions that a resource agent with a promoted role expects.
//!
//! Such an agent starts only a stopped resource, and stops only an unpromoted one. It repairs a crashed one in the
//! notification that Pacemaker sends before a recovery: one whose lists name the same node for the end and for the start.

use std::{
    collections::BTreeMap, env, os::unix::process::CommandExt as _, path::Path, process::ExitCode, time::Duration,
};

use quorate_agent_definition::ocf_roles::SequencePlan;
use quorate_processes::{FOREIGN_PROCESSES_VARIABLE, PROMOTED_VARIABLE, kill_tree};
use tokio::{process::Command, time::timeout};

use super::{notification::NodeLists, postgres::Server};

/// The variable with the text that a resource agent prints before the reason of a failure.
const REASON_PREFIX_VARIABLE: &str = "OCF_EXIT_REASON_PREFIX";
const SUCCESS: u8 = 0;
const FAILURE: u8 = 1;
const NOT_RUNNING: u8 = 7;

/// The result of `monitor`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Status {
    Stopped,
    Unpromoted,
    Promoted,
    /// The resource has failed, or the resource agent cannot work here.
    Failed,
    FailedPromoted,
    /// `monitor` took too long.
    Unknown,
}

impl Status {
    const fn of(code: Option<u8>) -> Self {
        match code {
            Some(SUCCESS | 190) => Self::Unpromoted,
            Some(NOT_RUNNING) => Self::Stopped,
            Some(8 | 191) => Self::Promoted,
            Some(9) => Self::FailedPromoted,
            Some(_) => Self::Failed,
            None => Self::Unknown,
        }
    }
}

/// One instance of a resource agent.
struct Resource {
    plan: SequencePlan,
    /// The server of `pgsqlms`.
    server: Option<Server>,
    service: String,
    node: String,
}

/// Runs a sequence, and exits with the code of the action that decides it.
pub fn main() -> ExitCode {
    run()
        .unwrap_or_else(|reason| {
            eprintln!("ocf-exit-reason:{reason}");
            FAILURE
        })
        .into()
}

fn run() -> Result<u8, String> {
    let (verb, plan) = env::args().nth(2).zip(env::args().nth(3)).ok_or("expected `VERB PLAN`")?;
    let variable = |name: &str| env::var(name).map_err(|error| format!("{name}: {error}"));
    let plan: SequencePlan =
        serde_json::from_str(&plan).map_err(|error| format!("the plan cannot be read: {error}"))?;
    let server = Server::of(&plan.agent);
    let resource = Resource { plan, server, service: variable("QUORATE_SERVICE")?, node: variable("QUORATE_NODE")? };
    if let "promote" | "notify" = verb.as_str() {
        let error = resource.command(&verb).as_std_mut().exec();
        return Err(format!("{}: {error}", resource.plan.agent));
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| error.to_string())?.block_on(async {
        if let ("kill" | "release", Some(server)) = (verb.as_str(), &resource.server) {
            server.kill().await?;
        }
        match verb.as_str() {
            "start" => resource.start().await,
            "stop" | "kill" | "release" if resource.server.as_ref().is_some_and(Server::has_ended) => Ok(SUCCESS),
            "stop" => Ok(resource.stop().await),
            "kill" => Ok(resource.stop_after_kill().await),
            "demote" => Ok(resource.demote(true).await),
            "release" => Ok(resource.release().await),
            _ => Err(format!("{verb:?} is no sequence")),
        }
    })
}

impl Resource {
    /// Starts the resource unpromoted. One that runs already is stopped first: its processes could not be killed in time.
    async fn start(&self) -> Result<u8, String> {
        // The first reason counts for a failed start, so the actions before it must not print one.
        let without_reason = || BTreeMap::from([(REASON_PREFIX_VARIABLE.to_owned(), "before the start: ".to_owned())]);
        let status = Status::of(self.call("monitor", without_reason()).await);
        if matches!(status, Status::Unpromoted | Status::Promoted)
            && let code @ FAILURE.. = self.stop_running(status).await
        {
            return Ok(code);
        }
        if let Some(server) = &self.server {
            server.shut_down().await?;
        }
        if let [program, arguments @ ..] = self.plan.pre_start.as_slice() {
            match Command::new(program).args(arguments).status().await {
                Ok(exit) if exit.success() => {}
                Ok(exit) => return Err(format!("pre_start failed: {exit}")),
                Err(error) => return Err(format!("pre_start failed: {program}: {error}")),
            }
        }
        if status == Status::Failed {
            let me = || [self.node.as_str()].into();
            self.notify("stop", &NodeLists { active: me(), stop: me(), start: me(), ..NodeLists::default() }).await;
            self.call("stop", without_reason()).await;
        }
        let promoted = env::var(PROMOTED_VARIABLE).unwrap_or_default();
        let (promoted, start) = (promoted.split_whitespace().collect(), [self.node.as_str()].into());
        let lists = NodeLists { active: Clone::clone(&promoted), promoted, start, ..NodeLists::default() };
        Ok(match self.call("start", lists.variables(&self.service)).await.unwrap_or(FAILURE) {
            SUCCESS if self.monitor().await == Status::Promoted => self.demote(false).await,
            code => code,
        })
    }

    async fn stop(&self) -> u8 {
        let code = match self.call("stop", BTreeMap::new()).await.unwrap_or(FAILURE) {
            FAILURE.. if self.monitor().await == Status::Promoted => self.stop_running(Status::Promoted).await,
            code => code,
        };
        match &self.server {
            Some(server) if code != SUCCESS && server.shut_down().await.is_ok() && server.has_ended() => SUCCESS,
            _ => code,
        }
    }

    async fn stop_running(&self, status: Status) -> u8 {
        if status == Status::Promoted {
            self.demote(false).await;
        }
        self.call("stop", BTreeMap::new()).await.unwrap_or(FAILURE)
    }

    /// Stops a resource whose processes were killed. Some agents cannot stop what has crashed, and wait for ever.
    async fn stop_after_kill(&self) -> u8 {
        let limit = self.check_timeout("stop");
        match self.monitor_within(limit).await {
            Status::Unknown if !self.is_strict() => SUCCESS,
            Status::Failed | Status::FailedPromoted if !self.is_strict() => {
                self.call_within("stop", BTreeMap::new(), limit).await;
                SUCCESS
            }
            status => self.stop_running(status).await,
        }
    }

    /// Demotes the resource. With `has_role`, no other node can be promoted yet, so a crashed one may run once more.
    async fn demote(&self, has_role: bool) -> u8 {
        let me = || [self.node.as_str()].into();
        let mut lists = NodeLists { active: me(), promoted: me(), demote: me(), ..NodeLists::default() };
        loop {
            self.notify("demote", &lists).await;
            let code = self.call("demote", lists.variables(&self.service)).await.unwrap_or(FAILURE);
            match self.monitor().await {
                Status::Stopped => return SUCCESS,
                Status::Unpromoted if code == SUCCESS => return SUCCESS,
                Status::FailedPromoted if has_role && lists.promote.is_empty() => lists.promote = me(),
                _ => return code.max(FAILURE),
            }
        }
    }

    /// Confirms that a resource whose processes were killed is not promoted. Its role may lie outside of processes.
    async fn release(&self) -> u8 {
        match self.monitor_within(self.check_timeout("demote")).await {
            Status::Stopped | Status::Unpromoted => SUCCESS,
            Status::Failed | Status::FailedPromoted | Status::Unknown if !self.is_strict() => SUCCESS,
            _ if self.demote(false).await == SUCCESS => SUCCESS,
            // The instance must restart anyway, and a stopped resource is not promoted.
            _ => match (self.call("stop", BTreeMap::new()).await, self.monitor().await) {
                (Some(SUCCESS), Status::Stopped) => SUCCESS,
                _ => FAILURE,
            },
        }
    }

    /// Returns whether only the resource agent can say that the resource has ended: it is storage, requires fencing, or may
    /// have processes that the runner cannot kill.
    fn is_strict(&self) -> bool {
        self.plan.is_storage
            || env::var_os(FOREIGN_PROCESSES_VARIABLE).is_some()
            || env::var_os(quorate_systemd::FENCING_FILE).is_some_and(|path| Path::new(&path).exists())
    }

    /// Returns the time for an action that may hang after a kill. Its sequence has only the time of the action `whole`.
    fn check_timeout(&self, whole: &str) -> Duration {
        let limit = self.timeout("monitor");
        if self.is_strict() { limit } else { limit.min(self.timeout(whole) / 2) }
    }

    async fn monitor(&self) -> Status {
        self.monitor_within(self.timeout("monitor")).await
    }

    async fn monitor_within(&self, limit: Duration) -> Status {
        Status::of(self.call_within("monitor", BTreeMap::new(), limit).await)
    }

    /// Sends the notification before an operation on this node.
    async fn notify(&self, operation: &str, lists: &NodeLists<'_>) {
        self.call("notify", lists.notification(&self.service, "pre", operation)).await;
    }

    fn timeout(&self, action: &str) -> Duration {
        Duration::from_millis(self.plan.timeouts.get(action).copied().unwrap_or_default())
    }

    fn command(&self, action: &str) -> Command {
        let mut command = Command::new(&self.plan.agent);
        command.arg(action).env("OCF_RESKEY_CRM_meta_name", action).env("OCF_RESKEY_CRM_meta_interval", "0");
        command.env("OCF_RESKEY_CRM_meta_timeout", self.timeout(action).as_millis().to_string());
        // `pgsqlms` changes the user and keeps the environment. Without `HOME`, the server finds that user's `.pgpass`.
        if self.server.is_some() {
            command.env_remove("HOME");
        }
        command
    }

    /// Runs an action, and returns its exit code; none if it took too long.
    async fn call(&self, action: &str, variables: BTreeMap<String, String>) -> Option<u8> {
        self.call_within(action, variables, self.timeout(action)).await
    }

    async fn call_within(&self, action: &str, variables: BTreeMap<String, String>, limit: Duration) -> Option<u8> {
        let prefix = variables.get(REASON_PREFIX_VARIABLE).map_or("ocf-exit-reason:", String::as_str);
        let mut child = match self.command(action).envs(&variables).spawn() {
            Ok(child) => child,
            Err(error) => {
                eprintln!("ocf-exit-reason:{}: {error}", self.plan.agent);
                return u8::try_from(quorate_agent_definition::ocf::NOT_INSTALLED).ok();
            }
        };
        let Ok(exit) = timeout(limit, child.wait()).await else {
            eprintln!("{prefix}{action} took too long");
            child.id().and_then(|pid| i32::try_from(pid).ok()).into_iter().for_each(kill_tree);
            return None;
        };
        Some(exit.ok().and_then(|exit| u8::try_from(exit.code()?).ok()).unwrap_or(FAILURE))
    }
}
