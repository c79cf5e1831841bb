//! Tests of successful and failed starts of services.

use std::{fs, os::unix::fs::PermissionsExt as _, time::Duration};

use quorate_processes::{AdoptOutcome, Event, Exit, Health, Kind, Notification, OrphanPolicy, StopReason, adopt};

use rustix::io::{FdFlags, fcntl_setfd};

use crate::support::{Fixture, TOOL, sh, state};

#[tokio::test]
async fn ready_notification_makes_daemon_ready() {
    let fixture = Fixture::new();
    let script = r#""$TOOL" notify "STATUS=warming up"; "$TOOL" notify READY=1; exec sleep 1000"#;
    let mut daemon = fixture.start(fixture.daemon(script)).await;
    let pid = daemon.wait_for_pid().await;
    daemon.expect_event(Event::Ready).await;
    assert!(state(pid).is_some());
    let adopted = fixture.adopt().await;
    assert!(adopted.instance.snapshot().ready);
    assert_eq!(adopted.instance.snapshot().status.as_deref(), Some("warming up"));
    assert_eq!(adopted.instance.snapshot().service.map(|process| process.pid), Some(pid));
    daemon = adopted;
    let end = daemon.stop().await;
    assert_eq!((end.why, end.exit), (StopReason::Stopped, Some(Exit::Signal(15))));
    fixture.wait_for_cleanup().await;
}

#[tokio::test]
async fn immediate_exit_is_recorded() {
    let fixture = Fixture::new();
    let mut service = fixture.start(fixture.daemon("exit 3")).await;
    service.expect_event(Event::Exited(Exit::Code(3))).await;
    let end = service.wait_for_end().await;
    assert_eq!((&end.why, end.exit, end.run), (&StopReason::Exited, Some(Exit::Code(3)), fixture.run));
    let Ok(AdoptOutcome::Gone(recorded)) = adopt(&fixture.folder()).await else { panic!("it is not remembered") };
    assert_eq!(recorded, end);
    // The folder can be used again.
    let mut service = fixture.start(fixture.daemon("exit 4")).await;
    assert_eq!(service.wait_for_end().await.exit, Some(Exit::Code(4)));
}

#[tokio::test]
async fn unready_daemon_can_be_stopped() {
    let fixture = Fixture::new();
    let mut service = fixture.start(fixture.daemon("exec sleep 1000")).await;
    service.wait_for_pid().await;
    service.stop().await;
    assert!(!service.seen.contains(&Event::Ready));
}

#[tokio::test]
async fn runner_has_own_session_and_no_agent_descriptors() {
    let fixture = Fixture::new();
    let own_file = fs::File::create(fixture.file("mine")).unwrap();
    // Simulates a descriptor that the agent inherited without close-on-exec.
    let inherited = fs::File::create(fixture.file("given")).unwrap();
    fcntl_setfd(&inherited, FdFlags::empty()).unwrap();
    let mut daemon = fixture.start(fixture.daemon("exec sleep 1000")).await;
    let (runner, service) = (daemon.instance.runner().pid, daemon.wait_for_pid().await);
    assert_eq!(fs::read_to_string(format!("/proc/{runner}/comm")).unwrap(), "quorate-runner\n");
    let stat = fs::read_to_string(format!("/proc/{runner}/stat")).unwrap();
    let fields: Vec<_> = stat.rsplit(')').next().unwrap().split_whitespace().collect();
    assert_eq!((fields[2], fields[3]), (&*runner.to_string(), &*runner.to_string()), "its own group and session");
    for pid in [runner, service] {
        let open: Vec<_> = fs::read_dir(format!("/proc/{pid}/fd")).unwrap().filter_map(Result::ok).collect();
        let open: Vec<_> = open.iter().filter_map(|entry| fs::read_link(entry.path()).ok()).collect();
        assert!(open.len() > 2, "{open:?}");
        assert!(!open.contains(&fixture.file("mine")) && !open.contains(&fixture.file("given")), "{open:?}");
    }
    for standard in 0..2 {
        let link = fs::read_link(format!("/proc/{runner}/fd/{standard}")).unwrap();
        assert_eq!(link.to_str(), Some("/dev/null"));
    }
    drop((own_file, inherited));
    daemon.stop().await;
}

