//! Records event streams throughout a test, and checks them at the end (E1, V2, V3, V4).
//!
//! [`tape`] records one stream, [`check`] has the rules for one recording, and [`cursors`] resumes from every cursor on
//! every agent. SDK streams fail over to other agents. A pinned stream always returns to its own agent. A roaming
//! stream moves to another agent after every event.

mod check;
mod cursors;
mod roaming;
mod tape;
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

use self::tape::Tape;
use crate::{
    agent::Agent,
    cluster::Cluster,
    views::{History, id_of},
    wait::{LIMIT, wait_for},
};

/// Pause before a pinned stream is opened again.
const AGAIN: Duration = Duration::from_millis(20);

type Shared = Arc<Mutex<Tape>>;

/// Readers of event streams.
#[derive(Debug, Default)]
pub struct StreamChecker {
    readers: BTreeMap<String, Reader>,
    skips_cursors: bool,
}

#[derive(Debug)]
struct Reader {
    tape: Shared,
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
            checker.read(agent.name().to_owned(), |tape| watch(client, tape));
        }
        checker.begun().await;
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
        self.read(format!("pinned {}", agent.name()), |tape| pinned(api, tape));
        self.begun().await;
    }

    /// Adds the stream "roaming", and waits until it has begun. After every event, it resumes with its cursor at the
    /// next of these agents.
    pub async fn roam(&mut self, agents: impl IntoIterator<Item = &Agent>) {
        let apis = agents.into_iter().map(|agent| format!("http://{}", agent.api())).collect();
        self.read("roaming".to_owned(), |tape| roaming::read(apis, tape));
        self.begun().await;
    }

    fn read<F: Future<Output = ()> + Send + 'static>(&mut self, name: String, reader: impl FnOnce(Shared) -> F) {
        let tape = Shared::default();
        let task = tokio::spawn(reader(Arc::clone(&tape)));
        self.readers.insert(name, Reader { tape, task });
    }

    async fn begun(&self) {
        for (name, reader) in &self.readers {
            let begun = async || if lock(&reader.tape).has_begun() { Ok(()) } else { Err("nothing came") };
            wait_for(format!("the first message of stream {name}"), LIMIT, begun).await;
        }
    }

    /// Waits until every stream has reported this view as stable.
    pub async fn all_told(&self, view: &v1::View) {
        self.all_told_but(view, &[]).await;
    }

    /// Like `all_told`, except for the streams in `without`.
    pub async fn all_told_but(&self, view: &v1::View, without: &[&str]) {
        let id = id_of(view);
        for (name, reader) in self.readers.iter().filter(|(name, _)| !without.contains(&name.as_str())) {
            let told = async || {
                let tape = lock(&reader.tape);
                if tape.has_stable(&id) { Ok(()) } else { Err(format!("\n{tape}")) }
            };
            wait_for(format!("stream {name} to tell that {id:?} is stable"), LIMIT, told).await;
        }
    }

    /// Returns, for each stream, the time from `since` until it reported a view for which `holds` is true.
    pub fn told_after(&self, since: Instant, holds: impl Fn(&v1::View) -> bool) -> BTreeMap<&str, Duration> {
        let found = self.readers.iter().filter_map(|(name, reader)| {
            let at = lock(&reader.tape).told_at(since, &holds)?;
            Some((name.as_str(), at.duration_since(since)))
        });
        found.collect()
    }

    /// Returns the views that this stream reported as events, in order.
    #[must_use]
    pub fn views_told(&self, name: &str) -> Vec<v1::View> {
        lock(&self.readers[name].tape).views().cloned().collect()
    }

    /// Formats the messages of this stream so far, for people.
    #[must_use]
    pub fn tape(&self, name: &str) -> String {
        lock(&self.readers[name].tape).to_string()
    }

    /// Checks every stream. When all running agents are in one view, each stream must have reported every view that any
    /// agent knows, once and in order. Every cursor must resume on every agent. Only the streams in `dropped` may
    /// report dropped history.
    ///
    /// # Panics
    /// With the stream that breaks a rule.
    pub async fn verify(&self, cluster: &Cluster, dropped: &[&str]) {
        loop {
            let view = self.up_to_date(cluster).await;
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
    async fn up_to_date(&self, cluster: &Cluster) -> v1::View {
        wait_for("all streams to tell of the view of all agents", 2 * LIMIT, async || {
            let view = cluster.agreed(&cluster.running()).await?;
            let behind = self.readers.iter().find(|(_, reader)| !lock(&reader.tape).ends_stable_with(&id_of(&view)));
            match behind {
                None => Ok(view),
                Some((name, reader)) => {
                    Err(format!("the view is {:?}, and stream {name} told\n{}", id_of(&view), lock(&reader.tape)))
                }
            }
        })
        .await
    }

    async fn problems(&self, cluster: &Cluster, history: &History, dropped: &[&str]) -> Vec<String> {
        let mut problems = Vec::new();
        for (name, reader) in &self.readers {
            let tape = lock(&reader.tape).clone();
            let found = check::check(&tape, history, dropped.contains(&name.as_str()));
            if !found.is_empty() {
                problems.push(format!("stream {name}: {}\n{tape}", found.join("; ")));
            }
            if !self.skips_cursors {
                problems.extend(cursors::check(name, &tape, history, cluster).await);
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

fn lock(tape: &Shared) -> MutexGuard<'_, Tape> {
    tape.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Reads a watch of the SDK, which reconnects by itself.
async fn watch(client: Client, tape: Shared) {
    let mut watch = client.watch_events(EventWatchOptions::new()).expect("good options");
    while let Some(message) = watch.next().await {
        match message {
            Ok(message) => lock(&tape).message(message),
            Err(why) => lock(&tape).ended(why.to_string()),
        }
    }
}

/// Reads the stream of one agent, and reopens it after the last cursor whenever it ends.
async fn pinned(api: String, tape: Shared) {
    loop {
        let why = one_stream(&api, &tape).await.err().map_or_else(|| "it was ended".to_owned(), |why| why.to_string());
        lock(&tape).ended(why);
        sleep(AGAIN).await;
    }
}

async fn one_stream(api: &str, tape: &Shared) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let mut client = EventServiceClient::connect(api.to_owned()).await?;
    let cursor = lock(tape).cursor().to_owned();
    let mut stream = client.watch_events(v1::WatchEventsRequest { cursor, ..Default::default() }).await?.into_inner();
    while let Some(message) = stream.message().await? {
        lock(tape).message(message);
    }
    Ok(())
}
