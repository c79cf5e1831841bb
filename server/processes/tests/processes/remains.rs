//! Tests of the clean-up after a runner was killed.

use std::{fs, time::Duration};

use quorate_processes::{
    AdoptOutcome, Kind, LaunchError, RemainsError, RightToRun, StopOutcome, StopReason, SweepOutcome, adopt,
    kill_processes, sweep,
};

use crate::{
    commands::commands,
    support::{Fixture, sh, state, wait_for},
};

const O_ASYNC: u32 = 0o20000;

#[tokio::test]
async fn s3_kernel_kills_a_daemon_with_its_runner() {
    let fixture = Fixture::new();
    let script = r#"
        trap "" TERM HUP IO PIPE
        sh -c 'echo $$ > child; exec sleep 1000' &
        setsid sh -c 'echo $$ > detached; exec sleep 1000' &
        exec sleep 1000"#;
    let mut service = fixture.start(fixture.daemon(script)).await;
    let pids =
        [service.wait_for_pid().await, fixture.read_number("child").await, fixture.read_number("detached").await];
    let runner = procfs::process::Process::new(pids[0]).unwrap().stat().unwrap().ppid;
    let is_tripwire = |file: &fs::DirEntry| {
        let info = fs::read_to_string(file.path()).unwrap_or_default();
        let flags = info.lines().find_map(|line| u32::from_str_radix(line.strip_prefix("flags:")?.trim(), 8).ok());
        flags.is_some_and(|flags| flags & O_ASYNC != 0)
    };
    let ends = || fs::read_dir(format!("/proc/{runner}/fdinfo")).unwrap().flatten().filter(is_tripwire).count();
    wait_for("a tripwire for each group", || (ends() == 4).then_some(())).await;
    service.kill_runner().await;
    wait_for("their end", || pids.iter().all(|pid| matches!(state(*pid), None | Some('Z'))).then_some(())).await;
}

/// The kill of a role must not hit the command that cleans up after its replica.
#[tokio::test]
async fn kill_leaves_a_running_cleanup_alone() {
    let fixture = Fixture::new();
    let stop = "echo 1 > stopping; until test -e may-go; do sleep 0.05; done";
    let mut program = commands(&fixture, "echo 1 > started", "exit 0", stop);
    if let Kind::Commands { timeout, .. } = &mut program.kind {
        *timeout = Duration::from_secs(60);
    }
    let mut service = fixture.start(program).await;
    fixture.read_number("started").await;
    service.kill_runner().await;
    let Ok(AdoptOutcome::Remains(remains)) = adopt(&fixture.folder()).await else { panic!("no remains") };
    let cleanup = tokio::spawn(remains.clean(Duration::from_secs(10)));
    fixture.read_number("stopping").await;
    let result = kill_processes(&fixture.folder()).await;
    fs::write(fixture.file("may-go"), "").unwrap();
    assert_eq!(cleanup.await.unwrap().unwrap().stop, Some(StopOutcome::Done));
    assert!(result.is_err());
}

#[tokio::test]
async fn sweep_kills_processes_of_killed_runner() {
    let fixture = Fixture::new();
    let script = r#"
        setsid sh -c 'echo $$ > first; trap "" TERM; while :; do sleep 1; done' &
        (setsid sh -c 'echo $$ > second; exec sleep 1000' &) &
        env -i setsid --fork sh -c 'echo $$ > third; exec sleep 1000' &
        env -i prlimit --locks=unlimited: setsid --fork sh -c 'echo $$ > unmarked; exec sleep 1000' &
        sleep 1000 & echo $! > plain"#;
    let mut service = fixture.start(commands(&fixture, script, "exit 0", "exit 0")).await;
    let unmarked = fixture.read_number("unmarked").await;
    let pids = [
        fixture.read_number("plain").await,
        fixture.read_number("first").await,
        fixture.read_number("second").await,
        unmarked,
    ];
    let record = || fs::read_to_string(fixture.folder().join("daemons.json")).ok();
    wait_for("the record", || record().filter(|text| text.contains(&format!("\"pid\":{unmarked},")))).await;
    let third = fixture.read_number("third").await;
    service.kill_runner().await;
    assert!(pids.map(state).iter().all(Option::is_some), "what commands have started outlives it");
    let Ok(AdoptOutcome::Remains(remains)) = adopt(&fixture.folder()).await else { panic!("no remains") };
    let found: Vec<_> = remains.processes().unwrap().iter().map(|process| process.pid).collect();
    assert!(pids.iter().chain([&third]).all(|pid| found.contains(pid)), "{pids:?} and {third} in {found:?}");
    let result = fixture.try_launch(fixture.daemon("exit 0"), RightToRun::Forever).await;
    assert!(matches!(result, Err(LaunchError::InUse(_))), "nothing is started beside what is left");

    let outcomes = sweep(&fixture.root().join("instances")).await.unwrap();
    let [(folder, SweepOutcome::Cleaned(end))] = &outcomes[..] else { panic!("{outcomes:?}") };
    assert_eq!((folder, &end.why, end.run), (&fixture.folder(), &StopReason::RunnerDied, fixture.run));
    assert_eq!(pids.map(state), [None; 4]);
    assert_eq!(state(third), None);
    assert!(matches!(adopt(&fixture.folder()).await, Ok(AdoptOutcome::Gone(_))));
}

/// Resources that commands have set up are undone too, with the kill command if there is one.
#[tokio::test]
async fn cleanup_after_killed_runner_runs_stop_or_kill_command() {
    // Longer than the limit for processes: commands have their own timeout.
    const UNDO: &str = "sleep 1; echo 1 > undone";
    for kill in [None, Some(sh(&format!("test -e may-go || exit 1; {UNDO}")))] {
        let fixture = Fixture::new();
        let mut program = commands(&fixture, "exit 0", "exit 0", UNDO);
        if let Kind::Commands { kill: command, interval, timeout, .. } = &mut program.kind {
            (*command, *interval, *timeout) = (kill.clone(), Duration::from_secs(10), Duration::from_secs(10));
        }
        let mut service = fixture.start_ready(program).await;
        service.kill_runner().await;
        let remains = async || match adopt(&fixture.folder()).await {
            Ok(AdoptOutcome::Remains(remains)) => remains,
            other => panic!("no remains: {other:?}"),
        };
        if kill.is_some() {
            assert!(matches!(remains().await.clean(Duration::ZERO).await, Err(RemainsError::KillFailed(_))));
            fs::write(fixture.file("may-go"), "").unwrap();
        }
        let end = remains().await.clean(Duration::ZERO).await.unwrap();
        assert_eq!((end.why, end.stop), (StopReason::RunnerDied, Some(StopOutcome::Done)));
        assert_eq!(fixture.read_number("undone").await, 1);
    }
}

#[tokio::test]
async fn sweep_adopts_running_instance_and_skips_empty_folder() {
    let fixture = Fixture::new();
    fs::create_dir_all(fixture.root().join("instances/empty")).unwrap();
    let mut service = fixture.start(fixture.daemon("exec sleep 1000")).await;
    let pid = service.wait_for_pid().await;
    let mut outcomes = sweep(&fixture.root().join("instances")).await.unwrap();
    let Some((_, SweepOutcome::Running(instance, events))) = outcomes.pop() else { panic!("{outcomes:?}") };
    assert!(outcomes.is_empty());
    service.instance = *instance;
    service.events = events;
    assert_eq!(service.wait_for_pid().await, pid);
    service.stop().await;
    assert!(sweep(&fixture.root().join("nowhere")).await.unwrap().is_empty());
}
