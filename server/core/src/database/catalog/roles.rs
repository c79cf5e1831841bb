//! Promoted roles in the catalog. Each one is a service that follows from the definition of its replicas.

use alloc::{sync::Arc, vec::Vec};

use super::{Catalog, Edit, Intent};
use crate::{
    database::attributes::AttributeKey,
    types::{ServiceName, service::Service},
};

fn unlocated_intent() -> Intent {
    Intent::Disabled("its data may have moved since the backup: check its nodes".into())
}

impl Catalog {
    /// Adds, updates or removes the role of a service. The role keeps its version where it can, so that a rolling change
    /// of the replicas demotes nobody before its turn.
    pub(super) fn put_role(&mut self, service: &Service) {
        let Some(role) = service.role() else {
            if !service.name.is_role() {
                self.remove(&service.name.role());
            }
            return;
        };
        let known = self.services.get(&role.name).filter(|known| known.can_update_in_place(role));
        if known.is_none_or(|known| !known.has_same_definition(role)) {
            self.put(role, known.map_or(self.revision, |known| known.version));
        }
    }

    /// Returns the services of a backup whose data nodes this catalog has not tracked. Outdated copies could elect a
    /// primary if the instances have moved since (P4).
    pub fn unlocated_replicas<'a>(&self, backup: &'a Self) -> impl Iterator<Item = &'a ServiceName> {
        let names = backup.definitions().filter(|service| service.role().is_some()).map(|service| &service.name);
        names.filter(|name| {
            let key = AttributeKey::data_nodes(name);
            let is_tracked = self.services.contains_key(&name.role())
                && self.attributes.value(&key).is_some()
                && self.stop_intents.get(*name) != Some(&unlocated_intent());
            backup.is_wanted(name) && backup.attributes.value(&key).is_some() && !is_tracked
        })
    }

    /// Returns edits that disable those services.
    pub(super) fn disable_unlocated_replicas(&self, backup: &Self) -> Vec<Edit> {
        self.unlocated_replicas(backup).map(|name| Edit::SetIntent(name.clone(), Some(unlocated_intent()))).collect()
    }

    /// Returns the services that operators have defined, without their roles.
    pub fn definitions(&self) -> impl Iterator<Item = &Arc<Service>> {
        self.services.values().filter(|service| !service.name.is_role())
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::{
        database::{
            attributes::{Attribute, AttributeKey},
            catalog::{
                Edit, Intent,
                tests::{catalog, name, service},
            },
        },
        types::{
            NodeName,
            service::{Promotion, RoleRules},
        },
    };

    /// Returns the service `db` with a role that `change` has modified.
    fn database(change: impl FnOnce(&mut Service)) -> Service {
        let promotion = Promotion::Role(RoleRules::new(1, false));
        let mut role = Service { name: name("db").role(), promotion, ..service("db", &["db"]) };
        role.placement.with = Some(name("db"));
        change(&mut role);
        Service { promotion: Promotion::Replicas(role.into()), ..service("db", &[]) }
    }

    fn set_score(catalog: &mut Catalog, value: &str) {
        let key = AttributeKey { name: "master-db".into(), node: NodeName::new("n1").ok(), until_reboot: false };
        assert!(catalog.attributes.set(key, Some(Attribute { value: value.into(), machine: 0 })));
    }

    fn score(catalog: &Catalog) -> Option<i64> {
        catalog.attributes.score(&name("db"), &NodeName::new("n1").unwrap(), None)
    }

    #[test]
    fn role_comes_and_goes_with_its_definition() {
        let (mut catalog, role) = (catalog(vec![database(|_| ())]), name("db").role());
        assert_eq!((catalog.errors(), catalog.levels()[&role], catalog.definitions().count()), (vec![], 1, 1));
        catalog.apply([Edit::SetIntent(name("db"), Some(Intent::Stopped))]);
        assert!(!catalog.is_wanted(&role));
        catalog.apply([Edit::Put(service("db", &[]).into())]);
        assert!(!catalog.services.contains_key(&role));
    }

    #[test]
    fn f9_role_with_fencing_holds_its_group_and_ticket_but_not_its_replicas() {
        let mut database = database(|role| role.ticket = Some(name("shop")));
        (database.placement.count, database.safeguards.fences_role) = (crate::types::service::Count::Exactly(3), true);
        let mut address = service("vip", &[]);
        address.placement.with = Some(name("db").role());
        let catalog = catalog(vec![database, address]);
        assert_eq!(
            ["db", "db:promoted", "vip"].map(|name| catalog.requires_fencing(&catalog.services[name])),
            [false, true, true]
        );
        assert_eq!(catalog.fenced_tickets(), [&name("shop")].into());
    }

    #[test]
    fn p5_role_keeps_its_version_unless_it_must_restart() {
        let mut catalog = catalog(vec![database(|_| ())]);
        let mut version_after = |change: fn(&mut Service)| {
            catalog.apply([Edit::Put(database(change).into())]);
            catalog.services[&name("db").role()].version
        };
        assert_eq!(version_after(|_| ()), 1);
        assert_eq!(version_after(|role| role.placement.preferred = vec![NodeName::new("n2").unwrap()]), 1);
        assert_eq!(version_after(|role| role.grace *= 2), 4);
    }

    #[test]
    fn removal_takes_role_and_scores_and_breaks_dependents() {
        let address = Service { requires: vec![name("db").role()], ..service("vip", &[]) };
        let mut catalog = catalog(vec![database(|_| ()), address]);
        set_score(&mut catalog, "5");
        assert_eq!(catalog.errors(), []);
        catalog.apply([Edit::Remove(name("db"))]);
        assert_eq!((catalog.services.len(), score(&catalog), catalog.errors().len()), (1, None, 1));
    }

    #[test]
    fn p4_restore_disables_replicas_whose_nodes_are_unknown() {
        let mut backup = catalog(vec![database(|_| ())]);
        backup
            .attributes
            .set(AttributeKey::data_nodes(&name("db")), Some(Attribute { value: "n1".into(), machine: 0 }));
        let mut catalog = backup.clone();
        catalog.restore(&backup);
        assert!(catalog.is_wanted(&name("db")));
        catalog.apply([Edit::Remove(name("db"))]);
        for _ in 0..2 {
            catalog.restore(&backup);
            assert!(catalog.services.contains_key("db") && !catalog.is_wanted(&name("db")));
        }
    }

    #[test]
    fn p4_records_outlast_a_removal_while_they_have_room_and_no_plain_service_takes_the_name() {
        let key = AttributeKey::data_nodes(&name("db"));
        for (bytes, successor, is_kept) in
            [(9, database(|_| ()), true), (9, service("db", &[]), false), (1 << 20, database(|_| ()), false)]
        {
            let mut catalog = catalog(vec![database(|_| ())]);
            catalog.attributes.set(key.clone(), Some(Attribute { value: "n".repeat(bytes), machine: 0 }));
            catalog.apply([Edit::Remove(name("db")), Edit::Put(successor.into())]);
            assert_eq!(catalog.attributes.value(&key).is_some(), is_kept);
        }
    }

    #[test]
    fn p4_restore_keeps_current_scores() {
        let mut backup = catalog(vec![database(|_| ())]);
        set_score(&mut backup, "5");
        let mut catalog = Catalog::default();
        catalog.restore(&backup);
        assert_eq!((catalog.services.len(), score(&catalog)), (2, Some(5)));
        set_score(&mut catalog, "9");
        catalog.restore(&backup);
        assert_eq!(score(&catalog), Some(9));
    }
}
