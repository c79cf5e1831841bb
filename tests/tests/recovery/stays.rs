//! Tests that services stay up whatever fails beside them (U1), are restarted (U2), and are never given up (U3).

use std::{fs, time::Duration};

use quorate::v1::{
    self, InstanceState, check, control_service_request::Action, placement::Count, readiness, service::Kind,
};
use quorate_tests::{SmallDisk, services::*, wait_for, wait_until};
use rustix::process::{Pid, Signal, kill_process};

use super::{command_check, plan, preferring, ready_at, remove_services};

const MINUTE: Duration = Duration::from_secs(60);

/// Returns the process id of each start of a [`noted`] service.
fn starts(stage: &Stage, name: &str) -> Vec<i32> {
    let lines = stage.lines();
    let of = lines.iter().filter_map(|line| line.strip_prefix(&format!("{name} "))?.split(' ').next()?.parse().ok());
    of.collect()
}

/// Returns a service that logs its process and its node when it starts.
fn noted(stage: &Stage, name: &str, then: &str) -> v1::Service {
    stage.script(name, &format!("echo {name} $$ $QUORATE_NODE >> {}; {then}", stage.file("log")))
}

fn kill(process: i32) {
    kill_process(Pid::from_raw(process).unwrap(), Signal::KILL).unwrap();
}

fn runs<'a>(services: &'a [&str]) -> impl Fn(&v1::Recovery) -> Result<(), String> + 'a {
    move |now| match services.iter().find(|name| !ready(now).contains_key(**name)) {
        None => Ok(()),
        Some(name) => Err(format!("{name} does not run: {:?}", now.instances)),
    }
}

#[tokio::test]
async fn u1_a_crashed_service_waits_for_nothing_that_it_does_not_need() {
    let stage = Stage::default();
    let cluster = plan(2).form_quorate().await;
    let n1 = cluster.agent("n1");
    let sleeps = "exec sleep 100000";
    let db = || noted(&stage, "db", sleeps);
    let web = || requiring(noted(&stage, "web", sleeps), &["db"]);
    apply(n1, vec![db(), web()]).await.unwrap();
    cluster.recovered(&["n1", "n2"], runs(&["db", "web"])).await;
    stage.wrote(2).await;
    // Nothing listens at the address of this readiness check.
    let check = v1::Check { kind: Some(check::Kind::Tcp("127.0.0.1:9".to_owned())), ..<_>::default() };
    let readiness = Some(v1::Readiness { kind: Some(readiness::Kind::Check(check)), ..<_>::default() });
    // This service ignores SIGTERM.
    let deaf = v1::Service {
        stop_timeout: millis(600_000),
        ..stage.script("deaf", "trap '' TERM; while :; do sleep 0.1; done")
    };
    let new = v1::Service { readiness, ..noted(&stage, "new", sleeps) };
    apply(n1, vec![db(), web(), new.clone(), deaf]).await.unwrap();
    wait_until("both have begun", async || {
        let now = recovery(n1).await.unwrap_or_default();
        runs(&["deaf"])(&now).is_ok() && starts(&stage, "new").len() == 1
    })
    .await;
    apply(n1, vec![db(), web(), new]).await.unwrap();
    for (round, name) in [(1, "web"), (2, "db")] {
        kill(*starts(&stage, name).last().unwrap());
        wait_for("all to run again", MINUTE, async || {
            let now = recovery(n1).await.map_err(|why| why.to_string())?;
            let starts = ["web", "db"].map(|name| starts(&stage, name).len());
            if starts[0] <= round || starts[1] < round {
                return Err(format!("web and db were started {starts:?} times"));
            }
            runs(&["db", "web"])(&now)
        })
        .await;
    }
    assert_eq!(starts(&stage, "db").len(), 2, "what web does does not matter to it");
    let now = recovery(n1).await.unwrap();
    let of = |name: &str| now.instances.iter().find(|one| one.service == name).map(v1::ServiceInstance::state);
    assert_eq!((of("new"), of("deaf")), (Some(InstanceState::Starting), Some(InstanceState::Stopping)));
}

#[tokio::test]
async fn u1_instances_go_on_when_only_what_is_said_of_them_changes() {
    let stage = Stage::default();
    let cluster = plan(2).form_quorate().await;
    let n1 = cluster.agent("n1");
    let web = || noted(&stage, "web", "exec sleep 100000");
    apply(n1, vec![web()]).await.unwrap();
    cluster.recovered(&["n1", "n2"], runs(&["web"])).await;
    stage.wrote(1).await;
    let check = command_check(&format!("echo looked >> {}", stage.file("looks")));
    let health = Some(v1::HealthCheck { check: Some(check), interval: millis(100), failures: 1 });
    let other = || v1::Service { description: "the shop".to_owned(), health: health.clone(), ..web() };
    let answer = apply(n1, vec![other()]).await.unwrap();
    assert!(answer.changes[0].goes_on, "{answer:?}");
    wait_until("it is looked at as it is defined now", async || fs::exists(stage.file("looks")).unwrap()).await;
    cluster.recovered(&["n1", "n2"], runs(&["web"])).await;
    assert_eq!(starts(&stage, "web").len(), 1);
    let answer = apply(n1, vec![v1::Service { stop_signal: "SIGINT".to_owned(), ..other() }]).await.unwrap();
    assert!(!answer.changes[0].goes_on, "{answer:?}");
    wait_until("it is started anew", async || starts(&stage, "web").len() == 2).await;
    remove_services(&stage, &cluster).await;
}

