//! Tests of successful and failed starts of services.

use std::{fs, os::unix::fs::PermissionsExt as _, time::Duration};

use quorate_processes::{Event, Exit, Found, Health, Kind, Notice, Orphan, Why, adopt};

use rustix::io::{FdFlags, fcntl_setfd};

use crate::support::{Place, TOOL, sh, state};

#[tokio::test]
async fn a_daemon_that_says_so_is_ready() {
    let place = Place::new();
    let script = r#""$TOOL" notify "STATUS=warming up"; "$TOOL" notify READY=1; exec sleep 1000"#;
    let mut live = place.start(place.daemon(script)).await;
    let pid = live.started().await;
    live.event(Event::Ready).await;
    assert!(state(pid).is_some());
    let again = place.adopt().await;
    assert!(again.instance.snapshot().ready);
    assert_eq!(again.instance.snapshot().status.as_deref(), Some("warming up"));
    assert_eq!(again.instance.snapshot().service.map(|service| service.pid), Some(pid));
    live = again;
    let end = live.stop().await;
    assert_eq!((end.why, end.exit), (Why::Stopped, Some(Exit::Signal(15))));
    place.nothing_left().await;
}

#[tokio::test]
async fn one_that_ends_at_once_has_ended_and_is_remembered() {
    let place = Place::new();
    let mut live = place.start(place.daemon("exit 3")).await;
    live.event(Event::Exited(Exit::Code(3))).await;
    let end = live.gone().await;
    assert_eq!((&end.why, end.exit, end.run), (&Why::Exited, Some(Exit::Code(3)), place.run));
    let Ok(Found::Gone(remembered)) = adopt(&place.folder()).await else { panic!("it is not remembered") };
    assert_eq!(remembered, end);
    // The folder can be used again.
    let mut live = place.start(place.daemon("exit 4")).await;
    assert_eq!(live.gone().await.exit, Some(Exit::Code(4)));
}

#[tokio::test]
async fn one_that_never_gets_ready_can_be_stopped() {
    let place = Place::new();
    let mut live = place.start(place.daemon("exec sleep 1000")).await;
    live.started().await;
    live.stop().await;
    assert!(!live.seen.contains(&Event::Ready));
}

#[tokio::test]
async fn the_runner_stands_apart_from_the_agent() {
    let place = Place::new();
    let mine = fs::File::create(place.file("mine")).unwrap();
    // Simulates a descriptor that the agent inherited without close-on-exec.
    let given = fs::File::create(place.file("given")).unwrap();
    fcntl_setfd(&given, FdFlags::empty()).unwrap();
    let mut live = place.start(place.daemon("exec sleep 1000")).await;
    let (runner, service) = (live.instance.runner().pid, live.started().await);
    assert_eq!(fs::read_to_string(format!("/proc/{runner}/comm")).unwrap(), "quorate-runner\n");
    let stat = fs::read_to_string(format!("/proc/{runner}/stat")).unwrap();
    let fields: Vec<_> = stat.rsplit(')').next().unwrap().split_whitespace().collect();
    assert_eq!((fields[2], fields[3]), (&*runner.to_string(), &*runner.to_string()), "its own group and session");
    for pid in [runner, service] {
        let open: Vec<_> = fs::read_dir(format!("/proc/{pid}/fd")).unwrap().filter_map(Result::ok).collect();
        let open: Vec<_> = open.iter().filter_map(|entry| fs::read_link(entry.path()).ok()).collect();
        assert!(open.len() > 2, "{open:?}");
        assert!(!open.contains(&place.file("mine")) && !open.contains(&place.file("given")), "{open:?}");
    }
    for standard in 0..2 {
        let link = fs::read_link(format!("/proc/{runner}/fd/{standard}")).unwrap();
        assert_eq!(link.to_str(), Some("/dev/null"));
    }
    drop((mine, given));
    live.stop().await;
}

#[tokio::test]
async fn a_task_is_ready_when_it_is_done_and_leaves_nothing() {
    let place = Place::new();
    let kind = Kind::Task { argv: sh("sleep 1000 & echo $! > left; exit 0") };
    let mut live = place.start_ready(place.program(kind)).await;
    assert_eq!(state(place.number("left").await), None);
    let end = live.stop().await;
    assert_eq!((end.why, end.exit), (Why::Stopped, Some(Exit::Code(0))));
}

#[tokio::test]
async fn a_task_that_fails_is_the_end() {
    let place = Place::new();
    let mut live = place.start(place.program(Kind::Task { argv: sh("exit 1") })).await;
    assert_eq!(live.gone().await.why, Why::Exited);
    assert!(!live.seen.contains(&Event::Ready));
}

#[tokio::test]
async fn signals_go_to_the_program_and_silence_of_a_watchdog_is_noticed() {
    let place = Place::new();
    let script = r#"trap '"$TOOL" notify STATUS=reloaded' HUP; "$TOOL" notify READY=1
        while :; do sleep 0.1; done"#;
    let mut program = place.daemon(script);
    program.watchdog = Some(Duration::from_millis(300));
    let mut live = place.start_ready(program).await;
    live.instance.signal("HUP".parse().unwrap()).unwrap();
    live.event(Event::Notify(Notice::Status("reloaded".into()))).await;
    if !live.seen.iter().any(|event| matches!(event, Event::Unhealthy { .. })) {
        live.event(Event::Unhealthy { silent: Duration::from_millis(300) }).await;
    }
    live.stop().await;
}

