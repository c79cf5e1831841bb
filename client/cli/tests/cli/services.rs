//! Tests of the service and recovery commands: their output, requests and exit codes.

use std::fs;
use std::process::Stdio;

use crate::runner::{RunningCommand, assert_contains_all, command, failure, json, run, stderr, stdout};
use crate::support::{MockAgent, MockReply, Step, data, refusal};
use quorate::v1::{self, InstanceState, watch_recovery_response::Message};
use serde_json::Value;
use tokio::io::AsyncWriteExt;
use tonic::Code;

/// Definitions of `web` with one field changed, and of a new service.
const SERVICES: &str = "\
[services.web]
command = [\"/bin/web\"]
requires = [\"db\"]
placement = { instances = 2 }
stop_timeout = \"20s\"

[services.api]
command = [\"/bin/api\"]
";

fn definitions_file(text: &str) -> (tempfile::TempDir, String) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("services.toml");
    fs::write(&path, text).unwrap();
    let path = path.to_str().unwrap().to_owned();
    (folder, path)
}

/// Returns the completed recovery at the revision that a change creates.
fn recovered() -> v1::Recovery {
    v1::Recovery { revision: 8, ..data::recovered() }
}

/// Returns the steps of a watch that sends these states and then stays open.
fn watch_steps(states: impl IntoIterator<Item = v1::Recovery>) -> Vec<Step<v1::WatchRecoveryResponse>> {
    states.into_iter().map(|state| Step::Send(data::recovery_message(state))).chain([Step::Hang]).collect()
}

#[tokio::test]
async fn apply_shows_plan_and_applies_at_its_revision() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let (_folder, path) = definitions_file(SERVICES);
    let text = stdout(&endpoints, &format!("service apply {path} --yes")).await;
    let expected = "\
+ api is added
~ web is changed, and restarted
    stop_timeout: \"5s\" -> \"20s\"
  web/0 moves from n1 to n2
  web/1 stops on n2: n1: is drained
applied; the definitions are at revision 8
";
    assert_eq!(text, expected);
    let calls = ["ApplyServices api,web true 0", "ListServices", "ApplyServices api,web false 7"];
    assert_eq!(agent.calls(), calls);
    let applied = agent.applied();
    assert!(!applied[1].prune);
    assert_eq!(applied[1].services[1].stop_timeout.unwrap().seconds, 20);
}

#[tokio::test]
async fn dry_run_and_unconfirmed_apply_change_nothing() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let (_folder, path) = definitions_file(SERVICES);
    let plan = json(&endpoints, &format!("service apply {path} --prune --dry-run")).await;
    assert_eq!((&plan["applied"], &plan["revision"]), (&false.into(), &7.into()));
    let kinds: Vec<_> =
        plan["changes"].as_array().unwrap().iter().map(|change| (&change["name"], &change["kind"])).collect();
    let pair = |name: &str, kind: &str| (Value::from(name), Value::from(kind));
    let expected = [pair("api", "added"), pair("db", "removed"), pair("old", "removed"), pair("web", "changed")];
    assert_eq!(kinds, expected.iter().map(|(name, kind)| (name, kind)).collect::<Vec<_>>());
    assert_eq!(plan["shifts"][1]["to_node"], Value::Null);
    assert_eq!(plan["changes"][3]["fields"][0], "stop_timeout");

    let (code, line) = failure(&endpoints, &format!("service apply {path}")).await;
    assert_eq!(code, 2, "{line}");
    assert!(line.contains("--yes"), "{line}");
    assert!(agent.applied().iter().all(|request| request.dry_run));
}

#[tokio::test]
async fn standard_input_is_read_and_nothing_is_applied_twice() {
    let agent = MockAgent::start("n1").await;
    let mut apply = command(&[&agent.address], "service apply - --yes");
    let mut child = apply.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let toml = stdout(&[&agent.address], "service show db --toml").await;
    assert_eq!(toml, "[services.db]\ncommand = [\"/bin/db\"]\n");
    child.stdin.take().unwrap().write_all(toml.as_bytes()).await.unwrap();
    let output = child.wait_with_output().await.unwrap();
    assert!(output.status.success());
    assert_eq!(String::from_utf8(output.stdout).unwrap(), "no changes: the definitions already match revision 7\n");
    assert_eq!(agent.applied().len(), 1, "what is defined so already is not applied");
}

