//! Tests of `quorate service logs`, and of the output that `service why` shows.

use std::{fs, os::unix::fs::PermissionsExt};

use quorate::v1::{self, ReadServiceOutputRequest};
use quorate_tests::{
    Cluster, Plan, free_port,
    services::{LONG_TIMEOUTS, ServiceFixture, apply, recovery},
    systemd::{Systemd, UnitFile, unit_service},
    wait_until,
};
use serde_json::Value;

async fn define(cluster: &Cluster, toml: &str) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("services.toml");
    fs::write(&path, toml).unwrap();
    cluster.cli(&["n1"]).stdout(&["service", "apply", path.to_str().unwrap(), "--yes"]).await;
}

fn texts(lines: &str) -> Vec<(String, String, String)> {
    let field = |line: &Value, key: &str| line[key].as_str().unwrap().to_owned();
    let read = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    read.map(|line| (field(&line, "node_name"), field(&line, "stream"), field(&line, "text"))).collect()
}

#[tokio::test]
async fn service_output_is_read_through_any_agent() {
    let cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    let toml = r#"
[services.talk]
command = ["/bin/sh", "-c", 'printf "hello\tfrom \033[1m$QUORATE_NODE\n"; echo oops >&2; exec sleep 1000']
placement = { preferred = ["n1"] }
"#;
    define(&cluster, toml).await;
    let cli = cluster.cli(&["n3"]);
    wait_until("two lines", async || cli.stdout(&["service", "logs", "talk"]).await.lines().count() == 2).await;
    let first_page = cluster.agent("n3").client().service_output(request("talk", Vec::new())).await.unwrap();

    cli.stdout(&["service", "move", "talk", "n2", "--wait=60s"]).await;
    // A reader resumes at another agent, and gets the output of another node.
    let mut after = first_page.next;
    let mut more = Vec::new();
    while more.len() < 2 {
        let response = cluster.agent("n2").client().service_output(request("talk", after)).await.unwrap();
        after = response.next;
        more.extend(response.lines.into_iter().map(|line| (line.node_name, line.text)));
    }
    more.sort();
    let line = |text: &str| ("n2".to_owned(), text.to_owned());
    assert_eq!(more, [line("hello\tfrom \u{1b}[1mn2"), line("oops")]);

    let all = texts(&cli.stdout(&["service", "logs", "talk/0", "-o", "json"]).await);
    assert_eq!(all.iter().map(|(node, ..)| node.as_str()).collect::<Vec<_>>(), ["n1", "n1", "n2", "n2"], "{all:?}");
    assert!(all.contains(&("n1".to_owned(), "stderr".to_owned(), "oops".to_owned())), "{all:?}");
    let from_n1 = cli.stdout(&["service", "logs", "talk", "--node", "n1"]).await;
    assert!(from_n1.contains("hello\tfrom \\u{1b}[1mn1") && !from_n1.contains("n2"), "{from_n1}");
    assert_eq!(cli.stdout(&["service", "logs", "talk", "-n", "1"]).await.lines().count(), 1);

    let unknown = cli.run(&["service", "logs", "tlak"]).await;
    assert_eq!((unknown.code, unknown.stderr.contains("tlak")), (4, true), "{unknown:?}");
}

fn request(service: &str, after: Vec<u8>) -> ReadServiceOutputRequest {
    let wait = Some(prost_types::Duration { seconds: 20, nanos: 0 });
    ReadServiceOutputRequest { service: service.to_owned(), after, wait, ..Default::default() }
}

/// Without quorum the status of services is unknown, but their output stays available. It is needed most at that time.
#[tokio::test]
async fn output_needs_no_quorum() {
    let mut cluster = Plan::new(3).flags(&LONG_TIMEOUTS).form_quorate().await;
    define(&cluster, "[services.talk]\ncommand = ['/bin/sh', '-c', 'echo here; exec sleep 1000']\nplacement = { every_member = true }\n").await;
    let cli = cluster.cli(&["n1"]);
    cli.wait_for_successful_output(&["service", "logs", "talk", "--node", "n1"], "here").await;
    cluster.kill(&["n2", "n3"]);
    cluster.agree(&["n1"]).await;
    assert!(cli.stdout(&["service", "logs", "talk"]).await.contains("here"));
}

