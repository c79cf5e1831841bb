//! `quorated init`: sets one machine up for a new cluster: its configuration, the secret, and the permission to form the cluster.

mod secret;

use std::{
    fs,
    io::{self, Write},
    net::{IpAddr, SocketAddr, ToSocketAddrs, UdpSocket},
    path::{Path, absolute},
};

use quorate_agent_config::Config;
use quorate_agent_host::store;
use quorate_core::settings::MAX_VOTERS;
use toml::Value;

use self::secret::Secret;
use crate::{
    agent::bootstrap,
    cli::InitArgs,
    error::AgentError,
    output::{print_error, print_line, print_result},
};

pub(crate) const API_PORT: u16 = 7401;
pub(crate) const PEER_PORT: u16 = 7501;
/// Maximum number of nodes that may vote, so that the highest `bootstrap_expect` is a majority of them.
const MAX_CANDIDATES: usize = 2 * MAX_VOTERS - 1;

/// Writes the configuration of this machine, and says what to do next.
///
/// # Errors
/// [`AgentError::Setup`] if the addresses do not identify this machine, or if the file already exists or cannot be
/// written.
pub fn run(args: &InitArgs) -> Result<(), AgentError> {
    if args.tls && args.machines.len() > 1 {
        let text = "with --tls, name only this machine: the others join by invitation (quorate node invite NODE)";
        return Err(AgentError::Setup(text.into()));
    }
    let machines = Machines::resolve(&args.machines).map_err(AgentError::Setup)?;
    let secret_path = (!args.tls).then(|| secret::path(&args.file));
    let text = machines.configuration(args) + &tls_sections(secret_path.as_deref());
    let config = Config::parse(&text)?;
    if args.print {
        return print_result(&text);
    }
    if !args.force && args.file.exists() {
        return Err(AgentError::Setup(exists(&args.file)));
    }
    let secret = secret_path.map(|path| Secret::find(args, path, machines.own_index == 0)).transpose()?;
    // A node that has run before has its cluster, or still has the permission. One on loopback needs none.
    let needs_permission = !config.data_dir.join(store::FILE).exists() && !machines.own_address.is_loopback();
    // A secret that exists may be that of a running cluster, and a single machine would not wait to meet it (Q8).
    let is_taken_over =
        secret.as_ref().is_some_and(|secret| !secret.is_new) && (args.secret_file.is_some() || !args.force);
    let awaits_operator = needs_permission && is_taken_over && args.machines.len() == 1;
    if needs_permission && !awaits_operator {
        bootstrap::give_permission(&config)?;
    }
    secret.as_ref().map(Secret::install).transpose()?;
    write(&args.file, args.force, &text).map_err(AgentError::Setup)?;
    for warning in config.warnings() {
        print_error(format_args!("{}: warning: {warning}", args.file.display()));
    }
    let count = args.machines.len();
    print_line(format_args!("{}: written", args.file.display()));
    print_line(format_args!(
        "This machine is node {} of cluster {}, with the address {}.",
        config.node_name, config.cluster, machines.own_address
    ));
    if let Some(Secret { path, .. }) = secret.filter(|secret| secret.is_new && count > 1) {
        print_line(format_args!("Copy {} to the other machines, and run the same command there.", path.display()));
    }
    if count > 1 {
        print_line(format_args!("Start the agent on all {count} machines:"));
    } else {
        print_line("Start the agent:");
    }
    print_line(format_args!("  systemctl enable --now quorated    or    quorated --config {}", args.file.display()));
    if awaits_operator {
        print_line("The agent joins the cluster that has this secret. If there is none yet, then run: quorate form");
    }
    Ok(())
}

/// The machines of a cluster, as this one sees them.
struct Machines<'a> {
    all: &'a [String],
    /// The address by which the others reach this machine, and its index in the list.
    own_address: IpAddr,
    own_index: usize,
}

