//! Tests of the CLI commands with which scripts hold locks, elections, names and places at barriers.

use std::{
    fs,
    path::Path,
    process::Stdio,
    time::{Duration, Instant},
};

use quorate_tests::{Agent, Cli, Plan, agent_program, wait_until};
use serde_json::Value;

use crate::cli::support::{is_running, send_signal, spawn, three_nodes};

async fn holders(cli: &Cli, lock: &str) -> Vec<Value> {
    cli.json(&["lock", lock, "--show"]).await["holders"].as_array().unwrap().clone()
}

#[tokio::test]
async fn a_command_runs_while_a_lock_is_held() {
    let (_cluster, cli) = three_nodes(&[]).await;
    let script = "echo $QUORATE_LOCK $QUORATE_TOKEN $QUORATE_EPOCH.$QUORATE_COUNTER; exit 3";
    let output = cli.run(&["lock", "a/b", "--", "sh", "-c", script]).await;
    let fields: Vec<&str> = output.stdout.split_whitespace().collect();
    assert_eq!((output.code, fields[0], fields[1]), (3, "a/b", fields[2]), "{output:?}");
    assert_eq!(output.stderr, "", "the command has said why it failed");
    assert!(holders(&cli, "a/b").await.is_empty(), "it is free at once");
    assert_eq!(cli.run(&["lock", "a/b", "--", "sh", "-c", "kill -9 $$"]).await.code, 137);
    assert_eq!(cli.run(&["lock", "a/b", "--", "/no/such/command"]).await.code, 127);
    assert_eq!(cli.run(&["lock", "a//b", "--", "true"]).await.code, 2);
    // The parent of the shell is quorate.
    let ignoring = "trap '' CHLD; exec /proc/$PPID/exe lock c/d -- sh -c 'exit 4'";
    let output = cli.run(&["lock", "a/b", "--", "sh", "-c", ignoring]).await;
    assert_eq!((output.code, output.stderr.as_str()), (4, ""), "exit codes are known also when SIGCHLD was ignored");

    let mut held = cli.follow(&["lock", "a/b", "--value", "me"]);
    let event = held.next().await;
    assert_eq!((&event["event"], &event["path"]), (&"held".into(), &"a/b".into()));
    assert_eq!(holders(&cli, "a/b").await[0]["value"], "me");
    cli.run(&["lock", "a/b", "--no-wait", "--", "true"]).await.assert_exit(8, "NAME_HELD");
    cli.run(&["lock", "a/b", "--wait", "200ms", "--", "true"]).await.assert_exit(8, "timed out after 200ms");
    let waiting = spawn(&cli, &["lock", "a/b", "--", "echo", "mine"]);
    wait_until("it queues", async || cli.json(&["lock", "a/b", "--show"]).await["waiting"] == 1).await;
    assert_eq!(held.interrupt().await, Some(0));
    let after = waiting.await.unwrap();
    assert_eq!((after.code, after.stdout.as_str()), (0, "mine\n"), "{after:?}");
    let mut gpu_holder = cli.follow(&["lock", "gpu", "--limit", "2"]);
    gpu_holder.next().await;
    let shown = cli.json(&["lock", "gpu", "--show"]).await;
    assert_eq!((&shown["holder_count"], &shown["limit"]), (&1.into(), &2.into()), "{shown}");
    assert_eq!(gpu_holder.interrupt().await, Some(0));
    assert_eq!(cli.json(&["sessions"]).await["sessions"].as_array().unwrap().len(), 0, "all were closed");
}

#[tokio::test]
async fn s1_a_command_is_stopped_before_anybody_else_has_its_lock() {
    let (mut cluster, cli) = three_nodes(&[]).await;
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name).display().to_string();
    let (ready, term_marker) = (file("ready"), file("asked"));
    // The command records SIGTERM, but does not exit.
    let script = format!("trap 'echo >{term_marker}' TERM; echo >{ready}; while :; do sleep 0.1; done");
    let running = spawn(&cli, &["lock", "a", "--ttl", "8s", "--", "sh", "-c", &script]);
    wait_until("it runs", async || Path::new(&ready).exists()).await;

    // The loss of one agent does no harm.
    cluster.agent_mut("n1").sigkill();
    let killed = Instant::now();
    let others = cluster.cli(&["n2", "n3"]);
    wait_until("more than the session's time passes", async || {
        assert_eq!(holders(&others, "a").await.len(), 1, "it was lost");
        killed.elapsed() > Duration::from_secs(9)
    })
    .await;
    assert!(!Path::new(&term_marker).exists() && !running.is_finished());

    // Without a responding agent, the session cannot be kept alive.
    for name in ["n2", "n3"] {
        cluster.agent(name).sigstop();
    }
    let stopped = running.await.unwrap();
    stopped.assert_exit(9, "lock 'a' was lost");
    assert!(!stopped.stderr.contains("cannot run"), "{stopped:?}");
    assert!(Path::new(&term_marker).exists(), "it was asked first");
    cluster.agents().iter().filter(|agent| agent.is_running()).for_each(Agent::sigcont);
}

