//! Attributes: small values that resource agents share, such as their promotion scores. An attribute belongs to the
//! cluster or to a node. That of a node lasts for ever, or until its machine boots again.

use alloc::{collections::BTreeMap, format, string::String, sync::Arc, vec::Vec};

use crate::types::{NodeName, ServiceName};

/// Maximum size of all attributes, in bytes (L1).
pub const MAX_TOTAL_BYTES: usize = 1024 * 1024;
/// Maximum size of a name, in bytes.
pub const MAX_NAME_BYTES: usize = 256;
/// Maximum size of a value, in bytes.
pub const MAX_VALUE_BYTES: usize = 4096;
/// Precedes the score that all in-sync replicas have reached, after their nodes.
pub(crate) const WATERMARK_PREFIX: &str = "score=";
/// The watermark of an in-sync set that is unknown. No replica reaches it.
pub(crate) const UNKNOWN_WATERMARK: i64 = i64::MAX;
/// Size of an attribute without its name and its value. It covers the name of a node.
const OVERHEAD_BYTES: usize = 96;
/// The score that resource agents write as `INFINITY`.
const INFINITY: i64 = 1_000_000;

/// The identity of an attribute.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct AttributeKey {
    /// The name.
    pub name: String,
    /// The node; none for the cluster.
    pub node: Option<NodeName>,
    /// Whether the attribute ends with the next boot of the node's machine.
    pub until_reboot: bool,
}

impl AttributeKey {
    /// Returns the key of the attribute that lists the nodes with the data of a service's replicas.
    #[must_use]
    pub fn data_nodes(service: &ServiceName) -> Self {
        Self { name: format!("quorate-nodes-{service}"), node: None, until_reboot: false }
    }

    /// Returns the key of the attribute that names the node whose replica of a service was promoted last.
    #[must_use]
    pub fn handover(service: &ServiceName) -> Self {
        Self { name: format!("quorate-primary-{}", service.without_role()), node: None, until_reboot: false }
    }

    /// Returns the key of the attribute that lists the nodes of a service's in-sync replicas.
    #[must_use]
    pub fn in_sync(service: &ServiceName) -> Self {
        Self { name: format!("quorate-in-sync-{service}"), node: None, until_reboot: false }
    }

    /// Returns the keys of all records of a service.
    #[must_use]
    pub fn records(service: &ServiceName) -> [Self; 3] {
        [Self::data_nodes(service), Self::handover(service), Self::in_sync(service)]
    }

    /// Returns whether the attribute is one of these records, which only the cluster writes.
    #[must_use]
    pub fn is_record(&self) -> bool {
        ["quorate-nodes-", "quorate-primary-", "quorate-in-sync-"].iter().any(|prefix| self.name.starts_with(prefix))
    }
}

/// The content of an attribute.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Attribute {
    /// The value.
    pub value: String,
    /// With `until_reboot`: the number of the machine's boot in which it was set. Otherwise 0.
    pub machine: u64,
}

/// All attributes. Clones share them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Attributes(Arc<BTreeMap<AttributeKey, Attribute>>);

impl FromIterator<(AttributeKey, Attribute)> for Attributes {
    fn from_iter<T: IntoIterator<Item = (AttributeKey, Attribute)>>(entries: T) -> Self {
        Self(Arc::new(entries.into_iter().collect()))
    }
}

impl Attributes {
    /// Returns all stored attributes, including those of earlier boots.
    pub fn iter(&self) -> impl Iterator<Item = (&AttributeKey, &Attribute)> {
        self.0.iter()
    }

    /// Returns the stored value of an attribute.
    #[must_use]
    pub fn value(&self, key: &AttributeKey) -> Option<&str> {
        self.0.get(key).map(|attribute| attribute.value.as_str())
    }

    /// Sets an attribute, or deletes it. Returns false, and sets nothing, if there is no room. Records always have room:
    /// the number of services limits them.
    pub fn set(&mut self, key: AttributeKey, attribute: Option<Attribute>) -> bool {
        let entries = Arc::make_mut(&mut self.0);
        let Some(attribute) = attribute else {
            entries.remove(&key);
            return true;
        };
        if key.until_reboot {
            entries.retain(|other, old| other.node != key.node || old.is_valid(other, Some(attribute.machine)));
        }
        let others =
            entries.iter().filter(|(other, _)| **other != key && !other.is_record()).chain([(&key, &attribute)]);
        let has_room = total_bytes(others) <= MAX_TOTAL_BYTES || key.is_record();
        if has_room {
            entries.insert(key, attribute);
        }
        has_room
    }

    /// Returns the promotion score that a resource agent has stored for a node with this machine number. A score until
    /// the next boot takes precedence.
    #[must_use]
    pub fn score(&self, service: &ServiceName, node: &NodeName, machine: Option<u64>) -> Option<i64> {
        let (name, node) = (score_name(service), Some(node.clone()));
        let attribute = [true, false].into_iter().find_map(|until_reboot| {
            let key = AttributeKey { name: name.clone(), node: node.clone(), until_reboot };
            self.0.get(&key).filter(|attribute| attribute.is_valid(&key, machine))
        });
        match attribute?.value.trim() {
            "INFINITY" | "+INFINITY" => Some(INFINITY),
            "-INFINITY" => Some(-INFINITY),
            number => number.parse().ok(),
        }
    }

