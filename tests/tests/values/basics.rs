//! Basic tests of durable values: they survive everything that the log does, and a writer that has lost its lock
//! changes nothing.

use std::time::Duration;

use futures_util::{StreamExt, future::join_all};
use quorate::{
    Client, Error, Reason, SessionOptions, ValueWatchOptions,
    v1::{
        ChangeValuesRequest, LockClaim, SnapshotReason, ValueCondition, ValueEdit, value_condition::Condition,
        value_edit::Edit, watch_values_response::Message,
    },
};
use quorate_tests::{MAX_WAIT, wait_for, wait_until};

use crate::values::support::{MIB, plan};

const ALL: [&str; 3] = ["n1", "n2", "n3"];

fn unchanged(path: &str, revision: u64) -> ValueCondition {
    ValueCondition { path: path.into(), condition: Some(Condition::ModifiedRevision(revision)) }
}

fn put(path: &str, value: &[u8]) -> ValueEdit {
    ValueEdit { path: path.into(), edit: Some(Edit::Put(value.into())) }
}

async fn read(client: &Client, path: &str) -> Option<Vec<u8>> {
    client.value(path).await.unwrap().map(|value| value.value)
}

fn reason<T>(result: Result<T, Error>) -> Option<Reason> {
    result.err().and_then(|error| error.reason().cloned())
}

#[tokio::test]
async fn values_survive_crash_of_all_agents() {
    let mut cluster = plan(3).start_with_quorum().await;
    let n1 = cluster.client("n1");
    let large = vec![7; MIB];
    let first = n1.put_value("a/large", large.clone()).await.unwrap().modified_revision;
    n1.put_value("a/small", "1").await.unwrap();
    let second = n1.put_value("a/small", "2").await.unwrap().modified_revision;
    assert_eq!(second, first + 2);
    assert_eq!(reason(n1.put_value("a/huge", vec![7; MIB + 1]).await), Some(Reason::BadRequest));
    cluster.kill_and_restart(&ALL);
    cluster.quorum_all().await;
    let n2 = cluster.client("n2");
    assert_eq!(read(&n2, "a/large").await, Some(large));
    let small = n2.value("a/small").await.unwrap().unwrap();
    assert_eq!(
        (small.value.as_slice(), small.created_revision, small.modified_revision),
        (&b"2"[..], first + 1, second)
    );
    assert_eq!(n2.value_paths("a/").await.unwrap().values.len(), 2);
    assert!(n2.delete_value("a/small").await.unwrap().deleted);
    assert!(!n2.delete_value("a/small").await.unwrap().deleted);
    assert_eq!(read(&n2, "a/small").await, None);
}

#[tokio::test]
async fn several_values_change_together_or_not_at_all() {
    let cluster = plan(3).start_with_quorum().await;
    let client = cluster.client("n3");
    let change = async |conditions, edits| {
        client.change_values(ChangeValuesRequest { conditions, edits, ..<_>::default() }).await
    };
    let response = change(vec![unchanged("a", 0)], vec![put("a", b"1"), put("b", b"1")]).await.unwrap();
    assert_eq!(response.changed, 2);
    let late = change(vec![unchanged("a", 0)], vec![put("b", b"2")]).await;
    assert_eq!(reason(late), Some(Reason::ValueChanged));
    assert_eq!(read(&client, "b").await.unwrap(), b"1");
    let both = vec![ValueEdit { path: "a".into(), edit: Some(Edit::Delete(true)) }, put("b", b"3")];
    change(vec![unchanged("a", response.revision), unchanged("b", response.revision)], both).await.unwrap();
    assert_eq!((read(&client, "a").await, read(&client, "b").await), (None, Some(b"3".to_vec())));
    let twice = change(vec![], vec![put("a", b"1"), put("a", b"2")]).await;
    assert_eq!(reason(twice), Some(Reason::BadRequest));
}

