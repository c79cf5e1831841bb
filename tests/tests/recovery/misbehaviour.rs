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
async fn u1_misbehaving_services_are_reported_and_block_no_others() {
    let fixture = ServiceFixture::default();
    let cluster = plan(2).form_quorate().await;
    let n1 = cluster.agent("n1");
    let notify = v1::Readiness { kind: Some(v1::readiness::Kind::Notify(<_>::default())), ..<_>::default() };
    let hang = v1::Service {
        readiness: Some(notify),
        start_timeout: millis(500),
        restart: one_retry(),
        ..fixture.script("hang", "exec sleep 100000")
    };
    let exits = v1::Service { restart: one_retry(), ..fixture.script("exits", "echo no; exit 3") };
    let program = v1::Program { command: vec!["/no/such/program".to_owned()], ..<_>::default() };
    let kind = Some(v1::service::Kind::Program(program));
    let missing = v1::Service { kind, restart: one_retry(), ..fixture.script("missing", "") };
    let ignores_term = v1::Service {
        stop_timeout: millis(300),
        ..fixture.script("deaf", "trap '' TERM; while :; do sleep 0.05; done")
    };
    let forks = fixture
        .script("forks", "setsid sh -c 'trap \"\" TERM; sleep 100000 & setsid sleep 100000' & exec sleep 100000");
    let flood = v1::Service {
        log: Some(v1::LogLimits { bytes: 65_536, files: 1 }),
        ..fixture.script("flood", "exec yes a line that is written all the time")
    };
    let good = fixture.single("good");
    let all =
        vec![hang, exits, requiring(fixture.single("needs"), &["exits"]), missing, ignores_term, forks, flood, good];
    apply(n1, all).await.unwrap();
    let bad = ["exits", "hang", "missing"];
    let others_run = |status: &v1::Recovery| {
        failed_everywhere(status, &bad, &["n1", "n2"])?;
        let mut running: Vec<String> = ready(status).into_keys().collect();
        running.retain(|name| !bad.contains(&name.as_str()));
        if running == ["deaf", "flood", "forks", "good"] { Ok(()) } else { Err(format!("ready are {running:?}")) }
    };
    let status = cluster.recovered(&["n1", "n2"], others_run).await;
    let reason = failed_everywhere(&status, &bad, &["n1", "n2"]).unwrap();
    let reason = |service: &str| ["n1", "n2"].map(|node| reason[&(service.to_owned(), node.to_owned())].as_str());
    assert_eq!(reason("exits"), ["exited with 3", "exited with 3"]);
    assert_eq!(reason("hang"), ["not ready within 500ms", "not ready within 500ms"]);
    assert!(reason("missing").iter().all(|reason| reason.contains("/no/such/program")), "{:?}", reason("missing"));
    assert!(status.unplaced.is_empty() && status.blocked.is_empty(), "{:?} {:?}", status.unplaced, status.blocked);
    let needs = status.instances.iter().find(|instance| instance.service == "needs").unwrap();
    assert_ne!(needs.state(), InstanceState::Ready, "it requires what keeps failing");
    for agent in cluster.agents() {
        let folder = agent.spec().data.join("services/flood.0");
        let logs = fs::read_dir(folder).into_iter().flatten().flatten();
        let logs = logs.filter(|entry| entry.file_name().to_string_lossy().starts_with("log"));
        // A rotation may remove a file after it was listed.
        let bytes: u64 = logs.flat_map(|entry| entry.metadata()).map(|file| file.len()).sum();
        assert!(bytes <= 3 * 65_536, "{bytes} bytes of log");
    }
    apply(n1, Vec::new()).await.unwrap();
    cluster
        .recovered(&["n1", "n2"], |status| if status.instances.is_empty() { Ok(()) } else { Err("not yet".into()) })
        .await;
    fixture.wait_for_exit().await;
}

/// A flapping service is restarted on its node with growing pauses, and then moves to the other node.
#[tokio::test]
async fn flapping_service_moves_to_another_node() {
    let fixture = ServiceFixture::default();
    let cluster = plan(2).form_quorate().await;
    let n1 = cluster.agent("n1");
    let flaps = v1::Service {
        placement: preferring("n2"),
        restart: Some(v1::RestartPolicy { tries: Some(2), pause: millis(20), ..<_>::default() }),
        ..fixture.script("flaps", "[ $QUORATE_NODE = n2 ] && sleep 0.1 && exit 7; exec sleep 100000")
    };
    apply(n1, vec![flaps]).await.unwrap();
    let status = cluster.recovered(&["n1", "n2"], ready_at("flaps", "n1")).await;
    let failed = status.instances.iter().find(|instance| instance.node_name == "n2").unwrap();
    assert_eq!((failed.state(), failed.reason.as_str()), (InstanceState::Failed, "exited with 7"));
}
