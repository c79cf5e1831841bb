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

use crate::{cluster::Cluster, views::Id};

/// Pause between two requests to one agent.
const PAUSE: Duration = Duration::from_millis(1);
/// Timeout of a request, after which a stopped agent is asked again.
const PATIENCE: Duration = Duration::from_secs(30);

/// A running probe. It ends when this value is dropped.
#[derive(Debug)]
pub struct Probe {
    notes: Arc<Mutex<Notes>>,
    tasks: JoinSet<()>,
}

/// Record of all responses.
#[derive(Debug, Default)]
struct Notes {
    epochs: BTreeMap<u64, Epoch>,
    agents: BTreeMap<String, Told>,
    answers: u64,
    yes: u64,
    wrong: Vec<String>,
}

/// Record of the yes responses under one epoch.
#[derive(Debug)]
struct Epoch {
    view: Id,
    /// Earliest arrival of a yes, and latest request for a yes.
    arrived: Instant,
    asked: Instant,
}

/// Responses of one agent since the probe began or was last checked. A response counts from its arrival.
#[derive(Debug, Clone, Default)]
pub struct Told {
    /// Number of no responses.
    pub refusals: u64,
    /// The first no.
    pub refusal: Option<String>,
    /// Number of failed requests.
    pub failures: u64,
    /// The first error.
    pub failure: Option<String>,
    /// Longest response time, including that of a pending request.
    pub waited: Duration,
    /// Longest uninterrupted time of no responses.
    pub no: Duration,
    /// Longest time between two yes responses: how long a polling program had no right to act.
    pub between: Duration,
    /// Highest epoch of any yes, and the time of the first yes under it.
    pub risen: Option<(u64, Instant)>,
    /// Time of the last yes, and start of the current series of no responses.
    yes: Option<Instant>,
    without: Option<Instant>,
    /// Start of the pending request.
    asked: Option<Instant>,
}

/// Summary of a probe's observations.
#[derive(Debug)]
pub struct Seen {
    /// Total number of responses.
    pub answers: u64,
    /// Number of yes responses.
    pub yes: u64,
    /// Epochs under which any agent said yes.
    pub epochs: Vec<u64>,
    /// Longest uninterrupted time for which an agent said no, since the probe began or was last checked.
    pub longest_lack: Duration,
}

impl fmt::Display for Seen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { answers, yes, epochs, longest_lack } = self;
        write!(f, "{answers} answers, {yes} yes, {} epochs, longest no {longest_lack:?}", epochs.len())
    }
}

impl Probe {
    /// Starts polling all agents of a cluster.
    #[must_use]
    pub fn start(cluster: &Cluster) -> Self {
        Self::every(PAUSE, cluster)
    }

    /// Polls seldom, and follows each agent's stream, which reports every loss of quorum. In a debug build, a request
    /// costs a millisecond of processor time.
    #[must_use]
    pub fn with_streams(pause: Duration, cluster: &Cluster) -> Self {
        let mut probe = Self::every(pause, cluster);
        for agent in cluster.agents() {
            probe.tasks.spawn(follow(agent.name().to_owned(), agent.channel(), probe.notes.clone()));
        }
        probe
    }

    fn every(pause: Duration, cluster: &Cluster) -> Self {
        let notes = Arc::new(Mutex::new(Notes::default()));
        let mut tasks = JoinSet::new();
        for agent in cluster.agents() {
            let options = ClientOptions::new([agent.api()]).rounds(1);
            let client = Client::new(options.connect_timeout(PATIENCE).call_timeout(PATIENCE)).expect("an endpoint");
            tasks.spawn(ask(agent.name().to_owned(), client, pause, notes.clone()));
        }
        Self { notes, tasks }
    }

    /// Checks the responses so far, and returns a summary.
    ///
    /// # Panics
    /// When two responses contradict each other.
    pub fn check(&self) -> Seen {
        let mut notes = lock(&self.notes);
        assert!(notes.wrong.is_empty(), "{}", notes.wrong.join("\n"));
        let longest_lack = notes.agents.values().map(|told| told.no).max().unwrap_or_default();
        notes.agents.values_mut().for_each(Told::begin_anew);
        let epochs = notes.epochs.keys().copied().collect();
        Seen { answers: notes.answers, yes: notes.yes, epochs, longest_lack }
    }

    /// Checks that each of `losers` has said no, and not yes since, before any agent said yes under an epoch above
    /// `epoch` (Q3). Returns the smallest lead.
    ///
    /// # Panics
    /// When a loser did not say no in time, or no agent has such an epoch.
    pub fn told_first(&self, losers: &[&str], epoch: u64) -> Duration {
        let notes = lock(&self.notes);
        let above = notes.epochs.range(epoch + 1..).map(|(_, epoch)| epoch.arrived).min();
        let granted = above.unwrap_or_else(|| panic!("nobody has an epoch above {epoch}"));
        let ahead = losers.iter().map(|loser| {
            let told = notes.agents.get(*loser).and_then(|told| told.without);
            let ahead = told.and_then(|told| granted.checked_duration_since(told));
            ahead.unwrap_or_else(|| panic!("Q3: {loser} says no since {told:?}, others say yes since {granted:?}"))
        });
        ahead.min().unwrap_or_default()
    }

