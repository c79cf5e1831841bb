//! The command line of `quorated`.

use std::{net::SocketAddr, path::PathBuf, time::Duration};

use clap::{ArgMatches, Args, CommandFactory, FromArgMatches, Parser, Subcommand, error::ErrorKind};
use quorate_agent_config::SettingsArgs;

const EXIT_CODES: &str = "\
Exit codes:
  0  ended on request (signal, or Leave)
  1  failed while running
  2  wrong usage or configuration, or a forced cluster has replaced that of this node
  3  the data folder cannot be used
  4  the agent cannot listen on an address, for example because it is in use
  6  ended by `quorate shutdown`";

const INIT_EXAMPLES: &str = "\
Run it on every machine, with the same list. The machines prove by one secret that they belong. The first
one in the list makes it, unless you give one. Examples:
  quorated init --cluster prod 10.0.0.1 10.0.0.2 10.0.0.3
  ssh 10.0.0.1 cat /etc/quorate/secret | quorated init --secret-file - --cluster prod 10.0.0.1 10.0.0.2 10.0.0.3
  quorated init --print n1.example.org n2.example.org n3.example.org";

const JOIN_HELP: &str = "\
Make the invitation with `quorate node invite NODE`. It is safe to repeat this command. Examples:
  quorated join quorate-join-1.CgRwcm9kEgJuNBoQ...
  quorate node invite n4 | ssh n4 quorated join -

Exit codes:
  0  the node is admitted: start its agent
  1  no member answered in time
  2  wrong usage or configuration, or the invitation cannot be read
  3  the data folder cannot be used
  5  the cluster refused the invitation";

/// The node agent of Quorate: run one on every machine
#[derive(Parser, Debug)]
#[command(
    name = "quorated",
    version,
    after_help = EXIT_CODES,
    args_conflicts_with_subcommands = true,
    max_term_width = 120
)]
pub struct Cli {
    /// The subcommand; without one the agent runs.
    #[command(subcommand)]
    pub command: Option<Command>,
    /// For running the agent.
    #[command(flatten)]
    pub run: RunArgs,
}

/// The subcommands of `quorated`.
#[derive(Subcommand, Debug)]
pub enum Command {
    /// Run the agent (the same as without a command)
    #[command(after_help = EXIT_CODES)]
    Run(Box<RunArgs>),
    /// Set this machine up for a new cluster
    #[command(after_help = INIT_EXAMPLES)]
    Init(InitArgs),
    /// Admit this machine to a running cluster, with an invitation
    #[command(after_help = JOIN_HELP)]
    Join(JoinArgs),
    /// Start a test cluster of real agents on this machine
    Dev(DevArgs),
    /// Check or show a configuration
    #[command(subcommand)]
    Config(ConfigCommand),
}

/// For running the agent.
#[derive(Args, Debug)]
pub struct RunArgs {
    /// The settings.
    #[command(flatten)]
    pub settings: SettingsArgs,
    /// Ends with the process of this id, which must be the parent.
    #[arg(long, hide = true, value_name = "PID")]
    pub die_with_parent: Option<i32>,
    /// Only checks the configuration, and prints version and features. A running agent asks its installed program so.
    #[arg(long, hide = true)]
    pub describe: bool,
}

/// For `quorated init`.
#[derive(Args, Debug, Clone)]
pub struct InitArgs {
    /// Addresses or host names of all machines of the cluster, this one included: the same on each machine
    #[arg(required = true, value_name = "MACHINE")]
    pub machines: Vec<String>,
    /// Name of the cluster
    #[arg(long, default_value = "quorate", value_name = "NAME")]
    pub cluster: String,
    /// Name of this node [default: the host name]
    #[arg(long, value_name = "NODE")]
    pub name: Option<String>,
    /// The file to write
    #[arg(long, default_value = "/etc/quorate/quorated.toml", value_name = "FILE")]
    pub file: PathBuf,
    /// A file with the cluster's secret, or "-" for standard input; it is copied to `secret` beside the configuration
    /// [default: that file; the first machine in the list makes it]
    #[arg(long, value_name = "FILE")]
    pub secret_file: Option<PathBuf>,
    /// The data folder [default: /var/lib/quorate]
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Let programs on other machines call the agent too, with TLS and a credential
    #[arg(long)]
    pub open_api: bool,
    /// Use no secret. Name only this machine: the others join by invitation

    #[arg(long, conflicts_with = "secret_file")]
    pub tls: bool,
    /// Print the configuration, and write nothing
    #[arg(long)]
    pub print: bool,
    /// Replace the file if it exists
    #[arg(long, conflicts_with = "print")]
    pub force: bool,
}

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

