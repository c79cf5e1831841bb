//! Tests that the use of disk and memory follows the amount of data (D5).

use std::{fs, os::unix::fs::MetadataExt};

use quorate::v1;
use quorate_tests::{Agent, MAX_WAIT, wait_for, wait_until};

use crate::values::support::*;

fn disk_mib(agent: &Agent) -> u64 {
    let files = fs::read_dir(&agent.spec().data).unwrap().filter_map(|file| file.ok()?.metadata().ok());
    files.map(|file| file.blocks()).sum::<u64>() / 2048
}

/// Returns the memory that the kernel cannot take back.
fn memory_mib(agent: &Agent) -> u64 {
    agent.memory("RssAnon") >> 20
}

fn delete_prefix(prefix: &str) -> v1::DeleteValuesRequest {
    v1::DeleteValuesRequest { prefix: prefix.into(), ..<_>::default() }
}

#[tokio::test]
async fn d5_values_fit_their_bounds_and_their_space_returns() {
    // The settings that a memory limit of 64 MiB gives.
    let mut plan = plan(1).flags(&["--cache-mib=4"]);
    plan.specs()[0].launcher = vec!["env".into(), "MIMALLOC_PURGE_DELAY=0".into()];
    let cluster = plan.start_with_quorum().await;
    let (client, agent) = (client(&cluster), cluster.agent("n1"));
    for number in 0..200 {
        put_all(&client, [format!("big/{number}")], &vec![7; MIB / 2]).await;
        assert!(memory_mib(agent) < 64, "{} MiB of memory after {number} values", memory_mib(agent));
    }
    assert!(disk_mib(agent) <= 2 * 100 + 64, "{} MiB", disk_mib(agent));
    let mut stub = stub(&cluster, "n1");
    stub.delete_values(delete_prefix("big/")).await.unwrap();
    wait_for("the space to return", MAX_WAIT, async || {
        Some(disk_mib(agent)).filter(|mib| *mib > 64).map_or(Ok(()), Err)
    })
    .await;
    let read = v1::GetValueRequest { path: "big/1".into(), revision: 200, ..<_>::default() };
    assert_reason(stub.get_value(read).await, "REVISION_COMPACTED");
}

#[tokio::test]
#[ignore = "slow"]
async fn d5_space_of_a_restore_returns_after_its_agent_has_died() {
    use futures_util::{StreamExt, stream};
    let mut cluster = plan(1).start_with_quorum().await;
    put_each(&client(&cluster), 0..70, &vec![7; MIB]).await;
    let (backup, uid) = (client(&cluster).backup().await.unwrap(), cluster.quorum("n1").await.cluster_uid);
    wipe_and_restart_all(&mut cluster).await;
    let (client, pieces) = (client(&cluster), backup.chunks(MIB / 16).map(<[u8]>::to_vec).collect::<Vec<_>>());
    let mut restore =
        Box::pin(client.restore_from(|| stream::iter(pieces.clone()).chain(stream::pending()), Some(&uid), false));
    let file = cluster.agent("n1").spec().data.join("values.redb");
    let mib = || fs::metadata(&file).unwrap().blocks() / 2048;
    tokio::select! {
        result = &mut restore => panic!("{result:?}"),
        () = wait_until("staged values", async || mib() > 60) => {}
    }
    restart_all(&mut cluster).await;
    let limit = MAX_WAIT + std::time::Duration::from_secs(90);
    wait_for("the space", limit, async || if mib() < 20 { Ok(()) } else { Err(mib()) }).await;
}

mod as_root {
    use futures_util::future::join_all;
    use quorate::{Attempt, Safety, SessionOptions};
    use quorate_proto::etcd::etcdserverpb::{DeleteRangeRequest, RangeRequest};
    use quorate_tests::{
        Cluster, SmallDisk,
        etcd::{Etcd, under, with_listeners},
        memory::show_memory_limit,
    };

    use super::*;

