//! Tests with changed, truncated and outdated files: the node responds correctly or reports the damage, and repairs
//! itself (D2).

use std::{collections::BTreeMap, fs, os::unix::fs::FileExt, path::Path};

use quorate::v1;
use quorate_tests::{Cluster, MAX_WAIT, seeded, wait_for, wait_until};

use crate::values::support::*;

const FILES: [&str; 5] = ["values.redb", "database.redb", "database.journal", "database.watermark", "identity.quorate"];

#[derive(Clone, Copy, Debug)]
enum Damage {
    FlipBits,
    Truncate,
    OldCopy,
}

/// Returns the content of the values of this round. A change of the file hits each occurrence of it.
fn content(round: usize) -> Vec<u8> {
    format!("content of round {round};").into_bytes()
}

fn change_bits(file: &Path, needle: &[u8], rng: &mut fastrand::Rng) {
    let (bytes, handle) = (fs::read(file).unwrap(), fs::File::options().write(true).open(file).unwrap());
    let offsets: Vec<_> =
        (0..bytes.len()).filter(|offset| bytes[*offset] == needle[0] && bytes[*offset..].starts_with(needle)).collect();
    for offset in if offsets.is_empty() { vec![rng.usize(..bytes.len().min(320))] } else { offsets } {
        handle.write_all_at(&[bytes[offset] ^ (1 << rng.u8(..8))], offset as u64).unwrap();
    }
}

/// Damages the files of a node one after the other, and compares each of its responses with the state at that revision.
async fn damage_each(damage: Damage) {
    let (mut cluster, (_, mut rng)) = (plan(3).start_with_quorum().await, seeded("damage"));
    let (mut state, mut states) = (BTreeMap::new(), BTreeMap::from([(0, BTreeMap::new())]));
    for (round, name) in FILES.into_iter().enumerate() {
        let node = ["n1", "n2", "n3"][round % 3];
        let file = cluster.agent(node).spec().data.join(name);
        let old = fs::read(&file).unwrap();
        let paths: Vec<_> = (0..100).map(|index| format!("key/{index}/{}", rng.u8(..3))).collect();
        state.extend(paths.iter().map(|path| (path.clone(), content(round))));
        states.insert(put_all(&client(&cluster), paths, &content(round)).await, state.clone());
        wait_for_catch_up(&cluster, node, &states).await;
        // An orderly stop moves everything from the journal to the other files.
        if name.ends_with("redb") {
            cluster.agent_mut(node).terminate().await;
        } else {
            cluster.agent_mut(node).sigkill();
        }
        let earlier_log = cluster.agent(node).log();
        match damage {
            Damage::FlipBits => change_bits(&file, &content(round), &mut rng),
            Damage::Truncate => {
                fs::write(&file, &fs::read(&file).unwrap()[..rng.usize(..old.len().min(4096) / 2)]).unwrap()
            }
            Damage::OldCopy => fs::write(&file, old).unwrap(),
        }
        cluster.agent_mut(node).restart();
        wait_for_catch_up(&cluster, node, &states).await;
        let log = cluster.agent(node).log().replacen(&earlier_log, "", 1);
        // The log repairs old values, and nothing depends on the watermark alone.
        let is_harmless =
            matches!((name, damage), ("database.watermark", _) | ("values.redb" | "identity.quorate", Damage::OldCopy));
        assert!(is_harmless || log.contains(name), "{damage:?} of {name} is not named:\n{log}");
        assert!(!log.contains("panicked"), "{log}");
    }
}

