//! Tests of the cluster database with real agents: settings, history, backup and restore, and forcing a new cluster.

use std::{
    fs,
    time::{Duration, SystemTime},
};

use quorate::{
    BackupOptions, Client, EventWatchOptions, Reason,
    v1::{self, HistoryKind, SnapshotReason, history_record::Kind},
};
use quorate_tests::{Cluster, MAX_WAIT, Plan, Probe, services::LONG_TIMEOUTS, wait_for, wait_until};
use tokio_stream::StreamExt;

/// Starts `size` agents, of which an odd number votes.
async fn start_cluster(size: usize) -> Cluster {
    Plan::new(size).flags(&LONG_TIMEOUTS).flags(&["--damping-min", "1s"]).form_quorate().await
}

async fn history(cluster: &Cluster, at: &str, kinds: &[HistoryKind]) -> Vec<v1::HistoryRecord> {
    let kinds = kinds.iter().map(|kind| i32::from(*kind)).collect();
    let filter = v1::ListHistoryRequest { kinds, ..v1::ListHistoryRequest::default() };
    let client = cluster.agent(at).client();
    wait_for(format!("the history at {at}"), MAX_WAIT, async || client.list_history(filter.clone()).await).await.records
}

/// Waits until the records of these kinds, at the agent `at`, meet a condition.
async fn wait_for_history(
    cluster: &Cluster,
    at: &str,
    kinds: &[HistoryKind],
    condition: impl Fn(&[v1::HistoryRecord]) -> bool,
) {
    wait_for(format!("the expected records of {kinds:?} at {at}"), MAX_WAIT, async || {
        let records = history(cluster, at, kinds).await;
        if condition(&records) { Ok(()) } else { Err(format!("{records:?}")) }
    })
    .await;
}

/// Waits for the grant after a restore, whose epoch is above all that can have followed `before`. Returns its epoch.
async fn wait_for_epoch_jump(cluster: &Cluster, before: u64) -> u64 {
    wait_for("a grant above all epochs there can have been", MAX_WAIT, async || {
        let epoch = cluster.quorum_all().await;
        if epoch > before + 999_999_999 { Ok(epoch) } else { Err(epoch.to_string()) }
    })
    .await
}

async fn wait_for_voter_grace(client: &Client, value: &str) {
    let is_set = async || client.settings().await.unwrap().settings[0].value == value;
    wait_until(format!("voter_grace to be {value}"), is_set).await;
}

#[tokio::test]
async fn d1_setting_applies_everywhere_and_survives_crash_of_all() {
    let mut cluster = start_cluster(4).await;
    let non_voter = cluster.agents().iter().map(|agent| agent.name().to_owned());
    let voters = cluster.wait_for_voters("n1", 3).await;
    let non_voter = non_voter.into_iter().find(|name| !voters.contains(name)).unwrap();
    let client = cluster.agent(&non_voter).client();
    client.set_setting("voter_grace", "1s").await.unwrap();
    cluster.restart_all(true).await;
    for agent in cluster.agents() {
        // The agent's copy may be a moment behind.
        let response = wait_for(format!("the setting at {}", agent.name()), MAX_WAIT, async || {
            let response = agent.client().settings().await.map_err(|error| error.to_string())?;
            if response.settings[0].value == "1s" { Ok(response) } else { Err(format!("{response:?}")) }
        })
        .await;
        assert!(response.header.unwrap().revision > 0);
    }
    // The setting takes effect: the agents' own configuration would wait for a minute.
    let voters = cluster.wait_for_voters("n1", 3).await;
    let lost_voter = voters.iter().find(|name| *name != "n1").unwrap().clone();
    cluster.agent_mut(&lost_voter).sigkill();
    wait_until("the non-voter votes in place of the voter that was killed", async || {
        cluster.voters("n1").await.contains(&non_voter)
    })
    .await;
    let output = cluster.cli(&["n1"]).run(&["settings", "unset", "voter_grace"]).await;
    assert!(output.code == 0 && output.stdout.contains("as configured"), "{output:?}");
}

#[tokio::test]
async fn invalid_settings_are_refused() {
    let cluster = start_cluster(1).await;
    let client = cluster.agent("n1").client();
    for (name, value) in [("voters", "3"), ("voter_grace", "1ms"), ("voter_grace", "often"), ("", "")] {
        let refusal = client.set_setting(name, value).await.unwrap_err();
        assert_eq!(refusal.reason(), Some(&Reason::BadRequest), "{name} {value}");
    }
    cluster.cli(&["n1"]).run(&["settings", "set", "voter_grace", "8d"]).await.assert_exit(2, "allowed are 1s to 7days");
}

