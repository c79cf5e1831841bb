//! Tests of services that consist of start, monitor and stop commands.

use std::{collections::BTreeMap, fs, process::Command, time::Duration};

use quorate_processes::{
    Action, ActionCommand, Event, Exit, Health, Kind, LapsePolicy, Moment, Program, RightToRun, StopOutcome,
    StopReason, run_action,
};

use crate::support::{Fixture, TIMEOUT, sh, state, wait_for};

pub(crate) fn commands(fixture: &Fixture, start: &str, monitor: &str, stop: &str) -> Program {
    let (interval, timeout) = (Duration::from_millis(100), Duration::from_secs(30));
    let (start, monitor, stop) = (sh(start), sh(monitor), sh(stop));
    fixture.program(Kind::Commands {
        start,
        says_begun: false,
        monitor,
        stop,
        kill: None,
        interval,
        timeout,
        start_timeout: None,
        monitor_timeout: None,
    })
}

fn with_kill(mut program: Program, script: &str) -> Program {
    if let Kind::Commands { kill, .. } = &mut program.kind {
        *kill = Some(sh(script));
    }
    program
}

#[tokio::test]
async fn commands_start_monitor_and_stop() {
    let fixture = Fixture::new();
    let monitor = "exit $(cat health)";
    let stop = "test -e there && rm there";
    fs::write(fixture.file("health"), "0").unwrap();
    let program = commands(&fixture, "sleep 1000 & echo $! > left; touch there", monitor, stop);
    let mut service = fixture.start_ready(program).await;
    service.expect_event(Event::Monitor(Health::Good)).await;
    fs::write(fixture.file("health"), "7").unwrap();
    service.expect_event(Event::Monitor(Health::NotRunning)).await;
    fs::write(fixture.file("health"), "1").unwrap();
    service.expect_event(Event::Monitor(Health::Failed("the monitor command exited with 1".into()))).await;
    let leftover = fixture.read_number("left").await;
    assert!(state(leftover).is_some(), "what the start left may go on");
    let end = service.stop().await;
    assert_eq!((end.why, end.stop, end.exit), (StopReason::Stopped, Some(StopOutcome::Done), Some(Exit::Code(0))));
    assert!(!fixture.file("there").exists());
    assert_eq!(state(leftover), None);
}

#[tokio::test]
async fn a_start_that_fails_is_undone() {
    let fixture = Fixture::new();
    let mut service = fixture.start(commands(&fixture, "exit 5", "exit 0", "touch undone; exit 1")).await;
    let end = service.wait_for_end().await;
    assert_eq!(end.why, StopReason::StartFailed("the start command exited with 5".into()));
    assert_eq!(end.stop, Some(StopOutcome::Failed("it exited with 1".into())));
    assert!(fixture.file("undone").exists());
}

fn with_begun_flag(fixture: &Fixture, start: &str) -> Program {
    let mut program = with_kill(commands(fixture, start, "exit 0", "touch undone"), "touch undone");
    if let Kind::Commands { says_begun, .. } = &mut program.kind {
        *says_begun = true;
    }
    program
}

#[tokio::test]
async fn stop_command_runs_only_after_begun() {
    for (start, has_begun) in [("exit 69", false), ("$TOOL say BEGUN=1; exit 69", true)] {
        let fixture = Fixture::new();
        let end = fixture.start(with_begun_flag(&fixture, start)).await.wait_for_end().await;
        assert_eq!(end.why, StopReason::StartFailed("the start command exited with 69".into()));
        assert_eq!((end.stop, fixture.file("undone").exists()), (has_begun.then_some(StopOutcome::Done), has_begun));
    }
    // This start command ignores the stop signal, and sends `BEGUN=1` afterwards.
    let ignores_signal = "trap '' TERM; touch up; until test -e go; do sleep 0.05; done; $TOOL say BEGUN=1; sleep 1000";
    for (start, has_begun) in [("touch up; sleep 1000", false), (ignores_signal, true)] {
        let fixture = Fixture::new();
        let mut service = fixture.start(with_begun_flag(&fixture, start)).await;
        wait_for("the start", || fixture.file("up").exists().then_some(())).await;
        service.instance.stop(None).unwrap();
        service.expect_event(Event::Stopping(StopReason::Stopped)).await;
        fs::write(fixture.file("go"), "").unwrap();
        service.wait_for_end().await;
        assert_eq!(fixture.file("undone").exists(), has_begun);
    }
}

