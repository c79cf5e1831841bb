//! Tests that planned changes of a service with a promoted role lose no data.

mod data_nodes;
mod sequences;

use super::*;
use crate::{
    database::attributes::{Attribute, AttributeKey},
    recovery::{ForecastScenario, ObservedRole, Switchover, instance_path},
    types::service::{Promotion, RoleRules},
};

const NODES: [&str; 3] = ["n1", "n2", "n3"];
/// Stands for a score command that fails.
const FAILS: i64 = i64::MIN;

fn database(instances: u32) -> Service {
    let promotion = Promotion::Role(RoleRules { min_ready: 1, has_score_command: true });
    let mut role = Service { name: name("db").role(), promotion, ..service("db", &["db"]) };
    role.placement.with = Some(name("db"));
    let mut database = Service { promotion: Promotion::Replicas(role.into()), ..service("db", &[]) };
    database.placement.count = Count::Exactly(instances);
    database.placement.preferred = vec![node("n3"), node("n2")];
    database
}

fn address() -> Service {
    let mut vip = Service { requires: vec![name("db").role()], ..service("vip", &[]) };
    vip.placement.with = Some(name("db").role());
    vip
}

impl Cluster {
    /// Returns a cluster in which n1 is promoted, runs `vip`, and is ahead of the others.
    fn with_role() -> Self {
        let mut cluster = Self::new(&NODES, vec![database(3), address()]);
        cluster.run_with_scores([9, 5, 5], 5);
        assert_eq!(cluster.host("vip").as_deref(), Some("n1"));
        cluster.take_log();
        cluster
    }

    fn data_nodes(&self) -> Vec<&str> {
        let text = self.catalog.attributes.value(&AttributeKey::data_nodes(&name("db"))).unwrap();
        text.split([' ', '=']).step_by(2).collect()
    }

    fn add_spare(&mut self) {
        self.up.insert(node("n4"));
        self.nodes.insert(node("n4"), new_recovery(&node("n4")));
        self.run_transition();
    }

    fn replica_on(&self, host: &str) -> Option<Slot> {
        let mut slots = self.running.keys().filter(|(at, _)| *at == node(host)).map(|(_, slot)| slot);
        slots.find(|slot| slot.service == name("db")).cloned()
    }

    /// Advances time, while the replicas report these scores and answer their notifications.
    fn run_with_scores(&mut self, scores: [i64; 3], seconds: u32) {
        for _ in 0..seconds * 10 {
            for (host, score) in NODES.into_iter().zip(scores).chain([("n4", 0)]) {
                if let Some(slot) = self.replica_on(host) {
                    self.report_fact(&node(host), &slot, ProcessEventKind::Score((score != FAILS).then_some(score)));
                }
            }
            for unit in core::mem::take(&mut self.notifications) {
                if self.running.contains_key(&unit) {
                    self.report_fact(&unit.0, &unit.1, ProcessEventKind::Notified);
                }
            }
            self.write_record();
            self.advance(100);
        }
    }

    /// Applies the next record that the primary wants.
    fn write_record(&mut self) {
        let Some(record) = self.nodes[&self.primary()].next_record() else { return };
        let catalog = Arc::make_mut(&mut self.catalog);
        match record {
            ChangeKind::Attribute { key, attribute } => catalog.attributes.set(key, attribute),
            ChangeKind::Unsupervised { unit, unsupervised: true, .. } => catalog.unsupervised.insert(unit),
            ChangeKind::Unsupervised { unit, .. } => catalog.unsupervised.remove(&unit),
            other => panic!("{other:?}"),
        };
        self.edit(vec![]);
    }

    /// Returns the nodes of the promotions since the last call.
    fn take_promotions(&mut self) -> Vec<String> {
        self.take_log().iter().filter_map(|line| Some(line.strip_suffix(": start db:promoted")?.into())).collect()
    }
}

fn crash(cluster: &mut Cluster) {
    cluster.end_process(&node("n1"), &cluster.replica_on("n1").unwrap(), "killed");
}

fn power_failure(cluster: &mut Cluster) {
    cluster.running.clear();
    cluster.names.clear();
    cluster.nodes.extend(cluster.up.iter().map(|host| (host.clone(), new_recovery(host))));
    cluster.run_transition();
}

fn drain(cluster: &mut Cluster) {
    cluster.edit(vec![Edit::Drain(node("n1"), Some(String::new()))]);
}

