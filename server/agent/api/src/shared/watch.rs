//! Common code of all watch streams: a snapshot, then each event, and bookmarks while nothing happens.
//!
//! The reader pulls the stream. For a reader that is too slow, events are dropped. Its stream then starts over with a
//! snapshot that says so. Nothing waits for a slow reader.

use std::{
    collections::VecDeque,
    pin::Pin,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::{BufMut as _, Bytes};
use futures_util::{StreamExt as _, future::OptionFuture};
use http_body_util::StreamBody;
use hyper::{HeaderMap, body::Frame};
use prost::Message;
use quorate_agent_access::Permit;
use quorate_agent_host::lock;
use quorate_agent_runtime::driver::{
    ClusterEvent, ClusterEventKind, StartReason, StreamStart, Subscription, ViewCursor,
};
use quorate_core::{
    status::ViewState,
    types::{KnownMembers, NodeName},
};
use quorate_proto::v1::SnapshotReason;
use tokio::{
    sync::broadcast::{self, error::RecvError},
    time::{Instant, Sleep, sleep},
};
use tokio_util::sync::WaitForCancellationFutureOwned;
use tonic::{Response, Status, body::Body};

use super::{
    context::{Caller, Context, RpcStream, WatchSlot},
    error::ApiError,
};

/// Time between two bookmarks while there are no events.
pub const BOOKMARK_INTERVAL: Duration = Duration::from_secs(2);
/// Time until the first bookmark of a resumed stream. A cache counts as stale until its new stream has sent something (M4).
pub const FIRST_BOOKMARK_DELAY: Duration = Duration::from_millis(100);

/// The bookmark timer and the stop signal of a watch stream. Both stay registered from one message to the next, since a
/// change may wake up thousands of streams.
#[derive(Debug)]
pub struct IdleTimer {
    bookmark: Pin<Box<Sleep>>,
    stopping: Pin<Box<WaitForCancellationFutureOwned>>,
}

impl IdleTimer {
    /// Creates the waits for a stream that begins now.
    #[must_use]
    pub fn new(context: &Context) -> Self {
        Self {
            bookmark: Box::pin(sleep(BOOKMARK_INTERVAL)),
            stopping: Box::pin(context.stopping.clone().cancelled_owned()),
        }
    }

    /// Creates the waits for a stream that resumes now, and may have nothing to send.
    #[must_use]
    pub fn resumed(context: &Context) -> Self {
        Self { bookmark: Box::pin(sleep(FIRST_BOOKMARK_DELAY)), ..Self::new(context) }
    }

    /// Postpones the next bookmark after a message was sent.
    pub fn on_sent(&mut self) {
        self.bookmark.as_mut().reset(Instant::now() + BOOKMARK_INTERVAL);
    }

    /// Waits for `event`. Returns none when it is time for a bookmark.
    ///
    /// # Errors
    /// [`ApiError::Stopping`].
    pub async fn wait_for<T>(&mut self, event: impl Future<Output = T>) -> Result<Option<T>, ApiError> {
        tokio::select! {
            biased;
            () = &mut self.stopping => Err(ApiError::Stopping),
            event = event => Ok(Some(event)),
            () = &mut self.bookmark => {
                self.on_sent();
                Ok(None)
            }
        }
    }
}

/// The next input of a watch stream.
#[derive(Debug)]
pub enum ClusterFeedItem {
    /// The stream begins, or starts over.
    Snapshot(StreamStart, SnapshotReason),
    /// An event of the cluster.
    Event(Arc<ClusterEvent>),
    /// A node changed.
    NodeChanged(NodeName),
    /// Any node may have changed.
    AllNodesChanged,
    /// Nothing was sent for a while.
    Idle,
}

/// The common part of a watch stream. It holds one of the agent's watcher slots.
#[derive(Debug)]
pub struct ClusterFeed {
    context: Arc<Context>,
    start: Option<(StreamStart, SnapshotReason)>,
    backlog: VecDeque<ClusterEvent>,
    live: broadcast::Receiver<Arc<ClusterEvent>>,
    changes: Option<broadcast::Receiver<NodeName>>,
    has_lagged: bool,
    with_missed_views: bool,
    /// The members that the reader has.
    members: Option<Arc<KnownMembers>>,
    idle: IdleTimer,
    _watcher: WatchSlot,
}

impl ClusterFeed {
    /// Opens a stream after `cursor`, or from now on if the cursor is empty. Node changes are included only
    /// `with_nodes`. If the cursor is unknown here while the node is between two views, waits for the next view.
    ///
    /// # Errors
    /// [`ApiError::BadCursor`], [`ApiError::LimitReached`], [`ApiError::Stopping`], and [`ApiError::NoView`] while the node
    /// is forming and so knows no history to resume in, which other agents do.
    pub async fn open(caller: &Caller, cursor: &str, with_nodes: bool) -> Result<Self, ApiError> {
        let cursor = caller.cursors.read(cursor)?;
        if caller.stopping.is_cancelled() {
            return Err(ApiError::Stopping);
        }
        let watcher = caller.watch_slot()?;
        let Subscription { start, backlog, live, changes } = subscribe(caller, cursor).await?;
        let reason = match start.reason {
            StartReason::Start => SnapshotReason::Start,
            StartReason::Resumed => SnapshotReason::Resumed,
            StartReason::Dropped => SnapshotReason::HistoryDropped,
        };
        Ok(Self {
            context: Arc::clone(&caller.context),
            start: Some((start, reason)),
            backlog: backlog.into(),
            live,
            changes: with_nodes.then_some(changes),
            has_lagged: false,
            with_missed_views: false,
            members: None,
            idle: IdleTimer::new(caller),
            _watcher: watcher,
        })
    }

    /// Sets whether the reader also gets the views that are only history for it.
    #[must_use]
    pub fn with_missed_views(self, with_missed_views: bool) -> Self {
        Self { with_missed_views, ..self }
    }

    /// Postpones the next bookmark after a message was sent.
    pub fn on_sent(&mut self) {
        self.idle.on_sent();
    }

    /// Returns the next step. Cancel-safe.
    ///
    /// # Errors
    /// [`ApiError::Stopping`] ends the stream.
    pub async fn next(&mut self) -> Result<ClusterFeedItem, ApiError> {
        loop {
            let item = self.next_of_any_kind().await?;
            match &item {
                ClusterFeedItem::Event(event)
                    if !self.with_missed_views && matches!(event.kind, ClusterEventKind::View { missed: true, .. }) =>
                {
                    continue;
                }
                ClusterFeedItem::Event(event) => self.members.clone_from(&event.cursor.members),
                ClusterFeedItem::Snapshot(start, _) => self.members.clone_from(&start.cursor.members),
                _ => {}
            }
            return Ok(item);
        }
    }

    async fn next_of_any_kind(&mut self) -> Result<ClusterFeedItem, ApiError> {
        loop {
            if self.has_lagged {
                self.restart().await?;
            }
            if let Some((start, reason)) = self.start.take() {
                return Ok(ClusterFeedItem::Snapshot(start, reason));
            }
            if let Some(event) = self.backlog.pop_front() {
                return Ok(ClusterFeedItem::Event(Arc::new(event)));
            }
            let next = async {
                tokio::select! {
                    biased;
                    event = self.live.recv() => event.map(ClusterFeedItem::Event),
                    Some(name) = OptionFuture::from(self.changes.as_mut().map(broadcast::Receiver::recv)) => match name {
                        Err(RecvError::Lagged(_)) => Ok(ClusterFeedItem::AllNodesChanged),
                        name => name.map(ClusterFeedItem::NodeChanged),
                    },
                }
            };
            match self.idle.wait_for(next).await?.unwrap_or(Ok(ClusterFeedItem::Idle)) {
                Ok(step) => return Ok(step),
                Err(RecvError::Lagged(_)) => self.has_lagged = true,
                Err(RecvError::Closed) => return Err(ApiError::Stopping),
            }
        }
    }

    async fn restart(&mut self) -> Result<(), ApiError> {
        let cursor = self.members.clone().map(|members| ViewCursor::unknown(Some(members))).unwrap_or_default();
        let subscription = self.context.handle.subscribe(Some(cursor)).await?;
        self.start = Some((subscription.start, SnapshotReason::Lagged));
        (self.backlog, self.live) = (subscription.backlog.into(), subscription.live);
        if let Some(changes) = &mut self.changes {
            *changes = subscription.changes;
        }
        self.has_lagged = false;
        Ok(())
    }
}

/// Subscribes to the events after `cursor`. While the node is between two views, other agents may already issue cursors
/// of the next view. So an unknown cursor waits until this node has a view again.
///
/// # Errors
/// [`ApiError::Stopping`], and [`ApiError::NoView`] for a cursor while the node is forming.
pub async fn subscribe(context: &Context, cursor: Option<ViewCursor>) -> Result<Subscription, ApiError> {
    loop {
        let mut subscription = context.handle.subscribe(cursor.clone()).await?;
        match &subscription.start {
            StreamStart { reason: StartReason::Dropped, head: None, .. } => return Err(ApiError::NoView),
            StreamStart { reason: StartReason::Dropped, state: ViewState::Transition, .. } => {}
            _ => return Ok(subscription),
        }
        tokio::select! {
            () = context.stopping.cancelled() => return Err(ApiError::Stopping),
            // Check again after any event, even if some events were missed.
            _ = subscription.live.recv() => {}
        }
    }
}

/// Source of the messages of one watch stream.
pub trait Watch: Send + 'static {
    /// The messages.
    type Message: Message;

    /// Returns the next messages to send. An empty list does not end the stream.
    ///
    /// # Errors
    /// The error that ends the stream.
    fn next(&mut self) -> impl Future<Output = Result<Vec<Self::Message>, ApiError>> + Send;
}

