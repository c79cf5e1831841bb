//! Arguments of the commands that show or change members, voters and settings.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};

use super::coordination::WaitArgs;

/// Maximum number of voters that a cluster chooses by default.
pub const DEFAULT_MAX_VOTERS: u32 = 5;

/// Flags of `members`.
#[derive(Debug, Args)]
pub struct MembersArgs {
    /// File that remembers the last change which the command has handled
    #[arg(long, value_name = "FILE", requires = "command")]
    pub cursor_file: Option<PathBuf>,
    /// Command to run at each change of members, and its arguments
    #[arg(last = true, value_name = "COMMAND", requires = "cursor_file")]
    pub command: Vec<OsString>,
}

/// Flags of `quorum`.
#[derive(Debug, Args)]
#[command(mut_arg("wait", |wait| wait.requires("command")))]
pub struct QuorumArgs {
    /// How long to wait.
    #[command(flatten)]
    pub wait: WaitArgs,
    /// Command to run while the node has quorum, and its arguments
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<OsString>,
}

/// Flags of `status`.
#[derive(Debug, Args)]
pub struct StatusArgs {
    /// For monitoring: exit with 7 when there is no quorum, and with 11 when there is another problem
    #[arg(long)]
    pub check: bool,
}

/// Flags of `top`.
#[derive(Debug, Args)]
pub struct TopArgs {
    /// How often to ask the agents, 100ms at least
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "1s")]
    pub interval: Duration,
}

/// Flags of `links`.
#[derive(Debug, Args)]
pub struct LinksArgs {
    /// Refresh the list until Ctrl-C
    #[arg(short, long)]
    pub watch: bool,
    /// Refresh interval with --watch: 100ms to 1h
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = "1s")]
    pub interval: Duration,
}

/// Arguments of `quorate voters`.
#[derive(Debug, Args)]
pub struct VotersArgs {
    /// Lists them when nothing else is asked for.
    #[command(subcommand)]
    pub change: Option<VotersChange>,
}

/// How voters are to be chosen.
#[derive(Debug, Subcommand)]
pub enum VotersChange {
    /// Let the cluster choose the voters: an odd number, spread over zones
    Auto {
        /// Maximum number of voters: 1, 3, 5 or 7
        #[arg(long, value_name = "COUNT", default_value_t = DEFAULT_MAX_VOTERS)]
        most: u32,
    },
    /// Use exactly these nodes as voters
    Pin {
        /// Their names
        #[arg(required = true, value_name = "NODE")]
        names: Vec<String>,
    },
}

/// Flags of `explain`.
#[derive(Debug, Args)]
pub struct ExplainArgs {
    /// Nodes that fail; may be repeated or a comma-separated list
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    pub fail: Vec<String>,
    /// Nodes that leave cleanly; may be repeated or a comma-separated list
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    pub leave: Vec<String>,
}

/// Arguments of `quorate settings`.
#[derive(Debug, Args)]
pub struct SettingsArgs {
    /// Lists them when nothing else is asked for.
    #[command(subcommand)]
    pub change: Option<SettingsChange>,
}

/// A change of a setting.
#[derive(Debug, Subcommand)]
pub enum SettingsChange {
    /// Give a setting a value for the whole cluster
    Set {
        /// Its name
        name: String,
        /// Its value, as in the configuration file
        value: String,
    },
    /// Remove a setting: each agent then uses its own configuration
    Unset {
        /// Its name
        name: String,
    },
}

/// Flags of `agent`.
#[derive(Debug, Args)]
pub struct AgentArgs {
    /// Print only the active configuration, always as TOML
    #[arg(long)]
    pub config: bool,
}

/// Flags of `leave`.
#[derive(Debug, Args)]
pub struct LeaveArgs {
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// With --yes: continue even if the remaining nodes lose quorum
    #[arg(long)]
    pub end_quorum: bool,
}

/// Flags of `evict`.
#[derive(Debug, Args)]
pub struct EvictArgs {
    /// Name of the node; it need not be running
    pub node: String,
    /// Reason, shown to other operators: at most 256 bytes
    #[arg(long, value_name = "TEXT")]
    pub reason: String,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// With --yes: continue even if the remaining nodes lose quorum
    #[arg(long)]
    pub end_quorum: bool,
}

/// Flags of `readmit`.
#[derive(Debug, Args)]
pub struct ReadmitArgs {
    /// Name of the node
    pub node: String,
}
