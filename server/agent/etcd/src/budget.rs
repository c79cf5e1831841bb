//! Bounds the memory of large responses under a memory limit (D5). A response waits for its share before it is built, and keeps the
//! share until its client has taken it.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use bytes::Bytes;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use quorate_agent_config::memory::{max_response_bytes, memory_limit};
use quorate_agent_host::lock;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, timeout},
};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;

/// Size up to which a response needs no share.
pub const SMALL_BYTES: usize = 128 * 1024;
/// Time after which a client that keeps others waiting loses its connection (A15).
const MAX_HOLD_TIME: Duration = Duration::from_secs(10);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Bytes of the memory limit for each call in progress, which takes about a fifth of them.
const BYTES_PER_CALL: usize = 64 * 1024;

/// Returns the places for calls in progress.
pub fn call_places() -> Arc<Semaphore> {
    Arc::new(Semaphore::new(memory_limit() / BYTES_PER_CALL))
}

#[derive(Debug)]
pub struct ResponseBudget {
    bytes: Arc<Semaphore>,
    max_share: usize,
    /// The connection of each share, by the time at which it was granted and a number.
    holders: Mutex<BTreeMap<(Instant, u64), CancellationToken>>,
}

/// Memory for one response. It is returned on drop.
#[derive(Debug)]
pub struct Share {
    budget: Arc<ResponseBudget>,
    permit: OwnedSemaphorePermit,
    key: (Instant, u64),
}

/// The place in the extensions of a request for the share of its response. The router keeps it with the body.
#[derive(Clone, Debug, Default)]
pub struct ShareSlot(pub Arc<OnceLock<Share>>);

impl ResponseBudget {
    /// Returns the budget of this process; none without a memory limit.
    pub fn of_process() -> Option<Arc<Self>> {
        // Control groups of version 1 report a huge number for no limit.
        (memory_limit() < 1 << 50).then(|| Self::new(max_response_bytes()))
    }

    fn new(max_share: usize) -> Arc<Self> {
        Arc::new(Self { bytes: Arc::new(Semaphore::new(2 * max_share)), max_share, holders: Mutex::default() })
    }

    /// Waits for a share of so many bytes, or of the largest response, for a client's connection.
    pub async fn take(self: &Arc<Self>, bytes: usize, connection: &CancellationToken) -> Share {
        let mut acquiring =
            std::pin::pin!(Arc::clone(&self.bytes).acquire_many_owned(bytes.min(self.max_share) as u32));
        let permit = loop {
            match timeout(CHECK_INTERVAL, &mut acquiring).await {
                Ok(permit) => break permit.expect("the semaphore is never closed"),
                Err(_) => {
                    let holders = lock(&self.holders);
                    let overdue = holders.iter().take_while(|((since, _), _)| since.elapsed() >= MAX_HOLD_TIME);
                    overdue.for_each(|(_, connection)| connection.cancel());
                }
            }
        };
        let key = (Instant::now(), fastrand::u64(..));
        lock(&self.holders).insert(key, connection.clone());
        Share { budget: Arc::clone(self), permit, key }
    }
}

impl ShareSlot {
    /// Returns a body that keeps the share, and passes large frames on in slices. The server accepts a frame of any size at once, but
    /// asks for the next one only when the client has made room.
    pub fn keep_with(self, mut body: Body) -> Body {
        // An error of gRPC must stay a response without a body.
        if hyper::body::Body::is_end_stream(&body) {
            return body;
        }
        Body::new(StreamBody::new(async_stream::stream! {
            let _share = self;
            while let Some(frame) = body.frame().await {
                match frame.map(Frame::into_data) {
                    Ok(Ok(mut data)) => {
                        while data.len() > SMALL_BYTES {
                            // A copy, so that a slice in the server's buffer does not keep the whole frame.
                            yield Ok(Frame::data(Bytes::copy_from_slice(&data.split_to(SMALL_BYTES))));
                        }
                        let rest = Bytes::copy_from_slice(&std::mem::take(&mut data));
                        yield Ok(Frame::data(rest));
                    }
                    Ok(Err(trailers)) => yield Ok(trailers),
                    Err(error) => yield Err(error),
                }
            }
        }))
    }
}

impl Share {
    /// Returns all but so many bytes.
    pub fn shrink_to(&mut self, bytes: usize) {
        drop(self.permit.split(self.permit.num_permits().saturating_sub(bytes)));
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        lock(&self.budget.holders).remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn d5_response_waits_for_its_share_and_stalled_client_is_dropped_only_for_a_waiter() {
        let (budget, [stalled, other]) = (ResponseBudget::new(100), [(); 2].map(|()| CancellationToken::new()));
        let (first, mut second) = (budget.take(usize::MAX, &stalled).await, budget.take(100, &stalled).await);
        assert!(budget.take(1, &other).now_or_never().is_none());
        second.shrink_to(60);
        assert!(budget.take(40, &other).now_or_never().is_some());
        tokio::time::sleep(10 * MAX_HOLD_TIME).await;
        assert!(!stalled.is_cancelled());
        tokio::join!(budget.take(100, &other), stalled.cancelled().map(|()| drop(first)));
        assert!(!other.is_cancelled());
    }
}
