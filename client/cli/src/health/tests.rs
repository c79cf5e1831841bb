//! Tests of the problems that are derived from the responses of agents.

#![allow(clippy::unwrap_used)]

use quorate::{Cause, Tried, v1};

use super::problem::ProblemKind;
use super::*;

/// The responses of one agent in a view of `members`.
fn agent(node: &str, incarnation: u64, members: &[&str], epoch: Option<u64>) -> AgentView {
    let header = v1::ResponseHeader { cluster_id: "prod".to_owned(), node_name: node.to_owned(), ..<_>::default() };
    let member = |name: &&str| v1::Member { node_name: (*name).to_owned(), ..v1::Member::default() };
    let id = Some(v1::ViewId { incarnation, controller: members[0].to_owned() });
    let view = v1::View { id, members: members.iter().map(member).collect(), ..v1::View::default() };
    let quorum = v1::Quorum {
        granted: epoch.is_some(),
        epoch: epoch.unwrap_or(1),
        reason: if epoch.is_some() { 0 } else { v1::QuorumReason::Minority.into() },
        text: if epoch.is_some() { String::new() } else { "too few voters are in the view".to_owned() },
        cluster_uid: "uid-1".to_owned(),
        ..v1::Quorum::default()
    };
    let voter =
        |name: &str| v1::Voter { node_name: name.to_owned(), present: members.contains(&name), ..v1::Voter::default() };
    AgentView {
        view: Some(v1::GetViewResponse { view: Some(view), state: v1::ViewState::Stable.into(), header: None }),
        nodes: v1::ListNodesResponse {
            header: Some(header),
            nodes: members.iter().map(|name| peer(name, *name == node)).collect(),
            ..v1::ListNodesResponse::default()
        },
        quorum: Some(quorum),
        voters: ["n1", "n2", "n3"].map(voter).into(),
        problems: Vec::new(),
    }
}

/// A node with a good link over two networks.
fn peer(name: &str, is_self: bool) -> v1::Node {
    let channel = |network: &str| v1::Channel {
        network: network.to_owned(),
        state: v1::ChannelState::Up.into(),
        trusted: true,
        ..v1::Channel::default()
    };
    let channels = ["front", "back"].map(channel).into();
    let link = v1::Link { state: v1::LinkState::Up.into(), trusted: true, channels, ..v1::Link::default() };
    v1::Node {
        node_name: name.to_owned(),
        state: v1::NodeState::Member.into(),
        is_self,
        link: (!is_self).then_some(link),
        ..v1::Node::default()
    }
}

fn health(agents: impl IntoIterator<Item = AgentView>) -> Health {
    let report = |agent: AgentView| EndpointReport { endpoint: format!("{}:1", agent.node()), result: Ok(agent) };
    Health::new(agents.into_iter().map(report).collect()).unwrap()
}

fn kinds(health: &Health) -> Vec<ProblemKind> {
    health.problems.iter().map(|problem| problem.kind).collect()
}

fn unreachable_report(endpoint: &str) -> EndpointReport {
    let cause = Cause::Connect("connection refused".to_owned());
    let tried = vec![Tried { endpoint: endpoint.to_owned(), cause }];
    EndpointReport { endpoint: endpoint.to_owned(), result: Err(Error::Unavailable { tried }) }
}

const ALL_NODES: [&str; 3] = ["n1", "n2", "n3"];

#[test]
fn healthy_cluster_has_no_problem() {
    let health = health(ALL_NODES.map(|name| agent(name, 4, &ALL_NODES, Some(2))));
    assert!(health.problems.is_empty(), "{:?}", health.problems);
    assert!(health.nodes_without_quorum().is_empty());
}