#[tokio::test]
async fn hanging_command_is_killed_and_reported() {
    let fixture = Fixture::new();
    let mut program = commands(&fixture, "exit 0", "sleep 1000 & wait", "sleep 1000");
    if let Kind::Commands { timeout, start_timeout, .. } = &mut program.kind {
        (*timeout, *start_timeout) = (Duration::from_secs(2), Some(TIMEOUT));
    }
    let mut service = fixture.start(program).await;
    service.expect_event(Event::Monitor(Health::Failed("the monitor command took too long".into()))).await;
    let end = service.stop().await;
    assert_eq!(end.stop, Some(StopOutcome::Failed("it took too long".into())));

    let fixture = Fixture::new();
    let mut program = commands(&fixture, "sleep 1000", "exit 0", "exit 0");
    if let Kind::Commands { start_timeout, .. } = &mut program.kind {
        *start_timeout = Some(Duration::from_secs(2));
    }
    let mut service = fixture.start(program).await;
    let end = service.wait_for_end().await;
    assert_eq!(end.why, StopReason::StartFailed("the start command took too long".into()));
    assert_eq!(end.stop, Some(StopOutcome::Done));
}

#[tokio::test]
async fn last_status_is_the_failure_reason() {
    let fixture = Fixture::new();
    let fails_with = |text: &str| format!("$TOOL notify STATUS=once; $TOOL say 'STATUS={text}'; exit 1");
    let mut service = fixture.start(commands(&fixture, "exit 0", &fails_with("it is full"), "exit 0")).await;
    service.expect_event(Event::Monitor(Health::Failed("it is full".into()))).await;
    service.stop().await;

    let fixture = Fixture::new();
    let program = commands(&fixture, &fails_with("no such disk"), "exit 0", &fails_with("busy"));
    let end = fixture.start(program).await.wait_for_end().await;
    assert_eq!(end.why, StopReason::StartFailed("no such disk".into()));
    assert_eq!(end.stop, Some(StopOutcome::Failed("busy".into())));
}

#[tokio::test]
async fn exit_reasons_arrive_while_the_log_hangs() {
    let fixture = Fixture::new();
    let fails = |text: &str| format!("printf 'ocf-exit-reason:%s\\n' first {text} >&2; exit 1");
    let kill = format!("test -e free && exit 0; {}", fails("$(cat holder)"));
    let monitor = format!("test -e sick || exit 0; test -e silent && exit 1; {}", fails("full"));
    let program = with_kill(commands(&fixture, "exit 0", &monitor, "exit 1"), &kill);
    let mut service = fixture.start_ready(program).await;
    // The runner opens its log for the first line, and a FIFO without a reader blocks that call.
    assert!(Command::new("mkfifo").arg(fixture.folder().join("log")).status().unwrap().success());
    fs::write(fixture.file("sick"), "").unwrap();
    service.expect_event(Event::Monitor(Health::Failed("full".into()))).await;
    fs::write(fixture.file("silent"), "").unwrap();
    service.expect_event(Event::Monitor(Health::Failed("the monitor command exited with 1".into()))).await;
    service.instance.stop(None).unwrap();
    for holder in ["backup", "shell"] {
        fs::write(fixture.file("holder"), holder).unwrap();
        service.expect_event(Event::NotKilled(holder.into())).await;
    }
    fs::write(fixture.file("free"), "").unwrap();
    service.wait_for_end().await;

    let fixture = Fixture::new();
    let end = fixture.start(commands(&fixture, &fails("second"), "exit 0", "exit 0")).await.wait_for_end().await;
    assert_eq!(end.why, StopReason::StartFailed("the start command exited with 1: first".into()));
}