#[tokio::test]
async fn finished_task_is_ready_and_leaves_no_process() {
    let fixture = Fixture::new();
    let kind = Kind::Task { argv: sh("sleep 1000 & echo $! > left; exit 0") };
    let mut service = fixture.start_ready(fixture.program(kind)).await;
    assert_eq!(state(fixture.read_number("left").await), None);
    let end = service.stop().await;
    assert_eq!((end.why, end.exit), (StopReason::Stopped, Some(Exit::Code(0))));
}

#[tokio::test]
async fn failed_task_ends_instance() {
    let fixture = Fixture::new();
    let mut service = fixture.start(fixture.program(Kind::Task { argv: sh("exit 1") })).await;
    assert_eq!(service.wait_for_end().await.why, StopReason::Exited);
    assert!(!service.seen.contains(&Event::Ready));
}

#[tokio::test]
async fn signal_reaches_program_and_missed_watchdog_is_reported() {
    let fixture = Fixture::new();
    let script = r#"trap '"$TOOL" notify STATUS=reloaded' HUP; "$TOOL" notify READY=1
        while :; do sleep 0.1; done"#;
    let mut program = fixture.daemon(script);
    program.watchdog = Some(Duration::from_millis(300));
    let mut service = fixture.start_ready(program).await;
    service.instance.signal("HUP".parse().unwrap()).unwrap();
    service.expect_event(Event::Notify(Notification::Status("reloaded".into()))).await;
    if !service.seen.iter().any(|event| matches!(event, Event::Unhealthy { .. })) {
        service.expect_event(Event::Unhealthy { silent: Duration::from_millis(300) }).await;
    }
    service.stop().await;
}

#[tokio::test]
async fn missed_watchdog_is_reported_to_each_agent_until_fed() {
    let fixture = Fixture::new();
    let script = r#""$TOOL" notify READY=1; while [ ! -e well ]; do sleep 0.05; done
        while :; do "$TOOL" notify WATCHDOG=1; sleep 0.05; done"#;
    let mut program = fixture.daemon(script);
    program.watchdog = Some(Duration::from_millis(300));
    program.orphan = OrphanPolicy::CarryOn;
    let silent = || Event::Unhealthy { silent: Duration::from_millis(300) };
    let mut service = fixture.start(program).await;
    service.expect_event(silent()).await;
    service.expect_event(silent()).await;
    drop(service);
    let mut service = fixture.adopt().await;
    service.expect_event(silent()).await;
    fs::write(fixture.file("well"), "").unwrap();
    service.expect_event(Event::Notify(Notification::Watchdog)).await;
    service.stop().await;
}

#[tokio::test]
async fn service_runs_as_its_user_in_clean_environment() {
    if !rustix::process::geteuid().is_root() {
        return;
    }
    let fixture = Fixture::new();
    // Other users may have no access to the build folder.
    let tool = fixture.file("tool");
    fs::copy(TOOL, &tool).unwrap();
    fs::set_permissions(&tool, fs::Permissions::from_mode(0o755)).unwrap();
    let script = r#"./tool notify "STATUS=$(id -un) $(id -G) ${CARGO_MANIFEST_DIR-clean}"; exec sleep 1000"#;
    let mut program = fixture.daemon(script);
    program.user = Some("nobody".into());
    let mut service = fixture.start(program).await;
    let status = service.wait("the status", |event| match event {
        Event::Notify(Notification::Status(status)) => Some(status.clone()),
        _ => None,
    });
    let status = status.await;
    let fields: Vec<_> = status.split(' ').collect();
    assert_eq!((fields[0], fields.len(), fields[2]), ("nobody", 3, "clean"), "{status}");
    service.stop().await;
}

