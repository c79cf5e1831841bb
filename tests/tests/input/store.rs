//! Tests with bad data folders: unwritable, full, damaged, or of another node. The agent names the folder and the
//! problem, loses no stored data, and never acts on state that it could not store.

use std::{fs, path::PathBuf};

use quorate_tests::{
    Agent, BrokenDisk, Calm, Cluster, LIMIT, Plan, SmallDisk, Spec, StreamChecker, id_of, metrics, services::PATIENT,
    wait_for,
};

const FILE: &str = "identity.quorate";

/// Starts an extra agent that must end with the exit code of a refused data folder. Returns its output.
async fn refused(cluster: &mut Cluster, label: &str, change: impl FnOnce(&mut Spec)) -> String {
    let mut agent = cluster.add(label, change);
    let status = agent.exit().await;
    assert_eq!(status.code(), Some(3), "{label}: {}", agent.log());
    agent.log()
}

fn identity(agent: &Agent) -> PathBuf {
    agent.spec().data.join(FILE)
}

#[tokio::test]
async fn a_folder_that_cannot_be_written_is_named() {
    let mut cluster = Cluster::form(2).await;
    let calm = Calm::before(&cluster).await;
    // Root may write everywhere but here.
    let said = refused(&mut cluster, "x1", |spec| spec.data = "/proc/self/data".into()).await;
    assert!(said.contains("cannot make the data folder /proc/self/data"), "{said}");
    let said = refused(&mut cluster, "x2", |spec| fs::write(&spec.data, "a file").unwrap()).await;
    assert!(said.contains("cannot make the data folder") && said.contains("x2"), "{said}");
    calm.after(&cluster).await;
}

/// A damaged file is set aside unchanged, and the node joins as a new node.
#[tokio::test]
async fn a_damaged_file_is_named_and_kept() {
    let mut cluster = Cluster::form(3).await;
    cluster.kill_and_agree("n3").await;
    let path = identity(cluster.agent("n3"));
    let whole = fs::read(&path).unwrap();
    let seed = fastrand::u64(..);
    println!("damage of seed {seed}");
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut damaged = vec![Vec::new(), whole[..rng.usize(8..whole.len())].to_vec(), vec![0; whole.len()]];
    for _ in 0..3 {
        let mut flipped = whole.clone();
        flipped[rng.usize(8..whole.len())] ^= 1 << rng.u8(..8);
        damaged.push(flipped);
    }
    for (count, bytes) in (1..).zip(damaged) {
        fs::write(&path, &bytes).unwrap();
        let n3 = cluster.agent_mut("n3");
        n3.restart();
        wait_for("it to be told", LIMIT, async || {
            let told = n3.log().lines().filter(|line| line.contains(FILE) && line.contains("set-aside")).count();
            if told == count { Ok(()) } else { Err(told) }
        })
        .await;
        cluster.agree_all().await;
        let kept =
            fs::read_dir(&cluster.agent("n3").spec().data).unwrap().map(|entry| entry.unwrap().path().join(FILE));
        assert!(kept.into_iter().any(|file| fs::read(file).is_ok_and(|found| found == bytes)), "it is kept");
        cluster.kill_and_agree("n3").await;
    }
}

#[tokio::test]
async fn the_folder_of_another_node_or_cluster_is_refused() {
    let mut cluster = Cluster::form(2).await;
    let calm = Calm::before(&cluster).await;
    let path = identity(cluster.agent("n2"));
    let copied = |spec: &mut Spec| {
        fs::create_dir(&spec.data).unwrap();
        fs::copy(&path, spec.data.join(FILE)).unwrap();
    };
    let said = refused(&mut cluster, "x1", copied).await;
    assert!(said.contains("belongs to node 'n2', the configuration says 'x1'"), "{said}");
    let said = refused(&mut cluster, "x2", |spec| {
        copied(spec);
        (spec.name, spec.cluster) = ("n2".to_owned(), "another".to_owned());
    })
    .await;
    assert!(said.contains("the configuration says 'another'"), "{said}");
    let said = refused(&mut cluster, "x3", |spec| {
        fs::create_dir(&spec.data).unwrap();
        fs::write(spec.data.join(FILE), newer()).unwrap();
    })
    .await;
    assert!(said.contains("has format 7, this agent knows up to 1: run a newer quorated"), "{said}");
    calm.after(&cluster).await;
}

