//! One stream of `WatchNames`: all bindings first, then each change in order.

use quorate_core::{
    access::Sight,
    coordination::{News, What, state::Binding},
};
use quorate_proto::v1::{
    Bookmark, NameSnapshot, NameUnbound, SnapshotReason, WatchNamesResponse, watch_names_response::Message,
};

use crate::api::shared::{
    context::{Caller, Watcher, filtered},
    coordination::{binding, bindings, reason, weight},
    cursor::Point,
    error::ApiError,
    leader::At,
    news::{NewsFeed, Step},
    page::pack,
    watch::Watch,
};
use crate::{audience::Interest, driver::Access};

/// One stream of `WatchNames`.
pub struct NameWatch {
    caller: Caller,
    prefix: String,
    feed: NewsFeed<Vec<Binding>>,
    ready: Vec<WatchNamesResponse>,
    _watcher: Watcher,
}

impl NameWatch {
    /// Opens a stream of the names that begin with `prefix`, after `cursor` or from now on.
    ///
    /// # Errors
    /// [`ApiError::BadCursor`], [`ApiError::LimitReached`], [`ApiError::NotServed`].
    pub async fn open(caller: &Caller, prefix: String, cursor: &str) -> Result<Self, ApiError> {
        let cursor = caller.cursors.read_point(cursor)?;
        let watcher = caller.watcher()?;
        let wanted = prefix.clone();
        let snapshot = move |access: Access<'_>, sight: &Sight| {
            let state = access.state().into_iter();
            state.flat_map(|state| bindings(state, sight, &wanted, "").collect::<Vec<_>>()).collect()
        };
        let feed = NewsFeed::open(caller, Interest::paths(&prefix), cursor, snapshot).await?;
        let (caller, ready) = (caller.clone(), Vec::new());
        Ok(Self { caller, prefix, feed, ready, _watcher: watcher })
    }

    fn say(&mut self, at: Point, resumable: bool, message: Message) {
        let cursor = if resumable { self.caller.cursors.write_point(at) } else { String::new() };
        let header = filtered(self.caller.header_when(At(at.revision)), self.feed.sight(), &self.prefix);
        self.ready.push(WatchNamesResponse { header, cursor, message: Some(message) });
    }

    fn snapshot(&mut self, at: Point, reason: SnapshotReason, all: &[Binding]) {
        let mut parts = pack(all.iter().map(|one| binding(one, self.feed.sight())), weight);
        let count = parts.len().max(1);
        parts.resize_with(count, Vec::new);
        for (number, bindings) in parts.into_iter().enumerate() {
            let (first, more) = (number == 0, number + 1 < count);
            self.say(at, !more, Message::Snapshot(NameSnapshot { reason: reason.into(), bindings, more, first }));
        }
    }

    fn news(&mut self, at: Point, news: &News) {
        match &news.what {
            What::Bound(bound) if bound.path.as_str().starts_with(&self.prefix) => {
                self.say(at, true, Message::Bound(binding(bound, self.feed.sight())));
            }
            What::Unbound { binding: was, end } if was.path.as_str().starts_with(&self.prefix) => {
                let unbound =
                    NameUnbound { binding: Some(binding(was, self.feed.sight())), reason: reason(*end).into() };
                self.say(at, true, Message::Unbound(unbound));
            }
            _ => {}
        }
    }
}

impl Watch for NameWatch {
    type Message = WatchNamesResponse;

    async fn next(&mut self) -> Result<Vec<WatchNamesResponse>, ApiError> {
        while self.ready.is_empty() {
            match self.feed.next(&self.caller).await? {
                Step::Begin(at, reason, all) => self.snapshot(at, reason, &all),
                Step::News(news) => news.iter().for_each(|(at, one)| self.news(*at, one)),
                Step::Quiet(at) => self.say(at, true, Message::Bookmark(Bookmark {})),
            }
        }
        self.feed.sent();
        Ok(std::mem::take(&mut self.ready))
    }
}
