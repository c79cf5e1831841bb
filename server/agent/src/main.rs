//! The entry point of `quorated`: parses the command line, and runs the subcommand.

// These macros panic when the reader is gone.
#![warn(clippy::print_stdout, clippy::print_stderr)]

use std::{os::unix::process::CommandExt, path::Path, process::ExitCode, time::Duration};

use clap::{ArgMatches, parser::ValueSource};
use quorate_agent::{
    agent::{self, Runtimes},
    cli::{self, Command, ConfigCommand, RunArgs},
    dev,
    error::AgentError,
    init, join,
    output::{print_error, print_line, print_result},
    parent,
};
use quorate_agent_config::{Config, memory::memory_limit};
use quorate_agent_definition::{UNIT_COMMAND, UNMOUNT, ocf_roles::SEQUENCE_COMMAND, roles::ROLE_COMMAND};
use quorate_agent_host::{logging, own_program::OWN_PROGRAM, scheduling};
use quorate_agent_level::upgrade::installed::{self, Description};
use quorate_agent_services::{
    CALL_GUARD_COMMAND, FEEDER_COMMAND,
    end_report::{self, ENDED_COMMAND},
    roles, unmount,
};
use quorate_processes::UNAVAILABLE;
use quorate_tls::FileError;
use rustix::process::{getpriority_process, setpriority_process};
use tokio::runtime::Builder;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The subcommand that makes this program the parent of a service instead of an agent.
const RUNNER_COMMAND: &str = "runner";
/// Amount by which the nice value of time-critical threads is below the usual one.
const NICE_BOOST: i32 = 10;
/// Up to this memory limit in bytes, the allocator returns freed memory at once.
const LOW_MEMORY_BYTES: usize = 256 * 1024 * 1024;
const PURGE_DELAY: &str = "MIMALLOC_PURGE_DELAY";

fn main() -> ExitCode {
    // A process that was started by OWN_PROGRAM has the name "exe" until here.
    let _ = std::fs::write("/proc/self/comm", env!("CARGO_BIN_NAME"));
    if let Some(code) = quorate_agent_pacemaker::run_if_named() {
        return code;
    }
    // A runner gets its instructions over standard input: it needs no command line, and little memory. The helper
    // commands that a runner executes have few arguments.
    match std::env::args_os().nth(1) {
        Some(subcommand) if subcommand == RUNNER_COMMAND => return quorate_processes::runner::main(),
        Some(subcommand) if subcommand == UNIT_COMMAND => return run_unit_command(),
        Some(subcommand) if subcommand == UNMOUNT => return unmount::main(),
        Some(subcommand) if subcommand == ROLE_COMMAND => return roles::role::main(),
        Some(subcommand) if subcommand == SEQUENCE_COMMAND => return roles::sequence::main(),
        Some(subcommand) if subcommand == FEEDER_COMMAND => return quorate_processes::watchdog::main(),
        Some(subcommand) if subcommand == CALL_GUARD_COMMAND => return quorate_processes::call_guard::main(),
        Some(subcommand) if subcommand == ENDED_COMMAND => return end_report::main(),
        _ => {}
    }
    let (cli, matches) = cli::parse();
    let result = match cli.command {
        None => run(&cli.run, &matches),
        Some(Command::Run(args)) => run(&args, &matches),
        Some(Command::Init(args)) => init::run(&args),
        Some(Command::Join(args)) => join::run(&args),
        Some(Command::Dev(args)) => dev::run(&args),
        Some(Command::Config(ConfigCommand::Check { file, config })) => check(&file.or(config).unwrap_or_default()),
        Some(Command::Config(ConfigCommand::Show { file, .. })) => show(file.as_deref(), &matches),
    };
    if let Err(error) = &result {
        logging::print(&format!("quorated: {error}"));
    }
    logging::flush();
    result.map_or_else(|error| error.exit_code(), |()| ExitCode::SUCCESS)
}

/// Runs a command on a systemd unit. Reports a failure to stderr and to the runner.
fn run_unit_command() -> ExitCode {
    // When run by hand, there is no runner to notify.
    let notify_begun = || match quorate_processes::notify("BEGUN=1") {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    };
    let mounts = unmount::InstanceMounts::of_this_process().inspect(unmount::InstanceMounts::reject_false_confirmation);
    match quorate_systemd::main(std::env::args().skip(2), notify_begun, mounts) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            print_error(&error);
            let _ = quorate_processes::notify(&format!("STATUS={error}"));
            match error {
                _ if error.is_unavailable() => UNAVAILABLE.into(),
                _ if error.is_temporary() => quorate_systemd::TEMPORARY_FAILURE.into(),
                _ => ExitCode::FAILURE,
            }
        }
    }
}