#[test]
fn p4_planned_change_waits_until_a_replica_has_caught_up() {
    let changes: [fn(&mut Cluster); 4] = [
        drain,
        |cluster| cluster.direct(Directive::Restart(name("db"))).unwrap(),
        |cluster| cluster.edit(vec![Edit::Put(database(3).into())]),
        |cluster| cluster.edit(vec![Edit::UpdateInPlace(database(1).into())]),
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let mut cluster = Cluster::with_role();
        change(&mut cluster);
        cluster.run_with_scores([9, 5, 5], 60);
        assert_eq!(cluster.take_promotions(), ["n1"], "change {number}");
        assert_eq!((cluster.host("vip").as_deref(), cluster.stage()), (Some("n1"), Stage::Recovered));
        cluster.run_with_scores([9, 5, 9], 10);
        assert_eq!(cluster.take_promotions(), ["n3"], "change {number}");
    }
}

#[test]
fn forced_switchover_ends_the_wait() {
    let mut cluster = Cluster::with_role();
    drain(&mut cluster);
    cluster.run_with_scores([9, 6, 5], 20);
    let request = Switchover { service: name("db"), from: None, to: None, is_forced: true };
    cluster.direct(Directive::SwitchOver(request)).unwrap();
    cluster.run_with_scores([9, 6, 5], 10);
    assert_eq!(cluster.take_promotions(), ["n1", "n2"]);
    assert_eq!(cluster.replica_on("n1"), None);
}

#[test]
fn p4_handover_of_a_leaving_node_outlasts_a_new_grant() {
    let mut cluster = Cluster::with_role();
    cluster.with_node(&node("n1"), |recovery, now, out| recovery.on_leave(now, out));
    cluster.run_with_scores([9, 6, 5], 1);
    cluster.grant_next_epoch();
    cluster.run_with_scores([9, 6, 5], 2);
    assert!(cluster.replica_on("n1").is_some());
    cluster.run_with_scores([9, 6, 9], 2);
    assert_eq!((cluster.take_promotions(), cluster.replica_on("n1")), (vec!["n3".into()], None));
}

#[test]
fn p1_new_role_waits_for_the_restart_of_all_instances() {
    for (scores, best) in [([9, 5, 5], "n1"), ([5, 5, 9], "n3")] {
        let mut cluster = Cluster::new(&NODES, vec![Service { promotion: Promotion::None, ..database(3) }]);
        cluster.edit(vec![Edit::Put(database(3).into())]);
        cluster.run_with_scores(scores, 30);
        assert_eq!(cluster.take_promotions(), [best]);
    }
}

#[test]
fn p6_corrected_replica_follows_again() {
    let mut cluster = Cluster::with_role();
    let slot = cluster.replica_on("n2").unwrap();
    cluster.report_fact(&node("n2"), &slot, ProcessEventKind::WrongRole(ObservedRole::Promoted));
    assert_eq!(cluster.take_log(), ["n2: demote", "n2: follow"]);
}

#[test]
fn p2_second_promotion_on_one_node_has_a_higher_token() {
    let mut cluster = Cluster::with_role();
    let path = instance_path(&Slot { service: name("db").role(), index: 0 }).unwrap();
    let (slot, first) = (cluster.replica_on("n1").unwrap(), cluster.tokens[&path]);
    cluster.report_fact(&node("n1"), &slot, ProcessEventKind::WrongRole(ObservedRole::Unpromoted));
    cluster.run_with_scores([9, 5, 5], 5);
    assert_eq!(cluster.take_promotions(), ["n1"]);
    assert!(cluster.tokens[&path] > first);
}

#[test]
fn p4_lagging_replicas_wait_a_while_for_a_holder_that_restarts() {
    for (scores, restart_seconds, expected) in [([9, 6, 5], 2, "n1"), ([9, 6, 5], 8, "n2"), ([9, 9, 5], 2, "n2")] {
        let mut cluster = Cluster::with_role();
        let slot = cluster.replica_on("n1").unwrap();
        cluster.hangs.insert((node("n1"), "db".into()));
        cluster.end_process(&node("n1"), &slot, "killed");
        cluster.run_with_scores(scores, restart_seconds);
        cluster.mark_ready(&node("n1"), &slot);
        cluster.run_with_scores(scores, 5);
        assert_eq!(cluster.take_promotions(), [expected], "{scores:?} after {restart_seconds} s");
    }
}