#[tokio::test]
async fn silence_of_a_watchdog_is_told_of_until_it_ends_to_whoever_listens() {
    let place = Place::new();
    let script = r#""$TOOL" notify READY=1; while [ ! -e well ]; do sleep 0.05; done
        while :; do "$TOOL" notify WATCHDOG=1; sleep 0.05; done"#;
    let mut program = place.daemon(script);
    program.watchdog = Some(Duration::from_millis(300));
    program.orphan = Orphan::CarryOn;
    let silent = || Event::Unhealthy { silent: Duration::from_millis(300) };
    let mut live = place.start(program).await;
    live.event(silent()).await;
    live.event(silent()).await;
    drop(live);
    let mut live = place.adopt().await;
    live.event(silent()).await;
    fs::write(place.file("well"), "").unwrap();
    live.event(Event::Notify(Notice::Watchdog)).await;
    live.stop().await;
}

#[tokio::test]
async fn a_service_runs_as_its_user_and_finds_nothing_of_the_agents_environment() {
    if !rustix::process::geteuid().is_root() {
        return;
    }
    let place = Place::new();
    // Other users may have no access to the build folder.
    let tool = place.file("tool");
    fs::copy(TOOL, &tool).unwrap();
    fs::set_permissions(&tool, fs::Permissions::from_mode(0o755)).unwrap();
    let script = r#"./tool notify "STATUS=$(id -un) $(id -G) ${CARGO_MANIFEST_DIR-clean}"; exec sleep 1000"#;
    let mut program = place.daemon(script);
    program.user = Some("nobody".into());
    let mut live = place.start(program).await;
    let status = live.wait("the status", |event| match event {
        Event::Notify(Notice::Status(status)) => Some(status.clone()),
        _ => None,
    });
    let status = status.await;
    let words: Vec<_> = status.split(' ').collect();
    assert_eq!((words[0], words.len(), words[2]), ("nobody", 3, "clean"), "{status}");
    live.stop().await;
}

#[tokio::test]
async fn a_daemon_says_how_long_it_takes_and_which_process_counts() {
    let place = Place::new();
    // The first process names the second as main process, and exits. The second needs more than its stop timeout, and
    // requests an extension.
    let script = r#"(trap '"$TOOL" notify EXTEND_TIMEOUT_USEC=60000000; sleep 4; "$TOOL" notify STATUS=clean; exit 3' TERM
        while :; do sleep 0.1; done) &
        "$TOOL" notify "MAINPID=$!"; "$TOOL" notify READY=1; exit 0"#;
    let mut program = place.daemon(script);
    program.stop_timeout = Duration::from_secs(3);
    let mut live = place.start_ready(program).await;
    let end = live.stop().await;
    assert_eq!((end.why, end.exit), (Why::Stopped, Some(Exit::Code(3))), "{:?}", live.seen);
    assert!(live.seen.contains(&Event::Notify(Notice::Status("clean".into()))), "{:?}", live.seen);
}

/// The runner is stopped meanwhile, so it finds the datagrams and the end of their sender together.
#[tokio::test]
async fn a_daemon_that_names_its_main_process_just_before_it_exits_runs_on() {
    let script = r#"until [ -e go ]; do sleep 0.01; done
        (until grep -q zombie /proc/$$/status; do sleep 0.01; done; kill -CONT $PPID; exec sleep 1000) &
        kill -STOP $PPID
        for step in 1 2 3 4 5 6; do "$TOOL" notify STATUS=$step; done
        "$TOOL" notify "MAINPID=$!"; "$TOOL" notify READY=1"#;
    for _ in 0..20 {
        let place = Place::new();
        let mut live = place.start(place.daemon(script)).await;
        fs::write(place.file("go"), "").unwrap();
        live.event(Event::Ready).await;
        assert_eq!(live.stop().await.why, Why::Stopped, "{:?}", live.seen);
    }
}

#[tokio::test]
async fn a_daemon_sets_its_watchdog_and_pulls_it() {
    let place = Place::new();
    let script = r#""$TOOL" notify READY=1; "$TOOL" notify WATCHDOG=trigger; "$TOOL" notify WATCHDOG_USEC=200000
        while :; do sleep 0.1; done"#;
    let mut live = place.start(place.daemon(script)).await;
    let why = "the service reported a failure (WATCHDOG=trigger)".to_owned();
    live.event(Event::Monitor(Health::Failed(why))).await;
    live.event(Event::Unhealthy { silent: Duration::from_millis(200) }).await;
    live.stop().await;
}

#[tokio::test]
async fn a_failure_that_a_daemon_reports_while_no_agent_is_there_reaches_the_next_one() {
    let place = Place::new();
    let script =
        r#"until [ -e go ]; do sleep 0.05; done; "$TOOL" notify WATCHDOG=trigger; echo 1 >said; exec sleep 1000"#;
    let mut program = place.daemon(script);
    program.orphan = Orphan::CarryOn;
    drop(place.start(program).await);
    fs::write(place.file("go"), "").unwrap();
    place.number("said").await;
    let mut live = place.adopt().await;
    live.event(Event::Monitor(Health::Failed("the service reported a failure (WATCHDOG=trigger)".into()))).await;
    live.stop().await;
}

/// An operator removes a data folder and restarts the agent, while an earlier service has not ended yet.
#[tokio::test]
async fn a_runner_whose_folder_was_replaced_leaves_the_new_one_alone() {
    let place = Place::new();
    let mut old = place.start(place.daemon("exec sleep 1000")).await;
    fs::remove_dir_all(place.folder()).unwrap();
    // It must outlive the moment without an agent.
    let mut program = place.daemon("exec sleep 1000");
    program.orphan = Orphan::CarryOn;
    let new = place.start(program).await;
    old.stop().await;
    drop(new);
    let mut new = place.adopt().await;
    assert_eq!(new.stop().await.why, Why::Stopped);
    place.nothing_left().await;
}
