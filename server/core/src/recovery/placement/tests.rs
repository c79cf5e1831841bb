//! Tests of placement in small clusters, including failed services and lost nodes.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec,
    vec::Vec,
};

use super::{Obstacle, PlacementFacts, PlacementHost, TargetPlacement, place};
use crate::{
    database::catalog::{
        Catalog, Edit, Intent, Scope,
        tests::{catalog, name, service},
    },
    types::{
        Network, Networks, NodeName, Reach, Slot,
        service::{Count, Service},
    },
};

fn node(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

/// Returns the first instance of a service on a node.
fn instance_on(service: &str, host: &str) -> (Slot, NodeName) {
    (Slot { service: name(service), index: 0 }, node(host))
}

fn rack(value: &str) -> Vec<(String, String)> {
    vec![(String::from("rack"), String::from(value))]
}

fn sites(names: &[(&str, &str)]) -> Vec<PlacementHost> {
    let site = |(name, label): &(&str, &str)| PlacementHost {
        name: node(name),
        labels: rack(label),
        runs_services: true,
        leaving: false,
        networks: Networks::new(),
    };
    names.iter().map(site).collect()
}

fn facts() -> PlacementFacts {
    PlacementFacts { hosts: sites(&[("n1", "a"), ("n2", "a"), ("n3", "b")]), ..PlacementFacts::default() }
}

fn goal_for(catalog: &Catalog, facts: &PlacementFacts) -> TargetPlacement {
    place(catalog, &catalog.levels(), facts)
}

fn hosts(goal: &TargetPlacement, service: &str) -> Vec<String> {
    let units = goal.units.iter().filter(|(slot, _)| slot.service == name(service));
    units.map(|(_, node)| alloc::format!("{node}")).collect()
}

fn obstacles(goal: &TargetPlacement) -> Vec<Obstacle> {
    goal.unplaced.values().flat_map(|all| all.iter()).map(|(_, obstacle)| obstacle.clone()).collect()
}

/// Returns a service that requires `leader`, and runs on its node.
fn follower(text: &str, leader: &str) -> Service {
    let mut service = service(text, &[leader]);
    service.placement.with = Some(name(leader));
    service
}

fn replicated(text: &str, count: u32) -> Service {
    let mut service = service(text, &[]);
    service.placement.count = Count::Exactly(count);
    service
}

#[test]
fn instance_stays_unless_its_node_is_gone() {
    let catalog = catalog(vec![service("db", &[])]);
    let hosts_after = |host| {
        hosts(&goal_for(&catalog, &PlacementFacts { running: [instance_on("db", host)].into(), ..facts() }), "db")
    };
    for host in ["n1", "n2", "n3"] {
        assert_eq!(hosts_after(host), [host]);
    }
    assert_eq!(hosts_after("n9").len(), 1);
}

#[test]
fn preferred_node_wins_unless_keep_is_set() {
    let mut db = service("db", &[]);
    db.placement.preferred = vec![node("n3"), node("n2")];
    let at_n1 = PlacementFacts { running: [instance_on("db", "n1")].into(), ..facts() };
    assert_eq!(hosts(&goal_for(&catalog(vec![db.clone()]), &facts()), "db"), ["n3"]);
    assert_eq!(hosts(&goal_for(&catalog(vec![db.clone()]), &at_n1), "db"), ["n1"]);
    db.placement.keep = false;
    assert_eq!(hosts(&goal_for(&catalog(vec![db]), &at_n1), "db"), ["n3"]);
}

#[test]
fn u1_new_services_move_no_instance() {
    let mut web = replicated("web", 2);
    web.placement.keep = false;
    let before = goal_for(&catalog(vec![web.clone()]), &facts());
    for others in 1..6 {
        let names = ["a", "b", "c", "d", "e"].iter().take(others);
        let all = names.map(|name| service(name, &[])).chain([web.clone()]).collect();
        let goal = goal_for(&catalog(all), &PlacementFacts { running: before.units.clone(), ..facts() });
        assert_eq!(hosts(&goal, "web"), hosts(&before, "web"));
    }
}

#[test]
fn u1_failing_service_does_not_displace_its_rival() {
    let (bad, mut good) = (service("bad", &[]), service("good", &["db"]));
    good.placement.apart = vec![name("bad")];
    let catalog = catalog(vec![bad, service("db", &[]), good]);
    let running = BTreeSet::from([instance_on("good", "n3"), instance_on("db", "n3")]);
    let failed = |nodes: &[&str]| nodes.iter().map(|host| ((name("bad"), node(host)), (false, 1))).collect();
    for nodes in [&["n1"][..], &["n1", "n2"]] {
        let goal = goal_for(&catalog, &PlacementFacts { running: running.clone(), failed: failed(nodes), ..facts() });
        assert_eq!(hosts(&goal, "good"), ["n3"]);
    }
}

#[test]
fn u1_rival_of_a_follower_does_not_move_the_group() {
    let mut web = service("web", &[]);
    (web.placement.with, web.placement.apart) = (Some(name("vip")), vec![name("db")]);
    let catalog = catalog(vec![service("db", &[]), service("vip", &[]), web]);
    let running = ["db", "vip"].map(|text| instance_on(text, "n1")).into();
    assert_eq!(hosts(&goal_for(&catalog, &PlacementFacts { running, ..facts() }), "vip"), ["n1"]);
}

#[test]
fn u1_new_apart_moves_only_one_side() {
    for (preferred, stays, moves) in [(vec![], "db", "job"), (vec![node("n1")], "job", "db")] {
        let mut job = service("job", &[]);
        (job.placement.apart, job.placement.only_preferred) = (vec![name("db")], !preferred.is_empty());
        job.placement.preferred = preferred;
        let running = ["db", "job"].map(|text| instance_on(text, "n1")).into();
        let goal = goal_for(&catalog(vec![service("db", &[]), job]), &PlacementFacts { running, ..facts() });
        assert_eq!(hosts(&goal, stays), ["n1"]);
        assert!(hosts(&goal, moves).len() == 1 && hosts(&goal, moves) != ["n1"], "{goal:?}");
    }
}

#[test]
fn u6_new_group_avoids_a_new_service_from_which_a_member_runs_apart() {
    let (mut batch, mut ip, mut web) = (service("batch", &[]), service("ip", &[]), service("web", &["ip"]));
    (batch.placement.preferred, ip.placement.preferred) = (vec![node("n1")], vec![node("n1")]);
    (web.placement.with, web.placement.apart) = (Some(name("ip")), vec![name("batch")]);
    assert_eq!(goal_for(&catalog(vec![batch, ip, web]), &facts()).units.len(), 3);
}

#[test]
fn u1_failover_displaces_only_the_last_service() {
    let (mut b, mut c) = (service("b", &[]), service("c", &[]));
    (b.placement.apart, c.placement.apart) = (vec![name("a")], vec![name("a"), name("b")]);
    let catalog = catalog(vec![service("a", &[]), b, c]);
    for (of_b, of_c) in [("n1", "n2"), ("n2", "n1")] {
        let (sites, running) =
            (sites(&[("n1", "a"), ("n2", "a")]), [instance_on("b", of_b), instance_on("c", of_c)].into());
        let goal = goal_for(&catalog, &PlacementFacts { hosts: sites, running, ..PlacementFacts::default() });
        assert_eq!(goal.units, [instance_on("a", of_c), instance_on("b", of_b)].into());
    }
}

#[test]
fn u1_service_gives_way_to_a_rival_without_another_node() {
    let (mut backup, mut db) = (service("backup", &[]), service("db", &[]));
    (backup.placement.apart, backup.placement.preferred) = (vec![name("vip")], vec![node("n2")]);
    (db.placement.preferred, db.placement.only_preferred) = (vec![node("n2")], true);
    let catalog = catalog(vec![backup, db, follower("vip", "db")]);
    let running = ["backup", "db"].map(|text| instance_on(text, "n2")).into();
    let mut facts = PlacementFacts { hosts: sites(&[("n2", "a"), ("n3", "a")]), running, ..facts() };
    let goal = goal_for(&catalog, &facts);
    assert_eq!((hosts(&goal, "backup"), hosts(&goal, "vip")), (vec!["n3".into()], vec!["n2".into()]));
    assert_eq!(goal_for(&catalog, &PlacementFacts { running: goal.units.clone(), ..facts.clone() }), goal);
    facts.failed.insert((name("backup"), node("n3")), (false, 1));
    assert_eq!(hosts(&goal_for(&catalog, &facts), "backup"), ["n2"], "it would fail on the other node");
}

#[test]
fn u1_blocked_service_does_not_exclude_its_rival() {
    let (mut web, mut rival) = (service("web", &[]), service("shy", &[]));
    web.placement.with = Some(name("vip"));
    (rival.placement.apart, rival.level) = (vec![name("vip")], 2);
    let mut catalog = catalog(vec![service("db", &[]), service("vip", &["db"]), web, rival]);
    catalog.apply([Edit::SetIntent(name("db"), Some(Intent::Stopped))]);
    let goal = goal_for(&catalog, &PlacementFacts { hosts: sites(&[("n1", "a")]), ..PlacementFacts::default() });
    assert_eq!(hosts(&goal, "shy"), ["n1"], "vip is not there");
    assert_eq!(obstacles(&goal), [Obstacle::MissingRequirement(name("db")), Obstacle::MissingColocated(name("vip"))]);
}

#[test]
fn u2_group_avoids_nodes_with_a_rival_of_a_follower() {
    let mut web = follower("web", "vip");
    web.placement.apart = vec![name("db")];
    let mut db = service("db", &[]);
    db.placement.count = Count::Every;
    db.placement.selector = rack("a");
    let catalog = catalog(vec![service("vip", &[]), web, db]);
    let running = BTreeSet::from([
        instance_on("vip", "n3"),
        instance_on("web", "n3"),
        instance_on("db", "n1"),
        instance_on("db", "n2"),
    ]);
    let failed = [((name("web"), node("n3")), (false, 1))].into();
    let goal = goal_for(&catalog, &PlacementFacts { running, failed, ..facts() });
    assert_eq!((hosts(&goal, "vip"), hosts(&goal, "web")), (vec!["n3".into()], vec!["n3".into()]));
}

#[test]
fn u2_group_avoids_nodes_without_the_label_of_a_follower() {
    let (mut web, mut log) = (service("web", &["vip"]), service("log", &[]));
    (web.placement.with, log.placement.with) = (Some(name("vip")), Some(name("vip")));
    web.placement.selector = rack("a");
    let catalog = catalog(vec![service("vip", &[]), web, log]);
    let failed = [("web", "n1"), ("log", "n1"), ("web", "n2")];
    let failed = BTreeMap::from(failed.map(|(text, failed_host)| ((name(text), node(failed_host)), (false, 1))));
    for host in ["n1", "n2", "n3"] {
        let goal = goal_for(
            &catalog,
            &PlacementFacts { running: [instance_on("vip", host)].into(), failed: failed.clone(), ..facts() },
        );
        assert_eq!((hosts(&goal, "vip"), hosts(&goal, "web")), (vec!["n2".into()], vec!["n2".into()]));
    }
}

#[test]
fn u2_service_avoids_nodes_where_a_requirement_is_down() {
    let (mut net, mut log) = (service("net", &[]), service("log", &["net"]));
    (net.placement.count, log.placement.count) = (Count::Every, Count::Every);
    let catalog = catalog(vec![net, log, service("db", &[]), service("web", &["log", "db"])]);
    let web = |down: &[(Slot, NodeName)]| {
        let running = BTreeSet::from([instance_on("db", "n1"), instance_on("web", "n1")]);
        let facts = PlacementFacts { running, down: down.iter().cloned().collect(), ..facts() };
        hosts(&goal_for(&catalog, &facts), "web")
    };
    assert_eq!(web(&[instance_on("net", "n1"), instance_on("net", "n2")]), ["n3"]);
    assert_eq!(
        web(&["n1", "n2", "n3"].map(|host| instance_on("net", host))),
        ["n1"],
        "it would be no better elsewhere"
    );
    assert_eq!(web(&[instance_on("db", "n1")]), ["n1"], "there is no other db");
}

#[test]
fn operator_move_overrides_preferences() {
    let catalog = catalog(vec![service("db", &[])]);
    let facts = PlacementFacts {
        running: [instance_on("db", "n1")].into(),
        moves: [instance_on("db", "n2")].into(),
        ..facts()
    };
    assert_eq!(hosts(&goal_for(&catalog, &facts), "db"), ["n2"]);
}

#[test]
fn several_instances_are_on_different_nodes_and_spread() {
    let mut web = replicated("web", 2);
    web.placement.spread = Some(String::from("rack"));
    let goal = goal_for(&catalog(vec![web]), &facts());
    assert!(hosts(&goal, "web").contains(&String::from("n3")), "{goal:?}");
    let goal = goal_for(&catalog(vec![replicated("web", 4)]), &facts());
    assert_eq!(hosts(&goal, "web").len(), 3);
    let unplaced = goal.unplaced.values().next().unwrap();
    assert!(unplaced.iter().all(|(_, obstacle)| *obstacle == Obstacle::Occupied), "{unplaced:?}");
}

#[test]
fn placement_without_keep_converges_from_any_start() {
    let mut web = replicated("web", 2);
    web.placement.keep = false;
    web.placement.preferred = vec![node("n3")];
    let catalog = catalog(vec![web]);
    let nodes = ["n1", "n2", "n3"];
    for (first, second) in nodes.iter().flat_map(|first| nodes.map(|second| (*first, second))) {
        let at = |index, text| (Slot { service: name("web"), index }, node(text));
        let running = BTreeSet::from([at(0, first), at(1, second)]);
        let goal = goal_for(&catalog, &PlacementFacts { running, ..facts() });
        let after = goal_for(&catalog, &PlacementFacts { running: goal.units.clone(), ..facts() });
        assert_eq!(goal, after);
    }
}

#[test]
fn with_and_apart_hold_in_both_directions() {
    let mut rival = service("shy", &[]);
    rival.placement.apart = vec![name("vip")];
    let catalog = catalog(vec![service("vip", &[]), follower("web", "vip"), rival]);
    let goal = goal_for(&catalog, &facts());
    assert_eq!(hosts(&goal, "web"), hosts(&goal, "vip"));
    assert_ne!(hosts(&goal, "shy"), hosts(&goal, "vip"));
    let one_node = PlacementFacts { hosts: sites(&[("n1", "a")]), ..PlacementFacts::default() };
    let goal = goal_for(&catalog, &one_node);
    assert_eq!(hosts(&goal, "shy"), ["n1"], "of one level, the first name has the place");
    assert_eq!(goal.unplaced.len(), 2, "{goal:?}");
}

#[test]
fn u3_group_that_has_failed_everywhere_tries_each_node_in_turn() {
    let catalog = catalog(vec![service("fs", &[]), follower("db", "fs")]);
    let running = BTreeSet::from(["fs", "db"].map(|text| instance_on(text, "n3")));
    for oldest in ["fs", "db"] {
        let failed = [(oldest, "n1", 1), ("db", "n2", 2), ("db", "n3", 3)];
        let failed = failed.map(|(text, host, number)| ((name(text), node(host)), (true, number))).into();
        let goal = goal_for(&catalog, &PlacementFacts { running: running.clone(), failed, ..facts() });
        assert_eq!(hosts(&goal, "db"), ["n1"], "{oldest}");
    }
}

#[test]
fn failed_follower_moves_its_group() {
    let catalog = catalog(vec![service("vip", &[]), follower("web", "vip")]);
    let running = BTreeSet::from([instance_on("vip", "n1"), instance_on("web", "n1")]);
    let failed = BTreeMap::from([((name("web"), node("n1")), (false, 1))]);
    let goal = goal_for(&catalog, &PlacementFacts { running, failed, ..facts() });
    assert_ne!(hosts(&goal, "vip"), ["n1"]);
    assert_eq!(hosts(&goal, "web"), hosts(&goal, "vip"));
}

#[test]
fn drain_witness_and_label_are_reported_as_obstacles() {
    let mut every = service("agent", &[]);
    every.placement.count = Count::Every;
    every.placement.selector = rack("a");
    let mut catalog = catalog(vec![every]);
    assert_eq!(hosts(&goal_for(&catalog, &facts()), "agent"), ["n1", "n2"]);
    catalog.apply([Edit::Drain(node("n1"), Some(String::from("disk")))]);
    let mut facts = facts();
    facts.hosts[1].runs_services = false;
    let goal = goal_for(&catalog, &facts);
    assert_eq!(obstacles(&goal), [Obstacle::Drained, Obstacle::Witness, Obstacle::Label(String::from("rack"))]);
}

#[test]
fn service_runs_where_its_network_works() {
    let front = Network::new("front").unwrap();
    let mut vip = service("vip", &[]);
    vip.placement.network = Some(front.clone());
    let host_with = |reaches: [Option<Reach>; 3]| {
        let mut facts = PlacementFacts { running: [instance_on("vip", "n1")].into(), ..facts() };
        for (site, reach) in facts.hosts.iter_mut().zip(reaches) {
            site.networks.extend(reach.map(|reach| (front.clone(), reach)));
        }
        hosts(&goal_for(&catalog(vec![vip.clone()]), &facts), "vip").pop()
    };
    let (down, alone, linked) = (Some(Reach::Down), Some(Reach::Alone), Some(Reach::Linked));
    assert_eq!(host_with([linked, linked, linked]).as_deref(), Some("n1"));
    assert_eq!(host_with([alone, linked, None]).as_deref(), Some("n2"));
    assert_eq!(host_with([down, None, alone]).as_deref(), Some("n3"));
    assert_eq!(host_with([alone, alone, alone]).as_deref(), Some("n1"), "it would be no better elsewhere");
    assert_eq!(host_with([down, None, down]), None);
}

#[test]
fn maintenance_keeps_instances_and_starts_none() {
    let mut web = replicated("web", 2);
    web.placement.preferred = vec![node("n3")];
    web.placement.keep = false;
    let mut catalog = catalog(vec![web, service("db", &[])]);
    let facts = PlacementFacts { running: [instance_on("web", "n1")].into(), ..facts() };
    catalog.apply([Edit::Maintain(Scope::Service(name("web")), Some(String::from("disks")))]);
    let goal = goal_for(&catalog, &facts);
    assert_eq!((hosts(&goal, "web"), hosts(&goal, "db").len()), (vec!["n1".into()], 1));
    assert_eq!(goal.unplaced.len(), 1, "the second one is not started");
    // The node is absent, and maintenance is over: the instance may still run there.
    catalog.set_unsupervised(instance_on("web", "n9"), true, None);
    catalog.apply([Edit::Maintain(Scope::Service(name("web")), None)]);
    let alone = PlacementFacts { running: BTreeSet::new(), ..facts };
    assert_eq!(hosts(&goal_for(&catalog, &alone), "web"), ["n3"]);
    catalog.apply([Edit::ConfirmStopped(node("n9"))]);
    assert_eq!(hosts(&goal_for(&catalog, &alone), "web").len(), 2);
}

#[test]
fn joining_node_moves_nothing() {
    let catalog = catalog(vec![replicated("a", 1), replicated("b", 2), replicated("c", 1)]);
    let before =
        goal_for(&catalog, &PlacementFacts { hosts: sites(&[("n1", "a"), ("n2", "a")]), ..PlacementFacts::default() });
    let after = goal_for(&catalog, &PlacementFacts { running: before.units.clone(), ..facts() });
    assert_eq!(before.units, after.units);
}

#[test]
fn u2_single_failure_ranks_before_repeated_failures() {
    let catalog = catalog(vec![service("web", &[])]);
    let two_nodes = || PlacementFacts { hosts: sites(&[("n1", "a"), ("n2", "b")]), ..PlacementFacts::default() };
    let failures =
        |on_n1, on_n2| BTreeMap::from([((name("web"), node("n1")), on_n1), ((name("web"), node("n2")), on_n2)]);
    let placed = |failed| hosts(&goal_for(&catalog, &PlacementFacts { failed, ..two_nodes() }), "web");
    assert_eq!(placed(failures((true, 1), (false, 2))), ["n2"]);
    assert_eq!(placed(failures((true, 1), (true, 2))), ["n1"], "the reason may be gone there");
}

/// Returns the nodes of a chain of three services whose first one runs on n1.
fn group_hosts(change: impl FnOnce(&mut [Service; 3], &mut PlacementFacts)) -> Vec<String> {
    let names = ["fs", "db", "vip"];
    let mut group = names.map(|name| service(name, &[]));
    (group[1].placement.with, group[2].placement.with) = (Some(name("fs")), Some(name("db")));
    let mut facts = PlacementFacts { running: [instance_on("fs", "n1")].into(), ..facts() };
    change(&mut group, &mut facts);
    let goal = goal_for(&catalog(group.into()), &facts);
    names.iter().flat_map(|name| hosts(&goal, name)).collect()
}

#[test]
fn u6_group_moves_for_each_need_of_its_last_member() {
    assert_eq!(group_hosts(|_, _| ()), ["n1"; 3]);
    let changes: [fn(&mut [Service; 3], &mut PlacementFacts); 4] = [
        |[.., last], facts| last.placement.selector.clone_from(&facts.hosts[2].labels),
        |[.., last], _| (last.placement.preferred, last.placement.only_preferred) = (vec![node("n3")], true),
        |_, facts| facts.failed = ["n1", "n2"].map(|at| ((name("vip"), node(at)), (false, 1))).into(),
        |[.., last], facts| {
            let front = Network::new("front").unwrap();
            facts.hosts[0].networks.insert(front.clone(), Reach::Down);
            facts.hosts[2].networks.insert(front.clone(), Reach::Linked);
            last.placement.network = Some(front);
        },
    ];
    for (number, change) in changes.into_iter().enumerate() {
        assert_eq!(group_hosts(change), ["n3"; 3], "change {number}");
    }
}

#[test]
fn u9_group_does_not_move_for_a_member_that_cannot_follow() {
    let hosts = group_hosts(|[_, middle, last], facts| {
        middle.placement.selector = rack("none");
        last.placement.selector.clone_from(&facts.hosts[2].labels);
    });
    assert_eq!(hosts, ["n1"]);
}

#[test]
fn u6_group_leaves_a_node_where_apart_keeps_a_member_down() {
    let mut web = follower("web", "vip");
    web.placement.apart = vec![name("db")];
    let catalog = catalog(vec![service("db", &[]), service("vip", &[]), web]);
    let running = ["db", "vip"].map(|text| instance_on(text, "n1")).into();
    assert_eq!(goal_for(&catalog, &PlacementFacts { running, ..facts() }).units.len(), 3);
}

#[test]
fn u1_service_avoids_a_rival_that_fails_to_stop() {
    let mut web = service("web", &[]);
    web.placement.apart = vec![name("zone")];
    let facts = PlacementFacts {
        running: [instance_on("web", "n1")].into(),
        failed_stops: [instance_on("zone", "n1")].into(),
        ..facts()
    };
    assert_ne!(hosts(&goal_for(&catalog(vec![web, service("zone", &[])]), &facts), "web"), ["n1"]);
}
