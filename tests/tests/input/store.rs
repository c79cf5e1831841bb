//! Tests with bad data folders: unwritable, full, damaged, or of another node. The agent names the folder and the
//! problem, loses no stored data, and never acts on state that it could not store.

use std::{fs, path::PathBuf};

use quorate_tests::{
    Agent, BrokenDisk, Cluster, MAX_WAIT, Plan, SmallDisk, Spec, StabilityCheck, StreamChecker, id_of, metrics,
    services::LONG_TIMEOUTS, wait_for,
};

const FILE: &str = "identity.quorate";

/// Starts an extra agent that must end with the exit code of a refused data folder. Returns its output.
async fn expect_refusal(cluster: &mut Cluster, label: &str, change: impl FnOnce(&mut Spec)) -> String {
    let mut agent = cluster.add(label, change);
    let status = agent.exit().await;
    assert_eq!(status.code(), Some(3), "{label}: {}", agent.log());
    agent.log()
}

fn identity(agent: &Agent) -> PathBuf {
    agent.spec().data.join(FILE)
}

#[tokio::test]
async fn unwritable_folder_is_reported() {
    let mut cluster = Cluster::form(2).await;
    let baseline = StabilityCheck::start(&cluster).await;
    // Root may write everywhere but here.
    let log = expect_refusal(&mut cluster, "x1", |spec| spec.data = "/proc/self/data".into()).await;
    assert!(log.contains("cannot make the data folder /proc/self/data"), "{log}");
    let log = expect_refusal(&mut cluster, "x2", |spec| fs::write(&spec.data, "a file").unwrap()).await;
    assert!(log.contains("cannot make the data folder") && log.contains("x2"), "{log}");
    baseline.verify(&cluster).await;
}

/// A damaged file is set aside unchanged, and the node joins as a new node.
#[tokio::test]
async fn damaged_file_is_reported_and_set_aside() {
    let mut cluster = Cluster::form(3).await;
    cluster.kill_and_agree("n3").await;
    let path = identity(cluster.agent("n3"));
    let intact = fs::read(&path).unwrap();
    let seed = fastrand::u64(..);
    println!("damage of seed {seed}");
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut damaged = vec![Vec::new(), intact[..rng.usize(8..intact.len())].to_vec(), vec![0; intact.len()]];
    for _ in 0..3 {
        let mut flipped = intact.clone();
        flipped[rng.usize(8..intact.len())] ^= 1 << rng.u8(..8);
        damaged.push(flipped);
    }
    for (count, bytes) in (1..).zip(damaged) {
        fs::write(&path, &bytes).unwrap();
        let n3 = cluster.agent_mut("n3");
        n3.restart();
        wait_for("it to be told", MAX_WAIT, async || {
            let reports = n3.log().lines().filter(|line| line.contains(FILE) && line.contains("set-aside")).count();
            if reports == count { Ok(()) } else { Err(reports) }
        })
        .await;
        cluster.agree_all().await;
        let set_aside =
            fs::read_dir(&cluster.agent("n3").spec().data).unwrap().map(|entry| entry.unwrap().path().join(FILE));
        assert!(set_aside.into_iter().any(|file| fs::read(file).is_ok_and(|content| content == bytes)), "it is kept");
        cluster.kill_and_agree("n3").await;
    }
}

#[tokio::test]
async fn the_folder_of_another_node_or_cluster_is_refused() {
    let mut cluster = Cluster::form(2).await;
    let baseline = StabilityCheck::start(&cluster).await;
    let path = identity(cluster.agent("n2"));
    let copy_identity = |spec: &mut Spec| {
        fs::create_dir(&spec.data).unwrap();
        fs::copy(&path, spec.data.join(FILE)).unwrap();
    };
    let log = expect_refusal(&mut cluster, "x1", copy_identity).await;
    assert!(log.contains("belongs to node 'n2', the configuration says 'x1'"), "{log}");
    let log = expect_refusal(&mut cluster, "x2", |spec| {
        copy_identity(spec);
        (spec.name, spec.cluster) = ("n2".to_owned(), "another".to_owned());
    })
    .await;
    assert!(log.contains("the configuration says 'another'"), "{log}");
    let log = expect_refusal(&mut cluster, "x3", |spec| {
        fs::create_dir(&spec.data).unwrap();
        fs::write(spec.data.join(FILE), newer_format_file()).unwrap();
    })
    .await;
    assert!(log.contains("has format 7, this agent knows up to 1: run a newer quorated"), "{log}");
    baseline.verify(&cluster).await;
}

/// A file as a later version would write it: magic, version, length, checksum of these two and the body, body.
fn newer_format_file() -> Vec<u8> {
    let (version, length) = (7_u32.to_le_bytes(), 0_u32.to_le_bytes());
    let sum = crc32fast::hash(&[version, length].concat());
    [&b"QUORATE\n"[..], &version, &length, &sum.to_le_bytes()].concat()
}

