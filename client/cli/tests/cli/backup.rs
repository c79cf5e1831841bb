//! Tests of `quorate backup` and `restore`, which transfer files in chunks.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Stdio;

use quorate::v1;
use quorate_backup::{VALUES_MARKER, encode_block, encode_head};
use quorate_proto::store::v1::{Backup, BackupValues};
use tonic::Status;

use crate::runner::{Following, command, failure, json, run, stdout};
use crate::support::{MockAgent, Step};

/// Returns a backup of this cluster, with no values. The backup is stale if the cluster is named "stale".
fn file(cluster: &str) -> Vec<u8> {
    let head = Backup { values: Some(BackupValues::default()), stale: cluster == "stale", ..head(cluster) };
    [encode_head(&head), VALUES_MARKER.to_vec(), encode_block(&[])].concat()
}

fn head(cluster: &str) -> Backup {
    Backup { cluster_id: cluster.to_owned(), cluster_uid: vec![7; 16], made_unix_millis: 1000, ..Backup::default() }
}

/// Splits a file into two chunks, as an agent sends it.
fn pieces(file: &[u8]) -> Vec<Step<v1::BackupResponse>> {
    let total_bytes = file.len() as u64;
    let piece =
        |bytes: &[u8]| Step::Send(v1::BackupResponse { chunk: bytes.to_vec(), total_bytes, ..Default::default() });
    let (one, other) = file.split_at(file.len() - 1);
    vec![piece(one), piece(other), Step::End]
}

/// Returns a transfer in which the agent stops after the first chunk.
fn cut() -> Vec<Step<v1::BackupResponse>> {
    let first_chunk = pieces(&file("longer than the others")).remove(0);
    vec![first_chunk, Step::Fail(Status::unavailable("the agent stops"))]
}

fn files(folder: &Path) -> Vec<String> {
    fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

#[tokio::test]
async fn a_backup_is_whole_under_its_name_or_not_there() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("q.backup");
    let backup = format!("backup {}", path.display());

    // The file must not contain the bytes of the first attempt.
    agent.backup(cut());
    agent.backup(pieces(&file("one")));
    let done = json(&endpoints, &backup).await;
    assert_eq!((&done["file"], &done["bytes"]), (&path.to_str().unwrap().into(), &file("one").len().into()));
    assert_eq!(fs::read(&path).unwrap(), file("one"));

    let (code, line) = failure(&endpoints, &backup).await;
    assert!(code == 2 && line.contains("--force"), "{line}");
    (0..3).for_each(|_| agent.backup(cut()));
    let (code, line) = failure(&endpoints, &format!("{backup} --force")).await;
    assert!(code == 3 && line.contains("the agent stops"), "{line}");
    assert_eq!(fs::read(&path).unwrap(), file("one"));
    agent.backup(pieces(&file("three")));
    assert_eq!(
        stdout(&endpoints, &format!("{backup} --force")).await,
        format!("{} bytes written to {}\n", file("three").len(), path.display())
    );
    assert_eq!(fs::read(&path).unwrap(), file("three"));
    assert_eq!(files(folder.path()), ["q.backup"]);
}

#[tokio::test]
async fn an_interrupted_backup_leaves_no_file() {
    let agent = MockAgent::start("n1").await;
    let folder = tempfile::tempdir().unwrap();
    let mut steps = cut();
    steps.pop();
    agent.backup(steps);
    let backup = format!("backup {}", folder.path().join("q.backup").display());
    let running = Following::start(&[&agent.address], &backup);
    agent.asked(1).await;
    let unfinished = folder.path().join(&files(folder.path())[0]);
    assert_eq!(unfinished.metadata().unwrap().mode() & 0o777, 0o600);
    assert_eq!(running.interrupt().await, Some(130));
    assert_eq!(files(folder.path()), [""; 0]);
}

