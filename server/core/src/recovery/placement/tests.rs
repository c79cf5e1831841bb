//! Tests of placement in small clusters, including failed services and lost nodes.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec,
    vec::Vec,
};

use super::{Facts, Goal, Obstacle, Site, place};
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
fn at(service: &str, host: &str) -> (Slot, NodeName) {
    (Slot { service: name(service), index: 0 }, node(host))
}

fn rack(value: &str) -> Vec<(String, String)> {
    vec![(String::from("rack"), String::from(value))]
}

fn sites(names: &[(&str, &str)]) -> Vec<Site> {
    let site = |(name, label): &(&str, &str)| Site {
        name: node(name),
        labels: rack(label),
        runs: true,
        leaving: false,
        networks: Networks::new(),
    };
    names.iter().map(site).collect()
}

fn facts() -> Facts {
    Facts { sites: sites(&[("n1", "a"), ("n2", "a"), ("n3", "b")]), ..Facts::default() }
}

fn placed(catalog: &Catalog, facts: &Facts) -> Goal {
    place(catalog, &catalog.levels(), facts)
}

fn hosts(goal: &Goal, service: &str) -> Vec<String> {
    let units = goal.units.iter().filter(|(slot, _)| slot.service == name(service));
    units.map(|(_, node)| alloc::format!("{node}")).collect()
}

fn obstacles(goal: &Goal) -> Vec<Obstacle> {
    goal.unplaced.values().flat_map(|all| all.iter()).map(|(_, obstacle)| obstacle.clone()).collect()
}

/// Returns a service that requires `leader`, and runs on its node.
fn follower(text: &str, leader: &str) -> Service {
    let mut service = service(text, &[leader]);
    service.placement.with = Some(name(leader));
    service
}

fn some(text: &str, count: u32) -> Service {
    let mut service = service(text, &[]);
    service.placement.count = Count::Exactly(count);
    service
}

#[test]
fn an_instance_stays_where_it_is_unless_the_node_is_gone() {
    let catalog = catalog(vec![service("db", &[])]);
    let hosts_after = |host| hosts(&placed(&catalog, &Facts { running: [at("db", host)].into(), ..facts() }), "db");
    for host in ["n1", "n2", "n3"] {
        assert_eq!(hosts_after(host), [host]);
    }
    assert_eq!(hosts_after("n9").len(), 1);
}

#[test]
fn a_preferred_node_wins_unless_the_instance_stays() {
    let mut db = service("db", &[]);
    db.placement.preferred = vec![node("n3"), node("n2")];
    let at_n1 = Facts { running: [at("db", "n1")].into(), ..facts() };
    assert_eq!(hosts(&placed(&catalog(vec![db.clone()]), &facts()), "db"), ["n3"]);
    assert_eq!(hosts(&placed(&catalog(vec![db.clone()]), &at_n1), "db"), ["n1"]);
    db.placement.keep = false;
    assert_eq!(hosts(&placed(&catalog(vec![db]), &at_n1), "db"), ["n3"]);
}

#[test]
fn u1_nothing_moves_for_what_runs_beside_it() {
    let mut web = some("web", 2);
    web.placement.keep = false;
    let before = placed(&catalog(vec![web.clone()]), &facts());
    for others in 1..6 {
        let names = ["a", "b", "c", "d", "e"].iter().take(others);
        let all = names.map(|name| service(name, &[])).chain([web.clone()]).collect();
        let goal = placed(&catalog(all), &Facts { running: before.units.clone(), ..facts() });
        assert_eq!(hosts(&goal, "web"), hosts(&before, "web"));
    }
}

#[test]
fn u1_what_fails_drives_nobody_away_from_whom_it_is_to_be_apart() {
    let (bad, mut good) = (service("bad", &[]), service("good", &["db"]));
    good.placement.apart = vec![name("bad")];
    let catalog = catalog(vec![bad, service("db", &[]), good]);
    let running = BTreeSet::from([at("good", "n3"), at("db", "n3")]);
    let failed = |nodes: &[&str]| nodes.iter().map(|on| ((name("bad"), node(on)), (false, 1))).collect();
    for nodes in [&["n1"][..], &["n1", "n2"]] {
        let goal = placed(&catalog, &Facts { running: running.clone(), failed: failed(nodes), ..facts() });
        assert_eq!(hosts(&goal, "good"), ["n3"]);
    }
}