/// Whichever signal ends `quorate`, no process of its command runs beside the next holder.
#[tokio::test]
async fn s1_a_lock_leaves_no_process_behind() {
    let (_cluster, cli) = three_nodes(&[]).await;
    let folder = tempfile::tempdir().unwrap();
    // The shell waits for its own child, which does not get the shell's signals.
    let pid_file = |number: usize| folder.path().join(number.to_string());
    for (number, signal) in ["TERM", "QUIT", "USR1", "KILL"].into_iter().enumerate() {
        let file = pid_file(number).display().to_string();
        let script = format!("setsid sleep 1000 & echo $! >{file}.new; mv {file}.new {file}; wait; true");
        let running = spawn(&cli, &["lock", "a", "--ttl", "5s", "--", "sh", "-c", &script]);
        wait_until("it runs", async || pid_file(number).exists()).await;
        let session = &holders(&cli, "a").await[0]["session_id"];
        let sessions = cli.json(&["sessions"]).await;
        let holder =
            sessions["sessions"].as_array().unwrap().iter().find(|entry| entry["session_id"] == *session).unwrap();
        let pid = holder["label"].as_str().unwrap().trim_start_matches("quorate ").to_owned();
        send_signal(signal, pid);
        // `quorate` may or may not have been killed by the signal.
        let _ = running.await;
        let child: u32 = fs::read_to_string(pid_file(number)).unwrap().trim().parse().unwrap();
        wait_until("its children are gone", async || !is_running(child)).await;
    }
}

/// `timeout -s KILL` and job control do this.
#[tokio::test]
async fn s1_a_command_ends_when_the_process_group_of_quorate_is_killed() {
    let (cluster, _) = three_nodes(&[]).await;
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("pid");
    let script = format!("echo $$ >{0}.new; mv {0}.new {0}; exec sleep 100", file.display());
    let mut quorate = tokio::process::Command::new(agent_program().with_file_name("quorate"));
    quorate.args(["--endpoint", cluster.agent("n1").api(), "lock", "a", "--", "sh", "-c", &script]);
    let quorate = quorate.stdin(Stdio::null()).process_group(0).kill_on_drop(true).spawn().unwrap();
    wait_until("it runs", async || file.exists()).await;
    send_signal("KILL", format!("-{}", quorate.id().unwrap()));
    let command: u32 = fs::read_to_string(&file).unwrap().trim().parse().unwrap();
    wait_until("the command is gone", async || !is_running(command)).await;
}

#[tokio::test]
async fn wait_flag_covers_held_names_and_missing_agent() {
    let mut cluster = Plan::new(1).form_quorate().await;
    let cli = cluster.cli(&["n1"]);
    assert_eq!(cli.run(&["lock", "free", "--wait", "0s", "--", "true"]).await.code, 0);
    let mut web = cli.follow(&["bind", "web", "1"]);
    web.next().await;
    cli.run(&["bind", "web", "2", "--wait", "300ms", "--", "true"]).await.assert_exit(8, "timed out after 300ms");
    let next = spawn(&cli, &["bind", "web", "2", "--wait", "1m", "--", "echo", "bound"]);
    assert_eq!(web.interrupt().await, Some(0));
    assert_eq!(next.await.unwrap().stdout, "bound\n");
    // No agent runs yet.
    cluster.agent_mut("n1").sigkill();
    let early = spawn(&cli, &["lock", "early", "--wait", "1m", "--", "echo", "held"]);
    cluster.agent_mut("n1").restart();
    let early = early.await.unwrap();
    assert_eq!((early.code, early.stdout.as_str()), (0, "held\n"), "{early:?}");
}

