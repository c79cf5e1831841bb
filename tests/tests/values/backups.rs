//! Tests that backups are complete and current, and that numbers never go back (D3, D4).

use quorate::{BackupOptions, Client, ClientOptions, Reason, v1};
use quorate_tests::{Plan, services::LONG_TIMEOUTS, wait_until};

use crate::values::support::*;

#[tokio::test]
async fn d3_truncated_backup_is_refused_and_empty_backup_clears_values() {
    let cluster = plan(1).start_with_quorum().await;
    let client = client(&cluster);
    let empty = client.backup().await.unwrap();
    put_all(&client, ["a", "b"], &vec![1; MIB / 2]).await;
    let complete = client.backup().await.unwrap();
    put_all(&client, ["c"], b"1").await;
    for end in [complete.windows(7).position(|bytes| bytes == b"QRTVALS").unwrap(), complete.len() - 8] {
        assert_eq!(client.restore(&complete[..end], None, false).await.unwrap_err().reason(), Some(&Reason::BadBackup));
        assert_eq!(read_all(&client).await.len(), 3);
    }
    for (backup, count) in [(empty, 0), (complete, 2)] {
        client.restore(&backup, None, false).await.unwrap();
        assert_eq!(read_all(&client).await.len(), count);
    }
}

#[tokio::test]
async fn d4_revisions_rise_when_one_backup_is_restored_into_two_new_clusters() {
    let mut cluster = plan(1).start_with_quorum().await;
    let (client, uid) = (client(&cluster), cluster.quorum("n1").await.cluster_uid);
    put_all(&client, ["stock"], b"100").await;
    let backup = client.backup().await.unwrap();
    for _ in 0..2 {
        put_all(&client, ["stock"], b"99").await;
        let lost = put_all(&client, ["stock"], b"98").await;
        wipe_and_restart_all(&mut cluster).await;
        client.restore(&backup, Some(&uid), false).await.unwrap();
        assert!(put_all(&client, ["stock"], b"5").await > lost);
    }
}

#[tokio::test]
async fn d4_revision_from_before_a_restore_matches_no_other_content() {
    let mut cluster = plan(1).start_with_quorum().await;
    let (client, uid) = (client(&cluster), cluster.quorum("n1").await.cluster_uid);
    let revision = put_all(&client, ["changed", "deleted", "other"], b"precious").await;
    let backup = client.backup().await.unwrap();
    wipe_and_restart_all(&mut cluster).await;
    assert_eq!(put_all(&client, ["changed", "deleted"], b"default").await, revision);
    client.delete_value("deleted").await.unwrap();
    client.restore(&backup, Some(&uid), false).await.unwrap();
    let values = client.values("").await.unwrap().values;
    assert!(values.iter().all(|value| value.value == b"precious"));
    let has_old_revision: Vec<_> = values.iter().map(|value| value.modified_revision == revision).collect();
    assert_eq!(has_old_revision, [false, false, true]);
}

