//! Arguments of the commands for services and their recovery.

use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::{Args, Subcommand};
use quorate::v1::ServiceInstance;

use super::roles::{SWITCHOVER_EXAMPLES, SwitchoverArgs};
use crate::service_status::without_role;

pub const SERVICE_EXAMPLES: &str = "\
Examples:
  quorate service apply services.toml
  quorate service list
  quorate service why web
  quorate service move web/1 n3 --wait";

const APPLY_EXAMPLES: &str = "\
A file has a table for each service. Keys are the fields of the message Service of the API; times
are texts as in \"500ms\" or \"10s\".

  [services.web]
  command = [\"/usr/bin/web\", \"--port\", \"80\"]   # or systemd = \"a.service\", or ocf = { agent = .. }
  environment = { MODE = \"fast\" }               # user, group, folder; task = true: it ends by itself
  requires = [\"db\"]                             # after, level
  placement = { instances = 2, spread = \"rack\" } # every_member, selector, preferred, with, apart,
                                                # network, failback
  promoted = { count = 1 }                      # others name the role \"web:promoted\"; preferred,
                                                # min_ready, promote, demote, score, follow,
                                                # is_promoted, interval, pre_start, max_lag,
                                                # promote_timeout, demote_timeout
                                                # replication: \"synchronous\", or \"asynchronous\"
                                                # if a failover may lose the last writes
  resource_name = \"p_web\"                       # OCF_RESOURCE_INSTANCE of a resource agent
  pacemaker_commands = true                     # crm_attribute and others, for resource agents
  without_quorum = \"stop\"                       # freeze, carry-on; grace, loss_timeout
  failover = \"auto\"                             # manual
  fencing = \"required\"                          # none; fence_on_stop_failure, probe
  in_transition = \"keep\"                        # signal, restart; transition_signal
  readiness = { tcp = \"127.0.0.1:80\" }          # \"notify\", http, grpc, command; timeout, interval
  health = { http = \"http://127.0.0.1/healthz\" } # { watchdog = \"5s\" }; timeout, interval, failures
  restart = { tries = 3, window = \"1m\" }        # pause, pause_max
  log = { bytes = \"1MiB\", files = 2 }           # start_timeout, stop_timeout, stop_signal,
                                                # stop_main_only, outlive_agent, description
  secrets = { PASSWORD = \"/etc/web/password\" }  # read on the node at each start
  accept_risks = [\"lost-writes\"]                # several-primaries, runs-twice, missing-storage,
                                                # falling-tokens, node-reset, unknown-parameters

  [groups]
  shop = [\"disk\", \"db\", \"web\"]                  # on one node, and started in this order

Shows what would change and what would run where, asks for confirmation, and then applies exactly
that plan. If the services were changed in the meantime, nothing is done. Services that the files
do not name stay as they are, unless --prune is given. With --wait, exits with 10 when not all
applied services run in the end.

A definition that can do harm is refused, until accept_risks names that harm. Resource agents, units
and promoted roles fail over only after a proof that their node is off, unless fencing is \"none\".
The plan says what each failover will wait for.

Examples:
  quorate service apply services.toml
  quorate service apply services/ --prune --yes --wait=1m
  quorate service apply web.toml db.toml --dry-run -o json | jq .changes
  quorate service show web --toml | quorate service apply - --yes";

const WHY_EXAMPLES: &str = "\
Exits with 0 when all instances of the service are ready, and with 10 when not.

Examples:
  quorate service why web
  quorate service why web -o json | jq -r '.reasons[].text'";

pub const RECOVERY_EXAMPLES: &str = "\
With --watch, the status is refreshed in place on a terminal; otherwise each change is one line, or
one JSON document with -o json. With --wait, the status is shown once everything is recovered.

Examples:
  quorate recovery
  quorate recovery --watch
  quorate recovery --wait=30s && echo recovered
  quorate recovery what-if --fail n1 --drain n2
  quorate recovery -o json | jq .recovery.stage";

pub const LOGS_EXAMPLES: &str = "\
Each line has the time by the clock of its node, the node, and the instance. The command works
without quorum. The output of a systemd unit comes from the journal.

Examples:
  quorate service logs web
  quorate service logs web -f -n 20
  quorate service logs web/1 --node n2 -o json | jq -r .text";

const AGENTS_EXAMPLES: &str = "\
Lists the agents on the answering node. To ask another node, give its --endpoint.

Examples:
  quorate service agents
  quorate service agents heartbeat:IPaddr2
  quorate service agents heartbeat:IPaddr2 -o json | jq -r '.agents[].parameters[].name'";

pub const DRAIN_EXAMPLES: &str = "\
The services of the node move to other nodes, and none starts there until `quorate undrain`. The
agent keeps running. To see the effect first, run `quorate recovery what-if --drain NODE`.

Examples:
  quorate drain n2 --reason 'new disk' --wait
  quorate drain n2 --reason 'kernel update' --wait=5m && ssh n2 reboot";

pub const SHUTDOWN_EXAMPLES: &str = "\
Returns when all services have stopped and no endpoint answers, or with 10 when a service fails to stop.
The agents exit with code 6, and the machines stay on. The services run again when enough agents have started.

Examples:
  quorate shutdown
  quorate shutdown --yes && echo 'the machines can be switched off'";

const RESTART_EXAMPLES: &str = "\
The instances of a service restart one after the other, until one does not become ready.

Examples:
  quorate service restart web --wait=1m
  quorate service restart web/1
  quorate service restart metrics --node n2";

pub const MAINTENANCE_EXAMPLES: &str = "\
Without --node and --service, maintenance applies to the whole cluster. You can upgrade or restart
agents in the meantime: services keep running. When maintenance ends, services that have stopped
are started again. A service that may still run on an absent node starts nowhere else until that
node is back, or until you run `confirm-stopped`.

Examples:
  quorate maintenance on --reason 'agents are upgraded'
  quorate maintenance on --node n2 --reason 'new disk'
  quorate maintenance off --node n2 --wait";

/// The subcommands of `quorate service`.
#[derive(Debug, Subcommand)]
pub enum ServiceAction {
    /// Define services from TOML files: shows the plan, asks, and applies all of it or nothing
    #[command(after_help = APPLY_EXAMPLES)]
    Apply(ApplyArgs),
    /// List services with their state and nodes
    #[command(
        after_help = "Examples:\n  quorate service list\n  quorate service list -o json | jq '.services[].state'"
    )]
    List,
    /// Show a service: its definition, its instances, and why it does not run if it does not
    #[command(after_help = "Examples:\n  quorate service show web\n  quorate service show web --toml > web.toml")]
    Show(ShowArgs),
    /// Explain why a service does not run, and what would help
    #[command(after_help = WHY_EXAMPLES)]
    Why {
        /// Name of the service
        name: String,
    },
    /// Show the output of a service from all nodes
    #[command(after_help = LOGS_EXAMPLES)]
    Logs(LogsArgs),
    /// List the resource agents (OCF) that are installed, or describe one with its parameters
    #[command(after_help = AGENTS_EXAMPLES)]
    Agents {
        /// Which agent to describe, as in heartbeat:IPaddr2
        #[arg(value_name = "PROVIDER:TYPE", default_value = "", hide_default_value = true)]
        name: String,
    },
    /// Start services that were stopped
    #[command(after_help = "Examples:\n  quorate service start web\n  quorate service start web --wait")]
    Start(ServiceNamesArgs),
    /// Stop services until they are started again
    #[command(after_help = "Examples:\n  quorate service stop web\n  quorate service stop web db --wait")]
    Stop(ServiceNamesArgs),
    /// Restart services, or single instances such as web/1, and forget their failures
    #[command(after_help = RESTART_EXAMPLES)]
    Restart {
        /// The services.
        #[command(flatten)]
        args: ServiceNamesArgs,
        /// Restart only the instance on this node
        #[arg(long)]
        node: Option<String>,
    },
    /// Return a service to its previous definition; instances that still have it keep running
    #[command(after_help = "A second rollback undoes the first.\n\nExamples:\n  quorate service rollback web --wait")]
    Rollback(ServiceNamesArgs),
    /// Allow disabled services to run again
    #[command(after_help = "Examples:\n  quorate service enable web")]
    Enable(ServiceNamesArgs),
    /// Keep a service from running until it is enabled
    #[command(after_help = "Examples:\n  quorate service disable web --reason 'eats all memory'")]
    Disable(DisableArgs),
    /// Move an instance to another node, where it stays
    #[command(after_help = "Examples:\n  quorate service move db n2\n  quorate service move web/1 n3 --wait")]
    Move(MoveArgs),
    /// Move the promoted role of a service to another instance
    #[command(after_help = SWITCHOVER_EXAMPLES)]
    Switchover(SwitchoverArgs),
    /// Remove services: shows the plan, asks, and stops them
    #[command(after_help = "Examples:\n  quorate service remove web\n  quorate service remove web db --yes")]
    Remove(RemoveArgs),
}

/// Whether to wait until all is recovered.
#[derive(Debug, Clone, Copy, Default, Args)]
pub struct RecoveryWaitArgs {
    /// Wait until recovery is complete; with a value, for at most that time, as in --wait=30s
    #[arg(long, value_name = "DURATION", num_args = 0..=1, require_equals = true, value_parser = humantime::parse_duration)]
    pub wait: Option<Option<Duration>>,
}

/// Flags of `service apply`.
#[derive(Debug, Args)]
pub struct ApplyArgs {
    /// TOML files, folders with *.toml, or - for standard input; taken together
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// Remove all services that these files do not define
    #[arg(long)]
    pub prune: bool,
    /// Only show the plan
    #[arg(long, conflicts_with_all = ["yes", "wait"])]
    pub dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Whether to wait.
    #[command(flatten)]
    pub follow: RecoveryWaitArgs,
}

/// Flags of `service show`.
#[derive(Debug, Args)]
pub struct ShowArgs {
    /// Name of the service
    pub name: String,
    /// Print only the definition, always as TOML for `service apply`
    #[arg(long)]
    pub toml: bool,
}

/// Flags of `service logs`.
#[derive(Debug, Args)]
pub struct LogsArgs {
    /// Which service, or which of its instances, counted from 0
    #[arg(value_name = "NAME[/INSTANCE]")]
    pub instance: InstanceName,
    /// Number of lines to show
    #[arg(short = 'n', long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(..=10_000))]
    pub lines: u32,
    /// Keep printing new output until Ctrl-C
    #[arg(short, long)]
    pub follow: bool,
    /// Only output from this node
    #[arg(long, value_name = "NODE", default_value = "", hide_default_value = true)]
    pub node: String,
}

/// Flags of what is done to services by name.
#[derive(Debug, Args)]
pub struct ServiceNamesArgs {
    /// Names of the services
    #[arg(required = true, value_name = "NAME")]
    pub names: Vec<String>,
    /// Whether to wait.
    #[command(flatten)]
    pub follow: RecoveryWaitArgs,
}

/// Flags of `service disable`.
#[derive(Debug, Args)]
pub struct DisableArgs {
    /// Name of the service
    pub name: String,
    /// Reason, shown to other operators: at most 256 bytes
    #[arg(long, value_name = "TEXT")]
    pub reason: String,
    /// Whether to wait.
    #[command(flatten)]
    pub follow: RecoveryWaitArgs,
}

/// Flags of `service move`.
#[derive(Debug, Args)]
pub struct MoveArgs {
    /// Which instance, counted from 0; the number may be left out when there is only one
    #[arg(value_name = "NAME[/INSTANCE]")]
    pub instance: InstanceName,
    /// Name of the node
    pub node: String,
    /// Whether to wait.
    #[command(flatten)]
    pub follow: RecoveryWaitArgs,
}

/// An instance of a service, as in "web/1".
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InstanceName {
    /// The service.
    pub service: String,
    /// Index of the instance, if it was given.
    pub index: Option<u32>,
}

impl FromStr for InstanceName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let Some((service, index)) = text.split_once('/') else {
            return Ok(Self { service: text.to_owned(), index: None });
        };
        let index = index.parse().map_err(|_| format!("{index:?} is not an instance number, as in {service}/1"))?;
        Ok(Self { service: service.to_owned(), index: Some(index) })
    }
}

/// Flags of `service remove`.
#[derive(Debug, Args)]
pub struct RemoveArgs {
    /// Names of the services
    #[arg(required = true, value_name = "NAME")]
    pub names: Vec<String>,
    /// Only show the plan
    #[arg(long, conflicts_with_all = ["yes", "wait"])]
    pub dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Whether to wait.
    #[command(flatten)]
    pub follow: RecoveryWaitArgs,
}

/// Flags of `recovery`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct RecoveryArgs {
    /// Shows how it stands when nothing else is asked for.
    #[command(subcommand)]
    pub question: Option<RecoveryAction>,
    /// Show the status after each change, until Ctrl-C
    #[arg(short, long, conflicts_with = "wait")]
    pub watch: bool,
    /// Whether to wait.
    #[command(flatten)]
    pub follow: RecoveryWaitArgs,
}

/// A question about recovery.
#[derive(Debug, Subcommand)]
pub enum RecoveryAction {
    /// Predict which services would move or stop if nodes failed or were drained; changes nothing
    #[command(
        after_help = "Examples:\n  quorate recovery what-if --fail n1\n  quorate recovery what-if --fail n1,n2 --drain n3 -o json | jq .shifts"
    )]
    WhatIf(WhatIfArgs),
}

/// Flags of `recovery what-if`.
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("what").required(true).multiple(true)))]
pub struct WhatIfArgs {
    /// Nodes that fail; may be repeated or a comma-separated list
    #[arg(long, value_name = "NODE", value_delimiter = ',', group = "what")]
    pub fail: Vec<String>,
    /// Nodes that are drained; may be repeated or a comma-separated list
    #[arg(long, value_name = "NODE", value_delimiter = ',', group = "what")]
    pub drain: Vec<String>,
}

/// Flags of `drain`.
#[derive(Debug, Args)]
pub struct DrainArgs {
    /// Name of the node
    pub node: String,
    /// Reason, shown to other operators: at most 256 bytes
    #[arg(long, value_name = "TEXT")]
    pub reason: String,
    /// Whether to wait.
    #[command(flatten)]
    pub follow: RecoveryWaitArgs,
}

/// The subcommands of `quorate maintenance`.
#[derive(Debug, Subcommand)]
pub enum MaintenanceAction {
    /// Start maintenance
    On {
        /// The scope of the maintenance.
        #[command(flatten)]
        scope: ScopeArgs,
        /// Reason, shown to other operators: at most 256 bytes
        #[arg(long, value_name = "TEXT")]
        reason: String,
    },
    /// End maintenance
    Off {
        /// The scope of the maintenance.
        #[command(flatten)]
        scope: ScopeArgs,
        /// Whether to wait.
        #[command(flatten)]
        follow: RecoveryWaitArgs,
        /// Do not ask before a command with fencing starts, which may run already if you have started it by hand
        #[arg(short, long)]
        yes: bool,
    },
    /// Confirm that nothing runs on an absent node any more: its services start elsewhere, and run twice if that is wrong
    ConfirmStopped {
        /// Name of the node
        node: String,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// The scope of a maintenance.
#[derive(Debug, Args)]
pub struct ScopeArgs {
    /// Only what runs on this node
    #[arg(long, value_name = "NODE", default_value = "", hide_default_value = true, conflicts_with = "service")]
    pub node: String,
    /// Only this service
    #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true)]
    pub service: String,
}

impl ScopeArgs {
    /// Whether the scope includes an instance.
    pub fn includes(&self, instance: &ServiceInstance) -> bool {
        let is_match = |filter: &str, actual: &str| filter.is_empty() || filter == actual;
        is_match(&self.node, &instance.node_name)
            && (is_match(&self.service, &instance.service) || self.service == without_role(&instance.service))
    }
}

/// Flags of `undrain`.
#[derive(Debug, Args)]
pub struct UndrainArgs {
    /// Name of the node
    pub node: String,
    /// Whether to wait.
    #[command(flatten)]
    pub follow: RecoveryWaitArgs,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use clap::Parser;

    use super::*;
    use crate::args::{Cli, Command};

    fn parse(line: &str) -> Result<Command, clap::Error> {
        Cli::try_parse_from(line.split_whitespace()).map(|cli| cli.command)
    }

    #[test]
    fn wait_flag_takes_optional_timeout() {
        for (flags, expected) in
            [("", None), ("--wait", Some(None)), ("--wait=30s", Some(Some(Duration::from_secs(30))))]
        {
            let Command::Recovery(args) = parse(&format!("quorate recovery {flags}")).unwrap() else { panic!() };
            assert_eq!(args.follow.wait, expected);
        }
        let Command::Drain(args) = parse("quorate drain --wait n2 --reason x").unwrap() else { panic!() };
        assert_eq!((args.node.as_str(), args.follow.wait), ("n2", Some(None)));
        assert!(parse("quorate recovery --wait --watch").is_err());
        assert!(parse("quorate recovery what-if").is_err());
        assert!(parse("quorate service apply a.toml --dry-run --wait").is_err());
        assert!(parse("quorate drain n2").is_err(), "a reason must be given");
    }

    #[test]
    fn instance_name_parses_service_and_index() {
        let instance = |index| InstanceName { service: "web".to_owned(), index };
        assert_eq!("web".parse(), Ok(instance(None)));
        assert_eq!("web/12".parse(), Ok(instance(Some(12))));
        assert_eq!("web/one".parse::<InstanceName>().unwrap_err(), "\"one\" is not an instance number, as in web/1");
    }
}