fn run(args: &RunArgs, matches: &ArgMatches) -> Result<(), AgentError> {
    if args.describe {
        let config = Config::load(matches)?;
        agent::check_tls_files(&config)?;
        let description = Description::of(&config);
        print_result(&serde_json::to_string(&description).map_err(AgentError::runtime)?)?;
        return Ok(());
    }
    // mimalloc keeps freed memory for a second, which is tens of megabytes under large writes. It reads its options before `main`.
    if memory_limit() <= LOW_MEMORY_BYTES && std::env::var_os(PURGE_DELAY).is_none() {
        return Err(reexec(Path::new(OWN_PROGRAM), &[(PURGE_DELAY, "0")]));
    }
    quorate_processes::runner::set_close_on_exec();
    if let Some(pid) = args.die_with_parent {
        parent::die_with(pid)?;
    }
    let config = Config::load(matches)?;
    logging::init(&config.log).map_err(AgentError::runtime)?;
    for warning in config.warnings() {
        tracing::warn!("{warning}");
    }
    let start = |mut builder: Builder| {
        builder.enable_all().build().map_err(|error| AgentError::Runtime(format!("cannot start: {error}")))
    };
    let workers = |count| {
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(count);
        builder
    };
    let start_adaptive = |mut builder: Builder| {
        scheduling::follow_load(&mut builder);
        start(builder)
    };
    // One thread is the node, one is for consensus. The others serve clients, on all processors but the one that the node
    // needs: a request that moves between more threads than there are processors waits for them to wake up.
    let client_threads =
        std::thread::available_parallelism().map_or(1, |processors| processors.get().saturating_sub(1).max(1));
    let (serving, services) = (start_adaptive(workers(client_threads))?, start(workers(1))?);
    // Raise the priority of this thread, and of the threads that it starts from here on. Services that start by the
    // hundred, or any other program that takes all processors, must not delay heartbeats. Services are started by
    // threads with the usual priority, and inherit that.
    let usual_priority = getpriority_process(None).unwrap_or_default();
    if config.timing.priority {
        let _ = setpriority_process(None, usual_priority - NICE_BOOST);
        scheduling::enable();
    }
    let (node, consensus) = (start_adaptive(Builder::new_current_thread())?, start_adaptive(workers(1))?);
    let runtimes = Runtimes { serving: serving.handle(), consensus: consensus.handle(), services: services.handle() };
    let result = node.block_on(agent::run(config, runtimes));
    // A DNS look-up may still be pending, but its result is no longer needed.
    for runtime in [serving, consensus, services, node] {
        runtime.shutdown_timeout(Duration::from_secs(1));
    }
    // A restarted program begins with the usual priority.
    let _ = setpriority_process(None, usual_priority);
    scheduling::reset();
    quorate_processes::file_limit::restore(std::process::id());
    match result {
        Err(AgentError::Renewed) => Err(reexec(Path::new(OWN_PROGRAM), &[])),
        Err(AgentError::Restart) => {
            tracing::error!("{}; the agent goes on with its present program", reexec(installed::path(), &[]));
            Err(reexec(Path::new(OWN_PROGRAM), &[]))
        }
        result => result,
    }
}

/// Replaces this process with `program`, with the same arguments and these additional variables. Returns only on failure.
fn reexec(program: &Path, variables: &[(&str, &str)]) -> AgentError {
    let mut args = std::env::args_os();
    let name = args.next().unwrap_or_default();
    logging::flush();
    let error = std::process::Command::new(program).arg0(name).args(args).envs(variables.iter().copied()).exec();
    AgentError::Runtime(format!("cannot start {}: {error}", program.display()))
}

fn check(file: &Path) -> Result<(), AgentError> {
    let config = Config::from_file(file)?;
    for warning in config.warnings() {
        print_error(format_args!("{}: warning: {warning}", file.display()));
    }
    match agent::check_tls_files(&config) {
        // The check may run on another machine, or as another user.
        Err(error @ AgentError::Tls { source: FileError::Read { .. }, .. }) => {
            print_error(format_args!("{}: warning: {error}; the agent needs this file", file.display()));
            print_line(format_args!("{}: good, but its TLS files were not checked", file.display()));
        }
        result => result.map(|()| print_line(format_args!("{}: good", file.display())))?,
    }
    Ok(())
}

fn show(file: Option<&Path>, matches: &ArgMatches) -> Result<(), AgentError> {
    let config = match file {
        Some(_) if matches.value_source("config") == Some(ValueSource::CommandLine) => {
            cli::conflict("the configuration file was given twice: as FILE and with --config")
        }
        Some(file) => Config::load_with_file(Some(file), matches)?,
        None => Config::load(matches)?,
    };
    print_result(&config.to_toml())
}
