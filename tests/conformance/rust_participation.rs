//! Steps of the Rust driver with recovery participants. A participant stays in a phase until a step finishes it.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate::{
    Client, Error, Notice, Participant, ParticipantOptions, PhaseError,
    v1::{LatePolicy, Phase},
};
use serde_json::{Value, json};
use tokio::{
    sync::{mpsc, oneshot},
    task::JoinHandle,
    time::timeout,
};

use crate::{Args, Failure, invalid, locked, number, seconds, text};

/// Default timeout of a wait for a phase or a notice: longer than agents take for any change.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

type Outcome = Result<(), PhaseError>;
/// Ends the phase that is under way.
type PhaseFinisher = Arc<Mutex<Option<oneshot::Sender<Outcome>>>>;

/// The participants, by name.
#[derive(Default)]
pub struct Participations(Mutex<BTreeMap<String, Participation>>);

struct Participation {
    task: JoinHandle<Error>,
    phases: Queue,
    notices: Queue,
    finish: PhaseFinisher,
}

/// Queue of a participant's messages that the scenario has not read yet.
type Queue = Arc<tokio::sync::Mutex<mpsc::UnboundedReceiver<Value>>>;

impl Participations {
    /// Starts a participant.
    pub fn begin(&self, client: Client, args: &Args) {
        let (phases, next_phase) = mpsc::unbounded_channel();
        let (notices, next_notice) = mpsc::unbounded_channel();
        let finish = PhaseFinisher::default();
        let program = Program { phases, notices, finish: Arc::clone(&finish) };
        let options = options(args);
        let task = tokio::spawn(async move { client.participate(options, &program).await });
        let phases = Arc::new(next_phase.into());
        let notices = Arc::new(next_notice.into());
        locked(&self.0).insert(text(args, "participant"), Participation { task, phases, notices, finish });
    }

    /// Executes a step on a participant.
    pub async fn step(&self, args: &Args) -> Result<Value, Failure> {
        let name = text(args, "participant");
        let not_found = || invalid("no such program takes part");
        match text(args, "op").as_str() {
            op @ ("phase" | "notice") => {
                let queue =
                    |entry: &Participation| Arc::clone(if op == "phase" { &entry.phases } else { &entry.notices });
                let queue = locked(&self.0).get(&name).map(queue);
                next(args, &queue.ok_or_else(not_found)?).await
            }
            "finish" => {
                let finish = locked(&self.0).get(&name).ok_or_else(not_found)?.finish.clone();
                let finish = locked(&finish).take().ok_or_else(|| invalid("no phase is under way"))?;
                let outcome = if args.contains_key("error") { Err(text(args, "error").into()) } else { Ok(()) };
                finish.send(outcome).map_err(|_| invalid("the phase was cut short"))?;
                Ok(json!({}))
            }
            "participation" => {
                let ended = locked(&self.0).remove(&name).ok_or_else(not_found)?.task;
                Err(ended.await.map_or_else(|_| invalid("it did not end by itself"), Failure::Sdk))
            }
            _ => {
                locked(&self.0).remove(&name).ok_or_else(not_found)?.task.abort();
                Ok(json!({}))
            }
        }
    }
}

struct Program {
    phases: mpsc::UnboundedSender<Value>,
    notices: mpsc::UnboundedSender<Value>,
    finish: PhaseFinisher,
}

impl Program {
    async fn perform(&self, phase: Phase, epoch: Option<u64>) -> Outcome {
        let (finish, finished) = oneshot::channel();
        *locked(&self.finish) = Some(finish);
        self.phases.send(json!({"phase": phase_name(phase), "epoch": epoch}))?;
        finished.await?
    }
}

impl Participant for Program {
    async fn prepare(&self, epoch: Option<u64>) -> Outcome {
        self.perform(Phase::Prepare, epoch).await
    }

    async fn recover(&self, epoch: u64) -> Outcome {
        self.perform(Phase::Recover, Some(epoch)).await
    }

    async fn resume(&self, epoch: u64) -> Outcome {
        self.perform(Phase::Resume, Some(epoch)).await
    }

    fn notice(&self, notice: Notice) {
        let message = match notice {
            Notice::Joined { .. } => json!({"kind": "joined"}),
            Notice::Away(_) => json!({"kind": "away"}),
            Notice::Isolated(phase) => json!({"kind": "isolated", "phase": phase_name(phase)}),
            Notice::Failed { phase, .. } => json!({"kind": "failed", "phase": phase_name(phase)}),
            _ => json!({"kind": null}),
        };
        // The receiver is gone when the participation has ended.
        let _ = self.notices.send(message);
    }
}

async fn next(args: &Args, queue: &Queue) -> Result<Value, Failure> {
    let limit = seconds(args, "timeout").unwrap_or(DEFAULT_TIMEOUT);
    let next = timeout(limit, async { queue.lock().await.recv().await }).await.map_err(|_| Failure::TimedOut)?;
    next.ok_or_else(|| invalid("it does not take part any more"))
}

fn options(args: &Args) -> ParticipantOptions {
    let requires = args.get("requires").and_then(Value::as_array).into_iter().flatten();
    let mut options = ParticipantOptions::new(text(args, "participant")).requires(requires.filter_map(Value::as_str));
    if let Some(level) = number(args, "level") {
        options = options.level(u32::try_from(level).unwrap_or(u32::MAX));
    }
    if let Some(deadline) = seconds(args, "deadline") {
        options = options.deadline(deadline);
    }
    if let Some(idle) = seconds(args, "idle") {
        options = options.idle_timeout(idle);
    }
    if text(args, "late") == "wait" { options.late(LatePolicy::Wait) } else { options }
}

fn phase_name(phase: Phase) -> &'static str {
    phase.as_str_name().trim_start_matches("PHASE_")
}
