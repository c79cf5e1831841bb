//! Tests of the right to run, and of agents that disconnect and reconnect.

use std::{fs, time::Duration};

use quorate_processes::{Event, Exit, Hook, LapsePolicy, Moment, OrphanPolicy, Program, RightToRun, StopReason};
use rustix::process::Signal;

use crate::support::{Fixture, is_frozen, signal, state, wait_for};

const COUNTER_SCRIPT: &str = "i=0; while :; do i=$((i+1)); echo $i > new; mv new count; sleep 0.05; done";

/// Returns a right that expires soon, but not before a service has started.
fn short_right() -> RightToRun {
    RightToRun::Until(Moment::now().after(Duration::from_secs(5)))
}

async fn wait_for_expiry(right: RightToRun) {
    let RightToRun::Until(end) = right else { panic!("it has no end") };
    wait_for("the end of the right", || (Moment::now() > end.after(Duration::from_millis(200))).then_some(())).await;
}

#[tokio::test]
async fn unrenewed_right_stops_service() {
    let fixture = Fixture::new();
    let mut program = fixture.daemon("trap '' TERM; while :; do sleep 1; done");
    program.loss_timeout = Duration::from_secs(1);
    // Far longer, to show that `loss_timeout` applies.
    program.stop_timeout = Duration::from_secs(3600);
    // The connection stays open, as it does with a frozen agent.
    let mut service = fixture.launch(program, short_right()).await;
    service.expect_event(Event::Lapsed).await;
    assert_eq!(service.wait_for_end().await.why, StopReason::Lapsed);
}

#[tokio::test]
async fn expired_right_shortens_slow_stop() {
    let fixture = Fixture::new();
    let mut program = fixture.daemon("trap '' TERM; while :; do sleep 1; done");
    program.loss_timeout = Duration::from_secs(1);
    let mut service = fixture.launch(program, short_right()).await;
    service.instance.stop(Some(Duration::from_secs(3600))).unwrap();
    assert_eq!(service.wait_for_end().await.why, StopReason::Stopped);
}

#[tokio::test]
async fn renewed_right_keeps_service_running() {
    let fixture = Fixture::new();
    let first = short_right();
    let mut service = fixture.launch(fixture.daemon("exec sleep 1000"), first).await;
    let pid = service.wait_for_pid().await;
    service.instance.renew(RightToRun::Until(Moment::now().after(Duration::from_secs(3600)))).unwrap();
    wait_for_expiry(first).await;
    assert!(state(pid).is_some());
    service.stop().await;
    assert!(!service.seen.contains(&Event::Lapsed));
}

#[tokio::test]
async fn s3_stopped_runner_ends_its_service_when_the_right_expires() {
    let fixture = Fixture::new();
    let mut service = fixture.launch(fixture.daemon("exec sleep 1000"), short_right()).await;
    service.wait_for_pid().await;
    let runner = service.instance.runner().pid;
    signal(runner, Signal::STOP);
    wait_for("it has stopped", || (state(runner) == Some('T')).then_some(())).await;
    // The runner reads this renewal only when its right has expired.
    service.instance.renew(RightToRun::Forever).unwrap();
    assert_eq!(service.wait_for_end().await.why, StopReason::Lapsed);
}

#[tokio::test]
async fn a_lapse_may_freeze_and_a_renewal_thaws() {
    let fixture = Fixture::new();
    let mut program = fixture.daemon(COUNTER_SCRIPT);
    program.lapse = LapsePolicy::Freeze;
    let mut service = fixture.launch(program, short_right()).await;
    let pid = service.wait_for_pid().await;
    fixture.read_number("count").await;
    service.expect_event(Event::Lapsed).await;
    service.expect_event(Event::Frozen).await;
    assert!(is_frozen(pid));
    // If another program resumes the process, the runner soon freezes it again.
    signal(pid, Signal::CONT);
    wait_for("it is frozen again", || is_frozen(pid).then_some(())).await;
    service.instance.thaw().unwrap();
    service.instance.renew(RightToRun::Forever).unwrap();
    service.expect_event(Event::Thawed).await;
    let count = fs::read_to_string(fixture.file("count")).unwrap();
    wait_for("it goes on", || (fs::read_to_string(fixture.file("count")).ok()? != count).then_some(())).await;
    service.stop().await;
}

