//! Observers of a recovery: clients of the survivors, and a pipe that each program writes to when it starts.

use std::{path::Path, process::Command, time::Instant};

use futures_util::StreamExt;
use quorate::{
    EventWatchOptions, Watch,
    v1::{
        EventKind, InstanceState, RecoveryStage, WatchEventsResponse, WatchRecoveryResponse, event::Kind,
        watch_events_response::Message, watch_recovery_response::Message as RecoveryMessage,
    },
};
use quorate_tests::Agent;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    net::unix::pipe::{OpenOptions, Receiver},
    sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel},
    task::JoinSet,
};

use super::timeline::Observation;

/// An event, with the time of its arrival here.
type TimedObservation = (Instant, Observation);

/// All observers. They end when this value is dropped.
pub(super) struct Observers {
    receiver: UnboundedReceiver<TimedObservation>,
    _tasks: JoinSet<()>,
}

impl Observers {
    /// Subscribes to the survivors, and reads the programs' pipe. Ignores the programs on `victim`. All subscriptions
    /// are active on return.
    ///
    /// # Errors
    /// When a watch cannot be opened.
    pub(super) async fn start(survivors: &[&Agent], programs: Receiver, victim: &str) -> Result<Self, String> {
        let (sender, receiver) = unbounded_channel();
        let mut tasks = JoinSet::new();
        tasks.spawn(read_pipe(programs, victim.to_owned(), sender.clone()));
        for (survivor, agent) in survivors.iter().enumerate() {
            let kinds = [EventKind::View, EventKind::TransitionStarted, EventKind::Quorum];
            let watch = agent.client().watch_events(EventWatchOptions::new().kinds(kinds));
            let watch = skip_first(watch.map_err(|error| error.to_string())?).await?;
            tasks.spawn(forward(watch, sender.clone(), move |response| from_event(survivor, response)));
        }
        let watch = skip_first(survivors[0].client().watch_recovery()).await?;
        let victim = victim.to_owned();
        tasks.spawn(forward(watch, sender, move |response| from_recovery(&victim, response)));
        Ok(Self { receiver, _tasks: tasks })
    }

    /// Returns the next event.
    ///
    /// # Errors
    /// When all observers have ended.
    pub(super) async fn next(&mut self) -> Result<TimedObservation, String> {
        self.receiver.recv().await.ok_or_else(|| "all witnesses are gone".to_owned())
    }
}

/// Creates a named pipe for the programs to write to.
///
/// # Errors
/// When the pipe cannot be created.
pub(super) fn pipe(path: impl AsRef<Path>) -> Result<Receiver, String> {
    let status = Command::new("mkfifo").arg(path.as_ref()).status().map_err(|error| format!("mkfifo: {error}"))?;
    if !status.success() {
        return Err(format!("mkfifo: {status}"));
    }
    // Opened for reading and writing, the pipe stays open while programs come and go.
    OpenOptions::new().read_write(true).open_receiver(path).map_err(|error| format!("the pipe: {error}"))
}

/// Returns the script of a program: it reports its node and its name, and keeps running.
pub(super) fn script(name: &str, pipe: &str) -> String {
    format!("echo $QUORATE_NODE {name} > {pipe}; exec sleep 100000")
}

async fn read_pipe(programs: Receiver, victim: String, sender: UnboundedSender<TimedObservation>) {
    let mut lines = BufReader::new(programs).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        let at = Instant::now();
        match line.split_once(' ') {
            Some((node, name)) if node != victim => _ = sender.send((at, Observation::ProgramStarted(name.to_owned()))),
            _ => {}
        }
    }
}

/// Waits for the first message of a watch, and discards that message.
async fn skip_first<M>(mut watch: Watch<M>) -> Result<Watch<M>, String> {
    match watch.next().await {
        Some(Ok(_)) => Ok(watch),
        Some(Err(error)) => Err(error.to_string()),
        None => Err("a watch has ended".to_owned()),
    }
}

async fn forward<M>(
    mut watch: Watch<M>,
    sender: UnboundedSender<TimedObservation>,
    read: impl Fn(M) -> Option<Observation>,
) {
    while let Some(Ok(response)) = watch.next().await {
        let at = Instant::now();
        if let Some(observation) = read(response) {
            // The receiver is gone when the round is over.
            let _ = sender.send((at, observation));
        }
    }
}

fn from_event(survivor: usize, response: WatchEventsResponse) -> Option<Observation> {
    let Some(Message::Event(event)) = response.message else { return None };
    match event.kind? {
        Kind::TransitionStarted(_) => Some(Observation::LeftView),
        Kind::View(view) => Some(Observation::View { survivor, members: view.members.len() }),
        Kind::Quorum(quorum) if quorum.granted => Some(Observation::Granted { survivor, epoch: quorum.epoch }),
        _ => None,
    }
}

fn from_recovery(victim: &str, response: WatchRecoveryResponse) -> Option<Observation> {
    let Some(RecoveryMessage::Recovery(recovery)) = response.message else { return None };
    let elsewhere =
        || recovery.instances.iter().filter(|instance| instance.node_name != victim).map(|instance| instance.state());
    let ready = elsewhere().filter(|state| *state == InstanceState::Ready).count();
    let started = ready + elsewhere().filter(|state| *state == InstanceState::Starting).count();
    let (reported, complete) = (recovery.stage() >= RecoveryStage::Level, recovery.stage() == RecoveryStage::Recovered);
    Some(Observation::Recovery { epoch: recovery.epoch, reported, started, ready, complete })
}
