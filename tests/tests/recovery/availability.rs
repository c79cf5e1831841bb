//! Tests that services stay up whatever fails beside them (U1), are restarted (U2), and are never given up (U3).

use std::{fs, time::Duration};

use quorate::v1::{
    self, InstanceState, check, control_service_request::Action, placement::Count, readiness, service::Kind,
};
use quorate_tests::{SmallDisk, services::*, wait_for, wait_until};
use rustix::process::{Pid, Signal, kill_process};

use super::{command_check, plan, preferring, ready_at, remove_services};

const MINUTE: Duration = Duration::from_secs(60);

/// Returns the process id of each start of a [`logging_service`] service.
fn starts(fixture: &ServiceFixture, name: &str) -> Vec<i32> {
    let lines = fixture.lines();
    let matching =
        lines.iter().filter_map(|line| line.strip_prefix(&format!("{name} "))?.split(' ').next()?.parse().ok());
    matching.collect()
}

/// Returns a service that logs its process and its node when it starts.
fn logging_service(fixture: &ServiceFixture, name: &str, script: &str) -> v1::Service {
    fixture.script(name, &format!("echo {name} $$ $QUORATE_NODE >> {}; {script}", fixture.file("log")))
}

fn kill(process: i32) {
    kill_process(Pid::from_raw(process).unwrap(), Signal::KILL).unwrap();
}

fn all_running<'a>(services: &'a [&str]) -> impl Fn(&v1::Recovery) -> Result<(), String> + 'a {
    move |status| match services.iter().find(|name| !ready(status).contains_key(**name)) {
        None => Ok(()),
        Some(name) => Err(format!("{name} does not run: {:?}", status.instances)),
    }
}

#[tokio::test]
async fn u1_crashed_service_waits_only_for_its_dependencies() {
    let fixture = ServiceFixture::default();
    let cluster = plan(2).form_quorate().await;
    let n1 = cluster.agent("n1");
    let sleeps = "exec sleep 100000";
    let db = || logging_service(&fixture, "db", sleeps);
    let web = || requiring(logging_service(&fixture, "web", sleeps), &["db"]);
    apply(n1, vec![db(), web()]).await.unwrap();
    cluster.recovered(&["n1", "n2"], all_running(&["db", "web"])).await;
    fixture.wait_for_lines(2).await;
    // Nothing listens at the address of this readiness check.
    let check = v1::Check { kind: Some(check::Kind::Tcp("127.0.0.1:9".to_owned())), ..<_>::default() };
    let readiness = Some(v1::Readiness { kind: Some(readiness::Kind::Check(check)), ..<_>::default() });
    // This service ignores SIGTERM.
    let ignores_term = v1::Service {
        stop_timeout: millis(600_000),
        ..fixture.script("deaf", "trap '' TERM; while :; do sleep 0.1; done")
    };
    let new = v1::Service { readiness, ..logging_service(&fixture, "new", sleeps) };
    apply(n1, vec![db(), web(), new.clone(), ignores_term]).await.unwrap();
    wait_until("both have begun", async || {
        let status = recovery(n1).await.unwrap_or_default();
        all_running(&["deaf"])(&status).is_ok() && starts(&fixture, "new").len() == 1
    })
    .await;
    apply(n1, vec![db(), web(), new]).await.unwrap();
    for (round, name) in [(1, "web"), (2, "db")] {
        kill(*starts(&fixture, name).last().unwrap());
        wait_for("all to run again", MINUTE, async || {
            let status = recovery(n1).await.map_err(|error| error.to_string())?;
            let starts = ["web", "db"].map(|name| starts(&fixture, name).len());
            if starts[0] <= round || starts[1] < round {
                return Err(format!("web and db were started {starts:?} times"));
            }
            all_running(&["db", "web"])(&status)
        })
        .await;
    }
    assert_eq!(starts(&fixture, "db").len(), 2, "what web does does not matter to it");
    let status = recovery(n1).await.unwrap();
    let state_of =
        |name: &str| status.instances.iter().find(|instance| instance.service == name).map(v1::ServiceInstance::state);
    assert_eq!((state_of("new"), state_of("deaf")), (Some(InstanceState::Starting), Some(InstanceState::Stopping)));
}

#[tokio::test]
async fn u1_metadata_change_keeps_instances_running() {
    let fixture = ServiceFixture::default();
    let cluster = plan(2).form_quorate().await;
    let n1 = cluster.agent("n1");
    let web = || logging_service(&fixture, "web", "exec sleep 100000");
    apply(n1, vec![web()]).await.unwrap();
    cluster.recovered(&["n1", "n2"], all_running(&["web"])).await;
    fixture.wait_for_lines(1).await;
    let check = command_check(&format!("echo looked >> {}", fixture.file("looks")));
    let health = Some(v1::HealthCheck { check: Some(check), interval: millis(100), failures: 1 });
    let other = || v1::Service { description: "the shop".to_owned(), health: health.clone(), ..web() };
    let response = apply(n1, vec![other()]).await.unwrap();
    assert!(response.changes[0].goes_on, "{response:?}");
    wait_until("it is looked at as it is defined now", async || fs::exists(fixture.file("looks")).unwrap()).await;
    cluster.recovered(&["n1", "n2"], all_running(&["web"])).await;
    assert_eq!(starts(&fixture, "web").len(), 1);
    let response = apply(n1, vec![v1::Service { stop_signal: "SIGINT".to_owned(), ..other() }]).await.unwrap();
    assert!(!response.changes[0].goes_on, "{response:?}");
    wait_until("it is started anew", async || starts(&fixture, "web").len() == 2).await;
    remove_services(&fixture, &cluster).await;
}

