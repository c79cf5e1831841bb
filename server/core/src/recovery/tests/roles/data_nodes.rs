//! Tests where replicas run, and which of them count for `min_ready`.

use super::*;

#[test]
fn p4_only_an_operator_starts_a_replica_on_a_node_without_data() {
    let loss = |cluster: &mut Cluster| {
        cluster.kill_node("n1");
        cluster.run_transition();
    };
    for fault in [drain, loss] {
        let mut cluster = Cluster::with_role();
        let slot = cluster.replica_on("n1").unwrap();
        cluster.add_spare();
        fault(&mut cluster);
        cluster.run_with_scores([9, 9, 5], 20);
        assert_eq!((cluster.replica_on("n1"), cluster.replica_on("n4")), (None, None));
        assert_eq!((cluster.host("vip").as_deref(), cluster.stage()), (Some("n2"), Stage::Recovered));
        cluster.direct(Directive::Move(slot.clone(), node("n4"))).unwrap();
        cluster.run_with_scores([9, 9, 5], 5);
        assert_eq!(cluster.replica_on("n4"), Some(slot));
        assert_eq!(cluster.data_nodes(), ["n2", "n3", "n4"]);
    }
}

#[test]
fn p4_replacement_counts_only_after_it_has_caught_up() {
    let changes: [fn(&mut Cluster); 2] = [
        |cluster| cluster.direct(Directive::Move(cluster.replica_on("n3").unwrap(), node("n4"))).unwrap(),
        |cluster| {
            let (key, attributes) =
                (AttributeKey::data_nodes(&name("db")), &mut Arc::make_mut(&mut cluster.catalog).attributes);
            let value = attributes.value(&key).unwrap().replace("n3=", "n3=former");
            attributes.set(key, Some(Attribute { value, machine: 0 }));
            cluster.edit(vec![]);
        },
    ];
    for (change, lead) in changes.into_iter().flat_map(|change| [(change, 0), (change, 9)]) {
        let mut cluster = Cluster::with_role();
        cluster.add_spare();
        change(&mut cluster);
        cluster.run_with_scores([lead, 0, 0], 10);
        cluster.kill_node("n1");
        cluster.kill_node("n2");
        // The node with the former data is out of reach too.
        if cluster.replica_on("n3").is_none() {
            cluster.kill_node("n3");
        }
        cluster.run_transition();
        cluster.run_with_scores([lead, 0, 0], 20);
        assert_eq!(cluster.take_promotions().len(), usize::from(lead == 0));
    }
}

#[test]
fn move_is_refused_to_another_replica_and_for_the_only_one() {
    for instances in [1, 3] {
        let mut cluster = Cluster::new(&NODES, vec![database(instances)]);
        cluster.run_with_scores([5, 5, 9], 5);
        assert!(cluster.direct(Directive::Move(cluster.replica_on("n3").unwrap(), node("n1"))).is_err());
    }
}

#[test]
fn node_has_one_replica_while_instances_get_numbers() {
    for scores in [[9, 5, 5], [5, 9, 5], [5, 5, 9]] {
        let mut everywhere = database(3);
        everywhere.placement.count = Count::Every;
        let mut cluster = Cluster::new(&NODES, vec![everywhere]);
        cluster.run_with_scores(scores, 5);
        cluster.edit(vec![Edit::Put(database(3).into())]);
        for scores in [scores, [9, 9, 9]] {
            cluster.run_with_scores(scores, 60);
            let hosts = cluster.running.keys().filter(|(_, slot)| slot.service == name("db")).map(|(host, _)| host);
            assert!(hosts.is_sorted_by(|a, b| a < b), "{:?}", cluster.log);
        }
        assert_eq!(cluster.running.len(), 4, "{:?}", cluster.log);
    }
}

#[test]
fn p4_move_outlasts_a_power_failure_before_its_replica_is_ready() {
    let mut cluster = Cluster::with_role();
    cluster.add_spare();
    cluster.hangs.insert((node("n4"), "db".into()));
    cluster.direct(Directive::Move(cluster.replica_on("n3").unwrap(), node("n4"))).unwrap();
    cluster.run_with_scores([9, 5, 5], 1);
    cluster.kill_node("n1");
    power_failure(&mut cluster);
    assert_eq!(["n3", "n4"].map(|host| cluster.replica_on(host).is_some()), [false, true]);
}

