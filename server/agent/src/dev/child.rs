//! Starts and signals the process of one node, and forwards its output.

use std::{io, path::Path, process::Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    io::{AsyncBufReadExt, AsyncRead, BufReader},
    process::{Child, Command},
};

use super::plan::NodePlan;
use crate::output::print_error;

/// Starts a node in its own process group, so that Ctrl-C reaches it only through this process. Environment variables
/// that configure agents are not passed on, so the nodes are the same for every user.
pub(super) fn start(program: &Path, node: &NodePlan) -> io::Result<Child> {
    let mut command = Command::new(program);
    command.arg("run").args(&node.flags).arg(format!("--die-with-parent={}", std::process::id()));
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"QUORATE_")) {
        command.env_remove(name);
    }
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command.process_group(0).kill_on_drop(true).spawn()
}

/// Forwards the output of a process, line by line, until it ends.
pub(super) async fn forward_output(from: impl AsyncRead + Unpin, prefix: String) {
    let mut lines = BufReader::new(from).split(b'\n');
    while let Ok(Some(line)) = lines.next_segment().await {
        print_error(format_args!("{prefix} {}", String::from_utf8_lossy(&line)));
    }
}

/// Sends a signal. A process that is gone already needs none.
pub(super) fn signal(pid: u32, signal: Signal) {
    if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) {
        let _ = kill_process(pid, signal);
    }
}
