//! Reaps the runners that this process started before it replaced its program. They are still its children.

use procfs::process::Process;
use rustix::process::{Pid, WaitOptions, waitpid};
use tokio::signal::unix::{SignalKind, signal};

/// Lists the current children, and returns a future that reaps each when it ends. Call it before any child is started.
pub fn reap_inherited() -> impl Future<Output = ()> {
    let list = Process::myself().and_then(|process| process.task_main_thread()?.children()).unwrap_or_default();
    let mut children: Vec<Pid> = list.into_iter().filter_map(|pid| Pid::from_raw(pid.cast_signed())).collect();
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
