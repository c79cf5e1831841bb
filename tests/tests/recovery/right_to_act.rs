//! Tests that a service runs no longer than its node has the right to act: killed and frozen agents, and services that
//! may continue.

use std::{
    collections::BTreeSet,
    fs,
    time::{Duration, Instant},
};

use quorate::v1::{self, WithoutQuorum};
use quorate_tests::{Agent, Plan, services::*, tls::Certificates, wait_until};

use super::{plan, preferring, ready_count, remove_services};

fn ready_once_except(service: &'static str, excluded: String) -> impl Fn(&v1::Recovery) -> Result<(), String> {
    move |status| match ready(status).get(service) {
        Some(nodes) if nodes.len() == 1 && nodes[0] != excluded => Ok(()),
        other => Err(format!("it is ready at {other:?}")),
    }
}

/// The frozen agent cannot end its service, so the runner does.
#[tokio::test]
async fn s1_service_of_frozen_agent_ends_before_next_start() {
    let fixture = ServiceFixture::default();
    let cluster = plan(3).form_quorate().await;
    apply(cluster.agent("n1"), vec![fixture.single("db")]).await.unwrap();
    let before = cluster.recovered(&["n1", "n2", "n3"], ready_once_except("db", String::new())).await;
    let host = ready(&before)["db"][0].clone();
    fixture.wait_for_lines(1).await;
    cluster.agent(&host).sigstop();
    let survivors = cluster.others(&host);
    cluster.recovered(&survivors, ready_once_except("db", host.clone())).await;
    cluster.agent(&host).sigcont();
    cluster.agree_all().await;
    cluster.recovered(&["n1", "n2", "n3"], ready_once_except("db", host.clone())).await;
    let lines = fixture.wait_for_lines(3).await;
    assert!(!lines.iter().any(|line| line.starts_with("TWICE")), "{lines:?}");
    assert_eq!(lines[1], format!("end db {host}"), "it was asked to end: {lines:?}");
}

/// Time that a service may continue without the right to act, and time that it may then take to end. Both are far
/// longer than a busy machine needs to restart the service.
const GRACE: Duration = Duration::from_secs(2);
const LOSS_TIMEOUT: Duration = Duration::from_secs(2);

/// The runner reports the end of the service, also over TLS. Without that report, no node could start the service
/// before both times are over.
#[tokio::test]
async fn s1_service_of_killed_agent_fails_over_without_waiting() {
    let certificates = Certificates::new("test");
    for is_leader in [false, true] {
        let fixture = ServiceFixture::default();
        let mut plan = Plan::new(3);
        if is_leader {
            plan.specs().iter_mut().for_each(|spec| certificates.secure_peers(spec));
        }
        let mut cluster = plan.form_quorate().await;
        let leader = cluster.primary().await;
        let host = if is_leader { leader } else { cluster.others(&leader)[0].to_owned() };
        let db = v1::Service {
            grace: GRACE.try_into().ok(),
            loss_timeout: LOSS_TIMEOUT.try_into().ok(),
            placement: preferring(&host),
            ..fixture.single("db")
        };
        apply(cluster.agent(cluster.others(&host)[0]), vec![db]).await.unwrap();
        let before = cluster.recovered(&["n1", "n2", "n3"], ready_once_except("db", String::new())).await;
        assert_eq!(ready(&before)["db"], std::slice::from_ref(&host));
        let killed_at = Instant::now();
        cluster.agent_mut(&host).sigkill();
        cluster.recovered(&cluster.others(&host), ready_once_except("db", host.clone())).await;
        let elapsed = killed_at.elapsed();
        println!("{host} was killed, which led: {is_leader}; db runs again after {elapsed:?}");
        assert!(elapsed < GRACE + LOSS_TIMEOUT, "{elapsed:?}");
        let lines = fixture.lines();
        assert!(!lines.iter().any(|line| line.starts_with("TWICE")), "{lines:?}");
    }
}

