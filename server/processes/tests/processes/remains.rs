//! Tests of the clean-up after a runner was killed.

use std::{fs, time::Duration};

use quorate_processes::{Found, Kind, LaunchError, RemainsError, Right, StopOutcome, Swept, Why, adopt, sweep};

use crate::{
    commands::commands,
    support::{Place, sh, state, wait_for},
};

#[tokio::test]
async fn what_a_killed_runner_leaves_is_swept_away() {
    let place = Place::new();
    let script = r#"
        setsid sh -c 'echo $$ > first; trap "" TERM; while :; do sleep 1; done' &
        (setsid sh -c 'echo $$ > second; exec sleep 1000' &) &
        env -i setsid --fork sh -c 'echo $$ > third; exec sleep 1000' &
        env -i prlimit --locks=unlimited: setsid --fork sh -c 'echo $$ > unmarked; exec sleep 1000' &
        exec sleep 1000"#;
    let mut live = place.start(place.daemon(script)).await;
    let unmarked = place.number("unmarked").await;
    let pids = [live.started().await, place.number("first").await, place.number("second").await, unmarked];
    let record = || fs::read_to_string(place.folder().join("daemons.json")).ok();
    wait_for("the record", || record().filter(|text| text.contains(&format!("\"pid\":{unmarked},")))).await;
    let third = place.number("third").await;
    live.kill_runner().await;
    assert!(pids.map(state).iter().all(Option::is_some), "they outlive it, which is the problem");
    let Ok(Found::Remains(remains)) = adopt(&place.folder()).await else { panic!("no remains") };
    let found: Vec<_> = remains.processes().unwrap().iter().map(|process| process.pid).collect();
    assert!(pids.iter().chain([&third]).all(|pid| found.contains(pid)), "{pids:?} and {third} in {found:?}");
    let launched = place.try_launch(place.daemon("exit 0"), Right::Forever).await;
    assert!(matches!(launched, Err(LaunchError::InUse(_))), "nothing is started beside what is left");

    let swept = sweep(&place.root().join("instances")).await.unwrap();
    let [(folder, Swept::Cleaned(end))] = &swept[..] else { panic!("{swept:?}") };
    assert_eq!((folder, &end.why, end.run), (&place.folder(), &Why::RunnerDied, place.run));
    assert_eq!(pids.map(state), [None; 4]);
    assert_eq!(state(third), None);
    assert!(matches!(adopt(&place.folder()).await, Ok(Found::Gone(_))));
}

/// Resources that commands have set up are undone too, with the kill command if there is one.
#[tokio::test]
async fn what_commands_of_a_killed_runner_have_done_is_undone() {
    // Longer than the limit for processes: commands have their own timeout.
    const UNDO: &str = "sleep 1; echo 1 > undone";
    for kill in [None, Some(sh(&format!("test -e may-go || exit 1; {UNDO}")))] {
        let place = Place::new();
        let mut program = commands(&place, "exit 0", "exit 0", UNDO);
        if let Kind::Commands { kill: command, interval, timeout, .. } = &mut program.kind {
            (*command, *interval, *timeout) = (kill.clone(), Duration::from_secs(10), Duration::from_secs(10));
        }
        let mut live = place.start_ready(program).await;
        live.kill_runner().await;
        let remains = async || match adopt(&place.folder()).await {
            Ok(Found::Remains(remains)) => remains,
            other => panic!("no remains: {other:?}"),
        };
        if kill.is_some() {
            assert!(matches!(remains().await.clean(Duration::ZERO).await, Err(RemainsError::NotKilled(_))));
            fs::write(place.file("may-go"), "").unwrap();
        }
        let end = remains().await.clean(Duration::ZERO).await.unwrap();
        assert_eq!((end.why, end.stop), (Why::RunnerDied, Some(StopOutcome::Done)));
        assert_eq!(place.number("undone").await, 1);
    }
}

#[tokio::test]
async fn a_sweep_takes_over_what_runs_and_leaves_out_what_never_was() {
    let place = Place::new();
    fs::create_dir_all(place.root().join("instances/empty")).unwrap();
    let mut live = place.start(place.daemon("exec sleep 1000")).await;
    let pid = live.started().await;
    let mut swept = sweep(&place.root().join("instances")).await.unwrap();
    let Some((_, Swept::Running(instance, events))) = swept.pop() else { panic!("{swept:?}") };
    assert!(swept.is_empty());
    live.instance = *instance;
    live.events = events;
    assert_eq!(live.started().await, pid);
    live.stop().await;
    assert!(sweep(&place.root().join("nowhere")).await.unwrap().is_empty());
}
