//! Tests of machines that return with a data folder that differs from what the cluster knows: they harm no other node
//! (U5).

use std::fs;

use quorate_tests::{LIMIT, Plan, Probe, id_of, services::PATIENT, wait_for};

use super::{copy, wait_for_all_voters, wait_for_view};

/// As after a restore from a backup that is some starts old.
#[tokio::test]
async fn u5_a_restored_data_folder_is_set_aside() {
    let mut cluster = Plan::new(3).flags(&PATIENT).form_quorate().await;
    let data = cluster.agent("n1").spec().data.clone();
    let old = data.with_extension("old");
    copy(&data, &old);
    for _ in 0..2 {
        cluster.agent_mut("n1").kill_dash_nine();
        cluster.quorum_of(&["n2", "n3"]).await;
        cluster.agent_mut("n1").restart();
        cluster.quorum_all().await;
    }
    cluster.agent_mut("n1").kill_dash_nine();
    cluster.quorum_of(&["n2", "n3"]).await;
    fs::remove_dir_all(&data).unwrap();
    fs::rename(old, &data).unwrap();
    let probe = Probe::start(&cluster);
    cluster.agent_mut("n1").restart();
    cluster.agent("n1").logged(&["WARN", "old copy", "joins as a new one", "set-aside"]).await;
    cluster.quorum_all().await;
    wait_for_all_voters(&cluster, "n1").await;
    probe.without_a_gap(&["n2", "n3"]);
}

/// As when a virtual machine is cloned.
#[tokio::test]
async fn u5_a_copy_stays_out_while_its_node_runs() {
    let mut cluster = Plan::new(3).flags(&PATIENT).form_quorate().await;
    let (view, probe) = (cluster.agree_all().await, Probe::start(&cluster));
    let data = cluster.agent("n2").spec().data.clone();
    let mut clone = cluster.add("clone", |spec| {
        spec.name = "n2".to_owned();
        copy(&data, &spec.data);
    });
    clone.logged(&["WARN", "refused by a peer", "NameTaken"]).await;
    for (asked, told) in
        [("n1", "! n2 at 127.0.0.1 is refused: n2 is already running"), ("n2", "is refused: n2 is already running")]
    {
        wait_for(format!("{asked} to tell of the copy"), LIMIT, async || {
            let nodes = cluster.cli(&[asked]).stdout(&["nodes"]).await;
            if nodes.contains(told) { Ok(()) } else { Err(nodes) }
        })
        .await;
    }
    wait_for_all_voters(&cluster, "n1").await;
    assert_eq!(id_of(&cluster.agree_all().await), id_of(&view));
    probe.without_a_gap(&["n1", "n2", "n3"]);
    // The clone replaces the original node once that node is gone. The original returns once the clone is gone.
    cluster.agent_mut("n2").kill_dash_nine();
    wait_for_view(&clone, "the clone to be in the view", |view| view.members.len() == 3).await;
    clone.kill_dash_nine();
    cluster.quorum_of(&["n1", "n3"]).await;
    cluster.agent_mut("n2").restart();
    cluster.quorum_all().await;
    wait_for_all_voters(&cluster, "n2").await;
    probe.without_a_gap(&["n1", "n3"]);
}
