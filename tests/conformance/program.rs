//! Runs the conformance driver of an SDK in a separate process.

use std::{
    collections::BTreeMap,
    process::Stdio,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use anyhow::{Context, Result, anyhow};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Map, Value};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    process::{Child, ChildStdin, Command},
    sync::oneshot,
};

use crate::proxy::locked;

/// A request to a driver, or its response.
pub type Fields = Map<String, Value>;
type PendingRequests = Arc<Mutex<BTreeMap<u64, oneshot::Sender<Fields>>>>;

/// A running driver; killed when this value is dropped.
pub struct Program {
    child: Child,
    input: tokio::sync::Mutex<ChildStdin>,
    next_id: AtomicU64,
    pending: PendingRequests,
}

impl Program {
    /// Starts a driver by its command.
    pub fn start(command: &[String]) -> Result<Self> {
        let (program, arguments) = command.split_first().context("a driver has a command")?;
        let mut child = Command::new(program)
            .args(arguments)
            .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .with_context(|| format!("cannot start {program}"))?;
        let (input, output) = (child.stdin.take().context("an input")?, child.stdout.take().context("an output")?);
        let pending = PendingRequests::default();
        let (shared, mut lines) = (Arc::clone(&pending), BufReader::new(output).lines());
        tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                let Ok(Value::Object(response)) = serde_json::from_str(&line) else { continue };
                let id = response.get("id").and_then(Value::as_u64).unwrap_or_default();
                if let Some(sender) = locked(&shared).remove(&id) {
                    // The caller may have given up.
                    let _ = sender.send(response);
                }
            }
            locked(&shared).clear();
        });
        Ok(Self { child, input: input.into(), next_id: AtomicU64::new(1), pending })
    }

    /// Sends a step to the driver. Returns a receiver for the response.
    pub async fn send(&self, mut step: Fields) -> Result<oneshot::Receiver<Fields>> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        step.insert("id".to_owned(), id.into());
        let (sender, receiver) = oneshot::channel();
        locked(&self.pending).insert(id, sender);
        let line = format!("{}\n", Value::Object(step));
        let mut input = self.input.lock().await;
        input.write_all(line.as_bytes()).await.context("the driver does not read")?;
        input.flush().await?;
        Ok(receiver)
    }

    /// Sends a signal to the driver.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        let id = self.child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
        kill_process(id.context("the driver has ended")?, signal).map_err(|error| anyhow!("{signal:?}: {error}"))
    }
}
