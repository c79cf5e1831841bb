//! Tests of voters whose disks fail under continuous writes to the cluster database: a full disk, and a failing
//! `fsync`. Nothing ends: all nodes keep quorum, another voter takes over if the log's leader failed, and the agent
//! reports the problem. When its disk is healthy again, the agent resumes voting by itself, with all acknowledged
//! writes.

use std::fs;

use quorate::v1::{SetVotersRequest, VoterMode};
use quorate_tests::{
    Agent, BrokenDisk, Cli, Cluster, MAX_WAIT, Plan, Probe, SmallDisk, Spec, services::LONG_TIMEOUTS, wait_for,
    wait_until,
};

/// Three voters, one of them on a disk that can fail.
async fn start_with_disk<D>(failing: usize, disk: impl FnOnce(&mut Spec) -> D) -> (Cluster, D) {
    let mut plan = Plan::new(3).flags(&LONG_TIMEOUTS).flags(&["--damping-min", "1s"]);
    let disk = disk(&mut plan.specs()[failing]);
    (plan.form_quorate().await, disk)
}

/// Writes to the database by setting the maximum of voters. With three nodes, three vote whatever `most` is.
async fn write(cluster: &Cluster, through: &str, most: u32) {
    let set = async || {
        let request = SetVotersRequest { mode: VoterMode::Auto.into(), most, pinned_names: Vec::new() };
        cluster.agent(through).client().set_voters(request).await.map(drop)
    };
    wait_for(format!("a write through {through}"), MAX_WAIT, set).await;
}

/// Whether an agent reports no problem with its copy of the database.
async fn is_database_healthy(cluster: &Cluster, name: &str) -> bool {
    let agent = cluster.agent(name).client().agent().await.ok().and_then(|response| response.agent);
    agent.is_some_and(|agent| !agent.problems.iter().any(|problem| problem.subject == "database"))
}

async fn check_disk_failure(
    mut cluster: Cluster,
    failing: &str,
    fail: impl FnOnce(),
    repair: impl FnOnce(),
    expected_error: &str,
) {
    let all = ["n1", "n2", "n3"];
    let (mut most, through) = (3, if failing == "n2" { "n3" } else { "n2" });
    let folder = tempfile::tempdir().unwrap();
    let (file, starts) = (folder.path().join("db.toml"), folder.path().join("starts"));
    let command = format!("['sh', '-c', 'echo start >> {}; exec sleep 600']", starts.display());
    fs::write(&file, format!("services.db = {{ command = {command}, placement.preferred = ['{through}'] }}")).unwrap();
    let cli = Cli::new([cluster.agent(through).socket()]);
    cli.stdout(&["service", "apply", "--yes", "--wait", file.to_str().unwrap()]).await;
    let probe = Probe::start(&cluster);
    fail();
    // On a full disk, the reopened file may have free space inside. The problem then clears until the file is full
    // again.
    let is_logged = |agent: &Agent| agent.log().contains("WARN the cluster database fails");
    wait_until("the failure to be told", async || {
        most = if most == 3 { 5 } else { 3 };
        write(&cluster, through, most).await;
        is_logged(cluster.agent(failing))
    })
    .await;
    println!(
        "{}",
        cluster.agent(failing).wait_for_log(&["the cluster database fails", "database.redb", expected_error]).await
    );
    write(&cluster, through, 7).await;

    repair();
    wait_until("it to be over", async || is_database_healthy(&cluster, failing).await).await;
    assert!(cluster.agent(failing).is_running());
    probe.assert_no_gap(&all);
    assert_eq!(fs::read_to_string(starts).unwrap(), "start\n");
    // Another voter is lost for good, so the repaired voter's data is needed.
    let lost_voter = if failing == "n1" { "n3" } else { "n1" };
    cluster.agent_mut(lost_voter).sigkill();
    let remaining: Vec<&str> = all.into_iter().filter(|name| *name != lost_voter).collect();
    write(&cluster, failing, 5).await;
    cluster.quorum_of(&remaining).await;
    assert_eq!(cluster.voters(failing).await, all);
}

#[tokio::test]
async fn d1_leader_with_failing_fsync_is_replaced() {
    let (cluster, disk) = start_with_disk(0, BrokenDisk::attach).await;
    check_disk_failure(cluster, "n1", || disk.fail_syncs(), || disk.repair(), "Input/output error").await;
}

/// The copy of n3 says that n1 is not drained, so a change that is derived from it is empty, or conflicts.
#[tokio::test]
async fn lagging_voter_changes_services_from_leader_state() {
    let (cluster, disk) = start_with_disk(2, BrokenDisk::attach).await;
    let (healthy, lagging) = (cluster.agent("n2").client(), cluster.agent("n3").client());
    disk.fail_syncs();
    write(&cluster, "n2", 5).await;
    wait_until("the failure to be told", async || !is_database_healthy(&cluster, "n3").await).await;
    let before = healthy.drain_node("n1", "new disk").await.unwrap().revision;
    assert_eq!(lagging.services().await.unwrap().drained, [], "the copy lags");

    assert_eq!(lagging.undrain_node("n1").await.unwrap().revision, before + 1);
    assert_eq!(lagging.drain_node("n2", "new disk").await.unwrap().revision, before + 2);
}

/// Tests that mount a small disk.
mod as_root {
    use super::*;

    #[tokio::test]
    async fn d1_voter_with_full_disk_keeps_running_and_votes_again() {
        let (cluster, disk) = start_with_disk(2, |spec| SmallDisk::attach(spec, "4m")).await;
        check_disk_failure(cluster, "n3", || disk.fill(), || disk.free(), "No space left on device").await;
    }

    #[tokio::test]
    async fn d1_leader_with_full_disk_is_replaced() {
        let (cluster, disk) = start_with_disk(0, |spec| SmallDisk::attach(spec, "4m")).await;
        check_disk_failure(cluster, "n1", || disk.fill(), || disk.free(), "No space left on device").await;
    }
}
