//! Tests of the commands that follow members and quorum.

use std::{fs, path::Path};

use quorate_tests::{MAX_WAIT, services::LONG_TIMEOUTS, wait_for};

use crate::cli::support::{is_running, send_signal, single_node, spawn, three_nodes};

/// Waits until a file has this many lines, and returns them.
async fn wait_for_lines(file: &Path, count: usize) -> Vec<String> {
    wait_for(format!("{count} lines"), MAX_WAIT, async || {
        let lines = Vec::from_iter(fs::read_to_string(file).unwrap_or_default().lines().map(String::from));
        if lines.len() >= count { Ok(lines) } else { Err(format!("{lines:?}")) }
    })
    .await
}

#[tokio::test]
async fn m1_hook_misses_no_change_when_it_fails_or_all_agents_restart() {
    let (mut cluster, _) = three_nodes(&LONG_TIMEOUTS).await;
    let (cli, folder) = (cluster.cli(&["n1"]), tempfile::tempdir().unwrap());
    let (cursor, log) = (folder.path().join("cursor"), folder.path().join("log"));
    let hook = |script| ["members", "--cursor-file", cursor.to_str().unwrap(), "--", "sh", "-c", script];
    let script =
        format!(r#"echo "+$(printf '%s\n' $QUORATE_JOINED | sort | xargs) -$QUORATE_DEPARTED" >>{}"#, log.display());

    assert_eq!(cli.run(&hook("exit 3")).await.code, 3);
    let mut running = cli.start(&hook(&script));
    assert_eq!(wait_for_lines(&log, 1).await, ["+n1 n2 n3 -"]);
    cli.run(&hook("true")).await.assert_exit(2, "another `quorate members` uses it");
    wait_for_lines(&cursor, 1).await;
    send_signal("TERM", running.id().unwrap());
    assert!(running.wait().await.unwrap().success());

    cluster.kill_and_agree("n3").await;
    cluster.restart_and_agree("n3").await;
    let failed = cli.run(&hook("cat; exit 3")).await;
    assert!(failed.code == 3 && failed.stdout.contains(r#""kind":"lost","node_name":"n3""#), "{failed:?}");
    let mut running = cli.start(&hook(&script));
    assert_eq!(wait_for_lines(&log, 3).await[1..], ["+ -n3", "+n3 -"]);
    // The second start has replaced the cursor once its command has ended.
    wait_for("the hook to be idle", MAX_WAIT, async || {
        let children = fs::read_to_string(format!("/proc/{0}/task/{0}/children", running.id().unwrap()));
        children.unwrap_or_default().is_empty().then_some(()).ok_or("its command runs")
    })
    .await;
    send_signal("TERM", running.id().unwrap());
    running.wait().await.unwrap();

    cluster.kill_all();
    cluster.restart(&["n1", "n2"]);
    cluster.agree_all().await;
    let _running = cli.start(&hook(&script));
    assert_eq!(wait_for_lines(&log, 4).await[3], "+n1 n2 -n3");
}

#[tokio::test]
async fn m2_members_have_labels_and_addresses() {
    let (cluster, cli) = three_nodes(&["--label=role=db"]).await;
    let (view, nodes) = (cli.json(&["members"]).await, cli.json(&["nodes"]).await);
    let all = [&view["view"]["members"], &nodes["nodes"]].map(|list| list.as_array().unwrap().clone()).concat();
    assert!(all.len() > 3);
    for node in all {
        assert_eq!(node["labels"]["role"], "db");
        assert_eq!(node["api_address"], cluster.agent(node["node_name"].as_str().unwrap()).api());
    }
}

#[tokio::test]
async fn m3_command_has_ended_when_the_others_go_on_without_its_node() {
    let (mut cluster, _) = three_nodes(&LONG_TIMEOUTS).await;
    let folder = tempfile::tempdir().unwrap();
    for (name, is_frozen) in [("n3", false), ("n2", true)] {
        let file = folder.path().join(name);
        let script = format!("echo $$ >{}; exec sleep 600", file.display());
        let running = spawn(&cluster.cli(&[name]), &["quorum", "--", "sh", "-c", &script]);
        let pid = wait_for_lines(&file, 1).await[0].parse().unwrap();
        if is_frozen {
            cluster.agent(name).sigstop()
        } else {
            cluster.agent(name).sigterm()
        }
        let others = cluster.others(name);
        cluster.agree(&others).await;
        cluster.quorum_of(&others).await;
        assert!(!is_running(pid), "{name}");
        running.await.unwrap().assert_exit(9, "the command was killed");
        if !is_frozen {
            cluster.agent_mut(name).exit().await;
            cluster.restart_and_agree(name).await;
            cluster.wait_for_all_voters("n1").await;
        }
    }
}

#[tokio::test]
async fn command_under_quorum_gives_its_exit_code_or_does_not_start() {
    let (mut cluster, cli) = single_node().await;
    assert_eq!(cli.run(&["quorum", "--", "no-such-program"]).await.code, 127);
    cluster.kill_all();
    cli.run(&["quorum", "--wait=1s", "--", "true"]).await.assert_exit(8, "quorum: timed out");
    cluster.agent_mut("n1").spec_mut().flags.extend(LONG_TIMEOUTS.map(String::from));
    cluster.restart(&["n1"]);
    assert_eq!(
        cli.run(&["quorum", "--wait=1m", "--", "sh", "-c", "test $QUORATE_EPOCH -gt 1 && exit 3"]).await.code,
        3
    );
}
