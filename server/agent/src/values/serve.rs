//! What the node that leads does with requests about values.

use std::{io, time::Duration};

use prost::Message;
use quorate_consensus::{Consensus, Machine, ProposeError};
use quorate_core::{
    database::values::{MAX_VALUES, MAX_VALUES_BYTES, ValuesChange},
    types::Epoch,
};
use quorate_proto::store::v1::{
    self as pb, ReadValues, ValuesAnswer, ValuesRequest, applied::Kind as Applied, change::Kind as Changes,
    leader_answer::Kind as Answered, values_answer::Kind as Told, values_request::Kind as Asked,
};
use quorate_values::{Page, Since, Span, Store};
use tokio::time::{sleep, timeout};

use super::{
    gates::Pass,
    words::{change, news_out, page_out, path_of},
};
use crate::clock::wall;

/// How long a question what changed waits for something to have changed.
const PATIENCE: Duration = Duration::from_secs(1);
/// Bytes of a page, and of what changed, about: with one value of 1 MiB it is less than clients take.
const PAGE_BYTES: usize = 1024 * 1024;
/// Between two tries to learn what became of a change.
const PAUSE: Duration = Duration::from_millis(50);

/// What is known of the names that a change needs to be held.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fence {
    /// None has to be.
    Open,
    /// All are, under this epoch.
    Held(Epoch),
    /// This one is not.
    NotHeld(String),
    /// This node cannot tell: it does not lead sessions and names, or not yet.
    Unknown,
}

/// Answers a request.
pub async fn serve<M: Machine>(
    consensus: Consensus<M>,
    store: Store,
    request: ValuesRequest,
    fence: Fence,
    mut pass: Pass,
) -> Answered {
    let told = |told: Told| Answered::Values(ValuesAnswer { revision: store.usage().revision, kind: Some(told) });
    let epoch = match fence {
        Fence::Open => None,
        Fence::Held(epoch) => Some(epoch),
        Fence::NotHeld(path) => return told(Told::NotHeld(path)),
        Fence::Unknown => return Answered::Busy(true),
    };
    pass.wait().await;
    match request.kind {
        Some(Asked::Change(asked)) => {
            let Ok(asked) = change(asked) else { return Answered::NotLeader(true) };
            let change = ValuesChange { fence: epoch, ..asked };
            match is_full(&store, &change) {
                Ok(Some(full)) => return told(full),
                Ok(None) => {}
                Err(why) => return failed(&why),
            }
            match propose(&consensus, &change, request.author).await {
                Ok(Some(Applied::Values(outcome))) => told(Told::Outcome(outcome)),
                Ok(Some(Applied::Outdated(revision))) => Answered::Outdated(revision),
                // Another answer is that of a version that does not know values.
                Ok(_) => Answered::NotLeader(true),
                Err(ProposeError::NotLeader { .. } | ProposeError::Stopped) => Answered::NotLeader(true),
                Err(ProposeError::Unknown) => {
                    // It may be made yet: who comes later waits until that is known.
                    if epoch.is_some() {
                        tokio::spawn(async move {
                            while let Err(ProposeError::Unknown | ProposeError::NoQuorum) =
                                propose(&consensus, &ValuesChange::default(), None).await
                            {
                                sleep(PAUSE).await;
                            }
                            drop(pass);
                        });
                    }
                    Answered::Unknown(true)
                }
                Err(_) => Answered::NoQuorum(true),
            }
        }
        Some(Asked::Read(read)) => match consensus.confirm().await {
            Ok(()) => match super::read_blocking(&store, move |store| find(store, &read)).await {
                Ok((revision, page)) => {
                    Answered::Values(ValuesAnswer { revision, kind: Some(Told::Page(page_out(&page))) })
                }
                Err(why) => failed(&why),
            },
            Err(ProposeError::NotLeader { .. } | ProposeError::Stopped) => Answered::NotLeader(true),
            Err(_) => Answered::NoQuorum(true),
        },
        Some(Asked::AfterRevision(revision)) => {
            told(Told::News(news_out(changes_after(&store, revision, PATIENCE).await)))
        }
        // Of a later version.
        None => Answered::NotLeader(true),
    }
}

fn failed(why: &io::Error) -> Answered {
    tracing::error!("the values cannot be read: {why}");
    Answered::NotLeader(true)
}

/// Has a change made.
async fn propose<M: Machine>(
    consensus: &Consensus<M>,
    change: &ValuesChange,
    author: Option<pb::Author>,
) -> Result<Option<Applied>, ProposeError> {
    let kind = Some(Changes::Values(super::change_out(change)));
    let proposal = pb::Change { unix_millis: wall().0, author, kind }.encode_to_vec();
    let answer = consensus.propose(proposal).await?;
    Ok(pb::Applied::decode(answer.as_slice()).ok().and_then(|applied| applied.kind))
}

/// What changed after a revision; waits for `patience` at most for something to have changed.
pub async fn changes_after(store: &Store, revision: u64, patience: Duration) -> Since {
    let since = async || match store.try_since(revision, PAGE_BYTES) {
        Some(since) => since,
        None => super::read_blocking(store, move |store| store.since(revision, PAGE_BYTES)).await,
    };
    let known = since().await;
    if known != Since::Changes(Vec::new()) {
        return known;
    }
    let _ = timeout(patience, store.watch().wait_for(|newest| newest.revision > revision)).await;
    since().await
}

/// A page of values, or the one that is asked for, with the revision that they have.
///
/// # Errors
/// Those of the disk.
pub fn find(store: &Store, read: &ReadValues) -> io::Result<(u64, Page)> {
    let view = store.view()?;
    if read.path.is_empty() {
        let count = usize::try_from(read.count).unwrap_or(usize::MAX);
        let (prefix, after, paths_only) = (&read.prefix, &read.after, read.paths_only);
        let page = view.page(Span { prefix, after, count, bytes: PAGE_BYTES, paths_only })?;
        return Ok((view.revision(), page));
    }
    let path = path_of(&read.path).map_err(io::Error::other)?;
    let values = view.get(&path)?.map(|value| (path, value)).into_iter().collect();
    Ok((view.revision(), Page { values, more: false }))
}

/// Why there is no room for a change, if there is none.
fn is_full(store: &Store, change: &ValuesChange) -> io::Result<Option<Told>> {
    let usage = store.usage();
    let (count, bytes) = (usage.count + change.edits.len() as u64, usage.bytes + change.bytes() as u64);
    if count <= MAX_VALUES && bytes <= MAX_VALUES_BYTES {
        return Ok(None);
    }
    // It may replace as much as it brings.
    let view = store.view()?;
    let (mut count, mut bytes) = (usage.count, usage.bytes);
    for edit in &change.edits {
        let size = |value: usize| (edit.path.as_str().len() + value) as u64;
        if let Some(before) = view.get(&edit.path)? {
            count = count.saturating_sub(1);
            bytes = bytes.saturating_sub(size(before.value.len()));
        }
        if let Some(value) = &edit.value {
            count += 1;
            bytes += size(value.len());
        }
    }
    Ok(match (count > MAX_VALUES && count > usage.count, bytes > MAX_VALUES_BYTES && bytes > usage.bytes) {
        (true, _) => Some(Told::FullCount(MAX_VALUES)),
        (false, true) => Some(Told::FullBytes(MAX_VALUES_BYTES)),
        (false, false) => None,
    })
}