/// For `quorated dev`.
#[derive(Args, Debug, Clone)]
pub struct DevArgs {
    /// Number of nodes
    #[arg(long, default_value_t = 3, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..=50))]
    pub nodes: u16,
    /// Start this many clusters with so many nodes each, which form the cluster of clusters "sites"
    #[arg(long, default_value_t = 1, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..=20))]
    pub sites: u16,
    /// API on this port plus 1, 2, ..., peers plus 101, 102, ..., HTTP plus 201, 202, ..., other clusters plus 301, 302, ...,
    /// etcd plus 401, 402, ...
    #[arg(long, default_value_t = 7400, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1024..=65_000))]
    pub base_port: u16,
    /// Folder for the data of the nodes [default: a temporary folder, removed at the end]
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Restart a node that died
    #[arg(long)]
    pub respawn: bool,
    /// Use TLS between nodes and with clients, with temporary certificates
    #[arg(long)]
    pub tls: bool,
    /// Also serve clients of etcd's v3 protocol
    #[arg(long)]
    pub etcd: bool,
    /// Flags for every node, after "--"
    #[arg(last = true, value_name = "FLAG")]
    pub extra: Vec<String>,
}

/// Looking at configurations.
#[derive(Subcommand, Debug)]
pub enum ConfigCommand {
    /// Check a configuration file
    Check {
        /// The file (TOML)
        #[arg(required_unless_present = "config")]
        file: Option<PathBuf>,
        /// The same as FILE
        #[arg(long, value_name = "FILE", conflicts_with = "file")]
        config: Option<PathBuf>,
    },
    /// Print the active configuration: flags, variables, file and defaults combined
    Show {
        /// The same as --config FILE
        file: Option<PathBuf>,
        /// The settings.
        #[command(flatten)]
        settings: Box<SettingsArgs>,
    },
}

/// Reads the command line; ends the process for `--help`, `--version` and wrong usage. The matches are those of the
/// command, in which the settings tell where each came from.
#[must_use]
pub fn parse() -> (Cli, ArgMatches) {
    let mut matches = Cli::command().get_matches();
    match Cli::from_arg_matches(&matches) {
        Ok(cli) => {
            while let Some((_, sub_matches)) = matches.remove_subcommand() {
                matches = sub_matches;
            }
            (cli, matches)
        }
        Err(error) => error.format(&mut Cli::command()).exit(),
    }
}

/// Ends the process because of two flags that exclude each other, as clap does.
pub fn conflict(text: &str) -> ! {
    Cli::command().error(ErrorKind::ArgumentConflict, text).exit()
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::{Cli, Command, ConfigCommand};

    #[test]
    fn the_command_line_is_well_formed() {
        Cli::command().debug_assert();
    }

    #[test]
    fn the_agent_runs_with_and_without_its_command() {
        let bare = Cli::parse_from(["quorated", "--cluster", "c", "--seed", "a:1", "--seed", "b:2"]);
        assert!(bare.command.is_none());
        let run = Cli::parse_from(["quorated", "run", "--config", "q.toml"]);
        assert!(matches!(run.command, Some(Command::Run(run)) if run.settings.config == Some("q.toml".into())));
        assert!(Cli::try_parse_from(["quorated", "--cluster", "c", "dev"]).is_err());
    }

    #[test]
    fn dev_takes_flags_for_its_nodes() {
        let cli = Cli::parse_from(["quorated", "dev", "--nodes", "5", "--respawn", "--", "--heartbeat", "50ms"]);
        let Some(Command::Dev(dev)) = cli.command else { panic!("it is dev") };
        assert_eq!((dev.nodes, dev.base_port, dev.respawn, dev.extra.len()), (5, 7400, true, 2));
        for bad in [["--nodes", "0"], ["--nodes", "51"], ["--base-port", "80"]] {
            assert!(Cli::try_parse_from(["quorated", "dev", bad[0], bad[1]]).is_err());
        }
    }

    #[test]
    fn config_check_and_show_are_parsed() {
        let parse =
            |args: &[&str]| Cli::try_parse_from([&["quorated", "config"], args].concat()).map(|cli| cli.command);
        for args in [&["check", "q.toml"][..], &["check", "--config", "q.toml"]] {
            let Ok(Some(Command::Config(ConfigCommand::Check { file, config }))) = parse(args) else {
                panic!("{args:?}")
            };
            assert_eq!(file.or(config).unwrap().to_str(), Some("q.toml"));
        }
        assert!(parse(&["check"]).is_err() && parse(&["check", "a", "--config", "b"]).is_err());
        for args in [&["show", "q.toml", "--cluster", "c"][..], &["show", "--cluster", "c"]] {
            assert!(matches!(parse(args), Ok(Some(Command::Config(ConfigCommand::Show { .. })))), "{args:?}");
        }
    }
}