#[tokio::test]
async fn elect_again_campaigns_after_command_ends() {
    let (_cluster, cli) = three_nodes(&[]).await;
    let folder = tempfile::tempdir().unwrap();
    let terms = folder.path().join("terms");
    let script = format!("echo >>{}; exit 1", terms.display());
    let candidate = cli.follow(&["elect", "office", "--again", "--", "sh", "-c", &script]);
    wait_until("it has led twice", async || fs::read(&terms).is_ok_and(|terms| terms.len() >= 2)).await;
    assert!(candidate.interrupt().await.is_some());
}

#[tokio::test]
async fn another_candidate_leads_when_the_first_is_killed() {
    let (_cluster, cli) = three_nodes(&[]).await;
    let mut observed = cli.follow(&["elect", "office", "--observe"]);
    assert_eq!(observed.next().await["leader"], Value::Null);
    let mut first = cli.follow(&["elect", "office", "--value", "one", "--ttl", "5s"]);
    assert_eq!(first.next().await["event"], "leading");
    assert_eq!(observed.next().await["leader"]["value"], "one");
    let second = spawn(&cli, &["elect", "office", "--value", "two", "--", "echo", "two leads"]);
    wait_until("two stands for it", async || {
        let list = cli.json(&["sessions"]).await;
        list["sessions"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|session| session["paths"] == serde_json::json!(["office"]))
            .count()
            == 2
    })
    .await;
    drop(first);
    let after = second.await.unwrap();
    assert_eq!((after.code, after.stdout.as_str()), (0, "two leads\n"), "{after:?}");
    let mut leaders = Vec::new();
    while leaders.last() != Some(&Value::Null) || leaders.len() < 2 {
        leaders.push(observed.next().await["leader"]["value"].clone());
    }
    assert!(leaders.contains(&"two".into()), "{leaders:?}");
    assert!(cli.stdout(&["elect", "office", "--show"]).await.contains("no leader"));
}

#[tokio::test]
async fn names_are_bound_listed_and_watched() {
    let (cluster, cli) = three_nodes(&[]).await;
    let mut watch = cluster.cli(&["n3"]).follow(&["watch", "services/"]);
    let first = watch.next().await;
    assert_eq!((&first["event"], &first["bindings"]), (&"snapshot".into(), &serde_json::json!([])));
    let mut web = cli.follow(&["bind", "services/web", "10.0.0.1:80"]);
    assert_eq!(web.next().await["event"], "bound");
    let event = watch.next().await;
    assert_eq!((&event["event"], &event["binding"]["value"]), (&"bound".into(), &"10.0.0.1:80".into()));
    cli.run(&["bind", "services/web", "10.0.0.2:80", "--", "true"]).await.assert_exit(5, "");
    let names = cli.json(&["names", "services"]).await;
    assert_eq!(
        (&names["bindings"][0]["path"], &names["bindings"][0]["kind"]),
        (&"services/web".into(), &"binding".into())
    );
    assert!(cli.stdout(&["names"]).await.contains("services/web"));
    assert_eq!(web.interrupt().await, Some(0));
    let event = watch.next().await;
    assert_eq!((&event["event"], &event["reason"]), (&"unbound".into(), &"closed".into()));
}

