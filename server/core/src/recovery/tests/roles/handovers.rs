//! Tests how a change of roles waits for the data of the last holder.

use super::*;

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
fn drain_gives_one_reason_while_the_successor_catches_up() {
    let mut cluster = Cluster::with_role();
    drain(&mut cluster);
    cluster.run_with_scores([9, 5, 5], 1);
    for _ in 0..2 {
        let waits = cluster.nodes[&cluster.primary()].status(cluster.now).unwrap().waits;
        assert_eq!(
            Vec::from_iter(waits.iter().map(|wait| &wait.reason)),
            ["waits: it catches up with another replica"]
        );
        cluster.run_with_scores([9, 5, 5], 1);
    }
}

#[test]
fn target_of_a_switchover_may_catch_up_while_a_rolling_change_has_halted() {
    let mut cluster = Cluster::with_role();
    cluster.hangs.extend(["n2", "n3"].map(|host| (node(host), "db".into())));
    cluster.edit(vec![Edit::Put(database(3).into())]);
    cluster.run_with_scores([9, 5, 5], 1);
    let primary = cluster.primary();
    let instances = cluster.nodes[&primary].status(cluster.now).unwrap().units;
    let first =
        instances.iter().find(|unit| unit.report.as_ref().is_some_and(|of| of.state == UnitState::Starting)).unwrap();
    let target = if first.node == node("n2") { "n3" } else { "n2" };
    cluster.end_process(&first.node, &first.slot, "it is broken");
    cluster.run_with_scores([9, 5, 5], 1);
    let request = Switchover { service: name("db"), from: None, to: Some(node(target)), is_forced: false };
    cluster.direct(Directive::SwitchOver(request)).unwrap();
    cluster.run_with_scores([9, 5, 5], 1);
    cluster.run_with_scores([9; 3], 2);
    assert_eq!(cluster.take_promotions(), [target]);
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
    assert_eq!((cluster.take_promotions(), cluster.host("vip")), (vec![], None), "no other replica is in sync");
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
    assert_eq!(cluster.take_promotions(), ["n1"]);
    cluster.edit(vec![Edit::Drain(node("n1"), None)]);
    cluster.run_with_scores([9, 5, 5], 20);
    assert_eq!(cluster.take_promotions(), ["n1"]);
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
    assert!(!log.contains(&alloc::format!("n1: stop {}", cluster.replica_on("n1").unwrap())), "{log:?}");
    cluster.fails.clear();
    cluster.run_with_scores([9, 9, 9], 30);
    assert_eq!((cluster.host("vip").as_deref(), cluster.take_log()), (Some("n1"), vec![]), "{log:?}");
    let request = Switchover { service: name("db"), from: None, to: Some(node("n2")), is_forced: false };
    cluster.direct(Directive::SwitchOver(request)).unwrap();
    cluster.run_with_scores([9, 9, 9], 5);
    assert_eq!((cluster.take_promotions(), cluster.replica_on("n1")), (vec!["n2".into()], None));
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
fn replicas_that_overtake_each_other_get_no_more_time_to_catch_up() {
    let mut cluster = Cluster::with_role();
    drain(&mut cluster);
    for second in 0..7 {
        cluster.run_with_scores([99, 10 + 2 * second + second % 2 * 2, 11 + 2 * second], 1);
    }
    assert_eq!(cluster.take_promotions(), ["n1"]);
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
fn u9_definition_that_suits_no_node_demotes_nobody() {
    for edit in [Edit::Put, Edit::UpdateInPlace] {
        let (mut cluster, mut database) = (Cluster::with_role(), database(3));
        (database.placement.preferred, database.placement.only_preferred) = (vec![node("n9")], true);
        cluster.edit(vec![edit(database.into())]);
        cluster.run_with_scores([9, 9, 9], 20);
        assert!(cluster.log.iter().all(|line| !line.contains("stop")), "{:?}", cluster.log);
    }
}

#[test]
fn new_definition_reaches_a_restarted_holder_whose_score_fails() {
    let mut cluster = Cluster::with_role();
    cluster.edit(vec![Edit::Put(database(3).into())]);
    cluster.run_with_scores([9, FAILS, FAILS], 20);
    crash(&mut cluster);
    cluster.run_with_scores([FAILS; 3], 20);
    cluster.take_log();
    cluster.edit(vec![Edit::Put(database(3).into())]);
    cluster.run_with_scores([FAILS; 3], 20);
    assert_eq!(cluster.log.iter().filter(|line| line.contains("start db")).count(), 3, "{:?}", cluster.log);
}

#[test]
fn new_definition_reaches_the_replicas_while_a_handover_waits() {
    let mut cluster = Cluster::with_role();
    drain(&mut cluster);
    cluster.run_with_scores([9, 5, 5], 20);
    cluster.take_log();
    cluster.edit(vec![Edit::Put(database(3).into())]);
    cluster.run_with_scores([9, 5, 5], 20);
    let stops: Vec<_> = cluster.log.iter().filter_map(|line| Some(line.split_once(": stop")?.0)).collect();
    assert_eq!(stops, ["n2", "n3"]);
    cluster.run_with_scores([9, 9, 5], 10);
    assert_eq!((cluster.host("vip").as_deref(), cluster.replica_on("n1")), (Some("n2"), None));
}

#[test]
fn u8_rolling_change_waits_until_a_restarted_replica_has_caught_up_or_its_time_is_over() {
    for (score, seconds) in [(9, 30), (5, 300)] {
        let database = Service { start_timeout: Duration::from_secs(100), ..database(3) };
        let mut cluster = Cluster::new(&NODES, vec![database.clone(), address()]);
        cluster.run_with_scores([9, 5, 5], 5);
        cluster.run_with_scores([9; 3], 5);
        cluster.take_log();
        cluster.edit(vec![Edit::Put(database.into())]);
        cluster.run_with_scores([9, 5, 5], 30);
        assert_eq!(cluster.take_log().iter().filter(|line| line.contains(": start db")).count(), 1);
        cluster.end_process(&node("n1"), &slot("vip"), "killed");
        cluster.run_with_scores([9, 5, 5], 5);
        assert_eq!(cluster.host("vip").as_deref(), Some("n1"), "the wait holds up no other service");
        cluster.run_with_scores([9, score, score], seconds);
        let log = cluster.log.clone();
        assert_eq!(Vec::from_iter(cluster.take_promotions().iter().map(|host| host == "n1")), [score < 9], "{log:?}");
    }
}

#[test]
fn p4_restart_of_the_role_waits_for_the_score_of_its_replica() {
    let role = Slot { service: name("db").role(), index: 0 };
    for restart in [Directive::Restart(name("db").role()), Directive::RestartInstance(role, None)] {
        let mut cluster = Cluster::with_role();
        cluster.run_with_scores([9; 3], 5);
        cluster.run_with_scores([FAILS, 9, 9], 5);
        cluster.direct(restart).unwrap();
        cluster.run_with_scores([FAILS, 9, 9], 20);
        assert_eq!(cluster.take_promotions(), [""; 0]);
        cluster.run_with_scores([20, 9, 9], 20);
        assert_eq!(cluster.take_promotions(), ["n1"]);
    }
}

#[test]
fn u9_drain_keeps_a_primary_until_it_has_a_score() {
    let mut cluster = Cluster::with_role();
    cluster.run_with_scores([9; 3], 5);
    cluster.run_with_scores([FAILS, 9, 9], 5);
    drain(&mut cluster);
    cluster.run_with_scores([FAILS, 9, 9], 20);
    assert!(cluster.log.iter().all(|line| !line.contains("stop")), "{:?}", cluster.log);
    cluster.run_with_scores([9; 3], 20);
    assert_eq!(cluster.take_promotions().len(), 1);
    assert_eq!(cluster.replica_on("n1"), None);
}
