//! Tests of the watchers of a prefix, while other paths change.

use futures_util::{StreamExt, future::join_all};
use quorate::{
    Client, ClientOptions, NameWatchOptions, SessionOptions, ValueWatchOptions, Watch,
    v1::{watch_names_response::Message as Name, watch_values_response::Message as Value},
};
use quorate_tests::{Cluster, MAX_WAIT, Plan, services::LONG_TIMEOUTS};
use tokio::time::timeout;

/// Three voters, and `n4`, which has no copy of the values.
async fn cluster() -> Cluster {
    Plan::new(4).flags(&LONG_TIMEOUTS).flags(&["--event-buffer=16"]).form_quorate().await
}

fn client(cluster: &Cluster, name: &str) -> Client {
    Client::new(ClientOptions::new([cluster.agent(name).api().to_string()]).call_timeout(MAX_WAIT)).unwrap()
}

/// The first message in which `find` finds something.
async fn find_first<M, T>(watch: &mut Watch<M>, mut find: impl FnMut(M) -> Option<T>) -> T {
    let found = async {
        loop {
            if let Some(found) = find(watch.next().await.unwrap().unwrap()) {
                return found;
            }
        }
    };
    timeout(MAX_WAIT, found).await.unwrap()
}

#[tokio::test]
async fn e1_the_bookmark_of_a_quiet_name_moves_past_other_names() {
    let cluster = cluster().await;
    let session = client(&cluster, "n1").open_session(SessionOptions::new().ttl(MAX_WAIT)).await.unwrap();
    let (reader, quiet) = (client(&cluster, "n2"), NameWatchOptions::new("quiet/"));
    let mut watch = reader.watch_names(quiet.clone()).unwrap();
    find_first(&mut watch, Some).await;
    let mut last = 0;
    for number in 0..50 {
        last = session.bind("quiet", number.to_string()).await.unwrap().header.unwrap().revision;
    }
    let cursor = find_first(&mut watch, |response| {
        assert!(matches!(response.message, Some(Name::Bookmark(_))), "{response:?}");
        (response.header.unwrap().revision >= last).then_some(response.cursor)
    });
    let resumed = reader.watch_names(quiet.cursor(cursor.await)).unwrap();
    session.bind("quiet/1", "").await.unwrap();
    for mut watch in [watch, resumed] {
        let change =
            find_first(&mut watch, |response| response.message.filter(|message| !matches!(message, Name::Bookmark(_))));
        assert!(matches!(change.await, Name::Bound(bound) if bound.path == "quiet/1"));
    }
}

#[tokio::test]
async fn e1_the_bookmark_of_a_quiet_value_moves_past_other_values() {
    let cluster = cluster().await;
    let writer = client(&cluster, "n1");
    let check_at = async |name: &str| {
        let mut watch = client(&cluster, name).watch_values(ValueWatchOptions::new(format!("{name}/"))).unwrap();
        find_first(&mut watch, Some).await;
        let mut last = 0;
        for _ in 0..50 {
            last = writer.put_value(name, "").await.unwrap().modified_revision;
        }
        find_first(&mut watch, |response| {
            assert!(matches!(response.message, Some(Value::Bookmark(_))), "{response:?}");
            (response.header.unwrap().revision >= last).then_some(())
        })
        .await;
        let revision = writer.put_value(&format!("{name}/1"), "").await.unwrap().modified_revision;
        let change = find_first(&mut watch, |response| {
            response.message.filter(|message| !matches!(message, Value::Bookmark(_)))
        });
        assert!(matches!(change.await, Value::Put(put) if put.modified_revision == revision));
    };
    join_all(["n2", "n4"].map(check_at)).await;
}

/// Watchers begin while others write. They read only at the end, so that the early ones fall behind.
#[tokio::test]
async fn e1_slow_value_watchers_miss_nothing() {
    const WRITES: u8 = 100;
    let cluster = cluster().await;
    let counter = async |(path, name, size): (&str, &str, usize)| {
        let (writer, mut watches) = (client(&cluster, "n1"), Vec::new());
        for number in 0..=WRITES {
            writer.put_value(path, vec![number; size]).await.unwrap();
            if number % 20 == 0 {
                let mut watch = client(&cluster, name).watch_values(ValueWatchOptions::new(path)).unwrap();
                find_first(&mut watch, Some).await;
                watches.push((number, watch));
            }
        }
        for (start, mut watch) in watches {
            for number in start + 1..=WRITES {
                let put = find_first(&mut watch, |response| match response.message.unwrap() {
                    Value::Put(put) => Some(put),
                    Value::Bookmark(_) => None,
                    Value::Snapshot(snapshot) => panic!("a gap: {:?}", snapshot.reason()),
                    Value::Deleted(deleted) => panic!("{deleted:?}"),
                });
                assert_eq!(put.await.value[0], number, "{path} at {name}, from {start}");
            }
        }
    };
    join_all([("a", "n1", 1), ("b", "n1", 50_000), ("c", "n4", 1), ("d", "n4", 50_000)].map(counter)).await;
}