#[tokio::test]
async fn output_that_lacks_a_member_is_no_success() {
    let cluster = Plan::new(3).flags(&["--heartbeat=200ms", "--detect-timeout=30s", "--lease=2s"]).form_quorate().await;
    define(&cluster, "[services.talk]\ncommand = ['/bin/sh', '-c', 'echo here; exec sleep 1000']\nplacement = { every_member = true }\n").await;
    let cli = cluster.cli(&["n1"]);
    cli.wait_for_successful_output(&["service", "logs", "talk", "--node", "n1"], "here").await;
    cluster.agent("n3").sigstop();
    let output = cli.run(&["service", "logs", "talk"]).await;
    cluster.agent("n3").sigcont();
    assert!(output.code == 13 && output.stdout.contains("here") && output.stderr.contains("from n3"), "{output:?}");
}

/// `service why` shows what an operator needs next: which check fails and how, and the service's output.
#[tokio::test]
async fn why_command_shows_failing_check_and_last_lines() {
    let cluster = Plan::new(1).form_quorate().await;
    let port = free_port("127.0.0.1");
    let toml = format!(
        "[services.deaf]\ncommand = ['/bin/sh', '-c', 'echo no such file: deaf.conf >&2; exec sleep 1000']\n\
         readiness = {{ tcp = '127.0.0.1:{port}' }}\nstart_timeout = '1s'\n"
    );
    define(&cluster, &toml).await;
    let cli = cluster.cli(&["n1"]);
    let failure = format!("its readiness check fails: tcp 127.0.0.1:{port}: cannot connect");
    for expected in [failure.clone(), format!("not ready within 1s: {failure}")] {
        cli.wait_for_output(&["service", "why", "deaf"], &expected).await;
    }
    let output = cli.run(&["service", "why", "deaf"]).await;
    assert!(
        output.stdout.contains("It printed last:") && output.stdout.contains("no such file: deaf.conf"),
        "{output:?}"
    );
}

/// The output of units comes from the journal, through `journalctl`.
#[tokio::test]
async fn unit_output_comes_from_journal() {
    let folder = tempfile::tempdir().unwrap();
    let tool = folder.path().join("journalctl");
    let script = "#!/bin/sh\ncase \"$*\" in *--after-cursor=*) exit 0;; *--unit=good.service*) ;; *) exit 1;; esac\n\
        echo '{\"__CURSOR\":\"s=1\",\"__REALTIME_TIMESTAMP\":\"1700000000000000\",\"MESSAGE\":\"from the journal\"}'\n\
        echo '{\"__CURSOR\":\"s=2\",\"__REALTIME_TIMESTAMP\":\"1700000001000000\",\"MESSAGE\":[104,105,255]}'\n";
    fs::write(&tool, script).unwrap();
    fs::set_permissions(&tool, fs::Permissions::from_mode(0o755)).unwrap();
    let systemd = Systemd::start("n1")
        .with("good.service", UnitFile::running(&ServiceFixture::default().script("good", "exec sleep 1000")));
    let mut plan = Plan::new(1);
    let path = format!("PATH={}:{}", folder.path().display(), std::env::var("PATH").unwrap());
    plan.specs()[0].launcher = systemd.launcher().into_iter().chain([path]).collect();
    let cluster = plan.form_quorate().await;
    let n1 = cluster.agent("n1");
    apply(n1, vec![unit_service("good", "good.service")]).await.unwrap();
    wait_until("it to run", async || {
        recovery(n1)
            .await
            .is_ok_and(|status| status.instances.iter().any(|instance| instance.state() == v1::InstanceState::Ready))
    })
    .await;
    let text = |lines: Vec<v1::OutputLine>| lines.into_iter().map(|line| line.text).collect::<Vec<_>>();
    let response = n1.client().service_output(request("good", Vec::new())).await.unwrap();
    assert_eq!(text(response.lines), ["from the journal", "hi\u{fffd}"]);
    let none = ReadServiceOutputRequest { wait: None, ..request("good", response.next) };
    assert_eq!(text(n1.client().service_output(none).await.unwrap().lines), [""; 0]);
}