#[tokio::test]
async fn a_finished_task_stays_finished_until_it_is_run_again() {
    let fixture = ServiceFixture::default();
    let mut cluster = plan(2).form_quorate().await;
    let mut task = logging_service(&fixture, "task", "exit 0");
    if let Some(Kind::Program(program)) = task.kind.take() {
        task.kind = Some(Kind::Task(program));
    }
    let after = requiring(logging_service(&fixture, "after", "exec sleep 100000"), &["task"]);
    apply(cluster.agent("n1"), vec![task, after]).await.unwrap();
    let recorded = |status: &v1::Recovery| {
        let task = status.instances.iter().find(|instance| instance.service == "task");
        all_running(&["after"])(status)?;
        if task.is_some_and(|task| task.reason == "task completed") { Ok(()) } else { Err(format!("{task:?}")) }
    };
    cluster.recovered(&["n1", "n2"], recorded).await;
    for name in ["n1", "n2"] {
        let agent = cluster.agent_mut(name);
        agent.sigkill();
        agent.restart();
        cluster.quorum_all().await;
        cluster.recovered(&["n1", "n2"], all_running(&["task", "after"])).await;
    }
    assert_eq!(starts(&fixture, "task").len(), 1, "{:?}", fixture.lines());
    control(cluster.agent("n1"), Action::Restart("task".to_owned())).await.unwrap();
    wait_until("it does its work again", async || starts(&fixture, "task").len() == 2).await;
    cluster.recovered(&["n1", "n2"], all_running(&["task", "after"])).await;
    remove_services(&fixture, &cluster).await;
}

#[tokio::test]
async fn u3_service_failed_everywhere_restarts_within_a_minute() {
    let fixture = ServiceFixture::default();
    let cluster = plan(2).form_quorate().await;
    let n1 = cluster.agent("n1");
    let fault_file = fixture.file("away");
    let service = v1::Service {
        restart: Some(v1::RestartPolicy { tries: Some(1), pause: millis(50), ..<_>::default() }),
        ..logging_service(&fixture, "web", &format!("test ! -e {fault_file} && exec sleep 100000"))
    };
    apply(n1, vec![service]).await.unwrap();
    cluster.recovered(&["n1", "n2"], all_running(&["web"])).await;
    fixture.wait_for_lines(1).await;
    fs::write(&fault_file, "").unwrap();
    kill(starts(&fixture, "web")[0]);
    wait_for("it to have failed everywhere", MINUTE, async || {
        let status = recovery(n1).await.map_err(|error| error.to_string())?;
        failed_everywhere(&status, &["web"], &["n1", "n2"]).map(drop)
    })
    .await;
    fs::remove_file(&fault_file).unwrap();
    wait_for("it to run again", MINUTE, async || {
        all_running(&["web"])(&recovery(n1).await.map_err(|error| error.to_string())?)
    })
    .await;
    remove_services(&fixture, &cluster).await;
}

#[tokio::test]
async fn u2_service_unhealthy_on_one_node_moves() {
    let fixture = ServiceFixture::default();
    let cluster = plan(2).form_quorate().await;
    let n1 = cluster.agent("n1");
    let check = command_check("test $QUORATE_NODE != n1");
    let service = v1::Service {
        health: Some(v1::HealthCheck { check: Some(check), interval: millis(200), failures: 1 }),
        placement: preferring("n1"),
        // Each try takes longer than the restart policy's window.
        restart: Some(v1::RestartPolicy { window: millis(500), pause: millis(300), ..<_>::default() }),
        ..logging_service(&fixture, "web", "exec sleep 100000")
    };
    apply(n1, vec![service]).await.unwrap();
    wait_for("it to run where it is well", MINUTE, async || {
        let status = recovery(n1).await.map_err(|error| error.to_string())?;
        ready_at("web", "n2")(&status)
    })
    .await;
    remove_services(&fixture, &cluster).await;
}

/// Tests that mount a small disk.
mod as_root {
    use super::*;

    #[tokio::test]
    async fn u2_services_restart_on_full_disk() {
        let fixture = ServiceFixture::default();
        let mut plan = plan(3);
        let disk = SmallDisk::attach(&mut plan.specs()[2], "24m");
        let cluster = plan.form_quorate().await;
        let (n1, sleeps) = (cluster.agent("n1"), "exec sleep 100000");
        let every = v1::Placement { count: Some(Count::EveryMember(v1::EveryMember {})), ..<_>::default() };
        let every = v1::Service { placement: Some(every), ..logging_service(&fixture, "every", sleeps) };
        let single = v1::Service { placement: preferring("n3"), ..logging_service(&fixture, "one", sleeps) };
        apply(n1, vec![every, single]).await.unwrap();
        cluster.recovered(&["n1", "n2", "n3"], all_running(&["every", "one"])).await;
        fixture.wait_for_lines(4).await;
        disk.fill();
        for round in 1..4 {
            let on_n3 = |name: &str| {
                let lines = fixture.lines();
                let matching = lines.into_iter().filter(|line| line.starts_with(name) && line.ends_with("n3"));
                matching.map(|line| line.split(' ').nth(1).unwrap().parse::<i32>().unwrap()).collect::<Vec<_>>()
            };
            kill(*on_n3("every").last().unwrap());
            kill(*starts(&fixture, "one").last().unwrap());
            wait_for("both to run again", MINUTE, async || {
                let starts = (on_n3("every").len(), starts(&fixture, "one").len());
                let expected = (round + 1, round + 1);
                if starts == expected { Ok(()) } else { Err(format!("they were started {starts:?} times")) }
            })
            .await;
        }
        disk.free();
        cluster.recovered(&["n1", "n2", "n3"], all_running(&["every", "one"])).await;
        remove_services(&fixture, &cluster).await;
    }
}
