//! Tests of `quorate service`, `recovery` and `drain` against a real cluster that runs real processes.

use std::fs;

use quorate_tests::{Cli, services::LONG_TIMEOUTS};
use serde_json::Value;

use crate::cli::support::three_nodes;

/// How long recovery may take on a busy machine.
const WAIT: &str = "--wait=60s";

const SERVICES: &str = r#"
[services.seed]
command = ["/bin/sh", "-c", "exit 0"]
task = true

[services.db]
description = "Holds everything"
command = ["/bin/sleep", "1000"]
requires = ["seed"]
placement = { preferred = ["n1"] }
stop_timeout = "1s"

[services.web]
command = ["/bin/sleep", "1000"]
environment = { A = "1", B = "2", C = "3" }
after = ["seed"]
requires = ["db"]
placement = { instances = 2 }
stop_timeout = "1s"

[services.beacon]
command = ["/bin/sleep", "1000"]
placement = { every_member = true }
without_quorum = "carry-on"
stop_timeout = "1s"
"#;

/// Applies TOML, and waits until all services run.
async fn apply(cli: &Cli, toml: &str) -> Value {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("services.toml");
    fs::write(&path, toml).unwrap();
    cli.json(&["service", "apply", path.to_str().unwrap(), "--yes", WAIT]).await
}

fn states(list: &Value) -> Vec<(&str, &str)> {
    let services = list["services"].as_array().unwrap();
    services.iter().map(|entry| (entry["name"].as_str().unwrap(), entry["state"].as_str().unwrap())).collect()
}

