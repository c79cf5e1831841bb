//! Tests of services that hang, do not listen, end at once, flap, fork away or flood their log. Each is reported and
//! retried, and the cluster continues.

use std::fs;

use quorate::v1::{self, InstanceState};
use quorate_tests::services::*;

use super::{plan, preferring, ready_at};

fn one_retry() -> Option<v1::RestartPolicy> {
    Some(v1::RestartPolicy { tries: Some(1), pause: millis(50), ..<_>::default() })
}

#[tokio::test]
async fn u1_what_misbehaves_is_named_and_keeps_nothing_else_down() {
    let stage = Stage::default();
    let cluster = plan(2).form_quorate().await;
    let n1 = cluster.agent("n1");
    let notify = v1::Readiness { kind: Some(v1::readiness::Kind::Notify(<_>::default())), ..<_>::default() };
    let hang = v1::Service {
        readiness: Some(notify),
        start_timeout: millis(500),
        restart: one_retry(),
        ..stage.script("hang", "exec sleep 100000")
    };
    let exits = v1::Service { restart: one_retry(), ..stage.script("exits", "echo no; exit 3") };
    let program = v1::Program { command: vec!["/no/such/program".to_owned()], ..<_>::default() };
    let kind = Some(v1::service::Kind::Program(program));
    let missing = v1::Service { kind, restart: one_retry(), ..stage.script("missing", "") };
    let deaf =
        v1::Service { stop_timeout: millis(300), ..stage.script("deaf", "trap '' TERM; while :; do sleep 0.05; done") };
    let forks =
        stage.script("forks", "setsid sh -c 'trap \"\" TERM; sleep 100000 & setsid sleep 100000' & exec sleep 100000");
    let flood = v1::Service {
        log: Some(v1::LogLimits { bytes: 65_536, files: 1 }),
        ..stage.script("flood", "exec yes a line that is written all the time")
    };
    let good = stage.single("good");
    let all = vec![hang, exits, requiring(stage.single("needs"), &["exits"]), missing, deaf, forks, flood, good];
    apply(n1, all).await.unwrap();
    let bad = ["exits", "hang", "missing"];
    let others_run = |now: &v1::Recovery| {
        failed_everywhere(now, &bad, &["n1", "n2"])?;
        let mut running: Vec<String> = ready(now).into_keys().collect();
        running.retain(|name| !bad.contains(&name.as_str()));
        if running == ["deaf", "flood", "forks", "good"] { Ok(()) } else { Err(format!("ready are {running:?}")) }
    };
    let now = cluster.recovered(&["n1", "n2"], others_run).await;
    let why = failed_everywhere(&now, &bad, &["n1", "n2"]).unwrap();
    let why = |service: &str| ["n1", "n2"].map(|node| why[&(service.to_owned(), node.to_owned())].as_str());
    assert_eq!(why("exits"), ["exited with 3", "exited with 3"]);
    assert_eq!(why("hang"), ["not ready within 500ms", "not ready within 500ms"]);
    assert!(why("missing").iter().all(|why| why.contains("/no/such/program")), "{:?}", why("missing"));
    assert!(now.unplaced.is_empty() && now.blocked.is_empty(), "{:?} {:?}", now.unplaced, now.blocked);
    let needs = now.instances.iter().find(|one| one.service == "needs").unwrap();
    assert_ne!(needs.state(), InstanceState::Ready, "it requires what keeps failing");
    for agent in cluster.agents() {
        let folder = agent.spec().data.join("services/flood.0");
        let logs = fs::read_dir(folder).into_iter().flatten().flatten();
        let logs = logs.filter(|entry| entry.file_name().to_string_lossy().starts_with("log"));
        let bytes: u64 = logs.map(|entry| entry.metadata().unwrap().len()).sum();
        assert!(bytes <= 3 * 65_536, "{bytes} bytes of log");
    }
    apply(n1, Vec::new()).await.unwrap();
    cluster.recovered(&["n1", "n2"], |now| if now.instances.is_empty() { Ok(()) } else { Err("not yet".into()) }).await;
    stage.empty().await;
}

/// A flapping service is restarted on its node with growing pauses, and then moves to the other node.
#[tokio::test]
async fn what_flaps_goes_elsewhere() {
    let stage = Stage::default();
    let cluster = plan(2).form_quorate().await;
    let n1 = cluster.agent("n1");
    let flaps = v1::Service {
        placement: preferring("n2"),
        restart: Some(v1::RestartPolicy { tries: Some(2), pause: millis(20), ..<_>::default() }),
        ..stage.script("flaps", "[ $QUORATE_NODE = n2 ] && sleep 0.1 && exit 7; exec sleep 100000")
    };
    apply(n1, vec![flaps]).await.unwrap();
    let now = cluster.recovered(&["n1", "n2"], ready_at("flaps", "n1")).await;
    let failed = now.instances.iter().find(|one| one.node_name == "n2").unwrap();
    assert_eq!((failed.state(), failed.reason.as_str()), (InstanceState::Failed, "exited with 7"));
}
