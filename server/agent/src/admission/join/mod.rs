//! `quorated join`: spends an invitation, and prepares the data folder and the configuration of a new node.

mod configuration;
mod request;

use std::{io, net::SocketAddr, path::PathBuf, time::Duration};

use clap::Args;
use quorate_core::types::Address;
use quorate_proto::store::v1::{self as pb, AdmissionRefusal as Refusal};

use self::configuration::JoinConfig;
use super::{
    credentials::{FILE, certified_key},
    file, invitation, refusal, sha256, x509,
};
use crate::{
    dns::Dns,
    error::AgentError,
    store::{self, peers},
};

/// The end of `quorated join --help`.
pub const HELP: &str = "\
Make the invitation with `quorate node invite NODE`. It is safe to repeat this command. Examples:
  quorated join quorate-join-1.CgRwcm9kEgJuNBoQ...
  quorate node invite n4 | ssh n4 quorated join -

Exit codes:
  0  the node is admitted: start its agent
  1  no member answered in time
  2  wrong usage or configuration, or the invitation cannot be read
  3  the data folder cannot be used
  5  the cluster refused the invitation";

/// For `quorated join`.
#[derive(Args, Debug)]
pub struct JoinArgs {
    /// The invitation, or "-" to read it from standard input
    pub invitation: String,
    /// The configuration file; written if it does not exist
    #[arg(long, alias = "config", default_value = "/etc/quorate/quorated.toml", value_name = "FILE")]
    pub file: PathBuf,
    /// For a new file: the data folder [default: /var/lib/quorate]
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// For a new file: where to listen for peers [default: the address that reaches the cluster, port 7501]
    #[arg(long, value_name = "ADDR")]
    pub peer_listen: Option<SocketAddr>,
    /// For a new file: let programs on other machines call the agent too, in TLS
    #[arg(long)]
    pub open_api: bool,
    /// A DNS server to ask instead of the system's, also for a new file; may be given several times
    #[arg(long, env = "QUORATE_DNS_SERVER", value_name = "ADDR", value_delimiter = ',')]
    pub dns_server: Vec<SocketAddr>,
    /// How long to try
    #[arg(long, default_value = "30s", value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub timeout: Duration,
}

/// Error of `quorated join`.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The argument is no invitation.
    #[error("the invitation is incomplete or mistyped: copy the whole output of `quorate node invite`")]
    Unreadable,
    /// No member gave a final answer. Each text has an address and its last failure.
    #[error("no member admitted this node in time; it is safe to try again:\n  {}", .0.join("\n  "))]
    NoResponse(Vec<String>),
    /// The cluster refused.
    #[error("{}", refusal::text(*refusal, node))]
    Refused {
        /// The invited node.
        node: String,
        /// The reason.
        refusal: Refusal,
    },
}

impl JoinError {
    /// The exit code, as [`HELP`] documents it.
    #[must_use]
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::NoResponse(_) => 1,
            Self::Unreadable => 2,
            Self::Refused { .. } => 5,
        }
    }
}

/// Joins, and says what to do next.
///
/// # Errors
/// [`AgentError`]. Earlier credentials in the data folder stay usable unless the cluster has replaced their key.
pub fn run(args: &JoinArgs) -> Result<(), AgentError> {
    let text = match args.invitation.as_str() {
        "-" => io::stdin().lines().next().and_then(Result::ok).unwrap_or_default(),
        text => text.to_owned(),
    };
    let invitation = invitation::decode(&text).ok_or(JoinError::Unreadable)?;
    let configuration = JoinConfig::check(args, &invitation)?;
    let config = &configuration.config;
    let folder = &config.data_dir;
    let _lock = store::reserve(folder, &config.cluster, &config.node_name)?;

    // Each invitation gets a new key, which is durable first: only this key can ask again if the answer is lost.
    let (mut stored, hash): (pb::NodeCredentials, _) = (file::read(folder, FILE)?, sha256(&invitation.secret));
    if stored.joining_secret_hash != hash {
        (stored.joining_key, stored.joining_secret_hash) = (x509::new_key().map_err(AgentError::runtime)?, hash);
        file::write(folder, FILE, &stored)?;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(AgentError::runtime)?;
    let dns = Dns::new(if args.dns_server.is_empty() { &config.discovery.dns_servers } else { &args.dns_server });
    let (answer, local_ip) = runtime.block_on(request::send(&invitation, &dns, &stored.joining_key, args.timeout))?;
    certified_key(&stored.joining_key, answer.chain.clone()).map_err(AgentError::runtime)?;
    (stored.key, stored.chain, stored.registry) = (stored.joining_key.clone(), answer.chain, answer.registry);
    file::write(folder, FILE, &stored)?;
    let addresses = invitation.addresses.iter().map(|address| Address::new(address));
    peers::save(folder, &addresses.collect(), &peers::Owners::new())?;

    if configuration.write(local_ip)? {
        println!("{}: written", args.file.display());
    }
    println!("This machine is admitted as node {} of cluster {}. Start the agent:", config.node_name, config.cluster);
    println!("  systemctl enable --now quorated    or    quorated --config {}", args.file.display());
    Ok(())
}