#[test]
fn p1_switchover_is_refused_while_a_replica_fails_to_stop() {
    let mut cluster = Cluster::with_role();
    let slot = cluster.replica_on("n3").unwrap();
    cluster.slow_stops.insert("db".into());
    cluster.report_fact(&node("n3"), &slot, ProcessEventKind::Unhealthy("demote failed".into()));
    cluster.run_with_scores([9, 9, 9], 60);
    let request = Switchover { service: name("db"), from: None, to: Some(node("n2")), is_forced: false };
    let error = cluster.direct(Directive::SwitchOver(request)).unwrap_err();
    assert!(matches!(error, DirectiveError::RoleObstacle(text) if text.contains("n3 fails to stop")));
}

#[test]
fn p4_wait_outlasts_changes_of_the_members() {
    for (seconds, is_starting) in [(2, false), (20, false), (2, true), (20, true)] {
        let mut cluster = Cluster::with_role();
        drain(&mut cluster);
        cluster.run_with_scores([9, 5, 5], seconds);
        if is_starting {
            cluster.hangs.insert((node("n3"), "db".into()));
            cluster.kill_node("n3");
            cluster.run_transition();
            cluster.up.insert(node("n3"));
            cluster.nodes.insert(node("n3"), new_recovery(&node("n3")));
        }
        cluster.run_transition();
        cluster.run_with_scores([9, 5, 5], 120);
        assert!(cluster.take_promotions().iter().all(|host| host == "n1"), "{seconds} s, {is_starting}");
        assert_eq!(cluster.host("vip").as_deref(), Some("n1"));
    }
}

#[test]
fn p4_requirement_of_the_holder_waits_too() {
    for change in [drain, |cluster: &mut Cluster| cluster.direct(Directive::Restart(name("disk"))).unwrap()] {
        let (mut disk, mut database) = (service("disk", &[]), Service { requires: vec![name("disk")], ..database(3) });
        (disk.placement.count, database.placement.with) = (Count::Exactly(3), Some(name("disk")));
        let mut cluster = Cluster::new(&NODES, vec![disk, database]);
        cluster.run_with_scores([9, 5, 5], 5);
        change(&mut cluster);
        cluster.run_with_scores([9, 5, 5], 60);
        assert_eq!(cluster.take_promotions(), ["n1", "n1"]);
        cluster.run_with_scores([9, 9, 9], 30);
        assert!(cluster.log.iter().any(|line| line.starts_with("n1: stop disk")), "{:?}", cluster.log);
    }
}

#[test]
fn u1_address_does_not_wait_for_the_restart_of_the_former_holder() {
    let mut cluster = Cluster::with_role();
    cluster.hangs.insert((node("n1"), "db".into()));
    cluster.direct(Directive::Restart(name("db"))).unwrap();
    cluster.run_with_scores([9, 9, 5], 10);
    assert_eq!(cluster.host("vip").as_deref(), Some("n2"));
}

#[test]
fn p4_handover_outlasts_a_failing_score_command() {
    for seconds in 0..8 {
        let mut cluster = Cluster::with_role();
        drain(&mut cluster);
        cluster.run_with_scores([9, 5, 5], seconds);
        cluster.run_with_scores([FAILS, 5, 5], 20);
        cluster.run_with_scores([9, 5, 5], 10);
        assert_eq!(cluster.take_promotions(), ["n1"], "after {seconds} s");
    }
}

#[test]
fn p4_best_replica_restarts_while_its_drain_waits() {
    for (seconds, fault) in [crash, power_failure].into_iter().flat_map(|fault| [(2, fault), (20, fault)]) {
        let mut cluster = Cluster::with_role();
        drain(&mut cluster);
        cluster.run_with_scores([9, 5, 5], seconds);
        cluster.take_log();
        fault(&mut cluster);
        cluster.run_with_scores([9, 5, 5], 60);
        assert_eq!(cluster.host("vip").as_deref(), Some("n1"), "{:?}", cluster.log);
        assert_eq!(cluster.take_promotions(), ["n1"]);
        cluster.run_with_scores([9, 5, 9], 10);
        assert_eq!((cluster.take_promotions(), cluster.replica_on("n1")), (vec!["n3".into()], None));
        assert_eq!(cluster.catalog.attributes.value(&AttributeKey::handover(&name("db"))), Some("n3"));
    }
}

