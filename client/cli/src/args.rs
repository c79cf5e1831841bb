//! The command line of `quorate`: global flags and subcommands.

mod access;
mod admission;
mod backup;
mod cluster;
mod coordination;
pub mod etcd;
mod events;
mod examples;
mod fencing;
mod import;
mod roles;
mod services;
#[cfg(test)]
mod tests;
mod upgrade;
pub mod values;

use std::ffi::OsString;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::Resettable;
use clap::parser::ValueSource;
use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;

use self::access::ACCESS_EXAMPLES;
pub use self::access::{AccessAction, AccessArgs, CertificateAction, GrantArgs, KeyAction, SpaceAction};
use self::admission::NODE_EXAMPLES;
pub use self::admission::NodeAction;
pub use self::backup::{BackupArgs, ForceArgs, GapArgs, RestoreArgs};
pub use self::cluster::{
    AgentArgs, DEFAULT_MAX_VOTERS, EvictArgs, ExplainArgs, LeaveArgs, LinksArgs, MembersArgs, QuorumArgs, ReadmitArgs,
    SettingsArgs, SettingsChange, StatusArgs, TopArgs, VotersArgs, VotersChange,
};
use self::coordination::{
    BARRIER_EXAMPLES, BIND_EXAMPLES, ELECT_EXAMPLES, FREE_EXAMPLES, LOCK_EXAMPLES, NAMES_EXAMPLES, SESSIONS_EXAMPLES,
    WATCH_EXAMPLES,
};
pub use self::coordination::{
    BarrierAction, BindArgs, ElectArgs, EnterArgs, FreeArgs, ListArgs, LockArgs, PrefixArgs, SessionArgs, SessionsArgs,
    SessionsChange,
};
#[cfg(test)]
pub use self::events::EventKindArg;
pub use self::events::{EventsArgs, HistoryArgs};
use self::examples::{
    BACKUP_EXAMPLES, EVENTS_EXAMPLES, EVICT_EXAMPLES, EXIT_CODES, FORCE_EXAMPLES, FORM_EXAMPLES, HISTORY_EXAMPLES,
    LEAVE_EXAMPLES, MEMBERS_EXAMPLES, QUORUM_EXAMPLES, RESTORE_EXAMPLES, STATUS_EXAMPLES, VOTERS_EXAMPLES,
};
use self::fencing::FENCE_EXAMPLES;
pub use self::fencing::FenceAction;
pub use self::import::ImportArgs;
use self::roles::ATTRIBUTE_EXAMPLES;
pub use self::roles::{AttributeAction, AttributeKeyArgs, SwitchoverArgs};
pub use self::services::{
    ApplyArgs, DisableArgs, DrainArgs, InstanceName, LogsArgs, MaintenanceAction, MoveArgs, RecoveryAction,
    RecoveryArgs, RecoveryWaitArgs, RemoveArgs, ScopeArgs, ServiceAction, ServiceNamesArgs, ShowArgs, UndrainArgs,
    WhatIfArgs,
};
use self::services::{DRAIN_EXAMPLES, MAINTENANCE_EXAMPLES, RECOVERY_EXAMPLES, SERVICE_EXAMPLES, SHUTDOWN_EXAMPLES};
use self::upgrade::UPGRADE_EXAMPLES;
pub use self::upgrade::UpgradeArgs;
use self::values::{ONCE_EXAMPLES, OnceArgs, VALUE_EXAMPLES, ValueAction};

/// The agents of `quorated dev`.
const DEV_ENDPOINTS: &str = "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403";
/// The socket of an agent that `quorated init` has configured.
const DEFAULT_SOCKET: &str = "/run/quorate/api.sock";

/// Inspect and manage a Quorate cluster: members, quorum, locks, elections, names, barriers, values and services.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, after_help = EXIT_CODES, max_term_width = 100)]
pub struct Cli {
    /// Flags of every command.
    #[command(flatten)]
    pub global: GlobalArgs,
    /// The subcommand.
    #[command(subcommand)]
    pub command: Command,
}

