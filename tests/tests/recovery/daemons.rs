//! Tests of the features that real daemons need: secrets, groups, limits and signals.

use std::fs;

use quorate::v1::{self, service::Kind};
use quorate_tests::{Cluster, services::*, wait_until};

use super::plan;

async fn start(launcher: &[&str]) -> Cluster {
    let mut plan = plan(1);
    plan.specs()[0].launcher = launcher.iter().map(ToString::to_string).collect();
    plan.form_quorate().await
}

#[tokio::test]
async fn service_has_the_original_limit_of_open_files() {
    let (cluster, fixture) =
        (start(&["sh", "-c", "ulimit -Sn 1000; exec \"$@\"", "sh"]).await, ServiceFixture::default());
    let script = format!("ulimit -Sn >> {}; exec sleep 1000", fixture.file("log"));
    apply(cluster.agent("n1"), vec![fixture.script("db", &script)]).await.unwrap();
    assert_eq!(fixture.wait_for_lines(1).await, ["1000"]);
}

#[tokio::test]
async fn missing_secret_is_named_and_read_at_the_next_start() {
    let (cluster, fixture) = (start(&[]).await, ServiceFixture::default());
    let script = format!("echo \"<$KEY>\" >> {}; exec sleep 1000", fixture.file("log"));
    let service =
        v1::Service { secrets: [("KEY".into(), fixture.file("key"))].into(), ..fixture.script("db", &script) };
    apply(cluster.agent("n1"), vec![service]).await.unwrap();
    let explanation = async || cluster.cli(&["n1"]).run(&["service", "why", "db"]).await.stdout;
    wait_until("the cause", async || explanation().await.contains("cannot read the secret KEY")).await;
    fs::write(fixture.file("key"), "open $esame\r\n").unwrap();
    assert_eq!(fixture.wait_for_lines(1).await, ["<open $esame>"]);
}

#[tokio::test]
async fn worker_gets_the_stop_signal_after_the_main_process_has_ended() {
    let (cluster, fixture) = (start(&[]).await, ServiceFixture::default());
    let (log, request, reply) = (fixture.file("log"), fixture.file("request"), fixture.file("reply"));
    // The main process needs its worker to shut down.
    let script = format!(
        "trap 'touch {request}; until [ -e {reply} ]; do sleep 0.05; done; echo main >> {log}; exit' TERM
         (trap 'echo worker >> {log}; exit' TERM; echo up >> {log}
          while :; do [ -e {request} ] && touch {reply}; sleep 0.05; done) & wait"
    );
    let service = v1::Service { stop_main_only: true, ..fixture.script("db", &script) };
    apply(cluster.agent("n1"), vec![service]).await.unwrap();
    fixture.wait_for_lines(1).await;
    apply(cluster.agent("n1"), vec![]).await.unwrap();
    assert_eq!(fixture.wait_for_lines(3).await, ["up", "main", "worker"]);
}

#[tokio::test]
async fn apply_warns_about_a_key_without_effect() {
    let (cluster, fixture) = (start(&[]).await, ServiceFixture::default());
    let mut service = v1::Service { transition_signal: "SIGUSR1".into(), ..fixture.single("db") };
    let warnings = apply(cluster.agent("n1"), vec![service.clone()]).await.unwrap().warnings;
    assert_eq!(warnings, ["service db: transition_signal has no effect without in_transition = \"signal\""]);
    service.set_in_transition(v1::InTransition::Signal);
    assert!(apply(cluster.agent("n1"), vec![service]).await.unwrap().warnings.is_empty());
}

mod as_root {
    use super::*;

    #[tokio::test]
    async fn service_and_its_check_have_exactly_the_groups_of_their_user() {
        let fixture = ServiceFixture::default();
        fs::write(fixture.file("group"), "keys:x:34999:nobody\nother:x:34998:daemon\n").unwrap();
        let mount = format!("mount --bind {} /etc/group && exec \"$@\"", fixture.file("group"));
        let cluster = start(&["unshare", "--mount", "sh", "-c", &mount, "sh"]).await;
        let test = "test \"$(id -G)\" = \"$(id -g nobody) 34999\" && ! grep Gid: /proc/self/status | grep -w 0";
        let mut service = fixture.script("db", &format!("{test} && echo passed && exec sleep 1000"));
        let Some(Kind::Program(program)) = &mut service.kind else { panic!("no program") };
        program.user = "nobody".into();
        let command = v1::CommandCheck { command: ["sh", "-c", test].map(str::to_owned).into() };
        let check = v1::Check { kind: Some(v1::check::Kind::Command(command)), timeout: None };
        service.readiness = Some(v1::Readiness { kind: Some(v1::readiness::Kind::Check(check)), interval: None });
        // The agent has its own groups again after the check.
        let next = fixture.script("next", &format!("id -G >> {}; exec sleep 1000", fixture.file("log")));
        apply(cluster.agent("n1"), vec![service, requiring(next, &["db"])]).await.unwrap();
        let own_groups = std::process::Command::new("id").arg("-G").output().unwrap().stdout;
        assert_eq!(fixture.wait_for_lines(1).await, [String::from_utf8_lossy(&own_groups).trim()]);
        let logs = async || cluster.cli(&["n1"]).stdout(&["service", "logs", "db"]).await;
        wait_until("the result of the service", async || logs().await.contains("passed")).await;
    }
}