    /// Returns the attributes after a restore of these services. They describe the present state of replicas, so those
    /// of a backup only fill an empty store.
    #[must_use]
    pub fn after_restore<'a>(&self, backup: &Self, services: impl Iterator<Item = &'a ServiceName>) -> Self {
        let mut restored = if self.0.is_empty() { backup } else { self }.clone();
        for service in services {
            let key = AttributeKey::in_sync(service);
            if self.value(&key).is_none() && backup.value(&key).is_some() {
                restored.set(key, Some(backup.unknown_in_sync_set(service)));
            }
        }
        restored
    }

    /// Returns the recorded nodes that have the data of a service, each with the id of its machine, which may be empty.
    pub fn data_nodes(&self, service: &ServiceName) -> impl Iterator<Item = (&str, &str)> + use<'_> {
        let text = self.value(&AttributeKey::data_nodes(service)).unwrap_or_default();
        text.split_whitespace().map(|entry| entry.split_once('=').unwrap_or((entry, "")))
    }

    /// Returns the in-sync set for a service of which any replica may have run alone. None has its score, so a promotion
    /// waits for all nodes with its data (P4).
    fn unknown_in_sync_set(&self, service: &ServiceName) -> Attribute {
        let names = Vec::from_iter(self.data_nodes(service).map(|(name, _)| name)).join(" ");
        Attribute { value: format!("{names} {WATERMARK_PREFIX}{UNKNOWN_WATERMARK}"), machine: 0 }
    }

    /// Forgets which replicas of a removed service are in sync. Its database may run on under another name.
    pub fn forget_in_sync_set(&mut self, service: &ServiceName) {
        let key = AttributeKey::in_sync(service);
        if self.value(&key).is_some() {
            // Without its nodes, the service starts anew.
            let has_nodes = self.data_nodes(service).next().is_some();
            self.set(key, has_nodes.then(|| self.unknown_in_sync_set(service)));
        }
    }

    /// Deletes the promotion scores of a service. Its data outlasts it, so its records stay while there is room.
    pub fn remove_service(&mut self, service: &ServiceName) {
        let name = score_name(service);
        if self.0.keys().any(|key| key.name == name) {
            Arc::make_mut(&mut self.0).retain(|key, _| key.name != name);
        }
        self.forget_in_sync_set(service);
        if total_bytes(self.iter().filter(|(key, _)| key.is_record())) > MAX_TOTAL_BYTES {
            self.remove_records(service);
        }
    }

    /// Deletes the records of a service.
    pub fn remove_records(&mut self, service: &ServiceName) {
        for key in AttributeKey::records(service) {
            if self.0.contains_key(&key) {
                self.set(key, None);
            }
        }
    }
}

fn total_bytes<'a>(entries: impl Iterator<Item = (&'a AttributeKey, &'a Attribute)>) -> usize {
    entries.map(|(key, entry)| OVERHEAD_BYTES + key.name.len() + entry.value.len()).sum()
}

impl Attribute {
    /// Returns whether the attribute holds while its node has this machine number. That of an absent node is unknown.
    #[must_use]
    pub fn is_valid(&self, key: &AttributeKey, machine: Option<u64>) -> bool {
        !key.until_reboot || machine.is_none_or(|machine| machine == self.machine)
    }
}

/// Returns the name under which `crm_master` stores the scores of a service.
fn score_name(service: &ServiceName) -> String {
    format!("master-{service}")
}

#[cfg(test)]
mod tests {
    use alloc::{format, string::ToString};

    use super::*;

    fn set(attributes: &mut Attributes, name: &str, machine: Option<u64>, value: &str) -> bool {
        let key = AttributeKey { name: name.into(), node: NodeName::new("n1").ok(), until_reboot: machine.is_some() };
        attributes.set(key, Some(Attribute { value: value.to_string(), machine: machine.unwrap_or_default() }))
    }

    #[test]
    fn p4_score_of_this_boot_hides_the_permanent_one() {
        let (db, node) = (ServiceName::new("db").unwrap(), NodeName::new("n1").unwrap());
        let mut attributes = Attributes::default();
        assert_eq!(attributes.score(&db, &node, Some(1)), None);
        set(&mut attributes, "master-db", None, "-INFINITY");
        set(&mut attributes, "master-db", Some(1), "7");
        assert_eq!([1, 2].map(|boot| attributes.score(&db, &node, Some(boot))), [Some(7), Some(-INFINITY)]);
        set(&mut attributes, "other", Some(2), "x");
        assert_eq!(attributes.iter().count(), 2, "the first attribute of a boot deletes those of earlier ones");
        attributes.remove_service(&db);
        assert_eq!(attributes.score(&db, &node, None), None);
    }

    #[test]
    fn p4_only_whole_numbers_and_infinity_are_scores() {
        let (db, node) = (ServiceName::new("db").unwrap(), NodeName::new("n1").unwrap());
        let score = |value| {
            let mut attributes = Attributes::default();
            set(&mut attributes, "master-db", None, value);
            attributes.score(&db, &node, None)
        };
        assert_eq!([" 7\n", "-1", "+INFINITY"].map(score), [Some(7), Some(-1), Some(INFINITY)]);
        assert_eq!(["", "1.5", "high"].map(score), [None; 3]);
    }

    #[test]
    fn l1_attributes_are_limited_but_can_be_replaced() {
        let (mut attributes, value) = (Attributes::default(), "x".repeat(MAX_VALUE_BYTES));
        let count = (0..1000).take_while(|number| set(&mut attributes, &format!("a{number}"), None, &value)).count();
        assert!((200..256).contains(&count), "{count}");
        assert!(set(&mut attributes, "a0", None, &value));
        assert_eq!(attributes.iter().count(), count);
        assert!(set(&mut attributes, "quorate-nodes-db", None, &value));
    }
}