#[tokio::test]
async fn apply_errors_name_cause_and_remedy() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let (_folder, path) = definitions_file("[services.web]\ncommand = [\"/bin/web\"]\nplacment = { instances = 2 }\n");
    let (code, line) = failure(&endpoints, &format!("service apply {path} --yes")).await;
    assert_eq!(code, 2);
    assert!(line.contains(&format!("{path}:3: unknown key `placment`: did you mean `placement`?")), "{line}");
    assert!(agent.calls().is_empty());

    let (_folder, path) = definitions_file(SERVICES);
    let apply = format!("service apply {path} --yes");
    let invalid = "service api requires x, which does not exist; service web: level is too high";
    agent.script_replies([
        MockReply::Normal,
        MockReply::Refuse(refusal(Code::InvalidArgument, "SERVICE_INVALID", invalid)),
    ]);
    let (code, line) = failure(&endpoints, &apply).await;
    assert_eq!((code, line), (2, format!("error: {invalid} (SERVICE_INVALID)")));

    let conflict = refusal(Code::Aborted, "CONFLICT", "the service definitions have changed since that revision");
    agent.script_replies([MockReply::Normal, MockReply::Normal, MockReply::Refuse(conflict.clone())]);
    assert!(run(&endpoints, &apply).await.status.success(), "it is planned again");
    agent.script_replies([MockReply::Normal, MockReply::Normal, MockReply::Refuse(conflict)]);
    let (code, line) = stderr(&endpoints, &format!("{apply} --prune")).await;
    assert!(code == 5 && line.contains("nothing was changed: run the command again"), "{code}: {line}");
}

#[tokio::test]
async fn wait_ends_on_recovery_failed_service_or_timeout() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let (_folder, path) = definitions_file("[services.web]\ncommand = [\"/bin/web\"]\n");
    let apply = format!("service apply {path} --yes --wait");
    let steps = || watch_steps([data::recovery(), recovered()]);
    agent.watch_recovery(steps());
    let (code, progress) = stderr(&endpoints, &apply).await;
    assert_eq!(code, 0, "{progress}");
    assert_contains_all(&progress, &["level 1: waits for web/1 on n2 (starts: is not ready)"]);
    assert_contains_all(&progress, &["web/1 on n2: starting -> ready", "recovered after 2.1 s"]);

    agent.watch_recovery(steps());
    let plan = json(&endpoints, &apply).await;
    assert_eq!((&plan["applied"], &plan["recovery"]["stage"]), (&true.into(), &"recovered".into()));

    let mut failed = recovered();
    failed.instances[1].state = InstanceState::Failed.into();
    agent.watch_recovery(watch_steps([failed]));
    let (code, line) = stderr(&endpoints, &apply).await;
    assert_eq!(code, 10);
    assert!(line.contains("error: web/0 on n1 keeps failing; see `quorate service why web`"), "{line}");

    agent.watch_recovery(watch_steps([data::recovery()]));
    let (code, line) = stderr(&endpoints, "recovery --wait=3s").await;
    assert_eq!(code, 6);
    assert!(line.contains("not recovered within 3.0 s: recovery is at level 1 and waits for web/1 on n2"), "{line}");
}

