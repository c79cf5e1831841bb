//! Arguments of `quorate service switchover` and `quorate attribute`.

use clap::{Args, Subcommand};

use super::RecoveryWaitArgs;

pub const SWITCHOVER_EXAMPLES: &str = "\
Stops the services that require the role, demotes the instance, promotes the target, and starts
those services again. The target gets one attempt: if that fails, the highest score wins. With
--wait, exits with 6 when the target is not promoted in the end, and with 10 when the role or a
service that ran before is left without a node.

Examples:
  quorate service switchover db --dry-run
  quorate service switchover db --to n2 --wait=1m";

pub const ATTRIBUTE_EXAMPLES: &str = "\
Resource agents share attributes, as they do with Pacemaker's crm_attribute. The score of a resource
agent is the attribute master-SERVICE of its node.

Examples:
  quorate attribute list
  quorate attribute set master-db 100 --node n2 --until-reboot
  quorate attribute delete master-db --node n2 --until-reboot";

/// Flags of `service switchover`.
#[derive(Debug, Args)]
pub struct SwitchoverArgs {
    /// Name of a service with a promoted role
    pub name: String,
    /// Node to promote [default: the unpromoted instance with the highest score]
    #[arg(long, value_name = "NODE")]
    pub to: Option<String>,
    /// Node to demote; required only if several instances are promoted
    #[arg(long, value_name = "NODE")]
    pub from: Option<String>,
    /// Only show the plan
    #[arg(long, conflicts_with = "wait")]
    pub dry_run: bool,
    /// Promote the target even if it lags, or fewer than min_ready instances are ready; may lose writes
    #[arg(long)]
    pub force: bool,
    /// Whether to wait.
    #[command(flatten)]
    pub follow: RecoveryWaitArgs,
}

/// An action of `quorate attribute`.
#[derive(Debug, Subcommand)]
pub enum AttributeAction {
    /// List the attributes of the nodes and of the cluster
    #[command(after_help = "Examples:\n  quorate attribute list\n  quorate attribute list master-db --node n2")]
    List {
        /// Only attributes with this name
        name: Option<String>,
        /// Only attributes of this node
        #[arg(long, value_name = "NODE")]
        node: Option<String>,
    },
    /// Set an attribute
    #[command(after_help = "Examples:\n  quorate attribute set master-db -1 --node n2 --until-reboot")]
    Set {
        /// The attribute.
        #[command(flatten)]
        key: AttributeKeyArgs,
        /// Its value: at most 4,096 bytes
        #[arg(allow_hyphen_values = true)]
        value: String,
    },
    /// Delete an attribute; succeeds if it does not exist
    #[command(after_help = "Examples:\n  quorate attribute delete master-db --node n2 --until-reboot")]
    Delete(AttributeKeyArgs),
}

/// The arguments that together identify an attribute.
#[derive(Debug, Args)]
pub struct AttributeKeyArgs {
    /// Name of the attribute
    pub name: String,
    /// Node that the attribute belongs to [default: the cluster as a whole]
    #[arg(long, value_name = "NODE")]
    pub node: Option<String>,
    /// The attribute that ends when the node's machine boots again, not the permanent one
    #[arg(long, requires = "node")]
    pub until_reboot: bool,
}
