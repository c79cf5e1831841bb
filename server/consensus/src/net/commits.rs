//! While changes follow each other closely, a follower learns of a commit with the next entries.
//!
//! The library sends a request without entries after each commit. That doubles the messages of a change, and the next entries
//! wait for its answer.

use std::time::Duration;

use futures_util::{Stream, StreamExt, stream};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, timeout};

use crate::raft::Types;

/// Entries that are at most this far apart follow each other closely.
const BURST_INTERVAL: Duration = Duration::from_millis(5);
/// Time for which the notice of a commit then waits for more entries.
const MAX_COMMIT_DELAY: Duration = Duration::from_millis(1);

type Request = AppendEntriesRequest<Types>;

/// Filters the requests to one follower: drops each one that the next makes unnecessary.
pub(super) fn coalesce(requests: impl Stream<Item = Request>) -> impl Stream<Item = Request> {
    let initial = (Box::pin(requests.peekable()), None::<Instant>, false);
    stream::unfold(initial, |(mut requests, mut last_entries_at, mut is_busy)| async move {
        let mut request = requests.next().await?;
        if is_busy && request.entries.is_empty() {
            let replaces = |next: &Request| next.prev_log_id == request.prev_log_id;
            if let Ok(Some(next)) = timeout(MAX_COMMIT_DELAY, requests.as_mut().next_if(replaces)).await {
                request = next;
            }
        }
        if !request.entries.is_empty() {
            is_busy = last_entries_at
                .replace(Instant::now())
                .is_some_and(|last_entries_at| last_entries_at.elapsed() <= BURST_INTERVAL);
        }
        Some((request, (requests, last_entries_at, is_busy)))
    })
}

#[cfg(test)]
mod tests {
    use openraft::{EntryPayload, impls::leader_id_std::LeaderId, vote::RaftLeaderId};
    use tokio::time::sleep;

    use super::*;
    use crate::raft::{Entry, LogId, Peer, Vote};

    /// Sends one entry after the other, each followed by its commit. Returns the number of entries of each request that is left.
    async fn entry_counts(count: u64, pause: Duration) -> Vec<usize> {
        let leader_id = LeaderId { term: 1, voted_for: Peer::from(1) };
        let id = |index| LogId::new(leader_id.to_committed(), index);
        let request = |after, entries| Request {
            vote: Vote { leader_id, committed: true },
            prev_log_id: Some(id(after)),
            entries,
            leader_commit: Some(id(after)),
        };
        let requests = stream::iter(1..=count).then(async |index| {
            sleep(pause).await;
            let entry = Entry { log_id: id(index), payload: EntryPayload::Blank };
            stream::iter([request(index - 1, vec![entry]), request(index, Vec::new())])
        });
        coalesce(requests.flatten()).map(|request| request.entries.len()).collect().await
    }

    #[tokio::test(start_paused = true)]
    async fn commit_is_coalesced_only_with_entries_that_follow_soon() {
        assert_eq!(entry_counts(4, Duration::ZERO).await, [1, 0, 1, 1, 1, 0]);
        assert_eq!(entry_counts(3, BURST_INTERVAL - MAX_COMMIT_DELAY).await, [1, 0, 1, 0, 1, 0]);
    }
}
