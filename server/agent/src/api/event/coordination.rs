//! The coordination part of an event stream: a snapshot of the requested sessions, names and barriers, then each
//! change.
//!
//! This part begins as soon as this agent has a copy of the state, and starts over when the agent gets another copy. The rest of
//! the stream does not wait for it.

use prost::Message;
use quorate_core::{
    access::Sight,
    coordination::{News, State, What, state::BarrierStep},
};
use quorate_proto::v1::{
    self, BarrierStepKind, CoordinationSnapshot, EventKind, NameChange, NameUnbound, SessionChange, SessionEnded,
    SnapshotReason, event, name_change, session_change,
};
use tokio::sync::watch;

use crate::{
    api::shared::{
        context::{Caller, Context},
        coordination::{barriers, binding, bindings, duration, free_text, reason, session, weight},
        cursor::Point,
        error::ApiError,
        news::{NewsFeed, Step},
        page::pack,
        reasons::why_broken,
    },
    audience::Interest,
    driver::{Access, Committed},
};

/// Filter for events of sessions, names and barriers.
#[derive(Clone, Debug)]
pub struct Wanted {
    sessions: bool,
    names: bool,
    barriers: bool,
    /// Prefix of the wanted paths.
    prefix: String,
}

impl Wanted {
    /// Builds the filter for these event kinds. An empty list selects all kinds. Returns none if no kind concerns
    /// sessions, names or barriers.
    #[must_use]
    pub fn of(kinds: &[EventKind], prefix: String) -> Option<Self> {
        let has = |kind| kinds.is_empty() || kinds.contains(&kind);
        let (sessions, names, barriers) = (has(EventKind::Session), has(EventKind::Name), has(EventKind::Barrier));
        (sessions || names || barriers).then_some(Self { sessions, names, barriers, prefix })
    }

    fn standing(&self, access: Access<'_>, sight: &Sight) -> Standing {
        let Some(state) = access.state() else { return Standing::default() };
        let if_wanted = |wanted: bool| wanted.then_some(state).into_iter();
        Standing {
            sessions: if_wanted(self.sessions)
                .flat_map(State::sessions)
                .map(|known| session(known, access, sight))
                .collect(),
            bindings: if_wanted(self.names)
                .flat_map(|state| bindings(state, sight, &self.prefix, ""))
                .map(|bound| binding(&bound, sight))
                .collect(),
            barriers: if_wanted(self.barriers).flat_map(|state| barriers(state, sight, &self.prefix, "")).collect(),
        }
    }

    /// Converts a change to an event; none if the filter excludes it.
    #[must_use]
    pub fn event(&self, News { revision, what }: &News, sight: &Sight) -> Option<event::Kind> {
        let revision = revision.0;
        let named = |path: &str| path.starts_with(&self.prefix);
        Some(match what {
            What::Opened { session, about } if self.sessions => {
                let opened = v1::Session {
                    session_id: session.to_string(),
                    account: about.account.to_string(),
                    label: free_text(&about.label, sight),
                    group: free_text(&about.group, sight),
                    ttl: duration(about.ttl),
                    node_name: about.node.to_string(),
                    ..v1::Session::default()
                };
                let change = Some(session_change::Change::Opened(opened));
                event::Kind::Session(SessionChange { revision, change })
            }
            What::Ended { session, label, end } if self.sessions => {
                let (session_id, label) = (session.to_string(), free_text(label, sight));
                let ended = SessionEnded { session_id, label, reason: reason(*end).into() };
                let change = Some(session_change::Change::Ended(ended));
                event::Kind::Session(SessionChange { revision, change })
            }
            What::Bound(bound) if self.names && named(bound.path.as_str()) => {
                let change = Some(name_change::Change::Bound(binding(bound, sight)));
                event::Kind::Name(NameChange { revision, change })
            }
            What::Unbound { binding: was, end } if self.names && named(was.path.as_str()) => {
                let unbound = NameUnbound { binding: Some(binding(was, sight)), reason: reason(*end).into() };
                event::Kind::Name(NameChange { revision, change: Some(name_change::Change::Unbound(unbound)) })
            }
            What::Barrier { path, generation, step } if self.barriers && named(path.as_str()) => {
                event::Kind::Barrier(barrier_step(revision, path.as_str(), *generation, step))
            }
            _ => return None,
        })
    }
}

fn barrier_step(revision: u64, path: &str, generation: u64, step: &BarrierStep) -> v1::BarrierStep {
    let (kind, session, broken) = match step {
        BarrierStep::Arrived(session) => (BarrierStepKind::Arrived, Some(session), None),
        BarrierStep::Gone(session) => (BarrierStepKind::Gone, Some(session), None),
        BarrierStep::Released => (BarrierStepKind::Released, None, None),
        BarrierStep::Left(session) => (BarrierStepKind::Left, Some(session), None),
        BarrierStep::Completed => (BarrierStepKind::Completed, None, None),
        BarrierStep::Closed => (BarrierStepKind::Closed, None, None),
        BarrierStep::Aborted(why) => (BarrierStepKind::Broken, None, Some(why_broken(why))),
    };
    v1::BarrierStep {
        revision,
        path: path.to_owned(),
        generation,
        kind: kind.into(),
        session_id: session.map(ToString::to_string).unwrap_or_default(),
        broken: broken.unwrap_or_default(),
    }
}

/// The current state of sessions, names and barriers.
#[derive(Clone, Default, Debug)]
pub struct Standing {
    sessions: Vec<v1::Session>,
    bindings: Vec<v1::Binding>,
    barriers: Vec<v1::Barrier>,
}

