//! A probe that polls agents for quorum, and checks that no two responses contradict each other.
//!
//! A response was true at some moment between the request and its arrival. A "yes" is a response that reports quorum,
//! always under an epoch; a "no" reports none. A yes is *surely before* another yes when it arrived before the other
//! was requested. The probe checks that no yes under a lower epoch comes surely after a yes under a higher epoch. Then
//! the responses of two views are separate in time, and epochs rise (Q1, Q2).

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use quorate::{
    Client, ClientOptions, Error,
    v1::{
        self, GetQuorumResponse, WatchQuorumRequest, quorum_service_client::QuorumServiceClient,
        watch_quorum_response::Message,
    },
};
use tokio::task::JoinSet;
use tonic::transport::Channel;

use crate::{cluster::Cluster, views::ViewKey};

/// Pause between two requests to one agent.
const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// Timeout of a request, after which a stopped agent is asked again.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// A running probe. It ends when this value is dropped.
#[derive(Debug)]
pub struct Probe {
    records: Arc<Mutex<Records>>,
    tasks: JoinSet<()>,
}

/// Record of all responses.
#[derive(Debug, Default)]
struct Records {
    epochs: BTreeMap<u64, EpochRecord>,
    agents: BTreeMap<String, AgentStats>,
    responses: u64,
    yes_count: u64,
    violations: Vec<String>,
}

/// Record of the yes responses under one epoch.
#[derive(Debug)]
struct EpochRecord {
    view: ViewKey,
    /// Earliest arrival of a yes, and latest request for a yes.
    first_arrival: Instant,
    last_request: Instant,
}

/// Responses of one agent since the probe began or was last checked. A response counts from its arrival.
#[derive(Debug, Clone, Default)]
pub struct AgentStats {
    /// Number of no responses.
    pub refusals: u64,
    /// The first no.
    pub first_refusal: Option<String>,
    /// Number of failed requests.
    pub failures: u64,
    /// The first error.
    pub first_failure: Option<String>,
    /// Longest response time, including that of a pending request.
    pub longest_wait: Duration,
    /// Longest uninterrupted time of no responses.
    pub longest_no: Duration,
    /// Longest time between two yes responses: how long a polling program had no right to act.
    pub longest_gap: Duration,
    /// Highest epoch of any yes, and the time of the first yes under it.
    pub highest_epoch: Option<(u64, Instant)>,
    /// Time of the last yes, and start of the current series of no responses.
    last_yes: Option<Instant>,
    no_since: Option<Instant>,
    /// Start of the pending request.
    pending_since: Option<Instant>,
}

/// Summary of a probe's observations.
#[derive(Debug)]
pub struct ProbeSummary {
    /// Total number of responses.
    pub responses: u64,
    /// Number of yes responses.
    pub yes_count: u64,
    /// Epochs under which any agent said yes.
    pub epochs: Vec<u64>,
    /// Longest uninterrupted time for which an agent said no, since the probe began or was last checked.
    pub longest_no: Duration,
}

impl fmt::Display for ProbeSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { responses, yes_count: yes, epochs, longest_no } = self;
        write!(f, "{responses} answers, {yes} yes, {} epochs, longest no {longest_no:?}", epochs.len())
    }
}

impl Probe {
    /// Starts polling all agents of a cluster.
    #[must_use]
    pub fn start(cluster: &Cluster) -> Self {
        Self::with_interval(POLL_INTERVAL, cluster)
    }

    /// Polls seldom, and follows each agent's stream, which reports every loss of quorum. In a debug build, a request
    /// costs a millisecond of processor time.
    #[must_use]
    pub fn with_streams(interval: Duration, cluster: &Cluster) -> Self {
        let mut probe = Self::with_interval(interval, cluster);
        for agent in cluster.agents() {
            probe.tasks.spawn(watch_agent(agent.name().to_owned(), agent.channel(), probe.records.clone()));
        }
        probe
    }

