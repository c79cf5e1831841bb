//! Tests that a stop leaves no process behind, however the service behaves.

use std::{
    fs::{self, File},
    time::Duration,
};

use quorate_processes::{Event, Exit, StopReason};
use rustix::process::Signal;

use crate::support::{Fixture, signal, state, wait_for};

/// A script that detaches as far as it can: from its group, its session, its environment and its parent.
const DETACH_SCRIPT: &str = r#"
    env -i setsid sh -c 'sh -c "trap \"\" TERM HUP; echo \$\$ > first; while :; do sleep 1; done" & exit 0' &
    (setsid sh -c 'echo $$ > second; exec sleep 1000' &) &
"#;

#[tokio::test]
async fn daemon_ignoring_stop_signal_is_killed() {
    let fixture = Fixture::new();
    let script = r#"trap '' TERM; "$TOOL" notify READY=1; while :; do sleep 1; done"#;
    let mut service = fixture.start_ready(fixture.daemon(script)).await;
    service.instance.stop(Some(Duration::from_secs(1))).unwrap();
    let end = service.wait_for_end().await;
    assert_eq!((end.why, end.exit), (StopReason::Stopped, Some(Exit::Signal(9))));
}

#[tokio::test]
async fn stop_kills_detached_processes() {
    let fixture = Fixture::new();
    let mut service = fixture.start(fixture.daemon(&format!("{DETACH_SCRIPT} exec sleep 1000"))).await;
    let (first, second) = (fixture.read_number("first").await, fixture.read_number("second").await);
    assert!(state(first).is_some() && state(second).is_some());
    service.instance.stop(Some(Duration::from_secs(1))).unwrap();
    service.wait_for_end().await;
    assert_eq!((state(first), state(second)), (None, None));
}

#[tokio::test]
async fn daemon_exit_kills_detached_processes() {
    let fixture = Fixture::new();
    let wait = "while [ ! -s first ] || [ ! -s second ]; do sleep 0.05; done";
    let mut program = fixture.daemon(&format!("{DETACH_SCRIPT} {wait}; exit 0"));
    program.stop_timeout = Duration::from_secs(1);
    let mut service = fixture.start(program).await;
    let end = service.wait_for_end().await;
    assert_eq!((end.why, end.exit), (StopReason::Exited, Some(Exit::Code(0))));
    assert_eq!((state(fixture.read_number("first").await), state(fixture.read_number("second").await)), (None, None));
}

#[tokio::test]
async fn stop_kills_constantly_forking_daemon() {
    let fixture = Fixture::new();
    let script = r#"trap '' TERM; fork() { (sleep 0.02; fork) & }; fork; fork; fork; echo 1 > begun; exec sleep 1000"#;
    let mut service = fixture.start(fixture.daemon(script)).await;
    fixture.read_number("begun").await;
    service.instance.stop(Some(Duration::ZERO)).unwrap();
    service.wait_for_end().await;
    fixture.wait_for_cleanup().await;
}

#[tokio::test]
async fn frozen_daemon_stops_gracefully() {
    let fixture = Fixture::new();
    let script = r#"trap 'echo 1 > ended; exit 0' TERM; "$TOOL" notify READY=1; while :; do sleep 0.1; done"#;
    let mut service = fixture.start_ready(fixture.daemon(script)).await;
    service.instance.freeze().unwrap();
    service.expect_event(Event::Frozen).await;
    let end = service.stop().await;
    assert_eq!(end.exit, Some(Exit::Code(0)));
    assert_eq!(fixture.read_number("ended").await, 1);
}

#[tokio::test]
async fn daemon_blocked_in_vfork_can_be_frozen() {
    let fixture = Fixture::new();
    // The child waits for a writer of the FIFO before it executes its program, and the parent waits for the child.
    let script = r#"exec python3 -c '
import os
os.mkfifo("held")
os.posix_spawn("/bin/sh", ["sh", "-c", "echo 1 > executed; exec sleep 1000"], os.environ,
               file_actions=[(os.POSIX_SPAWN_OPEN, 0, "held", os.O_RDONLY, 0)])
open("returned", "w").write("1\n")
os.wait()'"#;
    let mut service = fixture.start(fixture.daemon(script)).await;
    let parent = service.wait_for_pid().await;
    let has_child =
        || fs::read_to_string(format!("/proc/{parent}/task/{parent}/children")).is_ok_and(|all| !all.is_empty());
    wait_for("the call", || (has_child() && state(parent) == Some('D')).then_some(())).await;
    service.instance.freeze().unwrap();
    service.expect_event(Event::Frozen).await;
    service.instance.thaw().unwrap();
    service.expect_event(Event::Thawed).await;
    let _writer = File::options().read(true).write(true).open(fixture.file("held")).unwrap();
    assert_eq!((fixture.read_number("executed").await, fixture.read_number("returned").await), (1, 1));
    service.stop().await;
}

#[tokio::test]
async fn terminated_runner_stops_its_service_first() {
    let fixture = Fixture::new();
    let mut service = fixture.start(fixture.daemon("exec sleep 1000")).await;
    service.wait_for_pid().await;
    signal(service.instance.runner().pid, Signal::TERM);
    assert_eq!(service.wait_for_end().await.why, StopReason::Terminated);
}