#[test]
fn second_holder_follows_only_after_its_demotion() {
    let mut database = database(3);
    let Promotion::Replicas(role) = &mut database.promotion else { panic!("it has a role") };
    Arc::make_mut(role).placement.count = Count::Exactly(2);
    let mut cluster = Cluster::new(&NODES, vec![database]);
    cluster.run_with_scores([9, 9, 5], 5);
    cluster.take_log();
    cluster.slow_stops.insert("db:promoted".into());
    drain(&mut cluster);
    cluster.run_with_scores([9, 9, 9], 2);
    assert!(cluster.log.iter().any(|line| line.starts_with("n1: stop db:promoted")), "{:?}", cluster.log);
    assert!(!cluster.log.contains(&"n1: follow".into()), "{:?}", cluster.log);
}

#[test]
fn p4_service_stops_and_starts_while_its_drain_waits() {
    let mut cluster = Cluster::with_role();
    drain(&mut cluster);
    cluster.run_with_scores([9, 5, 5], 20);
    cluster.edit(vec![Edit::SetIntent(name("db"), Some(Intent::Stopped))]);
    cluster.run_with_scores([9, 5, 5], 5);
    assert!(cluster.running.is_empty());
    cluster.edit(vec![Edit::SetIntent(name("db"), None)]);
    cluster.run_with_scores([9, 5, 5], 30);
    cluster.edit(vec![Edit::Drain(node("n1"), None)]);
    cluster.run_with_scores([9, 5, 5], 10);
    drain(&mut cluster);
    cluster.run_with_scores([9, 5, 5], 20);
    assert!(cluster.take_promotions().iter().all(|host| host == "n1"));
    assert_eq!(cluster.host("vip").as_deref(), Some("n1"));
    cluster.run_with_scores([-1, 6, 5], 30);
    assert_eq!(cluster.take_promotions(), ["n2"], "a negative score ends the wait");
}

#[test]
fn p4_lagging_replicas_wait_for_the_holder_that_was_drained_last() {
    for is_off in [false, true] {
        let mut cluster = Cluster::with_role();
        cluster.edit(NODES.map(|host| Edit::Drain(node(host), Some(String::new()))).into());
        cluster.run_with_scores([9, 5, 5], 30);
        assert!(cluster.running.is_empty(), "{:?}", cluster.log);
        if is_off {
            cluster.kill_node("n1");
            cluster.run_transition();
        }
        for host in ["n2", "n3", "n1"] {
            assert_eq!(cluster.replica_on("n1"), None);
            cluster.edit(vec![Edit::Drain(node(host), None)]);
            cluster.run_with_scores([10, 5, 9], 10);
        }
        assert_eq!(cluster.take_promotions().concat(), if is_off { "" } else { "n1" });
    }
}

#[test]
fn p4_lagging_replicas_wait_for_the_slow_restart_of_a_holder_in_any_change() {
    let changes: [fn(&mut Cluster); 5] = [
        drain,
        |cluster| cluster.direct(Directive::Restart(name("db"))).unwrap(),
        |cluster| cluster.edit(vec![Edit::UpdateInPlace(database(2).into())]),
        |cluster| cluster.direct(Directive::Move(cluster.replica_on("n1").unwrap(), node("n4"))).unwrap(),
        |cluster| {
            let mut database = database(3);
            database.placement.preferred = ["n2", "n3", "n4"].map(node).into();
            database.placement.only_preferred = true;
            cluster.edit(vec![Edit::UpdateInPlace(database.into())]);
        },
    ];
    for (number, change) in changes.into_iter().enumerate() {
        for fault in [crash, power_failure] {
            let mut cluster = Cluster::with_role();
            cluster.add_spare();
            change(&mut cluster);
            cluster.run_with_scores([9, 5, 5], 20);
            cluster.hangs.insert((node("n1"), "db".into()));
            fault(&mut cluster);
            cluster.run_with_scores([9, 5, 5], 8);
            let slot = cluster.replica_on("n1").unwrap_or_else(|| panic!("change {number}: {:?}", cluster.log));
            cluster.mark_ready(&node("n1"), &slot);
            cluster.run_with_scores([9, 5, 5], 20);
            assert_eq!(cluster.host("vip").as_deref(), Some("n1"), "change {number}: {:?}", cluster.log);
            assert!(cluster.take_promotions().iter().all(|host| host == "n1"), "change {number}");
        }
    }
}