#[test]
fn p4_replacement_must_reach_a_score_from_after_the_move() {
    let mut cluster = Cluster::with_role();
    cluster.add_spare();
    cluster.run_with_scores([0, 0, 0], 1);
    let slot = cluster.replica_on("n3").unwrap();
    cluster.direct(Directive::Move(slot.clone(), node("n4"))).unwrap();
    cluster.report_fact(&node("n4"), &slot, ProcessEventKind::Score(Some(0)));
    cluster.write_record();
    for (score, lags) in [(9, true), (0, false)] {
        cluster.run_with_scores([score, 0, 0], 1);
        let record = cluster.catalog.attributes.value(&AttributeKey::data_nodes(&name("db"))).unwrap();
        assert_eq!(record.contains("n4=catching-up"), lags, "{record}");
    }
}

#[test]
fn replica_moves_with_its_group() {
    for instances in [1, 3] {
        let (mut disk, mut database) =
            (service("disk", &[]), Service { requires: vec![name("disk")], ..database(instances) });
        (disk.placement.count, database.placement.with) = (Count::Exactly(instances), Some(name("disk")));
        let mut cluster = Cluster::new(&NODES, vec![disk, database]);
        cluster.run_with_scores([5, 5, 5], 5);
        cluster.add_spare();
        assert_eq!(cluster.direct(Directive::Move(slot("disk"), node("n4"))).is_ok(), instances > 1);
        cluster.run_with_scores([5, 5, 5], 5);
        assert_eq!(cluster.replica_on("n4").is_some(), instances > 1);
    }
}

#[test]
fn p4_replica_with_a_negative_score_does_not_count() {
    for (scores, lost) in [([9, 5, -1], "n1"), ([-1, 5, 9], "n3")] {
        let mut database = database(3);
        let Promotion::Replicas(role) = &mut database.promotion else { panic!("it has a role") };
        Arc::make_mut(role).promotion = Promotion::Role(RoleRules::new(2, true));
        let mut cluster = Cluster::new(&NODES, vec![database]);
        cluster.run_with_scores([9, 5, 5], 5);
        cluster.kill_node(lost);
        cluster.add_spare();
        cluster.run_with_scores(scores, 20);
        assert_eq!(cluster.take_promotions(), ["n1"]);
        let moved = (0..3).map(|index| Directive::Move(Slot { service: name("db"), index }, node("n4")));
        moved.for_each(|directive| assert!(cluster.direct(directive).is_err(), "a new replica needs a primary"));
    }
}

#[test]
fn p4_new_member_does_not_stand_in_for_a_lost_one() {
    for lead in [0, 9] {
        let mut everywhere = database(3);
        everywhere.placement.count = Count::Every;
        let mut cluster = Cluster::new(&NODES, vec![everywhere]);
        cluster.run_with_scores([9, 5, 5], 5);
        cluster.kill_node("n3");
        cluster.add_spare();
        cluster.run_with_scores([lead, 0, 0], 5);
        cluster.kill_node("n1");
        cluster.kill_node("n2");
        cluster.run_transition();
        cluster.run_with_scores([lead, 0, 0], 10);
        assert_eq!(cluster.take_promotions().concat(), if lead == 0 { "n1n4" } else { "n1" });
    }
}

#[test]
fn p4_only_remaining_replica_is_not_promoted_while_it_lags() {
    let mut cluster = Cluster::with_role();
    cluster.edit(vec![Edit::UpdateInPlace(database(1).into())]);
    cluster.run_with_scores([9, 5, 5], 20);
    cluster.kill_node("n1");
    cluster.run_transition();
    cluster.run_with_scores([9, 5, 5], 20);
    assert_eq!(cluster.take_promotions(), ["n1"]);
}

#[test]
fn role_stays_until_a_replica_of_a_new_placement_is_ready() {
    let on = |hosts: [&str; 2]| {
        let mut database = database(2);
        (database.placement.preferred, database.placement.only_preferred) = (hosts.map(node).into(), true);
        database
    };
    let mut cluster = Cluster::new(&NODES, vec![on(["n1", "n2"]), address()]);
    cluster.add_spare();
    cluster.run_with_scores([9, 5, 0], 5);
    cluster.hangs.extend(["n3", "n4"].map(|host| (node(host), "db".into())));
    cluster.edit(vec![Edit::UpdateInPlace(on(["n3", "n4"]).into())]);
    cluster.run_with_scores([9, 5, 0], 5);
    assert_eq!((cluster.take_promotions(), cluster.host("vip").as_deref()), (vec!["n1".into()], Some("n1")));
    cluster.mark_ready(&node("n3"), &cluster.replica_on("n3").unwrap());
    cluster.run_with_scores([9, 5, 9], 15);
    assert_eq!((cluster.take_promotions(), cluster.replica_on("n1")), (vec!["n3".into()], None));
}

