//! Runs, finds and signals programs in the network namespaces of a `Lab`.

use std::{fs, path::Path, process::Command, thread::JoinHandle};

use rustix::process::{Pid, Signal, kill_process};

use super::{API_ADDRESS, Lab, host, namespaces::spawn_in};
use crate::agent::in_namespace;

impl Lab {
    /// Returns a command that runs a program in the namespace of this node, counted from 1. The program has the
    /// command's process id.
    #[must_use]
    pub fn command(&self, node: usize, program: impl AsRef<Path>) -> Command {
        in_namespace(&self.namespace(node), program.as_ref())
    }

    /// Runs `work` in a new thread in the namespace of this node.
    ///
    /// # Panics
    /// When the namespace cannot be entered.
    pub fn spawn_on(&self, node: usize, work: impl FnOnce() + Send + 'static) -> JoinHandle<()> {
        spawn_in(&self.namespace(node), work)
    }

    /// Address of a node on a network.
    #[must_use]
    pub fn address(&self, network: usize, node: usize) -> String {
        host(network, node)
    }

    /// Returns the address at which a program on this node may serve clients, and the outside address that forwards to
    /// it.
    #[must_use]
    pub fn api(&self, node: usize) -> (&'static str, &str) {
        (API_ADDRESS, self.forwarders[node - 1][0].address())
    }

    /// The processes that run on the networks of this node.
    #[must_use]
    pub fn processes(&self, node: usize) -> Vec<u32> {
        let listing = Command::new("ip").args(["netns", "pids", &self.namespace(node)]).output();
        let listing = listing.map(|output| output.stdout).unwrap_or_default();
        String::from_utf8_lossy(&listing).lines().filter_map(|line| line.trim().parse().ok()).collect()
    }

    /// Sends a signal to all processes of a node. Repeats until no new process appears, because a process may fork
    /// meanwhile.
    pub fn signal_all(&self, node: usize, signal: Signal) {
        let mut signalled = Vec::new();
        loop {
            let new_pids: Vec<u32> = self.processes(node).into_iter().filter(|pid| !signalled.contains(pid)).collect();
            if new_pids.is_empty() {
                return;
            }
            new_pids.iter().for_each(|&pid| send(pid, signal));
            signalled.extend(new_pids);
        }
    }

    /// Kills all processes of a node at once, so that none sees another end and reports that to other nodes.
    pub fn kill_all(&self, node: usize) {
        self.signal_all(node, Signal::STOP);
        self.signal_all(node, Signal::KILL);
    }

    /// Returns the processes of a node whose command line contains `pattern`.
    #[must_use]
    pub fn programs(&self, node: usize, pattern: &str) -> Vec<u32> {
        let is_match = |pid: &u32| {
            let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
            String::from_utf8_lossy(&line).contains(pattern)
        };
        self.processes(node).into_iter().filter(is_match).collect()
    }

    /// Kills, at once, the processes of a node whose command line contains `pattern`.
    pub fn kill_program(&self, node: usize, pattern: &str) {
        self.signal_program(node, pattern, Signal::STOP);
        self.signal_program(node, pattern, Signal::KILL);
    }

    /// Sends a signal to the processes of a node whose command line contains `pattern`.
    pub fn signal_program(&self, node: usize, pattern: &str, signal: Signal) {
        self.programs(node, pattern).into_iter().for_each(|pid| send(pid, signal));
    }
}

/// Sends a signal. Ignores a process that has ended meanwhile.
fn send(pid: u32, signal: Signal) {
    let _ = i32::try_from(pid).ok().and_then(Pid::from_raw).map(|pid| kill_process(pid, signal));
}
