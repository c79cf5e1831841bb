//! Test fixtures: a temporary folder for one service, and functions that wait for conditions.

use std::{
    ffi::OsString,
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use quorate_processes::{
    AdoptOutcome, EndRecord, Event, Hook, Instance, Kind, Launch, LaunchError, Program, RightToRun, RunId, adopt,
};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::sync::mpsc::Receiver;

/// Timeout of waits, with a wide margin for a busy machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// The program that is both the runner and the notification tool of services.
pub(crate) const TOOL: &str = env!("CARGO_BIN_EXE_quorate-runner-for-tests");

/// The temporary folder and the run id of one service.
pub(crate) struct Fixture {
    root: TempDir,
    pub run: RunId,
}

/// A service that was launched or adopted.
pub(crate) struct Service {
    pub instance: Instance,
    pub events: Receiver<Event>,
    pub seen: Vec<Event>,
}

impl Fixture {
    pub(crate) fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        fs::set_permissions(root.path(), fs::Permissions::from_mode(0o755)).unwrap();
        Self { root, run: RunId::new() }
    }

    pub(crate) fn root(&self) -> &Path {
        self.root.path()
    }

    /// The folder of the instance.
    pub(crate) fn folder(&self) -> PathBuf {
        self.root.path().join("instances/one")
    }

    /// A file that a service under test writes or reads.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    /// A shell script as a daemon: `$TOOL` is the tool, and its working folder is the temporary folder.
    pub(crate) fn daemon(&self, script: &str) -> Program {
        self.program(Kind::Daemon { argv: sh(script) })
    }

    pub(crate) fn program(&self, kind: Kind) -> Program {
        let mut program = Program::new(kind);
        program.environment.variables.insert("TOOL".into(), TOOL.into());
        if let Ok(path) = std::env::var("PATH") {
            program.environment.variables.insert("PATH".into(), path);
        }
        program.folder = Some(self.root.path().to_owned());
        program
    }

    pub(crate) async fn try_launch(&self, program: Program, right: RightToRun) -> Result<Service, LaunchError> {
        self.try_launch_with(program, right, None).await
    }

    pub(crate) async fn try_launch_with(
        &self,
        program: Program,
        right: RightToRun,
        hook: Option<Hook>,
    ) -> Result<Service, LaunchError> {
        let launch = Launch { run: self.run, program, right, hook };
        let (instance, events) = Instance::launch(&self.folder(), &[OsString::from(TOOL)], launch).await?;
        Ok(Service { instance, events, seen: Vec::new() })
    }

    pub(crate) async fn launch(&self, program: Program, right: RightToRun) -> Service {
        self.try_launch(program, right).await.unwrap_or_else(|error| panic!("not launched: {error}"))
    }

    /// Launches a program with an unlimited right to run.
    pub(crate) async fn start(&self, program: Program) -> Service {
        self.launch(program, RightToRun::Forever).await
    }

    /// Starts a program, and waits until it is ready.
    pub(crate) async fn start_ready(&self, program: Program) -> Service {
        let mut service = self.start(program).await;
        service.expect_event(Event::Ready).await;
        service
    }

    pub(crate) async fn adopt(&self) -> Service {
        match adopt(&self.folder()).await {
            Ok(AdoptOutcome::Running(instance, events)) => Service { instance: *instance, events, seen: Vec::new() },
            other => panic!("nothing to adopt: {other:?}"),
        }
    }

    /// Waits until a service has written a number into a file, and returns it.
    pub(crate) async fn read_number(&self, name: &str) -> i32 {
        let read = || fs::read_to_string(self.file(name)).ok()?.strip_suffix('\n')?.parse().ok();
        wait_for(name, read).await
    }

    /// Waits for the end of the instance, and returns it. Releases a runner that only stays to report the end.
    pub(crate) async fn wait_for_end(&self) -> EndRecord {
        wait_for("its end", || self.folder().join("end.json").exists().then_some(())).await;
        match adopt(&self.folder()).await {
            Ok(AdoptOutcome::Gone(end)) => end,
            other => panic!("it is not gone: {other:?}"),
        }
    }

    /// Waits until nothing of the run is left.
    pub(crate) async fn wait_for_cleanup(&self) {
        self.wait_for_end().await;
        wait_for("the end of all processes", || self.processes().is_empty().then_some(())).await;
    }

    /// Returns all processes with this run in their environment, and the runner, which is found by its working folder.
    pub(crate) fn processes(&self) -> Vec<i32> {
        let variable = format!("QUORATE_RUN={}", self.run);
        let is_ours = |pid: &i32| {
            fs::read(format!("/proc/{pid}/environ"))
                .is_ok_and(|bytes| bytes.windows(variable.len()).any(|window| window == variable.as_bytes()))
                || fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|path| path.starts_with(self.root()))
        };
        let pids = fs::read_dir("/proc").unwrap().filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
        pids.filter(is_ours).collect()
    }
}

