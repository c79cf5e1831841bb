//! Tests that a command does not outlast its grant when `quorate` or its guard is paused or killed.

use std::fs;

use quorate_tests::{Cli, wait_until};
use tokio::process::Child;

use crate::cli::support::{is_running, send_signal, single_node};

/// `quorate`, and the ids of the processes below it.
struct Holder {
    quorate: Child,
    guard: u32,
    command: u32,
    worker: u32,
}

impl Holder {
    async fn start(cli: &Cli, line: &str) -> Self {
        let file = tempfile::NamedTempFile::new().unwrap();
        let script = format!("setsid sleep 600 & echo $PPID $$ $! >{}; wait", file.path().display());
        let quorate = cli.start(&args(line, &script));
        let read = || fs::read_to_string(&file).unwrap();
        wait_until("the command runs", async || read().ends_with('\n')).await;
        let ids: Vec<u32> = read().split_whitespace().map(|id| id.parse().unwrap()).collect();
        Self { quorate, guard: ids[0], command: ids[1], worker: ids[2] }
    }
}

fn args<'a>(line: &'a str, script: &'a str) -> Vec<&'a str> {
    line.split(' ').chain(["--ttl", "5s", "--", "sh", "-c", script]).collect()
}

#[tokio::test]
async fn s1_command_of_paused_holder_ends_before_next_one_starts() {
    let (_cluster, cli) = single_node().await;
    let check = async |line| {
        let mut first = Holder::start(&cli, line).await;
        send_signal("STOP", first.quorate.id().unwrap());
        // Ctrl-Z reaches the guard, too.
        send_signal("TSTP", first.guard);
        let script = format!("kill -0 {} || kill -0 {} || echo alone", first.command, first.worker);
        let output = cli.run(&args(line, &script)).await;
        assert_eq!(output.stdout, "alone\n", "{line}: {output:?}");
        send_signal("CONT", first.quorate.id().unwrap());
        assert_eq!(first.quorate.wait().await.unwrap().code(), Some(9), "{line}");
    };
    tokio::join!(
        check("lock a"),
        check("elect b"),
        check("bind c x --wait 1m"),
        check("once d --every 100years --retry")
    );
}

#[tokio::test]
async fn s1_killed_guard_leaves_no_process() {
    let (_cluster, cli) = single_node().await;
    let mut holder = Holder::start(&cli, "lock a").await;
    send_signal("KILL", holder.guard);
    assert_eq!(holder.quorate.wait().await.unwrap().code(), Some(137));
    assert!(!is_running(holder.command) && !is_running(holder.worker));
}

#[tokio::test]
async fn s1_command_ends_without_help_of_quorate_or_guard() {
    let (_cluster, cli) = single_node().await;
    let holder = Holder::start(&cli, "lock a").await;
    send_signal("STOP", holder.quorate.id().unwrap());
    send_signal("KILL", holder.guard);
    wait_until("the command is gone", async || !is_running(holder.command)).await;
    send_signal("CONT", holder.quorate.id().unwrap());
    wait_until("its worker is gone", async || !is_running(holder.worker)).await;
}

#[tokio::test]
async fn s1_grant_lasts_until_the_processes_of_its_command_have_ended() {
    let (_cluster, cli) = single_node().await;
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name).display().to_string();
    for (line, name) in [("lock a", "lock"), ("once b --every 100years", "once")] {
        let script = format!("(sleep 1; echo done >{}) >/dev/null 2>&1 &", file(name));
        cli.stdout(&args(line, &script)).await;
        assert_eq!(fs::read_to_string(file(name)).unwrap(), "done\n");
    }
    let failed = cli.run(&args("lock a", "sleep 600 >/dev/null 2>&1 & echo $!; exit 3")).await;
    assert_eq!((failed.code, is_running(failed.stdout.trim().parse().unwrap())), (3, false));
}
