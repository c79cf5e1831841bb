//! Records event streams throughout a test, and checks them at the end (E1, M1, V2, V3, V4).
//!
//! [`recording`] records one stream, [`check`] has the rules for one recording, and [`cursors`] resumes from every cursor on
//! every agent. SDK streams fail over to other agents. A pinned stream always returns to its own agent. A roaming
//! stream moves to another agent after every event.

mod check;
mod cursors;
mod recording;
mod roaming;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use futures_util::StreamExt;
use quorate::{Client, EventWatchOptions, v1};
use quorate_proto::v1::event_service_client::EventServiceClient;
use tokio::{task::JoinHandle, time::sleep};

use self::recording::Recording;
use crate::{
    agent::Agent,
    cluster::Cluster,
    views::{History, id_of},
    wait::{MAX_WAIT, wait_for},
};

/// Pause before a pinned stream is opened again.
const RETRY_DELAY: Duration = Duration::from_millis(20);

type SharedRecording = Arc<Mutex<Recording>>;

/// Readers of event streams.
#[derive(Debug, Default)]
pub struct StreamChecker {
    readers: BTreeMap<String, Reader>,
    skips_cursors: bool,
}

#[derive(Debug)]
struct Reader {
    recording: SharedRecording,
    task: JoinHandle<()>,
}

impl StreamChecker {
    /// Opens an SDK stream for each agent, which starts at that agent and is named after it. Waits until all streams
    /// have begun.
    pub async fn follow(cluster: &Cluster) -> Self {
        let names: Vec<_> = cluster.agents().iter().map(Agent::name).collect();
        Self::follow_some(cluster, &names).await
    }

    /// Like `follow`, for these agents only.
    pub async fn follow_some(cluster: &Cluster, names: &[&str]) -> Self {
        let mut checker = Self::default();
        for agent in cluster.agents().iter().filter(|agent| names.contains(&agent.name())) {
            let client = Client::new(agent.spec().client_options(cluster.endpoints(agent.name()))).expect("endpoints");
            checker.add_reader(agent.name().to_owned(), |recording| read_sdk_watch(client, recording));
        }
        checker.wait_for_start().await;
        checker
    }

    /// Skips the check of the cursors. For long runs, because resuming from every cursor takes quadratic time.
    #[must_use]
    pub fn without_cursors(mut self) -> Self {
        self.skips_cursors = true;
        self
    }

    /// Adds a stream that stays with one agent, over a raw stub, and waits until it has begun. Its name is "pinned "
    /// plus the agent's name.
    pub async fn pin(&mut self, agent: &Agent) {
        let api = format!("http://{}", agent.api());
        self.add_reader(format!("pinned {}", agent.name()), |recording| read_pinned(api, recording));
        self.wait_for_start().await;
    }

    /// Adds the stream "roaming", and waits until it has begun. After every event, it resumes with its cursor at the
    /// next of these agents.
    pub async fn roam(&mut self, agents: impl IntoIterator<Item = &Agent>) {
        let apis = agents.into_iter().map(|agent| format!("http://{}", agent.api())).collect();
        self.add_reader("roaming".to_owned(), |recording| roaming::read(apis, recording));
        self.wait_for_start().await;
    }