#[tokio::test]
async fn daemon_sets_main_pid_and_extends_stop_timeout() {
    let fixture = Fixture::new();
    // The first process names the second as main process, and exits. The second needs more than its stop timeout, and
    // requests an extension.
    let script = r#"(trap '"$TOOL" notify EXTEND_TIMEOUT_USEC=60000000; sleep 4; "$TOOL" notify STATUS=clean; exit 3' TERM
        while :; do sleep 0.1; done) &
        "$TOOL" notify "MAINPID=$!"; "$TOOL" notify READY=1; exit 0"#;
    let mut program = fixture.daemon(script);
    program.stop_timeout = Duration::from_secs(3);
    let mut service = fixture.start_ready(program).await;
    let end = service.stop().await;
    assert_eq!((end.why, end.exit), (StopReason::Stopped, Some(Exit::Code(3))), "{:?}", service.seen);
    assert!(service.seen.contains(&Event::Notify(Notification::Status("clean".into()))), "{:?}", service.seen);
}

/// The runner is stopped meanwhile, so it finds the datagrams and the end of their sender together.
#[tokio::test]
async fn main_pid_sent_just_before_exit_keeps_daemon_running() {
    let script = r#"until [ -e go ]; do sleep 0.01; done
        (until grep -q zombie /proc/$$/status; do sleep 0.01; done; kill -CONT $PPID; exec sleep 1000) &
        kill -STOP $PPID
        for step in 1 2 3 4 5 6; do "$TOOL" notify STATUS=$step; done
        "$TOOL" notify "MAINPID=$!"; "$TOOL" notify READY=1"#;
    for _ in 0..20 {
        let fixture = Fixture::new();
        let mut service = fixture.start(fixture.daemon(script)).await;
        fs::write(fixture.file("go"), "").unwrap();
        service.expect_event(Event::Ready).await;
        assert_eq!(service.stop().await.why, StopReason::Stopped, "{:?}", service.seen);
    }
}

#[tokio::test]
async fn daemon_sets_and_triggers_watchdog() {
    let fixture = Fixture::new();
    let script = r#""$TOOL" notify READY=1; "$TOOL" notify WATCHDOG=trigger; "$TOOL" notify WATCHDOG_USEC=200000
        while :; do sleep 0.1; done"#;
    let mut service = fixture.start(fixture.daemon(script)).await;
    let reason = "the service reported a failure (WATCHDOG=trigger)".to_owned();
    service.expect_event(Event::Monitor(Health::Failed(reason))).await;
    service.expect_event(Event::Unhealthy { silent: Duration::from_millis(200) }).await;
    service.stop().await;
}

#[tokio::test]
async fn failure_reported_without_agent_reaches_next_agent() {
    let fixture = Fixture::new();
    let script =
        r#"until [ -e go ]; do sleep 0.05; done; "$TOOL" notify WATCHDOG=trigger; echo 1 >said; exec sleep 1000"#;
    let mut program = fixture.daemon(script);
    program.orphan = OrphanPolicy::CarryOn;
    drop(fixture.start(program).await);
    fs::write(fixture.file("go"), "").unwrap();
    fixture.read_number("said").await;
    let failure = Event::Monitor(Health::Failed("the service reported a failure (WATCHDOG=trigger)".into()));
    // This agent dies before it can act.
    fixture.adopt().await.expect_event(failure.clone()).await;
    let mut service = fixture.adopt().await;
    service.expect_event(failure).await;
    service.stop().await;
}

/// An operator removes a data folder and restarts the agent, while an earlier service has not ended yet.
#[tokio::test]
async fn a_runner_whose_folder_was_replaced_leaves_the_new_one_alone() {
    let fixture = Fixture::new();
    let mut old = fixture.start(fixture.daemon("exec sleep 1000")).await;
    fs::remove_dir_all(fixture.folder()).unwrap();
    // It must outlive the moment without an agent.
    let mut program = fixture.daemon("exec sleep 1000");
    program.orphan = OrphanPolicy::CarryOn;
    let new = fixture.start(program).await;
    old.stop().await;
    drop(new);
    let mut new = fixture.adopt().await;
    assert_eq!(new.stop().await.why, StopReason::Stopped);
    fixture.wait_for_cleanup().await;
}