impl<'a> Machines<'a> {
    fn resolve(all: &'a [String]) -> Result<Self, String> {
        let mut local: Vec<(usize, IpAddr)> = Vec::new();
        let mut unresolved = Vec::new();
        for (index, machine) in all.iter().enumerate() {
            if all[..index].contains(machine) {
                return Err(format!("{machine} is named twice"));
            }
            match addresses(machine) {
                Ok(addresses) => local.extend(addresses.into_iter().filter(is_local).map(|address| (index, address))),
                Err(error) => unresolved.push(format!("{machine} cannot be looked up: {error}")),
            }
        }
        // Debian gives the host name an address that only the machine itself can reach.
        if all.len() > 1 && !local.is_empty() && local.iter().all(|(_, address)| address.is_loopback()) {
            let (index, address) = local[0];
            let machine = &all[index];
            return Err(format!(
                "{machine} is {address} here, which no other machine can reach: use its network address"
            ));
        }
        local.retain(|(_, address)| all.len() == 1 || !address.is_loopback());
        let Some(&(index, own)) = local.first() else {
            let mut error = format!("none of these is an address of this machine: {}", all.join(", "));
            unresolved.iter().for_each(|failure| error.extend(["; ", failure]));
            return Err(error);
        };
        match local.iter().find(|(other, _)| *other != index) {
            Some((other, _)) => {
                Err(format!("{} and {} are both this machine: name each machine once", all[index], all[*other]))
            }
            None => Ok(Self { all, own_address: own, own_index: index }),
        }
    }

    fn configuration(&self, args: &InitArgs) -> String {
        let Self { all, own_address: own, own_index: index } = self;
        let api = SocketAddr::new(if args.open_api { *own } else { [127, 0, 0, 1].into() }, API_PORT);
        let clients = client_sections(api);
        let peer = SocketAddr::new(*own, PEER_PORT);
        let seeds: Vec<String> = all.iter().map(|machine| with_port(machine)).collect();
        let name = args.name.as_ref().map_or_else(String::new, |name| format!("node_name = {name:?}\n"));
        let folder = data_dir_line(args.data_dir.as_deref());
        let expected = all.len().min(MAX_VOTERS);
        let vote = if *index < MAX_CANDIDATES { "" } else { "# Enough other nodes vote.\nvote = \"never\"\n" };
        format!(
            "# Configuration of quorated. All keys: quorated config show {}\n\
             cluster = {:?}\n{name}{folder}\n\
             {clients}\
             # The other agents reach this one here.\n\
             [[network]]\nname = \"default\"\nlisten = \"{peer}\"\n\n\
             # Where this agent looks for the others; the same on all machines.\n\
             [discovery]\nseeds = {seeds:?}\n\n\
             # The cluster is formed once, when so many new nodes have met.\n\
             [quorum]\nbootstrap_expect = {expected}\n{vote}",
            args.file.display(),
            args.cluster,
        )
    }
}

/// The key `data_dir` of a new configuration; empty for the default.
pub(crate) fn data_dir_line(folder: Option<&Path>) -> String {
    folder.map_or_else(String::new, |folder| format!("data_dir = {}\n", path_value(folder)))
}

/// The section `[api]` of a new configuration.
pub(crate) fn client_sections(api: SocketAddr) -> String {
    format!(
        "# Clients call the agent here. The command `quorate` uses the socket.\n\
         [api]\nlisten = \"{api}\"\nsocket = \"/run/quorate/api.sock\"\n\n"
    )
}

/// The end of a new configuration: the cluster's own CA.
pub(crate) fn tls_sections(secret: Option<&Path>) -> String {
    let secret = secret.map_or_else(String::new, |path| format!("secret_file = {}\n", path_value(path)));
    format!(
        "\n# Nodes speak TLS, with certificates that the cluster issues and renews.\n[tls.peer]\nauthority = \"cluster\"\n{secret}\n\
         # So do clients on other machines.\n[tls.api]\nauthority = \"cluster\"\n"
    )
}

/// The agent has another working folder.
fn path_value(path: &Path) -> Value {
    absolute(path).unwrap_or_else(|_| path.into()).display().to_string().into()
}

fn exists(file: &Path) -> String {
    format!("{} already exists: --force replaces the file, --print only shows the new one", file.display())
}