#[tokio::test]
async fn d3_d4_isolated_voter_marks_backup_stale_and_force_skips_revisions() {
    let mut cluster = plan(3).start_with_quorum().await;
    let uid = cluster.quorum("n3").await.cluster_uid;
    put_all(&client(&cluster), ["a"], b"1").await;
    let early = cluster.agent("n3").client().backup().await.unwrap();
    cluster.agent_mut("n3").sigkill();
    cluster.quorum_all().await;
    let lost = put_all(&client(&cluster), ["a"], b"2").await;
    cluster.kill(&["n1", "n2"]);
    cluster.agent_mut("n3").restart();
    cluster.wait_for_minority("n3").await;

    let mut admin = v1::admin_service_client::AdminServiceClient::new(cluster.agent("n3").channel());
    for both in [false, true] {
        assert_reason(admin.backup(v1::BackupRequest { allow_stale: both, require_quorum: both }).await, "STALE");
    }
    let survivor = cluster.agent("n3").client();
    let stale = survivor.backup_with(BackupOptions::new().allow_stale(true)).await.unwrap();
    assert_eq!([&early, &stale].map(|file| quorate_backup::verify(file.as_slice()).unwrap().stale), [false, true]);
    let file = cluster.agent("n3").spec().data.join("nightly");
    std::fs::write(&file, &early).unwrap();
    cluster.cli(&["n3"]).run(&["backup", "--force", file.to_str().unwrap()]).await.assert_exit(3, "--allow-stale");
    let refused = cluster.cli(&["n3"]).run(&["backup", "--force", "--allow-stale", file.to_str().unwrap()]).await;
    assert!(refused.code == 2 && std::fs::read(&file).unwrap() == early, "{refused:?}");

    wait_until("a forced cluster", async || survivor.force_new_cluster(&uid, false).await.is_ok()).await;
    cluster.quorum_all().await;
    let forced = put_all(survivor, ["a"], b"3").await;
    survivor.restore(&early, Some(&uid), false).await.unwrap();
    assert_eq!(read_all(survivor).await["a"], b"1");
    assert!(lost < forced && forced < put_all(survivor, ["a"], b"4").await);

    // A lost voter that has met the new cluster stays down, even when that cluster is gone, until an operator asks for
    // its data.
    cluster.agent_mut("n1").restart();
    assert_eq!(cluster.agent_mut("n1").exit().await.code(), Some(2));
    cluster.agent_mut("n3").sigkill();
    cluster.agent_mut("n1").restart();
    assert_eq!(cluster.agent_mut("n1").exit().await.code(), Some(2));
    std::fs::remove_file(cluster.agent("n1").spec().data.join("superseded")).unwrap();
    cluster.restart(&["n1", "n2"]);
    assert_eq!(read_all(&client(&cluster)).await["a"], b"2");
}

#[tokio::test]
#[ignore = "slow"]
async fn forced_minority_does_not_stop_agents_that_are_older_than_a_minute() {
    let cluster = plan(3).start_with_quorum().await;
    let uid = cluster.quorum("n3").await.cluster_uid;
    put_all(&client(&cluster), ["a"], b"1").await;
    // This sleep ages the agents, which is what the test is about.
    tokio::time::sleep(std::time::Duration::from_secs(60)).await;
    let majority = ["n1", "n2"].map(|name| cluster.agent(name));
    majority.iter().for_each(|agent| agent.sigstop());
    cluster.agree(&["n3"]).await;
    wait_until("a forced cluster", async || cluster.agent("n3").client().force_new_cluster(&uid, false).await.is_ok())
        .await;
    majority.iter().for_each(|agent| agent.sigcont());
    for agent in majority {
        agent.wait_for_log(&["has replaced"]).await;
        assert_eq!(read_all(agent.client()).await["a"], b"1");
        assert!(!agent.spec().data.join("superseded").exists());
    }
}

#[tokio::test]
async fn backup_and_forced_cluster_keep_the_changes_of_every_remaining_voter() {
    let mut cluster = plan(5).start_with_quorum().await;
    let uid = cluster.quorum("n4").await.cluster_uid;
    wait_until("five voters", async || cluster.voters("n4").await.len() == 5).await;
    cluster.agent_mut("n4").sigkill();
    cluster.quorum_all().await;
    // A voter catches up before it makes a backup, and stores the commit of one change with the next.
    for path in ["early", "a"] {
        put_all(&client(&cluster), [path], b"1").await;
        cluster.agent("n5").client().backup().await.unwrap();
    }
    // After its restart, n5 is no leader that could update n4.
    cluster.kill(&["n1", "n2", "n3", "n5"]);
    cluster.restart(&["n4", "n5"]);
    let force = async |name, dry_run| cluster.agent(name).client().force_new_cluster(&uid, dry_run).await;
    for dry_run in [true, false] {
        let is_refused =
            async || force("n4", dry_run).await.is_err_and(|error| error.to_string().contains("n5 has later changes"));
        wait_until("a refusal", is_refused).await;
    }
    for names in [["n4", "n5"], ["n5", "n4"]] {
        let both = Client::new(ClientOptions::new(names.map(|name| cluster.agent(name).api()))).unwrap();
        let backup = both.backup_with(BackupOptions::new().allow_stale(true)).await.unwrap();
        assert!(quorate_backup::verify(backup.as_slice()).unwrap().value_count > Some(0), "{names:?}");
    }
    wait_until("a forced cluster", async || force("n5", false).await.is_ok()).await;
    cluster.quorum_all().await;
    assert_eq!(read_all(cluster.agent("n4").client()).await["a"], b"1");
}

