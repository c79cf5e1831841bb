//! Tests of an agent whose log output is not read.

use std::io::{BufRead, BufReader};

use quorate::v1::{EvictNodeRequest, ReadmitNodeRequest, membership_service_client::MembershipServiceClient};
use quorate_tests::{Plan, metrics, services::LONG_TIMEOUTS, wait_until};
use rustix::fs::{CWD, Mode, mkfifoat};

#[tokio::test]
async fn full_log_pipe_only_drops_lines() {
    let mut plan = Plan::new(1).with_quorum().flags(&LONG_TIMEOUTS).flags(&["--log-level=trace"]);
    let spec = &mut plan.specs()[0];
    let pipe = spec.data.with_extension("pipe");
    mkfifoat(CWD, &pipe, Mode::RWXU).unwrap();
    let reader = std::fs::File::options().read(true).write(true).open(&pipe).unwrap();
    spec.launcher = ["sh", "-c", r#"exec "$@" 2>"$0""#, pipe.to_str().unwrap()].map(String::from).into();
    let cluster = plan.start();
    let (epoch, n1) = (cluster.quorum_all().await, cluster.agent("n1"));

    let mut members = MembershipServiceClient::new(n1.channel());
    wait_until("dropped lines", async || {
        for _ in 0..20 {
            let node_name = "n9".to_owned();
            members.evict_node(EvictNodeRequest { node_name: node_name.clone(), ..<_>::default() }).await.unwrap();
            members.readmit_node(ReadmitNodeRequest { node_name }).await.unwrap();
        }
        let metrics = metrics(n1).await.unwrap();
        let line = metrics.lines().find(|line| line.starts_with("quorate_log_lines_dropped_total"));
        !line.unwrap().ends_with(" 0")
    })
    .await;
    cluster.cli(&["n1"]).stdout(&["value", "put", "a", "1"]).await;
    assert_eq!(cluster.quorum_all().await, epoch);

    let mut lines = BufReader::new(reader).lines().map(Result::unwrap).take(1_000_000);
    assert!(lines.any(|line| line.contains("log lines were dropped")));
}