/// The nodes where the instances of a service are ready, in their order.
fn nodes<'a>(recovery: &'a Value, service: &str) -> Vec<&'a str> {
    let instances = recovery["recovery"]["instances"].as_array().unwrap();
    let ready = instances.iter().filter(|entry| entry["service"] == service && entry["state"] == "ready");
    ready.map(|entry| entry["node_name"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn applied_services_run_and_export_unchanged() {
    let (_cluster, cli) = three_nodes(&LONG_TIMEOUTS).await;
    let applied = apply(&cli, SERVICES).await;
    assert_eq!((&applied["applied"], applied["changes"].as_array().unwrap().len()), (&true.into(), 4), "{applied}");
    assert_eq!(nodes(&applied, "db"), ["n1"], "{applied}");
    assert_eq!(nodes(&applied, "web").len(), 2, "{applied}");
    assert_eq!(nodes(&applied, "beacon").len(), 3, "{applied}");

    let list = cli.json(&["service", "list"]).await;
    assert_eq!(states(&list), [("beacon", "ready"), ("db", "ready"), ("seed", "ready"), ("web", "ready")], "{list}");
    let explanation = cli.stdout(&["service", "why", "web"]).await;
    assert!(explanation.starts_with("web runs: 2 of 2 instances ready"), "{explanation}");
    let tree = cli.stdout(&["recovery"]).await;
    assert!(tree.contains("recovered") && tree.contains("level 1") && tree.contains("    web/1"), "{tree}");

    // Applying the exported definitions changes nothing.
    let folder = tempfile::tempdir().unwrap();
    for name in ["seed", "db", "web", "beacon"] {
        let toml = cli.stdout(&["service", "show", name, "--toml"]).await;
        fs::write(folder.path().join(format!("{name}.toml")), toml).unwrap();
    }
    let again = cli.json(&["service", "apply", folder.path().to_str().unwrap(), "--prune", "--yes"]).await;
    assert_eq!((&again["applied"], &again["changes"]), (&false.into(), &Value::Array(Vec::new())), "{again}");

    // A change is shown with its values, and all errors are reported.
    let web = folder.path().join("web.toml");
    fs::write(&web, fs::read_to_string(&web).unwrap().replace("instances = 2", "instances = 1")).unwrap();
    let plan = cli.stdout(&["service", "apply", web.to_str().unwrap(), "--dry-run"]).await;
    assert!(plan.contains("~ web is changed") && plan.contains("placement.instances: 2 -> 1"), "{plan}");
    fs::write(
        &web,
        "[services.a]\ncommand = [\"x\"]\nafter = [\"none\"]\n[services.b]\ncommand = [\"x\"]\nafter = [\"nix\"]\n",
    )
    .unwrap();
    let refused = cli.run(&["service", "apply", web.to_str().unwrap(), "--yes"]).await;
    assert_eq!(refused.code, 2, "{refused:?}");
    assert!(refused.stderr.contains("names none") && refused.stderr.contains("names nix"), "{refused:?}");
}

#[tokio::test]
async fn operators_stop_move_drain_and_remove() {
    let (_cluster, cli) = three_nodes(&LONG_TIMEOUTS).await;
    apply(&cli, SERVICES).await;

    let stopped = cli.json(&["service", "stop", "db", WAIT]).await;
    assert!(nodes(&stopped, "db").is_empty(), "{stopped}");
    let explanation = cli.run(&["service", "why", "web"]).await;
    assert_eq!(explanation.code, 10, "{explanation:?}");
    assert!(
        explanation.stdout.contains("web requires db") && explanation.stdout.contains("quorate service start db"),
        "{explanation:?}"
    );
    assert_eq!(cli.json(&["service", "start", "db", WAIT]).await["action"], "start");

    let moved = cli.json(&["service", "move", "db", "n2", WAIT]).await;
    assert_eq!(nodes(&moved, "db"), ["n2"], "{moved}");
    let shifts = cli.json(&["recovery", "what-if", "--drain", "n2"]).await;
    let of_db = shifts["shifts"].as_array().unwrap().iter().find(|entry| entry["service"] == "db").unwrap();
    assert_eq!(of_db["from_node"], "n2", "{shifts}");
    let drained = cli.json(&["drain", "n2", "--reason", "new disk", WAIT]).await;
    let remaining = drained["recovery"]["instances"].as_array().unwrap();
    assert!(remaining.iter().all(|entry| entry["node_name"] != "n2"), "{drained}");
    cli.run(&["service", "move", "db", "n2"]).await.assert_exit(5, "");
    cli.json(&["undrain", "n2", WAIT]).await;

    cli.json(&["service", "disable", "beacon", "--reason", "too loud", WAIT]).await;
    cli.run(&["service", "start", "beacon"]).await.assert_exit(5, "");
    cli.json(&["service", "enable", "beacon", WAIT]).await;
    let removed = cli.json(&["service", "remove", "beacon", "web", "--yes", WAIT]).await;
    assert_eq!(removed["changes"].as_array().unwrap().len(), 2, "{removed}");
    let list = cli.json(&["service", "list"]).await;
    assert_eq!(states(&list), [("db", "ready"), ("seed", "ready")], "{list}");
    cli.run(&["service", "why", "web"]).await.assert_exit(4, "");
}

#[tokio::test]
async fn u4_a_wait_succeeds_only_when_services_stay_up() {
    let (_cluster, cli) = three_nodes(&LONG_TIMEOUTS).await;
    apply(&cli, SERVICES).await;
    let folder = tempfile::tempdir().unwrap();
    let (path, bad) = (folder.path().join("bad.toml"), folder.path().join("bad"));
    fs::write(&bad, "").unwrap();
    let command = format!("test ! -e {} && exec sleep 1000", bad.display());
    let definition = format!("[services.bad]\ncommand = ['/bin/sh', '-c', '{command}']\nrestart = {{ tries = 1 }}\n");
    fs::write(&path, definition).unwrap();
    let failed = cli.run(&["service", "apply", path.to_str().unwrap(), "--yes", WAIT]).await;
    failed.assert_exit(10, "keeps failing: exited with 1 (failed 2 times); see `quorate service why bad`");
    for command in [&["service", "restart", "bad", WAIT][..], &["recovery", WAIT]] {
        cli.run(command).await.assert_exit(10, "keeps failing");
    }
    let others = cli.run(&["service", "restart", "web", WAIT]).await;
    assert_eq!(others.code, 0, "what it does not need does not matter: {others:?}");
    fs::remove_file(&bad).unwrap();
    cli.json(&["service", "restart", "bad", WAIT]).await;
    cli.json(&["recovery", WAIT]).await;
}

#[tokio::test]
async fn recovery_is_watched_over_a_crash() {
    let (mut cluster, cli) = three_nodes(&LONG_TIMEOUTS).await;
    apply(&cli, SERVICES).await;
    let mut watch = cli.follow(&["recovery", "--watch"]);
    let first = watch.next().await;
    assert_eq!(first["recovery"]["stage"], "recovered", "{first}");
    let epoch = first["recovery"]["epoch"].as_u64().unwrap();

    cluster.kill_and_agree("n1").await;
    let last = loop {
        let now = watch.next().await;
        let recovery = &now["recovery"];
        let is_new_epoch = recovery["epoch"].as_u64().is_some_and(|now| now > epoch);
        if is_new_epoch && recovery["stage"] == "recovered" && !nodes(&now, "db").is_empty() {
            break now;
        }
    };
    assert_ne!(nodes(&last, "db"), ["n1"], "{last}");
    assert_eq!(nodes(&last, "web").len(), 2, "{last}");
    assert_eq!(watch.interrupt().await, Some(0));
}

/// The definitions are as large as the API accepts in one request, and larger than standard clients accept in one
/// response.
#[tokio::test]
async fn many_large_definitions_are_applied_at_once_and_listed() {
    let (_cluster, cli) = three_nodes(&LONG_TIMEOUTS).await;
    let folder = tempfile::tempdir().unwrap();
    let text = "x".repeat(5000);
    for round in 0..5 {
        let define = |number: usize| {
            format!(
                "[services.s{round}-{number}]\ncommand = [\"/bin/true\", \"{text}\"]\nplacement = {{ selector = {{ nowhere = \"x\" }} }}\n"
            )
        };
        let path = folder.path().join("services.toml");
        fs::write(&path, (0..190).map(define).collect::<String>()).unwrap();
        let applied = cli.json(&["service", "apply", path.to_str().unwrap(), "--yes", "--timeout=1m"]).await;
        assert_eq!(applied["changes"].as_array().map(Vec::len), Some(190));
    }
    let listed = cli.json(&["service", "list"]).await;
    assert_eq!(listed["services"].as_array().map(Vec::len), Some(950));
}
