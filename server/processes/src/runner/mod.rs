//! The runner: a small process that is the parent of one start of a service, and outlives the agent.
//!
//! ```text
//!   mod.rs       start-up: reads the launch request, locks the folder, starts the program, responds
//!   state.rs     state of the loop: phase of the instance, current job, connected agent
//!   machine.rs   the event loop: one input at a time, expired deadlines first
//!     job.rs        starts the programs of a service, and handles their exits and timeouts
//!     actions.rs    promotions and other commands that clients request
//!     agent.rs      agents that connect and disconnect, and the orphan policy
//!     stopping.rs   stop signal, then SIGKILL, until the kernel reports that no child is left
//!     freezing.rs   SIGSTOP and SIGCONT to all processes
//!     signals.rs    signals to some or all processes of the instance
//!     hook.rs       reports the end when no agent is connected
//!   children.rs, timer.rs, connection.rs, notify.rs: a thread each, which waits and wakes the loop
//!   daemons.rs   a thread that records detached children, in case the runner is killed
//!   tripwires.rs a thread that has the kernel kill the processes of a daemon or a task with the runner
//!   writer.rs    a thread that changes files while the instance has processes
//!   log/         the output, in threads of its own
//! ```
//!
//! The loop waits only for its inputs: never for an agent, the disk of the log, or a process. It writes files itself
//! only before the first process starts and after the last has ended. After a failed stop, it waits up to 1 s for the
//! confirmation file.
//!
//! The runner keeps no descriptor of the agent open, and passes none on (descriptors.rs).

mod actions;
mod agent;
mod children;
mod connection;
mod daemons;
mod descriptors;
mod error_log;
mod freezing;
mod hook;
mod input;
mod job;
mod log;
mod machine;
mod notify;
mod signals;
mod state;
mod stopping;
mod thread;
mod timer;
mod tripwires;
mod writer;

use std::{
    env, fs,
    fs::File,
    io::{self, BufReader, Write as _},
    process::ExitCode,
    sync::mpsc::{SyncSender, sync_channel},
};

pub use descriptors::set_close_on_exec;
use input::{INPUT_CAPACITY, Input};
use machine::Machine;
use signal_hook::{
    consts::{SIGHUP, SIGINT, SIGTERM},
    iterator::Signals,
};
use thread::thread;

use crate::{
    folder::Folder,
    launch::{Launch, LaunchResponse},
    process::become_subreaper,
    refusal::Refusal,
    runner_scan::RUNNER_NAME,
    spawn::Spawner,
    wire::{self, MAX_LAUNCH_BYTES},
};

/// Entry point of the runner: reads a launch from stdin, answers on stdout, and returns when no process of the service
/// is left.
///
/// The working folder must be the folder of the instance. Call it from a program's `main` before any thread starts.
pub fn main() -> ExitCode {
    match descriptors::close_inherited().map_err(|error| Refusal::System(error.to_string())).and_then(|()| start()) {
        Ok(machine) => {
            machine.run();
            writer::flush();
            ExitCode::SUCCESS
        }
        Err(refusal) => {
            let _ = respond(&LaunchResponse::Refused(refusal));
            ExitCode::FAILURE
        }
    }
}

fn start() -> Result<Machine, Refusal> {
    let system = |error: io::Error| Refusal::System(error.to_string());
    detach().map_err(system)?;
    let launch = read_launch()?;
    launch.program.validate()?;
    crate::mark::set(launch.run);
    let folder = Folder::new(&env::current_dir().map_err(system)?);
    let lock = folder.lock().map_err(system)?.ok_or(Refusal::Occupied)?;
    let spawner = Spawner::new(folder.clone(), &launch.program)?;
    folder.clear().map_err(system)?;
    let result = prepare(launch, spawner, lock).map_err(system)?.start();
    match result {
        Ok(machine) => {
            // The launcher may be gone. Then no agent connects, and the runner notices that.
            let _ = respond(&LaunchResponse::Running { runner: machine.record.runner });
            Ok(machine)
        }
        Err(refusal) => {
            let _ = folder.clear();
            Err(refusal)
        }
    }
}

/// Detaches from the launcher's terminal, becomes a subreaper, and sets the process name.
fn detach() -> io::Result<()> {
    // This fails for a group leader, which already has its own group.
    let _ = rustix::process::setsid();
    become_subreaper()?;
    fs::write("/proc/self/comm", RUNNER_NAME)
}

fn read_launch() -> Result<Launch, Refusal> {
    let line = wire::read_line(&mut BufReader::new(io::stdin()), MAX_LAUNCH_BYTES)
        .map_err(|error| Refusal::Invalid(format!("the launch cannot be read: {error}")))?
        .ok_or_else(|| Refusal::Invalid("there is no launch".into()))?;
    wire::decode(&line).map_err(|error| Refusal::Invalid(format!("the launch makes no sense: {error}")))
}

/// Creates the sockets and threads, before any process can need them.
fn prepare(launch: Launch, spawner: Spawner, lock: File) -> io::Result<Machine> {
    let null = File::options().read(true).write(true).open("/dev/null")?;
    rustix::stdio::dup2_stdin(&null)?;
    let (sender, inputs) = sync_channel(INPUT_CAPACITY);
    connection::listen(spawner.folder(), sender.clone())?;
    if !launch.program.actions.is_empty() {
        actions::listen(spawner.folder(), sender.clone())?;
    }
    let notify_socket = notify::NotifySocket::start(spawner.folder(), spawner.account(), sender.clone())?;
    listen_to_signals(sender.clone())?;
    daemons::start_recorder(spawner.folder().clone(), launch.run)?;
    Machine::new(launch, spawner, lock, notify_socket, sender, inputs)
}

fn listen_to_signals(inputs: SyncSender<Input>) -> io::Result<()> {
    let mut signals = Signals::new([SIGTERM, SIGINT, SIGHUP])?;
    thread("signals", move || {
        for _ in signals.forever() {
            if inputs.send(Input::Terminate).is_err() {
                return;
            }
        }
    })
}

/// Sends the response to the launcher, and disconnects from it.
fn respond(response: &LaunchResponse) -> io::Result<()> {
    let result = wire::encode(response).and_then(|line| {
        let mut out = io::stdout().lock();
        out.write_all(&line)?;
        out.flush()
    });
    let null = File::options().write(true).open("/dev/null")?;
    rustix::stdio::dup2_stdout(&null)?;
    result
}