async fn wait_for_catch_up(cluster: &Cluster, node: &str, states: &BTreeMap<u64, BTreeMap<String, Vec<u8>>>) {
    wait_for(format!("{node} to vote and to have all values"), MAX_WAIT, async || {
        let status = cluster.cli(&[node]).run(&["status", "--check"]).await;
        let has_rejoined = status.stdout.contains("joined again");
        if let Some(folder) = set_aside_folder(&cluster.agent(node).spec().data).filter(|_| has_rejoined) {
            fs::remove_dir_all(folder).unwrap();
        }
        let is_healthy = status.code == 0;
        let request =
            v1::ListValuesRequest { page_size: 1000, consistency: v1::Consistency::Local.into(), ..<_>::default() };
        let list = stub(cluster, node).list_values(request).await.map_err(|error| error.to_string())?.into_inner();
        let revision = list.header.unwrap().revision;
        let values = list.values.into_iter().map(|value| (value.path, value.value));
        assert!(values.eq(states[&revision].clone()), "at {revision}");
        let is_done =
            is_healthy && states.keys().next_back() == Some(&revision) && cluster.voters(node).await.len() == 3;
        is_done.then_some(()).ok_or(format!("revision {revision}, healthy: {is_healthy}"))
    })
    .await;
}

#[tokio::test]
async fn d2_changed_files_are_reported_and_repaired() {
    damage_each(Damage::FlipBits).await;
}

#[tokio::test]
async fn d2_truncated_files_are_reported_and_repaired() {
    damage_each(Damage::Truncate).await;
}

#[tokio::test]
async fn d2_old_files_are_reported_and_repaired() {
    damage_each(Damage::OldCopy).await;
}

#[tokio::test]
async fn d2_damage_under_a_running_agent_is_repaired_without_an_operator() {
    let cluster = plan(3).flags(&["--cache-mib=1"]).start_with_quorum().await;
    let (client, value) = (client(&cluster), [content(0), vec![0; MIB / 2]].concat());
    put_each(&client, 0..6, &value).await;
    let expected = read_all(&client).await;
    let read = async || {
        for path in expected.keys() {
            let consistency = v1::Consistency::Local.into();
            let request = v1::GetValueRequest { path: path.clone(), revision: 6, consistency, ..<_>::default() };
            assert!(stub(&cluster, "n2").get_value(request).await?.into_inner().value.unwrap().value == value);
        }
        Ok::<_, tonic::Status>(())
    };
    cluster.agent("n2").client().backup().await.unwrap();
    change_bits(&cluster.agent("n2").spec().data.join(FILES[0]), &content(0), &mut seeded("damage").1);
    wait_for("correct values", MAX_WAIT, read).await;
    // The log repairs pages that were not synced yet. For older pages, the node joins as a new one.
    cluster.agent("n2").wait_for_log(&["resolved", "values.redb is damaged"]).await;
    cluster.quorum_all().await;
    wait_for("correct values", MAX_WAIT, read).await;
}

#[tokio::test]
async fn d2_only_voter_whose_log_is_behind_its_values_confirms_no_write() {
    let mut cluster = plan(1).start_with_quorum().await;
    put_all(&client(&cluster), ["a"], b"1").await;
    let files = FILES[1..4].iter().map(|name| cluster.agent("n1").spec().data.join(name));
    let old: Vec<_> = files.rev().map(|file| (fs::read(&file).unwrap(), file)).collect();
    put_all(&client(&cluster), ["a"], b"2").await;
    cluster.agent_mut("n1").terminate().await;
    old.into_iter().for_each(|(bytes, file)| fs::write(file, bytes).unwrap());
    cluster.agent_mut("n1").restart();
    cluster.agent("n1").wait_for_log(&["database.redb is damaged", "which this node has applied"]).await;
    assert!(stub(&cluster, "n1").put_value(put("a", "3")).await.is_err());
}

#[tokio::test]
async fn d2_deleted_or_replaced_file_is_reported_and_backup_works() {
    let cluster = plan(1).start_with_quorum().await;
    put_all(&client(&cluster), ["a"], b"1").await;
    fs::remove_file(cluster.agent("n1").spec().data.join("values.redb")).unwrap();
    let [journal, copy] = ["database.journal", "copy"].map(|name| cluster.agent("n1").spec().data.join(name));
    fs::copy(&journal, &copy).unwrap();
    fs::rename(copy, journal).unwrap();
    cluster.agent("n1").wait_for_log(&["values.redb was deleted"]).await;
    cluster.agent("n1").wait_for_log(&["database.journal was replaced"]).await;
    let backup = client(&cluster).backup().await.unwrap();
    assert_eq!(quorate_backup::verify(backup.as_slice()).unwrap().value_count, Some(1));
}

