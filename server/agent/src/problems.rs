//! The current problems of this agent that need an operator. A problem is logged when it begins and when it ends, and
//! clients can list it. Each part of the agent that can continue without a resource reports here what it lacks.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use tokio::time::Instant;

/// Maximum number of problems in the list (L1).
const KEPT: usize = 256;

/// The part of the agent that a problem concerns.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Subject {
    /// The node's promises cannot be written to the data folder.
    DataFolder,
    /// The copy of the cluster database cannot be written.
    Database,
    /// A certificate expires, or a new one cannot be used.
    Certificate,
    /// A network has no address, or a port is taken.
    Listener,
    /// A name among the seeds is not found.
    Discovery,
    /// The limit on open files is low.
    OpenFiles,
    /// Peers do not accept this node.
    Refused,
    /// This node does not accept a peer.
    Peer,
    /// The cluster cannot take part in the cluster above.
    Above,
    /// An access key expires soon.
    AccessKey,
}

impl Subject {
    /// All subjects.
    pub const ALL: [Self; 10] = [
        Self::DataFolder,
        Self::Database,
        Self::Certificate,
        Self::Listener,
        Self::Discovery,
        Self::OpenFiles,
        Self::Refused,
        Self::Peer,
        Self::Above,
        Self::AccessKey,
    ];

    /// Returns the stable, machine-readable name of the subject.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::DataFolder => "data_folder",
            Self::Database => "database",
            Self::Certificate => "certificate",
            Self::Listener => "listener",
            Self::Discovery => "discovery",
            Self::OpenFiles => "open_files",
            Self::Refused => "refused",
            Self::Peer => "peer",
            Self::Above => "above",
            Self::AccessKey => "access_key",
        }
    }
}

/// A problem of the agent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Problem {
    /// The part of the agent that the problem concerns.
    pub subject: Subject,
    /// The problem and its remedy, in one sentence.
    pub text: String,
}

#[derive(Debug)]
struct Known {
    text: String,
    /// Time when the problem expires, unless it is reported again. `None` if it is ended explicitly.
    until: Option<Instant>,
}

type All = BTreeMap<(Subject, String), Known>;

/// The current problems of an agent. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Problems {
    own: Arc<Mutex<All>>,
    /// The problems of the seat in the cluster above, while this agent has the seat.
    seat: Arc<Mutex<Option<Self>>>,
}

impl Problems {
    /// Reports a new or continuing problem. `id` distinguishes the problems of one subject.
    pub fn begin(&self, subject: Subject, which: &str, text: String) {
        self.put(subject, which, text, None);
    }

    /// Reports a problem whose end cannot be detected. It expires unless it is reported again within `ttl`.
    pub fn begin_for(&self, time: Duration, subject: Subject, which: &str, text: String) {
        self.put(subject, which, text, Some(Instant::now() + time));
    }

    /// Ends a problem, if it exists.
    pub fn end(&self, subject: Subject, which: &str) {
        if let Some(known) = self.lock().remove(&(subject, which.to_owned())) {
            tracing::info!(subject = subject.name(), "resolved: {}", known.text);
        }
    }

    /// Ends all problems of a subject whose `id` begins with `prefix`.
    pub fn end_all(&self, subject: Subject, prefix: &str) {
        let all = self.lock();
        let concerned = all.keys().filter(|(other, which)| *other == subject && which.starts_with(prefix));
        let concerned: Vec<String> = concerned.map(|(_, which)| which.clone()).collect();
        drop(all);
        concerned.iter().for_each(|which| self.end(subject, which));
    }

    /// Returns the current problems.
    #[must_use]
    pub fn list(&self) -> Vec<Problem> {
        let of_seat = crate::lock(&self.seat).as_ref().map(Self::list);
        let all = self.lock();
        let own = all.iter().map(|((subject, _), known)| Problem { subject: *subject, text: known.text.clone() });
        own.chain(of_seat.unwrap_or_default()).collect()
    }

    /// Returns a present problem with this subject.
    #[must_use]
    pub fn first(&self, subject: Subject) -> Option<Problem> {
        self.list().into_iter().find(|problem| problem.subject == subject)
    }

    /// Lists the problems of this seat too, instead of those of an earlier one.
    pub fn set_seat(&self, seat: Option<Self>) {
        *crate::lock(&self.seat) = seat;
    }

    fn put(&self, subject: Subject, which: &str, text: String, until: Option<Instant>) {
        let mut all = self.lock();
        let key = (subject, which.to_owned());
        if all.len() >= KEPT && !all.contains_key(&key) {
            return;
        }
        let before = all.insert(key, Known { text: text.clone(), until });
        drop(all);
        if before.is_none_or(|before| before.text != text) {
            tracing::warn!(subject = subject.name(), "{text}");
        }
    }

    fn lock(&self) -> MutexGuard<'_, All> {
        let mut all = crate::lock(&self.own);
        let now = Instant::now();
        all.retain(|_, known| known.until.is_none_or(|until| until > now));
        all
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Problem, Problems, Subject};

    #[tokio::test(start_paused = true)]
    async fn a_problem_is_there_until_it_is_over_or_not_told_any_more() {
        let problems = Problems::default();
        problems.begin(Subject::Listener, "front", "no address".into());
        problems.begin(Subject::Listener, "back", "no address either".into());
        problems.begin_for(Duration::from_secs(10), Subject::Refused, "10.0.0.1", "refused".into());
        assert_eq!(problems.list().len(), 3);
        problems.end(Subject::Listener, "front");
        let left = Problem { subject: Subject::Listener, text: "no address either".into() };
        assert!(problems.list().contains(&left) && problems.list().len() == 2);
        tokio::time::advance(Duration::from_secs(11)).await;
        assert_eq!(problems.list(), [left]);
        problems.end_all(Subject::Listener, "");
        assert_eq!(problems.list(), []);
    }

    #[test]
    fn the_problems_of_a_seat_end_with_it() {
        let (agent, seat) = (Problems::default(), Problems::default());
        agent.set_seat(Some(seat.clone()));
        agent.begin(Subject::Database, "", "of the site".into());
        seat.begin(Subject::Database, "", "above".into());
        assert_eq!(agent.list().len(), 2);
        agent.set_seat(None);
        assert_eq!(agent.list(), [Problem { subject: Subject::Database, text: "of the site".into() }]);
    }
}
