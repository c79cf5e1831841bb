//! Arguments of `quorate fence`.

use std::path::PathBuf;

use clap::Subcommand;

pub const FENCE_EXAMPLES: &str = "\
A service with fencing starts elsewhere only when there is proof that it has ended on the lost node:
from a fence device, a watchdog, the node itself, or an operator. Resource agents, units and
promoted roles have fencing by default.

Examples:
  quorate fence apply fencing.toml
  quorate fence list
  quorate fence test n3 --power-off";

const APPLY_EXAMPLES: &str = "\
The files replace all devices. A file with only the line [fencing] removes all.

Most servers have a watchdog: `wdctl` shows it. Fence agents are in the package fence-agents, for
IPMI, Redfish, power switches and hypervisors. Fence a virtual machine through its hypervisor.

  [fencing.watchdog]
  watchdog = \"/dev/watchdog\"
  nodes = [\"n1\", \"n2\"]

  [fencing.ipmi-n3]
  agent = \"fence_ipmilan\"
  nodes = [\"n3\"]                                # several need plugs = { n2 = \"2\", n3 = \"3\" }
  parameters = { ip = \"10.0.9.3\" }              # timeout, power_on
  secrets = { password = \"/etc/quorate/ipmi\" }

  [fencing_levels]
  n3 = [[\"ipmi-n3\"], [\"pdu-a\", \"pdu-b\"]]        # all devices of a level must be off

Examples:
  quorate fence apply fencing.toml
  quorate fence apply fencing.toml --dry-run";

const TEST_EXAMPLES: &str = "\
Two members ask each device for the status of its nodes. Only --power-off shows that a device
switches the right machine. Exits with 10 if the test fails.

Examples:
  quorate fence test
  quorate fence test n3 --power-off
  quorate fence test n3 --power-off --level 2";

/// An action of `quorate fence`.
#[derive(Debug, Subcommand)]
pub enum FenceAction {
    /// Define all fence devices from TOML files: shows the plan, asks, and applies it
    #[command(after_help = APPLY_EXAMPLES)]
    Apply {
        /// TOML files, folders with *.toml, or - for standard input; taken together
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
        /// Only show the plan
        #[arg(long, conflicts_with = "yes")]
        dry_run: bool,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
    /// Print the fence devices in the form that `fence apply` reads
    #[command(after_help = "Examples:\n  quorate fence show > fencing.toml")]
    Show,
    /// List nodes with their devices, the instances that wait for a proof, and problems
    #[command(after_help = "Examples:\n  quorate fence list\n  quorate fence list -o json | jq '.nodes[].stage'")]
    List,
    /// Show how a node would be fenced, and what would move or wait
    #[command(after_help = "Examples:\n  quorate fence plan n3")]
    Plan {
        /// Name of the node
        node: String,
    },
    /// Check the fence devices, or really switch a node off
    #[command(after_help = TEST_EXAMPLES)]
    Test {
        /// Name of the node; all nodes if left out
        node: Option<String>,
        /// Move the services of the node away, then switch it off and on
        #[arg(long, requires = "node")]
        power_off: bool,
        /// Use only this level of the node's devices, from 1; otherwise the first one that works
        #[arg(long, requires = "power_off", value_parser = clap::value_parser!(u32).range(1..))]
        level: Option<u32>,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
    /// Confirm that a lost node is off, so that its services start elsewhere
    #[command(after_help = "If the node still runs them, they run twice.\n\nExamples:\n  quorate fence confirm n3")]
    Confirm {
        /// Name of the node
        node: String,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}
