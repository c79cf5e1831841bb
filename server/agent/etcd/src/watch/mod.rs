//! The service `Watch`. A stream reads events only as fast as its client takes them, so a slow client costs no memory.

mod feed;
pub mod framing;
mod stream;

use std::time::Duration;

use futures_util::{FutureExt, StreamExt};
use quorate_proto::etcd::etcdserverpb::{WatchRequest, WatchResponse, watch_server::Watch};
use tokio::time::{Instant, MissedTickBehavior, interval_at};
use tonic::{Request, Response, Streaming};

pub use self::feed::Feed;
use self::{feed::Found, stream::WatchStream};
use crate::{
    Server,
    caller::{RpcResult, RpcStream},
};

/// Time between two progress notifications. The tests of Kubernetes expect this one.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of requests between two reads of events. A client that resumes sends all its watchers at once, and they share one
/// pass over the history.
const MAX_REQUESTS_AT_ONCE: usize = 10_000;

/// The reason why a stream wakes up.
enum Input {
    Request(Option<Result<WatchRequest, tonic::Status>>),
    Revision(u64),
    Period,
}

#[tonic::async_trait]
impl Watch for Server {
    type WatchStream = RpcStream<WatchResponse>;

    async fn watch(&self, request: Request<Streaming<WatchRequest>>) -> RpcResult<Self::WatchStream> {
        let (call, mut requests) = self.accept("Watch", request.map(StreamExt::fuse)).await?;
        let (mut stream, mut feed) = (WatchStream::open(call.clone())?, self.feed.reader(&self.context));
        let mut periods = interval_at(Instant::now() + PROGRESS_INTERVAL, PROGRESS_INTERVAL);
        periods.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let client = call.clone();
        Ok(Response::new(call.stream(async_stream::try_stream! {
            let mut has_requests = true;
            loop {
                let next = stream.watchers.next_revision();
                let input = tokio::select! {
                    request = requests.next(), if has_requests => Input::Request(request),
                    newest = feed.wait(next.unwrap_or_default()), if next.is_some() => Input::Revision(newest),
                    _ = periods.tick(), if stream.wants_progress => Input::Period,
                    else => break,
                };
                match input {
                    Input::Request(None) => has_requests = false,
                    Input::Request(Some(first)) => {
                        stream.refresh().await?;
                        let ready = std::iter::from_fn(|| requests.next().now_or_never().flatten());
                        for request in [first].into_iter().chain(ready).take(MAX_REQUESTS_AT_ONCE) {
                            stream.on_request(request?);
                        }
                    }
                    Input::Revision(newest) => {
                        while let Some(from) = stream.watchers.next_revision().filter(|from| *from <= newest) {
                            let mut share = client.take_memory(if feed.has_cached(from) { 0 } else { usize::MAX }).await;
                            let found = feed.read(from, || stream.query()).await?;
                            stream.check_access().await?;
                            let selected = stream.dispatch(&found);
                            match &mut share {
                                // The batch, and its copy for a watcher.
                                Some(share) => share.shrink_to(2 * found.bytes()),
                                None if !selected.is_empty() => share = client.take_memory(found.bytes()).await,
                                None => {}
                            }
                            for response in stream.responses_for(&found, selected) {
                                yield response;
                            }
                            drop(share);
                        }
                    }
                    Input::Period => {
                        stream.check_access().await?;
                        stream.end_period();
                    }
                }
                for response in stream.take_responses() {
                    yield response;
                }
            }
        })))
    }
}
