//! Tests of `quorate backup` and `restore`, which transfer files in chunks.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Stdio;

use quorate::v1;
use quorate_backup::{VALUES_MARKER, encode_block, encode_head};
use quorate_proto::store::v1::{Backup, BackupValues};
use tonic::Status;

use crate::runner::{RunningCommand, assert_contains_all, command, failure, json, run, stderr, stdout};
use crate::support::{MockAgent, Step};

/// Returns a backup of this cluster, with no values. The backup is stale if the cluster is named "stale".
fn backup_bytes(cluster: &str) -> Vec<u8> {
    let head = Backup { values: Some(BackupValues::default()), stale: cluster == "stale", ..head(cluster) };
    [encode_head(&head), VALUES_MARKER.to_vec(), encode_block(&[])].concat()
}

fn head(cluster: &str) -> Backup {
    Backup { cluster_id: cluster.to_owned(), cluster_uid: vec![7; 16], made_unix_millis: 1000, ..Backup::default() }
}

/// Splits a file into two chunks, as an agent sends it.
fn chunks(file: &[u8]) -> Vec<Step<v1::BackupResponse>> {
    let total_bytes = file.len() as u64;
    let send =
        |bytes: &[u8]| Step::Send(v1::BackupResponse { chunk: bytes.to_vec(), total_bytes, ..Default::default() });
    let (first, last) = file.split_at(file.len() - 1);
    vec![send(first), send(last), Step::End]
}

/// Returns a transfer in which the agent stops after the first chunk.
fn broken_transfer() -> Vec<Step<v1::BackupResponse>> {
    let first_chunk = chunks(&backup_bytes("longer than the others")).remove(0);
    vec![first_chunk, Step::Fail(Status::unavailable("the agent stops"))]
}

fn file_names(folder: &Path) -> Vec<String> {
    fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

#[tokio::test]
async fn backup_file_is_replaced_atomically() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("q.backup");
    let backup = format!("backup {}", path.display());

    // The file must not contain the bytes of the first attempt.
    agent.backup(broken_transfer());
    agent.backup(chunks(&backup_bytes("one")));
    let summary = json(&endpoints, &backup).await;
    assert_eq!(
        (&summary["file"], &summary["bytes"]),
        (&path.to_str().unwrap().into(), &backup_bytes("one").len().into())
    );
    assert_eq!(fs::read(&path).unwrap(), backup_bytes("one"));

    let (code, line) = failure(&endpoints, &backup).await;
    assert!(code == 2 && line.contains("--force"), "{line}");
    (0..3).for_each(|_| agent.backup(broken_transfer()));
    let (code, line) = failure(&endpoints, &format!("{backup} --force")).await;
    assert!(code == 3 && line.contains("the agent stops"), "{line}");
    assert_eq!(fs::read(&path).unwrap(), backup_bytes("one"));
    agent.backup(chunks(&backup_bytes("three")));
    assert_eq!(
        stdout(&endpoints, &format!("{backup} --force")).await,
        format!("{} bytes written to {}\n", backup_bytes("three").len(), path.display())
    );
    assert_eq!(fs::read(&path).unwrap(), backup_bytes("three"));
    assert_eq!(file_names(folder.path()), ["q.backup"]);
}

#[tokio::test]
async fn an_interrupted_backup_leaves_no_file() {
    let agent = MockAgent::start("n1").await;
    let folder = tempfile::tempdir().unwrap();
    let mut steps = broken_transfer();
    steps.pop();
    agent.backup(steps);
    let backup = format!("backup {}", folder.path().join("q.backup").display());
    let running = RunningCommand::start(&[&agent.address], &backup);
    agent.wait_for_calls(1).await;
    let unfinished = folder.path().join(&file_names(folder.path())[0]);
    assert_eq!(unfinished.metadata().unwrap().mode() & 0o777, 0o600);
    assert_eq!(running.interrupt().await, Some(130));
    assert_eq!(file_names(folder.path()), [""; 0]);
}

#[tokio::test]
async fn backups_go_through_pipes() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    agent.backup(chunks(&backup_bytes("one")));
    assert_eq!(run(&endpoints, "backup -").await.stdout, backup_bytes("one"));
    // Output to a pipe cannot be taken back, so the backup is not retried.
    agent.backup(broken_transfer());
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
    let options: Vec<_> = restored.iter().map(|request| (request.dry_run, request.from_cluster_uid.as_str())).collect();
    assert_eq!(options, [(true, "other"), (false, "other"), (true, ""), (false, "")]);
    assert!(restored.iter().all(|request| request.chunk == long.as_bytes()));
}