#[tokio::test]
async fn s1_paused_writer_that_lost_its_lock_changes_nothing() {
    let cluster = plan(3).start_with_quorum().await;
    let cli = cluster.cli(&ALL);
    // The writer is a separate process, which is suspended while it holds the lock.
    let mut writer = cli.follow(&["lock", "job", "--ttl", "5s"]);
    let token = writer.next().await["token"].clone();
    let held = format!("job={}.{}", token["epoch"], token["counter"]);
    cli.stdout(&["value", "put", "result", "first", "--held", &held]).await;
    writer.pause();
    let next = cluster.client("n2").open_session(SessionOptions::new()).await.unwrap();
    let lock = next.lock(LockClaim { path: "job".into(), ..<_>::default() }).await.unwrap();
    let client = cluster.client("n3");
    client.put_value_if("result", "second", vec![lock.condition()]).await.unwrap();
    let late = cli.run(&["value", "put", "result", "late", "--held", &held]).await;
    late.assert_exit(5, "NAME_NOT_HELD");
    assert_eq!(read(&client, "result").await.unwrap(), b"second");
}

#[tokio::test]
async fn e1_value_watch_resumes_at_another_agent_without_gap() {
    let mut cluster = plan(3).start_with_quorum().await;
    let writer = cluster.client("n1");
    writer.put_value("w/0", "0").await.unwrap();
    writer.put_value("other", "0").await.unwrap();
    let mut watch = cluster.client("n3").watch_values(ValueWatchOptions::new("w/")).unwrap();
    let (mut received, mut numbers) = (vec![], 1..=60_u32);
    while received.len() <= 60 {
        if let Some(number) = numbers.next() {
            writer.put_value(&format!("w/{}", number % 7), number.to_string()).await.unwrap();
            if number == 20 {
                cluster.agent_mut("n3").sigkill();
            }
        }
        match watch.next().await.unwrap().unwrap().message.unwrap() {
            Message::Snapshot(snapshot) => {
                assert_eq!(snapshot.reason(), SnapshotReason::Start);
                received.extend(snapshot.values.into_iter().map(|value| value.value));
            }
            Message::Put(value) => received.push(value.value),
            Message::Deleted(deleted) => panic!("{deleted:?}"),
            Message::Bookmark(_) => {}
        }
    }
    let all: Vec<_> = (0..=60_u32).map(|number| number.to_string().into_bytes()).collect();
    assert_eq!(received, all);
}

/// The log no longer reaches back far enough, so the node gets a copy of the values themselves.
#[tokio::test]
async fn a_node_with_an_empty_disk_gets_all_values() {
    let mut cluster = plan(3).start_with_quorum().await;
    let n1 = cluster.client("n1");
    for number in 0..100_u8 {
        n1.put_value(&format!("large/{number}"), vec![number; MIB]).await.unwrap();
    }
    cluster.agent_mut("n3").sigkill();
    std::fs::remove_dir_all(cluster.agent("n3").spec().data.clone()).unwrap();
    cluster.agent_mut("n3").restart();
    cluster.quorum_all().await;
    let file = cluster.agent("n3").spec().data.clone().join("values.redb");
    wait_for("the node to have a copy", 2 * MAX_WAIT, async || match file.metadata() {
        Ok(file) if file.len() > 100 * MIB as u64 => Ok(()),
        other => Err(format!("{:?}", other.map(|file| file.len()))),
    })
    .await;
    wait_until("it votes in the place of the lost one", async || {
        cluster.cli(&["n2"]).json(&["explain", "--fail", "n1"]).await["kept"] == true
    })
    .await;
    // Without n1, the new n3 is needed for quorum, and must have all values.
    cluster.agent_mut("n1").sigkill();
    let n3 = cluster.client("n3");
    wait_until("the two go on", async || n3.put_value("after", "1").await.is_ok()).await;
    for number in [0, 50, 99_u8] {
        assert_eq!(read(&n3, &format!("large/{number}")).await, Some(vec![number; MIB]));
    }
}