#[test]
fn u1_nothing_moves_because_its_follower_must_be_apart_from_a_neighbour() {
    let mut web = service("web", &[]);
    (web.placement.with, web.placement.apart) = (Some(name("vip")), vec![name("db")]);
    let catalog = catalog(vec![service("db", &[]), service("vip", &[]), web]);
    let running = ["db", "vip"].map(|text| at(text, "n1")).into();
    assert_eq!(hosts(&placed(&catalog, &Facts { running, ..facts() }), "vip"), ["n1"]);
}

#[test]
fn u1_new_apart_moves_only_one_side() {
    for (preferred, stays, moves) in [(vec![], "db", "job"), (vec![node("n1")], "job", "db")] {
        let mut job = service("job", &[]);
        (job.placement.apart, job.placement.only_preferred) = (vec![name("db")], !preferred.is_empty());
        job.placement.preferred = preferred;
        let running = ["db", "job"].map(|text| at(text, "n1")).into();
        let goal = placed(&catalog(vec![service("db", &[]), job]), &Facts { running, ..facts() });
        assert_eq!(hosts(&goal, stays), ["n1"]);
        assert!(hosts(&goal, moves).len() == 1 && hosts(&goal, moves) != ["n1"], "{goal:?}");
    }
}

#[test]
fn u6_new_group_avoids_a_new_service_from_which_a_member_runs_apart() {
    let (mut batch, mut ip, mut web) = (service("batch", &[]), service("ip", &[]), service("web", &["ip"]));
    (batch.placement.preferred, ip.placement.preferred) = (vec![node("n1")], vec![node("n1")]);
    (web.placement.with, web.placement.apart) = (Some(name("ip")), vec![name("batch")]);
    assert_eq!(placed(&catalog(vec![batch, ip, web]), &facts()).units.len(), 3);
}

#[test]
fn u1_failover_displaces_only_the_last_service() {
    let (mut b, mut c) = (service("b", &[]), service("c", &[]));
    (b.placement.apart, c.placement.apart) = (vec![name("a")], vec![name("a"), name("b")]);
    let catalog = catalog(vec![service("a", &[]), b, c]);
    for (of_b, of_c) in [("n1", "n2"), ("n2", "n1")] {
        let (sites, running) = (sites(&[("n1", "a"), ("n2", "a")]), [at("b", of_b), at("c", of_c)].into());
        let goal = placed(&catalog, &Facts { sites, running, ..Facts::default() });
        assert_eq!(goal.units, [at("a", of_c), at("b", of_b)].into());
    }
}

#[test]
fn u1_what_cannot_run_takes_no_place() {
    let (mut web, mut shy) = (service("web", &[]), service("shy", &[]));
    web.placement.with = Some(name("vip"));
    (shy.placement.apart, shy.level) = (vec![name("vip")], 2);
    let mut catalog = catalog(vec![service("db", &[]), service("vip", &["db"]), web, shy]);
    catalog.apply([Edit::Intend(name("db"), Some(Intent::Stopped))]);
    let goal = placed(&catalog, &Facts { sites: sites(&[("n1", "a")]), ..Facts::default() });
    assert_eq!(hosts(&goal, "shy"), ["n1"], "vip is not there");
    assert_eq!(obstacles(&goal), [Obstacle::Lacks(name("db")), Obstacle::Without(name("vip"))]);
}

#[test]
fn u2_nothing_goes_where_those_that_must_be_with_it_cannot_run() {
    let mut web = follower("web", "vip");
    web.placement.apart = vec![name("db")];
    let mut db = service("db", &[]);
    db.placement.count = Count::Every;
    db.placement.selector = rack("a");
    let catalog = catalog(vec![service("vip", &[]), web, db]);
    let running = BTreeSet::from([at("vip", "n3"), at("web", "n3"), at("db", "n1"), at("db", "n2")]);
    let failed = [((name("web"), node("n3")), (false, 1))].into();
    let goal = placed(&catalog, &Facts { running, failed, ..facts() });
    assert_eq!((hosts(&goal, "vip"), hosts(&goal, "web")), (vec!["n3".into()], vec!["n3".into()]));
}