/// A file as a later version would write it: magic, version, length, checksum of these two and the body, body.
fn newer() -> Vec<u8> {
    let (version, length) = (7_u32.to_le_bytes(), 0_u32.to_le_bytes());
    let sum = crc32fast::hash(&[version, length].concat());
    [&b"QUORATE\n"[..], &version, &length, &sum.to_le_bytes()].concat()
}

/// A member with a broken disk cannot promise a view, so no view includes it until the disk works again. The member
/// reports the problem, the others continue without it, and it returns after the repair.
#[tokio::test]
async fn v2_nothing_is_promised_that_cannot_be_written() {
    let mut plan = Plan::new(3).flags(&PATIENT);
    let disk = BrokenDisk::under(&mut plan.specs()[1]);
    let mut cluster = plan.form().await;
    let checker = StreamChecker::follow_some(&cluster, &["n1"]).await;
    let first = cluster.agree_all().await;
    disk.break_down();

    // A view without n3 needs a promise of n2.
    cluster.agent_mut("n3").kill_dash_nine();
    cluster.agent("n2").logged(&["ERROR", "cannot write to the data folder", "Input/output error"]).await;
    let alone = cluster.agree(&["n1"]).await;
    assert!(id_of(&alone) > id_of(&first));
    let stuck = cluster.agent("n2").view().await.unwrap();
    let installed = stuck.view.as_ref().map(id_of);
    assert_eq!(installed, Some(id_of(&first)), "n2 acted on a view it had not promised: {stuck:?}");
    let told = cluster.agent("n2").client().agent().await.unwrap().agent.unwrap_or_default().problems;
    assert!(told.iter().any(|problem| problem.subject == "data_folder"), "{told:?}");
    let failures = async || {
        let text = metrics(cluster.agent("n2")).await.map_err(|why| why.to_string())?;
        let line = text.lines().find(|line| line.starts_with("quorate_persist_failures_total ")).unwrap_or_default();
        if line.is_empty() || line.ends_with(" 0") { Err(text) } else { Ok(line.to_owned()) }
    };
    println!("{}", wait_for("failures to be counted", LIMIT, failures).await);

    disk.mend();
    cluster.agent("n2").logged(&["the data folder can be written again"]).await;
    cluster.agree(&["n1", "n2"]).await;
    let last = cluster.restart_and_agree("n3").await;
    checker.all_told(&last).await;
    // V1, V4: one history, in which n2 is in no view that it did not install.
    cluster.history().await;
    checker.verify(&cluster, &[]).await;
}

/// The would-be controller is no exception: it reports that it cannot promise, and the next in rank leads without it.
#[tokio::test]
async fn v5_nobody_waits_for_a_controller_whose_disk_is_broken() {
    let mut plan = Plan::new(3).flags(&PATIENT);
    let disk = BrokenDisk::under(&mut plan.specs()[0]);
    let mut cluster = plan.form_around_first().await;
    let first = cluster.agree_all().await;
    assert_eq!(id_of(&first).1, "n1");
    let checker = StreamChecker::follow_some(&cluster, &["n2"]).await;
    disk.break_down();

    cluster.agent_mut("n3").kill_dash_nine();
    cluster.agree(&["n2"]).await;
    cluster.agent("n1").logged(&["ERROR", "cannot write to the data folder", "Input/output error"]).await;
    cluster.agent_mut("n3").restart();
    cluster.agree(&["n2", "n3"]).await;

    disk.mend();
    let last = cluster.agree_all().await;
    checker.all_told(&last).await;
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
        let calm = Calm::before(&cluster).await;
        let mut disk = None;
        let third = cluster.add("n3", |spec| {
            let small = SmallDisk::under(spec, "2m");
            small.fill();
            disk = Some(small);
        });
        third.logged(&["ERROR", "cannot write", "No space left on device", "starts as soon as it can"]).await;
        calm.after(&cluster).await;
        disk.unwrap().free();
        wait_for("three members", LIMIT, async || {
            let members = third.view().await.ok().and_then(|answer| answer.view).map_or(0, |view| view.members.len());
            if members == 3 { Ok(()) } else { Err(members) }
        })
        .await;
    }

    /// A member with a full disk can still store promises: each promise reuses the space of the previous one.
    #[tokio::test]
    async fn a_member_whose_disk_is_full_takes_part_in_new_views() {
        let mut plan = Plan::new(3).flags(&PATIENT);
        let disk = SmallDisk::under(&mut plan.specs()[1], "256k");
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