    fn add_reader<F: Future<Output = ()> + Send + 'static>(
        &mut self,
        name: String,
        reader: impl FnOnce(SharedRecording) -> F,
    ) {
        let recording = SharedRecording::default();
        let task = tokio::spawn(reader(Arc::clone(&recording)));
        self.readers.insert(name, Reader { recording, task });
    }

    async fn wait_for_start(&self) {
        for (name, reader) in &self.readers {
            let has_started = async || if lock(&reader.recording).has_started() { Ok(()) } else { Err("nothing came") };
            wait_for(format!("the first message of stream {name}"), MAX_WAIT, has_started).await;
        }
    }

    /// Waits until every stream has reported this view as stable.
    pub async fn wait_for_view(&self, view: &v1::View) {
        self.wait_for_view_except(view, &[]).await;
    }

    /// Like `wait_for_view`, except for the streams in `excluded`.
    pub async fn wait_for_view_except(&self, view: &v1::View, excluded: &[&str]) {
        let id = id_of(view);
        for (name, reader) in self.readers.iter().filter(|(name, _)| !excluded.contains(&name.as_str())) {
            let is_stable = async || {
                let recording = lock(&reader.recording);
                if recording.has_stable(&id) { Ok(()) } else { Err(format!("\n{recording}")) }
            };
            wait_for(format!("stream {name} to tell that {id:?} is stable"), MAX_WAIT, is_stable).await;
        }
    }

    /// Returns, for each stream, the time from `since` until it reported a view for which `condition` is true.
    pub fn report_delays(&self, since: Instant, condition: impl Fn(&v1::View) -> bool) -> BTreeMap<&str, Duration> {
        let delays = self.readers.iter().filter_map(|(name, reader)| {
            let at = lock(&reader.recording).reported_at(since, &condition)?;
            Some((name.as_str(), at.duration_since(since)))
        });
        delays.collect()
    }

    /// Returns the views that this stream reported as events, in order.
    #[must_use]
    pub fn reported_views(&self, name: &str) -> Vec<v1::View> {
        lock(&self.readers[name].recording).views().cloned().collect()
    }

    /// Formats the messages of this stream so far, for people.
    #[must_use]
    pub fn transcript(&self, name: &str) -> String {
        lock(&self.readers[name].recording).to_string()
    }

    /// Checks every stream. When all running agents are in one view, each stream must have reported every view that any
    /// agent knows, once and in order. Every cursor must resume on every agent. Only the streams in `dropped` may
    /// report dropped history.
    ///
    /// # Panics
    /// With the stream that breaks a rule.
    pub async fn verify(&self, cluster: &Cluster, dropped: &[&str]) {
        loop {
            let view = self.wait_until_current(cluster).await;
            let history = cluster.history().await;
            let problems = self.problems(cluster, &history, dropped).await;
            if problems.is_empty() {
                return;
            }
            let now = cluster.agree_all().await;
            assert_ne!(now.id, view.id, "{}\nhistory: {:?}", problems.join("\n"), history.keys());
            // The view changed during the comparison, so try again.
        }
    }

    /// Waits until every stream has reported everything up to the common view of all running agents.
    async fn wait_until_current(&self, cluster: &Cluster) -> v1::View {
        wait_for("all streams to tell of the view of all agents", 2 * MAX_WAIT, async || {
            let view = cluster.agreed_view(&cluster.running()).await?;
            let behind =
                self.readers.iter().find(|(_, reader)| !lock(&reader.recording).ends_stable_with(&id_of(&view)));
            match behind {
                None => Ok(view),
                Some((name, reader)) => {
                    Err(format!("the view is {:?}, and stream {name} told\n{}", id_of(&view), lock(&reader.recording)))
                }
            }
        })
        .await
    }

    async fn problems(&self, cluster: &Cluster, history: &History, dropped: &[&str]) -> Vec<String> {
        let mut problems = Vec::new();
        for (name, reader) in &self.readers {
            let recording = lock(&reader.recording).clone();
            let violations = check::check(&recording, history, dropped.contains(&name.as_str()));
            if !violations.is_empty() {
                problems.push(format!("stream {name}: {}\n{recording}", violations.join("; ")));
            }
            if !self.skips_cursors {
                problems.extend(cursors::check(name, &recording, history, cluster).await);
            }
        }
        problems
    }
}

impl Drop for StreamChecker {
    fn drop(&mut self) {
        for reader in self.readers.values() {
            reader.task.abort();
        }
    }
}

fn lock(recording: &SharedRecording) -> MutexGuard<'_, Recording> {
    recording.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Reads a watch of the SDK, which reconnects by itself.
async fn read_sdk_watch(client: Client, recording: SharedRecording) {
    let mut watch = client.watch_events(EventWatchOptions::new().with_missed_views(true)).expect("good options");
    while let Some(message) = watch.next().await {
        match message {
            Ok(message) => lock(&recording).record(message),
            Err(error) => lock(&recording).record_end(error.to_string()),
        }
    }
}

/// Reads the stream of one agent, and reopens it after the last cursor whenever it ends.
async fn read_pinned(api: String, recording: SharedRecording) {
    loop {
        let reason = read_until_end(&api, &recording)
            .await
            .err()
            .map_or_else(|| "it was ended".to_owned(), |reason| reason.to_string());
        lock(&recording).record_end(reason);
        sleep(RETRY_DELAY).await;
    }
}

async fn read_until_end(
    api: &str,
    recording: &SharedRecording,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let mut client = EventServiceClient::connect(api.to_owned()).await?;
    let cursor = lock(recording).cursor().to_owned();
    let mut stream = client
        .watch_events(v1::WatchEventsRequest { cursor, with_missed_views: true, ..Default::default() })
        .await?
        .into_inner();
    while let Some(message) = stream.message().await? {
        lock(recording).record(message);
    }
    Ok(())
}
