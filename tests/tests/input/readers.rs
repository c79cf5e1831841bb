//! Tests with watchers of much data, and with watchers that do not read (L3).

use std::{collections::BTreeSet, time::Duration};

use futures_util::{StreamExt as _, stream};
use quorate::SessionOptions;
use quorate_proto::v1::{
    WatchNamesRequest, WatchNamesResponse, WatchValuesRequest, name_service_client::NameServiceClient,
    value_service_client::ValueServiceClient, watch_names_response::Message, watch_values_response,
};
use quorate_tests::{Agent, MAX_WAIT, Plan};
use tokio::time::timeout;
use tonic::Streaming;

const NAMES: usize = 1000;

async fn watch_names(agent: &Agent, cursor: &str) -> Streaming<WatchNamesResponse> {
    let request = WatchNamesRequest { prefix: "app/".into(), cursor: cursor.into(), ..<_>::default() };
    NameServiceClient::new(agent.channel()).watch_names(request).await.unwrap().into_inner()
}

/// Returns the next message that is no bookmark, with its cursor.
async fn next(watch: &mut Streaming<WatchNamesResponse>) -> (Message, String) {
    let read = async {
        loop {
            let WatchNamesResponse { message, cursor, .. } = watch.message().await.unwrap().unwrap();
            if let Some(message) = message.filter(|message| !matches!(message, Message::Bookmark(_))) {
                return (message, cursor);
            }
        }
    };
    timeout(MAX_WAIT, read).await.unwrap()
}

/// Reads so many ends of names, and removes each from `names`. Returns the last cursor.
async fn read_ends(watch: &mut Streaming<WatchNamesResponse>, names: &mut BTreeSet<String>, count: usize) -> String {
    let mut last = String::new();
    for _ in 0..count {
        let (Message::Unbound(unbound), cursor) = next(watch).await else { panic!("another message") };
        assert!(names.remove(&unbound.binding.unwrap().path), "a name ends twice");
        last = cursor;
    }
    last
}

#[tokio::test]
async fn l3_parts_of_a_snapshot_and_portions_of_changes_add_up() {
    let cluster = Plan::new(1).form_quorate().await;
    let agent = cluster.agent("n1");
    let mut sessions = Vec::new();
    for _ in 0..2 {
        sessions.push(agent.client().open_session(SessionOptions::new().ttl(Duration::from_secs(60))).await.unwrap());
    }
    let bind = async |number: usize| sessions[number % 2].bind(&format!("app/{number}"), [7; 1000]).await.unwrap();
    assert_eq!(stream::iter(0..NAMES).map(bind).buffer_unordered(32).count().await, NAMES);

    let (mut watch, mut names, mut parts) = (watch_names(agent, "").await, BTreeSet::new(), 0);
    // The snapshot still shows the names, however late it is read.
    for session in sessions {
        session.close().await.unwrap();
    }
    while let (Message::Snapshot(part), cursor) = next(&mut watch).await {
        assert_eq!((part.first, part.more), (parts == 0, cursor.is_empty()));
        names.extend(part.bindings.into_iter().map(|binding| binding.path));
        parts += 1;
        if !part.more {
            break;
        }
    }
    assert!(names.len() == NAMES && parts > 2, "{} names in {parts} parts", names.len());

    // The cursor lies within the changes of one session, and the history has those of another.
    let cursor = read_ends(&mut watch, &mut names, NAMES / 4).await;
    read_ends(&mut watch_names(agent, &cursor).await, &mut names.clone(), NAMES / 4 * 3).await;
    read_ends(&mut watch, &mut names, NAMES / 4 * 3).await;
}

#[tokio::test]
async fn l3_client_that_does_not_read_loses_its_connection_and_others_go_on() {
    let cluster = Plan::new(1).form_quorate().await;
    let agent = cluster.agent("n1");
    let request = WatchValuesRequest { prefix: "large/".into(), ..<_>::default() };
    let (mut stalled, mut unread) = (ValueServiceClient::new(agent.channel()), Vec::new());
    for _ in 0..100 {
        unread.push(stalled.watch_values(request.clone()).await.unwrap());
    }
    let mut reader = ValueServiceClient::new(agent.channel()).watch_values(request).await.unwrap().into_inner();
    let mut next = async || timeout(MAX_WAIT, reader.message()).await.unwrap().unwrap().unwrap().message.unwrap();
    assert!(matches!(next().await, watch_values_response::Message::Snapshot(_)));
    for _ in 0..3 {
        agent.client().put_value("large/value", vec![7; 1 << 20]).await.unwrap();
        while !matches!(next().await, watch_values_response::Message::Put(_)) {}
    }
    agent.wait_for_log(&["the client does not read its responses"]).await;
}