/// Reads the command line; ends the process for `--help`, `--version` and wrong usage.
pub fn parse() -> Cli {
    let matches =
        Cli::command().try_get_matches().unwrap_or_else(|error| error_without_env(std::env::args_os(), error).exit());
    let mut cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let is_default =
        matches.value_source("endpoints") == Some(ValueSource::DefaultValue) && cli.global.tls_ca.is_none();
    if is_default && UnixStream::connect(DEFAULT_SOCKET).is_ok() {
        cli.global.endpoints = vec![format!("unix:{DEFAULT_SOCKET}")];
    }
    cli
}

/// The same error as if no variables were set. In its usage line clap lists everything that was given, so that flags
/// whose variables are set look as if they were required.
fn error_without_env(args: impl IntoIterator<Item = OsString>, error: clap::Error) -> clap::Error {
    let command = Cli::command().mut_args(|arg| arg.env(Resettable::Reset));
    match command.try_get_matches_from(args) {
        Err(plain) if error.use_stderr() && plain.kind() == error.kind() => plain,
        _ => error,
    }
}

/// Flags of every command.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Global options")]
pub struct GlobalArgs {
    /// Agents to ask; the first one that answers is used; may be repeated or a comma-separated list; unix:PATH
    /// names a socket, and /run/quorate/api.sock is the default where an agent listens there
    #[arg(
        long = "endpoint",
        global = true,
        value_name = "[https://]HOST:PORT",
        env = "QUORATE_ENDPOINTS",
        hide_env_values = true,
        value_delimiter = ',',
        default_value = DEV_ENDPOINTS
    )]
    pub endpoints: Vec<String>,
    /// Ask the cluster of clusters with this name instead of the agents' own cluster
    #[arg(long, global = true, value_name = "LEVEL", env = "QUORATE_AT", hide_env_values = true)]
    pub at: Option<String>,
    /// File with an access key [default: the file that QUORATE_KEY_FILE names]
    #[arg(long, global = true, value_name = "FILE")]
    pub key_file: Option<PathBuf>,
    /// CA certificate of the cluster (PEM); enables TLS for all endpoints except those with http://
    #[arg(long, global = true, value_name = "FILE", env = "QUORATE_TLS_CA", hide_env_values = true)]
    pub tls_ca: Option<PathBuf>,
    /// Client certificate for agents that require one (PEM)
    #[arg(long, global = true, value_name = "FILE", env = "QUORATE_TLS_CERTIFICATE", hide_env_values = true)]
    pub tls_certificate: Option<PathBuf>,
    /// Private key of the client certificate (PEM)
    #[arg(long, global = true, value_name = "FILE", env = "QUORATE_TLS_KEY", hide_env_values = true)]
    pub tls_key: Option<PathBuf>,
    /// Server name expected in the agents' certificates [default: the host of the endpoint]
    #[arg(long, global = true, value_name = "NAME", env = "QUORATE_TLS_SERVER_NAME", hide_env_values = true)]
    pub tls_server_name: Option<String>,
    /// Output format
    #[arg(short, long, global = true, value_enum, value_name = "FORMAT", default_value_t = Format::Table)]
    pub output: Format,
    /// Time limit for a response, such as 500ms or 10s [default: 5s]
    #[arg(long, global = true, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub timeout: Option<Duration>,
    /// When to use colour; auto means on a terminal unless NO_COLOR is set
    #[arg(long, global = true, value_enum, value_name = "WHEN", default_value_t = Color::Auto)]
    pub color: Color,
}

/// How answers are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Tables and text for reading; may change with any version
    Table,
    /// JSON for programs; fields are only ever added
    Json,
}

/// When to use colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Color {
    /// On a terminal, unless NO_COLOR is set
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