/// Resolves a host name. An IP address needs no look-up.
fn addresses(machine: &str) -> io::Result<Vec<IpAddr>> {
    Ok((machine, PEER_PORT).to_socket_addrs()?.map(|address| address.ip()).collect())
}

/// Whether the address belongs to this machine. Only then can a socket bind to it.
fn is_local(address: &IpAddr) -> bool {
    !address.is_unspecified() && UdpSocket::bind((*address, 0)).is_ok()
}

fn with_port(machine: &str) -> String {
    match machine.parse::<IpAddr>() {
        Ok(address) => SocketAddr::new(address, PEER_PORT).to_string(),
        Err(_) => format!("{machine}:{PEER_PORT}"),
    }
}

/// Writes a new file. Replaces an existing file only with `force`.
pub(crate) fn write(file: &Path, force: bool, text: &str) -> Result<(), String> {
    let with_path = |error: io::Error| format!("{}: {error}", file.display());
    if let Some(folder) = file.parent().filter(|folder| !folder.as_os_str().is_empty()) {
        fs::create_dir_all(folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    }
    if force {
        return fs::write(file, text).map_err(with_path);
    }
    match fs::OpenOptions::new().write(true).create_new(true).open(file) {
        Ok(mut new) => new.write_all(text.as_bytes()).map_err(with_path),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Err(exists(file)),
        Err(error) => Err(with_path(error)),
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use quorate_agent_config::Config;

    use super::{Machines, tls_sections, write};
    use crate::cli::InitArgs;

    fn args(machines: &[&str]) -> InitArgs {
        let machines = machines.iter().map(|&machine| machine.to_owned()).collect();
        let file = PathBuf::from("/etc/quorate/quorated.toml");
        InitArgs {
            machines,
            cluster: "prod".into(),
            name: Some("n1".into()),
            file,
            secret_file: None,
            data_dir: None,
            open_api: false,
            tls: false,
            print: false,
            force: false,
        }
    }

    #[test]
    fn a_single_machine_forms_a_cluster_by_itself() {
        let args = args(&["127.0.0.1"]);
        let machines = Machines::resolve(&args.machines).unwrap();
        let config = Config::parse(&machines.configuration(&args)).unwrap();
        assert_eq!((config.cluster.as_str(), config.node_name.as_str()), ("prod", "n1"));
        assert_eq!(config.quorum.bootstrap_expect, 1);
        assert_eq!(config.networks[0].listen, "127.0.0.1:7501".parse().unwrap());
    }

    #[test]
    fn each_of_many_machines_gets_a_valid_configuration() {
        let all: Vec<String> = (1..=20).map(|last| format!("10.0.0.{last}")).collect();
        for index in [0, 12, 13, 19] {
            let machines = Machines { all: &all, own_address: all[index].parse().unwrap(), own_index: index };
            let args = InitArgs { open_api: true, ..args(&[]) };
            let config = Config::parse(&(machines.configuration(&args) + &tls_sections(None))).unwrap();
            assert_eq!(config.api_listen, format!("{}:7401", all[index]).parse().unwrap());
            let never = config.to_toml().contains("vote = \"never\"");
            assert_eq!((config.quorum.bootstrap_expect, never), (7, index >= 13));
        }
    }

    #[test]
    fn list_that_does_not_identify_this_machine_is_refused() {
        let refused = |machines: &[&str]| Machines::resolve(&args(machines).machines).err().unwrap();
        // No machine has such an address.
        assert!(refused(&["240.0.0.1", "240.0.0.2"]).contains("none of these"));
        assert!(refused(&["240.0.0.1", "localhost"]).contains("no other machine can reach"));
        assert!(refused(&["240.0.0.1", "240.0.0.1"]).contains("twice"));
    }

    #[test]
    fn existing_file_is_replaced_only_with_force() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("new/quorated.toml");
        write(&file, false, "one").unwrap();
        assert!(write(&file, false, "two").unwrap_err().contains("--force"));
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "one");
        write(&file, true, "two").unwrap();
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "two");
    }
}
