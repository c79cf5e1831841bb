//! The process that feeds the watchdog. One thread serves the agent, and the main thread feeds.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, BufReader, Write as _},
    os::unix::net::{UnixListener, UnixStream},
    path::{Path, PathBuf},
    process::ExitCode,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
    time::Duration,
};

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

use super::{Properties, Request, SOCKET, device::Device};
use crate::{
    folder::Folder,
    moment::Moment,
    wire::{self, MAX_LAUNCH_BYTES},
};

/// Time between two writes to the device.
const FEED_INTERVAL: Duration = Duration::from_millis(100);
/// Time for the agent to connect to a new feeder.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The nice value of the feeder. A busy machine must not starve it.
const NICE: i32 = -20;

#[derive(Default)]
struct State {
    /// The last request of the agent that is connected.
    request: Option<Request>,
    /// The deadlines of earlier connections, until their instances have ended.
    inherited: BTreeMap<String, Moment>,
    devices: BTreeMap<PathBuf, Device>,
    had_request: bool,
}

/// Runs the feeder in the working folder. Returns when no agent is connected and all devices are disarmed.
pub fn main() -> ExitCode {
    if run().is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn run() -> io::Result<()> {
    let _ = rustix::process::setsid();
    let _ = rustix::process::setpriority_process(None, NICE);
    let _ = fs::write("/proc/self/oom_score_adj", "-1000");
    fs::write("/proc/self/comm", "quorate-feeder")?;
    for signal in [SIGTERM, SIGINT, SIGHUP] {
        // An exit would reset the machine.
        signal_hook::flag::register(signal, Arc::default())?;
    }
    let _lock = Folder::new(Path::new(".")).lock()?.ok_or(io::ErrorKind::AddrInUse)?;
    let _ = fs::remove_file(SOCKET);
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
    let listener = UnixListener::bind(SOCKET)?;
    let state = Arc::new(Mutex::new(State::default()));
    let shared = Arc::clone(&state);
    thread::Builder::new().spawn(move || {
        for stream in listener.incoming().flatten() {
            let _ = serve(&stream, &shared);
            lock(&shared).disconnect();
        }
    })?;
    let connect_deadline = Moment::now().after(CONNECT_TIMEOUT);
    loop {
        thread::sleep(FEED_INTERVAL);
        let mut state = lock(&state);
        state.feed();
        if state.request.is_none()
            && state.devices.is_empty()
            && (state.had_request || connect_deadline < Moment::now())
        {
            // The lock stays, so that no late request arms a device that nobody feeds.
            std::mem::forget(state);
            return fs::remove_file(SOCKET);
        }
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

fn serve(mut stream: &UnixStream, state: &Mutex<State>) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    while let Some(line) = wire::read_line(&mut reader, MAX_LAUNCH_BYTES)? {
        let response = lock(state).update(wire::decode(&line)?);
        stream.write_all(&wire::encode(&response)?)?;
    }
    Ok(())
}

impl State {
    fn update(&mut self, request: Request) -> Result<Properties, String> {
        let path = request.device.clone();
        self.inherited.retain(|folder, _| !request.deadlines.contains_key(folder));
        (self.request, self.had_request) = (Some(request), true);
        if !self.devices.contains_key(&path) {
            self.devices
                .insert(path.clone(), Device::open(&path).map_err(|error| format!("{}: {error}", path.display()))?);
        }
        Ok(self.devices[&path].properties)
    }

    fn disconnect(&mut self) {
        self.inherited.extend(self.request.take().unwrap_or_default().deadlines);
    }

    /// Feeds the devices, unless an instance is overdue. Disarms those that are not needed.
    fn feed(&mut self) {
        let now = Moment::now();
        // A removed folder says nothing about its instance.
        let is_in_use = |folder: &String| Folder::new(Path::new(folder)).is_in_use() || !Path::new(SOCKET).exists();
        self.inherited.retain(|folder, deadline| *deadline > now || is_in_use(folder));
        let mut deadlines = self.request.iter().flat_map(|request| &request.deadlines).chain(&self.inherited);
        if deadlines.any(|(folder, deadline)| *deadline <= now && is_in_use(folder)) {
            return;
        }
        let is_needed = |path: &PathBuf| {
            !self.inherited.is_empty() || self.request.as_ref().is_some_and(|request| request.device == *path)
        };
        self.devices.retain(|path, device| (is_needed(path) || !device.disarm()) && device.feed().is_ok());
    }
}