#[tokio::test]
async fn once_job_runs_once_per_period() {
    let cluster = plan(3).start_with_quorum().await;
    let cli = cluster.cli(&ALL);
    let folder = tempfile::tempdir().unwrap();
    let log = folder.path().join("log");
    let script = format!("echo run >> {}", log.display());
    let mut job = ["once", "backup", "--every", "1h", "--", "sh", "-c", &script];
    let all = tokio::join!(cli.run(&job), cli.run(&job), cli.run(&job));
    assert_eq!((all.0.code, all.1.code, all.2.code), (0, 0, 0));
    let runs = || std::fs::read_to_string(&log).unwrap_or_default().lines().count();
    assert_eq!(runs(), 1);
    job[3] = "2s";
    wait_until("the period is over", async || {
        cli.run(&job).await;
        runs() == 2
    })
    .await;
    let failing = ["once", "failing", "--every", "1h", "--retry", "--", "sh", "-c", "exit 3"];
    assert_eq!(cli.run(&failing).await.code, 3);
    assert_eq!(cli.run(&failing).await.code, 3, "the next one may run it");
    let client = cluster.client("n1");
    assert!(client.first_in_period("p", Duration::from_secs(3600), "a").await.unwrap());
    assert!(!client.first_in_period("p", Duration::from_secs(3600), "b").await.unwrap());
}

#[tokio::test]
async fn backup_contains_and_restores_all_values() {
    let cluster = plan(3).start_with_quorum().await;
    let n1 = cluster.client("n1");
    for number in 0..5_u8 {
        n1.put_value(&format!("v/{number}"), vec![number; MIB / 2]).await.unwrap();
    }
    let (cli, folder) = (cluster.cli(&["n2"]), tempfile::tempdir().unwrap());
    let file = folder.path().join("q.backup");
    let file = file.to_str().unwrap();
    wait_until("n2 has them, too", async || {
        cli.run(&["backup", file, "--force"]).await;
        std::fs::metadata(file).is_ok_and(|metadata| metadata.len() > 5 * MIB as u64 / 2)
    })
    .await;
    n1.delete_value("v/1").await.unwrap();
    n1.put_value("v/2", "other").await.unwrap();
    n1.put_value("new", "new").await.unwrap();
    let dry_run = cli.json(&["restore", file, "--dry-run"]).await;
    assert_eq!((&dry_run["value_count"], &dry_run["restored"]), (&5.into(), &false.into()));
    assert_eq!(read(&n1, "new").await.unwrap(), b"new");
    cli.stdout(&["restore", file, "--yes"]).await;
    assert_eq!(read(&n1, "new").await, None);
    let all = n1.values("").await.unwrap().values;
    let numbers: Vec<_> = all.iter().map(|value| (value.value[0], value.value.len())).collect();
    assert_eq!(numbers, (0..5).map(|number| (number, MIB / 2)).collect::<Vec<_>>());

    let mut damaged = std::fs::read(file).unwrap();
    let middle = damaged.len() / 2;
    damaged[middle] ^= 1;
    std::fs::write(file, &damaged).unwrap();
    let refused = cli.run(&["restore", file, "--yes"]).await;
    refused.assert_exit(2, "BAD_BACKUP");
    assert_eq!(n1.values("").await.unwrap().values.len(), 5);
}

/// A value of empty lines resembles very many fields of a protobuf message.
#[tokio::test]
async fn values_that_resemble_protobuf_do_not_break_links() {
    let cluster = plan(3).start_with_quorum().await;
    let (lines, n2) = (vec![b'\n'; MIB], cluster.client("n2"));
    n2.put_value("lines", lines.clone()).await.unwrap();
    let session = n2.open_session(SessionOptions::new()).await.unwrap();
    let bind = |number: usize| session.bind(Box::leak(format!("lines/{number}").into_boxed_str()), vec![b'\n'; 65_536]);
    let bound = join_all((0..12).map(bind)).await;
    assert!(bound.into_iter().all(|bound| bound.is_ok()));
    for name in ALL {
        let client = cluster.client(name);
        assert_eq!(read(&client, "lines").await.as_ref(), Some(&lines));
        assert_eq!(client.name("lines/11").await.unwrap().bindings[0].value.len(), 65_536);
    }
    let links = cluster.cli(&["n1"]).json(&["links"]).await;
    let failures: Vec<_> = links["links"].as_array().unwrap().iter().map(|link| link["failures"].clone()).collect();
    assert!(failures.iter().all(|failures| *failures == 0), "{failures:?}");
}
