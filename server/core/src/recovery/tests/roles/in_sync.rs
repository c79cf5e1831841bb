//! Tests that a replica which has missed writes is not promoted in the absence of all that have them.

use super::*;

impl Cluster {
    fn lose(&mut self, host: &str) {
        self.kill_node(host);
        self.run_transition();
    }

    fn boot(&mut self, host: &str) {
        self.up.insert(node(host));
        self.nodes.insert(node(host), new_recovery(&node(host)));
        self.run_transition();
    }

    fn in_sync_record(&self) -> Option<&str> {
        self.catalog.attributes.value(&AttributeKey::in_sync(&name("db")))?.split(" score=").next()
    }

    /// Returns a cluster in which n1 has run alone, and the other replicas have returned without its data.
    fn with_outdated_replicas() -> Self {
        let mut cluster = Self::with_role();
        assert_eq!(cluster.in_sync_record(), Some("n1 n2 n3"));
        for change in [Self::lose, Self::boot] {
            change(&mut cluster, "n2");
            change(&mut cluster, "n3");
            cluster.run_with_scores([20, 5, 5], 2);
            assert_eq!(cluster.in_sync_record(), Some("n1"));
        }
        cluster
    }
}

#[test]
fn p4_outdated_replicas_wait_for_the_last_primary() {
    let mut cluster = Cluster::with_outdated_replicas();
    cluster.lose("n1");
    cluster.run_with_scores([20, 5, 5], 30);
    power_failure(&mut cluster);
    cluster.run_with_scores([20, 5, 5], 30);
    cluster.boot("n1");
    cluster.run_with_scores([20, 5, 5], 10);
    assert_eq!(cluster.take_promotions(), ["n1"]);
}

#[test]
fn p4_outdated_replicas_wait_for_a_primary_that_keeps_failing_until_an_operator_forces_one() {
    let mut cluster = Cluster::with_outdated_replicas();
    cluster.fails.insert((node("n1"), "db".into()));
    crash(&mut cluster);
    cluster.run_with_scores([20, 5, 5], 60);
    let request = |is_forced| {
        Directive::SwitchOver(Switchover { service: name("db"), from: None, to: Some(node("n2")), is_forced })
    };
    assert!(
        matches!(cluster.direct(request(false)), Err(DirectiveError::RoleObstacle(text)) if text.contains("on n1"))
    );
    assert!(cluster.take_promotions().is_empty());
    cluster.direct(request(true)).unwrap();
    cluster.run_with_scores([20, 5, 5], 10);
    assert_eq!(cluster.take_promotions(), ["n2"]);
    assert_eq!(cluster.in_sync_record(), Some("n2 n3"));
}

#[test]
fn status_shows_a_replica_as_in_sync_only_when_that_is_recorded() {
    let mut cluster = Cluster::with_outdated_replicas();
    let in_sync = |cluster: &Cluster| {
        let status = cluster.nodes[&cluster.primary()].status(cluster.now).unwrap();
        Vec::from_iter(status.replicas.iter().map(|replica| !replica.is_out_of_sync))
    };
    cluster.report_scores([20, 20, 5]);
    assert_eq!((cluster.in_sync_record(), in_sync(&cluster)), (Some("n1"), vec![true, false, false]));
    cluster.write_record();
    assert_eq!((cluster.in_sync_record(), in_sync(&cluster)), (Some("n1 n2"), vec![true, true, false]));
}

#[test]
fn replica_that_reaches_an_earlier_score_of_a_busy_primary_takes_over() {
    let mut cluster = Cluster::with_outdated_replicas();
    cluster.run_with_scores([30, 25, 5], 1);
    assert_eq!(cluster.in_sync_record(), Some("n1 n2"));
    cluster.lose("n1");
    cluster.run_with_scores([30, 25, 5], 10);
    assert_eq!(cluster.take_promotions(), ["n2"]);
}

#[test]
fn p4_stalled_replica_is_out_of_sync_until_it_has_caught_up() {
    let mut cluster = Cluster::with_role();
    for (scores, seconds, record) in
        [([20, 5, 5], 10, "n1 n2 n3"), ([20, 5, 5], 10, "n1"), ([20, 19, 5], 5, "n1"), ([20, 20, 5], 1, "n1 n2")]
    {
        cluster.run_with_scores(scores, seconds);
        assert_eq!(cluster.in_sync_record(), Some(record));
    }
}

