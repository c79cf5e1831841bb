//! Clusters and plain stubs for the tests of values.

use std::collections::BTreeMap;

use quorate::{
    Client,
    v1::{self, value_service_client::ValueServiceClient},
};
use quorate_tests::{Cluster, MAX_WAIT, Plan, services::LONG_TIMEOUTS, wait_for, wait_until};
use tonic::{Status, Streaming, transport::Channel};

pub const MIB: usize = 1024 * 1024;

pub fn plan(size: usize) -> Plan {
    Plan::new(size).with_quorum().flags(&LONG_TIMEOUTS)
}

/// Returns a client whose timeout lets busy disks write large values.
pub fn client(cluster: &Cluster) -> Client {
    cluster.client("n1")
}

pub fn stub(cluster: &Cluster, node: &str) -> ValueServiceClient<Channel> {
    ValueServiceClient::new(cluster.agent(node).channel())
}

pub fn seconds(seconds: i64) -> Option<prost_types::Duration> {
    Some(prost_types::Duration { seconds, nanos: 0 })
}

pub fn put(path: &str, value: &str) -> v1::PutValueRequest {
    v1::PutValueRequest { path: path.into(), value: value.into(), ..<_>::default() }
}

/// Sets these paths in one transaction, and returns its revision.
pub async fn put_all(client: &Client, paths: impl IntoIterator<Item = impl Into<String>>, value: &[u8]) -> u64 {
    let edit = Some(v1::value_edit::Edit::Put(value.into()));
    let edits = paths.into_iter().map(|path| v1::ValueEdit { path: path.into(), edit: edit.clone() }).collect();
    client.change_values(v1::ChangeValuesRequest { edits, ..<_>::default() }).await.unwrap().revision
}

/// Sets each path in a transaction of its own.
pub async fn put_each(client: &Client, paths: impl IntoIterator<Item = impl ToString>, value: &[u8]) {
    for path in paths {
        put_all(client, [path.to_string()], value).await;
    }
}

/// Waits until a backup from the copy of this node has `count` values.
pub async fn wait_for_copy(cluster: &Cluster, node: &str, count: u64) {
    let is_complete = |file: Vec<u8>| quorate_backup::verify(file.as_slice()).unwrap().value_count == Some(count);
    let has_all = async || cluster.agent(node).client().backup().await.is_ok_and(is_complete);
    wait_until(format!("{count} values at {node}"), has_all).await;
}

pub async fn read_all(client: &Client) -> BTreeMap<String, Vec<u8>> {
    let list = wait_for("the values", MAX_WAIT, async || client.values("").await).await;
    list.values.into_iter().map(|value| (value.path, value.value)).collect()
}

#[track_caller]
pub fn assert_reason<T>(result: Result<T, Status>, reason: &str) {
    let status = result.err().expect("an error");
    assert!(String::from_utf8_lossy(status.details()).contains(reason), "{status:?} instead of {reason}");
}

/// Kills all agents, and starts them again with their data. Waits until values are served.
pub async fn restart_all(cluster: &mut Cluster) {
    cluster.restart_all(true).await;
    read_all(&client(cluster)).await;
}

/// Kills all agents, deletes their data, and starts them as a new cluster. Waits until values are served.
pub async fn wipe_and_restart_all(cluster: &mut Cluster) {
    cluster.restart_all(false).await;
    read_all(&client(cluster)).await;
}

/// Reads messages up to the next cursor, after any idle bookmarks.
pub async fn next_batch(stream: &mut Streaming<v1::WatchValuesResponse>) -> Vec<v1::WatchValuesResponse> {
    let mut batch = Vec::<v1::WatchValuesResponse>::new();
    let read = async {
        while batch.last().is_none_or(|last| last.cursor.is_empty()) {
            let next = stream.message().await.unwrap().unwrap();
            if !batch.is_empty() || !matches!(next.message, Some(v1::watch_values_response::Message::Bookmark(_))) {
                batch.push(next);
            }
        }
    };
    tokio::time::timeout(MAX_WAIT, read).await.unwrap();
    batch
}
