//! Stand-ins for the commands of Pacemaker that resource agents call.
//!
//! The agent's program becomes a stand-in when it is started through a link with one of the names in [`COMMANDS`]. Each
//! command has a module that parses its arguments and formats its output. All I/O is behind [`Cluster`].

mod attrd_updater;
mod attributes;
mod cibadmin;
mod cluster;
mod connection;
mod crm_attribute;
mod crm_mon;
mod crm_node;
mod crm_resource;
mod environment;
mod failure;
mod nodes;
mod options;
mod pacemakerd;
mod resources;
mod xml;

use std::{
    env,
    io::{self, ErrorKind, Write},
    path::PathBuf,
    process::ExitCode,
};

pub use cluster::Cluster;
pub use connection::Connection;
pub use environment::Environment;
pub use failure::{Code, Failure};

/// The names under which this program is a stand-in.
pub const COMMANDS: [&str; 8] =
    ["attrd_updater", "cibadmin", "crm_attribute", "crm_master", "crm_mon", "crm_node", "crm_resource", "pacemakerd"];

/// The text that a successful call prints.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Output {
    /// The text for standard output.
    pub stdout: String,
    /// The text for standard error.
    pub stderr: String,
}

impl From<String> for Output {
    fn from(stdout: String) -> Self {
        Self { stdout, stderr: String::new() }
    }
}

/// Runs the stand-in that this process was started as, if any.
#[must_use]
pub fn run_if_named() -> Option<ExitCode> {
    let mut words = env::args_os();
    let program = PathBuf::from(words.next()?);
    let command = COMMANDS.into_iter().find(|command| program.file_name().is_some_and(|name| name == *command))?;
    let environment = Environment::of_this_process();
    let result = match words.map(std::ffi::OsString::into_string).collect::<Result<Vec<_>, _>>() {
        Ok(arguments) => run(command, &arguments, &environment, &Connection::new(&environment)),
        Err(word) => Err(Failure::usage(format!("{command}: {} is not valid UTF-8", word.display()))),
    };
    Some(match result.and_then(|output| print(&output)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if !failure.message.is_empty() {
                let _ = writeln!(io::stderr(), "{}", failure.message);
            }
            ExitCode::from(failure.code as u8)
        }
    })
}

/// Runs one of the [`COMMANDS`].
///
/// # Errors
/// A [`Failure`] whose message names the call.
pub fn run(
    command: &str,
    arguments: &[String],
    environment: &Environment,
    cluster: &dyn Cluster,
) -> Result<Output, Failure> {
    dispatch(command, arguments, environment, cluster).map_err(|failure| failure.of_call(command, arguments))
}

fn dispatch(
    command: &str,
    arguments: &[String],
    environment: &Environment,
    cluster: &dyn Cluster,
) -> Result<Output, Failure> {
    match arguments {
        [only] if only == "-$" || only == "--version" => return Ok(pacemakerd::version().into()),
        // Resource agents hand `crm_mon` a copy of the live state in this way.
        _ if matches!(command, "crm_mon" | "crm_node" | "pacemakerd") => {}
        _ if environment.has_offline_cib() => return Err(Failure::unsupported("a CIB in CIB_file or CIB_shadow")),
        _ => {}
    }
    match command {
        "attrd_updater" => attrd_updater::run(arguments, environment, cluster).map(Output::from),
        "cibadmin" => cibadmin::run(arguments, environment, cluster).map(Output::from),
        "crm_attribute" => crm_attribute::run(arguments, environment, cluster).map(Output::from),
        "crm_master" => crm_attribute::run_crm_master(arguments, environment, cluster).map(Output::from),
        "crm_mon" => crm_mon::run(arguments, cluster).map(Output::from),
        "crm_node" => crm_node::run(arguments, environment, cluster).map(Output::from),
        "crm_resource" => crm_resource::run(arguments, environment, cluster),
        "pacemakerd" => pacemakerd::run(arguments, environment).map(Output::from),
        _ => Err(Failure::unsupported("this command")),
    }
}

fn print(output: &Output) -> Result<(), Failure> {
    let _ = io::stderr().write_all(output.stderr.as_bytes());
    let mut stdout = io::stdout().lock();
    match stdout.write_all(output.stdout.as_bytes()).and_then(|()| stdout.flush()) {
        // `grep -q` leaves at its first match.
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(Failure::new(Code::Error, format!("cannot write the output: {error}")))
        }
        _ => Ok(()),
    }
}
