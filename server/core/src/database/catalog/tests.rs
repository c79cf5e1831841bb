//! Tests of the catalog, and the services that other tests start from.

use alloc::{string::ToString, sync::Arc, vec, vec::Vec};

use super::{Catalog, Edit, Intent};
use crate::{
    types::service::{Count, Failover, InTransition, Placement, Restart, Service, WithoutQuorum},
    types::{Duration, NodeName, ServiceName, Slot},
};

pub fn name(text: &str) -> ServiceName {
    ServiceName::new(text).unwrap()
}

/// A single instance that requires others.
pub fn service(text: &str, requires: &[&str]) -> Service {
    Service {
        name: name(text),
        version: 0,
        revision: 0,
        task: false,
        after: vec![],
        requires: requires.iter().map(|dependency| name(dependency)).collect(),
        level: 0,
        ticket: None,
        site_needs: vec![],
        placement: Placement {
            count: Count::Exactly(1),
            selector: vec![],
            network: None,
            preferred: vec![],
            only_preferred: false,
            spread: None,
            keep: true,
            with: None,
            apart: vec![],
        },
        without_quorum: WithoutQuorum::Stop,
        grace: Duration::from_millis(500),
        loss_timeout: Duration::from_millis(500),
        failover: Failover::Auto,
        safeguards: <_>::default(),
        resource: <_>::default(),
        in_transition: InTransition::Keep,
        start_timeout: Duration::from_secs(30),
        stop_timeout: Duration::from_secs(10),
        restart: Restart {
            tries: 3,
            window: Duration::from_secs(60),
            pause: Duration::from_millis(100),
            pause_max: Duration::from_secs(5),
        },
        promotion: <_>::default(),
        body: Arc::default(),
    }
}

pub fn catalog(services: Vec<Service>) -> Catalog {
    let mut catalog = Catalog::default();
    catalog.apply(services.into_iter().map(|service| Edit::Put(Arc::new(service))));
    catalog
}

fn error_texts(services: Vec<Service>) -> Vec<alloc::string::String> {
    catalog(services).errors().iter().map(ToString::to_string).collect()
}

#[test]
fn levels_come_from_dependencies() {
    let mut top = service("top", &["web"]);
    top.level = 7;
    let mut side = service("side", &[]);
    side.after = vec![name("db")];
    let catalog = catalog(vec![service("db", &[]), service("web", &["db"]), top, side]);
    assert_eq!(catalog.errors(), []);
    let levels = catalog.levels();
    let level_of = |text| levels[&name(text)];
    assert_eq!([level_of("db"), level_of("web"), level_of("top"), level_of("side")], [0, 1, 7, 1]);
}

#[test]
fn errors_name_the_service_and_the_cause() {
    let mut low = service("low", &["mid"]);
    low.level = 1;
    let errors = error_texts(vec![service("db", &[]), service("mid", &["db"]), low]);
    assert_eq!(errors, ["service low has level 1, but depends on mid, so its level is at least 2"]);
    let cycle = error_texts(vec![service("a", &["b"]), service("b", &["c"]), service("c", &["a"])]);
    assert_eq!(cycle, ["services depend on each other in a circle: a -> b -> c -> a"]);
    assert_eq!(error_texts(vec![service("a", &["x"])]), ["service a names x, which does not exist"]);
    let mut bad = service("a", &[]);
    bad.without_quorum = WithoutQuorum::CarryOn;
    bad.grace = Duration::from_secs(3600);
    assert_eq!(catalog(vec![bad.clone()]).errors_within(Duration::from_secs(4000)).len(), 1);
    let reasons = error_texts(vec![bad]);
    assert_eq!(reasons.len(), 2);
    assert!(
        reasons[0].ends_with("at most 3600 s together are allowed, because failover waits that long"),
        "{reasons:?}"
    );
}

#[test]
fn a_change_gives_a_new_version_and_a_removal_forgets_all() {
    let mut catalog = catalog(vec![service("a", &[]), service("b", &[])]);
    catalog.apply([Edit::SetIntent(name("a"), Some(Intent::Stopped))]);
    assert!(!catalog.is_wanted(&name("a")) && catalog.is_wanted(&name("b")));
    assert_eq!(catalog.services[&name("a")].version, 1, "an intent is no new version");
    catalog.apply([Edit::Put(Arc::new(service("b", &[])))]);
    assert_eq!(catalog.services[&name("b")].version, 3);
    catalog.apply([Edit::Remove(name("a"))]);
    assert_eq!((catalog.stop_intents.len(), catalog.revision), (0, 4));
}

#[test]
fn update_in_place_keeps_the_version() {
    let mut catalog = catalog(vec![service("a", &[])]);
    catalog.apply([Edit::UpdateInPlace(Arc::new(service("a", &[])))]);
    let a = &catalog.services[&name("a")];
    assert_eq!((a.version, a.revision, catalog.revision), (1, 2, 2));
}

#[test]
fn a_task_is_finished_until_it_is_defined_anew_or_stopped() {
    let task = || Service { task: true, ..service("t", &[]) };
    let (slot, node) = (Slot { service: name("t"), index: 0 }, NodeName::new("n1").unwrap());
    let mut catalog = catalog(vec![task(), service("a", &[])]);
    let finish = |catalog: &mut Catalog, version| catalog.finish((slot.clone(), None), version);
    finish(&mut catalog, 0);
    catalog.finish((Slot { service: name("a"), index: 0 }, None), 1);
    assert!(catalog.finished.is_empty(), "another version, and no task");
    finish(&mut catalog, 1);
    assert!(catalog.is_finished(&slot, &node) && catalog.revision == 1);
    catalog.apply([Edit::UpdateInPlace(Arc::new(task()))]);
    assert!(catalog.is_finished(&slot, &node));
    catalog.apply([Edit::Put(Arc::new(task()))]);
    assert!(!catalog.is_finished(&slot, &node));
    finish(&mut catalog, 3);
    assert!(catalog.is_finished(&slot, &node));
    catalog.apply([Edit::SetIntent(name("t"), Some(Intent::Stopped))]);
    catalog.apply([Edit::SetIntent(name("t"), None)]);
    assert!(!catalog.is_finished(&slot, &node));
}

#[test]
fn u1_restore_gives_new_versions_only_to_changed_services() {
    let task = |text| Service { task: true, ..service(text, &[]) };
    let (slot, node) = (|text| Slot { service: name(text), index: 0 }, NodeName::new("n1").unwrap());
    let mut current = catalog(vec![service("same", &[]), service("other", &[]), task("before"), task("since")]);
    current.finish((slot("before"), None), 1);
    let backup = current.clone();
    current.finish((slot("since"), None), 1);
    let changed = Service { level: 3, ..service("other", &[]) };
    current.apply([Edit::Put(Arc::new(changed)), Edit::Put(Arc::new(service("new", &[])))]);
    let mut empty = Catalog::default();
    for catalog in [&mut current, &mut empty] {
        catalog.restore(&backup);
        assert_eq!(catalog.services.len(), 4);
        assert!(catalog.is_finished(&slot("before"), &node), "in another cluster, too");
    }
    let version = |text| current.services[&name(text)].version;
    assert_eq!((version("same"), version("other")), (1, 3));
    assert!(current.is_finished(&slot("since"), &node), "it is known to have ended");
    assert_eq!(empty.services[&name("same")].version, 2, "version 1 may have been given to something else");
}