    fn with_interval(interval: Duration, cluster: &Cluster) -> Self {
        let records = Arc::new(Mutex::new(Records::default()));
        let mut tasks = JoinSet::new();
        for agent in cluster.agents() {
            let options = ClientOptions::new([agent.api()]).rounds(1);
            let client = Client::new(options.connect_timeout(REQUEST_TIMEOUT).call_timeout(REQUEST_TIMEOUT))
                .expect("an endpoint");
            tasks.spawn(poll_agent(agent.name().to_owned(), client, interval, records.clone()));
        }
        Self { records, tasks }
    }

    /// Checks the responses so far, and returns a summary.
    ///
    /// # Panics
    /// When two responses contradict each other.
    pub fn check(&self) -> ProbeSummary {
        let mut records = lock(&self.records);
        assert!(records.violations.is_empty(), "{}", records.violations.join("\n"));
        let longest_no = records.agents.values().map(|stats| stats.longest_no).max().unwrap_or_default();
        records.agents.values_mut().for_each(AgentStats::reset);
        let epochs = records.epochs.keys().copied().collect();
        ProbeSummary { responses: records.responses, yes_count: records.yes_count, epochs, longest_no }
    }

    /// Checks that each of `losers` has said no, and not yes since, before any agent said yes under an epoch above
    /// `epoch` (Q3). Returns the smallest lead.
    ///
    /// # Panics
    /// When a loser did not say no in time, or no agent has such an epoch.
    pub fn assert_lost_first(&self, losers: &[&str], epoch: u64) -> Duration {
        let records = lock(&self.records);
        let first_yes = records.epochs.range(epoch + 1..).map(|(_, epoch)| epoch.first_arrival).min();
        let granted = first_yes.unwrap_or_else(|| panic!("nobody has an epoch above {epoch}"));
        let lead = losers.iter().map(|loser| {
            let since = records.agents.get(*loser).and_then(|since| since.no_since);
            let lead = since.and_then(|since| granted.checked_duration_since(since));
            lead.unwrap_or_else(|| panic!("Q3: {loser} says no since {since:?}, others say yes since {granted:?}"))
        });
        lead.min().unwrap_or_default()
    }

    /// Checks the responses, and that none of these agents ever said no (Q4).
    ///
    /// # Panics
    /// When one of the agents said no.
    pub fn assert_no_gap(&self, names: &[&str]) {
        // Read the records first, because `check` resets them.
        let stats: Vec<_> = names.iter().map(|name| (name, self.stats(name))).collect();
        println!("{}", self.check());
        for (name, stats) in stats {
            assert_eq!((stats.refusals, stats.first_refusal), (0, None), "{name} had quorum all the time");
        }
    }

    /// Returns the responses of an agent since the probe began or was last checked.
    #[must_use]
    pub fn stats(&self, name: &str) -> AgentStats {
        let records = lock(&self.records);
        let mut stats = records.agents.get(name).cloned().unwrap_or_default();
        stats.longest_wait = stats.longest_wait.max(stats.pending_since.map_or(Duration::ZERO, |sent| sent.elapsed()));
        stats
    }
}

fn lock(records: &Mutex<Records>) -> MutexGuard<'_, Records> {
    records.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn poll_agent(name: String, client: Client, interval: Duration, records: Arc<Mutex<Records>>) {
    loop {
        let sent = Instant::now();
        lock(&records).agents.entry(name.clone()).or_default().pending_since = Some(sent);
        let response = client.quorum().await;
        let arrived = Instant::now();
        lock(&records).record_response(&name, response, sent, arrived);
        tokio::time::sleep(interval).await;
    }
}

