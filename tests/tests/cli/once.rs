//! Tests of `quorate once`.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use quorate_tests::{Cli, agent_program, wait_until};
use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::Notify,
};

use crate::cli::operator::Operator;
use crate::cli::support::{send_signal, single_node, spawn};

/// A job whose period does not end during a test.
fn job(script: &str) -> [&str; 11] {
    ["once", "job", "--every", "100years", "--retry", "--ttl", "5s", "--", "sh", "-c", script]
}

/// The same job, if it is not safe to repeat.
fn single_job(script: &str) -> Vec<&str> {
    job(script).into_iter().filter(|arg| *arg != "--retry").collect()
}

async fn wait_for_queue(cli: &Cli, waiting: u32) {
    wait_until("one machine runs the job, and the others wait", async || {
        let lock = cli.json(&["lock", "once/job/.pending", "--show"]).await;
        lock["holder_count"] == 1 && lock["waiting"] == waiting
    })
    .await;
}

#[tokio::test]
async fn late_run_does_not_cancel_next_period() {
    let (_cluster, cli) = single_node().await;
    for (offset, expected) in [(3000, "ran\n"), (0, "ran\n"), (3000, "")] {
        let now = u64::try_from(UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap();
        tokio::time::sleep(Duration::from_millis(8000 - (now - offset) % 8000)).await;
        assert_eq!(cli.stdout(&["once", "job", "--every", "8s", "--", "echo", "ran"]).await, expected);
    }
}

#[tokio::test]
async fn run_of_the_next_period_waits_for_the_last_one() {
    let (_cluster, cli) = single_node().await;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().display();
    let script = format!("cd {path}; mkdir runs || exit 7; until [ -e end ]; do sleep 0.1; done; rmdir runs; echo ran");
    let args = ["once", "job", "--every", "1s", "--", "sh", "-c", &script];
    let first = spawn(&cli, &args);
    wait_until("the job runs", async || folder.path().join("runs").exists()).await;
    // This sleep ends the period.
    tokio::time::sleep(Duration::from_millis(1200)).await;
    let second = spawn(&cli, &args);
    wait_for_queue(&cli, 1).await;
    std::fs::write(folder.path().join("end"), "").unwrap();
    for end in [first.await.unwrap(), second.await.unwrap()] {
        assert_eq!((end.code, end.stdout.as_str()), (0, "ran\n"), "{end:?}");
    }
}

#[tokio::test]
async fn failed_job_is_not_done_and_is_repeated_only_on_request() {
    let (_cluster, cli) = single_node().await;
    assert_eq!(cli.run(&single_job("exit 7")).await.code, 7);
    let late = cli.run(&single_job("echo ran")).await;
    assert!(late.code == 10 && late.stdout.is_empty() && late.stderr.contains("add --retry"), "{late:?}");
    assert_eq!(cli.stdout(&job("echo ran")).await, "ran\n");
    assert_eq!(cli.stdout(&single_job("echo again")).await, "");
}

#[tokio::test]
async fn waiting_machine_reports_the_death_of_the_one_that_runs_the_job() {
    let (_cluster, cli) = single_node().await;
    let mut first = cli.start(&single_job("sleep 600"));
    cli.wait_for_output(&["value", "get", "once/job/.pending"], "started by").await;
    let second = spawn(&cli, &single_job("echo ran"));
    wait_for_queue(&cli, 1).await;
    first.kill().await.unwrap();
    let end = second.await.unwrap();
    assert_eq!((end.code, end.stdout.as_str()), (10, ""), "{end:?}");
}

#[tokio::test]
async fn service_without_a_rule_runs_a_job_on_its_own_paths() {
    let op = Operator::new(1).await;
    let once = format!("{} once job --every 100years", agent_program().with_file_name("quorate").display());
    let run = |flags| format!("{once} {flags} -- echo ran >>$DIR/log 2>&1");
    let script = [run(""), run("--service web"), run("--service web")].join("; ");
    op.apply(&format!("services.web = {{ task = true, command = [$SH, '{script}'] }}")).await;
    op.fixture.wait_for_lines(2).await;
    assert!(matches!(&op.fixture.lines()[..], [refusal, run] if refusal.contains("--service NAME") && run == "ran"));
    op.run("value list --paths-only").await.says("services/web/once/job");
}

#[tokio::test]
async fn failed_job_is_repeated_by_one_waiting_machine() {
    let (_cluster, cli) = single_node().await;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().display();
    let script = format!("cd {path}; if mkdir first; then until [ -e fail ]; do sleep 0.1; done; exit 7; fi; echo ran");
    let machines = [(); 3].map(|()| spawn(&cli, &job(&script)));
    wait_for_queue(&cli, 2).await;
    std::fs::write(folder.path().join("fail"), "").unwrap();
    let outputs = futures_util::future::try_join_all(machines).await.unwrap();
    let mut results: Vec<_> = outputs.iter().map(|end| (end.code, end.stdout.as_str())).collect();
    results.sort_unstable();
    assert_eq!(results, [(0, ""), (0, "ran\n"), (7, "")], "{outputs:?}");
    assert_eq!(cli.stdout(&job(&script)).await, "", "a late machine finds it done");
}

#[tokio::test]
async fn waiting_machine_reports_no_success_after_a_restore() {
    let (cluster, cli) = single_node().await;
    let client = cluster.agent("n1").client();
    let backup = client.backup().await.unwrap();
    let mut first = cli.start(&job("sleep 600"));
    wait_for_queue(&cli, 0).await;
    let second = spawn(&cli, &job("echo ran"));
    wait_for_queue(&cli, 1).await;
    client.restore(&backup, None, false).await.unwrap();
    first.kill().await.unwrap();
    let end = second.await.unwrap();
    assert_eq!((end.code, end.stdout.as_str()), (9, ""), "{end:?}");
}

#[tokio::test]
async fn waiting_machine_queues_again_after_its_session_has_expired() {
    let (_cluster, cli) = single_node().await;
    let mut first = cli.start(&job("sleep 600"));
    wait_for_queue(&cli, 0).await;
    let mut second = cli.start(&job("exit 7"));
    wait_for_queue(&cli, 1).await;
    let pid = Pid::from_raw(second.id().unwrap().cast_signed()).unwrap();
    for (signal, waiting) in [(Signal::STOP, 0), (Signal::CONT, 1)] {
        kill_process(pid, signal).unwrap();
        wait_for_queue(&cli, waiting).await;
    }
    first.kill().await.unwrap();
    assert_eq!(second.wait().await.unwrap().code(), Some(7));
}

#[tokio::test]
async fn success_is_recorded_after_the_marker_was_rewritten() {
    let (_cluster, cli) = single_node().await;
    let folder = tempfile::tempdir().unwrap();
    let [started_file, done] = ["began", "done"].map(|name| folder.path().join(name));
    let script = format!("touch {}; until [ -e {} ]; do sleep 0.1; done", started_file.display(), done.display());
    let first = spawn(&cli, &job(&script));
    wait_until("the job runs", async || started_file.exists()).await;
    // Rewrite the marker, as a machine that takes over does.
    let due = cli.stdout(&["value", "get", "once/job/.pending"]).await;
    cli.stdout(&["value", "put", "once/job/.pending", due.trim_end()]).await;
    std::fs::write(done, "").unwrap();
    assert_eq!(first.await.unwrap().code, 0);
    assert_eq!(cli.stdout(&job("echo ran")).await, "");
}

#[tokio::test]
async fn job_named_like_a_marker_does_not_repeat_another_job() {
    let (_cluster, cli) = single_node().await;
    assert_eq!(cli.stdout(&job("echo ran")).await, "ran\n");
    cli.stdout(&["once", "job/.pending", "--every", "1h", "--", "true"]).await;
    let refused = cli.run(&job("echo ran")).await;
    assert!(refused.code == 2 && refused.stdout.is_empty() && refused.stderr.contains("another job"), "{refused:?}");
}

#[tokio::test]
async fn success_during_a_pause_of_quorate_is_recorded() {
    let (_cluster, cli) = single_node().await;
    let folder = tempfile::tempdir().unwrap();
    let [started_file, done] = ["began", "done"].map(|name| folder.path().join(name));
    let script = format!("touch {}; until [ -e {} ]; do sleep 0.1; done", started_file.display(), done.display());
    let mut first = cli.start(&job(&script));
    let pid = Pid::from_raw(first.id().unwrap().cast_signed()).unwrap();
    wait_until("the job runs", async || started_file.exists()).await;
    kill_process(pid, Signal::STOP).unwrap();
    std::fs::write(done, "").unwrap();
    let is_free = async || cli.json(&["lock", "once/job/.pending", "--show"]).await["holder_count"] == 0;
    wait_until("the session expires", is_free).await;
    kill_process(pid, Signal::CONT).unwrap();
    assert!(first.wait().await.unwrap().success());
    assert_eq!(cli.stdout(&job("echo ran")).await, "");
}

#[tokio::test]
async fn job_of_killed_machine_is_taken_over() {
    let (_cluster, cli) = single_node().await;
    let mut first = cli.start(&job("sleep 600"));
    wait_for_queue(&cli, 0).await;
    let claimed = cli.stdout(&["value", "get", "once/job"]).await;
    let second = spawn(&cli, &job("echo ran"));
    wait_for_queue(&cli, 1).await;
    first.kill().await.unwrap();
    assert_eq!(second.await.unwrap().stdout, "ran\n");
    assert_ne!(cli.stdout(&["value", "get", "once/job"]).await, claimed, "the value names the second machine");
}

#[tokio::test]
async fn interrupted_job_stays_due_whatever_its_exit_code() {
    let (_cluster, cli) = single_node().await;
    // The parent of the shell is the guard, whose parent is quorate.
    let script = "trap 'exit 0' TERM; read _ _ _ quorate _ </proc/$PPID/stat; kill $quorate; sleep 60 & wait";
    assert_eq!(cli.run(&job(script)).await.code, 143);
    assert_eq!(cli.stdout(&job("echo ran")).await, "ran\n");
}

#[tokio::test]
async fn job_under_nohup_ignores_sighup() {
    let (_cluster, cli) = single_node().await;
    let inner = "read _ _ _ quorate _ </proc/$PPID/stat; kill -HUP $quorate $$; echo ran";
    let script = format!("nohup /proc/$PPID/exe once inner --every 100years --retry -- sh -c '{inner}'");
    assert_eq!(cli.stdout(&job(&script)).await, "ran\n");
}

#[tokio::test]
async fn import_does_not_repeat_the_job_that_made_the_export() {
    let (_cluster, cli) = single_node().await;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, cli.stdout(&job("/proc/$PPID/exe value export")).await).unwrap();
    cli.run(&["value", "import", "--mark-jobs-done", file.path().to_str().unwrap()]).await.assert_exit(0, "1 job of");
    assert_eq!(cli.stdout(&job("echo again")).await, "");
}

