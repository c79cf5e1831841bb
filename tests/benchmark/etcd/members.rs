//! Runs etcd members as processes: on the loopback interface, or in a `Lab` whose networks can be cut.

use std::{
    fs::OpenOptions,
    path::PathBuf,
    process::{Command, Stdio},
};

use quorate_tests::{Lab, free_port};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use super::{Api, REQUEST_PAUSE, StatusResponse, WAIT_TIMEOUT};
use crate::systems::{Process, tail};

const HOST: &str = "127.0.0.1";
/// Peer port of the members in a `Lab`.
const PEER_PORT: u16 = 2380;

/// Running members; all end when this value is dropped.
pub(crate) struct Members {
    urls: Vec<MemberUrls>,
    // Field order: the processes end before their namespaces and folders are removed.
    children: Vec<Process>,
    lab: Option<Lab>,
    folder: TempDir,
}

/// The addresses of a member.
struct MemberUrls {
    /// Listen addresses for peers and for clients.
    peer: String,
    listen: String,
    /// Address that clients connect to.
    api: String,
}

impl Members {
    /// Starts `size` members on loopback.
    ///
    /// # Errors
    /// When they cannot be started.
    pub(crate) fn start(size: usize) -> Result<Self, String> {
        let url = || format!("http://{HOST}:{}", free_port(HOST));
        let member_urls = |_| {
            let api = url();
            MemberUrls { peer: url(), listen: api.clone(), api }
        };
        Self::launch((0..size).map(member_urls).collect(), None)
    }

    /// Starts a member on each node of a `Lab`.
    ///
    /// # Errors
    /// When they cannot be started.
    pub(crate) fn inside(lab: Lab) -> Result<Self, String> {
        let member_urls = |node| {
            let (listen, api) = lab.api(node);
            let peer = format!("http://{}:{PEER_PORT}", lab.address(0, node));
            MemberUrls { peer, listen: format!("http://{listen}"), api: format!("http://{api}") }
        };
        Self::launch((1..=lab.size()).map(member_urls).collect(), Some(lab))
    }

    fn launch(urls: Vec<MemberUrls>, lab: Option<Lab>) -> Result<Self, String> {
        let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
        let mut members = Self { urls, children: Vec::new(), lab, folder };
        for member in 0..members.len() {
            members.children.push(members.spawn(member)?);
        }
        Ok(members)
    }

    fn spawn(&self, member: usize) -> Result<Process, String> {
        let MemberUrls { peer, listen, .. } = &self.urls[member];
        let name = format!("n{member}");
        let log = self.folder.path().join(format!("{name}.log"));
        let log = OpenOptions::new().create(true).append(true).open(log).map_err(|error| error.to_string())?;
        let all = self.urls.iter().enumerate().map(|(index, member_urls)| format!("n{index}={}", member_urls.peer));
        let mut command = match &self.lab {
            Some(lab) => lab.command(member + 1, "setpriv"),
            None => Command::new("setpriv"),
        };
        command.args(["--pdeathsig", "KILL", "etcd", "--name", &name]);
        command.arg("--data-dir").arg(self.folder.path().join(&name));
        command.args(["--listen-client-urls", listen, "--advertise-client-urls", listen]);
        command.args(["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]);
        command.args(["--initial-cluster", &all.collect::<Vec<_>>().join(","), "--initial-cluster-state", "new"]);
        // A million values of 2 kB exceed etcd's default quota of 2 GB.
        command.env("ETCD_QUOTA_BACKEND_BYTES", "8589934592");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        command.spawn().map(Process).map_err(|error| format!("etcd cannot be started: {error}"))
    }

    /// Returns the number of members.
    pub(crate) fn len(&self) -> usize {
        self.urls.len()
    }

    /// Returns the client address of a member.
    pub(crate) fn api(&self, member: usize) -> &str {
        &self.urls[member].api
    }

    /// Returns the process id of a member.
    pub(crate) fn pid(&self, member: usize) -> u32 {
        self.children[member].0.id()
    }

    /// Returns the data folder of a member.
    pub(crate) fn folder(&self, member: usize) -> PathBuf {
        self.folder.path().join(format!("n{member}"))
    }

    /// Returns the `Lab` that the members run in.
    pub(crate) fn lab(&self) -> &Lab {
        self.lab.as_ref().expect("the members are in a laboratory")
    }

    /// Waits until all members agree on a leader, and returns the leader.
    ///
    /// # Errors
    /// When no leader is agreed on within the timeout.
    pub(crate) async fn leader(&self) -> Result<usize, String> {
        let all: Vec<usize> = (0..self.len()).collect();
        let statuses = self.wait_for_leader(&all, 0).await?;
        let is_leader =
            |status: &StatusResponse| status.header.as_ref().is_some_and(|header| header.member_id == status.leader);
        statuses.iter().position(is_leader).ok_or_else(|| "a stranger leads".to_owned())
    }

    /// Waits until the `members` members agree on a leader in a term later than `after`, and returns that term.
    ///
    /// # Errors
    /// When no such leader is agreed on within the timeout.
    pub(crate) async fn wait_for_term(&self, members: &[usize], after: u64) -> Result<u64, String> {
        Ok(self.wait_for_leader(members, after).await?[0].term)
    }

    async fn wait_for_leader(&self, members: &[usize], after: u64) -> Result<Vec<StatusResponse>, String> {
        let agreed = async {
            loop {
                let mut statuses = Vec::new();
                for &member in members {
                    statuses.push(Api::new(self.api(member)).status().await.unwrap_or_default());
                }
                let (leader, term) = (statuses[0].leader, statuses[0].term);
                if leader != 0
                    && term > after
                    && statuses.iter().all(|status| (status.leader, status.term) == (leader, term))
                {
                    return statuses;
                }
                sleep(10 * REQUEST_PAUSE).await;
            }
        };
        let result = timeout(WAIT_TIMEOUT, agreed).await;
        result.map_err(|_| format!("no leader; the first member said: {}", tail(&self.folder.path().join("n0.log"))))
    }

    /// Sends a signal to a member.
    pub(crate) fn signal(&self, member: usize, signal: Signal) {
        let pid = i32::try_from(self.pid(member)).ok().and_then(Pid::from_raw);
        // A member that has ended needs no signal.
        let _ = pid.map(|pid| kill_process(pid, signal));
    }

    /// Kills a member and starts it again at once.
    ///
    /// # Errors
    /// When the member cannot be started.
    pub(crate) fn restart(&mut self, member: usize) -> Result<(), String> {
        self.children[member].kill();
        self.children[member] = self.spawn(member)?;
        Ok(())
    }
}