/// Records each no on an agent's stream, and reopens the stream whenever it ends.
async fn watch_agent(name: String, channel: Channel, records: Arc<Mutex<Records>>) {
    let mut client = QuorumServiceClient::new(channel);
    loop {
        if let Ok(stream) = client.watch_quorum(WatchQuorumRequest {}).await {
            let mut stream = stream.into_inner();
            while let Ok(Some(response)) = stream.message().await {
                if let Some(Message::Quorum(quorum)) = response.message
                    && !quorum.granted
                {
                    lock(&records).agents.entry(name.clone()).or_default().record_refusal(&quorum);
                }
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

impl AgentStats {
    fn reset(&mut self) {
        let Self { highest_epoch, last_yes: yes, no_since, pending_since: sent, .. } = *self;
        *self = Self { highest_epoch, last_yes: yes, no_since, pending_since: sent, ..Self::default() };
    }

    fn record_yes(&mut self, epoch: u64, at: Instant) {
        self.extend_no(at);
        self.no_since = None;
        self.longest_gap = self.longest_gap.max(self.last_yes.map_or(Duration::ZERO, |last| at - last));
        self.last_yes = Some(at);
        if self.highest_epoch.is_none_or(|(highest, _)| highest < epoch) {
            self.highest_epoch = Some((epoch, at));
        }
    }

    fn record_refusal(&mut self, quorum: &v1::Quorum) {
        self.refusals += 1;
        self.first_refusal.get_or_insert_with(|| format!("{} (epoch {})", quorum.text, quorum.epoch));
    }

    fn record_no(&mut self, at: Instant, quorum: &v1::Quorum) {
        self.record_refusal(quorum);
        self.no_since.get_or_insert(at);
        self.extend_no(at);
    }

    fn extend_no(&mut self, at: Instant) {
        self.longest_no = self.longest_no.max(self.no_since.map_or(Duration::ZERO, |since| at - since));
    }
}

impl Records {
    fn record_response(
        &mut self,
        name: &str,
        response: Result<GetQuorumResponse, Error>,
        sent: Instant,
        arrived: Instant,
    ) {
        let stats = self.agents.entry(name.to_owned()).or_default();
        stats.pending_since = None;
        stats.longest_wait = stats.longest_wait.max(arrived - sent);
        match response.map(|response| response.quorum.expect("an answer says how quorum stands")) {
            Err(error) => {
                stats.failures += 1;
                stats.first_failure.get_or_insert_with(|| error.to_string());
            }
            Ok(quorum) if quorum.granted => {
                self.responses += 1;
                stats.record_yes(quorum.epoch, arrived);
                let id = quorum.view_id.as_ref().map(ViewKey::from).expect("a yes is for a view");
                self.yes_count(name, quorum.epoch, id, sent, arrived);
            }
            Ok(quorum) => {
                self.responses += 1;
                stats.record_no(arrived, &quorum);
            }
        }
    }

    fn yes_count(&mut self, name: &str, epoch: u64, view: ViewKey, sent: Instant, arrived: Instant) {
        self.yes_count += 1;
        for (higher, other) in self.epochs.range(epoch + 1..) {
            if other.first_arrival <= sent {
                let late = sent - other.first_arrival;
                let violation = format!(
                    "{name} says yes under epoch {epoch} for {view:?}, asked {late:?} after a yes under epoch {higher} \
                     for {:?} had arrived",
                    other.view
                );
                self.violations.push(violation);
            }
        }
        let record = self.epochs.entry(epoch).or_insert_with(|| EpochRecord {
            view: view.clone(),
            first_arrival: arrived,
            last_request: sent,
        });
        if record.view != view {
            self.violations.push(format!("{name} has epoch {epoch} for {view:?}, others for {:?}", record.view));
        }
        record.first_arrival = record.first_arrival.min(arrived);
        record.last_request = record.last_request.max(sent);
        let (last, higher) = (record.last_request, self.epochs.range(epoch + 1..).next());
        debug_assert!(higher.is_none_or(|(_, other)| other.first_arrival > last) || !self.violations.is_empty());
    }
}