/// The resource is not a process of the runner, so it is gone only when the kill command succeeds.
#[tokio::test]
async fn the_kill_command_runs_until_it_succeeds() {
    let fixture = Fixture::new();
    let kill = "echo >> kills; test -e may-go && exit 0; $TOOL say 'STATUS=it does not go'; exit 1";
    let mut program = with_kill(commands(&fixture, "exit 0", "exit 0", "echo 1 > asked; exec sleep 1000"), kill);
    // Long enough for the process to report the stop signal.
    program.stop_timeout = Duration::from_secs(3);
    let mut service = fixture.start_ready(program).await;
    service.instance.stop(None).unwrap();
    service.expect_event(Event::NotKilled("it does not go".into())).await;
    fs::write(fixture.file("may-go"), "").unwrap();
    let end = service.wait_for_end().await;
    assert_eq!((end.why, end.stop), (StopReason::Stopped, Some(StopOutcome::Killed)));
    assert_eq!(fixture.read_number("asked").await, 1);
    assert!(fs::read_to_string(fixture.file("kills")).unwrap().lines().count() >= 2);

    // The kill command does not run when the stop command succeeds.
    let fixture = Fixture::new();
    let mut service = fixture.start_ready(with_kill(commands(&fixture, "exit 0", "exit 0", "exit 0"), kill)).await;
    service.stop().await;
    assert!(!fixture.file("kills").exists());
}

/// A script that waits until the process left by the start command has exited.
const WAIT_FOR_LEFTOVER: &str = r#"
    while :; do
        case "$(cut -d ' ' -f 3 /proc/$(cat left)/stat 2>/dev/null)" in '' | Z | X) exit 0 ;; esac
        sleep 0.05
    done"#;

#[tokio::test]
async fn lapsed_frozen_leftover_is_killed_before_stop_command() {
    let fixture = Fixture::new();
    let mut program = commands(&fixture, "sleep 1000 & echo $! > left", "exit 0", WAIT_FOR_LEFTOVER);
    program.lapse = LapsePolicy::Freeze;
    let mut service = fixture.start_ready(program).await;
    service.instance.renew(RightToRun::Until(Moment::now())).unwrap();
    service.expect_event(Event::Frozen).await;
    assert_eq!(state(fixture.read_number("left").await), Some('T'));
    let end = service.stop().await;
    assert_eq!((end.why, end.stop), (StopReason::Stopped, Some(StopOutcome::Done)));
}

/// The kill command has the normal command timeout. The runner kills its own processes without waiting for that
/// command.
#[tokio::test]
async fn slow_kill_command_finishes_after_processes_are_killed() {
    let fixture = Fixture::new();
    let start = "sh -c 'trap \"\" TERM; while :; do sleep 1; done' & echo $! > left";
    let kill = format!("({WAIT_FOR_LEFTOVER}) && echo 1 > alone && sleep 6");
    let mut service = fixture.start_ready(with_kill(commands(&fixture, start, "exit 0", "exit 1"), &kill)).await;
    let end = service.stop().await;
    assert_eq!((end.why, end.stop), (StopReason::Stopped, Some(StopOutcome::Done)));
    assert!(!service.seen.iter().any(|event| matches!(event, Event::NotKilled(_))), "{:?}", service.seen);
    assert_eq!(fixture.read_number("alone").await, 1);
}

#[tokio::test]
async fn agent_loss_runs_stop_command() {
    let fixture = Fixture::new();
    let service = fixture.start_ready(commands(&fixture, "exit 0", "exit 0", "echo 1 > stopped")).await;
    drop(service);
    assert_eq!(fixture.read_number("stopped").await, 1);
    fixture.wait_for_cleanup().await;
}

#[tokio::test]
async fn release_does_not_wait_for_a_monitor_that_hangs() {
    let fixture = Fixture::new();
    let monitor = "[ ! -e hang ] || { echo $$ > monitor; sleep 1000; }";
    let mut program = commands(&fixture, "true", monitor, "true");
    if let Kind::Commands { monitor_timeout, .. } = &mut program.kind {
        *monitor_timeout = Some(Duration::from_secs(1000));
    }
    program.actions.insert(Action::Release, ActionCommand { argv: sh("touch released"), timeout: TIMEOUT });
    let mut service = fixture.start_ready(program).await;
    fs::write(fixture.file("hang"), "").unwrap();
    fixture.read_number("monitor").await;
    let folder = fixture.folder();
    let release = tokio::time::timeout(TIMEOUT, run_action(&folder, Action::Release, BTreeMap::new())).await;
    assert_eq!(release, Ok(Ok(String::new())));
    assert!(fixture.file("released").exists());
    service.stop().await;
}
