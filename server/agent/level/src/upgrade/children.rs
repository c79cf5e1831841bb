//! Reaps the runners that this process started before it replaced its program. They are still its children.

use std::fs;

use rustix::process::{Pid, WaitOptions, waitpid};
use tokio::signal::unix::{SignalKind, signal};

/// Lists the current children, and returns a future that reaps each when it ends. Call it before any child is started.
pub fn reap_inherited() -> impl Future<Output = ()> {
    let list = fs::read_to_string(format!("/proc/self/task/{}/children", std::process::id())).unwrap_or_default();
    let mut children: Vec<Pid> = list.split_whitespace().filter_map(|pid| Pid::from_raw(pid.parse().ok()?)).collect();
    async move {
        let Ok(mut child_signals) = signal(SignalKind::child()) else { return };
        loop {
            children.retain(|child| matches!(waitpid(Some(*child), WaitOptions::NOHANG), Ok(None)));
            if children.is_empty() || child_signals.recv().await.is_none() {
                return;
            }
        }
    }
}
