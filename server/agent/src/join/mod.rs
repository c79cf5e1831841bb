//! `quorated join`: spends an invitation, and prepares the data folder and the configuration of a new node.

mod configuration;
mod request;

use std::io;

use quorate_agent_access::admission::invitation;
use quorate_agent_host::{
    dns::Dns,
    store::{self, peers},
};
use quorate_agent_tls::{
    credentials::{FILE, certified_key},
    file,
    x509::{self, sha256},
};
use quorate_core::types::Address;
use quorate_proto::store::v1 as pb;

use self::configuration::JoinConfig;
use crate::{
    cli::JoinArgs,
    error::{AgentError, JoinError},
    output::print_line,
};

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
        print_line(format_args!("{}: written", args.file.display()));
    }
    print_line(format_args!(
        "This machine is admitted as node {} of cluster {}. Start the agent:",
        config.node_name, config.cluster
    ));
    print_line(format_args!("  systemctl enable --now quorated    or    quorated --config {}", args.file.display()));
    Ok(())
}
