//! Tests promotions, switchovers and their forecasts.

use super::*;

#[test]
fn p6_corrected_replica_follows_again() {
    let mut cluster = Cluster::with_role();
    let slot = cluster.replica_on("n2").unwrap();
    cluster.report_fact(&node("n2"), &slot, ProcessEventKind::WrongRole(ObservedRole::Promoted));
    assert_eq!(cluster.take_log(), ["n2: demote", "n2: follow"]);
}

#[test]
fn p1_failover_waits_only_for_a_stopping_replica_that_may_be_promoted() {
    for is_corrected in [false, true] {
        let mut cluster = Cluster::with_role();
        let (primary, rival) = (cluster.replica_on("n1").unwrap(), cluster.replica_on("n3").unwrap());
        cluster.run_with_scores([9, 9, 9], 5);
        cluster.slow_stops.insert("db".into());
        cluster.report_fact(&node("n3"), &rival, ProcessEventKind::WrongRole(ObservedRole::Promoted));
        if is_corrected {
            cluster.report_fact(&node("n3"), &rival, ProcessEventKind::RoleCorrected);
        }
        cluster.report_fact(&node("n3"), &rival, ProcessEventKind::Unhealthy("it is broken".into()));
        cluster.report_fact(&node("n1"), &primary, ProcessEventKind::WrongRole(ObservedRole::Unpromoted));
        cluster.run_with_scores([9, 9, 9], 60);
        assert_eq!(cluster.take_promotions().len(), usize::from(is_corrected));
    }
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

fn with_two_holders() -> Cluster {
    let mut database = database(3);
    let Promotion::Replicas(role) = &mut database.promotion else { panic!("it has a role") };
    Arc::make_mut(role).placement.count = Count::Exactly(2);
    let mut cluster = Cluster::new(&NODES, vec![database]);
    cluster.run_with_scores([9, 9, 5], 5);
    cluster.take_log();
    cluster
}

#[test]
fn second_holder_follows_only_after_its_demotion() {
    let mut cluster = with_two_holders();
    cluster.slow_stops.insert("db:promoted".into());
    drain(&mut cluster);
    cluster.run_with_scores([9, 9, 9], 2);
    assert!(cluster.log.iter().any(|line| line.starts_with("n1: stop db:promoted")), "{:?}", cluster.log);
    assert!(!cluster.log.contains(&"n1: follow".into()), "{:?}", cluster.log);
}

#[test]
fn p4_successor_of_one_of_two_holders_has_time_to_catch_up() {
    for (seconds, number) in [(1, 0), (1, 1), (4, 0), (4, 1), (30, 0)] {
        let mut cluster = with_two_holders();
        cluster.direct(Directive::Restart(name("db"))).unwrap();
        cluster.run_with_scores([9, 9, 9], seconds);
        let holders: Vec<_> = cluster.running.keys().filter(|(_, slot)| slot.service.is_role()).cloned().collect();
        let scores = NODES.map(|host| if holders.iter().any(|(at, _)| *at == node(host)) { 20 } else { 9 });
        let (host, role) = &holders[number];
        cluster.take_log();
        cluster.slow_stops.insert("db:promoted".into());
        cluster.edit(vec![Edit::Drain(host.clone(), Some(String::new()))]);
        cluster.run_with_scores(scores, 1);
        cluster.end_process(host, role, "demoted");
        cluster.run_with_scores(scores, 3);
        assert!(cluster.replica_on(host.as_str()).is_some(), "{seconds} s: {:?}", cluster.log);
        assert!(cluster.log.iter().all(|line| !line.contains("start db:promoted")), "{seconds} s: {:?}", cluster.log);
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
fn u9_forecast_knows_min_ready_and_the_switchover_for_a_follower() {
    let (mut database, mut vip) = (database(3), address());
    let Promotion::Replicas(role) = &mut database.promotion else { unreachable!() };
    Arc::make_mut(role).promotion = Promotion::Role(RoleRules::new(2, true));
    let mut cluster = Cluster::new(&NODES, vec![database, address()]);
    cluster.start_in_sync([9, 5, 6]);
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

/// Returns a site whose database needs a ticket that the site lacks.
fn standby_site() -> Cluster {
    let mut database = Service { ticket: Some(name("shop")), ..database(3) };
    let Promotion::Replicas(role) = &mut database.promotion else { panic!("it has a role") };
    Arc::make_mut(role).ticket = Some(name("shop"));
    let mut cluster = Cluster::new(&NODES, vec![database]);
    cluster.set_tickets(&[], &[]);
    cluster.advance(1000);
    cluster
}

#[test]
fn switchover_in_a_standby_site_names_the_ticket() {
    let request = Switchover { service: name("db"), from: None, to: None, is_forced: true };
    let refusal = DirectiveError::RoleObstacle("this cluster does not have the ticket shop".into());
    assert_eq!(standby_site().direct(Directive::SwitchOver(request)).err(), Some(refusal));
}

#[test]
fn h10_standby_site_can_take_the_ticket_of_a_role() {
    let cluster = standby_site();
    let survey = cluster.nodes[&cluster.primary()].survey(cluster.now, |_| false).unwrap();
    assert_eq!(survey.tickets[&name("shop")].obstacle, None);
}

#[test]
fn h10_standby_site_cannot_take_the_ticket_while_its_first_promotion_would_lack_a_score() {
    let mut cluster = standby_site();
    drain(&mut cluster);
    let survey = cluster.nodes[&cluster.primary()].survey(cluster.now, |_| false).unwrap();
    let obstacle = survey.tickets[&name("shop")].obstacle.clone().unwrap_or_default();
    assert!(obstacle.contains("first promotion needs the score"), "{obstacle}");
}

#[test]
fn h10_standby_site_cannot_take_the_ticket_without_an_in_sync_node() {
    for (in_sync, can_take) in [("n1", false), ("n1 n2", true)] {
        let mut cluster = standby_site();
        let record = Some(Attribute { value: in_sync.into(), machine: 0 });
        Arc::make_mut(&mut cluster.catalog).attributes.set(AttributeKey::in_sync(&name("db")), record);
        cluster.kill_node("n1");
        cluster.run_transition();
        cluster.set_tickets(&[], &[]);
        cluster.advance(1000);
        let survey = cluster.nodes[&cluster.primary()].survey(cluster.now, |_| false).unwrap();
        assert_eq!(survey.tickets[&name("shop")].obstacle.is_none(), can_take, "{in_sync}");
    }
}

#[test]
fn failover_does_not_wait_for_the_stop_of_a_failed_replica() {
    let mut cluster = Cluster::with_role();
    cluster.run_with_scores([9; 3], 1);
    let slot = cluster.replica_on("n2").unwrap();
    cluster.slow_stops.insert("db".into());
    cluster.report_fact(&node("n2"), &slot, ProcessEventKind::Unhealthy("it hangs".into()));
    cluster.kill_node("n1");
    cluster.run_transition();
    cluster.run_with_scores([9; 3], 3);
    assert!(cluster.replica_on("n2").is_some());
    assert_eq!(cluster.take_promotions(), ["n3"]);
}

#[test]
fn p4_neither_a_switchover_nor_a_rolling_restart_aborts_a_promotion() {
    let mut cluster = with_slow_promotion();
    let request = Switchover { service: name("db"), from: None, to: Some(node("n3")), is_forced: false };
    assert!(cluster.direct(Directive::SwitchOver(request)).is_err());
    cluster.direct(Directive::Restart(name("db"))).unwrap();
    cluster.run_with_scores([9, 9, 5], 1);
    assert!(cluster.log.iter().all(|line| !line.contains("stop db")), "{:?}", cluster.log);
}

/// Returns a cluster that has lost n1, and in which the promotion of n2 does not end.
fn with_slow_promotion() -> Cluster {
    let mut cluster = Cluster::with_role();
    cluster.hangs.insert((node("n2"), "db:promoted".into()));
    cluster.kill_node("n1");
    cluster.run_transition();
    cluster.run_with_scores([9, 9, 5], 1);
    assert_eq!(cluster.take_promotions(), ["n2"]);
    cluster
}

#[test]
fn p4_drain_and_stop_wait_for_a_promotion() {
    for edit in [Edit::Drain(node("n2"), Some(String::new())), Edit::SetIntent(name("db"), Some(Intent::Stopped))] {
        let mut cluster = with_slow_promotion();
        cluster.edit(vec![edit]);
        cluster.run_with_scores([9, 9, 5], 1);
        assert!(cluster.log.iter().all(|line| !line.contains("stop db")), "{:?}", cluster.log);
        cluster.mark_ready(&node("n2"), &Slot { service: name("db").role(), index: 0 });
        cluster.run_with_scores([9, 9, 9], 2);
        assert_eq!(cluster.replica_on("n2"), None);
    }
}

#[test]
fn forced_switchover_aborts_a_promotion() {
    let mut cluster = with_slow_promotion();
    let request = Switchover { service: name("db"), from: None, to: Some(node("n3")), is_forced: true };
    cluster.direct(Directive::SwitchOver(request)).unwrap();
    cluster.run_with_scores([9, 9, 5], 1);
    assert_eq!(cluster.take_promotions(), ["n3"]);
}

#[test]
fn restart_or_new_definition_repairs_a_promotion_that_fails_everywhere() {
    for (is_restart, scores) in [(true, [9, 9, 9]), (false, [9, 9, 9]), (true, [9, 5, 5]), (false, [9, 5, 5])] {
        let mut cluster = Cluster::with_role();
        cluster.fails.extend(NODES.map(|host| (node(host), "db:promoted".into())));
        crash(&mut cluster);
        cluster.run_with_scores(scores, 100);
        cluster.fails.clear();
        cluster.take_log();
        if is_restart {
            cluster.direct(Directive::Restart(name("db"))).unwrap();
        } else {
            cluster.edit(vec![Edit::Put(database(3).into())]);
        }
        cluster.run_with_scores(scores, 2);
        assert_eq!(cluster.host("vip").as_deref(), Some("n1"), "{scores:?}: {:?}", cluster.log);
    }
}

#[test]
fn switchover_outlasts_the_kill_after_a_late_demotion() {
    for (last_score, is_unhealthy) in [(9, false), (9, true), (FAILS, false), (FAILS, true)] {
        let mut cluster = Cluster::with_role();
        cluster.slow_stops.insert("db:promoted".into());
        let request = Switchover { service: name("db"), from: None, to: Some(node("n2")), is_forced: false };
        cluster.direct(Directive::SwitchOver(request)).unwrap();
        cluster.run_with_scores([last_score, 9, 9], 1);
        if is_unhealthy {
            let replica = cluster.replica_on("n1").unwrap();
            cluster.report_fact(&node("n1"), &replica, ProcessEventKind::Unhealthy("killed".into()));
        } else {
            crash(&mut cluster);
        }
        cluster.end_process(&node("n1"), &Slot { service: name("db").role(), index: 0 }, "killed");
        cluster.run_with_scores([9, 9, 9], 3);
        assert_eq!(cluster.take_promotions(), ["n2"], "{last_score} {is_unhealthy}");
    }
}

#[test]
fn replica_is_stalled_while_only_the_score_of_its_primary_rises() {
    let mut cluster = Cluster::with_role();
    for (scores, seconds, stalled) in
        [([9, 5, 5], 30, ""), ([10, 10, 5], 15, ""), ([10, 10, 5], 10, "n3"), ([10, 10, 6], 1, "")]
    {
        cluster.run_with_scores(scores, seconds);
        let all = cluster.nodes[&cluster.primary()].primary.as_ref().unwrap().replica_statuses();
        assert_eq!(String::from_iter(all.iter().filter(|of| of.is_stalled).map(|of| of.node.as_str())), stalled);
    }
}

#[test]
fn p5_failing_task_moves_the_role_only_if_a_service_requires_it() {
    for is_required in [false, true] {
        let mut cluster = Cluster::with_role();
        cluster.fails.insert((node("n1"), "job".into()));
        let job = Service { name: name("job"), task: true, ..address() };
        let services = [job].into_iter().chain(is_required.then(|| service("app", &["job"])));
        cluster.edit(services.map(|service| Edit::Put(service.into())).collect());
        cluster.run_with_scores([9; 3], 40);
        assert_eq!(cluster.take_promotions().len(), usize::from(is_required));
    }
}

#[test]
fn u8_role_with_a_new_definition_waits_for_the_turn_of_its_replica() {
    let mut cluster = Cluster::with_role();
    cluster.run_with_scores([9; 3], 5);
    cluster.hangs.extend(["n2", "n3"].map(|host| (node(host), "db".into())));
    let loss_timeout = Duration::from_secs(1);
    let role = Service { loss_timeout, ..Service::clone(database(3).role().unwrap()) };
    let database = Service { loss_timeout, promotion: Promotion::Replicas(role.into()), ..database(3) };
    cluster.edit(vec![Edit::Put(database.into())]);
    cluster.run_with_scores([9; 3], 10);
    let log = cluster.take_log();
    assert!(log.iter().all(|line| !line.starts_with("n1: stop")), "{log:?}");

    cluster.hangs.clear();
    for host in ["n2", "n3"] {
        cluster.mark_ready(&node(host), &cluster.replica_on(host).unwrap());
    }
    cluster.run_with_scores([9; 3], 120);
    assert_eq!((cluster.take_promotions().len(), cluster.stage()), (1, Stage::Recovered));
}

#[test]
fn u9_definition_that_suits_no_node_stops_no_follower_of_the_replicas() {
    let mut reader = service("reader", &[]);
    (reader.placement.with, reader.placement.apart) = (Some(name("db")), vec![name("db").role()]);
    reader.after = vec![name("db").role()];
    let mut cluster = Cluster::new(&NODES, vec![database(3), address(), reader]);
    cluster.start_in_sync([9, 5, 5]);
    assert!(cluster.host("reader").is_some());
    cluster.take_log();
    let mut database = database(3);
    (database.placement.preferred, database.placement.only_preferred) = (vec![node("n9")], true);
    cluster.edit(vec![Edit::Put(database.into())]);
    cluster.run_with_scores([9; 3], 10);
    assert!(cluster.log.iter().all(|line| !line.contains("stop")), "{:?}", cluster.log);
}

#[test]
fn u9_plan_of_a_switchover_has_the_role_that_must_make_room() {
    let promotion = Promotion::Role(RoleRules::new(1, true));
    let mut role = Service { name: name("other").role(), promotion, ..service("other", &["other"]) };
    (role.placement.with, role.placement.preferred) = (Some(name("other")), vec![node("n2")]);
    let mut other = Service { promotion: Promotion::Replicas(role.into()), ..service("other", &[]) };
    other.placement.count = Count::Exactly(3);
    let (requires, after) = (vec![name("other").role()], vec![name("db").role()]);
    let mut follower = Service { requires, after, ..service("follower", &[]) };
    (follower.placement.with, follower.placement.apart) = (Some(name("other").role()), vec![name("db").role()]);
    let mut cluster = Cluster::with_role();
    cluster.edit(vec![Edit::Put(other.into()), Edit::Put(follower.into())]);
    for _ in 0..50 {
        for (host, slot) in
            Vec::from_iter(cluster.running.keys().filter(|(_, slot)| slot.service == name("other")).cloned())
        {
            cluster.report_fact(&host, &slot, ProcessEventKind::Score(Some(1)));
        }
        cluster.run_with_scores([9; 3], 1);
    }
    let to = cluster.host("follower").map(|host| node(&host));
    assert!(to.is_some());
    let request = Switchover { service: name("db"), from: None, to, is_forced: false };
    let plan = cluster.nodes[&cluster.primary()].plan_switchover(&request).unwrap();
    assert!(plan.changes.iter().any(|change| change.slot.service == name("other").role()), "{plan:?}");
    assert!(plan.changes.iter().all(|change| change.to.is_some()), "{plan:?}");
}

#[test]
fn replica_that_its_promotion_has_killed_loses_a_tie() {
    for (score_of_n3, second) in [(9, "n3"), (8, "n2")] {
        let mut database = database_with_min_ready(2);
        let Promotion::Replicas(role) = &mut database.promotion else { panic!("it has a role") };
        Arc::make_mut(role).placement.preferred = vec![node("n1"), node("n2")];
        let mut cluster = Cluster::new(&NODES, vec![database]);
        cluster.start_in_sync([9, 9, score_of_n3]);
        cluster.hangs.insert((node("n2"), "db:promoted".into()));
        cluster.kill_node("n1");
        cluster.run_transition();
        let is_tried = (0..30).any(|_| {
            cluster.run_with_scores([9, 9, score_of_n3], 1);
            cluster.take_promotions().contains(&"n2".into())
        });
        assert!(is_tried);
        cluster.end_process(&node("n2"), &cluster.replica_on("n2").unwrap(), "killed");
        cluster.run_with_scores([9, 9, score_of_n3], 10);
        assert_eq!(cluster.take_promotions().first().map(String::as_str), Some(second));
    }
}
