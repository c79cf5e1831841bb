//! Events that a runner reports about its instance.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{
    action::FoundRole,
    end::{EndRecord, StopReason},
    exit::Exit,
};

/// An event of an instance.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Event {
    /// The process (for commands: the process of `start`) was started.
    Started {
        /// The process id.
        pid: i32,
    },
    /// The instance is ready: a daemon has reported so for the first time, or a task or a start command has exited with
    /// 0.
    Ready,
    /// The program sent a notification.
    Notify(Notification),
    /// The monitor command has checked the instance.
    Monitor(Health),
    /// The process (for commands: the process of `start`) has ended.
    Exited(Exit),
    /// The right to run has expired. The program's `lapse` decides what happens next.
    Lapsed,
    /// All processes are paused, and can be resumed.
    Frozen,
    /// The processes were resumed.
    Thawed,
    /// The instance is being stopped.
    Stopping(StopReason),
    /// A process remains although it was killed: it is blocked in the kernel.
    Stuck {
        /// The process id.
        pid: i32,
    },
    /// The kill command failed for another reason than before, and is run again; the reason as text.
    NotKilled(String),
    /// No watchdog notification arrived within the interval. The event repeats after each further interval, until a
    /// notification arrives.
    Unhealthy {
        /// The watchdog interval that was missed.
        silent: Duration,
    },
    /// A check has found another role than the last promotion or demotion has left. The next check repeats the event.
    WrongRole(FoundRole),
    /// The processes were killed, because the promoted role did not end otherwise. The text has the cause.
    RoleKilled(String),
    /// Nothing of the instance is left.
    Gone(EndRecord),
    /// The connection to the runner broke. [`crate::adopt`] finds the current state. A runner never sends this event
    /// itself.
    Lost,
}

impl Event {
    /// Whether the event may be dropped when the agent falls behind, because the next event of its kind replaces it.
    pub(crate) fn is_lossy(&self) -> bool {
        matches!(self, Self::Notify(_) | Self::Monitor(_) | Self::Unhealthy { .. } | Self::WrongRole(_))
    }
}

/// A notification that a program sends over `NOTIFY_SOCKET`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Notification {
    /// The program is ready.
    Ready,
    /// Status text of the program (the first KiB).
    Status(String),
    /// The program is alive.
    Watchdog,
    /// The program is about to end.
    Stopping,
    /// The program reports that it is unhealthy.
    Unwell,
    /// The program sends a watchdog notification once in this interval from now on; never, if the interval is zero.
    WatchdogEvery(Duration),
    /// The current start or stop takes at most this long from now.
    Extend(Duration),
    /// The main process has changed.
    MainPid(i32),
    /// The start command begins to make changes that have to be undone.
    Begun,
}

/// Result of a monitor command.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Health {
    /// The instance is healthy.
    Good,
    /// The instance does not run.
    NotRunning,
    /// The instance is unhealthy, or could not be checked; the reason as text.
    Failed(String),
}