#[test]
fn u2_nothing_goes_where_those_that_must_be_with_it_never_can_run() {
    let (mut web, mut log) = (service("web", &["vip"]), service("log", &[]));
    (web.placement.with, log.placement.with) = (Some(name("vip")), Some(name("vip")));
    web.placement.selector = rack("a");
    let catalog = catalog(vec![service("vip", &[]), web, log]);
    let failed = [("web", "n1"), ("log", "n1"), ("web", "n2")];
    let failed = BTreeMap::from(failed.map(|(text, on)| ((name(text), node(on)), (false, 1))));
    for host in ["n1", "n2", "n3"] {
        let goal = placed(&catalog, &Facts { running: [at("vip", host)].into(), failed: failed.clone(), ..facts() });
        assert_eq!((hosts(&goal, "vip"), hosts(&goal, "web")), (vec!["n2".into()], vec!["n2".into()]));
    }
}

#[test]
fn u2_nothing_goes_where_what_it_requires_is_down() {
    let (mut net, mut log) = (service("net", &[]), service("log", &["net"]));
    (net.placement.count, log.placement.count) = (Count::Every, Count::Every);
    let catalog = catalog(vec![net, log, service("db", &[]), service("web", &["log", "db"])]);
    let web = |down: &[(Slot, NodeName)]| {
        let running = BTreeSet::from([at("db", "n1"), at("web", "n1")]);
        let facts = Facts { running, down: down.iter().cloned().collect(), ..facts() };
        hosts(&placed(&catalog, &facts), "web")
    };
    assert_eq!(web(&[at("net", "n1"), at("net", "n2")]), ["n3"]);
    assert_eq!(web(&["n1", "n2", "n3"].map(|on| at("net", on))), ["n1"], "it would be no better elsewhere");
    assert_eq!(web(&[at("db", "n1")]), ["n1"], "there is no other db");
}

#[test]
fn a_move_goes_before_all_preferences() {
    let catalog = catalog(vec![service("db", &[])]);
    let facts = Facts { running: [at("db", "n1")].into(), moves: [at("db", "n2")].into(), ..facts() };
    assert_eq!(hosts(&placed(&catalog, &facts), "db"), ["n2"]);
}

#[test]
fn several_instances_are_on_different_nodes_and_spread() {
    let mut web = some("web", 2);
    web.placement.spread = Some(String::from("rack"));
    let goal = placed(&catalog(vec![web]), &facts());
    assert!(hosts(&goal, "web").contains(&String::from("n3")), "{goal:?}");
    let goal = placed(&catalog(vec![some("web", 4)]), &facts());
    assert_eq!(hosts(&goal, "web").len(), 3);
    let unplaced = goal.unplaced.values().next().unwrap();
    assert!(unplaced.iter().all(|(_, obstacle)| *obstacle == Obstacle::Occupied), "{unplaced:?}");
}

#[test]
fn instances_that_do_not_stay_come_to_rest_wherever_they_begin() {
    let mut web = some("web", 2);
    web.placement.keep = false;
    web.placement.preferred = vec![node("n3")];
    let catalog = catalog(vec![web]);
    let nodes = ["n1", "n2", "n3"];
    for (first, second) in nodes.iter().flat_map(|first| nodes.map(|second| (*first, second))) {
        let at = |index, text| (Slot { service: name("web"), index }, node(text));
        let running = BTreeSet::from([at(0, first), at(1, second)]);
        let goal = placed(&catalog, &Facts { running, ..facts() });
        let after = placed(&catalog, &Facts { running: goal.units.clone(), ..facts() });
        assert_eq!(goal, after);
    }
}

#[test]
fn with_and_apart_hold_in_both_directions() {
    let mut shy = service("shy", &[]);
    shy.placement.apart = vec![name("vip")];
    let catalog = catalog(vec![service("vip", &[]), follower("web", "vip"), shy]);
    let goal = placed(&catalog, &facts());
    assert_eq!(hosts(&goal, "web"), hosts(&goal, "vip"));
    assert_ne!(hosts(&goal, "shy"), hosts(&goal, "vip"));
    let one = Facts { sites: sites(&[("n1", "a")]), ..Facts::default() };
    let goal = placed(&catalog, &one);
    assert_eq!(hosts(&goal, "shy"), ["n1"], "of one level, the first name has the place");
    assert_eq!(goal.unplaced.len(), 2, "{goal:?}");
}

