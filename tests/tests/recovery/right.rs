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

fn only(service: &'static str, not_at: String) -> impl Fn(&v1::Recovery) -> Result<(), String> {
    move |now| match ready(now).get(service) {
        Some(nodes) if nodes.len() == 1 && nodes[0] != not_at => Ok(()),
        other => Err(format!("it is ready at {other:?}")),
    }
}

/// The frozen agent cannot end its service, so the runner does.
#[tokio::test]
async fn s1_a_frozen_agent_s_service_is_over_before_the_next_one_starts() {
    let stage = Stage::default();
    let cluster = plan(3).form_quorate().await;
    apply(cluster.agent("n1"), vec![stage.single("db")]).await.unwrap();
    let before = cluster.recovered(&["n1", "n2", "n3"], only("db", String::new())).await;
    let at = ready(&before)["db"][0].clone();
    stage.wrote(1).await;
    cluster.agent(&at).sigstop();
    let left = cluster.others(&at);
    cluster.recovered(&left, only("db", at.clone())).await;
    cluster.agent(&at).sigcont();
    cluster.agree_all().await;
    cluster.recovered(&["n1", "n2", "n3"], only("db", at.clone())).await;
    let lines = stage.wrote(3).await;
    assert!(!lines.iter().any(|line| line.starts_with("TWICE")), "{lines:?}");
    assert_eq!(lines[1], format!("end db {at}"), "it was asked to end: {lines:?}");
}

/// Time that a service may continue without the right to act, and time that it may then take to end. Both are far
/// longer than a busy machine needs to restart the service.
const GRACE: Duration = Duration::from_secs(2);
const LOSS: Duration = Duration::from_secs(2);

/// The runner reports the end of the service, also over TLS. Without that report, no node could start the service
/// before both times are over.
#[tokio::test]
async fn s1_a_service_whose_agent_was_killed_is_not_waited_for() {
    let certificates = Certificates::new("test");
    for leads in [false, true] {
        let stage = Stage::default();
        let mut plan = Plan::new(3);
        if leads {
            plan.specs().iter_mut().for_each(|spec| certificates.secure_peers(spec));
        }
        let mut cluster = plan.form_quorate().await;
        let leader = cluster.holder().await;
        let at = if leads { leader } else { cluster.others(&leader)[0].to_owned() };
        let db = v1::Service {
            grace: GRACE.try_into().ok(),
            loss_timeout: LOSS.try_into().ok(),
            placement: preferring(&at),
            ..stage.single("db")
        };
        apply(cluster.agent(cluster.others(&at)[0]), vec![db]).await.unwrap();
        let before = cluster.recovered(&["n1", "n2", "n3"], only("db", String::new())).await;
        assert_eq!(ready(&before)["db"], std::slice::from_ref(&at));
        let killed = Instant::now();
        cluster.agent_mut(&at).kill_dash_nine();
        cluster.recovered(&cluster.others(&at), only("db", at.clone())).await;
        let took = killed.elapsed();
        println!("{at} was killed, which led: {leads}; db runs again after {took:?}");
        assert!(took < GRACE + LOSS, "{took:?}");
        let lines = stage.lines();
        assert!(!lines.iter().any(|line| line.starts_with("TWICE")), "{lines:?}");
    }
}

/// Whether a runner of this agent has re-executed itself, to drop what it inherited from its agent.
fn executed_again(agent: &Agent) -> bool {
    fs::read_dir("/proc").unwrap().flatten().any(|process| {
        let folder = fs::read_link(process.path().join("cwd")).unwrap_or_default();
        let environment = fs::read(process.path().join("environ")).unwrap_or_default();
        folder.starts_with(&agent.spec().data)
            && environment.split(|byte| *byte == 0).any(|one| one == b"QUORATE_RUNNER_ALONE=1")
    })
}

/// A service that is asked to end gets the time that its definition allows, however short the right to act is.
#[tokio::test]
async fn what_ends_takes_its_time() {
    let stage = Stage::default();
    let cluster = plan(3).form_quorate().await;
    let log = stage.file("log");
    let script = format!(
        "trap 'sleep 4; echo end slow >> {log}; exit 0' TERM; echo start slow >> {log}; while :; do sleep 0.05; done"
    );
    let slow = stage.script("slow", &script);
    apply(cluster.agent("n1"), vec![slow]).await.unwrap();
    cluster.recovered(&["n1", "n2", "n3"], only("slow", String::new())).await;
    stage.wrote(1).await;
    remove_services(&stage, &cluster).await;
    assert_eq!(stage.lines(), ["start slow", "end slow"]);
}

/// The loss of the leader, or of any other node, does not end a service on a healthy node.
#[tokio::test]
async fn a_service_outlives_the_loss_of_every_other_node() {
    let stage = Stage::default();
    let mut cluster = plan(3).form_quorate().await;
    // When the leader is lost, the next leader waits as long as any node's right to act may last.
    let patient = v1::Service { grace: millis(3_000), ..stage.single("db") };
    apply(cluster.agent("n1"), vec![patient]).await.unwrap();
    let before = cluster.recovered(&["n1", "n2", "n3"], only("db", String::new())).await;
    let at = ready(&before)["db"].clone();
    let others: Vec<String> = cluster.others(&at[0]).into_iter().map(str::to_owned).collect();
    let stays = |now: &v1::Recovery| if ready(now)["db"] == at { Ok(()) } else { Err("it is elsewhere".to_owned()) };
    for lost in &others {
        cluster.agent_mut(lost).kill_dash_nine();
        cluster.recovered(&cluster.others(lost), stays).await;
        cluster.restart_and_agree(lost).await;
        cluster.recovered(&["n1", "n2", "n3"], stays).await;
    }
    let lines = stage.lines();
    assert_eq!(lines.len(), 1, "it was started once: {lines:?}");
    assert!(lines[0].starts_with("start db"), "{lines:?}");
}

