//! The snapshot of an instance's state, which a runner sends to each agent that connects.

use serde::{Deserialize, Serialize};

use crate::{
    end::{EndRecord, StopReason},
    event::{Event, Notification},
    exit::Exit,
    launch::RunId,
    process::ProcessId,
};

/// The state of an instance at the time when an agent connects.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Snapshot {
    /// The runner's protocol version. A runner may be older than its agent.
    pub version: u32,
    /// The id of the run.
    pub run: RunId,
    /// The runner.
    pub runner: ProcessId,
    /// The process of the service (of commands: that of `start`). With an `exit`, it has ended.
    pub service: Option<ProcessId>,
    /// Whether it has been ready.
    pub ready: bool,
    /// The last status text that it sent.
    pub status: Option<String>,
    /// Whether it is frozen.
    pub frozen: bool,
    /// Whether its right to run has expired.
    pub lapsed: bool,
    /// Whether it is in maintenance, and so needs neither a right nor an agent. Omitted when false, because earlier
    /// versions do not know the field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub kept: bool,
    /// The reason of the stop, if one has begun.
    pub stopping: Option<StopReason>,
    /// The exit status of its process, if that has exited.
    pub exit: Option<Exit>,
    /// The end of the instance, if no process is left.
    pub end: Option<EndRecord>,
}

impl Snapshot {
    /// Converts the snapshot to events, for a new subscriber. Their original order is not known.
    pub(crate) fn events(&self) -> Vec<Event> {
        let started = self.service.map(|service| Event::Started { pid: service.pid });
        let events = [
            started,
            self.status.clone().map(|status| Event::Notify(Notification::Status(status))),
            self.ready.then_some(Event::Ready),
            self.lapsed.then_some(Event::Lapsed),
            self.frozen.then_some(Event::Frozen),
            self.exit.map(Event::Exited),
            self.stopping.clone().map(Event::Stopping),
            self.end.clone().map(Event::Gone),
        ];
        events.into_iter().flatten().collect()
    }
}