#[tokio::test]
async fn waiting_machine_takes_over_after_a_restart_of_the_cluster() {
    let (mut cluster, cli) = single_node().await;
    let _first = cli.start(&job("sleep 600"));
    wait_for_queue(&cli, 0).await;
    let second = spawn(&cli, &job("echo ran"));
    wait_for_queue(&cli, 1).await;
    cluster.kill_and_restart(&["n1"]);
    let second = second.await.unwrap();
    assert_eq!(second.stdout, "ran\n", "{second:?}");
}

#[tokio::test]
async fn children_of_a_failed_job_end_before_the_next_run() {
    let (_cluster, cli) = single_node().await;
    let child = cli.run(&job("sleep 60 >/dev/null 2>&1 & echo $!; kill $$")).await.stdout;
    let child: u32 = child.trim().parse().unwrap();
    assert_eq!(cli.stdout(&job(&format!("[ -e /proc/{child} ] || echo alone"))).await, "alone\n");
}

#[tokio::test]
async fn success_is_recorded_after_an_outage_that_ends_the_session() {
    let (mut cluster, cli) = single_node().await;
    let first = spawn(&cli, &job(&format!("kill -9 {}", cluster.agent("n1").pid())));
    cluster.agent_mut("n1").exit().await;
    // This sleep is the outage under test.
    tokio::time::sleep(Duration::from_secs(8)).await;
    cluster.agent_mut("n1").restart();
    assert_eq!(first.await.unwrap().code, 0);
    assert_eq!(cli.stdout(&job("echo again")).await, "");
}