/// The subcommands of `quorate`.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Show the cluster on one screen, as every given agent sees it
    #[command(after_help = STATUS_EXAMPLES)]
    Status(StatusArgs),
    /// Show the cluster live: status, nodes, services and the last changes
    #[command(after_help = "Examples:\n  quorate top\n  quorate top --interval 5s")]
    Top(TopArgs),
    /// List the members of the view in rank order, or run a command at each change
    #[command(after_help = MEMBERS_EXAMPLES)]
    Members(MembersArgs),
    /// List the sites of the cluster of clusters, and what each reports about itself
    #[command(
        after_help = "Examples:\n  quorate sites\n  quorate sites --at eu -o json | jq -r '.sites[].report.api_address'"
    )]
    Sites,
    /// Show whether the answering node has quorum, or run a command only while it has
    #[command(after_help = QUORUM_EXAMPLES)]
    Quorum(QuorumArgs),
    /// List the voters and how they are chosen
    #[command(after_help = VOTERS_EXAMPLES)]
    Voters(VotersArgs),
    /// Predict what happens to quorum if nodes fail or leave; changes nothing
    #[command(
        after_help = "Examples:\n  quorate explain --fail n1,n2\n  quorate explain --leave n3 -o json | jq .kept"
    )]
    Explain(ExplainArgs),
    /// List all nodes that the answering agent knows, including evicted ones and those outside the view
    #[command(after_help = "Examples:\n  quorate nodes\n  quorate nodes --endpoint 10.0.0.2:7401")]
    Nodes,
    /// Invite a new node, cancel an invitation, or list the keys of the nodes
    #[command(subcommand, after_help = NODE_EXAMPLES)]
    Node(NodeAction),
    /// Show the links of the answering agent and their channels
    #[command(after_help = "Examples:\n  quorate links\n  quorate links --watch --interval 500ms")]
    Links(LinksArgs),
    /// List past events of the cluster, and follow new ones
    #[command(after_help = EVENTS_EXAMPLES)]
    Events(EventsArgs),
    /// List the recorded history: views, epochs and operators' changes
    #[command(after_help = HISTORY_EXAMPLES)]
    History(HistoryArgs),
    /// List the settings of the whole cluster, or change one
    #[command(
        after_help = "Examples:\n  quorate settings\n  quorate settings set voter_grace 2m\n  quorate settings unset voter_grace"
    )]
    Settings(SettingsArgs),
    /// Manage who may do what: accounts, rights, spaces and keys
    #[command(after_help = ACCESS_EXAMPLES)]
    Access(AccessArgs),
    /// Show or run an upgrade: restart the agents one by one with their installed programs
    #[command(after_help = UPGRADE_EXAMPLES)]
    Upgrade(UpgradeArgs),
    /// Back up the cluster database to a file while the cluster runs
    #[command(after_help = BACKUP_EXAMPLES)]
    Backup(BackupArgs),
    /// Restore the cluster database from a backup while the cluster runs
    #[command(after_help = RESTORE_EXAMPLES)]
    Restore(RestoreArgs),
    /// Form a new cluster, once; machines that `quorated init` has set up do that by themselves
    #[command(after_help = FORM_EXAMPLES)]
    Form,
    /// After a disaster: form a new cluster from the data of one voter
    #[command(after_help = FORCE_EXAMPLES)]
    ForceNewCluster(ForceArgs),
    /// Hold a lock while a command runs; the command is stopped if the lock is lost
    #[command(after_help = LOCK_EXAMPLES)]
    Lock(LockArgs),
    /// Join a leader election, and run a command while this is the leader
    #[command(after_help = ELECT_EXAMPLES)]
    Elect(ElectArgs),
    /// List names (bindings, locks and elections) with their holders
    #[command(after_help = NAMES_EXAMPLES)]
    Names(ListArgs),
    /// Bind a name to a value while a command runs
    #[command(after_help = BIND_EXAMPLES)]
    Bind(BindArgs),
    /// Watch names: first the present ones, then each change
    #[command(after_help = WATCH_EXAMPLES)]
    Watch(PrefixArgs),
    /// Wait at a barrier until all participants are there, or show who is missing
    #[command(subcommand, after_help = BARRIER_EXAMPLES)]
    Barrier(BarrierAction),
    /// Read, set, list and watch durable values
    #[command(subcommand, after_help = VALUE_EXAMPLES)]
    Value(ValueAction),
    /// Run a job once per period, on one of many machines
    #[command(after_help = ONCE_EXAMPLES)]
    Once(OnceArgs),
    /// List sessions and what they hold, or end one
    #[command(after_help = SESSIONS_EXAMPLES)]
    Sessions(SessionsArgs),
    /// Free a lock, election or name that is stuck, by ending the sessions that hold it
    #[command(after_help = FREE_EXAMPLES)]
    Free(FreeArgs),
    /// Define, start, stop, move and inspect services that the cluster runs
    #[command(subcommand, after_help = SERVICE_EXAMPLES)]
    Service(ServiceAction),
    /// Show what runs where, and what recovery waits for
    #[command(after_help = RECOVERY_EXAMPLES)]
    Recovery(RecoveryArgs),
    /// Move all services away from a node, in order, and start none there
    #[command(after_help = DRAIN_EXAMPLES)]
    Drain(DrainArgs),
    /// Allow services on a node again
    #[command(after_help = "Examples:\n  quorate undrain n2\n  quorate undrain n2 --wait")]
    Undrain(UndrainArgs),
    /// Start or end maintenance: services keep running, and none is started, stopped or checked
    #[command(subcommand, after_help = MAINTENANCE_EXAMPLES)]
    Maintenance(MaintenanceAction),
    /// Define, list and test fence devices, or confirm that a lost node is off
    #[command(subcommand, after_help = FENCE_EXAMPLES)]
    Fence(FenceAction),
    /// List, set or delete the attributes that resource agents share, such as their scores
    #[command(subcommand, after_help = ATTRIBUTE_EXAMPLES)]
    Attribute(AttributeAction),
    /// Stop all services in order, and then all agents
    #[command(after_help = SHUTDOWN_EXAMPLES)]
    Shutdown {
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
        /// Go on even if the cluster of clusters loses quorum, so that tickets stop in all sites
        #[arg(long)]
        end_quorum: bool,
    },
    /// Show the answering agent: version, identity, addresses, configuration
    #[command(after_help = "Examples:\n  quorate agent --endpoint 10.0.0.2:7401")]
    Agent(AgentArgs),
    /// Make a node leave the cluster cleanly, and stop its agent
    #[command(after_help = LEAVE_EXAMPLES)]
    Leave(LeaveArgs),
    /// Remove a node from the cluster, and refuse it until it is readmitted
    #[command(after_help = EVICT_EXAMPLES)]
    Evict(EvictArgs),
    /// Lift an eviction
    #[command(after_help = "Examples:\n  quorate readmit n3")]
    Readmit(ReadmitArgs),
    /// Convert the configuration of Corosync and Pacemaker to files for Quorate, with a report
    #[command(after_help = import::IMPORT_EXAMPLES)]
    Import(ImportArgs),
    /// Print a shell completion script
    #[command(after_help = "Examples:\n  quorate completions bash > /etc/bash_completion.d/quorate")]
    Completions(CompletionsArgs),
    /// Print the manual page, or write one for each command
    #[command(after_help = "Examples:\n  quorate man | man -l -\n  quorate man --all /usr/local/share/man/man1")]
    Man(ManArgs),
}

/// Flags of `completions`.
#[derive(Debug, Args)]
pub struct CompletionsArgs {
    /// The shell to write for
    pub shell: Shell,
}

/// Flags of `man`.
#[derive(Debug, Args)]
pub struct ManArgs {
    /// Write a page for each command into this folder, which is created if needed
    #[arg(long, value_name = "FOLDER")]
    pub all: Option<PathBuf>,
}