    /// Checks the responses, and that none of these agents ever said no (Q4).
    ///
    /// # Panics
    /// When one of the agents said no.
    pub fn without_a_gap(&self, names: &[&str]) {
        // Read the records first, because `check` resets them.
        let told: Vec<_> = names.iter().map(|name| (name, self.told(name))).collect();
        println!("{}", self.check());
        for (name, told) in told {
            assert_eq!((told.refusals, told.refusal), (0, None), "{name} had quorum all the time");
        }
    }

    /// Returns the responses of an agent since the probe began or was last checked.
    #[must_use]
    pub fn told(&self, name: &str) -> Told {
        let notes = lock(&self.notes);
        let mut told = notes.agents.get(name).cloned().unwrap_or_default();
        told.waited = told.waited.max(told.asked.map_or(Duration::ZERO, |asked| asked.elapsed()));
        told
    }
}

fn lock(notes: &Mutex<Notes>) -> MutexGuard<'_, Notes> {
    notes.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn ask(name: String, client: Client, pause: Duration, notes: Arc<Mutex<Notes>>) {
    loop {
        let asked = Instant::now();
        lock(&notes).agents.entry(name.clone()).or_default().asked = Some(asked);
        let answer = client.quorum().await;
        let arrived = Instant::now();
        lock(&notes).answer(&name, answer, asked, arrived);
        tokio::time::sleep(pause).await;
    }
}

/// Records each no on an agent's stream, and reopens the stream whenever it ends.
async fn follow(name: String, channel: Channel, notes: Arc<Mutex<Notes>>) {
    let mut client = QuorumServiceClient::new(channel);
    loop {
        if let Ok(stream) = client.watch_quorum(WatchQuorumRequest {}).await {
            let mut stream = stream.into_inner();
            while let Ok(Some(told)) = stream.message().await {
                if let Some(Message::Quorum(quorum)) = told.message
                    && !quorum.granted
                {
                    lock(&notes).agents.entry(name.clone()).or_default().refuse(&quorum);
                }
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

impl Told {
    fn begin_anew(&mut self) {
        let Self { risen, yes, without, asked, .. } = *self;
        *self = Self { risen, yes, without, asked, ..Self::default() };
    }

    fn say_yes(&mut self, epoch: u64, at: Instant) {
        self.say_no_until(at);
        self.without = None;
        self.between = self.between.max(self.yes.map_or(Duration::ZERO, |last| at - last));
        self.yes = Some(at);
        if self.risen.is_none_or(|(highest, _)| highest < epoch) {
            self.risen = Some((epoch, at));
        }
    }

    fn refuse(&mut self, why: &v1::Quorum) {
        self.refusals += 1;
        self.refusal.get_or_insert_with(|| format!("{} (epoch {})", why.text, why.epoch));
    }

    fn say_no(&mut self, at: Instant, why: &v1::Quorum) {
        self.refuse(why);
        self.without.get_or_insert(at);
        self.say_no_until(at);
    }

    fn say_no_until(&mut self, at: Instant) {
        self.no = self.no.max(self.without.map_or(Duration::ZERO, |since| at - since));
    }
}

impl Notes {
    fn answer(&mut self, name: &str, answer: Result<GetQuorumResponse, Error>, asked: Instant, arrived: Instant) {
        let told = self.agents.entry(name.to_owned()).or_default();
        told.asked = None;
        told.waited = told.waited.max(arrived - asked);
        match answer.map(|answer| answer.quorum.expect("an answer says how quorum stands")) {
            Err(why) => {
                told.failures += 1;
                told.failure.get_or_insert_with(|| why.to_string());
            }
            Ok(quorum) if quorum.granted => {
                self.answers += 1;
                told.say_yes(quorum.epoch, arrived);
                let id = quorum.view_id.as_ref().map(Id::from).expect("a yes is for a view");
                self.yes(name, quorum.epoch, id, asked, arrived);
            }
            Ok(quorum) => {
                self.answers += 1;
                told.say_no(arrived, &quorum);
            }
        }
    }

    fn yes(&mut self, name: &str, epoch: u64, view: Id, asked: Instant, arrived: Instant) {
        self.yes += 1;
        for (higher, other) in self.epochs.range(epoch + 1..) {
            if other.arrived <= asked {
                let late = asked - other.arrived;
                let what = format!(
                    "{name} says yes under epoch {epoch} for {view:?}, asked {late:?} after a yes under epoch {higher} \
                     for {:?} had arrived",
                    other.view
                );
                self.wrong.push(what);
            }
        }
        let known = self.epochs.entry(epoch).or_insert_with(|| Epoch { view: view.clone(), arrived, asked });
        if known.view != view {
            self.wrong.push(format!("{name} has epoch {epoch} for {view:?}, others for {:?}", known.view));
        }
        known.arrived = known.arrived.min(arrived);
        known.asked = known.asked.max(asked);
        let (last, higher) = (known.asked, self.epochs.range(epoch + 1..).next());
        debug_assert!(higher.is_none_or(|(_, other)| other.arrived > last) || !self.wrong.is_empty());
    }
}