#[tokio::test]
async fn backup_and_values_are_current_while_sessions_wait_for_voter() {
    let mut cluster = plan(3).flags(&["--voter-grace=1h"]).start_with_quorum().await;
    cluster.kill(&["n1", "n2"]);
    cluster.agent_mut("n2").restart();
    let client = cluster.agent("n3").client();
    let is_current = |file: Vec<u8>| !quorate_backup::verify(file.as_slice()).unwrap().stale;
    cluster.quorum_all().await;
    wait_until("a current backup", async || client.backup().await.is_ok_and(is_current)).await;
    let list = async || {
        stub(&cluster, "n2").list_values(v1::ListValuesRequest { require_quorum: true, ..<_>::default() }).await
    };
    wait_until("current values", async || {
        list().await.is_ok_and(|response| !response.into_inner().header.unwrap().stale)
    })
    .await;
}

#[tokio::test]
async fn q1_two_forces_at_once_give_one_cluster() {
    let mut cluster = plan(5).start_with_quorum().await;
    let old = cluster.quorum("n4").await.cluster_uid;
    wait_until("five voters", async || cluster.voters("n4").await.len() == 5).await;
    cluster.kill(&["n1", "n2", "n3"]);
    cluster.agree(&["n4", "n5"]).await;
    wait_until("one new cluster", async || {
        let forces = ["n4", "n5"].map(|name| cluster.agent(name).client().force_new_cluster(&old, false));
        futures_util::future::join_all(forces).await;
        let new = cluster.quorum("n4").await.cluster_uid;
        new != old && new == cluster.quorum("n5").await.cluster_uid
    })
    .await;
    cluster.quorum_all().await;
}

#[tokio::test]
async fn backup_skips_non_voter_endpoint() {
    let mut plan = Plan::new(2).flags(&["--bootstrap-expect=1"]).flags(&LONG_TIMEOUTS);
    plan.specs()[1].flags.push("--vote=never".into());
    let cluster = plan.start_with_quorum().await;
    put_all(&client(&cluster), ["a"], b"1").await;
    let both = Client::new(ClientOptions::new(["n2", "n1"].map(|name| cluster.agent(name).api()))).unwrap();
    assert_eq!(quorate_backup::verify(both.backup().await.unwrap().as_slice()).unwrap().value_count, Some(1));
}

#[tokio::test]
async fn failed_job_stays_due_when_a_restore_renumbers_its_claim() {
    let mut cluster = plan(1).start_with_quorum().await;
    let (client, uid) = (client(&cluster), cluster.quorum("n1").await.cluster_uid);
    let job = ["once", "job", "--every=100years", "--retry", "--", "sh", "-c", "exit 7"];
    assert_eq!(cluster.cli(&["n1"]).run(&job).await.code, 7);
    let backup = client.backup().await.unwrap();
    wipe_and_restart_all(&mut cluster).await;
    put_all(&client, ["once/job"], b"other").await;
    client.restore(&backup, Some(&uid), false).await.unwrap();
    assert_eq!(cluster.cli(&["n1"]).run(&job).await.code, 7);
}

#[tokio::test]
async fn delayed_forced_cluster_takes_no_data_from_returned_voters() {
    let mut plan = plan(3);
    let disk = quorate_tests::BrokenDisk::attach(&mut plan.specs()[2]);
    let mut cluster = plan.start_with_quorum().await;
    let uid = cluster.quorum("n3").await.cluster_uid;
    cluster.kill(&["n1", "n2"]);
    cluster.wait_for_minority("n3").await;
    wait_until("a dry run", async || cluster.agent("n3").client().force_new_cluster("", true).await.is_ok()).await;
    disk.fail_syncs();
    let mut quorum = v1::quorum_service_client::QuorumServiceClient::new(cluster.agent("n3").channel());
    let forced =
        quorum.force_new_cluster(v1::ForceNewClusterRequest { cluster_uid: uid.clone(), dry_run: false }).await;
    // A write of the log may find the disk broken first. The call is then refused.
    let is_pending = !forced.as_ref().is_err_and(|error| error.code() == tonic::Code::FailedPrecondition);
    cluster.restart(&["n1", "n2"]);
    let returned = cluster.agent("n1").client();
    wait_until("a write", async || returned.put_value("later", "1").await.is_ok()).await;
    disk.repair();
    wait_until("the late cluster", async || !is_pending || cluster.quorum("n3").await.cluster_uid != uid).await;
    cluster.agent_mut("n3").sigkill();
    for name in ["n1", "n2"] {
        cluster.agent_mut(name).sigkill();
        let _ = std::fs::remove_file(cluster.agent(name).spec().data.join("superseded"));
        cluster.agent_mut(name).restart();
    }
    assert_eq!(read_all(&client(&cluster)).await["later"], b"1");
    assert!(forced.unwrap_err().message().contains("disk"));
}

