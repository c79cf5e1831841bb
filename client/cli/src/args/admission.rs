//! Arguments of `quorate node`.

use std::time::Duration;

use clap::Subcommand;

pub const NODE_EXAMPLES: &str = "\
The cluster needs its own CA: `tls.peer.authority = \"cluster\"`. `quorate evict` revokes a key.

Examples:
  quorate node invite n4
  quorate node uninvite n4
  quorate node keys";

/// The commands of `node`.
#[derive(Debug, Subcommand)]
pub enum NodeAction {
    /// Print an invitation with which `quorated join` admits one machine under this name
    #[command(after_help = "Examples:\n  quorate node invite n4\n  quorate node invite n4 | ssh n4 quorated join -")]
    Invite {
        /// Name of the new node
        node: String,
        /// How long the invitation is valid, at most 1h
        #[arg(long, default_value = "1h", value_name = "DURATION", value_parser = humantime::parse_duration)]
        ttl: Duration,
    },
    /// Cancel an invitation that was not used
    #[command(after_help = "Examples:\n  quorate node uninvite n4")]
    Uninvite {
        /// Name of the invited node
        node: String,
    },
    /// List the recorded keys of the nodes, and the open invitations
    #[command(after_help = "Examples:\n  quorate node keys\n  quorate node keys -o json | jq .members_without_key")]
    Keys,
    /// Print the certificate of the cluster's CA, by which clients check the agents
    #[command(after_help = "Examples:\n  quorate node ca > ca.pem")]
    Ca,
}