impl Drop for Fixture {
    fn drop(&mut self) {
        let pids = self.processes();
        for pid in &pids {
            signal(*pid, Signal::KILL);
        }
        if !std::thread::panicking() {
            assert!(pids.is_empty(), "these were left: {pids:?}");
        }
    }
}

impl Service {
    /// Waits for the next event that `matcher` accepts. Earlier events are kept in `seen`.
    pub(crate) async fn wait<T>(&mut self, description: &str, mut matcher: impl FnMut(&Event) -> Option<T>) -> T {
        let next = async {
            loop {
                let event = self.events.recv().await?;
                self.seen.push(event);
                if let Some(value) = self.seen.last().and_then(&mut matcher) {
                    return Some(value);
                }
            }
        };
        let value = tokio::time::timeout(TIMEOUT, next).await;
        value.ok().flatten().unwrap_or_else(|| panic!("{description} did not come, but {:?}", self.seen))
    }

    pub(crate) async fn expect_event(&mut self, expected: Event) {
        self.wait(&format!("{expected:?}"), |event| (*event == expected).then_some(())).await;
    }

    pub(crate) async fn wait_for_pid(&mut self) -> i32 {
        self.wait("the start", |event| if let Event::Started { pid } = event { Some(*pid) } else { None }).await
    }

    pub(crate) async fn wait_for_end(&mut self) -> EndRecord {
        let end = self.wait("the end", |event| if let Event::Gone(end) = event { Some(end.clone()) } else { None });
        let end = end.await;
        let _ = self.instance.release();
        self.wait_for_runner_exit().await;
        end
    }

    /// Kills the runner, and waits for its exit.
    pub(crate) async fn kill_runner(&mut self) {
        signal(self.instance.runner().pid, Signal::KILL);
        self.expect_event(Event::Lost).await;
        self.wait_for_runner_exit().await;
    }

    async fn wait_for_runner_exit(&self) {
        wait_for("the end of the runner", || (!self.instance.runner().is_alive()).then_some(())).await;
    }

    /// Stops it, and waits until nothing is left.
    pub(crate) async fn stop(&mut self) -> EndRecord {
        self.instance.stop(None).unwrap();
        self.wait_for_end().await
    }
}

pub(crate) fn sh(script: &str) -> Vec<String> {
    ["sh", "-c", script].map(str::to_owned).to_vec()
}

pub(crate) fn signal(pid: i32, signal: Signal) {
    let _ = Pid::from_raw(pid).map(|pid| kill_process(pid, signal));
}

/// Returns the state letter of a process, or `None` if it does not exist or has exited.
pub(crate) fn state(pid: i32) -> Option<char> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let letter = stat.rsplit(')').next()?.trim_start().chars().next()?;
    (!matches!(letter, 'Z' | 'X')).then_some(letter)
}

/// Whether a process is frozen. A process that has called `vfork` is blocked by its stopped child.
pub(crate) fn is_frozen(pid: i32) -> bool {
    matches!(state(pid), Some('T' | 'D'))
}

pub(crate) async fn wait_for<T>(description: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(value) = poll() {
            return value;
        }
        assert!(start.elapsed() < TIMEOUT, "{description}: not within {TIMEOUT:?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
