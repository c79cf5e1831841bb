//! Tests of promoted roles, switchovers and attributes.

use quorate::v1::{self, InstanceState};
use serde_json::{Value, json};
use tonic::Code;

use crate::runner::{assert_contains_all, failure, json, run, stderr, stdout};
use crate::support::{MockAgent, MockReply, Step, data, refusal};

/// Returns a recovery in which `db` runs on n1 and n2, and its role has this node and state. `web` requires the role.
fn recovery(role: Option<(&str, InstanceState)>) -> v1::Recovery {
    let promoted = role.filter(|(_, state)| *state == InstanceState::Ready).map(|(node, _)| node);
    let mut recovery = v1::Recovery { revision: 8, instances: Vec::new(), ..data::recovered() };
    for (index, node, score) in [(0, "n1", 70), (1, "n2", 60)] {
        recovery.instances.push(data::instance("db", index, node, InstanceState::Ready));
        let (service, node_name, score) = ("db".to_owned(), node.to_owned(), role.map(|_| score));
        recovery.replicas.push(v1::Replica {
            service,
            node_name,
            promoted: promoted == Some(node),
            score,
            stalled: false,
            out_of_sync: false,
        });
    }
    let service = "db:promoted".to_owned();
    if let Some((node, state)) = role {
        // A role has a version and a token of its own.
        let token = Some(v1::Token { epoch: 9, counter: 12 });
        recovery.instances.push(v1::ServiceInstance { version: 3, token, ..data::instance(&service, 0, node, state) });
        let web = if promoted.is_some() { InstanceState::Ready } else { InstanceState::Waiting };
        recovery.instances.push(data::instance("web", 0, node, web));
    } else {
        let obstacles = vec![v1::PlacementObstacle { node_name: "n1".to_owned(), reason: "no score".to_owned() }];
        recovery.unplaced.push(v1::UnplacedInstance { service: service.clone(), instance: 0, obstacles });
        recovery.blocked.push(v1::BlockedService { service: "web".to_owned(), requires: service });
    }
    recovery
}

fn promoted_on(node: &str) -> v1::Recovery {
    recovery(Some((node, InstanceState::Ready)))
}

async fn start_agent(state: v1::Recovery) -> MockAgent {
    let placement = Some(v1::Placement { count: Some(v1::placement::Count::Instances(2)), ..<_>::default() });
    let db = v1::Service { placement, promoted: Some(v1::Promotion::default()), ..data::service("db", &[]) };
    let intent = v1::ServiceIntent::Run.into();
    let defined = |service| v1::DefinedService { service: Some(service), version: 7, intent, ..<_>::default() };
    let agent = MockAgent::start("n1").await;
    agent.services(|list| {
        list.services = [db, data::service("web", &["db:promoted"])].map(defined).into();
        list.maintenance.clear();
    });
    agent.recovery(|recovery| *recovery = state);
    agent
}

fn script_watch(agent: &MockAgent, states: impl IntoIterator<Item = v1::Recovery>) {
    let steps = states.into_iter().map(|state| Step::Send(data::recovery_message(state)));
    agent.watch_recovery(steps.chain([Step::Hang]).collect());
}

#[tokio::test]
async fn role_is_shown_with_its_token_and_scores() {
    let agent = start_agent(promoted_on("n1")).await;
    let endpoints = [agent.address.as_str()];
    assert_contains_all(&stdout(&endpoints, "service list").await, &["ready  n1 (promoted), n2"]);
    for command in ["service show db", "service show db:promoted", "recovery"] {
        let rows = ["db:promoted/0", "n1    promoted    70     9.12", "n2    unpromoted  60     -"];
        assert_contains_all(&stdout(&endpoints, command).await, &rows);
    }
    assert_contains_all(&stdout(&endpoints, "service why db").await, &["db on n1 (token 9.12); scores: n1 70, n2 60"]);
    let list = json(&endpoints, "service list").await;
    let (db, web) = (&list["services"][0], &list["services"][1]);
    assert_eq!((&db["promoted_nodes"], &web["promoted_nodes"]), (&json!(["n1"]), &json!([])));
    let standby = json!({"service": "db", "node_name": "n2", "promoted": false, "score": "60", "stalled": false, "out_of_sync": false, "token": null});
    assert_eq!((&db["replicas"][0]["token"]["counter"], &db["replicas"][1]), (&json!(12), &standby));
    assert_eq!(json(&endpoints, "recovery").await["recovery"]["replicas"], db["replicas"]);
}

#[tokio::test]
async fn service_without_a_promoted_instance_is_degraded() {
    let agent = start_agent(recovery(None)).await;
    let endpoints = [agent.address.as_str()];
    let cause = "no instance of db can be promoted: n1: no score";
    assert_contains_all(&stdout(&endpoints, "service list").await, &["degraded", "no instance is promoted"]);
    for (name, head) in [("db", "db runs, but no instance is promoted"), ("web", "web requires db:promoted")] {
        let output = run(&endpoints, &format!("service why {name}")).await;
        assert_eq!(output.status.code(), Some(10));
        assert_contains_all(&String::from_utf8(output.stdout).unwrap(), &[head, cause]);
    }
    agent.recovery(|state| *state = recovery(Some(("n2", InstanceState::Starting))));
    let text = stdout(&endpoints, "service show web").await;
    assert_contains_all(&text, &["web requires db:promoted", "db on n2 is being promoted"]);
}