#[tokio::test]
async fn history_survives_crash_of_all() {
    let mut cluster = start_cluster(4).await;
    let start_time = SystemTime::now() - Duration::from_secs(60);
    cluster.agent_mut("n4").sigkill();
    cluster.quorum_of(&["n1", "n2", "n3"]).await;
    cluster.restart_all(true).await;
    let is_loss_of_n4 = |record: &v1::HistoryRecord| match &record.kind {
        Some(Kind::View(view)) => view.went == ["n4"] && view.causes.iter().any(|cause| cause.contains("n4")),
        _ => false,
    };
    for name in ["n1", "n2", "n3", "n4"] {
        wait_for_history(&cluster, name, &[HistoryKind::View], |views| views.iter().any(is_loss_of_n4)).await;
        let grants = history(&cluster, name, &[HistoryKind::Grant]).await;
        assert!(grants.is_sorted_by(|agent, b| agent.epoch < b.epoch), "Q2: {grants:?}");
    }
    // Pages and times.
    let client = cluster.agent("n1").client();
    let all = history(&cluster, "n1", &[]).await;
    let paged = client
        .call(quorate::Safety::Idempotent, |agent| async move {
            let request = v1::ListHistoryRequest { page_size: 1, ..v1::ListHistoryRequest::default() };
            agent.events().list_history(agent.request(request)).await
        })
        .await
        .unwrap();
    assert_eq!((paged.records.len(), paged.records[0].number), (1, all[0].number));
    assert!(!paged.next_page_token.is_empty());
    let before = v1::ListHistoryRequest { until_time: Some(start_time.into()), ..v1::ListHistoryRequest::default() };
    assert!(client.list_history(before).await.unwrap().records.is_empty());
    let output = cluster.cli(&["n1"]).run(&["history", "--kind", "grant", "--last", "1"]).await;
    assert!(
        output.code == 0 && output.stdout.lines().count() == 1 && output.stdout.contains("quorum granted"),
        "{output:?}"
    );
}

#[tokio::test]
async fn eviction_is_recorded_in_history() {
    let cluster = start_cluster(3).await;
    cluster.agent("n1").client().evict("n9", "bad disk").await.unwrap();
    let is_evicted = |records: &[v1::HistoryRecord]| match records {
        [v1::HistoryRecord { kind: Some(Kind::Eviction(eviction)), .. }] => {
            eviction.node_name == "n9" && eviction.reason == "bad disk"
        }
        _ => false,
    };
    for name in ["n1", "n2", "n3"] {
        wait_for_history(&cluster, name, &[HistoryKind::Eviction], is_evicted).await;
    }
}

#[tokio::test]
async fn q2_backup_is_restored_into_running_cluster() {
    let cluster = start_cluster(3).await;
    let probe = Probe::start(&cluster);
    let client = cluster.agent("n2").client();
    client.set_setting("voter_grace", "2m").await.unwrap();
    // A backup has the copy of the queried agent, and that copy may be a moment behind.
    wait_for_voter_grace(cluster.agent("n3").client(), "2m").await;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("q.backup");
    let file = path.to_str().unwrap();
    let output = cluster.cli(&["n3"]).run(&["backup", file]).await;
    assert_eq!(output.code, 0, "{output:?}");
    let again = cluster.cli(&["n3"]).run(&["backup", file]).await;
    again.assert_exit(2, "--force");

    client.set_setting("voter_grace", "5m").await.unwrap();
    wait_for_voter_grace(client, "5m").await;
    let before = cluster.quorum_all().await;
    let dry_run = cluster.cli(&["n1"]).run(&["restore", file, "--dry-run"]).await;
    assert!(dry_run.code == 0 && dry_run.stdout.contains("can be restored"), "{dry_run:?}");
    assert_eq!(client.settings().await.unwrap().settings[0].value, "5m");
    let output = cluster.cli(&["n1"]).run(&["restore", file, "--yes"]).await;
    assert_eq!(output.code, 0, "{output:?}");
    wait_for_voter_grace(client, "2m").await;
    let after = wait_for_epoch_jump(&cluster, before).await;
    println!("epoch {before} -> {after}; {}", probe.check());
    // Two settings and a restore.
    wait_for_history(&cluster, "n1", &[HistoryKind::Restore, HistoryKind::Setting], |all| all.len() == 3).await;
}