#[test]
fn holder_keeps_its_role_in_a_drain_while_the_others_fail_to_start() {
    let mut cluster = Cluster::with_role();
    cluster.hangs.extend(["n2", "n3"].map(|host| (node(host), "db".into())));
    for round in 0..30 {
        for host in ["n2", "n3"] {
            if let Some(slot) = cluster.replica_on(host) {
                cluster.end_process(&node(host), &slot, "killed");
            }
        }
        match round {
            10 => drain(&mut cluster),
            20 => crash(&mut cluster),
            19 | 29 => assert_eq!(cluster.host("vip").as_deref(), Some("n1"), "{:?}", cluster.log),
            _ => {}
        }
        cluster.run_with_scores([9, 5, 5], 1);
    }
}

#[test]
fn holder_runs_on_when_its_waiting_drain_loses_all_replicas() {
    for (scores, holder) in [([9, 5, 5], "n1"), ([5, 5, 9], "n3")] {
        let mut cluster = Cluster::new(&NODES, vec![database(3)]);
        cluster.run_with_scores(scores, 5);
        cluster.edit(vec![Edit::Drain(node(holder), Some(String::new()))]);
        cluster.run_with_scores(scores, 20);
        cluster.take_log();
        NODES.into_iter().filter(|host| *host != holder).for_each(|host| cluster.kill_node(host));
        cluster.run_transition();
        cluster.run_with_scores(scores, 20);
        assert_eq!(cluster.take_log(), [""; 0]);
    }
}

#[test]
fn p4_waiting_drain_outlasts_a_shutdown() {
    let mut cluster = Cluster::with_role();
    drain(&mut cluster);
    cluster.run_with_scores([9, 5, 5], 20);
    cluster.direct(Directive::ShutDown).unwrap();
    cluster.run_with_scores([9, 5, 5], 2);
    power_failure(&mut cluster);
    cluster.run_with_scores([9, 5, 5], 20);
    assert_eq!(cluster.take_promotions(), ["n1", "n1"]);
}

#[test]
fn p4_undrain_accepts_no_loss_while_the_score_command_fails() {
    let mut cluster = Cluster::with_role();
    drain(&mut cluster);
    cluster.run_with_scores([FAILS, 5, 5], 20);
    cluster.edit(vec![Edit::Drain(node("n1"), None)]);
    cluster.run_with_scores([FAILS, 5, 5], 20);
    cluster.run_with_scores([9, 5, 5], 5);
    assert_eq!(cluster.take_promotions(), ["n1"]);
}

#[test]
fn undrains_leave_a_waiting_holder_alone() {
    for (scores, holder, other) in [([9, 5, 5], "n1", "n3"), ([5, 5, 9], "n3", "n1")] {
        let mut cluster = Cluster::new(&NODES, vec![database(3)]);
        cluster.run_with_scores(scores, 5);
        for reason in [Some(String::new()), None] {
            cluster.take_log();
            for host in [other, holder] {
                cluster.edit(vec![Edit::Drain(node(host), reason.clone())]);
                cluster.run_with_scores(scores, 20);
                assert_eq!(cluster.replica_on(other).is_some(), reason.is_none(), "{:?}", cluster.log);
            }
        }
        assert!(cluster.log.iter().all(|line| !line.starts_with(holder)), "{:?}", cluster.log);
    }
}

#[test]
fn u9_role_returns_if_no_other_replica_can_be_promoted() {
    let mut cluster = Cluster::with_role();
    cluster.fails.extend(["n2", "n3"].map(|host| (node(host), "db:promoted".into())));
    drain(&mut cluster);
    cluster.run_with_scores([9, 9, 9], 30);
    let log = cluster.take_log();
    cluster.fails.clear();
    cluster.run_with_scores([9, 9, 9], 30);
    assert_eq!((cluster.host("vip").as_deref(), cluster.take_log()), (Some("n1"), vec![]), "{log:?}");
    let request = Switchover { service: name("db"), from: None, to: Some(node("n2")), is_forced: false };
    cluster.direct(Directive::SwitchOver(request)).unwrap();
    cluster.run_with_scores([9, 9, 9], 5);
    assert_eq!((cluster.take_promotions(), cluster.replica_on("n1")), (vec!["n2".into()], None));
}