#[tokio::test]
async fn c1_job_learns_that_its_change_was_made_although_the_output_failed() {
    let (_cluster, cli) = single_node().await;
    cli.run(&job("/proc/$PPID/exe value put a 1 >/dev/full")).await.assert_exit(1, "change has been made");
    assert_eq!(cli.stdout(&["value", "get", "a"]).await.trim(), "1");
}

#[tokio::test]
async fn refused_session_options_claim_no_period() {
    let (_cluster, cli) = single_node().await;
    for option in ["--ttl=2h", "--label=a\tb"] {
        assert_eq!(cli.run(&["once", "job", "--every=1week", "--retry", option, "--", "true"]).await.code, 2);
        assert_eq!(cli.stdout(&["value", "count"]).await.trim(), "0");
    }
}

#[tokio::test]
async fn waiting_machine_reports_no_success_after_the_record_was_made_again() {
    let (_cluster, cli) = single_node().await;
    let mut first = cli.start(&job("sleep 600"));
    wait_for_queue(&cli, 0).await;
    let waiting = spawn(&cli, &job("true"));
    wait_for_queue(&cli, 1).await;
    cli.stdout(&["value", "delete", "once/job"]).await;
    let again = spawn(&cli, &job("exit 7"));
    wait_for_queue(&cli, 2).await;
    first.kill().await.unwrap();
    assert_eq!((waiting.await.unwrap().code, again.await.unwrap().code), (9, 7));
}

