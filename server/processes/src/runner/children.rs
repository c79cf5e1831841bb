//! Waits for the runner's child processes, and reaps them.
//!
//! A thread waits until a child has exited, but does not reap it. Only the runner's main thread, which also starts
//! processes, reaps children. So no pid is reused while the runner still refers to the old process. The kernel's "no
//! child" means that no process of the instance is left, because every descendant has an ancestor that is a child of
//! this subreaper.

use std::{
    io,
    sync::mpsc::{SyncSender, sync_channel},
};

use rustix::{
    io::retry_on_intr,
    process::{WaitId, WaitIdOptions, WaitOptions, wait, waitid},
};

use super::{input::Input, thread::thread};
use crate::exit::Exit;

/// Handle to the thread that waits for children.
pub(super) struct Children {
    wake: SyncSender<()>,
}

/// The result of an attempt to reap a child.
pub(super) enum ReapResult {
    /// This child has exited.
    Exited(i32, Exit),
    /// There are children, and all of them still run.
    Running,
    /// There are no children.
    NoChildren,
}

impl Children {
    pub(super) fn start(inputs: SyncSender<Input>) -> io::Result<Self> {
        let (wake, wakeups) = sync_channel(1);
        thread("children", move || {
            for () in wakeups {
                let result = retry_on_intr(|| waitid(WaitId::All, WaitIdOptions::EXITED | WaitIdOptions::NOWAIT));
                // Without children there is nothing to wait for until the next one is started.
                if result.is_ok() && inputs.send(Input::ChildExited).is_err() {
                    return;
                }
            }
        })?;
        Ok(Self { wake })
    }

    /// Makes the thread wait for the exit of a child. Call it when there are children.
    pub(super) fn watch(&self) {
        let _ = self.wake.try_send(());
    }

    /// Reaps one child that has exited, without blocking.
    pub(super) fn try_reap(&self) -> ReapResult {
        match retry_on_intr(|| wait(WaitOptions::NOHANG)) {
            Ok(Some((pid, status))) => {
                ReapResult::Exited(pid.as_raw_pid(), Exit::new(status.exit_status(), status.terminating_signal()))
            }
            Ok(None) => ReapResult::Running,
            Err(_) => ReapResult::NoChildren,
        }
    }
}