/// The encoded messages of a watch, in the extensions of its response. They take the place of the body.
///
/// tonic keeps a buffer for each stream that is as large as its largest message so far. Here a stream that waits keeps none.
#[derive(Clone)]
pub struct EncodedStream(Arc<Mutex<Option<Body>>>);

impl EncodedStream {
    /// Returns the body of the response.
    pub fn into_body(self) -> Option<Body> {
        lock(&self.0).take()
    }
}

/// Returns the response for `watch`. It ends with its error, or when the access rules stop allowing the call of `permit`.
pub fn respond<W: Watch>(mut watch: W, permit: Permit) -> Response<RpcStream<W::Message>> {
    let frames = async_stream::stream! {
        let error = loop {
            match next_if_allowed(&mut watch, &permit).await.map(encode) {
                Ok(bytes) if bytes.is_empty() => {}
                Ok(bytes) => yield Ok(Frame::data(bytes)),
                Err(error) => break error,
            }
        };
        drop(watch);
        yield trailers(error.into());
    };
    let mut response = Response::new(futures_util::stream::empty().boxed());
    response.extensions_mut().insert(EncodedStream(Arc::new(Mutex::new(Some(Body::new(StreamBody::new(frames)))))));
    response
}

/// Returns the frame that ends a response.
///
/// # Errors
/// The status cannot be written as headers.
pub fn trailers(status: Status) -> Result<Frame<Bytes>, Status> {
    let mut trailers = HeaderMap::new();
    status.add_header(&mut trailers).map(|()| Frame::trailers(trailers))
}

/// Encodes messages for gRPC: each after a byte that says "not compressed", and its length.
fn encode<M: Message>(messages: Vec<M>) -> Bytes {
    let lengths: Vec<usize> = messages.iter().map(Message::encoded_len).collect();
    let mut bytes = Vec::with_capacity(lengths.iter().map(|length| 1 + size_of::<u32>() + length).sum());
    for (message, length) in messages.into_iter().zip(lengths) {
        bytes.put_u8(0);
        bytes.put_u32(length as u32);
        message.encode(&mut bytes).expect("a vector has room");
    }
    bytes.into()
}

async fn next_if_allowed<W: Watch>(watch: &mut W, permit: &Permit) -> Result<Vec<W::Message>, ApiError> {
    let messages = watch.next().await?;
    permit.recheck(0).await?;
    Ok(messages)
}