#[tokio::test]
async fn services_are_listed_shown_and_explained() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let text = stdout(&endpoints, "service list").await;
    let rows: Vec<Vec<&str>> = text.lines().map(|line| line.split_whitespace().collect()).collect();
    assert_eq!(rows[1], ["db", "0", "0/1", "waiting", "n1", "run"], "{text}");
    assert_eq!(rows[2][..5], ["old", "0", "0/0", "disabled", "-"], "{text}");
    assert_eq!(rows[3], ["web", "1", "1/2", "starting", "n1,", "n2", "run"], "{text}");
    assert_eq!(rows[4], ["n3", "is", "drained:", "new", "disk"], "{text}");
    assert_eq!(rows[5], ["db", "is", "in", "maintenance:", "index"], "{text}");

    let details = json(&endpoints, "service show web").await;
    assert_eq!(details["service"]["state"], "starting");
    assert_eq!(details["definition"]["placement"]["instances"], 2);
    assert_eq!(details["definition"]["stop_timeout"], "5s");
    assert_eq!(details["instances"][1]["token"], serde_json::json!({"epoch": 9, "counter": 4}));
    let text = stdout(&endpoints, "service show web").await;
    let parts = ["State    starting, 1 of 2 ready", "web/1", "- web/1 on n2 is starting", "[services.web]"];
    assert_contains_all(&text, &parts);

    let output = run(&endpoints, "service why web").await;
    assert_eq!(output.status.code(), Some(10));
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(text, "web runs in part: 1 of 2 instances ready\n- web/1 on n2 is starting: is not ready\n");
    let output = run(&endpoints, "service why old -o json").await;
    assert_eq!((output.status.code(), output.stderr.len()), (Some(10), 0));
    let diagnosis: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((&diagnosis["runs"], &diagnosis["reasons"][0]["kind"]), (&false.into(), &"disabled".into()));
    assert_eq!(diagnosis["advice"][0], "quorate service enable old");

    agent.recovery(|current| *current = data::recovered());
    let text = stdout(&endpoints, "service why web").await;
    assert_eq!(text, "web runs: 2 of 2 instances ready, on n1, n2\n");
    let (code, line) = failure(&endpoints, "service why wbe").await;
    assert_eq!((code, line.as_str()), (4, "error: there is no service \"wbe\": did you mean \"web\"?"));
    agent.script_replies([MockReply::Refuse(refusal(Code::Unavailable, "QUORUM_LOST", "no leader")); 1]);
    agent.script_replies([MockReply::Refuse(refusal(Code::Unavailable, "QUORUM_LOST", "no leader")); 1]);
    let (code, line) = failure(&endpoints, "service why web").await;
    assert_eq!(code, 10);
    assert!(line.contains("without quorum"), "{line}");
}

#[tokio::test]
async fn control_commands_send_expected_requests() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let started = json(&endpoints, "service start web").await;
    assert_eq!(
        (&started["action"], &started["service"], &started["revision"]),
        (&"start".into(), &"web".into(), &8.into())
    );
    for args in
        ["service stop web db", "service restart web", "service enable old", "service disable web --reason broken"]
    {
        stdout(&endpoints, args).await;
    }
    assert_eq!(stdout(&endpoints, "service move web/1 n1").await, "web/1 moves to n1; see `quorate recovery`\n");
    let (code, line) = failure(&endpoints, "service move web n1").await;
    assert_eq!((code, line.contains("name one, from web/0 to web/1")), (2, true), "{line}");
    stdout(&endpoints, "service move db n2").await;
    stdout(&endpoints, "undrain n3").await;
    assert_eq!(
        stdout(&endpoints, "maintenance off --service db").await,
        "maintenance of db has ended; still in maintenance: db\n"
    );
    stdout(&endpoints, "maintenance confirm-stopped n3 --yes").await;
    let expected = [
        "Start web",
        "Stop web",
        "Stop db",
        "Restart web",
        "Enable old",
        "Disable web broken",
        "Move web/1 n1",
        "ListServices",
        "ListServices",
        "Move db/0 n2",
        "Undrain n3",
        "ListServices",
        "EndMaintenance /db",
        "GetRecovery",
        "ListServices",
        "ConfirmStopped n3",
    ];
    assert_eq!(agent.calls(), expected);
}