/// Whether a runner of this agent has re-executed itself, to drop what it inherited from its agent.
fn has_reexecuted(agent: &Agent) -> bool {
    fs::read_dir("/proc").unwrap().flatten().any(|process| {
        let folder = fs::read_link(process.path().join("cwd")).unwrap_or_default();
        let environment = fs::read(process.path().join("environ")).unwrap_or_default();
        folder.starts_with(&agent.spec().data)
            && environment.split(|byte| *byte == 0).any(|variable| variable == b"QUORATE_RUNNER_ALONE=1")
    })
}

/// A service that is asked to end gets the time that its definition allows, however short the right to act is.
#[tokio::test]
async fn stopping_service_gets_its_full_stop_timeout() {
    let fixture = ServiceFixture::default();
    let cluster = plan(3).form_quorate().await;
    let log = fixture.file("log");
    let script = format!(
        "trap 'sleep 4; echo end slow >> {log}; exit 0' TERM; echo start slow >> {log}; while :; do sleep 0.05; done"
    );
    let slow = fixture.script("slow", &script);
    apply(cluster.agent("n1"), vec![slow]).await.unwrap();
    cluster.recovered(&["n1", "n2", "n3"], ready_once_except("slow", String::new())).await;
    fixture.wait_for_lines(1).await;
    remove_services(&fixture, &cluster).await;
    assert_eq!(fixture.lines(), ["start slow", "end slow"]);
}

/// The loss of the leader, or of any other node, does not end a service on a healthy node.
#[tokio::test]
async fn a_service_outlives_the_loss_of_every_other_node() {
    let fixture = ServiceFixture::default();
    let mut cluster = plan(3).form_quorate().await;
    // When the leader is lost, the next leader waits as long as any node's right to act may last.
    let service = v1::Service { grace: millis(3_000), ..fixture.single("db") };
    apply(cluster.agent("n1"), vec![service]).await.unwrap();
    let before = cluster.recovered(&["n1", "n2", "n3"], ready_once_except("db", String::new())).await;
    let host = ready(&before)["db"].clone();
    let others: Vec<String> = cluster.others(&host[0]).into_iter().map(str::to_owned).collect();
    let has_not_moved =
        |status: &v1::Recovery| if ready(status)["db"] == host { Ok(()) } else { Err("it is elsewhere".to_owned()) };
    for lost in &others {
        cluster.agent_mut(lost).sigkill();
        cluster.recovered(&cluster.others(lost), has_not_moved).await;
        cluster.restart_and_agree(lost).await;
        cluster.recovered(&["n1", "n2", "n3"], has_not_moved).await;
    }
    let lines = fixture.lines();
    assert_eq!(lines.len(), 1, "it was started once: {lines:?}");
    assert!(lines[0].starts_with("start db"), "{lines:?}");
}

/// No process is orphaned. A service that may outlive its agent is adopted by the next agent, and keeps its process.
#[tokio::test]
async fn killed_agent_leaves_no_orphans_and_adopts_survivors() {
    let fixture = ServiceFixture::default();
    let mut plan = plan(3);
    let with_more_open = ["/bin/sh", "-c", "exec 9</dev/null; exec \"$@\"", "sh"].map(str::to_owned);
    plan.specs().iter_mut().for_each(|spec| spec.launcher = with_more_open.to_vec());
    let mut cluster = plan.form_quorate().await;
    let survivor = v1::Service {
        without_quorum: WithoutQuorum::CarryOn.into(),
        outlive_agent: millis(60_000),
        ..fixture.everywhere("tough")
    };
    let fifty = (0..50).map(|number| fixture.everywhere(&format!("s{number}")));
    apply(cluster.agent("n1"), fifty.chain([survivor]).collect()).await.unwrap();
    let all = |nodes: usize| ready_count(nodes * 51);
    cluster.recovered(&["n1", "n2", "n3"], all(3)).await;
    wait_until("153 processes", async || fixture.processes() == 153).await;
    // Wait for all log lines: a late line would be mistaken for a later start.
    fixture.wait_for_lines(153).await;
    assert!(!cluster.agents().iter().any(has_reexecuted), "each start costs one execution");
    fixture.clear_log();
    cluster.agent_mut("n3").sigkill();
    wait_until("the services of the killed agent are gone", async || fixture.processes() == 103).await;
    cluster.recovered(&["n1", "n2"], all(2)).await;
    cluster.restart_and_agree("n3").await;
    cluster.recovered(&["n1", "n2", "n3"], all(3)).await;
    let again = fixture.wait_for_lines(50).await;
    assert!(!again.iter().any(|line| line == "start tough n3"), "it was taken over: {again:?}");
    let names: BTreeSet<&String> = again.iter().collect();
    assert_eq!(names.len(), 50, "{names:?}");
    remove_services(&fixture, &cluster).await;
}