#[tokio::test]
async fn wait_lasts_until_the_role_is_promoted() {
    let agent = start_agent(recovery(None)).await;
    let endpoints = [agent.address.as_str()];
    for (state, awaited) in [
        (recovery(None), "an instance of db that can be promoted (n1: no score)"),
        (recovery(Some(("n1", InstanceState::Starting))), "db:promoted/0 on n1: starting"),
    ] {
        script_watch(&agent, [state]);
        let (code, text) = stderr(&endpoints, "service start db --wait=3s").await;
        assert!(code == 6 && text.contains(&format!("recovery waits for {awaited}")), "{code}: {text}");
    }
    script_watch(&agent, [recovery(None), promoted_on("n1")]);
    assert_eq!(stdout(&endpoints, "service start db --wait=60s").await, "db will start; recovery is complete\n");
    script_watch(&agent, [recovery(Some(("n1", InstanceState::Failed)))]);
    let (code, text) = stderr(&endpoints, "service start db --wait=60s").await;
    assert!(code == 10 && text.contains("db on n1 has failed in its promoted role"), "{code}: {text}");
}

#[tokio::test]
async fn switchover_shows_its_plan() {
    let agent = start_agent(promoted_on("n1")).await;
    let endpoints = [agent.address.as_str()];
    let expected = "  db:promoted/0 moves from n1 to n2\n! n2 lags\n\
                    db would be promoted on n2 instead of n1; nothing was changed\n";
    assert_eq!(stdout(&endpoints, "service switchover db --dry-run").await, expected);
    assert_eq!(stdout(&endpoints, "service switchover db --to n1").await, "db is promoted on n1 already\n");
    let output = json(&endpoints, "service switchover db:promoted --from n1 --to n3 --force").await;
    assert_eq!(
        (&output["applied"], &output["to_node"], &output["recovery"]),
        (&json!(true), &json!("n3"), &Value::Null)
    );
    let calls = ["SwitchOver db > true false", "SwitchOver db >n1 false false", "SwitchOver db n1>n3 false true"];
    assert_eq!(agent.calls(), calls);

    agent.script_replies([MockReply::Refuse(refusal(Code::FailedPrecondition, "CANNOT_MOVE", "n2 has no score"))]);
    assert_eq!(failure(&endpoints, "service switchover db").await.0, 5);
    let (code, line) = failure(&endpoints, "service move db:promoted n2").await;
    assert!(code == 2 && line.contains("`quorate service switchover db --to n2`"), "{line}");
}

#[tokio::test]
async fn switchover_waits_for_its_target() {
    let agent = start_agent(promoted_on("n1")).await;
    let endpoints = [agent.address.as_str()];
    let promoting = recovery(Some(("n2", InstanceState::Starting)));
    script_watch(&agent, [promoted_on("n1"), promoting.clone(), promoted_on("n2")]);
    let output = json(&endpoints, "service switchover db --wait=60s").await;
    assert_eq!(output["recovery"]["replicas"][1]["promoted"], true, "{output}");

    let mut again = promoted_on("n1");
    again.instances[2].token = Some(v1::Token { epoch: 9, counter: 14 });
    let lags = recovery(Some(("n2", InstanceState::Waiting)));
    let lag = "which has not caught up: its score was 60, and that of n1 was 70";
    let other = "because of a failure";
    for (state, flag, cause) in [(promoting, "", other), (lags.clone(), "", lag), (lags, " --force", other)] {
        script_watch(&agent, [promoted_on("n1"), state, again.clone()]);
        let (code, text) = stderr(&endpoints, &format!("service switchover db --wait=60s{flag}")).await;
        assert!(code == 6 && text.contains(&format!("n1 was promoted instead of n2, {cause}")), "{code}: {text}");
    }
}

#[tokio::test]
async fn attributes_are_listed_set_and_deleted() {
    let agent = MockAgent::start("n1").await;
    let endpoints = [agent.address.as_str()];
    let rows = ["master-db  n1    until reboot  5", "timeline   -     permanent     5"];
    assert_contains_all(&stdout(&endpoints, "attribute list").await, &rows);
    let expected = json!([{"name": "master-db", "node_name": "n1", "until_reboot": true, "value": "5"}]);
    assert_eq!(json(&endpoints, "attribute list master-db --node n1").await["attributes"], expected);
    let text = stdout(&endpoints, "attribute set master-db -INFINITY --node n2 --until-reboot").await;
    assert_eq!(text, "master-db of n2 (until reboot) is set\n");
    assert_eq!(json(&endpoints, "attribute delete timeline").await["value"], Value::Null);
    assert_eq!(stderr(&endpoints, "attribute set a 1 --until-reboot").await.0, 2);
    let changes = [
        "SetAttribute n2/master-db=-INFINITY true false",
        "ListAttributes timeline",
        "SetAttribute /timeline= false true",
    ];
    assert_eq!(agent.calls(), [&["ListAttributes ", "ListAttributes master-db"], &changes[..]].concat());
    assert_contains_all(&stdout(&endpoints, "attribute delete master-db --node n1").await, &["was not set"]);
}