#[test]
fn failover_waits_only_briefly_for_a_holder_whose_agent_has_restarted() {
    for (seconds, expected) in [(2, "n1"), (7, "n2")] {
        let mut cluster = Cluster::with_role();
        cluster.hangs.insert((node("n1"), "db".into()));
        cluster.kill_node("n1");
        cluster.run_transition();
        cluster.up.insert(node("n1"));
        cluster.nodes.insert(node("n1"), new_recovery(&node("n1")));
        cluster.run_transition();
        cluster.run_with_scores([9, 6, 5], seconds);
        cluster.mark_ready(&node("n1"), &cluster.replica_on("n1").unwrap());
        cluster.run_with_scores([9, 6, 5], 2);
        assert_eq!(cluster.take_promotions(), [expected]);
    }
}

#[test]
fn p4_last_holder_wins_a_tie_after_a_power_failure() {
    for (scores, holder) in [([9, 5, 5], "n1"), ([5, 9, 5], "n2")] {
        let mut cluster = Cluster::new(&NODES, vec![database(3)]);
        cluster.run_with_scores(scores, 5);
        power_failure(&mut cluster);
        cluster.run_with_scores([5, 5, 5], 5);
        assert_eq!(cluster.take_promotions(), [holder; 2]);
    }
}

#[test]
fn holder_that_is_back_from_its_drain_can_fail_over() {
    let mut cluster = Cluster::with_role();
    cluster.hangs.insert((node("n1"), "db:promoted".into()));
    for reason in [Some(String::new()), None] {
        cluster.edit(NODES.map(|host| Edit::Drain(node(host), reason.clone())).into());
        cluster.run_with_scores([9, 6, 5], 3);
    }
    cluster.kill_node("n1");
    cluster.run_transition();
    cluster.run_with_scores([9, 6, 5], 3);
    assert_eq!(cluster.take_promotions(), ["n1", "n2"]);
}

#[test]
fn rival_waits_for_the_end_of_a_handover() {
    let (mut cluster, mut rival) = (Cluster::with_role(), service("a", &[]));
    (rival.placement.apart, rival.placement.preferred) = (vec![name("db")], vec![node("n1")]);
    rival.placement.only_preferred = true;
    cluster.edit(vec![Edit::Put(rival.into())]);
    cluster.run_with_scores([9, 5, 5], 30);
    assert_eq!((cluster.host("a"), cluster.host("vip").as_deref()), (None, Some("n1")));
    cluster.run_with_scores([9, 9, 5], 10);
    assert_eq!((cluster.host("a").as_deref(), cluster.replica_on("n1")), (Some("n1"), None));
}

#[test]
fn switchover_needs_force_while_the_holder_has_no_score() {
    let mut cluster = Cluster::with_role();
    cluster.run_with_scores([FAILS, 9, 9], 1);
    for is_forced in [false, true] {
        let request = Switchover { service: name("db"), from: None, to: None, is_forced };
        assert_eq!(cluster.direct(Directive::SwitchOver(request)).is_ok(), is_forced);
    }
}

#[test]
fn switchover_keeps_its_target_through_a_restart_of_the_last_holder() {
    for (target, score, winner) in [("n2", 9, "n2"), ("n3", 9, "n3"), ("n2", 5, "n1")] {
        let mut cluster = Cluster::with_role();
        let request = Switchover { service: name("db"), from: None, to: Some(node(target)), is_forced: false };
        cluster.direct(Directive::SwitchOver(request)).unwrap();
        cluster.hangs.insert((node("n1"), "db".into()));
        crash(&mut cluster);
        cluster.run_with_scores([9, score, score], 3);
        cluster.mark_ready(&node("n1"), &cluster.replica_on("n1").unwrap());
        cluster.run_with_scores([9, score, score], 30);
        assert_eq!(cluster.take_promotions(), [winner]);
    }
}

#[test]
fn u6_role_follows_its_address_at_once_unless_the_last_attempt_has_failed() {
    let mut cluster = Cluster::with_role();
    for (host, scores, winner) in [("n2", [9; 3], "n2"), ("n3", [9; 3], "n3"), ("n1", [5, 5, 9], "n3")] {
        let mut vip = address();
        (vip.placement.preferred, vip.placement.only_preferred) = (vec![node(host)], true);
        cluster.edit(vec![Edit::UpdateInPlace(vip.into())]);
        cluster.run_with_scores(scores, 20);
        assert_eq!(cluster.take_promotions(), [winner]);
    }
}