#[tokio::test]
async fn invalid_or_foreign_backup_changes_nothing() {
    let cluster = start_cluster(1).await;
    let client = cluster.agent("n1").client();
    client.set_setting("voter_grace", "2m").await.unwrap();
    let good = client.backup().await.unwrap();
    let mut flipped = good.clone();
    let middle = flipped.len() / 2;
    flipped[middle] ^= 1;
    // The history gets its entry about the backup a moment later.
    wait_for_history(&cluster, "n1", &[HistoryKind::Action], |actions| !actions.is_empty()).await;
    let revision = client.settings().await.unwrap().header.unwrap().revision;
    let other = start_cluster(1).await;
    let foreign = other.agent("n1").client().backup().await.unwrap();
    for (bytes, expected) in [
        (vec![], "damaged"),
        (b"hello".to_vec(), "not a backup"),
        (good[..good.len() - 1].to_vec(), "damaged"),
        (flipped, "damaged"),
        (foreign, "belongs to cluster"),
    ] {
        let refusal = client.restore(&bytes, None, false).await.unwrap_err();
        assert_eq!(refusal.reason(), Some(&Reason::BadBackup), "{refusal}");
        assert!(refusal.to_string().contains(expected), "{refusal}");
    }
    assert_eq!(client.settings().await.unwrap().header.unwrap().revision, revision, "something was changed");
    let huge = client.restore(&vec![0; 17 * 1024 * 1024], None, false).await.unwrap_err();
    assert_eq!(huge.reason(), Some(&Reason::BadBackup), "{huge}");
    cluster.cli(&["n1"]).run(&["restore", "/nonexistent", "--yes"]).await.assert_exit(2, "/nonexistent");
}

#[tokio::test]
async fn q2_new_cluster_restores_backup_of_lost_cluster() {
    let mut cluster = start_cluster(3).await;
    let client = cluster.agent("n1").client().clone();
    client.set_setting("voter_grace", "2m").await.unwrap();
    let backup = client.backup().await.unwrap();
    let lost = cluster.quorum("n1").await;
    let cursor = cluster_cursor(&cluster, "n1").await;
    cluster.restart_all(false).await;
    let refusal = client.restore(&backup, None, false).await.unwrap_err();
    assert_eq!(refusal.reason(), Some(&Reason::BadBackup), "{refusal}");
    assert!(refusal.to_string().contains(&lost.cluster_uid), "{refusal}");
    client.restore(&backup, Some(&lost.cluster_uid), false).await.unwrap();
    let epoch = wait_for_epoch_jump(&cluster, lost.epoch).await;
    wait_for_voter_grace(&client, "2m").await;
    let has_later_grant = |grants: &[v1::HistoryRecord]| grants.iter().skip(1).any(|grant| grant.epoch == epoch);
    wait_for_history(&cluster, "n1", &[HistoryKind::Grant], has_later_grant).await;
    // A cursor of the lost cluster is no position in the history of the new cluster, even if view ids match.
    assert_eq!(resume_reason(&cluster, "n1", cursor).await, SnapshotReason::HistoryDropped);
}

async fn cluster_cursor(cluster: &Cluster, at: &str) -> String {
    let listed = cluster.agent(at).client().list_events(v1::ListEventsRequest::default()).await.unwrap();
    listed.events.last().unwrap().cursor.clone()
}

/// Resumes a stream with this cursor, and returns the reason of its first snapshot.
async fn resume_reason(cluster: &Cluster, at: &str, cursor: String) -> SnapshotReason {
    let options = EventWatchOptions::new().cursor(cursor);
    let mut events = Box::pin(cluster.agent(at).client().watch_events(options).unwrap());
    loop {
        let message = events.next().await.unwrap().unwrap();
        if let Some(v1::watch_events_response::Message::Snapshot(snapshot)) = message.message {
            return snapshot.reason();
        }
    }
}

