//! Feed of changes of sessions, names and barriers for one reader: a snapshot, then each change, and bookmarks while
//! nothing changes.
//!
//! The snapshot and the position in the stream of changes are taken in one step of the driver, so no change is missed
//! or sent twice (E1). The stream starts over, and says so, when the reader is too slow, when its agent gets a new
//! copy, or when the access rules change which paths the reader may see.

use std::sync::Arc;

use quorate_core::{
    access::Sight,
    coordination::{News, Update, What},
    types::{Epoch, Revision},
};
use quorate_proto::v1::SnapshotReason;

use super::{
    context::Caller,
    cursor::{Point, WHOLE},
    error::ApiError,
    watch::Lull,
};
use crate::{
    audience::{Interest, Missed, Reader},
    driver::Access,
};

/// The next output of the feed.
#[derive(Debug)]
pub enum Step<T> {
    /// The stream begins, or starts over.
    Begin(Point, SnapshotReason, T),
    /// Changes, each with the point after it.
    News(Vec<(Point, News)>),
    /// Nothing has changed for a while.
    Quiet(Point),
}

/// Function that builds the snapshot with which a stream begins.
type Snapshot<T> = Arc<dyn Fn(Access<'_>, &Sight) -> T + Send + Sync>;

/// Feed of changes for one reader. `T` is the type of its snapshot.
pub struct NewsFeed<T> {
    snapshot: Snapshot<T>,
    interest: Interest,
    live: Reader<Update>,
    /// The next step, while the access rules for it are checked.
    pending: Option<Step<T>>,
    /// The paths that the reader could see when the stream began, or started over.
    sight: Sight,
    /// The reason to start over, if there is one.
    stale: Option<SnapshotReason>,
    at: Point,
    lull: Lull,
}

impl<T: Send + 'static> NewsFeed<T> {
    /// Opens a feed of the changes after `cursor`, or of a `snapshot` and the changes from now on. Changes outside
    /// `interest` may be left out.
    ///
    /// # Errors
    /// [`ApiError::NotServed`] when this agent has no copy.
    pub async fn open(
        caller: &Caller,
        interest: Interest,
        cursor: Option<Point>,
        snapshot: impl Fn(Access<'_>, &Sight) -> T + Send + Sync + 'static,
    ) -> Result<Self, ApiError> {
        let snapshot: Snapshot<T> = Arc::new(snapshot);
        if let Some(cursor) = cursor {
            // The cursor may come from an agent that is ahead. This agent soon catches up.
            caller
                .await_committed(|committed| committed.origin != cursor.origin || committed.revision >= cursor.revision)
                .await?;
        }
        let reason = if cursor.is_some() { SnapshotReason::HistoryDropped } else { SnapshotReason::Start };
        let (live, beginning, at) = begin(caller, &interest, cursor, reason, &snapshot).await?;
        Ok(Self {
            snapshot,
            interest,
            live,
            pending: Some(beginning),
            sight: caller.permit.sight(),
            stale: None,
            at,
            lull: Lull::new(caller),
        })
    }

    /// The paths that the reader may see.
    pub fn sight(&self) -> &Sight {
        &self.sight
    }

    /// Postpones the next bookmark after a message was sent.
    pub fn sent(&mut self) {
        self.lull.sent();
    }

    /// Returns the next step. Cancel-safe.
    ///
    /// # Errors
    /// [`ApiError::Stopping`] and [`ApiError::NotServed`] end the stream.
    pub async fn next(&mut self, caller: &Caller) -> Result<Step<T>, ApiError> {
        loop {
            if let Some(reason) = self.stale {
                // The reader gets the changes that it missed, if they are still known. Otherwise the stream starts over.
                let sight = caller.permit.sight();
                let (cursor, reason) =
                    if sight == self.sight { (Some(self.at), reason) } else { (None, SnapshotReason::AccessChanged) };
                let cursor = cursor.filter(|_| reason != SnapshotReason::AccessChanged);
                let (live, beginning, at) =
                    Box::pin(begin(caller, &self.interest, cursor, reason, &self.snapshot)).await?;
                self.sight = sight;
                (self.live, self.pending, self.at, self.stale) = (live, Some(beginning), at, None);
            }
            if self.pending.is_some() {
                let permit = &caller.permit;
                let least = if let Some(Step::News(news)) = &self.pending { newest_rules(news) } else { None };
                permit.review(least.unwrap_or_default()).await?;
                match self.pending.take().filter(|_| permit.sight() == self.sight) {
                    Some(Step::News(mut news)) => {
                        news.retain(|(_, one)| is_visible(one, &self.sight));
                        return Ok(Step::News(news));
                    }
                    Some(step) => return Ok(step),
                    None => {
                        self.stale = Some(SnapshotReason::AccessChanged);
                        continue;
                    }
                }
            }
            match self.lull.or(self.live.next()).await? {
                Some(Ok(update)) => match &update.news {
                    Some(news) if update.origin == self.at.origin => {
                        self.pending = Some(Step::News(after(self.at, news)));
                        self.advance((update.origin, update.revision));
                    }
                    _ => self.stale = Some(SnapshotReason::HistoryDropped),
                },
                Some(Err(Missed::Lagged)) => {
                    self.advance(self.live.passed());
                    self.stale = Some(SnapshotReason::Lagged);
                }
                Some(Err(Missed::Closed)) => return Err(ApiError::Stopping),
                None => {
                    // The bookmark moves past the changes of other paths, so that it stays within the history.
                    self.advance(self.live.passed());
                    self.pending = Some(Step::Quiet(self.at));
                }
            }
        }
    }

    fn advance(&mut self, (origin, revision): (Epoch, Revision)) {
        if origin == self.at.origin && revision > self.at.revision {
            self.at = Point { origin, revision, told: WHOLE };
        }
    }
}

type Beginning<T> = (Reader<Update>, Step<T>, Point);

/// Subscribes to the changes, and returns the first step: a snapshot, or the missed changes.
async fn begin<T: Send + 'static>(
    caller: &Caller,
    interest: &Interest,
    cursor: Option<Point>,
    reason: SnapshotReason,
    snapshot: &Snapshot<T>,
) -> Result<Beginning<T>, ApiError> {
    let (snapshot, interest, sight) = (Arc::clone(snapshot), interest.clone(), caller.permit.sight());
    let look = move |access: Access<'_>| {
        let live = access.watch(interest);
        let here = access.state().map(|state| (state.origin(), state.revision())).unwrap_or_default();
        let here = Point { origin: here.0, revision: here.1, told: WHOLE };
        // Some changes of the last revision may have been sent already.
        let from = |cursor: Point| if cursor.told == WHOLE { cursor.revision } else { before(cursor.revision) };
        let missed = cursor.filter(|cursor| cursor.revision <= here.revision);
        let missed = missed.and_then(|cursor| access.news_after(cursor.origin, from(cursor)));
        match (missed, cursor) {
            (Some(missed), Some(cursor)) => {
                // Changes that are not committed yet arrive through the live stream.
                let last = missed.last().map(|last| Point { revision: last.revision, told: WHOLE, ..cursor });
                let missed = after(cursor, &missed);
                match newest_rules(&missed) {
                    // It is no longer known which paths the reader could see before.
                    Some(_) => (live, Step::Begin(here, SnapshotReason::AccessChanged, snapshot(access, &sight)), here),
                    None => (live, Step::News(missed), last.unwrap_or(cursor)),
                }
            }
            _ => (live, Step::Begin(here, reason, snapshot(access, &sight)), here),
        }
    };
    Ok(caller.look(false, look).await?.0)
}