/// No process is orphaned. A service that may outlive its agent is adopted by the next agent, and keeps its process.
#[tokio::test]
async fn a_killed_agent_leaves_nothing_behind_and_finds_what_outlived_it() {
    let stage = Stage::default();
    let mut plan = plan(3);
    let with_more_open = ["/bin/sh", "-c", "exec 9</dev/null; exec \"$@\"", "sh"].map(str::to_owned);
    plan.specs().iter_mut().for_each(|spec| spec.launcher = with_more_open.to_vec());
    let mut cluster = plan.form_quorate().await;
    let tough = v1::Service {
        without_quorum: WithoutQuorum::CarryOn.into(),
        outlive_agent: millis(60_000),
        ..stage.everywhere("tough")
    };
    let fifty = (0..50).map(|number| stage.everywhere(&format!("s{number}")));
    apply(cluster.agent("n1"), fifty.chain([tough]).collect()).await.unwrap();
    let all = |nodes: usize| ready_count(nodes * 51);
    cluster.recovered(&["n1", "n2", "n3"], all(3)).await;
    wait_until("153 processes", async || stage.processes() == 153).await;
    // Wait for all log lines: a late line would be mistaken for a later start.
    stage.wrote(153).await;
    assert!(!cluster.agents().iter().any(executed_again), "each start costs one execution");
    stage.forget();
    cluster.agent_mut("n3").kill_dash_nine();
    wait_until("the services of the killed agent are gone", async || stage.processes() == 103).await;
    cluster.recovered(&["n1", "n2"], all(2)).await;
    cluster.restart_and_agree("n3").await;
    cluster.recovered(&["n1", "n2", "n3"], all(3)).await;
    let again = stage.wrote(50).await;
    assert!(!again.iter().any(|line| line == "start tough n3"), "it was taken over: {again:?}");
    let names: BTreeSet<&String> = again.iter().collect();
    assert_eq!(names.len(), 50, "{names:?}");
    remove_services(&stage, &cluster).await;
}

/// The runners of a killed agent may still be stopping instances when the next agent starts its services. That does not
/// count as a failure of those services.
#[tokio::test]
async fn what_ends_still_is_waited_for() {
    let stage = Stage::default();
    let mut cluster = Plan::new(3).form_quorate().await;
    let stubborn = stage.script("stubborn", "trap '' TERM; while :; do sleep 0.05; done");
    let placement = stage.everywhere("stubborn").placement;
    let stubborn = v1::Service { placement, loss_timeout: millis(3_500), ..stubborn };
    apply(cluster.agent("n1"), vec![stubborn]).await.unwrap();
    cluster.recovered(&["n1", "n2", "n3"], ready_count(3)).await;
    cluster.agent_mut("n3").kill_dash_nine();
    cluster.restart_and_agree("n3").await;
    let now = cluster.recovered(&["n1", "n2", "n3"], ready_count(3)).await;
    let tries: Vec<_> = now.instances.iter().map(|instance| instance.tries).collect();
    assert_eq!(tries, [0, 0, 0], "{now:?}");
    apply(cluster.agent("n1"), Vec::new()).await.unwrap();
}

/// Without quorum, only the services that are allowed to continue run.
#[tokio::test]
async fn without_quorum_services_end_freeze_or_carry_on() {
    let stage = Stage::default();
    let mut cluster = Plan::new(3).form_quorate().await;
    let counts = |name: &str| {
        let file = stage.file(&format!("{name}.$QUORATE_NODE"));
        let script = format!("while :; do echo >> {file}; sleep 0.05; done");
        v1::Service { placement: stage.everywhere(name).placement, ..stage.script(name, &script) }
    };
    let ends = counts("ends");
    let freezes = v1::Service { without_quorum: WithoutQuorum::Freeze.into(), ..counts("freezes") };
    let goes_on = v1::Service { without_quorum: WithoutQuorum::CarryOn.into(), ..counts("goes-on") };
    apply(cluster.agent("n1"), vec![ends, freezes, goes_on]).await.unwrap();
    cluster.recovered(&["n1", "n2", "n3"], ready_count(9)).await;
    let last = cluster.holder().await;
    let others: Vec<_> = cluster.others(&last).into_iter().map(str::to_owned).collect();
    others.iter().for_each(|name| cluster.agent_mut(name).kill_dash_nine());
    cluster.minority(&last).await;
    let bytes = |name: &str| fs::metadata(stage.file(&format!("{name}.{last}"))).map_or(0, |data| data.len());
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
    wait_until("one is left as it was, one is frozen", async || stage.processes_named(&last) == 2).await;
    others.iter().for_each(|name| cluster.agent_mut(name).restart());
    cluster.quorum_all().await;
    cluster.recovered(&["n1", "n2", "n3"], ready_count(9)).await;
    for name in ["ends", "freezes", "goes-on"] {
        grows(name, 1).await;
    }
}