#[test]
fn drain_and_maintenance_are_shown_but_are_no_problem() {
    let mut health = health(ALL_NODES.map(|name| agent(name, 4, &ALL_NODES, Some(2))));
    let drained = v1::DrainedNode { node_name: "n3".to_owned(), reason: "new disk".to_owned() };
    let maintenance = v1::Maintenance { reason: "upgrade".to_owned(), ..<_>::default() };
    let response =
        v1::ListServicesResponse { drained: vec![drained], maintenance: vec![maintenance], ..<_>::default() };
    health.add_services(Services { defined: response, recovery: v1::Recovery::default() });
    let text = crate::text::status::status(&health, crate::output::Paint::NONE);
    assert!(text.contains("\nDrained      n3: new disk\nMaintenance  the cluster: upgrade\n"), "{text}");
    assert!(health.problems.is_empty());
}

#[test]
fn side_with_quorum_outranks_newer_view() {
    let health = health([
        agent("n3", 9, &["n3"], None),
        agent("n1", 5, &["n1", "n2"], Some(2)),
        agent("n2", 5, &["n1", "n2"], Some(2)),
    ]);
    assert_eq!((health.best().node(), health.nodes_without_quorum()), ("n1", vec!["n3"]));
    assert_eq!(kinds(&health), [ProblemKind::Split, ProblemKind::MissingVoters]);
    let [split, missing] = &health.problems[..] else { panic!() };
    assert_eq!(split.text, "split: n3 is in view 9@n3 with 1 member, and not in view 5@n1 with n1");
    assert_eq!((&split.command[..], &split.node_names[..]), ("quorate links --endpoint n3:1", &["n3".to_owned()][..]));
    assert_eq!(missing.text, "missing voters: n3; 2 of 3 are in the view, and quorum is lost if one more fails");
    assert_eq!(missing.command, "quorate explain --endpoint n1:1");
}

#[test]
fn a_missing_voter_is_named_as_a_cause_of_stale_data() {
    let mut n1 = agent("n1", 5, &["n1", "n2"], Some(2));
    n1.nodes.header.get_or_insert_default().stale = true;
    assert!(health([n1]).problems[0].text.contains("sessions and locks may wait"));
}

#[test]
fn newest_view_ranks_first_without_quorum() {
    let health = health([agent("n2", 7, &["n2"], None), agent("n3", 8, &["n3"], None)]);
    assert_eq!(health.best().node(), "n3");
    assert_eq!(kinds(&health), [ProblemKind::NoQuorum, ProblemKind::Split]);
    assert_eq!(health.problems[0].text, "no quorum: too few voters are in the view");
}

#[test]
fn members_in_transition_are_no_split() {
    let health = health([agent("n1", 5, &ALL_NODES, Some(3)), agent("n2", 4, &ALL_NODES, Some(2))]);
    assert!(health.problems.is_empty(), "{:?}", health.problems);
}

#[test]
fn agent_without_view_is_reported_as_forming() {
    let forming = AgentView { view: None, ..agent("n3", 1, &["n3"], None) };
    let health = health([agent("n1", 5, &["n1", "n2"], Some(2)), forming]);
    assert_eq!(health.problems[0].text, "n3 is not in view 5@n1, and is looking for others");
}

#[test]
fn clusters_of_same_name_are_distinguished_by_uid() {
    let mut old = ["n2", "n3"].map(|name| agent(name, 9, &["n2", "n3"], Some(2)));
    for agent in &mut old {
        agent.quorum.as_mut().unwrap().cluster_uid = "uid-0".to_owned();
    }
    let mut new = agent("n1", 5, &["n1"], Some(40));
    new.voters.truncate(1);
    let health = health(old.into_iter().chain([new]));
    assert_eq!((health.best().node(), kinds(&health)), ("n1", vec![ProblemKind::TwoClusters]));
    let text = &health.problems[0].text;
    assert!(text.contains("uid-1 at n1, and uid-0 at n2 and n3, which has quorum, too"), "{text}");
}

#[test]
fn agent_problem_is_reported_with_node_name() {
    let mut agents = ALL_NODES.map(|name| agent(name, 4, &ALL_NODES, Some(2)));
    let text = "the cluster database fails: no space left".to_owned();
    agents[1].problems.push(v1::AgentProblem { subject: "database".to_owned(), text });
    let health = health(agents);
    assert_eq!(kinds(&health), [ProblemKind::Agent]);
    assert_eq!(health.problems[0].text, "n2: the cluster database fails: no space left");
    assert_eq!(health.problems[0].command, "quorate agent --endpoint n2:1");
}