#[tokio::test]
async fn a_backup_needs_an_agent() {
    let endpoint = crate::support::refusing_address().await;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("q.backup");
    let (code, _) = failure(&[&endpoint], &format!("backup {}", path.display())).await;
    assert_eq!((code, file_names(folder.path()).len()), (3, 0));
}

#[tokio::test]
async fn d3_damaged_backup_is_discarded_and_stale_backup_needs_a_flag() {
    let agent = MockAgent::start("n1").await;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("q.backup").display().to_string();
    agent.backup(chunks(backup_bytes("one").split_last().unwrap().1));
    let (code, line) = failure(&[&agent.address], &format!("backup {path}")).await;
    assert!(code == 1 && line.contains("damaged") && file_names(folder.path()).is_empty(), "{line}");
    (0..2).for_each(|_| agent.backup(chunks(&backup_bytes("stale"))));
    for (command, files) in [("backup", 0), ("backup --verify", 1), ("restore --yes", 1)] {
        let (code, line) = failure(&[&agent.address], &format!("{command} {path}")).await;
        assert!(code == 5 && line.contains("--allow-stale") && file_names(folder.path()).len() == files, "{line}");
        assert!(agent.restored().iter().all(|request| request.dry_run));
        let (code, text) = stderr(&[&agent.address], &format!("{command} {path} --allow-stale")).await;
        assert!(code == 0 && text.starts_with("warning: the backup is stale"), "{text}");
    }
}

#[tokio::test]
async fn yes_accepts_no_risk_of_a_restore() {
    let agent = MockAgent::start("n1").await;
    let response = v1::RestoreResponse { has_etcd_clients: true, voter_policy_differs: true, ..<_>::default() };
    agent.set_restore_response(response);
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, backup_bytes("shop")).unwrap();
    let (restore, flags) =
        (format!("restore --yes {}", file.path().display()), ["--allow-etcd-rollback", "--allow-voter-change"]);
    assert_contains_all(&failure(&[&agent.address], &restore).await.1, &flags);
    for flag in flags {
        assert_eq!(failure(&[&agent.address], &format!("{restore} {flag}")).await.0, 5);
    }
    assert!(agent.restored().iter().all(|request| request.dry_run));
    stdout(&[&agent.address], &format!("{restore} {}", flags.join(" "))).await;
}

#[tokio::test]
async fn d3_verify_needs_no_agent_and_rejects_cut_file() {
    let endpoint = crate::support::refusing_address().await;
    let temp_file = tempfile::NamedTempFile::new().unwrap();
    let verify = format!("backup --verify {}", temp_file.path().display());
    fs::write(&temp_file, backup_bytes("shop")).unwrap();
    let summary = json(&[&endpoint], &verify).await;
    assert!(summary["cluster_id"] == "shop" && summary["made_time"] == "1970-01-01T00:00:01.000Z", "{summary}");
    assert!(summary["values_kept"] == false && summary["age_seconds"].as_f64() > Some(1e9), "{summary}");
    fs::write(&temp_file, backup_bytes("shop").split_last_chunk::<16>().unwrap().0).unwrap();
    let (code, line) = failure(&[&endpoint], &verify).await;
    assert!(code == 2 && line.contains("unexpected end"), "{line}");
}

#[tokio::test]
async fn d3_backup_without_values_needs_a_flag() {
    let agent = MockAgent::start("n1").await;
    agent.set_restore_response(v1::RestoreResponse { values_kept: true, ..<_>::default() });
    let temp_file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&temp_file, encode_head(&head("shop"))).unwrap();
    for command in ["backup --verify", "restore --yes"] {
        let command = format!("{command} {}", temp_file.path().display());
        let (code, line) = failure(&[&agent.address], &command).await;
        assert!(code == 5 && line.contains("cannot prove that it is whole"), "{line}");
        assert!(agent.restored().iter().all(|request| request.dry_run));
        stdout(&[&agent.address], &format!("{command} --allow-incomplete")).await;
    }
}

#[tokio::test]
async fn broken_transfer_restarts_at_next_endpoint() {
    let (first, second) = (MockAgent::start("n1").await, MockAgent::start("n2").await);
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("q.backup");
    (0..3).for_each(|_| first.backup(broken_transfer()));
    second.backup(chunks(&backup_bytes("two")));
    stdout(&[first.address.as_str(), second.address.as_str()], &format!("backup {}", path.display())).await;
    assert_eq!(fs::read(&path).unwrap(), backup_bytes("two"));
}