#[tokio::test]
async fn signal_before_the_record_reports_the_success() {
    let (cluster, cli) = single_node().await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let (agent, path) = (cluster.agent("n1").pid(), file.path().display());
    let script = format!("kill -9 {agent}; read _ _ _ quorate _ </proc/$PPID/stat; echo $PPID $quorate >{path}");
    let (run, read) = (spawn(&cli, &job(&script)), || std::fs::read_to_string(&file).unwrap());
    wait_until("the command runs", async || read().ends_with('\n')).await;
    let ids: Vec<u32> = read().split_whitespace().map(|id| id.parse().unwrap()).collect();
    // The signal comes when quorate has reaped the guard, which is the parent of the shell.
    wait_until("the guard is gone", async || !std::fs::exists(format!("/proc/{}", ids[0])).unwrap()).await;
    send_signal("TERM", ids[1]);
    run.await.unwrap().assert_exit(143, "succeeded, but");
}

/// A proxy that holds the responses back from the first request with `text` until `release` is notified. Then it closes that connection.
async fn lossy_proxy(agent: &str, text: &'static str, release: Arc<Notify>) -> Cli {
    let (listener, agent) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), agent.to_owned());
    let (cli, mut release) = (Cli::new([listener.local_addr().unwrap().to_string()]), Some(release));
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let mut server = TcpStream::connect(&agent).await.unwrap();
            let Some(release) = release.take() else {
                tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
                continue;
            };
            let (mut request, mut response) = (Vec::new(), Vec::new());
            while !request.windows(text.len()).any(|bytes| bytes == text.as_bytes()) {
                let forwarded = request.len();
                tokio::select! {
                    _ = client.read_buf(&mut request) => server.write_all(&request[forwarded..]).await.unwrap(),
                    _ = server.read_buf(&mut response) => client.write_all(&std::mem::take(&mut response)).await.unwrap(),
                }
            }
            tokio::select! {
                () = release.notified() => {}
                _ = tokio::io::copy(&mut client, &mut server) => release.notified().await,
            }
        }
    });
    cli
}

#[tokio::test]
async fn late_claim_does_not_run_beside_the_next_period() {
    let ((cluster, cli), release) = (single_node().await, Arc::new(Notify::new()));
    let args = ["once", "job", "--every", "2s", "--", "echo", "ran"];
    let late = spawn(&lossy_proxy(cluster.agent("n1").api(), "due since", release.clone()).await, &args);
    cli.wait_for_success(&["value", "get", "once/job"]).await;
    for _ in 0..2 {
        wait_until("a later period", async || cli.stdout(&args).await == "ran\n").await;
    }
    release.notify_one();
    let late = late.await.unwrap();
    assert_eq!((late.code, late.stdout.as_str()), (0, ""), "{late:?}");
}

#[tokio::test]
async fn job_runs_although_a_response_is_lost() {
    // The first read, the claim, and the record of the start.
    let runs = ["once/job", "due since", "started by"].map(async |text| {
        let ((cluster, _), release) = (single_node().await, Arc::new(Notify::new()));
        let args = ["--timeout", "1s", "once", "job", "--every=100years", "--ttl=1m", "--", "echo", "ran"];
        let job = spawn(&lossy_proxy(cluster.agent("n1").api(), text, release.clone()).await, &args);
        // This sleep is the outage under test.
        tokio::time::sleep(Duration::from_secs(3)).await;
        release.notify_one();
        let end = job.await.unwrap();
        assert_eq!(end.stdout, "ran\n", "{text}: {end:?}");
    });
    futures_util::future::join_all(runs).await;
}

#[tokio::test]
async fn job_stays_due_if_a_machine_ends_between_its_claim_and_the_start() {
    let (cluster, cli) = single_node().await;
    let proxy = lossy_proxy(cluster.agent("n1").api(), "due since", Arc::default()).await;
    let mut first = proxy.start(&single_job("true"));
    cli.wait_for_success(&["value", "get", "once/job"]).await;
    first.kill().await.unwrap();
    assert_eq!(cli.stdout(&single_job("echo ran")).await, "ran\n");
}