#[test]
fn orderly_stop_keeps_all_replicas_in_sync() {
    let stop = |cluster: &mut Cluster| cluster.edit(vec![Edit::SetIntent(name("db"), Some(Intent::Stopped))]);
    for stop in [stop, |cluster: &mut Cluster| cluster.direct(Directive::ShutDown).unwrap()] {
        let mut cluster = Cluster::with_role();
        stop(&mut cluster);
        cluster.run_with_scores([9, 5, 5], 2);
        assert_eq!((cluster.running.len(), cluster.in_sync_record()), (0, Some("n1 n2 n3")));
    }
}

#[test]
fn p4_replica_without_a_usable_score_falls_out_of_sync() {
    let mut cluster = Cluster::with_role();
    for record in ["n1 n2 n3", "n1"] {
        cluster.run_with_scores([9, FAILS, -1], 10);
        assert_eq!(cluster.in_sync_record(), Some(record));
    }
}

#[test]
fn p4_replica_in_maintenance_is_out_of_sync() {
    let mut cluster = Cluster::with_role();
    for (reason, score, record) in [(Some(String::new()), 5, "n1 n3"), (None, 5, "n1 n3"), (None, 9, "n1 n2 n3")] {
        cluster.edit(vec![Edit::Maintain(Scope::Node(node("n2")), reason)]);
        cluster.run_with_scores([9, score, 5], 1);
        assert_eq!(cluster.in_sync_record(), Some(record));
    }
}

#[test]
fn p4_replica_that_restarts_with_less_data_neither_allows_a_promotion_nor_counts_for_min_ready() {
    for (min_ready, scores, winner) in
        [(1, [9, 0, 4], "n1"), (1, [9, 0, 9], "n3"), (2, [9, 0, 9], "n1"), (2, [0, 0, 4], "n3")]
    {
        let mut cluster = Cluster::new(&NODES, vec![database_with_min_ready(min_ready)]);
        cluster.start_in_sync([9, 5, 5]);
        assert_eq!(cluster.take_promotions(), ["n1"]);
        cluster.kill_node("n1");
        power_failure(&mut cluster);
        cluster.run_with_scores(scores, 20);
        cluster.boot("n1");
        cluster.run_with_scores(scores, 10);
        assert_eq!(cluster.take_promotions(), [winner], "{min_ready} {scores:?}");
    }
}

#[test]
fn p4_primary_that_restarts_empty_waits_for_replicas_that_are_out_of_sync() {
    let mut cluster = Cluster::with_outdated_replicas();
    cluster.kill_node("n2");
    power_failure(&mut cluster);
    cluster.run_with_scores([0, 6, 5], 20);
    cluster.boot("n2");
    cluster.run_with_scores([0, 6, 5], 10);
    assert_eq!(cluster.take_promotions(), ["n2"]);
}

#[test]
fn p4_slow_replica_falls_out_of_sync_despite_crashes_of_its_primary_and_transitions() {
    for interruption in [crash, Cluster::run_transition] {
        let mut cluster = Cluster::with_role();
        for step in 1..5 {
            cluster.run_with_scores([100 * step, 4 + step, 5], 8);
            if step < 3 {
                interruption(&mut cluster);
            }
        }
        assert_eq!(cluster.in_sync_record(), Some("n1"));
    }
}

#[test]
fn p4_restarted_replica_must_reach_a_score_from_after_its_return() {
    let mut cluster = Cluster::with_role();
    let slot = cluster.replica_on("n2").unwrap();
    cluster.end_process(&node("n2"), &slot, "killed");
    cluster.advance(3000);
    cluster.report_fact(&node("n2"), &slot, ProcessEventKind::Score(Some(9)));
    for (holder_score, record) in [(FAILS, "n1 n3"), (20, "n1 n3"), (9, "n1 n2 n3")] {
        cluster.run_with_scores([holder_score, 9, 9], 2);
        assert_eq!(cluster.in_sync_record(), Some(record));
    }
}