#[tokio::test]
async fn maintenance_begins_when_services_run_on_without_their_agents() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let mut unattended = recovered();
    unattended.instances.iter_mut().filter(|entry| entry.node_name == "n2").for_each(|entry| entry.unattended = true);
    let steps = || watch_steps([recovered(), unattended.clone()]);
    agent.watch_recovery(steps());
    let text = stdout(&endpoints, "maintenance on --node n2 --reason disk").await;
    assert_eq!(text, "n2 is in maintenance: nothing is started, stopped or checked\n");
    agent.watch_recovery(steps());
    let output = json(&endpoints, "maintenance on --node n2 --reason disk").await;
    let instances = output["recovery"]["instances"].as_array().unwrap();
    assert!(instances.iter().any(|entry| entry["node_name"] == "n2" && entry["unattended"] == true), "{output}");
    assert_eq!(agent.calls(), ["Maintain n2/ disk", "ListServices", "WatchRecovery"].repeat(2));
}

#[tokio::test]
async fn draining_waits_until_the_node_is_empty() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let mut empty = recovered();
    empty.instances.pop();
    agent.watch_recovery(watch_steps([recovered(), empty]));
    let drained = json(&endpoints, "drain n2 --reason disk --wait=60s").await;
    assert_eq!((&drained["action"], &drained["node_name"]), (&"drain".into(), &"n2".into()));
    assert_eq!(drained["recovery"]["instances"].as_array().unwrap().len(), 2, "{drained}");
    assert_eq!(agent.calls(), ["GetRecovery", "Drain n2 disk", "ListServices", "WatchRecovery"]);
}

#[tokio::test]
async fn remove_leaves_other_services_unchanged() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let text = stdout(&endpoints, "service remove old --yes").await;
    assert!(text.starts_with("- old is removed\n"), "{text}");
    let last = agent.applied().pop().unwrap();
    assert_eq!((last.prune, last.expected_revision, last.services.len()), (true, 7, 2));
    let (code, line) = failure(&endpoints, "service remove web nothing --yes").await;
    assert_eq!(code, 4, "{line}");
    assert_eq!(agent.applied().len(), 2);
}

#[tokio::test]
async fn recovery_is_shown_forecast_and_watched() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let text = stdout(&endpoints, "recovery").await;
    assert_contains_all(&text, &["Recovery     level 1", "Waits for    web/1 on n2", "level 0"]);
    assert_contains_all(&text, &["    web/1  n2    starting", "store", "n3 is drained: new disk"]);
    let current = json(&endpoints, "recovery").await;
    assert_eq!((&current["recovery"]["stage"], &current["recovery"]["level"]), (&"level".into(), &1.into()));
    assert_eq!(current["recovery"]["since_seconds"], 1.5);
    assert_eq!(current["recovery"]["nodes"][2]["participants"][0]["phase"], "prepare");

    let shifts = stdout(&endpoints, "recovery what-if --fail n1,n2 --drain n3").await;
    assert!(shifts.contains("web/1     n2    nowhere  n1: is drained"), "{shifts}");
    assert!(agent.calls().contains(&"Explain n1,n2 n3".to_owned()));

    let no_leader =
        || v1::WatchRecoveryResponse { header: None, message: Some(Message::NoRecovery(v1::NoRecovery {})) };
    let send = |state| Step::Send(data::recovery_message(state));
    let script = || vec![send(data::recovery()), send(recovered()), Step::Send(no_leader()), Step::Hang];
    agent.watch_recovery(script());
    let mut process = RunningCommand::start(&endpoints, "recovery --watch -o json");
    assert_eq!(process.next_json().await["recovery"]["stage"], "level");
    assert_eq!(process.next_json().await["recovery"]["took_seconds"], 2.1);
    assert_eq!(process.next_json().await["recovery"], Value::Null);
    assert_eq!(process.interrupt().await, Some(0));

    agent.watch_recovery(script());
    let mut process = RunningCommand::start(&endpoints, "recovery --watch");
    for part in ["epoch 9: n1 leads", "level 1: waits for", "starting -> ready", "recovered after 2.1 s", "no leader"] {
        let line = process.next_line().await;
        assert!(line.contains(part), "{part} is not in {line}");
    }
    assert_eq!(process.interrupt().await, Some(0));
}
