//! A cluster with a promoted role, for the tests of its changes.

mod data_nodes;
mod handovers;
mod in_sync;
mod promotions;
mod replication;
mod sequences;

use super::*;
use crate::{
    database::attributes::{Attribute, AttributeKey},
    recovery::{ForecastScenario, ObservedRole, Switchover, instance_path},
    types::service::{Promotion, RoleRules},
    wire::{SiteState, SiteTicket},
};

const NODES: [&str; 3] = ["n1", "n2", "n3"];
/// Stands for a score command that fails.
const FAILS: i64 = i64::MIN;

fn database(instances: u32) -> Service {
    let promotion = Promotion::Role(RoleRules::new(1, true));
    let mut role = Service { name: name("db").role(), promotion, ..service("db", &["db"]) };
    role.placement.with = Some(name("db"));
    let mut database = Service { promotion: Promotion::Replicas(role.into()), ..service("db", &[]) };
    database.placement.count = Count::Exactly(instances);
    database.placement.preferred = vec![node("n3"), node("n2")];
    database
}

fn database_with_min_ready(min_ready: u32) -> Service {
    let promotion = Promotion::Role(RoleRules::new(min_ready, true));
    let role = Service { promotion, ..Service::clone(database(3).role().unwrap()) };
    Service { promotion: Promotion::Replicas(role.into()), ..database(3) }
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
        cluster.start_in_sync([9, 5, 5]);
        assert_eq!(cluster.host("vip").as_deref(), Some("n1"));
        cluster.take_log();
        cluster
    }

    /// Promotes the best replica, after an earlier run that has left all in sync.
    fn start_in_sync(&mut self, scores: [i64; 3]) {
        let record = Some(Attribute { value: NODES.join(" "), machine: 0 });
        Arc::make_mut(&mut self.catalog).attributes.set(AttributeKey::in_sync(&name("db")), record);
        self.run_transition();
        self.run_with_scores(scores, 5);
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

    /// Lets the replicas report these scores, and answer their notifications.
    fn report_scores(&mut self, scores: [i64; 3]) {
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
    }

    /// Advances time, while the replicas report these scores.
    fn run_with_scores(&mut self, scores: [i64; 3], seconds: u32) {
        for _ in 0..seconds * 10 {
            self.report_scores(scores);
            self.write_record();
            self.advance(100);
            self.with_node(&self.primary(), |recovery, now, out| {
                drop(recovery.on_conditions(now, <_>::default(), false, out))
            });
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
            ChangeKind::Finished { finished, version } => catalog.finished.insert(finished, version).is_none(),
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
fn role_that_needs_all_replicas_has_no_failover_time() {
    for (min_ready, has_time) in [(2, true), (3, false)] {
        let times = crate::recovery::failover_times(&catalog(vec![database_with_min_ready(min_ready), address()]));
        assert_eq!([name("db").role(), name("vip")].map(|name| times.contains_key(&name)), [has_time; 2]);
    }
}

#[test]
fn u9_restart_that_would_leave_the_role_vacant_is_refused() {
    let mut disk = service("disk", &[]);
    disk.placement.count = Count::Every;
    let database = Service { requires: vec![name("disk")], ..database_with_min_ready(3) };
    let mut cluster = Cluster::new(&NODES, vec![disk, database]);
    cluster.run_with_scores([9, 5, 5], 5);
    cluster.edit(vec![Edit::Drain(node("n3"), Some(String::new()))]);
    let [holder, other] = ["n1", "n2"].map(|host| Directive::RestartInstance(cluster.replica_on(host).unwrap(), None));
    for directive in [Directive::Restart(name("db")), Directive::Restart(name("disk")), holder] {
        assert!(matches!(cluster.direct(directive), Err(DirectiveError::RoleObstacle(text)) if text.contains("has 2")));
    }
    assert_eq!(cluster.direct(other), Ok(()));
}

#[test]
fn ticket_can_need_a_role() {
    let slowest = (name("app"), <_>::default());
    let services = SiteTicket { slowest, problem: None, requires_fencing: false, is_disabled: false };
    let ticket = Service { site_needs: vec!["db:promoted".into()], ..service("shop", &[]) };
    for (ready, is_met) in [(name("db"), false), (name("db").role(), true)] {
        let site =
            SiteState { ready: [ready].into(), tickets: [(name("shop"), services.clone())].into(), ..<_>::default() };
        assert_eq!(site.obstacle(&ticket).is_none(), is_met);
    }
}