#[tokio::test]
async fn d4_epoch_stays_near_clock_after_restores_and_force() {
    let mut cluster = plan(3).start_with_quorum().await;
    let (client, uid) = (cluster.agent("n1").client().clone(), cluster.quorum("n1").await.cluster_uid);
    let backup = client.backup().await.unwrap();
    client.restore(&backup, None, false).await.unwrap();
    cluster.kill(&["n2", "n3"]);
    wait_until("a forced cluster", async || client.force_new_cluster(&uid, false).await.is_ok()).await;
    cluster.quorum_of(&["n1"]).await;
    client.restore(&backup, Some(&uid), false).await.unwrap();
    let epoch = client.restore(&client.backup().await.unwrap(), None, true).await.unwrap().epoch;
    assert!(epoch < std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() + 10, "a later restore would repeat {epoch}");
}

#[tokio::test]
async fn status_is_clean_only_when_a_forced_cluster_has_copied_its_data() {
    let mut cluster = plan(3).start_with_quorum().await;
    let uid = cluster.quorum("n3").await.cluster_uid;
    cluster.kill(&["n1", "n2"]);
    let survivor = cluster.agent("n3").client().clone();
    wait_until("a forced cluster", async || survivor.force_new_cluster(&uid, false).await.is_ok()).await;
    put_all(&survivor, ["a"], b"1").await;
    let seed = survivor.agent().await.unwrap().agent.unwrap().peer_advertise_addresses[0].address.clone();
    for name in ["n1", "n2"] {
        std::fs::remove_dir_all(&cluster.agent(name).spec().data).unwrap();
        cluster.agent_mut(name).add_seed(&seed);
        cluster.agent_mut(name).restart();
    }
    cluster.quorum_all().await;
    let cli = cluster.cli(&["n1", "n2", "n3"]);
    cli.wait_until_healthy().await;
    cluster.agent_mut("n3").sigkill();
    cluster.quorum_all().await;
    assert_eq!(read_all(&client(&cluster)).await["a"], b"1");
}

#[tokio::test]
async fn c2_retry_after_a_restore_into_a_new_cluster_changes_nothing() {
    let mut cluster = plan(1).start_with_quorum().await;
    let (client, uid) = (client(&cluster), cluster.quorum("n1").await.cluster_uid);
    let first = v1::PutValueRequest { request_id: "first".to_owned(), ..put("a", "old") };
    stub(&cluster, "n1").put_value(first.clone()).await.unwrap();
    put_all(&client, ["a"], b"new").await;
    let backup = client.backup().await.unwrap();
    wipe_and_restart_all(&mut cluster).await;
    client.restore(&backup, Some(&uid), false).await.unwrap();
    let retry = v1::PutValueRequest { request_age: seconds(50), ..first };
    assert_reason(stub(&cluster, "n1").put_value(retry).await, "REQUEST_FORGOTTEN");
}

#[tokio::test]
async fn d3_restore_that_would_change_the_voters_is_refused() {
    let (cluster, folder) = (plan(1).start_with_quorum().await, tempfile::tempdir().unwrap());
    let (cli, file) = (cluster.cli(&["n1"]), folder.path().join("backup").display().to_string());
    cli.stdout(&["backup", &file]).await;
    let restore = async || cli.run(&["restore", &file, "--dry-run"]).await;
    assert_eq!(restore().await.code, 0);
    cli.stdout(&["voters", "pin", "n1"]).await;
    wait_until("a refusal", async || restore().await.code == 5).await;
    restore().await.assert_exit(5, "--allow-voter-change");
}
