//! Steps that many tests share.

use quorate::v1;
use tokio::time::timeout;
use tonic::Streaming;

use crate::wait::MAX_WAIT;

/// Returns a claim that waits for the lock at `path`.
#[must_use]
pub fn lock_claim(path: &str) -> v1::LockClaim {
    v1::LockClaim { path: path.to_owned(), ..<_>::default() }
}

/// Returns the next message of a stream. Panics when the stream fails, ends, or is silent for [`MAX_WAIT`].
pub async fn next_message<T>(stream: &mut Streaming<T>) -> T {
    let message = timeout(MAX_WAIT, stream.message()).await.expect("a message in time");
    message.expect("no error").expect("the stream goes on")
}