    /// Starts `size` voters, the last of them on a small disk. Bound in this order, the disk outlives the cluster.
    async fn start_with_disk(size: usize, capacity: &str) -> (SmallDisk, Cluster) {
        let mut plan = plan(size);
        let disk = SmallDisk::attach(&mut plan.specs()[size - 1], capacity);
        (disk, plan.start_with_quorum().await)
    }

    #[tokio::test]
    async fn d5_keys_of_etcd_can_be_deleted_on_a_full_disk_and_free_their_space() {
        let mut plan = with_listeners(plan(1));
        let _disk = SmallDisk::attach(&mut plan.specs()[0], "140m");
        let cluster = plan.start_with_quorum().await;
        let (etcd, value) = (Etcd::at(cluster.agent("n1")), vec![7; MIB]);
        for number in 0.. {
            if let Err(refusal) = etcd.put(&format!("/{number}"), &value, 0).await {
                assert_eq!(refusal.message(), "etcdserver: mvcc: database space exceeded");
                break;
            }
        }
        assert!(etcd.range(RangeRequest { key: "/1".into(), ..<_>::default() }).await.unwrap().kvs[0].value == value);
        let RangeRequest { key, range_end, .. } = under("/");
        let deleted = etcd.kv().delete_range(DeleteRangeRequest { key, range_end, prev_kv: false }).await.unwrap();
        assert!(deleted.get_ref().deleted >= 38, "{deleted:?}");
        for number in 0..30 {
            wait_for("a write", MAX_WAIT, async || etcd.put(&format!("/{number}"), &value, 0).await).await;
        }
    }

    #[tokio::test]
    async fn d5_copy_of_etcd_that_has_filled_the_disk_can_be_replaced() {
        let mut plan = with_listeners(plan(1));
        let _disk = SmallDisk::attach(&mut plan.specs()[0], "140m");
        let (cluster, old) = tokio::join!(plan.start_with_quorum(), with_listeners(self::plan(1)).start_with_quorum());
        let source = Etcd::at(old.agent("n1"));
        for number in 0..10 {
            source.put(&format!("/{number}"), &vec![7; MIB], 0).await.unwrap();
        }
        let import = async |expected_revision: u64| {
            let key = v1::EtcdKey {
                key: format!("/{expected_revision}").into(),
                value: vec![7; MIB],
                created_revision: 2,
                modified_revision: 2,
                version: 1,
                lease_id: 0,
            };
            let batch = v1::ImportEtcdKeysRequest {
                expected_revision,
                replace: true,
                source_revision: 2,
                keys: vec![key],
                more: true,
                ..<_>::default()
            };
            let call = |attempt: Attempt| {
                let request = attempt.request(batch.clone());
                async move { attempt.etcd().import_etcd_keys(request).await }
            };
            client(&cluster).call(Safety::AtMostOnce, call).await.map(|response| response.header.unwrap().revision)
        };
        let mut revision = 0;
        let refusal = loop {
            match import(revision).await {
                Ok(next) => revision = next,
                Err(refusal) => break refusal,
            }
        };
        assert!(refusal.to_string().contains("space"), "{refusal}");
        cluster
            .cli(&["n1"])
            .run(&["value", "copy-etcd", "--replace", "--yes", "--from", &source.address])
            .await
            .assert_exit(0, "");
        let etcd = Etcd::at(cluster.agent("n1"));
        wait_for("a write", MAX_WAIT, async || etcd.put("/a", &vec![7; MIB], 0).await).await;
    }