#[tokio::test]
async fn b1_scripts_pass_barrier_together() {
    let (_cluster, cli) = three_nodes(&[]).await;
    let enter = |name: &'static str, more: &[&str]| {
        let command = ["--", "sh", "-c", "echo $QUORATE_BARRIER"];
        spawn(&cli, &[&["barrier", "enter", name, "--count", "3"], more, &command].concat())
    };
    let first = [enter("start", &[]), enter("start", &[])];
    wait_until("two are there", async || {
        let shown = cli.run(&["barrier", "show", "start", "-o", "json"]).await;
        shown.code == 0 && serde_json::from_str::<Value>(&shown.stdout).unwrap()["barriers"][0]["missing"] == 1
    })
    .await;
    assert!(cli.stdout(&["barrier", "list"]).await.contains("gathering"));
    let refused = cli.run(&["barrier", "enter", "start", "--count", "2"]).await;
    refused.assert_exit(5, "BARRIER_MISMATCH");
    refused.assert_exit(5, "settings: count 3 instead of count 2");
    let third = enter("start", &[]).await.unwrap();
    for passed in first {
        assert_eq!(passed.await.unwrap().stdout, "start\n");
    }
    assert_eq!((third.code, third.stdout.as_str()), (0, "start\n"), "{third:?}");

    let inside = [enter("work", &["--double"]), enter("work", &["--double"]), enter("work", &["--double"])];
    for left in inside {
        let left = left.await.unwrap();
        assert_eq!((left.code, left.stdout.as_str()), (0, "work\n"), "{left:?}");
    }
    let broken = cli.run(&["barrier", "enter", "late", "--count", "2", "--deadline", "300ms"]).await;
    broken.assert_exit(5, "BARRIER_BROKEN");
    cli.run(&["barrier", "enter", "late", "--count", "2", "--wait", "300ms"]).await.assert_exit(8, "");
    assert_eq!(cli.run(&["barrier", "enter", "late"]).await.code, 2, "it must be said whom it waits for");
    assert_eq!(cli.run(&["barrier", "show", "nowhere"]).await.code, 4);

    for _ in 0..2 {
        cli.stdout(&["barrier", "enter", "ready", "--count", "1", "--stays-open"]).await;
    }
    assert!(cli.stdout(&["barrier", "show", "ready"]).await.contains("open"), "though nobody is there any more");
    cli.stdout(&["barrier", "close", "ready"]).await;
    let missing = ["barrier", "enter", "ready", "--count", "2", "--stays-open", "--wait", "300ms"];
    assert_eq!(cli.run(&missing).await.code, 8, "it waits again");

    // A worker dies silently and returns: it counts as one of the two participants, not as both.
    let worker = ["barrier", "enter", "round", "--count", "2", "--participant", "w1"];
    let mut crashed = cli.start(&worker);
    cli.wait_for_success(&["barrier", "show", "round"]).await;
    crashed.kill().await.unwrap();
    let again = spawn(&cli, &worker);
    wait_until("it has its place again", async || {
        let shown = cli.json(&["barrier", "show", "round"]).await;
        let arrived = shown["barriers"][0]["arrived_session_ids"].as_array().map(Vec::len);
        let sessions = cli.json(&["sessions"]).await["sessions"].as_array().map(Vec::len);
        (arrived, sessions) == (Some(1), Some(2))
    })
    .await;
    let other = spawn(&cli, &["barrier", "enter", "round", "--count", "2", "--participant", "w2"]);
    assert_eq!((again.await.unwrap().code, other.await.unwrap().code), (0, 0));
}

#[tokio::test]
async fn b4_commands_get_their_ranks_and_all_values() {
    let (_cluster, cli) = three_nodes(&[]).await;
    let script = ["--", "sh", "-c", r#"echo "[$QUORATE_RANK, $QUORATE_SIZE, $QUORATE_PARTICIPANTS]""#];
    let enter =
        |name| ["barrier", "enter", "start", "--least", "2", "--most", "2", "--participant", name, "--value", name];
    let second = spawn(&cli, &[&enter("w2")[..], &script].concat());
    let first = cli.json(&enter("w1")).await;
    assert_eq!((first["rank"].as_u64(), first["participants"][1]["value"].as_str()), (Some(0), Some("w2")));
    let second: Value = serde_json::from_str(&second.await.unwrap().stdout).unwrap();
    assert_eq!(second, serde_json::json!([1, 2, first["participants"]]));
}

#[tokio::test]
async fn b5_a_failed_command_fails_the_others_and_errors_name_the_missing() {
    let (_cluster, cli) = three_nodes(&[]).await;
    let work = |name, command| {
        spawn(&cli, &["barrier", "enter", "work", "--count", "2", "--double", "--participant", name, "--", command])
    };
    let (good, bad) = (work("w1", "true"), work("w2", "false"));
    good.await.unwrap().assert_exit(5, "its command failed, by 'w2'");
    assert_eq!(bad.await.unwrap().code, 1);
    cli.run(&["barrier", "enter", "all", "--members", "--deadline", "300ms"]).await.assert_exit(5, "node n3");
    cli.run(&["barrier", "enter", "some", "--members", "--wait", "2s"]).await.assert_exit(8, "n3");
    cli.run(&["barrier", "enter", "typo", "--members", "role=bd"]).await.assert_exit(2, "no member");
}