/// Returns the revision of the access rules after these changes, if they changed it.
fn newest_rules(news: &[(Point, News)]) -> Option<u64> {
    news.iter().rev().find_map(|(_, one)| if let What::Rules(revision) = one.what { Some(revision) } else { None })
}

fn is_visible(news: &News, sight: &Sight) -> bool {
    match &news.what {
        What::Bound(binding) | What::Unbound { binding, .. } => sight.shows(binding.path.as_str()),
        What::Barrier { path, .. } | What::Unqueued { path, .. } => sight.shows(path.as_str()),
        What::Begun { .. } | What::Rules(_) | What::Opened { .. } | What::Ended { .. } => true,
    }
}

fn before(revision: Revision) -> Revision {
    Revision(revision.0.saturating_sub(1))
}

/// Returns the changes after `point`, each with the point after it.
fn after(point: Point, all: &[News]) -> Vec<(Point, News)> {
    let mut fresh = Vec::with_capacity(all.len());
    let mut place = (Revision::default(), 0);
    for (at, one) in all.iter().enumerate() {
        place = if place.0 == one.revision { (place.0, place.1 + 1) } else { (one.revision, 1) };
        let is_last = all.get(at + 1).is_none_or(|next| next.revision != one.revision);
        let told = if is_last { WHOLE } else { place.1 };
        let is_fresh = one.revision > point.revision || one.revision == point.revision && place.1 > point.told;
        if is_fresh {
            fresh.push((Point { revision: one.revision, told, ..point }, one.clone()));
        }
    }
    fresh
}