    #[tokio::test]
    async fn d5_full_disk_allows_reads_and_deletions_and_then_writes_again() {
        let (disk, cluster) = start_with_disk(1, "140m").await;
        let (client, value) = (client(&cluster), vec![7; MIB]);
        let is_first = async || client.first_in_period("job", std::time::Duration::from_secs(86_400 * 364), "").await;
        assert!(is_first().await.unwrap());
        for number in 0.. {
            if let Err(refusal) = client.put_value(&format!("big/{number}"), value.clone()).await {
                assert!(refusal.to_string().contains("free disk space"), "{refusal}");
                assert!(number >= 38, "{refusal} after {number} values");
                break;
            }
        }
        cluster.agent("n1").wait_for_log(&["nearly full"]).await;
        assert!(!is_first().await.unwrap(), "a condition that fails needs no space");
        // That failure is final (C2).
        let absent = Some(v1::value_condition::Condition::ModifiedRevision(0));
        let conditions = vec![v1::ValueCondition { path: "job".into(), condition: absent }];
        let create = v1::PutValueRequest { conditions, request_id: "create".into(), ..put("job", "") };
        assert_reason(stub(&cluster, "n1").put_value(create.clone()).await, "VALUE_CHANGED");
        stub(&cluster, "n1").delete_values(delete_prefix("job")).await.unwrap();
        assert_reason(stub(&cluster, "n1").put_value(create).await, "VALUE_CHANGED");
        // Another program takes the rest.
        disk.fill();
        assert_eq!(wait_for("a read", MAX_WAIT, async || client.value("big/1").await).await.unwrap().value, value);
        wait_for("a deletion", MAX_WAIT, async || stub(&cluster, "n1").delete_values(delete_prefix("big/")).await)
            .await;
        wait_for("a write", MAX_WAIT, async || client.put_value("small", "1").await).await;
    }

    #[tokio::test]
    async fn d5_disk_that_fills_while_no_value_changes_is_reported() {
        let (disk, cluster) = start_with_disk(1, "100m").await;
        disk.fill();
        cluster.agent("n1").wait_for_log(&["nearly full"]).await;
    }

    #[tokio::test]
    async fn d2_start_on_full_disk_waits_and_moves_no_file_aside() {
        let (disk, mut cluster) = start_with_disk(1, "100m").await;
        put_each(&client(&cluster), ["a", "b", "c"], &vec![7; MIB]).await;
        cluster.agent_mut("n1").terminate().await;
        // The log has all values. The disk has room to open the files, but not to apply the log.
        for name in ["values.redb", "reserve"] {
            fs::remove_file(disk.folder().join(name)).unwrap();
        }
        fs::write(disk.folder().join("room"), vec![1; MIB]).unwrap();
        disk.fill();
        fs::remove_file(disk.folder().join("room")).unwrap();
        cluster.agent_mut("n1").spec_mut().flags.push("--cache-mib=1".into());
        cluster.agent_mut("n1").restart();
        cluster.agent("n1").wait_for_log(&["cannot apply", "starts as soon as it can"]).await;
        disk.free();
        assert_eq!(read_all(&client(&cluster)).await.len(), 3);
    }

    #[tokio::test]
    async fn d5_restore_stops_before_it_fills_the_disk_of_any_voter() {
        let (_disk, cluster) = start_with_disk(3, "135m").await;
        let client = client(&cluster);
        put_each(&client, 0..100, &vec![7; 400_000]).await;
        let backup = client.backup().await.unwrap();
        for (client, dry_run) in [(cluster.agent("n3").client(), true), (&client, false)] {
            let refusal = client.restore(&backup, None, dry_run).await.unwrap_err();
            assert!(refusal.to_string().contains("free disk space"), "{refusal}");
        }
        cluster.cli(&["n3"]).wait_until_healthy().await;
    }

    #[tokio::test]
    async fn d2_voter_without_room_for_its_copy_is_reported() {
        let (_disk, mut cluster) = start_with_disk(3, "50m").await;
        cluster.agent_mut("n3").sigkill();
        cluster.quorum_all().await;
        put_each(&client(&cluster), 0..50, &vec![7; MIB]).await;
        cluster.agent_mut("n3").restart();
        for text in ["the copy from the leader failed", "lacks recent changes"] {
            let is_reported = async || cluster.cli(&["n3"]).run(&["status"]).await.stdout.contains(text);
            wait_until(text, is_reported).await;
        }
    }