#[test]
fn p4_first_promotion_leaves_out_replicas_with_less_data() {
    let mut cluster = Cluster::new(&NODES, vec![database(3)]);
    cluster.run_with_scores([9, 0, 9], 5);
    assert_eq!(cluster.in_sync_record(), Some("n1 n3"));
}

#[test]
fn p4_replica_that_has_lost_data_stays_out_of_sync_after_the_next_promotion() {
    let mut cluster = Cluster::with_role();
    power_failure(&mut cluster);
    cluster.run_with_scores([9, 0, 5], 8);
    assert_eq!(cluster.in_sync_record(), Some("n1 n3"));
}

#[test]
fn p4_outdated_replica_waits_while_the_in_sync_one_fails_to_promote() {
    let mut cluster = Cluster::with_outdated_replicas();
    cluster.run_with_scores([20, 20, 5], 1);
    cluster.fails.insert((node("n2"), "db:promoted".into()));
    cluster.lose("n1");
    cluster.run_with_scores([20, 20, 5], 60);
    assert!(cluster.take_promotions().iter().all(|host| host == "n2"));
    let request = Switchover { service: name("db"), from: None, to: Some(node("n3")), is_forced: false };
    assert!(cluster.direct(Directive::SwitchOver(request)).is_err());
}

#[test]
fn p4_no_replica_is_in_sync_with_a_primary_in_maintenance() {
    let mut cluster = Cluster::with_role();
    for (reason, record) in [(Some(String::new()), "n1"), (None, "n1 n2")] {
        cluster.edit(vec![Edit::Maintain(Scope::Node(node("n1")), reason)]);
        cluster.run_with_scores([9, 9, 5], 2);
        assert_eq!(cluster.in_sync_record(), Some(record));
    }
}

#[test]
fn p4_lost_primary_is_out_of_sync_once_the_next_promotion_begins() {
    let mut cluster = Cluster::with_role();
    cluster.hangs.insert((node("n2"), "db:promoted".into()));
    cluster.lose("n1");
    cluster.run_with_scores([9, 9, 5], 5);
    assert_eq!((cluster.in_sync_record(), cluster.host("vip")), (Some("n2 n3"), None));
    cluster.run_with_scores([9, 9, 9], 20);
    assert_eq!(cluster.in_sync_record(), Some("n2"), "the score of a long promotion is outdated");
}

#[test]
fn p4_promotion_waits_for_the_record_without_the_lost_primary() {
    let mut cluster = Cluster::with_role();
    cluster.lose("n1");
    for _ in 0..100 {
        cluster.report_scores([9, 9, 5]);
        cluster.advance(100);
    }
    assert!(cluster.take_promotions().is_empty());
    cluster.write_record();
    assert_eq!(cluster.in_sync_record(), Some("n2 n3"));
    assert_eq!(cluster.take_promotions(), ["n2"]);
}

#[test]
fn p4_promotion_after_a_restore_waits_for_all_nodes_of_the_backup() {
    let backup = Cluster::with_role().catalog;
    let mut cluster = Cluster::new(&NODES, vec![]);
    Arc::make_mut(&mut cluster.catalog).restore(&backup);
    cluster.lose("n3");
    cluster.edit(vec![Edit::SetIntent(name("db"), None)]);
    cluster.run_with_scores([9, 9, 20], 20);
    cluster.boot("n3");
    cluster.run_with_scores([9, 9, 20], 10);
    assert_eq!(cluster.take_promotions(), ["n3"]);
    assert_eq!(cluster.in_sync_record(), Some("n3"));
}

#[test]
fn promotion_after_a_removal_does_not_wait_for_a_node_that_was_being_replaced() {
    for min_ready in [1, 2] {
        let mut cluster = Cluster::with_role();
        cluster.add_spare();
        cluster.hangs.insert((node("n4"), "db".into()));
        cluster.direct(Directive::Move(cluster.replica_on("n3").unwrap(), node("n4"))).unwrap();
        cluster.run_with_scores([9, 5, 5], 5);
        cluster.edit(vec![Edit::Remove(name("vip")), Edit::Remove(name("db"))]);
        cluster.run_with_scores([9, 5, 5], 5);
        assert_eq!(cluster.data_nodes(), ["n1", "n2", "n3", "n4"]);
        cluster.hangs.clear();
        cluster.edit(vec![Edit::Put(database_with_min_ready(min_ready).into())]);
        cluster.run_with_scores([9, 5, 5], 10);
        assert_eq!(cluster.take_promotions(), ["n1"], "min_ready {min_ready}");
    }
}

