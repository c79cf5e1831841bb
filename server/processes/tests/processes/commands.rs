//! Tests of services that consist of start, monitor and stop commands.

use std::{fs, process::Command, time::Duration};

use quorate_processes::{Event, Exit, Health, Kind, Lapse, Moment, Program, Right, StopOutcome, Why};

use crate::support::{LIMIT, Place, sh, state, wait_for};

pub(crate) fn commands(place: &Place, start: &str, monitor: &str, stop: &str) -> Program {
    let (interval, timeout) = (Duration::from_millis(100), Duration::from_secs(30));
    let (start, monitor, stop) = (sh(start), sh(monitor), sh(stop));
    place.program(Kind::Commands {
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
async fn they_start_are_looked_at_and_stop() {
    let place = Place::new();
    let monitor = "exit $(cat health)";
    let stop = "test -e there && rm there";
    fs::write(place.file("health"), "0").unwrap();
    let program = commands(&place, "sleep 1000 & echo $! > left; touch there", monitor, stop);
    let mut live = place.start_ready(program).await;
    live.event(Event::Monitor(Health::Good)).await;
    fs::write(place.file("health"), "7").unwrap();
    live.event(Event::Monitor(Health::NotRunning)).await;
    fs::write(place.file("health"), "1").unwrap();
    live.event(Event::Monitor(Health::Failed("the monitor command exited with 1".into()))).await;
    let left = place.number("left").await;
    assert!(state(left).is_some(), "what the start left may go on");
    let end = live.stop().await;
    assert_eq!((end.why, end.stop, end.exit), (Why::Stopped, Some(StopOutcome::Done), Some(Exit::Code(0))));
    assert!(!place.file("there").exists());
    assert_eq!(state(left), None);
}

#[tokio::test]
async fn a_start_that_fails_is_undone() {
    let place = Place::new();
    let mut live = place.start(commands(&place, "exit 5", "exit 0", "touch undone; exit 1")).await;
    let end = live.gone().await;
    assert_eq!(end.why, Why::StartFailed("the start command exited with 5".into()));
    assert_eq!(end.stop, Some(StopOutcome::Failed("it exited with 1".into())));
    assert!(place.file("undone").exists());
}

fn says_begun(place: &Place, start: &str) -> Program {
    let mut program = with_kill(commands(place, start, "exit 0", "touch undone"), "touch undone");
    if let Kind::Commands { says_begun, .. } = &mut program.kind {
        *says_begun = true;
    }
    program
}

#[tokio::test]
async fn only_what_a_start_has_begun_is_undone() {
    for (start, begun) in [("exit 69", false), ("$TOOL say BEGUN=1; exit 69", true)] {
        let place = Place::new();
        let end = place.start(says_begun(&place, start)).await.gone().await;
        assert_eq!(end.why, Why::StartFailed("the start command exited with 69".into()));
        assert_eq!((end.stop, place.file("undone").exists()), (begun.then_some(StopOutcome::Done), begun));
    }
    // This start command ignores the stop signal, and sends `BEGUN=1` afterwards.
    let hears_nothing = "trap '' TERM; touch up; until test -e go; do sleep 0.05; done; $TOOL say BEGUN=1; sleep 1000";
    for (start, begun) in [("touch up; sleep 1000", false), (hears_nothing, true)] {
        let place = Place::new();
        let mut live = place.start(says_begun(&place, start)).await;
        wait_for("the start", || place.file("up").exists().then_some(())).await;
        live.instance.stop(None).unwrap();
        live.event(Event::Stopping(Why::Stopped)).await;
        fs::write(place.file("go"), "").unwrap();
        live.gone().await;
        assert_eq!(place.file("undone").exists(), begun);
    }
}

#[tokio::test]
async fn what_hangs_is_killed_and_told_of() {
    let place = Place::new();
    let mut program = commands(&place, "exit 0", "sleep 1000 & wait", "sleep 1000");
    if let Kind::Commands { timeout, start_timeout, .. } = &mut program.kind {
        (*timeout, *start_timeout) = (Duration::from_secs(2), Some(LIMIT));
    }
    let mut live = place.start(program).await;
    live.event(Event::Monitor(Health::Failed("the monitor command took too long".into()))).await;
    let end = live.stop().await;
    assert_eq!(end.stop, Some(StopOutcome::Failed("it took too long".into())));

    let place = Place::new();
    let mut program = commands(&place, "sleep 1000", "exit 0", "exit 0");
    if let Kind::Commands { start_timeout, .. } = &mut program.kind {
        *start_timeout = Some(Duration::from_secs(2));
    }
    let mut live = place.start(program).await;
    let end = live.gone().await;
    assert_eq!(end.why, Why::StartFailed("the start command took too long".into()));
    assert_eq!(end.stop, Some(StopOutcome::Done));
}

#[tokio::test]
async fn what_they_said_last_is_the_reason() {
    let place = Place::new();
    let says = |text: &str| format!("$TOOL notify STATUS=once; $TOOL say 'STATUS={text}'; exit 1");
    let mut live = place.start(commands(&place, "exit 0", &says("it is full"), "exit 0")).await;
    live.event(Event::Monitor(Health::Failed("it is full".into()))).await;
    live.stop().await;

    let place = Place::new();
    let program = commands(&place, &says("no such disk"), "exit 0", &says("busy"));
    let end = place.start(program).await.gone().await;
    assert_eq!(end.why, Why::StartFailed("no such disk".into()));
    assert_eq!(end.stop, Some(StopOutcome::Failed("busy".into())));
}

#[tokio::test]
async fn exit_reasons_arrive_while_the_log_hangs() {
    let place = Place::new();
    let fails = |text: &str| format!("printf 'ocf-exit-reason:%s\\n' first {text} >&2; exit 1");
    let kill = format!("test -e free && exit 0; {}", fails("$(cat holder)"));
    let monitor = format!("test -e sick || exit 0; test -e silent && exit 1; {}", fails("full"));
    let program = with_kill(commands(&place, "exit 0", &monitor, "exit 1"), &kill);
    let mut live = place.start_ready(program).await;
    // The runner opens its log for the first line, and a FIFO without a reader blocks that call.
    assert!(Command::new("mkfifo").arg(place.folder().join("log")).status().unwrap().success());
    fs::write(place.file("sick"), "").unwrap();
    live.event(Event::Monitor(Health::Failed("full".into()))).await;
    fs::write(place.file("silent"), "").unwrap();
    live.event(Event::Monitor(Health::Failed("the monitor command exited with 1".into()))).await;
    live.instance.stop(None).unwrap();
    for holder in ["backup", "shell"] {
        fs::write(place.file("holder"), holder).unwrap();
        live.event(Event::NotKilled(holder.into())).await;
    }
    fs::write(place.file("free"), "").unwrap();
    live.gone().await;

    let place = Place::new();
    let end = place.start(commands(&place, &fails("second"), "exit 0", "exit 0")).await.gone().await;
    assert_eq!(end.why, Why::StartFailed("the start command exited with 1: first".into()));
}

/// The resource is not a process of the runner, so it is gone only when the kill command succeeds.
#[tokio::test]
async fn the_kill_command_runs_until_it_succeeds() {
    let place = Place::new();
    let kill = "echo >> kills; test -e may-go && exit 0; $TOOL say 'STATUS=it does not go'; exit 1";
    let mut program = with_kill(commands(&place, "exit 0", "exit 0", "echo 1 > asked; exec sleep 1000"), kill);
    // Long enough for the process to report the stop signal.
    program.stop_timeout = Duration::from_secs(3);
    let mut live = place.start_ready(program).await;
    live.instance.stop(None).unwrap();
    live.event(Event::NotKilled("it does not go".into())).await;
    fs::write(place.file("may-go"), "").unwrap();
    let end = live.gone().await;
    assert_eq!((end.why, end.stop), (Why::Stopped, Some(StopOutcome::Killed)));
    assert_eq!(place.number("asked").await, 1);
    assert!(fs::read_to_string(place.file("kills")).unwrap().lines().count() >= 2);

    // The kill command does not run when the stop command succeeds.
    let place = Place::new();
    let mut live = place.start_ready(with_kill(commands(&place, "exit 0", "exit 0", "exit 0"), kill)).await;
    live.stop().await;
    assert!(!place.file("kills").exists());
}

/// A script that waits until the process left by the start command has exited.
const WAIT_FOR_LEFT: &str = r#"
    while :; do
        case "$(cut -d ' ' -f 3 /proc/$(cat left)/stat 2>/dev/null)" in '' | Z | X) exit 0 ;; esac
        sleep 0.05
    done"#;

#[tokio::test]
async fn what_they_left_that_is_frozen_without_a_right_is_killed_before_it_is_undone() {
    let place = Place::new();
    let mut program = commands(&place, "sleep 1000 & echo $! > left", "exit 0", WAIT_FOR_LEFT);
    program.lapse = Lapse::Freeze;
    let mut live = place.start_ready(program).await;
    live.instance.renew(Right::Until(Moment::now())).unwrap();
    live.event(Event::Frozen).await;
    assert_eq!(state(place.number("left").await), Some('T'));
    let end = live.stop().await;
    assert_eq!((end.why, end.stop), (Why::Stopped, Some(StopOutcome::Done)));
}

/// The kill command has the normal command timeout. The runner kills its own processes without waiting for that
/// command.
#[tokio::test]
async fn the_kill_command_may_take_its_time_when_the_processes_are_gone() {
    let place = Place::new();
    let start = "sh -c 'trap \"\" TERM; while :; do sleep 1; done' & echo $! > left";
    let kill = format!("({WAIT_FOR_LEFT}) && echo 1 > alone && sleep 6");
    let mut live = place.start_ready(with_kill(commands(&place, start, "exit 0", "exit 1"), &kill)).await;
    let end = live.stop().await;
    assert_eq!((end.why, end.stop), (Why::Stopped, Some(StopOutcome::Done)));
    assert!(!live.seen.iter().any(|event| matches!(event, Event::NotKilled(_))), "{:?}", live.seen);
    assert_eq!(place.number("alone").await, 1);
}

#[tokio::test]
async fn without_an_agent_their_stop_command_runs_too() {
    let place = Place::new();
    let live = place.start_ready(commands(&place, "exit 0", "exit 0", "echo 1 > stopped")).await;
    drop(live);
    assert_eq!(place.number("stopped").await, 1);
    place.nothing_left().await;
}
