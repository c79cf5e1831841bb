//! Tests of `quorate upgrade`.

use std::fs;

use quorate::v1;
use quorate_tests::{agent_program, services::ServiceFixture, wait_until};

use crate::upgrade::support::*;

const NODES: [&str; 3] = ["n1", "n2", "n3"];

#[tokio::test(flavor = "multi_thread")]
async fn one_endpoint_upgrades_all_nodes_and_the_leader_goes_last() {
    let (previous, fixture) = (PreviousRelease::find(), ServiceFixture::default());
    let mut cluster = previous.plan(3).form_quorate().await;
    let (cli, client) = (cluster.cli(&["n1"]), client(&cluster));
    let services = vec![fixture.everywhere("web")];
    client.apply_services(v1::ApplyServicesRequest { services, ..<_>::default() }).await.unwrap();
    let started = fixture.wait_for_lines(3).await;
    cli.stdout(&["recovery", "--wait"]).await;
    assert!(cli.stdout(&["upgrade"]).await.contains("Nothing to do"));

    NODES.iter().for_each(|node| cluster.agent_mut(node).spec_mut().install(agent_program()));
    let plan = cli.json(&["upgrade"]).await;
    assert_eq!(plan["nodes"][2]["role"], "leader", "{plan}");
    assert_eq!(plan["nodes"][0]["kept_services"][0], "web", "{plan}");
    assert_eq!(running_program(&cluster, "n1"), previous.file("quorated"), "a plan restarts nothing");
    let restarted = cli.json_lines(&[&UPGRADE_ARGS[..], &["--accept-lockout"]].concat()).await;
    let names = |all: &[serde_json::Value]| all.iter().map(|entry| entry["node_name"].clone()).collect::<Vec<_>>();
    assert_eq!(names(&restarted), names(plan["nodes"].as_array().unwrap()));
    assert!(NODES.iter().all(|node| running_program(&cluster, node) == agent_program().canonicalize().unwrap()));
    assert_eq!((fixture.lines(), client.services().await.unwrap().maintenance), (started, vec![]));

    // The runners were started by the previous program, and are still children of its process.
    cli.stdout(&["service", "stop", "--wait", "web"]).await;
    let children = |pid| fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap();
    wait_until("no zombie is left", async || cluster.agents().iter().all(|agent| children(agent.pid()).is_empty()))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_config_bad_program_or_missing_voter_blocks_upgrade() {
    let mut plan = plan_with(agent_program(), 3);
    plan.specs()[1].configure("");
    let mut cluster = plan.form_quorate().await;
    let (cli, client) = (cli(&cluster), client(&cluster));
    let assert_refused = async |expected: &str| {
        let output = cli.run(&[&UPGRADE_ARGS[..], &["--all"]].concat()).await;
        output.assert_exit(5, expected);
    };
    let before = client.programs(None).await.unwrap().programs;

    let file = cluster.agent("n2").spec().data.with_extension("toml");
    fs::write(&file, "no_such_key = 1").unwrap();
    assert_refused("no_such_key").await;
    let error = client.restart_agent("n2", &before[1].boot_id).await.unwrap_err();
    assert_eq!(error.reason(), Some(&quorate::Reason::ClusterState), "{error}");
    fs::write(&file, "tls.peer = { mode = 'allow', certificate = '/no.pem', key = '/no.key', ca = '/no.ca' }").unwrap();
    assert_refused("cannot read /no.").await;
    fs::write(&file, "").unwrap();

    cluster.agent_mut("n2").spec_mut().install("/bin/false".as_ref());
    assert_refused("would not start").await;
    cluster.agent_mut("n2").spec_mut().install(agent_program());

    // A repeated request names a run that is over.
    client.restart_agent("n2", &before[0].boot_id).await.unwrap();
    cluster.agent_mut("n3").sigkill();
    cluster.quorum_all().await;
    assert_refused("n3").await;
    assert_eq!(client.programs(None).await.unwrap().programs, before[..2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn upgrade_stops_at_failed_node_and_rerun_completes_it() {
    let mut cluster = plan_with(agent_program(), 3).form_quorate().await;
    let (cli, client) = (cli(&cluster), client(&cluster));
    let first = cli.json(&["upgrade", "--all"]).await["nodes"][0]["node_name"].as_str().unwrap().to_owned();
    // This program passes the check, and fails when it is to run.
    let broken = cluster.agent(&first).spec().data.with_extension("sh");
    let script =
        format!("#!/bin/sh\ncase \"$*\" in *--describe) exec {} \"$@\";; esac\nexit 1\n", agent_program().display());
    fs::write(broken.with_extension("txt"), script).unwrap();
    let installed = std::process::Command::new("install").arg(broken.with_extension("txt")).arg(&broken).status();
    assert!(installed.unwrap().success());
    cluster.agent_mut(&first).spec_mut().install(&broken);
    let others = async || {
        let all = client.programs(None).await.unwrap().programs;
        all.into_iter().filter(|entry| entry.node_name != first).map(|entry| entry.boot_id).collect::<Vec<_>>()
    };
    let before = others().await;

    let output = cli.run(&[&UPGRADE_ARGS[..], &["--all", "--wait=10s"]].concat()).await;
    output.assert_exit(11, &format!("stopped at {first}"));
    assert!(output.stderr.contains(&format!("{first} is still in maintenance")), "{output:?}");
    assert_eq!((others().await, cluster.agent_mut(&first).exit().await.code()), (before, Some(1)));

    cluster.agent_mut(&first).spec_mut().install(agent_program());
    cluster.agent_mut(&first).restart();
    cluster.quorum_all().await;
    cli.stdout(&UPGRADE_ARGS).await;
    assert_eq!(client.services().await.unwrap().maintenance, []);
}

#[tokio::test(flavor = "multi_thread")]
async fn q7_concurrent_upgrades_are_serialized() {
    let cluster = plan_with(agent_program(), 3).form_quorate().await;
    let (cli, client) = (cli(&cluster), client(&cluster));
    let before = client.programs(None).await.unwrap().programs;
    // Both commands wait behind this holder, so they start at the same time.
    let session = client.open_session(<_>::default()).await.unwrap();
    session.acquire(v1::LockClaim { path: "quorate-upgrade".into(), ..<_>::default() }).await.unwrap();
    let upgrade = async |node| cli.run(&[&UPGRADE_ARGS[..], &["--all", node]].concat()).await;
    let release = async {
        wait_until("two waiters", async || client.lock("quorate-upgrade").await.unwrap().waiting == 2).await;
        assert_eq!(client.programs(None).await.unwrap().programs, before);
        session.close().await.unwrap();
    };
    let (first, second, ()) = tokio::join!(upgrade("n1"), upgrade("n2"), release);
    assert_eq!((first.code, second.code), (0, 0), "{first:?} {second:?}");
    let views = cluster.agent("n3").log();
    assert!(!views.contains(r#"members=["n3"]"#), "{views}");
}