#[tokio::test]
async fn d2_unverifiable_journal_is_reported() {
    let mut cluster = plan(1).start_with_quorum().await;
    put_all(&client(&cluster), ["a"], b"1").await;
    cluster.agent_mut("n1").sigkill();
    fs::remove_file(cluster.agent("n1").spec().data.join("database.watermark")).unwrap();
    cluster.agent_mut("n1").restart();
    cluster.agent("n1").wait_for_log(&["database.watermark is missing", "database.journal"]).await;
    assert_eq!(read_all(&client(&cluster)).await["a"], b"1");
}

#[tokio::test]
async fn d2_old_file_under_a_running_agent_is_repaired_without_an_operator() {
    let mut cluster = plan(3).flags(&["--cache-mib=1"]).start_with_quorum().await;
    let (client, file) = (client(&cluster), cluster.agent("n2").spec().data.join(FILES[0]));
    cluster.agent_mut("n2").terminate().await;
    let old = fs::read(&file).unwrap();
    cluster.agent_mut("n2").restart();
    cluster.quorum_all().await;
    // The log forgets the first of these.
    put_each(&client, 0..20, &vec![7; MIB]).await;
    wait_for_copy(&cluster, "n2", 20).await;
    fs::write(file, old).unwrap();
    wait_for_copy(&cluster, "n2", 20).await;
}

#[tokio::test]
async fn d2_only_voter_reports_its_damage_again_after_a_restart() {
    let mut cluster = plan(1).start_with_quorum().await;
    put_all(&client(&cluster), ["a"], b"1").await;
    cluster.agent_mut("n1").sigkill();
    fs::write(cluster.agent("n1").spec().data.join("values.redb"), "").unwrap();
    for _ in 0..2 {
        cluster.agent_mut("n1").restart();
        cluster.cli(&["n1"]).wait_for_output(&["status"], "set-aside-").await;
        cluster.agent_mut("n1").sigkill();
    }
}

#[tokio::test]
async fn d2_truncated_values_are_reported_without_a_read() {
    let cluster = plan(3).start_with_quorum().await;
    put_all(&client(&cluster), ["a"], &vec![7; MIB]).await;
    let file = fs::File::options().write(true).open(cluster.agent("n3").spec().data.join("values.redb")).unwrap();
    file.set_len(5000).unwrap();
    cluster.agent("n3").wait_for_log(&["values.redb is damaged"]).await;
}

#[tokio::test]
async fn d2_missing_identity_is_reported() {
    let mut cluster = plan(1).start_with_quorum().await;
    cluster.agent_mut("n1").sigkill();
    fs::remove_file(cluster.agent("n1").spec().data.join("identity.quorate")).unwrap();
    cluster.agent_mut("n1").restart();
    cluster.agent("n1").wait_for_log(&["identity.quorate was missing"]).await;
}

/// Returns the folder that an agent has set aside.
fn set_aside_folder(data: &Path) -> Option<std::path::PathBuf> {
    let mut paths = fs::read_dir(data).unwrap().map(|entry| entry.unwrap().path());
    paths.find(|path| path.to_string_lossy().contains("set-aside-"))
}

#[tokio::test]
async fn d2_values_without_other_cluster_files_are_preserved() {
    for has_new_cluster in [false, true] {
        let mut cluster = plan(1).start_with_quorum().await;
        put_all(&client(&cluster), ["a"], b"precious").await;
        let (data, uid) = (cluster.agent("n1").spec().data.clone(), cluster.quorum("n1").await.cluster_uid);
        cluster.agent_mut("n1").terminate().await;
        let values = fs::read(data.join("values.redb")).unwrap();
        fs::remove_dir_all(&data).unwrap();
        fs::create_dir(&data).unwrap();
        if has_new_cluster {
            cluster.agent_mut("n1").restart();
            cluster.quorum_all().await;
            cluster.agent_mut("n1").terminate().await;
        }
        fs::write(data.join("values.redb"), values).unwrap();
        cluster.agent_mut("n1").restart();
        cluster.agent("n1").wait_for_log(&["WARN", "set-aside-"]).await;
        let preserved = fs::read(set_aside_folder(&data).unwrap().join("values.redb")).unwrap();
        assert!(preserved.windows(8).any(|bytes| bytes == b"precious"));
        cluster.agree(&["n1"]).await;
        assert!(has_new_cluster || cluster.quorum("n1").await.cluster_uid == uid, "an empty cluster has formed");
    }
}

