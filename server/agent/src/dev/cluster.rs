//! Runs the cluster of `quorated dev`: starts its nodes, reports their status, and stops them.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::PathBuf,
    process::ExitStatus,
    time::{Duration, Instant},
};

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};
use rustix::process::Signal;
use tokio::{
    signal::unix::{self, SignalKind},
    sync::{mpsc, watch},
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{
    child, commands,
    plan::{Certificates, Plan},
    style::Style,
    views::{self, AgreedView},
};
use crate::error::AgentError;
use crate::output::print_line;

/// Time for the nodes to leave before they are killed.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(10);
/// A second signal within this time counts as a duplicate of the first.
const DUPLICATE_SIGNAL_WINDOW: Duration = Duration::from_secs(1);
/// A node that ran this long starts again with the shortest pause.
const BACKOFF_RESET_TIME: Duration = Duration::from_secs(30);

/// The cluster and its processes.
pub(super) struct Cluster {
    plan: Plan,
    respawn: bool,
    program: PathBuf,
    started_at: Instant,
    /// Time when a node last joined or left, until the other nodes have agreed on a view.
    changed_at: Option<Instant>,
    formed_groups: BTreeSet<String>,
    children: BTreeMap<usize, NodeProcess>,
    backoffs: BTreeMap<usize, ExponentialBackoff>,
    exits: JoinSet<(usize, io::Result<ExitStatus>)>,
    restarts: JoinSet<usize>,
    running: watch::Sender<BTreeSet<String>>,
    style: Style,
}

struct NodeProcess {
    pid: u32,
    started_at: Instant,
}

impl Cluster {
    /// Creates a cluster with no running nodes.
    pub(super) fn new(plan: Plan, respawn: bool) -> Self {
        Self {
            plan,
            respawn,
            program: PathBuf::new(),
            started_at: Instant::now(),
            changed_at: None,
            formed_groups: BTreeSet::new(),
            children: BTreeMap::new(),
            backoffs: BTreeMap::new(),
            exits: JoinSet::new(),
            restarts: JoinSet::new(),
            running: watch::Sender::new(BTreeSet::new()),
            style: Style::for_stream(&io::stdout()),
        }
    }

    /// Runs until it is interrupted or every node has ended.
    pub(super) async fn run(mut self) -> Result<(), AgentError> {
        let to_error = |error: io::Error| AgentError::Runtime(format!("cannot start the nodes: {error}"));
        self.program = std::env::current_exe().map_err(to_error)?;
        let mut interrupt = unix::signal(SignalKind::interrupt()).map_err(to_error)?;
        let mut terminate = unix::signal(SignalKind::terminate()).map_err(to_error)?;
        for index in 0..self.plan.nodes.len() {
            self.start(index).map_err(to_error)?;
        }
        self.print_overview();
        let (sender, mut agreed_views) = mpsc::channel(16);
        let tls = self.plan.certificates.as_ref().map(Certificates::load).transpose();
        let tls = tls.map_err(AgentError::runtime)?;
        for group in self.plan.groups() {
            tokio::spawn(views::follow(group, tls.clone(), self.running.subscribe(), sender.clone()));
        }
        let result = loop {
            tokio::select! {
                Some(Ok((index, exit))) = self.exits.join_next() => self.on_exit(index, exit),
                Some(Ok(index)) = self.restarts.join_next() => self.restart(index),
                Some((group, view)) = agreed_views.recv() => self.on_agreed_view(&group, &view),
                _ = interrupt.recv() => break Ok(()),
                _ = terminate.recv() => break Ok(()),
            }
            if self.children.is_empty() && self.restarts.is_empty() {
                break Err(AgentError::Runtime("all nodes have ended".into()));
            }
        };
        if result.is_ok() {
            print_line("\nStopping all nodes (once more to kill them)");
            tokio::select! {
                () = self.stop() => {}
                () = second_signal(&mut interrupt, &mut terminate) => {}
            }
        }
        self.kill().await;
        result
    }

    fn start(&mut self, index: usize) -> io::Result<u32> {
        let node = &self.plan.nodes[index];
        let mut child = child::start(&self.program, node)?;
        let pid = child.id().unwrap_or_default();
        let width = self.plan.nodes.iter().map(|node| node.name.len()).max().unwrap_or_default();
        let prefix = Style::for_stream(&io::stderr()).node(index, &node.name, width);
        if let (Some(stdout), Some(stderr)) = (child.stdout.take(), child.stderr.take()) {
            tokio::spawn(child::forward_output(stdout, prefix.clone()));
            tokio::spawn(child::forward_output(stderr, prefix));
        }
        self.exits.spawn(async move { (index, child.wait().await) });
        self.children.insert(index, NodeProcess { pid, started_at: Instant::now() });
        self.publish_running();
        Ok(pid)
    }

    fn publish_running(&mut self) {
        self.changed_at = Some(Instant::now());
        let names = self.children.keys().map(|&index| self.plan.nodes[index].name.clone()).collect();
        self.running.send_replace(names);
    }

    fn on_exit(&mut self, index: usize, exit: io::Result<ExitStatus>) {
        let Some(process) = self.children.remove(&index) else { return };
        self.publish_running();
        let name = self.style.node(index, &self.plan.nodes[index].name, 0);
        let description = exit.as_ref().map_or_else(ToString::to_string, ToString::to_string);
        let has_left = exit.is_ok_and(|status| status.success());
        print_line(format_args!(
            "{name} (pid {}) {} ({description})",
            process.pid,
            if has_left { "has left" } else { "died" }
        ));
        if self.respawn && !has_left {
            if process.started_at.elapsed() >= BACKOFF_RESET_TIME {
                self.backoffs.remove(&index);
            }
            let pause = self.backoffs.entry(index).or_insert_with(new_backoff).next().unwrap_or(BACKOFF_RESET_TIME);
            print_line(format_args!("{name} starts again in {:.1} s", pause.as_secs_f64()));
            self.schedule_restart(index, pause);
        } else {
            print_line(format_args!("To start it again:\n  {}", self.plan.nodes[index].command_line(&self.program)));
        }
    }

    fn schedule_restart(&mut self, index: usize, pause: Duration) {
        self.restarts.spawn(async move {
            sleep(pause).await;
            index
        });
    }

    fn restart(&mut self, index: usize) {
        let name = self.style.node(index, &self.plan.nodes[index].name, 0);
        match self.start(index) {
            Ok(pid) => print_line(format_args!("{name} runs again (pid {pid})")),
            Err(error) => {
                print_line(format_args!("{name} cannot be started: {error}"));
                self.schedule_restart(index, BACKOFF_RESET_TIME);
            }
        }
    }

    fn on_agreed_view(&mut self, group: &str, view: &AgreedView) {
        let AgreedView { id, members, no_quorum_reason: lacks_quorum } = view;
        let (count, members) = (members.len(), members.join(", "));
        // With several clusters, each reports its view after the same change, so the time is kept.
        let changed_at = if group.is_empty() { self.changed_at.take() } else { self.changed_at };
        let prefix = if group.is_empty() { String::new() } else { format!("{group}: ") };
        let quorum = lacks_quorum.as_ref().map_or_else(String::new, |reason| format!("\nThere is no quorum: {reason}"));
        if self.formed_groups.insert(group.to_owned()) {
            let elapsed = self.started_at.elapsed().as_secs_f64();
            let subject = if count == 1 { "The node has".into() } else { format!("All {count} nodes agree on") };
            let text = format!("{prefix}{subject} view {id} after {elapsed:.1} s: {members}{quorum}");
            return print_line(self.style.bold(&text));
        }
        let elapsed = changed_at.map(|changed_at| format!(" after {:.2} s", changed_at.elapsed().as_secs_f64()));
        print_line(format_args!(
            "{prefix}All running nodes agree on view {id}{}: {members}{quorum}",
            elapsed.unwrap_or_default()
        ));
    }

    /// Prints the table of nodes, and commands to try.
    fn print_overview(&self) {
        let mut text = format!("{:6} {:8} {:16} {:16} {}\n", "node", "pid", "API", "peers", "HTTP");
        for (index, node) in self.plan.nodes.iter().enumerate() {
            let (api, peer) = (node.api.to_string(), node.peer.to_string());
            let pid = self.children.get(&index).map_or(0, |child| child.pid);
            let name = self.style.node(index, &node.name, 6);
            text.push_str(&format!("{name} {pid:<8} {api:16} {peer:16} http://{}\n", node.http));
        }
        if let Some(endpoints) = self.plan.etcd_endpoints() {
            text.push_str(&format!("\nEndpoints for etcd's clients: {endpoints}\n"));
        }
        let retention = if self.plan.keep_data { "kept" } else { "removed at the end" };
        text.push_str(&format!("\nData in {} ({retention}). Ctrl-C stops all nodes.\n", self.plan.data_dir.display()));
        if let (Some(first), Some(last)) = (self.plan.nodes.first(), self.children.values().last()) {
            text.push_str(&format!("\n{}\n", self.style.bold("To try:")));
            text.push_str(&commands::examples(first, self.plan.certificates.as_ref(), last.pid));
        }
        print_line(&text);
    }

    /// Asks all nodes to leave, and waits for them up to a timeout.
    async fn stop(&mut self) {
        self.restarts.abort_all();
        self.signal(Signal::TERM);
        let all_exited = async {
            while let Some(exit) = self.exits.join_next().await {
                if let Ok((index, _)) = exit {
                    self.children.remove(&index);
                }
            }
        };
        // The remaining nodes are killed next.
        drop(timeout(LEAVE_TIMEOUT, all_exited).await);
    }

    /// Kills the remaining nodes.
    async fn kill(&mut self) {
        for (&index, child) in &self.children {
            print_line(format_args!("{} (pid {}) is killed", self.plan.nodes[index].name, child.pid));
        }
        self.signal(Signal::KILL);
        while self.exits.join_next().await.is_some() {}
    }

    fn signal(&self, signal: Signal) {
        for process in self.children.values() {
            child::signal(process.pid, signal);
        }
    }
}

/// Waits for a second signal. Ignores a duplicate of the first, which some senders such as `timeout` send.
async fn second_signal(interrupt: &mut unix::Signal, terminate: &mut unix::Signal) {
    let first = Instant::now();
    while first.elapsed() < DUPLICATE_SIGNAL_WINDOW {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    }
}

fn new_backoff() -> ExponentialBackoff {
    let pauses =
        ExponentialBuilder::new().with_min_delay(Duration::from_millis(500)).with_max_delay(BACKOFF_RESET_TIME);
    pauses.without_max_times().build()
}