#[test]
fn replicas_that_overtake_each_other_get_no_more_time_to_catch_up() {
    let mut cluster = Cluster::with_role();
    drain(&mut cluster);
    for second in 0..7 {
        cluster.run_with_scores([99, 10 + 2 * second + second % 2 * 2, 11 + 2 * second], 1);
    }
    assert_eq!(cluster.take_promotions(), ["n1"]);
}

#[test]
fn u9_forecast_knows_min_ready_and_the_switchover_for_a_follower() {
    let (mut database, mut vip) = (database(3), address());
    let Promotion::Replicas(role) = &mut database.promotion else { unreachable!() };
    Arc::make_mut(role).promotion = Promotion::Role(RoleRules { min_ready: 2, has_score_command: true });
    let mut cluster = Cluster::new(&NODES, vec![database, address()]);
    cluster.run_with_scores([9, 5, 6], 5);
    let successor = |scenario: ForecastScenario| {
        let changes = cluster.nodes[&cluster.primary()].forecast(&scenario).unwrap();
        changes.into_iter().find(|change| change.slot.service.is_role()).unwrap().to
    };
    let failure = || ForecastScenario { gone: [node("n1")].into(), ..<_>::default() };
    assert_eq!(successor(failure()), Some(node("n3")));
    assert_eq!(successor(ForecastScenario { drained: [node("n2")].into(), ..failure() }), None);
    (vip.placement.preferred, vip.placement.only_preferred) = (vec![node("n2")], true);
    let mut catalog = (*cluster.catalog).clone();
    catalog.services.insert(name("vip"), vip.into());
    assert_eq!(successor(ForecastScenario { catalog: Some(catalog), ..<_>::default() }), Some(node("n2")));
}

#[test]
fn drain_waits_for_successors_that_restart() {
    let mut cluster = Cluster::with_role();
    drain(&mut cluster);
    for host in ["n2", "n3"] {
        cluster.hangs.insert((node(host), "db".into()));
        cluster.end_process(&node(host), &cluster.replica_on(host).unwrap(), "killed");
    }
    cluster.run_with_scores([9, 9, 5], 4);
    assert_eq!(cluster.take_promotions(), ["n1"]);
    for host in ["n2", "n3"] {
        cluster.mark_ready(&node(host), &cluster.replica_on(host).unwrap());
    }
    cluster.run_with_scores([9, 9, 5], 20);
    assert_eq!((cluster.take_promotions(), cluster.replica_on("n1")), (vec!["n2".into()], None));
}

#[test]
fn p4_failover_waits_for_a_better_replica_in_maintenance() {
    for (score, winners) in [(5, [&[][..], &["n3"]]), (9, [&["n2"], &[]])] {
        let mut cluster = Cluster::with_role();
        cluster.edit(vec![Edit::Maintain(Scope::Node(node("n3")), Some(String::new()))]);
        cluster.run_with_scores([9, score, 5], 2);
        crash(&mut cluster);
        cluster.run_with_scores([0, score, 5], 20);
        assert_eq!(cluster.take_promotions(), winners[0]);
        cluster.edit(vec![Edit::Maintain(Scope::Node(node("n3")), None)]);
        cluster.run_with_scores([0, score, 9], 20);
        assert_eq!(cluster.take_promotions(), winners[1]);
    }
}

#[test]
fn p4_promotion_outlasts_a_change_before_its_report() {
    let maintain = |scope| Edit::Maintain(scope, Some(String::new()));
    let drain = Edit::Drain(node("n2"), Some(String::new()));
    for edit in [maintain(Scope::Cluster), maintain(Scope::Node(node("n2"))), drain] {
        let mut cluster = Cluster::with_role();
        cluster.run_with_scores([9; 3], 1);
        let request = Switchover { service: name("db"), from: None, to: Some(node("n2")), is_forced: false };
        cluster.direct(Directive::SwitchOver(request)).unwrap();
        for host in ["n2", "n1", "n3"] {
            cluster.report_fact(&node(host), &cluster.replica_on(host).unwrap(), ProcessEventKind::Notified);
            cluster.muted.insert(node("n2"));
        }
        assert_eq!(cluster.take_promotions(), ["n2"]);
        cluster.edit(vec![edit]);
        cluster.muted.clear();
        cluster.run_with_scores([9, 12, 9], 20);
        assert!(cluster.take_promotions().iter().all(|host| host == "n2"));
        assert!(cluster.running.keys().any(|(at, slot)| slot.service.is_role() && *at == node("n2")));
    }
}