#[tokio::test]
async fn forced_cluster_from_minority_excludes_old_majority() {
    let mut cluster = start_cluster(5).await;
    let before = cluster.quorum("n4").await;
    let uid = before.cluster_uid.clone();
    let cursor = cluster_cursor(&cluster, "n4").await;
    let cli = cluster.cli(&["n4"]);
    let refusal = cli.run(&["force-new-cluster", "--cluster-uid", &uid]).await;
    assert!(refusal.code == 5 && refusal.stderr.contains("CLUSTER_STATE"), "with quorum: {refusal:?}");

    cluster.kill(&["n1", "n2", "n3"]);
    cluster.wait_for_minority("n4").await;
    cluster.agree(&["n4", "n5"]).await;
    // The last leader may have sent an entry to only one of them.
    let is_behind = cli.run(&["force-new-cluster"]).await.stderr.contains("n5 has later changes");
    let node = if is_behind { "n5" } else { "n4" };
    let cli = cluster.cli(&[node]);
    let wrong = cli.run(&["force-new-cluster", "--cluster-uid", "0b2a"]).await;
    wrong.assert_exit(2, &uid);
    let output = cli.run(&["force-new-cluster"]).await;
    assert!(output.code == 0 && output.stdout.contains("Nothing was done"), "{output:?}");
    assert!(output.stdout.contains("n1, n2, n3") && output.stdout.contains(&uid), "{output:?}");
    let forced = cli.run(&["force-new-cluster", "--cluster-uid", &uid, "-o", "json"]).await;
    assert_eq!(forced.code, 0, "{forced:?}");
    let forced: serde_json::Value = serde_json::from_str(&forced.stdout).unwrap();
    assert_eq!((&forced["forced"], &forced["quorum"]["granted"]), (&true.into(), &true.into()), "{forced}");
    let epoch = cluster.quorum_of(&["n4", "n5"]).await;
    assert!(epoch > before.epoch + 999_999_999, "Q2: {epoch} after {}", before.epoch);
    let new = cluster.quorum("n5").await.cluster_uid;
    assert!(new != uid && new == forced["cluster_uid"], "{new}");
    assert_eq!(resume_reason(&cluster, "n5", cursor).await, SnapshotReason::HistoryDropped);

    // The old majority comes back, and stops (D4).
    cluster.restart(&["n1", "n2", "n3"]);
    for name in ["n1", "n2", "n3"] {
        assert_eq!(cluster.agent_mut(name).exit().await.code(), Some(2));
    }
    cluster.agree(&["n4", "n5"]).await;

    // With empty data folders the old nodes are admitted, and their abandoned voter identities no longer count.
    for name in ["n1", "n2", "n3"] {
        fs::remove_dir_all(&cluster.agent(name).spec().data).unwrap();
        cluster.agent_mut(name).restart();
    }
    let final_epoch = cluster.quorum_all().await;
    assert!(final_epoch > epoch);
    assert_eq!(cluster.quorum("n1").await.cluster_uid, new);
    wait_for_history(&cluster, "n5", &[HistoryKind::Forced], |records| {
        matches!(records, [v1::HistoryRecord { kind: Some(Kind::Forced(forced)), .. }] if forced.node_name == node)
    })
    .await;
}

#[tokio::test]
async fn only_voter_can_force_new_cluster() {
    let mut cluster = start_cluster(4).await;
    let voters = cluster.wait_for_voters("n1", 3).await;
    let non_voter = cluster.agents().iter().map(|agent| agent.name().to_owned()).find(|name| !voters.contains(name));
    let non_voter = non_voter.unwrap();
    let uid = cluster.quorum(&non_voter).await.cluster_uid;
    let leader = cluster.quorum(&non_voter).await.holder;
    let survivor = voters.iter().find(|name| **name != leader).unwrap();
    for name in voters.iter().filter(|name| *name != survivor) {
        cluster.agent_mut(name).sigkill();
    }
    cluster.wait_for_minority(survivor).await;
    cluster.agree(&[&non_voter, survivor]).await;
    let client = cluster.agent(&non_voter).client();
    let refusal = client.force_new_cluster(&uid, false).await.unwrap_err();
    assert_eq!(refusal.reason(), Some(&Reason::ClusterState), "{refusal}");
    assert!(refusal.to_string().contains("does not vote"), "{refusal}");
    // Without a leader, only a voter can answer from the database.
    let unknown = client.settings().await.unwrap_err();
    assert_eq!(unknown.reason(), Some(&Reason::QuorumLost), "{unknown}");
    cluster.agent(survivor).client().settings().await.unwrap();
    let lost = cluster.agent(survivor).client().set_setting("voter_grace", "2m").await.unwrap_err();
    assert_eq!(lost.reason(), Some(&Reason::QuorumLost), "nobody leads, so surely nothing was changed: {lost}");
}

#[tokio::test]
async fn non_voter_of_two_nodes_can_force_new_cluster() {
    let mut cluster = start_cluster(2).await;
    let voter = cluster.wait_for_voters("n1", 1).await.remove(0);
    let other = cluster.others(&voter)[0].to_owned();
    wait_for("a copy of the database", MAX_WAIT, async || {
        let response = cluster.agent(&other).client().voters().await.map_err(|error| error.to_string())?;
        if response.copy_names == [other.clone()] { Ok(()) } else { Err(format!("{response:?}")) }
    })
    .await;
    let before = cluster.agent(&voter).client();
    before.put_value("kept", "1").await.unwrap();
    // The copy may lack the latest writes.
    for number in 0..20 {
        before.put_value("later", number.to_string()).await.unwrap();
    }
    let uid = cluster.quorum(&other).await.cluster_uid;
    cluster.agent_mut(&voter).sigkill();
    cluster.wait_for_minority(&other).await;
    let survivor = cluster.agent(&other).client();
    let stale = BackupOptions::new().allow_stale(true);
    let backup = wait_for("a backup of the last copy", MAX_WAIT, async || survivor.backup_with(stale).await).await;
    assert!(
        quorate_backup::verify(backup.as_slice()).is_ok_and(|summary| summary.stale && summary.value_count > Some(0))
    );
    survivor.force_new_cluster(&uid, false).await.unwrap();
    cluster.quorum_of(&[&other]).await;
    assert_eq!(survivor.value("kept").await.unwrap().unwrap().value, b"1");
}
