//! Tests of watches and caches of values over streams that break (C4), of lists, and of streams of calls.

use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt};
use quorate::v1::{self, watch_values_response::Message};
use quorate::{Code, Error, ReadOptions, Reason, ValueRange, ValueWatchOptions};
use tokio::time::timeout;
use tonic::Status;

use crate::calls::client;
use crate::support::{MockAgent, MockReply, Step, TIMEOUT, refusal};

fn value(path: &str) -> v1::Value {
    v1::Value { path: path.to_owned(), ..<_>::default() }
}

fn put(path: &str) -> Message {
    Message::Put(value(path))
}

fn snapshot(path: &str, first: bool, more: bool) -> Message {
    Message::Snapshot(v1::ValueSnapshot { values: vec![value(path)], first, more, reason: 0 })
}

/// Returns a step that sends a message. The cursor also serves as the revision.
fn send(message: Message, cursor: &str) -> Step<v1::WatchValuesResponse> {
    let header = Some(v1::ResponseHeader { revision: cursor.parse().unwrap_or(0), ..<_>::default() });
    Step::Send(v1::WatchValuesResponse { header, cursor: cursor.to_owned(), message: Some(message), previous: None })
}

async fn assert_watch(agent: &MockAgent, options: ValueWatchOptions, expected: &[Message]) {
    let watch = client(&[&agent.address]).watch_values(options).unwrap();
    let messages = watch.take(expected.len()).map(|response| response.unwrap().message.unwrap());
    assert_eq!(timeout(TIMEOUT, messages.collect::<Vec<_>>()).await.unwrap(), expected);
}

#[tokio::test]
async fn c4_broken_snapshots_and_transactions_are_discarded() {
    let agent = MockAgent::start("n1").await;
    agent.watch_values(vec![send(snapshot("gone", true, true), ""), Step::End]);
    agent.watch_values(vec![
        send(snapshot("a", true, true), ""),
        send(snapshot("b", false, false), "1"),
        send(put("c"), ""),
        Step::End,
    ]);
    agent.watch_values(vec![
        send(put("c"), ""),
        send(put("d"), "2"),
        send(snapshot("gone", true, true), ""),
        send(snapshot("e", true, false), "3"),
    ]);
    let expected =
        [snapshot("a", true, true), snapshot("b", false, false), put("c"), put("d"), snapshot("e", true, false)];
    assert_watch(&agent, ValueWatchOptions::new(""), &expected).await;
    assert_eq!(agent.calls(), ["WatchValues ", "WatchValues ", "WatchValues 1"]);
}

#[tokio::test]
async fn cache_is_stale_until_new_snapshot_is_whole() {
    let agent = MockAgent::start("n1").await;
    agent.watch_values(vec![send(snapshot("a", true, false), "1"), Step::End]);
    agent.watch_values(vec![send(snapshot("b", true, true), ""), Step::End]);
    agent.watch_values(Vec::new());
    let cache = client(&[&agent.address]).cache_values("", TIMEOUT).await.unwrap();
    // The third call shows that the client has read the partial snapshot.
    agent.wait_for_calls(3).await;
    assert_eq!((cache.is_stale(), cache.get("a"), cache.get("b")), (true, Some(value("a")), None));
}

#[tokio::test]
async fn cache_replaces_entries_by_snapshot_and_exposes_final_error() {
    let agent = MockAgent::start("n1").await;
    agent.watch_values(vec![send(snapshot("a", true, false), "1"), Step::End]);
    agent.watch_values(vec![send(snapshot("b", true, false), "2"), Step::End]);
    agent.watch_values(vec![Step::Fail(refusal(Code::PermissionDenied, "ACCESS_DENIED", ""))]);
    let mut cache = client(&[&agent.address]).cache_values("", TIMEOUT).await.unwrap();
    while timeout(TIMEOUT, cache.changed()).await.unwrap() {}
    assert_eq!(cache.entries().into_keys().collect::<Vec<_>>(), ["b"]);
    assert_eq!((cache.revision(), cache.is_stale()), (2, true));
    assert_eq!(cache.error().unwrap().reason(), Some(&Reason::AccessDenied));
}

#[tokio::test]
async fn dropped_cache_ends_its_watch_and_silent_agent_times_out() {
    let agent = MockAgent::start("n1").await;
    let client = client(&[&agent.address]);
    agent.watch_values(vec![send(snapshot("a", true, false), "1")]);
    assert!(!client.cache_values("", TIMEOUT).await.unwrap().is_stale());
    agent.watch_dropped().await;
    assert!(matches!(client.cache_values("", Duration::from_millis(50)).await, Err(Error::Deadline { .. })));
}

#[tokio::test]
async fn compacted_list_starts_again() {
    let agent = MockAgent::start("n1").await;
    agent.script_replies([MockReply::Normal, MockReply::Refuse(refusal(Code::OutOfRange, "REVISION_COMPACTED", ""))]);
    assert_eq!(client(&[&agent.address]).values("").await.unwrap().values, [value("a"), value("b")]);
    assert_eq!(agent.calls(), ["ListValues a at 0", "ListValues b at 0"].repeat(2));
}

#[tokio::test]
async fn later_pages_ask_for_revision_of_first() {
    let agent = MockAgent::start("n1").await;
    let (client, range) = (client(&[&agent.address]), ValueRange::all());
    client.value_pages(&range, ReadOptions::new()).try_collect::<Vec<_>>().await.unwrap();
    assert_eq!(agent.calls(), ["ListValues a at 0", "ListValues b at 7"]);
}

#[tokio::test]
async fn only_refusal_of_call_service_leads_to_single_calls() {
    let agent = MockAgent::start("n1").await;
    agent.stream_calls(vec![Step::Fail(refusal(Code::InvalidArgument, "BAD_REQUEST", "refused"))]);
    agent.stream_calls(vec![Step::Fail(Status::unimplemented("a proxy allows other paths only"))]);
    agent.stream_calls(vec![Step::End]);
    let client = client(&[&agent.address]);
    assert_eq!(client.value("bad").await.unwrap_err().reason(), Some(&Reason::BadRequest));
    assert_eq!(client.value("a").await.unwrap(), None);
    client.put_value("a", "1").await.unwrap();
    assert_eq!(agent.calls(), ["StreamCalls", "StreamCalls", "GetValue", "PutValue"]);
}