#[tokio::test]
async fn a_finished_task_stays_finished_until_it_is_run_again() {
    let stage = Stage::default();
    let mut cluster = plan(2).form_quorate().await;
    let mut task = noted(&stage, "task", "exit 0");
    if let Some(Kind::Program(program)) = task.kind.take() {
        task.kind = Some(Kind::Task(program));
    }
    let after = requiring(noted(&stage, "after", "exec sleep 100000"), &["task"]);
    apply(cluster.agent("n1"), vec![task, after]).await.unwrap();
    let recorded = |now: &v1::Recovery| {
        let task = now.instances.iter().find(|one| one.service == "task");
        runs(&["after"])(now)?;
        if task.is_some_and(|task| task.reason == "task completed") { Ok(()) } else { Err(format!("{task:?}")) }
    };
    cluster.recovered(&["n1", "n2"], recorded).await;
    for name in ["n1", "n2"] {
        let agent = cluster.agent_mut(name);
        agent.kill_dash_nine();
        agent.restart();
        cluster.quorum_all().await;
        cluster.recovered(&["n1", "n2"], runs(&["task", "after"])).await;
    }
    assert_eq!(starts(&stage, "task").len(), 1, "{:?}", stage.lines());
    control(cluster.agent("n1"), Action::Restart("task".to_owned())).await.unwrap();
    wait_until("it does its work again", async || starts(&stage, "task").len() == 2).await;
    cluster.recovered(&["n1", "n2"], runs(&["task", "after"])).await;
    remove_services(&stage, &cluster).await;
}

#[tokio::test]
async fn u3_what_failed_everywhere_runs_within_a_minute_after_its_cause_is_gone() {
    let stage = Stage::default();
    let cluster = plan(2).form_quorate().await;
    let n1 = cluster.agent("n1");
    let away = stage.file("away");
    let service = v1::Service {
        restart: Some(v1::RestartPolicy { tries: Some(1), pause: millis(50), ..<_>::default() }),
        ..noted(&stage, "web", &format!("test ! -e {away} && exec sleep 100000"))
    };
    apply(n1, vec![service]).await.unwrap();
    cluster.recovered(&["n1", "n2"], runs(&["web"])).await;
    stage.wrote(1).await;
    fs::write(&away, "").unwrap();
    kill(starts(&stage, "web")[0]);
    wait_for("it to have failed everywhere", MINUTE, async || {
        let now = recovery(n1).await.map_err(|why| why.to_string())?;
        failed_everywhere(&now, &["web"], &["n1", "n2"]).map(drop)
    })
    .await;
    fs::remove_file(&away).unwrap();
    wait_for("it to run again", MINUTE, async || runs(&["web"])(&recovery(n1).await.map_err(|why| why.to_string())?))
        .await;
    remove_services(&stage, &cluster).await;
}

#[tokio::test]
async fn u2_what_is_unwell_on_one_node_only_goes_to_another() {
    let stage = Stage::default();
    let cluster = plan(2).form_quorate().await;
    let n1 = cluster.agent("n1");
    let check = command_check("test $QUORATE_NODE != n1");
    let service = v1::Service {
        health: Some(v1::HealthCheck { check: Some(check), interval: millis(200), failures: 1 }),
        placement: preferring("n1"),
        // Each try takes longer than the restart policy's window.
        restart: Some(v1::RestartPolicy { window: millis(500), pause: millis(300), ..<_>::default() }),
        ..noted(&stage, "web", "exec sleep 100000")
    };
    apply(n1, vec![service]).await.unwrap();
    wait_for("it to run where it is well", MINUTE, async || {
        let now = recovery(n1).await.map_err(|why| why.to_string())?;
        ready_at("web", "n2")(&now)
    })
    .await;
    remove_services(&stage, &cluster).await;
}

/// Tests that mount a small disk.
mod as_root {
    use super::*;

    #[tokio::test]
    async fn u2_services_are_started_again_though_the_disk_is_full() {
        let stage = Stage::default();
        let mut plan = plan(3);
        let disk = SmallDisk::under(&mut plan.specs()[2], "24m");
        let cluster = plan.form_quorate().await;
        let (n1, sleeps) = (cluster.agent("n1"), "exec sleep 100000");
        let every = v1::Placement { count: Some(Count::EveryMember(v1::EveryMember {})), ..<_>::default() };
        let every = v1::Service { placement: Some(every), ..noted(&stage, "every", sleeps) };
        let single = v1::Service { placement: preferring("n3"), ..noted(&stage, "one", sleeps) };
        apply(n1, vec![every, single]).await.unwrap();
        cluster.recovered(&["n1", "n2", "n3"], runs(&["every", "one"])).await;
        stage.wrote(4).await;
        disk.fill();
        for round in 1..4 {
            let on_n3 = |name: &str| {
                let lines = stage.lines();
                let of = lines.into_iter().filter(|line| line.starts_with(name) && line.ends_with("n3"));
                of.map(|line| line.split(' ').nth(1).unwrap().parse::<i32>().unwrap()).collect::<Vec<_>>()
            };
            kill(*on_n3("every").last().unwrap());
            kill(*starts(&stage, "one").last().unwrap());
            wait_for("both to run again", MINUTE, async || {
                let starts = (on_n3("every").len(), starts(&stage, "one").len());
                let expected = (round + 1, round + 1);
                if starts == expected { Ok(()) } else { Err(format!("they were started {starts:?} times")) }
            })
            .await;
        }
        disk.free();
        cluster.recovered(&["n1", "n2", "n3"], runs(&["every", "one"])).await;
        remove_services(&stage, &cluster).await;
    }
}