#[test]
fn p4_promotion_after_a_removal_waits_for_all_nodes() {
    let mut cluster = Cluster::with_role();
    cluster.edit(vec![Edit::Remove(name("vip")), Edit::Remove(name("db"))]);
    cluster.run_with_scores([9, 9, 9], 5);
    // Meanwhile n3 has run alone, under another name.
    cluster.lose("n3");
    cluster.edit(vec![Edit::Put(database(3).into())]);
    cluster.run_with_scores([9, 9, 20], 20);
    cluster.boot("n3");
    cluster.run_with_scores([9, 9, 20], 10);
    assert_eq!(cluster.take_promotions(), ["n3"]);
}

#[test]
fn p4_lower_max_lag_applies_to_a_replica_that_lags_already() {
    let (mut cluster, mut database) = (Cluster::with_role(), database(3));
    let Promotion::Replicas(role) = &mut database.promotion else { unreachable!() };
    Arc::make_mut(role).promotion =
        Promotion::Role(RoleRules { max_lag: RoleRules::DEFAULT_MAX_LAG / 10, ..RoleRules::new(1, true) });
    cluster.edit(vec![Edit::UpdateInPlace(database.into())]);
    cluster.run_with_scores([9, 9, 5], 3);
    assert_eq!(cluster.in_sync_record(), Some("n1 n2"));
}

#[test]
fn p4_another_leader_does_not_begin_max_lag_again() {
    let mut cluster = Cluster::new(&NODES, vec![database(3)]);
    cluster.start_in_sync([9, 5, 10]);
    assert_eq!(cluster.primary(), node("n1"));
    cluster.lose("n1");
    cluster.run_with_scores([9, 5, 10], 8);
    assert_eq!(cluster.in_sync_record(), Some("n3"));
}

#[test]
fn p4_first_promotion_waits_for_every_copy() {
    type Step = fn(&mut Cluster);
    let fail: Step = |cluster| {
        cluster.fails.insert((node("n1"), "db".into()));
        crash(cluster);
    };
    let absences: [(Step, Step); 4] = [
        (fail, |cluster| cluster.fails.clear()),
        (|cluster| cluster.lose("n1"), |cluster| cluster.boot("n1")),
        (drain, |cluster| cluster.edit(vec![Edit::Drain(node("n1"), None)])),
        (|_| {}, |_| {}),
    ];
    for count in [Count::Exactly(3), Count::Every] {
        for (number, (leave, come_back)) in absences.into_iter().enumerate() {
            let mut database = database_with_min_ready(2);
            database.placement.count = count;
            let mut cluster = Cluster::new(&NODES, vec![database]);
            cluster.run_with_scores([FAILS; 3], 1);
            leave(&mut cluster);
            cluster.run_with_scores([FAILS, 5, 5], 30);
            assert!(cluster.take_promotions().is_empty(), "{count:?}, {number}");
            come_back(&mut cluster);
            cluster.run_with_scores([9, 5, 5], 90);
            assert_eq!(cluster.take_promotions(), ["n1"], "{count:?}, {number}");
        }
    }
}

#[test]
fn operator_can_force_the_first_promotion() {
    let mut cluster = Cluster::new(&NODES, vec![database(3)]);
    cluster.run_with_scores([FAILS, 7, 5], 5);
    let request =
        |is_forced| Directive::SwitchOver(Switchover { service: name("db"), from: None, to: None, is_forced });
    let refusal = cluster.direct(request(false));
    assert!(
        matches!(&refusal, Err(DirectiveError::RoleObstacle(text)) if text.contains("the score of n1")),
        "{refusal:?}"
    );
    cluster.direct(request(true)).unwrap();
    cluster.run_with_scores([FAILS, 7, 5], 10);
    assert_eq!(cluster.take_promotions(), ["n2"]);
}