#[tokio::test]
async fn d2_repaired_damage_is_reported_until_the_old_files_are_deleted() {
    let mut cluster = plan(3).start_with_quorum().await;
    cluster.agent_mut("n3").sigkill();
    let data = cluster.agent("n3").spec().data.clone();
    fs::write(data.join("database.redb"), "damage").unwrap();
    cluster.agent_mut("n3").restart();
    let status = async || cluster.cli(&["n3"]).run(&["status"]).await.stdout;
    wait_until("a report", async || status().await.contains("joined again")).await;
    fs::remove_dir_all(set_aside_folder(&data).unwrap()).unwrap();
    wait_until("its end", async || !status().await.contains("set-aside")).await;
}

/// Damages n2 while only n1 and n2 have a write. n2 and n3 must not go on without it. `damage` gets the data folder and a copy of it from
/// before the last start, and n2 must log `report`.
async fn check_majority_write_survives(report: &str, damage: impl FnOnce(&Path, &Path)) {
    let mut cluster = plan(3).start_with_quorum().await;
    put_all(&client(&cluster), ["a"], b"old").await;
    let (data, old) = (cluster.agent("n2").spec().data.clone(), tempfile::tempdir().unwrap());
    cluster.agent_mut("n2").sigkill();
    copy_files(&FILES, &data, old.path());
    cluster.agent_mut("n2").restart();
    cluster.quorum_all().await;
    cluster.agent_mut("n3").terminate().await;
    cluster.quorum_of(&["n1", "n2"]).await;
    put_all(cluster.agent("n1").client(), ["a"], b"new").await;
    cluster.agent_mut("n1").sigkill();
    cluster.agent_mut("n2").sigkill();
    damage(&data, old.path());
    cluster.agent_mut("n2").restart();
    cluster.agent_mut("n3").restart();
    cluster.agent("n2").wait_for_log(&[report]).await;
    cluster.agent_mut("n1").restart();
    cluster.quorum_all().await;
    assert_eq!(read_all(&client(&cluster)).await["a"], b"new");
}

fn copy_files(names: &[&str], from: &Path, to: &Path) {
    for name in names {
        fs::copy(from.join(name), to.join(name)).unwrap();
    }
}

#[tokio::test]
async fn d2_empty_journal_and_watermark_lose_no_write() {
    let empty = |data: &Path, _: &Path| FILES[2..4].iter().for_each(|name| fs::write(data.join(name), "").unwrap());
    check_majority_write_survives("its journal was cut short", empty).await;
}

#[tokio::test]
async fn d2_old_copy_of_all_database_files_loses_no_write() {
    check_majority_write_survives("older than the identity", |data, old| copy_files(&FILES[..4], old, data)).await;
}

#[tokio::test]
async fn d2_old_folder_is_refused_by_a_peer_that_has_restarted() {
    check_majority_write_survives("is an old copy", |data, old| copy_files(&FILES, old, data)).await;
}

#[tokio::test]
async fn d2_journal_cut_under_a_running_agent_is_reported_and_loses_no_write() {
    let mut cluster = plan(1).start_with_quorum().await;
    put_all(&client(&cluster), ["a"], b"1").await;
    fs::write(cluster.agent("n1").spec().data.join("database.journal"), "").unwrap();
    cluster.agent("n1").wait_for_log(&["database.journal was cut short"]).await;
    put_all(&client(&cluster), ["b"], b"2").await;
    cluster.kill_and_restart(&["n1"]);
    cluster.quorum_all().await;
    assert_eq!(read_all(&client(&cluster)).await.len(), 2);
}
