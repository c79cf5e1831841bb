//! The current problems of this agent that need an operator. A problem is logged when it begins and when it ends, and
//! clients can list it. Each part of the agent that can continue without a resource reports here what it lacks.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use tokio::time::Instant;

/// Maximum number of problems in the list (L1).
const MAX_PROBLEMS: usize = 256;

/// The part of the agent that a problem concerns.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Subject {
    /// The node's promises cannot be written to the data folder.
    DataFolder,
    /// The copy of the cluster database cannot be written.
    Database,
    /// A certificate expires, or a new one cannot be used.
    Certificate,
    /// A network has no address, a port is taken, or etcd's clients are refused.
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
struct ProblemEntry {
    text: String,
    /// Time when the problem expires, unless it is reported again. `None` if it is ended explicitly.
    expires_at: Option<Instant>,
}

type ProblemMap = BTreeMap<(Subject, String), ProblemEntry>;

/// The current problems of an agent. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Problems {
    own: Arc<Mutex<ProblemMap>>,
    /// The problems of the seat in the cluster above, while this agent has the seat.
    seat: Arc<Mutex<Option<Self>>>,
}

impl Problems {
    /// Reports a new or continuing problem. `id` distinguishes the problems of one subject.
    pub fn begin(&self, subject: Subject, id: &str, text: String) {
        self.insert(subject, id, text, None);
    }

    /// Reports a problem whose end cannot be detected. It expires unless it is reported again within `ttl`.
    pub fn begin_for(&self, ttl: Duration, subject: Subject, id: &str, text: String) {
        self.insert(subject, id, text, Some(Instant::now() + ttl));
    }

    /// Ends a problem, if it exists.
    pub fn end(&self, subject: Subject, id: &str) {
        if let Some(entry) = self.lock().remove(&(subject, id.to_owned())) {
            tracing::info!(subject = subject.name(), "resolved: {}", entry.text);
        }
    }

    /// Reports a problem if there is a text, and otherwise ends it.
    pub fn set(&self, subject: Subject, id: &str, text: Option<String>) {
        match text {
            Some(text) => self.begin(subject, id, text),
            None => self.end(subject, id),
        }
    }

    /// Ends all problems of a subject whose `id` begins with `prefix`.
    pub fn end_all(&self, subject: Subject, prefix: &str) {
        let entries = self.lock();
        let matching = entries.keys().filter(|(other, id)| *other == subject && id.starts_with(prefix));
        let matching: Vec<String> = matching.map(|(_, id)| id.clone()).collect();
        drop(entries);
        matching.iter().for_each(|id| self.end(subject, id));
    }

    /// Returns the current problems.
    #[must_use]
    pub fn list(&self) -> Vec<Problem> {
        let seat_problems = crate::lock(&self.seat).as_ref().map(Self::list);
        let entries = self.lock();
        let own = entries.iter().map(|((subject, _), entry)| Problem { subject: *subject, text: entry.text.clone() });
        own.chain(seat_problems.unwrap_or_default()).collect()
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

    fn insert(&self, subject: Subject, id: &str, text: String, expires_at: Option<Instant>) {
        let mut entries = self.lock();
        let key = (subject, id.to_owned());
        if entries.len() >= MAX_PROBLEMS && !entries.contains_key(&key) {
            return;
        }
        let previous = entries.insert(key, ProblemEntry { text: text.clone(), expires_at });
        drop(entries);
        if previous.is_none_or(|previous| previous.text != text) {
            tracing::warn!(subject = subject.name(), "{text}");
        }
    }

    fn lock(&self) -> MutexGuard<'_, ProblemMap> {
        let mut entries = crate::lock(&self.own);
        let now = Instant::now();
        entries.retain(|_, entry| entry.expires_at.is_none_or(|expires_at| expires_at > now));
        entries
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Problem, Problems, Subject};

    #[tokio::test(start_paused = true)]
    async fn problem_is_listed_until_it_ends_or_expires() {
        let problems = Problems::default();
        problems.begin(Subject::Listener, "front", "no address".into());
        problems.begin(Subject::Listener, "back", "no address either".into());
        problems.begin_for(Duration::from_secs(10), Subject::Refused, "10.0.0.1", "refused".into());
        assert_eq!(problems.list().len(), 3);
        problems.end(Subject::Listener, "front");
        let remaining = Problem { subject: Subject::Listener, text: "no address either".into() };
        assert!(problems.list().contains(&remaining) && problems.list().len() == 2);
        tokio::time::advance(Duration::from_secs(11)).await;
        assert_eq!(problems.list(), [remaining]);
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