#[test]
fn equal_agent_problems_are_merged() {
    let mut agents = ALL_NODES.map(|name| agent(name, 4, &ALL_NODES, Some(2)));
    for agent in &mut agents[..2] {
        let text = "n4 at 10.0.0.4 is refused: it speaks protocol 7 to 8".to_owned();
        agent.problems.push(v1::AgentProblem { subject: "peer".to_owned(), text });
    }
    let health = health(agents);
    let [problem] = &health.problems[..] else { panic!("{:?}", health.problems) };
    assert_eq!(problem.text, "n1 and n2: n4 at 10.0.0.4 is refused: it speaks protocol 7 to 8");
    assert_eq!(problem.node_names, ["n1", "n2"]);
}

#[test]
fn a_fault_of_a_network_is_one_problem() {
    let mut agents = ALL_NODES.map(|name| agent(name, 4, &ALL_NODES, Some(2)));
    let links = agents.iter_mut().flat_map(|agent| &mut agent.nodes.nodes).filter_map(|node| node.link.as_mut());
    for link in links {
        link.channels[1].state = v1::ChannelState::Down.into();
    }
    let health = health(agents);
    assert_eq!(kinds(&health), [ProblemKind::BadLink]);
    assert_eq!(health.problems[0].text, "network 'back' is down between n1 and n2, n1 and n3, n2 and n3");
}

#[test]
fn each_link_fault_has_its_own_text() {
    let problems_after = |change: fn(&mut v1::Link)| {
        let mut view = agent("n1", 4, &["n1", "n2"], Some(2));
        view.voters.clear();
        change(view.nodes.nodes[1].link.as_mut().unwrap());
        health([view]).problems.into_iter().map(|problem| problem.text).collect::<Vec<_>>()
    };
    assert_eq!(
        problems_after(|link| link.state = v1::LinkState::Down.into()),
        ["no messages get through between n1 and n2"]
    );
    let relayed = problems_after(|link| {
        link.channels.truncate(1);
        link.channels[0].relayed_by = "n3".to_owned();
    });
    assert_eq!(relayed, ["no direct connection between n1 and n2: other nodes relay"]);
    assert_eq!(
        problems_after(|link| link.channels[0].loss = 0.2),
        ["network 'front' loses many messages between n1 and n2"]
    );
    let held = problems_after(|link| link.channels[0].trusted = false);
    assert_eq!(held, ["network 'front' failed lately between n1 and n2, and is not relied on yet"]);
}

#[test]
fn unreachable_endpoint_is_no_problem_unless_all_are() {
    let good = EndpointReport { endpoint: "n1:1".to_owned(), result: Ok(agent("n1", 4, &ALL_NODES, Some(2))) };
    let health = Health::new(vec![unreachable_report("n2:1"), good]).unwrap();
    assert!(health.problems.is_empty(), "{:?}", health.problems);
    let error = Health::new(vec![unreachable_report("a:1"), unreachable_report("b:1")]).err().unwrap();
    assert_eq!(error.to_string(), "no endpoint could serve the call: a:1: connection refused; b:1: connection refused");
}

#[test]
fn node_that_damping_holds_back_is_reported_with_its_wait() {
    let mut observer = agent("n1", 5, &ALL_NODES, Some(2));
    let mut held = v1::Node { state: v1::NodeState::Outsider.into(), ..peer("n4", false) };
    let link = held.link.as_mut().unwrap();
    link.trusted = false;
    for (channel, millis) in link.channels.iter_mut().zip([24_100, 60_000]) {
        (channel.trusted, channel.hold) = (false, std::time::Duration::from_millis(millis).try_into().ok());
    }
    observer.nodes.nodes.push(held);
    let health = health([observer]);
    assert_eq!(kinds(&health), [ProblemKind::Damped]);
    assert!(
        health.problems[0].text.contains("n4 back after its failures: it may join in 25 s"),
        "{:?}",
        health.problems
    );
}
