//! Arguments of `quorate upgrade`.

use std::time::Duration;

use clap::Args;

pub const UPGRADE_EXAMPLES: &str = "\
First install the new program on the machines; that restarts nothing. With --run, each agent in
turn goes into maintenance, restarts with its installed program, and must be healthy again before
the next one follows. Services run on. A downgrade by one release works in the same way.

Examples:
  quorate upgrade                  what would happen
  quorate upgrade --run
  quorate upgrade --run n3         try one node first
  quorate upgrade --run --all      restart all agents after a change of their configuration";

/// Arguments of `upgrade`.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "independent flags")]
pub struct UpgradeArgs {
    /// Only these nodes [default: all members]
    #[arg(value_name = "NODE")]
    pub nodes: Vec<String>,
    /// Restart the agents, one after the other; stops at the first problem
    #[arg(long)]
    pub run: bool,
    /// Also restart agents whose program was not replaced
    #[arg(long)]
    pub all: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub yes: bool,
    /// Go on despite the problems that the cluster has at the start
    #[arg(long)]
    pub ignore_problems: bool,
    /// Restart a node even if the cluster has no quorum meanwhile; sessions and locks may be lost
    #[arg(long)]
    pub end_quorum: bool,
    /// Go on although the new release refuses callers that the plan lists
    #[arg(long)]
    pub accept_lockout: bool,
    /// How long each node may take until the cluster is healthy again
    #[arg(long, default_value = "2m", value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub wait: Duration,
}