#[tokio::test]
async fn backups_go_through_pipes() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    agent.backup(pieces(&file("one")));
    assert_eq!(run(&endpoints, "backup -").await.stdout, file("one"));
    // Output to a pipe cannot be taken back, so the backup is not retried.
    agent.backup(cut());
    let (code, line) = failure(&endpoints, "backup -").await;
    assert!(code == 3 && line.contains("the agent stops"), "{line}");

    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("q.backup");
    let long = "0123456789".repeat(100_000);
    fs::write(&path, &long).unwrap();
    stdout(&endpoints, &format!("restore {} --yes --from-cluster other", path.display())).await;
    let mut piped = command(&endpoints, "restore - --yes");
    let piped = piped.stdin(Stdio::from(fs::File::open(&path).unwrap())).output().await.unwrap();
    assert!(piped.status.success(), "{piped:?}");
    let restored = agent.restored();
    let how: Vec<_> = restored.iter().map(|one| (one.dry_run, one.from_cluster_uid.as_str())).collect();
    assert_eq!(how, [(true, "other"), (false, "other"), (true, ""), (false, "")]);
    assert!(restored.iter().all(|one| one.chunk == long.as_bytes()));
}

#[tokio::test]
async fn a_backup_needs_an_agent() {
    let endpoint = crate::support::refusing().await;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("q.backup");
    let (code, _) = failure(&[&endpoint], &format!("backup {}", path.display())).await;
    assert_eq!((code, files(folder.path()).len()), (3, 0));
}

#[tokio::test]
async fn d3_damaged_backup_is_not_kept_and_stale_one_warns() {
    let agent = MockAgent::start("n1").await;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("q.backup").display().to_string();
    agent.backup(pieces(file("one").split_last().unwrap().1));
    let (code, line) = failure(&[&agent.address], &format!("backup {path}")).await;
    assert!(code == 1 && line.contains("damaged") && files(folder.path()).is_empty(), "{line}");
    agent.backup(pieces(&file("stale")));
    for command in ["backup", "backup --verify", "restore --dry-run"] {
        let output = run(&[&agent.address], &format!("{command} {path}")).await;
        assert!(output.status.success() && output.stderr.starts_with(b"warning: the backup is stale"), "{output:?}");
    }
}

#[tokio::test]
async fn d3_verify_needs_no_agent_and_rejects_cut_file() {
    let endpoint = crate::support::refusing().await;
    let saved = tempfile::NamedTempFile::new().unwrap();
    let verify = format!("backup --verify {}", saved.path().display());
    fs::write(&saved, file("shop")).unwrap();
    let shown = json(&[&endpoint], &verify).await;
    assert!(shown["cluster_id"] == "shop" && shown["made_time"] == "1970-01-01T00:00:01.000Z", "{shown}");
    assert!(shown["values_kept"] == false && shown["age_seconds"].as_f64() > Some(1e9), "{shown}");
    fs::write(&saved, file("shop").split_last_chunk::<16>().unwrap().0).unwrap();
    let (code, line) = failure(&[&endpoint], &verify).await;
    assert!(code == 2 && line.contains("unexpected end"), "{line}");
}

#[tokio::test]
async fn d3_released_backup_without_values_warns_before_confirmation() {
    let agent = MockAgent::start("n1").await;
    let saved = tempfile::NamedTempFile::new().unwrap();
    fs::write(&saved, encode_head(&head("shop"))).unwrap();
    for command in ["backup --verify", "restore"] {
        let output = run(&[&agent.address], &format!("{command} {}", saved.path().display())).await;
        assert!(String::from_utf8_lossy(&output.stderr).contains("cannot prove that it is whole"), "{output:?}");
    }
    assert!(agent.restored().iter().all(|request| request.dry_run));
}

#[tokio::test]
async fn backup_that_breaks_off_begins_again_at_the_next_endpoint() {
    let (first, second) = (MockAgent::start("n1").await, MockAgent::start("n2").await);
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("q.backup");
    (0..3).for_each(|_| first.backup(cut()));
    second.backup(pieces(&file("two")));
    stdout(&[first.address.as_str(), second.address.as_str()], &format!("backup {}", path.display())).await;
    assert_eq!(fs::read(&path).unwrap(), file("two"));
}