#[test]
fn u3_group_that_has_failed_everywhere_tries_each_node_in_turn() {
    let catalog = catalog(vec![service("fs", &[]), follower("db", "fs")]);
    let running = BTreeSet::from(["fs", "db"].map(|text| at(text, "n3")));
    for oldest in ["fs", "db"] {
        let failed = [(oldest, "n1", 1), ("db", "n2", 2), ("db", "n3", 3)];
        let failed = failed.map(|(text, on, number)| ((name(text), node(on)), (true, number))).into();
        let goal = placed(&catalog, &Facts { running: running.clone(), failed, ..facts() });
        assert_eq!(hosts(&goal, "db"), ["n1"], "{oldest}");
    }
}

#[test]
fn what_failed_takes_along_what_it_is_with() {
    let catalog = catalog(vec![service("vip", &[]), follower("web", "vip")]);
    let running = BTreeSet::from([at("vip", "n1"), at("web", "n1")]);
    let failed = BTreeMap::from([((name("web"), node("n1")), (false, 1))]);
    let goal = placed(&catalog, &Facts { running, failed, ..facts() });
    assert_ne!(hosts(&goal, "vip"), ["n1"]);
    assert_eq!(hosts(&goal, "web"), hosts(&goal, "vip"));
}

#[test]
fn drained_nodes_witnesses_and_other_labels_are_left_out_and_named() {
    let mut every = service("agent", &[]);
    every.placement.count = Count::Every;
    every.placement.selector = rack("a");
    let mut catalog = catalog(vec![every]);
    assert_eq!(hosts(&placed(&catalog, &facts()), "agent"), ["n1", "n2"]);
    catalog.apply([Edit::Drain(node("n1"), Some(String::from("disk")))]);
    let mut facts = facts();
    facts.sites[1].runs = false;
    let goal = placed(&catalog, &facts);
    assert_eq!(obstacles(&goal), [Obstacle::Drained, Obstacle::Witness, Obstacle::Label(String::from("rack"))]);
}

#[test]
fn what_needs_a_network_is_where_that_works() {
    let front = Network::new("front").unwrap();
    let mut vip = service("vip", &[]);
    vip.placement.network = Some(front.clone());
    let host_with = |reaches: [Option<Reach>; 3]| {
        let mut facts = Facts { running: [at("vip", "n1")].into(), ..facts() };
        for (site, reach) in facts.sites.iter_mut().zip(reaches) {
            site.networks.extend(reach.map(|reach| (front.clone(), reach)));
        }
        hosts(&placed(&catalog(vec![vip.clone()]), &facts), "vip").pop()
    };
    let (down, alone, linked) = (Some(Reach::Down), Some(Reach::Alone), Some(Reach::Linked));
    assert_eq!(host_with([linked, linked, linked]).as_deref(), Some("n1"));
    assert_eq!(host_with([alone, linked, None]).as_deref(), Some("n2"));
    assert_eq!(host_with([down, None, alone]).as_deref(), Some("n3"));
    assert_eq!(host_with([alone, alone, alone]).as_deref(), Some("n1"), "it would be no better elsewhere");
    assert_eq!(host_with([down, None, down]), None);
}

#[test]
fn what_is_in_maintenance_stays_and_nothing_is_started() {
    let mut web = some("web", 2);
    web.placement.preferred = vec![node("n3")];
    web.placement.keep = false;
    let mut catalog = catalog(vec![web, service("db", &[])]);
    let facts = Facts { running: [at("web", "n1")].into(), ..facts() };
    catalog.apply([Edit::Maintain(Scope::Service(name("web")), Some(String::from("disks")))]);
    let goal = placed(&catalog, &facts);
    assert_eq!((hosts(&goal, "web"), hosts(&goal, "db").len()), (vec!["n1".into()], 1));
    assert_eq!(goal.unplaced.len(), 1, "the second one is not started");
    // The node is absent, and maintenance is over: the instance may still run there.
    catalog.keep(at("web", "n9"), true, None);
    catalog.apply([Edit::Maintain(Scope::Service(name("web")), None)]);
    let alone = Facts { running: BTreeSet::new(), ..facts };
    assert_eq!(hosts(&placed(&catalog, &alone), "web"), ["n3"]);
    catalog.apply([Edit::Confirm(node("n9"))]);
    assert_eq!(hosts(&placed(&catalog, &alone), "web").len(), 2);
}