impl Standing {
    /// Splits the state into snapshot messages. Returns at least one.
    #[must_use]
    pub fn snapshot(self, at: Point, reason: SnapshotReason) -> Vec<CoordinationSnapshot> {
        let sessions = pack(self.sessions, Message::encoded_len);
        let bindings = pack(self.bindings, weight);
        let barriers = pack(self.barriers, Message::encoded_len);
        let part =
            CoordinationSnapshot { reason: reason.into(), revision: at.revision.0, more: true, ..<_>::default() };
        let sessions = sessions.into_iter().map(|sessions| CoordinationSnapshot { sessions, ..part.clone() });
        let bindings = bindings.into_iter().map(|bindings| CoordinationSnapshot { bindings, ..part.clone() });
        let barriers = barriers.into_iter().map(|barriers| CoordinationSnapshot { barriers, ..part.clone() });
        let mut parts: Vec<_> = sessions.chain(bindings).chain(barriers).collect();
        match parts.last_mut() {
            Some(last) => last.more = false,
            None => parts.push(CoordinationSnapshot { more: false, ..part }),
        }
        parts
    }
}

/// Feed of changes for one reader. The reader may have to wait for the first snapshot.
pub struct StandingFeed {
    wanted: Wanted,
    /// The reader's position; none before the first snapshot.
    at: Option<Point>,
    feed: Option<NewsFeed<Standing>>,
    committed: watch::Receiver<Committed>,
}

impl StandingFeed {
    /// Creates a feed of the changes after `cursor`, or from the time when this agent has a copy.
    #[must_use]
    pub fn new(context: &Context, wanted: Wanted, cursor: Option<Point>) -> Self {
        Self { wanted, at: cursor, feed: None, committed: context.handle.watch_committed() }
    }

    /// Returns the reader's position after all delivered messages.
    #[must_use]
    pub fn at(&self) -> Option<Point> {
        self.at
    }

    /// Whether the access rules hide some of the wanted paths.
    #[must_use]
    pub fn is_filtered(&self) -> bool {
        self.sight().hides_some(&self.wanted.prefix)
    }

    fn sight(&self) -> Sight {
        self.feed.as_ref().map(|feed| feed.sight().clone()).unwrap_or_default()
    }

    /// Returns the next snapshot or events, with the position after each. Cancel-safe.
    ///
    /// # Errors
    /// [`ApiError::Stopping`] ends the stream.
    pub async fn next(&mut self, caller: &Caller) -> Result<Told, ApiError> {
        let step = loop {
            match self.step(caller).await {
                Ok(step) => break step,
                // This agent has no copy at present. The next copy continues from here, if it can.
                Err(ApiError::NotServed) => {
                    self.feed = None;
                    self.committed.changed().await.map_err(|_| ApiError::Stopping)?;
                }
                Err(error) => return Err(error),
            }
        };
        Ok(match step {
            Step::Begin(at, reason, standing) => {
                self.at = Some(at);
                Told::Snapshot(standing.snapshot(at, reason))
            }
            Step::News(news) => {
                self.at = news.last().map(|(at, _)| *at).or(self.at);
                let sight = self.sight();
                Told::Events(news.iter().filter_map(|(at, one)| Some((*at, self.wanted.event(one, &sight)?))).collect())
            }
            Step::Quiet(at) => {
                self.at = Some(at);
                Told::Events(Vec::new())
            }
        })
    }

    async fn step(&mut self, caller: &Caller) -> Result<Step<Standing>, ApiError> {
        if let Some(feed) = &mut self.feed {
            return feed.next(caller).await;
        }
        self.committed
            .wait_for(|committed| committed.origin != <_>::default())
            .await
            .map_err(|_| ApiError::Stopping)?;
        let wanted = self.wanted.clone();
        // Follow all changes: the cursors of the other sources' events include the position in this log, which must
        // stay current.
        let all = Interest::paths("").and_sessions();
        let feed = NewsFeed::open(caller, all, self.at, move |access, sight| wanted.standing(access, sight)).await?;
        self.feed.insert(feed).next(caller).await
    }
}

/// The next output of the feed.
#[derive(Debug)]
pub enum Told {
    /// The complete current state.
    Snapshot(Vec<CoordinationSnapshot>),
    /// The changes, with the position after each change.
    Events(Vec<(Point, event::Kind)>),
}

#[cfg(test)]
mod tests {
    use quorate_core::types::{Epoch, Revision};

    use super::*;
    use crate::api::shared::cursor::WHOLE;

    #[test]
    fn a_snapshot_comes_in_messages_that_clients_accept() {
        let texts = |count: usize| vec!["x".repeat(1000); count];
        let session = v1::Session { barrier_paths: texts(500), ..v1::Session::default() };
        let barrier = v1::Barrier { missing_session_ids: texts(500), ..v1::Barrier::default() };
        let at = Point { origin: Epoch(1), revision: Revision(1), told: WHOLE };
        let standing = Standing { sessions: vec![session; 20], bindings: Vec::new(), barriers: vec![barrier; 20] };
        let parts = standing.snapshot(at, SnapshotReason::Start);
        assert!(parts.iter().all(|part| part.encoded_len() < 2 * 1024 * 1024));
        let count: usize = parts.iter().map(|part| part.sessions.len() + part.barriers.len()).sum();
        assert_eq!((count, parts.iter().filter(|part| !part.more).count()), (40, 1));
    }
}