/// A frozen instance without a right must not resume beside its replacement, not even to exit, whatever froze or ends
/// it.
#[tokio::test]
async fn frozen_service_without_right_is_killed_without_resuming() {
    enum Trigger {
        Order,
        Lapse,
        AgentGone,
    }
    for trigger in [Trigger::Order, Trigger::Lapse, Trigger::AgentGone] {
        let fixture = Fixture::new();
        let script = format!(r#"trap 'echo 1 > ended; exit 0' TERM; "$TOOL" notify READY=1; {COUNTER_SCRIPT}"#);
        let mut program = fixture.daemon(&script);
        program.lapse = if matches!(trigger, Trigger::Lapse) { LapsePolicy::Stop } else { LapsePolicy::Freeze };
        let mut service = fixture.start_ready(program).await;
        fixture.read_number("count").await;
        if matches!(trigger, Trigger::Lapse) {
            service.instance.freeze().unwrap();
        } else {
            service.instance.renew(RightToRun::Until(Moment::now())).unwrap();
        }
        service.expect_event(Event::Frozen).await;
        let count = fs::read_to_string(fixture.file("count")).unwrap();
        let (reason, end) = match trigger {
            Trigger::Order => (StopReason::Stopped, service.stop().await),
            Trigger::Lapse => {
                service.instance.renew(RightToRun::Until(Moment::now())).unwrap();
                (StopReason::Lapsed, service.wait_for_end().await)
            }
            Trigger::AgentGone => {
                drop(service);
                (StopReason::Orphaned, fixture.wait_for_end().await)
            }
        };
        assert_eq!((end.why, end.exit), (reason, Some(Exit::Signal(9))));
        assert!(!fixture.file("ended").exists(), "it has gone on");
        assert_eq!(fs::read_to_string(fixture.file("count")).unwrap(), count);
    }
}

#[tokio::test]
async fn freeze_stops_all_processes_and_thaw_resumes_them() {
    let fixture = Fixture::new();
    let script = format!("sleep 1000 & echo $! > first; setsid sleep 1000 & echo $! > second; {COUNTER_SCRIPT}");
    let mut service = fixture.start(fixture.daemon(&script)).await;
    let pids = [service.wait_for_pid().await, fixture.read_number("first").await, fixture.read_number("second").await];
    fixture.read_number("count").await;
    service.instance.freeze().unwrap();
    service.expect_event(Event::Frozen).await;
    assert!(pids.iter().all(|pid| is_frozen(*pid)));
    let count = fixture.read_number("count").await;
    service.instance.thaw().unwrap();
    service.expect_event(Event::Thawed).await;
    wait_for("it goes on", || {
        let now: i32 = fs::read_to_string(fixture.file("count")).ok()?.trim().parse().ok()?;
        (now > count + 1).then_some(())
    })
    .await;
    service.stop().await;
}

#[tokio::test]
async fn constantly_forking_daemon_is_fully_frozen() {
    let fixture = Fixture::new();
    let script = "fork() { (sleep 0.02; fork) & }; fork; fork; fork; echo 1 > begun; exec sleep 1000";
    let mut service = fixture.start(fixture.daemon(script)).await;
    fixture.read_number("begun").await;
    let runner = service.instance.runner().pid;
    for _ in 0..20 {
        service.instance.freeze().unwrap();
        service.expect_event(Event::Frozen).await;
        let pids: Vec<_> =
            fixture.processes().into_iter().filter(|pid| *pid != runner && state(*pid).is_some()).collect();
        assert!(pids.len() > 3 && pids.iter().all(|pid| is_frozen(*pid)), "{pids:?}");
        service.instance.thaw().unwrap();
        service.expect_event(Event::Thawed).await;
    }
    service.stop().await;
}

#[tokio::test]
async fn agent_loss_stops_service() {
    let fixture = Fixture::new();
    let mut service = fixture.start(fixture.daemon("exec sleep 1000")).await;
    let (pid, runner) = (service.wait_for_pid().await, service.instance.runner());
    drop(service);
    wait_for("its end", || state(pid).is_none().then_some(())).await;
    assert_eq!(fixture.wait_for_end().await.why, StopReason::Orphaned);
    assert!(!runner.is_alive(), "the runner of an end that was heard of may leave");
}

fn carry_on_daemon(fixture: &Fixture) -> Program {
    let mut program = fixture.daemon(r#""$TOOL" notify READY=1; exec sleep 1000"#);
    program.orphan = OrphanPolicy::CarryOn;
    program
}

#[tokio::test]
async fn carry_on_daemon_is_adopted() {
    let fixture = Fixture::new();
    let mut service = fixture.start(carry_on_daemon(&fixture)).await;
    let pid = service.wait_for_pid().await;
    service.expect_event(Event::Ready).await;
    drop(service);
    let mut service = fixture.adopt().await;
    assert_eq!(service.wait_for_pid().await, pid);
    service.expect_event(Event::Ready).await;
    service.stop().await;
}

#[tokio::test]
async fn carry_on_daemon_stops_at_expiry_or_orphan_timeout() {
    for (right, reason) in [(short_right(), StopReason::Lapsed), (RightToRun::Forever, StopReason::Orphaned)] {
        let fixture = Fixture::new();
        let mut program = carry_on_daemon(&fixture);
        program.orphan_timeout = Duration::from_millis(300);
        let service = fixture.launch(program, right).await;
        drop(service);
        assert_eq!(fixture.wait_for_end().await.why, reason);
    }
}

#[tokio::test]
async fn end_hook_runs_only_without_agent() {
    for has_agent in [false, true] {
        let fixture = Fixture::new();
        let script = format!("cat > {0}.part; mv {0}.part {0}", fixture.file("report").display());
        let argv = ["/bin/sh", "-c", &script].map(str::to_owned).into();
        let hook = Hook { argv, input: "it has ended".to_owned() };
        let program = fixture.daemon("exec sleep 1000");
        let mut service = fixture.try_launch_with(program, RightToRun::Forever, Some(hook)).await.unwrap();
        if has_agent {
            service.stop().await;
            drop(service);
            fixture.wait_for_cleanup().await;
            assert!(!fixture.file("report").exists());
        } else {
            drop(service);
            let report = || fs::read_to_string(fixture.file("report")).ok();
            assert_eq!(wait_for("the report", report).await, "it has ended");
            assert_eq!(fixture.wait_for_end().await.why, StopReason::Orphaned);
        }
    }
}

#[tokio::test]
async fn the_newest_connection_takes_over() {
    let fixture = Fixture::new();
    let mut old = fixture.start(fixture.daemon("exec sleep 1000")).await;
    let mut new = fixture.adopt().await;
    old.expect_event(Event::Lost).await;
    let pid = new.wait_for_pid().await;
    assert!(state(pid).is_some());
    assert_eq!(new.stop().await.why, StopReason::Stopped);
}