    #[tokio::test]
    async fn d5_voter_does_not_fill_its_disk_with_the_changes_that_it_missed() {
        let (disk, mut cluster) = start_with_disk(3, "140m").await;
        cluster.agent_mut("n3").sigkill();
        cluster.quorum_all().await;
        // The log keeps these, so the voter gets no snapshot.
        put_each(&client(&cluster), ["a", "b", "c"], &vec![7; MIB]).await;
        let room = disk.folder().join("room");
        fs::write(&room, vec![1; 12 * MIB]).unwrap();
        disk.fill();
        fs::remove_file(&room).unwrap();
        cluster.agent_mut("n3").restart();
        cluster.agent("n3").wait_for_log(&["no room for the missed changes"]).await;
        fs::write(&room, vec![1; 10 * MIB]).unwrap();
        disk.free();
        wait_for_copy(&cluster, "n3", 3).await;
    }

    #[tokio::test]
    async fn d5_log_stays_small_while_a_voter_is_away() {
        let mut cluster = plan(3).start_with_quorum().await;
        cluster.agent_mut("n3").sigkill();
        cluster.quorum_all().await;
        put_each(&client(&cluster), ["a"; 50], &vec![7; MIB]).await;
        let file = cluster.agent(&cluster.primary().await).spec().data.join("database.redb");
        let mib = || fs::metadata(&file).unwrap().blocks() / 2048;
        wait_for("a small log", MAX_WAIT, async || if mib() < 45 { Ok(()) } else { Err(mib()) }).await;
    }

    #[tokio::test]
    async fn d5_values_do_not_overrun_the_smallest_disk() {
        let (_disk, mut cluster) = start_with_disk(3, "130m").await;
        // After a restart, this voter does not lead.
        cluster.agent_mut("n3").sigkill();
        cluster.quorum_all().await;
        cluster.agent_mut("n3").restart();
        cluster.quorum_all().await;
        let client = client(&cluster);
        for number in 0.. {
            let path = format!("big/{number}");
            if let Err(refusal) = client.put_value(&path, vec![7; MIB / 4]).await {
                assert!(refusal.to_string().contains("free disk space"), "{refusal}");
                break;
            }
            let read = v1::GetValueRequest { path, consistency: v1::Consistency::Local.into(), ..<_>::default() };
            let has_value = async || {
                stub(&cluster, "n3")
                    .get_value(read.clone())
                    .await
                    .is_ok_and(|response| response.get_ref().value.is_some())
            };
            wait_until("the value at the small voter", has_value).await;
        }
        stub(&cluster, "n1").delete_values(delete_prefix("big/")).await.unwrap();
        wait_for("a write", MAX_WAIT, async || client.put_value("a", "1").await).await;
        cluster.cli(&["n3"]).wait_until_healthy().await;
    }

    #[tokio::test]
    async fn d5_last_voter_on_a_full_disk_forces_no_cluster() {
        let (disk, mut cluster) = start_with_disk(3, "100m").await;
        cluster.kill(&["n1", "n2"]);
        cluster.wait_for_minority("n3").await;
        let _ = fs::remove_file(disk.folder().join("reserve"));
        let dry_run = async || cluster.agent("n3").client().force_new_cluster("", true).await;
        disk.fill();
        wait_until("a refusal", async || dry_run().await.is_err_and(|error| error.to_string().contains("disk"))).await;
        disk.free();
        wait_for("a dry run", MAX_WAIT, dry_run).await;
    }

