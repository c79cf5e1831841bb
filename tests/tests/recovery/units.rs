//! Tests of systemd units as services. Each node has a mock systemd, whose units are real processes.

use std::fs;

use quorate::v1::{self, InstanceState, WithoutQuorum, placement::Count};
use quorate_tests::{Cluster, Plan, services::*, systemd::*, wait_until};
use rustix::process::{Pid, Signal, kill_process};

use super::{plan, preferring};

fn without_retries(service: v1::Service) -> v1::Service {
    let restart = v1::RestartPolicy { tries: Some(0), pause: millis(50), ..<_>::default() };
    v1::Service { restart: Some(restart), ..service }
}

fn preferring_n1(service: v1::Service) -> v1::Service {
    v1::Service { placement: preferring("n1"), ..service }
}

/// A unit that cannot be started is isolated, with systemd's explanation. The other node has no system bus.
#[tokio::test]
async fn active_unit_is_ready_and_failures_have_reasons() {
    let fixture = ServiceFixture::default();
    let release_file = fixture.file("may-go");
    let file = |name: &str| UnitFile::running(&fixture.single(name));
    let exits = UnitFile::running(&fixture.script("exits", "exit 3"));
    let systemd = Systemd::start("n1")
        .with("good.service", file("good"))
        .with("slow.service", file("slow").ready_with(release_file.clone()))
        .with("exits.service", exits)
        .with("masked.service", file("masked").masked())
        .with("enabled.service", file("enabled").enabled());
    let mut plan = plan(2);
    plan.specs()[0].launcher = systemd.launcher();
    plan.specs()[1].launcher = ["env", "DBUS_SYSTEM_BUS_ADDRESS=unix:path=/no/bus"].map(str::to_owned).into();
    let cluster = plan.form_quorate().await;
    let n1 = cluster.agent("n1");
    let good = v1::Service { restart: None, ..unit_service("good", "good.service") };
    let slow = unit_service("slow", "slow.service");
    let bad = ["exits", "masked", "enabled", "missing"].map(|name| unit_service(name, &format!("{name}.service")));
    let all = bad.into_iter().map(without_retries).chain([good, slow]).map(preferring_n1);
    apply(n1, all.collect()).await.unwrap();
    wait_until("one is active, and systemd still starts the other one", async || {
        let status = recovery(n1).await.unwrap_or_default();
        let slow = status.instances.iter().find(|instance| instance.service == "slow");
        ready(&status).contains_key("good")
            && systemd.active("slow.service") == "activating"
            && slow.is_some_and(|slow| slow.state() == InstanceState::Starting)
    })
    .await;
    fs::write(release_file, "").unwrap();
    let bad = ["enabled", "exits", "masked", "missing"];
    let all_failed = |status: &v1::Recovery| failed_everywhere(status, &bad, &["n1", "n2"]).map(|_| ());
    let status = cluster.recovered(&["n1", "n2"], all_failed).await;
    assert_eq!(ready(&status).into_keys().collect::<Vec<_>>(), ["good", "slow"]);
    let reason = failed_everywhere(&status, &bad, &["n1", "n2"]).unwrap();
    let reason = |service: &str, node: &str| reason[&(service.to_owned(), node.to_owned())].as_str();
    assert_eq!(reason("exits", "n1"), "exits.service failed: exit-code (its main process exited with 3)");
    assert_eq!(reason("missing", "n1"), "there is no unit missing.service on this node");
    assert!(reason("masked", "n1").starts_with("masked.service is masked on this node"));
    assert!(reason("enabled", "n1").starts_with("enabled.service is enabled on this node"));
    assert!(reason("exits", "n2").starts_with("the system bus at unix:path=/no/bus cannot be reached"));

    // A unit that ends by itself is restarted.
    systemd.signal("good.service", Signal::KILL);
    let starts = || fixture.lines().iter().filter(|line| line.starts_with("start good n1")).count();
    wait_until("it was started again", async || starts() == 2).await;
    cluster.recovered(&["n1", "n2"], |_| Ok(())).await;
    apply(n1, Vec::new()).await.unwrap();
    cluster.recovered(&["n1", "n2"], no_instances).await;
    let active = || ["good", "slow"].map(|name| systemd.active(&format!("{name}.service")));
    wait_until("both to be inactive", async || active() == ["inactive"; 2]).await;
    fixture.wait_for_exit().await;
    assert!(!fixture.lines().iter().any(|line| line.starts_with("TWICE")), "{:?}", fixture.lines());
}