#[test]
fn a_node_that_comes_moves_nothing() {
    let catalog = catalog(vec![some("a", 1), some("b", 2), some("c", 1)]);
    let before = placed(&catalog, &Facts { sites: sites(&[("n1", "a"), ("n2", "a")]), ..Facts::default() });
    let after = placed(&catalog, &Facts { running: before.units.clone(), ..facts() });
    assert_eq!(before.units, after.units);
}

#[test]
fn u2_one_failure_does_not_send_a_service_to_where_it_keeps_failing() {
    let catalog = catalog(vec![service("web", &[])]);
    let two = || Facts { sites: sites(&[("n1", "a"), ("n2", "b")]), ..Facts::default() };
    let at = |one, other| BTreeMap::from([((name("web"), node("n1")), one), ((name("web"), node("n2")), other)]);
    let placed = |failed| hosts(&placed(&catalog, &Facts { failed, ..two() }), "web");
    assert_eq!(placed(at((true, 1), (false, 2))), ["n2"]);
    assert_eq!(placed(at((true, 1), (true, 2))), ["n1"], "the reason may be gone there");
}

/// Returns the nodes of a chain of three services whose first one runs on n1.
fn group_hosts(change: impl FnOnce(&mut [Service; 3], &mut Facts)) -> Vec<String> {
    let names = ["fs", "db", "vip"];
    let mut group = names.map(|name| service(name, &[]));
    (group[1].placement.with, group[2].placement.with) = (Some(name("fs")), Some(name("db")));
    let mut facts = Facts { running: [at("fs", "n1")].into(), ..facts() };
    change(&mut group, &mut facts);
    let goal = placed(&catalog(group.into()), &facts);
    names.iter().flat_map(|name| hosts(&goal, name)).collect()
}

#[test]
fn u6_group_moves_for_each_need_of_its_last_member() {
    assert_eq!(group_hosts(|_, _| ()), ["n1"; 3]);
    let changes: [fn(&mut [Service; 3], &mut Facts); 4] = [
        |[.., last], facts| last.placement.selector.clone_from(&facts.sites[2].labels),
        |[.., last], _| (last.placement.preferred, last.placement.only_preferred) = (vec![node("n3")], true),
        |_, facts| facts.failed = ["n1", "n2"].map(|at| ((name("vip"), node(at)), (false, 1))).into(),
        |[.., last], facts| {
            let front = Network::new("front").unwrap();
            facts.sites[0].networks.insert(front.clone(), Reach::Down);
            facts.sites[2].networks.insert(front.clone(), Reach::Linked);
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
        last.placement.selector.clone_from(&facts.sites[2].labels);
    });
    assert_eq!(hosts, ["n1"]);
}

#[test]
fn u6_group_leaves_a_node_where_apart_keeps_a_member_down() {
    let mut web = follower("web", "vip");
    web.placement.apart = vec![name("db")];
    let catalog = catalog(vec![service("db", &[]), service("vip", &[]), web]);
    let running = ["db", "vip"].map(|text| at(text, "n1")).into();
    assert_eq!(placed(&catalog, &Facts { running, ..facts() }).units.len(), 3);
}

#[test]
fn u1_service_avoids_a_rival_that_fails_to_stop() {
    let mut web = service("web", &[]);
    web.placement.apart = vec![name("zone")];
    let facts = Facts { running: [at("web", "n1")].into(), failed_stops: [at("zone", "n1")].into(), ..facts() };
    assert_ne!(hosts(&placed(&catalog(vec![web, service("zone", &[])]), &facts), "web"), ["n1"]);
}
