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
        self.catalog.attributes.value(&AttributeKey::in_sync(&name("db")))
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
        [([20, 5, 5], 15, "n1 n2 n3"), ([20, 5, 5], 10, "n1"), ([20, 19, 5], 5, "n1"), ([20, 20, 5], 1, "n1 n2")]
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
fn p4_replica_without_a_usable_score_falls_out_of_sync_under_writes() {
    let mut cluster = Cluster::with_role();
    for (holder_score, record) in [(9, "n1 n2 n3"), (20, "n1")] {
        cluster.run_with_scores([holder_score, FAILS, -1], 25);
        assert_eq!(cluster.in_sync_record(), Some(record));
    }
}
