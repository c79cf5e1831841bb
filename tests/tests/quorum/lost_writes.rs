//! Tests of writes that the cluster loses with a voter's disk (D8), and of writes whose callers leave (D9).

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate::v1::{self, value_service_client::ValueServiceClient};
use quorate_tests::{BrokenDisk, Cli, Cluster, MAX_WAIT, Plan, services::LONG_TIMEOUTS, wait_for, wait_until};
use tokio::time::timeout;

const FILES: [&str; 5] = ["values.redb", "database.redb", "database.journal", "database.watermark", "identity.quorate"];
const REPORT: &str = "lost confirmed changes";

fn copy_files(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for name in FILES {
        fs::copy(from.join(name), to.join(name)).unwrap();
    }
}

async fn put(cluster: &Cluster, node: &str, path: &str) {
    wait_for(format!("a write of {path}"), MAX_WAIT, async || cluster.agent(node).client().put_value(path, "1").await)
        .await;
}

/// Has n1 and n2 confirm the value `paid` without n3. Then n2 returns from an older copy, and goes on with n3.
async fn lose_write(cluster: &mut Cluster) {
    cluster.wait_for_all_voters("n1").await;
    put(cluster, "n3", "before").await;
    cluster.kill(&["n3"]);
    cluster.quorum_of(&["n1", "n2"]).await;
    let (data, old) = (cluster.agent("n2").spec().data.clone(), tempfile::tempdir().unwrap());
    cluster.agent("n2").sigstop();
    copy_files(&data, old.path());
    cluster.agent("n2").sigcont();
    put(cluster, "n1", "paid").await;
    cluster.cli(&["n1"]).wait_for_success(&["value", "get", "--local", "paid"]).await;
    cluster.kill(&["n1", "n2"]);
    copy_files(old.path(), &data);
    cluster.restart(&["n2", "n3"]);
    put(cluster, "n2", "later").await;
}

/// Waits for the report of n1, and returns the folder that it names.
async fn reported_folder(cluster: &Cluster) -> PathBuf {
    let status = cluster.cli(&["n1"]).wait_for_output(&["status"], "-lost-writes").await;
    let folders = fs::read_dir(&cluster.agent("n1").spec().data).unwrap().map(|entry| entry.unwrap().path());
    let folders: Vec<_> = folders.filter(|path| status.contains(path.to_str().unwrap())).collect();
    folders.into_iter().find(|path| path.to_str().unwrap().ends_with("-lost-writes")).expect(&status)
}

#[tokio::test]
async fn d8_returning_node_keeps_and_reports_a_write_that_the_cluster_has_lost() {
    let mut cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    lose_write(&mut cluster).await;
    cluster.restart(&["n1"]);
    let kept = reported_folder(&cluster).await;
    cluster.cli(&["n1"]).wait_for_success(&["value", "get", "--local", "later"]).await;
    cluster.kill_and_restart(&["n1"]);
    cluster.quorum_all().await;
    let status = cluster.cli(&["n1"]).run(&["status", "--check"]).await;
    assert!(status.code != 0 && status.stdout.contains(REPORT), "{status:?}");

    let reader = cluster.add("copy", |spec| {
        "n1".clone_into(&mut spec.name);
        spec.seeds.clear();
        spec.flags.clear();
        copy_files(&kept, &spec.data);
    });
    Cli::new([reader.socket()]).wait_for_output(&["value", "export", "--local"], "paid").await;

    fs::remove_dir_all(kept).unwrap();
    cluster.cli(&["n1"]).wait_until_healthy().await;
}

#[tokio::test]
async fn d8_voter_that_was_replaced_meanwhile_reports_the_lost_write() {
    let mut cluster = Plan::new(3).flags(&LONG_TIMEOUTS).flags(&["--voter-grace=1s"]).form_quorate().await;
    lose_write(&mut cluster).await;
    let _fourth = cluster.add("n4", |_| {});
    wait_until("n1 to be replaced", async || cluster.voters("n2").await == ["n2", "n3", "n4"]).await;
    cluster.restart(&["n1"]);
    reported_folder(&cluster).await;
}

/// The followers answer the leader's probes, but commit nothing until their disks return.
#[tokio::test]
async fn d9_latest_read_waits_for_a_write_whose_caller_has_left() {
    let mut plan = Plan::new(3).flags(&["--heartbeat=200ms", "--detect-timeout=10s", "--lease=5s"]);
    let disks: Vec<_> = plan.specs().iter_mut().map(|spec| (spec.name.clone(), BrokenDisk::attach(spec))).collect();
    let cluster = plan.form_quorate().await;
    let leader = cluster.primary().await;
    let followers = || disks.iter().filter(|(name, _)| *name != leader).map(|(_, disk)| disk);
    for node in [leader.as_str(), cluster.others(&leader)[0]] {
        put(&cluster, node, "before").await;
        let stub = ValueServiceClient::new(cluster.agent(node).channel());
        followers().for_each(BrokenDisk::hold_syncs);
        let write = v1::PutValueRequest { path: node.into(), ..<_>::default() };
        timeout(Duration::from_millis(500), stub.clone().put_value(write)).await.unwrap_err();
        let read = async || {
            let request = v1::GetValueRequest {
                path: node.into(),
                consistency: v1::Consistency::Latest.into(),
                ..<_>::default()
            };
            stub.clone().get_value(request).await.map(|response| response.into_inner().value.is_some())
        };
        // The agent learns of the cancellation a moment after the caller has left.
        let answers = async || timeout(Duration::from_millis(300), read()).await.is_ok();
        let waits = timeout(Duration::from_secs(1), wait_until("a read to wait", async || !answers().await)).await;
        followers().for_each(BrokenDisk::repair);
        assert!(waits.is_ok(), "reads through {node} answer while the write is undecided");
        assert!(wait_for("a read", MAX_WAIT, read).await);
    }
}
