//! Tests of machines that return with a data folder that differs from what the cluster knows: they harm no other node
//! (U5).

use std::fs;

use quorate_tests::{Plan, Probe, id_of, services::LONG_TIMEOUTS};

use super::{copy, copy_running};

/// As after a restore from a backup that is some starts old.
#[tokio::test]
async fn u5_restored_data_folder_is_moved_aside() {
    let mut cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    let data = cluster.agent("n1").spec().data.clone();
    let old = data.with_extension("old");
    copy_running(cluster.agent("n1"), &old);
    for _ in 0..2 {
        cluster.agent_mut("n1").sigkill();
        cluster.quorum_of(&["n2", "n3"]).await;
        cluster.agent_mut("n1").restart();
        cluster.quorum_all().await;
    }
    cluster.agent_mut("n1").sigkill();
    cluster.quorum_of(&["n2", "n3"]).await;
    fs::remove_dir_all(&data).unwrap();
    fs::rename(old, &data).unwrap();
    let probe = Probe::start(&cluster);
    cluster.agent_mut("n1").restart();
    cluster.agent("n1").wait_for_log(&["WARN", "old copy", "joins as a new one", "set-aside"]).await;
    cluster.quorum_all().await;
    cluster.wait_for_all_voters("n1").await;
    probe.assert_no_gap(&["n2", "n3"]);
}

/// As when a virtual machine is cloned.
#[tokio::test]
async fn u5_clone_is_refused_while_original_runs() {
    let mut cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    let view = cluster.agree_all().await;
    // The files of an agent that writes meanwhile would be from different moments, and so be damaged.
    let (data, snapshot) = (cluster.agent("n2").spec().data.clone(), tempfile::tempdir().unwrap());
    cluster.agent("n2").sigstop();
    copy(&data, &snapshot.path().join("n2"));
    cluster.agent("n2").sigcont();
    cluster.quorum_all().await;
    let probe = Probe::start(&cluster);
    let mut clone = cluster.add("clone", |spec| {
        spec.name = "n2".to_owned();
        copy(&snapshot.path().join("n2"), &spec.data);
    });
    clone.wait_for_log(&["WARN", "refused by a peer", "NameTaken"]).await;
    for (name, expected) in
        [("n1", "! n2 at 127.0.0.1 is refused: n2 is already running"), ("n2", "is refused: n2 is already running")]
    {
        cluster.cli(&[name]).wait_for_successful_output(&["nodes"], expected).await;
    }
    cluster.wait_for_all_voters("n1").await;
    assert_eq!(id_of(&cluster.agree_all().await), id_of(&view));
    probe.assert_no_gap(&["n1", "n2", "n3"]);
    // The clone replaces the original node once that node is gone. The original returns once the clone is gone.
    cluster.agent_mut("n2").sigkill();
    clone.wait_for_view("the clone to be in the view", |view| view.members.len() == 3).await;
    clone.sigkill();
    cluster.quorum_of(&["n1", "n3"]).await;
    cluster.agent_mut("n2").restart();
    cluster.quorum_all().await;
    cluster.wait_for_all_voters("n2").await;
    probe.assert_no_gap(&["n1", "n3"]);
}
