//! Checks the configuration file of a joining node, or writes one if none exists.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::absolute,
};

use quorate_agent_config::Config;
use quorate_proto::store::v1::Invitation;
use toml::Value;

use crate::{
    cli::JoinArgs,
    error::AgentError,
    init::{self, API_PORT, PEER_PORT},
};

/// A configuration that fits the invitation.
pub(super) struct JoinConfig<'a> {
    /// For a new file, the peer address in it is a placeholder.
    pub(super) config: Config,
    is_new: bool,
    args: &'a JoinArgs,
    invitation: &'a Invitation,
}

impl<'a> JoinConfig<'a> {
    /// Checks the configuration, so that mistakes are found before the invitation is spent.
    pub(super) fn check(args: &'a JoinArgs, invitation: &'a Invitation) -> Result<Self, AgentError> {
        if !args.file.exists() {
            let config = Config::parse(&render_file(args, invitation, Ipv4Addr::LOCALHOST.into()))?;
            return Ok(Self { config, is_new: true, args, invitation });
        }
        let config = Config::from_file(&args.file)?;
        let listens_on = |address| config.networks.iter().any(|network| network.listen == address);
        let needed = if config.cluster != invitation.cluster {
            format!("cluster = {:?}", invitation.cluster)
        } else if config.node_name.as_str() != invitation.node {
            format!("node_name = {:?}", invitation.node)
        } else if !config.tls.own_authority {
            "authority = \"cluster\" in [tls.peer]".to_owned()
        } else if args.data_dir.as_ref().is_some_and(|dir| absolute(dir).ok() != absolute(&config.data_dir).ok()) {
            "the folder of --data-dir".to_owned()
        } else if args.peer_listen.is_some_and(|address| !listens_on(address)) {
            "the address of --peer-listen".to_owned()
        } else {
            return Ok(Self { config, is_new: false, args, invitation });
        };
        Err(AgentError::Setup(format!("{} does not have {needed}: correct or remove the file", args.file.display())))
    }

    /// Writes the file for a machine with this address, unless the file exists. Returns whether it was written.
    pub(super) fn write(&self, local_ip: IpAddr) -> Result<bool, AgentError> {
        if self.is_new {
            init::write(&self.args.file, false, &render_file(self.args, self.invitation, local_ip))
                .map_err(AgentError::Setup)?;
        }
        Ok(self.is_new)
    }
}

fn render_file(args: &JoinArgs, invitation: &Invitation, local_ip: IpAddr) -> String {
    let Invitation { cluster, node, network, addresses, .. } = invitation;
    let [cluster, node, network] = [cluster, node, network].map(|text| Value::from(text.as_str()));
    let seeds = Value::from(addresses.clone());
    let servers: Vec<String> = args.dns_server.iter().map(SocketAddr::to_string).collect();
    let dns = if servers.is_empty() { String::new() } else { format!("dns_servers = {}\n", Value::from(servers)) };
    let listen = args.peer_listen.unwrap_or(SocketAddr::new(local_ip, PEER_PORT));
    let api = if args.open_api { listen.ip() } else { Ipv4Addr::LOCALHOST.into() };
    let clients = init::client_sections((api, API_PORT).into());
    let (folder, tls) = (init::data_dir_line(args.data_dir.as_deref()), init::tls_sections(None));
    format!(
        "# Configuration of quorated. All keys: quorated config show {}\n\
         cluster = {cluster}\nnode_name = {node}\n{folder}\n{clients}\
         # The other agents reach this one here.\n\
         [[network]]\nname = {network}\nlisten = \"{listen}\"\n\n\
         # Where this agent looks for the others.\n\
         [discovery]\nseeds = {seeds}\n{dns}{tls}",
        args.file.display(),
    )
}