/// A member with a broken disk cannot promise a view, so no view includes it until the disk works again. The member
/// reports the problem, the others continue without it, and it returns after the repair.
#[tokio::test]
async fn v2_member_with_broken_disk_promises_no_view() {
    let mut plan = Plan::new(3).flags(&LONG_TIMEOUTS);
    let disk = BrokenDisk::attach(&mut plan.specs()[1]);
    let mut cluster = plan.form().await;
    let checker = StreamChecker::follow_some(&cluster, &["n1"]).await;
    let first = cluster.agree_all().await;
    disk.fail_syncs();

    // A view without n3 needs a promise of n2.
    cluster.agent_mut("n3").sigkill();
    cluster.agent("n2").wait_for_log(&["ERROR", "cannot write to the data folder", "Input/output error"]).await;
    let alone = cluster.agree(&["n1"]).await;
    assert!(id_of(&alone) > id_of(&first));
    let stuck = cluster.agent("n2").view().await.unwrap();
    let installed = stuck.view.as_ref().map(id_of);
    assert_eq!(installed, Some(id_of(&first)), "n2 acted on a view it had not promised: {stuck:?}");
    let problems = cluster.agent("n2").client().agent().await.unwrap().agent.unwrap_or_default().problems;
    assert!(problems.iter().any(|problem| problem.subject == "data_folder"), "{problems:?}");
    let failures = async || {
        let text = metrics(cluster.agent("n2")).await.map_err(|error| error.to_string())?;
        let line = text.lines().find(|line| line.starts_with("quorate_persist_failures_total ")).unwrap_or_default();
        if line.is_empty() || line.ends_with(" 0") { Err(text) } else { Ok(line.to_owned()) }
    };
    println!("{}", wait_for("failures to be counted", MAX_WAIT, failures).await);

    disk.repair();
    cluster.agent("n2").wait_for_log(&["the data folder can be written again"]).await;
    cluster.agree(&["n1", "n2"]).await;
    let last = cluster.restart_and_agree("n3").await;
    checker.wait_for_view(&last).await;
    // V1, V4: one history, in which n2 is in no view that it did not install.
    cluster.history().await;
    checker.verify(&cluster, &[]).await;
}

/// The would-be controller is no exception: it reports that it cannot promise, and the next in rank leads without it.
#[tokio::test]
async fn v5_nobody_waits_for_a_controller_whose_disk_is_broken() {
    let mut plan = Plan::new(3).flags(&LONG_TIMEOUTS);
    let disk = BrokenDisk::attach(&mut plan.specs()[0]);
    let mut cluster = plan.form_around_first().await;
    let first = cluster.agree_all().await;
    assert_eq!(id_of(&first).1, "n1");
    let checker = StreamChecker::follow_some(&cluster, &["n2"]).await;
    disk.fail_syncs();

    cluster.agent_mut("n3").sigkill();
    cluster.agree(&["n2"]).await;
    cluster.agent("n1").wait_for_log(&["ERROR", "cannot write to the data folder", "Input/output error"]).await;
    cluster.agent_mut("n3").restart();
    cluster.agree(&["n2", "n3"]).await;

    disk.repair();
    let last = cluster.agree_all().await;
    checker.wait_for_view(&last).await;
    cluster.history().await;
    checker.verify(&cluster, &[]).await;
}

/// Tests that mount a small disk.
mod as_root {
    use super::*;

    /// The agent waits while its disk is full.
    #[tokio::test]
    async fn an_agent_starts_as_soon_as_its_disk_has_room() {
        let mut cluster = Cluster::form(2).await;
        let baseline = StabilityCheck::start(&cluster).await;
        let mut disk = None;
        let third = cluster.add("n3", |spec| {
            let small = SmallDisk::attach(spec, "2m");
            small.fill();
            disk = Some(small);
        });
        third.wait_for_log(&["ERROR", "cannot write", "No space left on device", "starts as soon as it can"]).await;
        baseline.verify(&cluster).await;
        disk.unwrap().free();
        third.wait_for_view("three members", |view| view.members.len() == 3).await;
    }

    /// A member with a full disk can still store promises: each promise reuses the space of the previous one.
    #[tokio::test]
    async fn a_member_whose_disk_is_full_takes_part_in_new_views() {
        let mut plan = Plan::new(3).flags(&LONG_TIMEOUTS);
        let disk = SmallDisk::attach(&mut plan.specs()[1], "256k");
        let mut cluster = plan.form().await;
        disk.fill();
        for _ in 0..3 {
            cluster.kill_and_agree("n3").await;
            cluster.restart_and_agree("n3").await;
        }
        disk.free();
        cluster.history().await;
    }
}
