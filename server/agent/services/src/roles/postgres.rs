//! Ends a PostgreSQL server where the resource agent `pgsqlms` cannot. After a crash its `stop` fails, and its `monitor` may
//! wait for ever. With an error in the configuration, all its actions fail. An operator may have started the server, so
//! the runner need not know its processes.

use std::{
    env, fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_processes::ProcessId;
use rustix::process::Signal;
use tokio::time::{Instant, sleep};

/// The default of the resource agent's parameter `pgdata`.
const DEFAULT_FOLDER: &str = "/var/lib/pgsql/data";
/// Time in which processes end after SIGKILL, or after their postmaster.
const EXIT_TIME: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The server of a data folder.
pub(super) struct Server {
    folder: PathBuf,
}

/// The processes of PostgreSQL on this machine that may belong to a server.
#[derive(Default)]
struct Processes {
    own: Vec<ProcessId>,
    /// Those whose server is unknown: the folder is wrong, or they belong to another user.
    unknown: Vec<ProcessId>,
}

impl Server {
    /// Returns the server in the parameters of a resource agent; none unless that is `pgsqlms`.
    pub(super) fn of(agent: &str) -> Option<Self> {
        let parameter = |name: &str| env::var(format!("OCF_RESKEY_{name}")).ok().filter(|value| !value.is_empty());
        let folder = parameter("datadir").or_else(|| parameter("pgdata")).unwrap_or_else(|| DEFAULT_FOLDER.to_owned());
        Path::new(agent).ends_with("pgsqlms").then(|| Self { folder: folder.into() })
    }

    /// Returns whether the server certainly has no process, whoever has started it.
    pub(super) fn has_ended(&self) -> bool {
        self.find_processes().is_ok_and(|found| found.own.is_empty() && found.unknown.is_empty())
    }

    /// Requests a fast shutdown, and waits for it. Fails if processes outlast the postmaster.
    pub(super) async fn shut_down(&self) -> Result<(), String> {
        let text = fs::read_to_string(self.folder.join("postmaster.pid")).unwrap_or_default();
        let postmaster = text.lines().next().and_then(|line| line.parse::<i32>().ok());
        if let Some(process) = self.own_processes()?.into_iter().find(|process| Some(process.pid) == postmaster) {
            let is_signaled = process.signal(Signal::INT).is_ok();
            while is_signaled && process.is_alive() {
                sleep(POLL_INTERVAL).await;
            }
        }
        self.await_end(false).await
    }

    /// Kills the processes that certainly belong to the server. Fails if one remains.
    pub(super) async fn kill(&self) -> Result<(), String> {
        self.await_end(true).await
    }

    async fn await_end(&self, kills: bool) -> Result<(), String> {
        let deadline = Instant::now() + EXIT_TIME;
        loop {
            let processes = self.own_processes()?;
            let Some(first) = processes.first() else { return Ok(()) };
            if Instant::now() >= deadline {
                return Err(format!("PostgreSQL's process {} still uses {}", first.pid, self.folder.display()));
            }
            for process in processes.into_iter().filter(|_| kills) {
                // The process may have ended meanwhile. Any other error shows in the next round.
                let _ = process.signal(Signal::KILL);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn own_processes(&self) -> Result<Vec<ProcessId>, String> {
        let found = self.find_processes().map_err(|error| format!("cannot search /proc for PostgreSQL: {error}"))?;
        Ok(found.own)
    }

    /// Finds the processes by their working folder, which is the data folder in all of them.
    fn find_processes(&self) -> io::Result<Processes> {
        let identity = |path: &Path| fs::metadata(path).map(|found| (found.dev(), found.ino()));
        let data = identity(&self.folder).ok().filter(|_| self.folder.join("PG_VERSION").exists());
        let mut found = Processes::default();
        for entry in fs::read_dir("/proc")? {
            let entry = entry?;
            let pid = entry.file_name().to_str().and_then(|name| name.parse().ok());
            let (Some(pid), process) = (pid, entry.path()) else { continue };
            let name = match fs::read(process.join("comm")) {
                Ok(name) => String::from_utf8_lossy(&name).into_owned(),
                // The process has ended.
                Err(_) if !process.join("comm").exists() => continue,
                Err(error) => return Err(error),
            };
            if (name.contains("postgres") || name.contains("postmaster"))
                && let Some(id) = ProcessId::of(pid)
            {
                match (identity(&process.join("cwd")), data) {
                    (Err(error), _) if error.kind() == io::ErrorKind::NotFound => {}
                    (Ok(folder), Some(data)) => found.own.extend((folder == data).then_some(id)),
                    _ => found.unknown.push(id),
                }
            }
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use std::{
        io::Read as _,
        os::unix::{fs::symlink, process::ExitStatusExt as _},
        process::{Child, Command, Stdio},
    };

    use super::*;

    /// Starts a process that looks like the postmaster of this folder.
    fn start_server(folder: &Path) -> Child {
        let program = folder.join("postgres");
        fs::write(folder.join("PG_VERSION"), "15").unwrap();
        symlink("/bin/sh", &program).unwrap();
        let mut command = Command::new(program);
        command.args(["-c", "echo; read line"]).current_dir(folder).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().unwrap();
        process.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        process
    }

    #[tokio::test]
    async fn p1_server_that_no_runner_has_started_is_found_and_killed() {
        let folder = tempfile::tempdir().unwrap();
        let mut process = start_server(folder.path());
        let (server, wrong) = (Server { folder: folder.path().into() }, Server { folder: folder.path().join("wrong") });
        wrong.kill().await.unwrap();
        assert!(!server.has_ended() && !wrong.has_ended());
        // Without `postmaster.pid`, no process gets the signal.
        assert!(server.shut_down().await.unwrap_err().contains("still uses"));
        server.kill().await.unwrap();
        assert_eq!(process.wait().unwrap().signal(), Some(Signal::KILL.as_raw()));
    }
}
