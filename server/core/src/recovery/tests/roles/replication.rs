//! Tests which ends of a primary let a lagging replica take over, for each kind of replication (P7).

use super::*;
use crate::types::service::Replication::{self, Asynchronous, Synchronous, Unknown};

const ALL: [Replication; 3] = [Unknown, Asynchronous, Synchronous];
/// The scores of a primary on n1, and of replicas that lag behind it.
const LAGGING: [i64; 3] = [9, 6, 5];

fn with_replication(replication: Replication) -> Cluster {
    let promotion = Promotion::Role(RoleRules { replication, ..RoleRules::new(1, true) });
    let role = Service { promotion, ..Service::clone(database(3).role().unwrap()) };
    let mut cluster =
        Cluster::new(&NODES, vec![Service { promotion: Promotion::Replicas(role.into()), ..database(3) }]);
    cluster.start_in_sync(LAGGING);
    assert_eq!(cluster.take_promotions(), ["n1"]);
    cluster
}

fn lose_node(cluster: &mut Cluster) {
    cluster.kill_node("n1");
    cluster.run_transition();
}

fn boot_node(cluster: &mut Cluster) {
    cluster.up.insert(node("n1"));
    cluster.nodes.insert(node("n1"), new_recovery(&node("n1")));
    cluster.run_transition();
}

/// Returns the promotions within some time.
fn promotions(cluster: &mut Cluster) -> String {
    cluster.run_with_scores(LAGGING, 12);
    cluster.take_promotions().concat()
}

#[test]
fn p7_planned_end_waits_for_the_node_of_the_primary() {
    let leave = |cluster: &mut Cluster| {
        cluster.with_node(&node("n1"), |recovery, now, out| recovery.on_leave(now, out));
        assert_eq!(promotions(cluster), "");
        assert_eq!(cluster.replica_on("n1"), None, "the node can leave");
    };
    let shut_down = |cluster: &mut Cluster| {
        cluster.direct(Directive::ShutDown).unwrap();
        cluster.run_with_scores(LAGGING, 2);
        cluster.kill_node("n1");
        power_failure(cluster);
    };
    for replication in ALL {
        for end in [leave, shut_down] {
            let mut cluster = with_replication(replication);
            end(&mut cluster);
            lose_node(&mut cluster);
            assert_eq!(promotions(&mut cluster), "", "{replication:?}");
            boot_node(&mut cluster);
            assert_eq!(promotions(&mut cluster), "n1", "{replication:?}");
        }
    }
}

#[test]
fn p7_only_a_declared_replication_fails_over_from_a_lost_node() {
    let after_loss = |replication| {
        let mut cluster = with_replication(replication);
        lose_node(&mut cluster);
        promotions(&mut cluster)
    };
    assert_eq!(ALL.map(after_loss), ["", "n2", "n2"]);
}

#[test]
fn forced_switchover_ends_the_wait_for_a_lost_primary() {
    let mut cluster = with_replication(Unknown);
    lose_node(&mut cluster);
    assert_eq!(promotions(&mut cluster), "");
    let request = Switchover { service: name("db"), from: None, to: None, is_forced: true };
    cluster.direct(Directive::SwitchOver(request)).unwrap();
    assert_eq!(promotions(&mut cluster), "n2");
}

#[test]
fn p7_crashed_primary_restarts_unless_the_replicas_have_its_writes() {
    let after_slow_restart = |replication| {
        let mut cluster = with_replication(replication);
        let slot = cluster.replica_on("n1").unwrap();
        cluster.hangs.insert((node("n1"), "db".into()));
        crash(&mut cluster);
        cluster.run_with_scores(LAGGING, 8);
        cluster.mark_ready(&node("n1"), &slot);
        promotions(&mut cluster)
    };
    assert_eq!(ALL.map(after_slow_restart), ["n1", "n1", "n2"]);
}

#[test]
fn p7_only_a_declared_replication_gives_up_a_primary_that_keeps_failing() {
    let after_failures = |replication| {
        let mut cluster = with_replication(replication);
        cluster.fails.insert((node("n1"), "db".into()));
        crash(&mut cluster);
        promotions(&mut cluster)
    };
    assert_eq!(ALL.map(after_failures), ["", "n2", "n2"]);
}

#[test]
fn p7_promotion_waits_until_its_node_is_recorded() {
    for is_forced in [false, true] {
        let mut cluster = with_replication(Unknown);
        cluster.run_with_scores([9; 3], 2);
        let request = Switchover { service: name("db"), from: None, to: Some(node("n2")), is_forced };
        cluster.direct(Directive::SwitchOver(request)).unwrap();
        let is_promoted = (0..50).any(|_| {
            cluster.write_record();
            cluster.report_scores([9; 3]);
            cluster.advance(100);
            cluster.take_promotions() == ["n2"]
        });
        let record = cluster.catalog.attributes.value(&AttributeKey::handover(&name("db").role()));
        assert_eq!((is_promoted, record), (true, Some("n2")));
    }
}