/// The runners of a killed agent may still be stopping instances when the next agent starts its services. That does not
/// count as a failure of those services.
#[tokio::test]
async fn restarted_agent_waits_for_stopping_instances() {
    let fixture = ServiceFixture::default();
    let mut cluster = Plan::new(3).form_quorate().await;
    let stubborn = fixture.script("stubborn", "trap '' TERM; while :; do sleep 0.05; done");
    let placement = fixture.everywhere("stubborn").placement;
    let stubborn = v1::Service { placement, loss_timeout: millis(3_500), ..stubborn };
    apply(cluster.agent("n1"), vec![stubborn]).await.unwrap();
    cluster.recovered(&["n1", "n2", "n3"], ready_count(3)).await;
    cluster.agent_mut("n3").sigkill();
    cluster.restart_and_agree("n3").await;
    let status = cluster.recovered(&["n1", "n2", "n3"], ready_count(3)).await;
    let tries: Vec<_> = status.instances.iter().map(|instance| instance.tries).collect();
    assert_eq!(tries, [0, 0, 0], "{status:?}");
    apply(cluster.agent("n1"), Vec::new()).await.unwrap();
}

/// Without quorum, only the services that are allowed to continue run.
#[tokio::test]
async fn without_quorum_services_end_freeze_or_carry_on() {
    let fixture = ServiceFixture::default();
    let mut cluster = Plan::new(3).form_quorate().await;
    let counts = |name: &str| {
        let file = fixture.file(&format!("{name}.$QUORATE_NODE"));
        let script = format!("while :; do echo >> {file}; sleep 0.05; done");
        v1::Service { placement: fixture.everywhere(name).placement, ..fixture.script(name, &script) }
    };
    let ends = counts("ends");
    let freezes = v1::Service { without_quorum: WithoutQuorum::Freeze.into(), ..counts("freezes") };
    let continues = v1::Service { without_quorum: WithoutQuorum::CarryOn.into(), ..counts("goes-on") };
    apply(cluster.agent("n1"), vec![ends, freezes, continues]).await.unwrap();
    cluster.recovered(&["n1", "n2", "n3"], ready_count(9)).await;
    let last = cluster.primary().await;
    let others: Vec<_> = cluster.others(&last).into_iter().map(str::to_owned).collect();
    cluster.kill(&others);
    cluster.wait_for_minority(&last).await;
    let bytes = |name: &str| fs::metadata(fixture.file(&format!("{name}.{last}"))).map_or(0, |data| data.len());
    let grows = async |name: &str, by: u64| {
        let before = bytes(name);
        wait_until(format!("{name} to go on"), async || bytes(name) >= before + by).await;
    };
    wait_until("what needs quorum to do nothing while the other one goes on", async || {
        let before = ["ends", "freezes"].map(bytes);
        grows("goes-on", 10).await;
        ["ends", "freezes"].map(bytes) == before
    })
    .await;
    wait_until("one is left as it was, one is frozen", async || fixture.processes_on(&last) == 2).await;
    cluster.restart(&others);
    cluster.quorum_all().await;
    cluster.recovered(&["n1", "n2", "n3"], ready_count(9)).await;
    for name in ["ends", "freezes", "goes-on"] {
        grows(name, 1).await;
    }
}