/// systemd may queue a unit behind another. If that takes too long, the unit must not start later, when it may already
/// run elsewhere.
#[tokio::test]
async fn s1_queued_unit_is_not_started_after_timeout() {
    let fixture = ServiceFixture::default();
    let late = UnitFile::running(&fixture.single("late")).queued_until(fixture.file("may-go"));
    let unmet = UnitFile::running(&fixture.single("unmet")).needing_path("/no/such/file");
    let systemd = Systemd::start("n1").with("late.service", late).with("unmet.service", unmet);
    let mut plan = Plan::new(1);
    plan.specs()[0].launcher = systemd.launcher();
    let cluster = plan.form_quorate().await;
    let late = v1::Service { start_timeout: millis(300), ..unit_service("late", "late.service") };
    let all = [late, unit_service("unmet", "unmet.service")].map(without_retries).into();
    apply(cluster.agent("n1"), all).await.unwrap();
    let failed = |status: &v1::Recovery| failed_everywhere(status, &["late", "unmet"], &["n1"]).map(|_| ());
    let status = cluster.recovered(&["n1"], failed).await;
    assert!(!systemd.has_job("late.service"), "it would be started when the other one is there");
    let reason = failed_everywhere(&status, &["unmet"], &["n1"]).unwrap();
    let reason = &reason[&("unmet".to_owned(), "n1".to_owned())];
    assert!(reason.ends_with("its condition ConditionPathExists=/no/such/file is not met on this node"), "{reason}");
    apply(cluster.agent("n1"), Vec::new()).await.unwrap();
    cluster.recovered(&["n1"], no_instances).await;
    assert!(fixture.lines().is_empty(), "{:?}", fixture.lines());
}

fn no_instances(status: &v1::Recovery) -> Result<(), String> {
    if status.instances.is_empty() { Ok(()) } else { Err(format!("there are {:?}", status.instances)) }
}

fn runner_pid(cluster: &Cluster, node: &str, instance: &str) -> Pid {
    let facts = cluster.agent(node).spec().data.join("services").join(instance).join("facts.json");
    let facts: serde_json::Value = serde_json::from_slice(&fs::read(facts).unwrap()).unwrap();
    Pid::from_raw(facts["runner"]["pid"].as_i64().unwrap().try_into().unwrap()).unwrap()
}

/// Whichever process is killed, a unit ends before it starts elsewhere, by force if necessary. A unit that may outlive
/// its agent does so.
#[tokio::test]
async fn s1_unit_stops_before_it_starts_elsewhere() {
    let fixture = ServiceFixture::default();
    let (lock, log) = (fixture.file("deaf.lock"), fixture.file("log"));
    let script =
        format!("exec 9>{lock}; flock -n 9 || echo TWICE >> {log}; trap '' TERM; while :; do sleep 0.05; done");
    let deaf = fixture.script("deaf", &script);
    let names = ["n1", "n2", "n3"];
    let machines = names.map(|node| {
        Systemd::start(node)
            .with("db.service", UnitFile::running(&fixture.single("db")))
            .with("deaf.service", UnitFile::running(&deaf))
            .with("tough.service", UnitFile::running(&fixture.everywhere("tough")))
    });
    let systemd = |node: &str| &machines[names.iter().position(|name| *name == node).unwrap()];
    let mut plan = plan(3);
    for spec in plan.specs() {
        spec.launcher = systemd(&spec.name).launcher();
    }
    let mut cluster = plan.form_quorate().await;
    // This unit must have time to stop by itself, also on a busy machine.
    let db = v1::Service { loss_timeout: millis(3_000), ..unit_service("db", "db.service") };
    let with = v1::Placement { with: "db".to_owned(), ..<_>::default() };
    let deaf = v1::Service { placement: Some(with), ..unit_service("deaf", "deaf.service") };
    let every = v1::Placement { count: Some(Count::EveryMember(v1::EveryMember {})), ..<_>::default() };
    let tough = v1::Service {
        placement: Some(every),
        without_quorum: WithoutQuorum::CarryOn.into(),
        outlive_agent: millis(60_000),
        ..unit_service("tough", "tough.service")
    };
    apply(cluster.agent("n1"), vec![db, deaf, tough]).await.unwrap();
    let all = |nodes: usize| {
        move |status: &v1::Recovery| match ready(status) {
            ready if ready.len() == 3 && ready["tough"].len() == nodes => Ok(()),
            ready => Err(format!("{ready:?}")),
        }
    };
    let before = cluster.recovered(&names, all(3)).await;
    let host = ready(&before)["db"][0].clone();

    kill_process(runner_pid(&cluster, &host, "db.0"), Signal::KILL).unwrap();
    let starts = |service: &str| {
        let start = format!("start {service} ");
        fixture.lines().iter().filter(|line| line.starts_with(&start)).count()
    };
    wait_until("it was started again", async || starts("db") == 2).await;
    cluster.recovered(&names, all(3)).await;

    let host = ready(&recovery(cluster.agent("n1")).await.unwrap())["db"][0].clone();
    cluster.agent_mut(&host).sigkill();
    let survivors = cluster.others(&host);
    cluster.recovered(&survivors, all(2)).await;
    let active = || ["db", "deaf", "tough"].map(|name| systemd(&host).active(&format!("{name}.service")));
    let expected = ["inactive", "failed", "active"];
    wait_until("one to be stopped, one killed, and one left alone", async || active() == expected).await;
    cluster.restart_and_agree(&host).await;
    cluster.recovered(&names, all(3)).await;
    assert_eq!(starts("tough"), 3, "it was taken over: {:?}", fixture.lines());
    assert!(!fixture.lines().iter().any(|line| line.starts_with("TWICE")), "{:?}", fixture.lines());
    apply(cluster.agent("n1"), Vec::new()).await.unwrap();
    cluster.recovered(&names, no_instances).await;
    fixture.wait_for_exit().await;
}