    #[tokio::test]
    async fn d5_leader_on_a_full_disk_hands_over_and_sessions_stay() {
        let mut plan = with_listeners(plan(3));
        let disks: Vec<_> =
            plan.specs().iter_mut().map(|spec| (spec.name.clone(), SmallDisk::attach(spec, "100m"))).collect();
        let cluster = plan.start_with_quorum().await;
        let session = client(&cluster).open_session(SessionOptions::new().ttl(MAX_WAIT * 5)).await.unwrap();
        session.bind("holder", "").await.unwrap();
        // The second round moves the lead back, in the same view.
        for _ in 0..2 {
            let leader = cluster.primary().await;
            let (disk, etcd) =
                (&disks.iter().find(|(name, _)| *name == leader).unwrap().1, Etcd::at(cluster.agent(&leader)));
            disk.fill();
            cluster.wait_for_new_primary(cluster.others(&leader)[0], &leader).await;
            wait_for("a key", MAX_WAIT, async || etcd.put("/a", b"", 0).await).await;
            wait_for("a value", MAX_WAIT, async || client(&cluster).put_value("a", "").await).await;
            disk.free();
            cluster.quorum_all().await;
        }
        session.bind("again", "").await.unwrap();
    }

    #[tokio::test]
    async fn d5_responses_and_slow_watchers_of_etcd_stay_within_the_memory_limit() {
        const LIMIT: u64 = 256 << 20;
        let mut plan = with_listeners(plan(1));
        show_memory_limit(&mut plan.specs()[0], LIMIT);
        let cluster = plan.start_with_quorum().await;
        let agent = cluster.agent("n1");
        for number in 0..12 {
            Etcd::at(agent).put(&format!("/{number}"), &vec![number; MIB], 0).await.unwrap();
        }
        let lists = (0..40).map(async |_| Etcd::at(agent).range(under("/")).await.unwrap().kvs.len());
        assert_eq!(join_all(lists).await, [12; 40]);

        // All watchers but the last read nothing. The agent ends their connections when others wait.
        let mut watches = Vec::new();
        let etcd = Etcd::at(agent);
        for _ in 0..50 {
            watches.push(etcd.watch("/", 0).await.unwrap().0);
        }
        let (mut reader, _) = Etcd::at(agent).watch("/", 0).await.unwrap();
        let RangeRequest { key, range_end, .. } = under("/");
        Etcd::at(agent).kv().delete_range(DeleteRangeRequest { key, range_end, prev_kv: false }).await.unwrap();
        assert_eq!(reader.revisions(12).await, [14; 12]);
        assert!(agent.memory("VmHWM") < LIMIT, "{} MiB", agent.memory("VmHWM") >> 20);
    }

    #[tokio::test]
    async fn d5_memory_limit_bounds_the_calls_of_etcd_in_progress() {
        let mut plan = with_listeners(plan(1).flags(&["--handshake-timeout=1m"]));
        show_memory_limit(&mut plan.specs()[0], 64 << 20);
        let cluster = plan.start_with_quorum().await;
        let etcd = Etcd::at(cluster.agent("n1"));
        let mut calls = etcd.begin_calls("/etcdserverpb.KV/Put", 1023).await;
        etcd.put("/a", b"", 0).await.unwrap();
        calls.extend(etcd.begin_calls("/etcdserverpb.KV/Put", 2).await);
        // The refusal of one call shows that the others have all 1,024 places.
        let (_refused, _, _calls) =
            tokio::time::timeout(MAX_WAIT, futures_util::future::select_all(calls)).await.unwrap();
        assert_eq!(etcd.put("/a", b"", 0).await.unwrap_err().message(), "etcdserver: too many requests");
    }

    #[tokio::test]
    async fn d5_leader_with_space_refuses_values_while_the_other_voters_have_none() {
        let mut plan = plan(3);
        let disks: Vec<_> =
            plan.specs().iter_mut().map(|spec| (spec.name.clone(), SmallDisk::attach(spec, "100m"))).collect();
        let cluster = plan.start_with_quorum().await;
        let (client, leader) = (client(&cluster), cluster.primary().await);
        disks.iter().filter(|(name, _)| *name != leader).for_each(|(_, disk)| disk.fill());
        let is_refused =
            async || client.put_value("a", "1").await.is_err_and(|error| error.to_string().contains("free disk space"));
        wait_until("a refusal", is_refused).await;
        disks.iter().filter(|(name, _)| *name != leader).for_each(|(_, disk)| disk.free());
        wait_for("a write", MAX_WAIT, async || client.put_value("a", "2").await).await;
    }
}