#[test]
fn plan_for_a_change_from_every_member_keeps_the_promoted_node() {
    for (scores, holder) in [([9, 5, 5], "n1"), ([5, 9, 5], "n2"), ([5, 5, 9], "n3")] {
        let mut database = database(2);
        (database.placement.count, database.placement.preferred) = (Count::Every, vec![]);
        let mut cluster = Cluster::new(&NODES, vec![database.clone()]);
        cluster.run_with_scores(scores, 5);
        cluster.run_with_scores([9; 3], 1);
        database.placement.count = Count::Exactly(2);
        let mut catalog = (*cluster.catalog).clone();
        catalog.services.insert(name("db"), database.into());
        let facts = cluster.nodes[&cluster.primary()].primary.as_ref().unwrap().facts();
        let plan = crate::recovery::placement::place(&catalog, &BTreeMap::new(), &facts);
        assert!(plan.units.iter().any(|(slot, at)| slot.service == name("db") && *at == node(holder)), "{holder}");
    }
}

#[test]
fn record_of_every_member_forgets_replaced_nodes_when_the_others_have_caught_up() {
    let mut database = database(3);
    database.placement.count = Count::Every;
    let mut cluster = Cluster::new(&NODES, vec![database]);
    cluster.run_with_scores([9, 5, 5], 5);
    let (attributes, key) =
        (&mut Arc::make_mut(&mut cluster.catalog).attributes, AttributeKey::data_nodes(&name("db")));
    let value = [attributes.value(&key).unwrap(), "o1=1 o2=2 o3=3 o4=4"].join(" ");
    attributes.set(key, Some(Attribute { value, machine: 0 }));
    cluster.edit(vec![]);
    cluster.run_with_scores([9, 9, 5], 5);
    assert_eq!(cluster.data_nodes().len(), 7);
    cluster.run_with_scores([9, 9, 9], 5);
    assert_eq!(cluster.data_nodes(), NODES);
}

#[test]
fn moved_replica_catches_up_with_a_steady_lag() {
    let mut cluster = Cluster::new(&NODES, vec![database(2)]);
    cluster.run_with_scores([0, 5, 9], 5);
    cluster.direct(Directive::Move(cluster.replica_on("n2").unwrap(), node("n1"))).unwrap();
    for (score, is_behind) in [(5, true), (7, true), (9, false)] {
        cluster.run_with_scores([score, 5, score + 4], 2);
        let record = cluster.catalog.attributes.value(&AttributeKey::data_nodes(&name("db"))).unwrap();
        assert_eq!(record.contains("n1=catching-up"), is_behind, "{score}");
    }
}

#[test]
fn moved_replica_is_said_to_catch_up_before_its_record_is_written() {
    let mut cluster = Cluster::with_role();
    cluster.add_spare();
    let slot = cluster.replica_on("n3").unwrap();
    cluster.direct(Directive::Move(slot.clone(), node("n4"))).unwrap();
    let primary = cluster.nodes[&cluster.primary()].primary.as_ref().unwrap();
    assert_eq!(["n2", "n4"].map(|host| primary.catch_up_wait(&slot, &node(host)).is_some()), [false, true]);
}

#[test]
fn p4_service_that_is_applied_again_returns_to_its_data() {
    let mut cluster = Cluster::new(&NODES, vec![database(2)]);
    cluster.run_with_scores([5; 3], 5);
    cluster.direct(Directive::Move(cluster.replica_on("n3").unwrap(), node("n1"))).unwrap();
    cluster.run_with_scores([5; 3], 10);
    for edit in [Edit::Remove(name("db")), Edit::Put(database(2).into())] {
        cluster.edit(vec![edit]);
        cluster.run_with_scores([9, 9, 5], 10);
    }
    assert_eq!(NODES.map(|host| cluster.replica_on(host).is_some()), [true, true, false]);
    assert!(
        cluster.nodes[&cluster.primary()].primary.as_ref().unwrap().replica_statuses().iter().any(|of| of.is_promoted)
    );
}
