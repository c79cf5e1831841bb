//! Evictions and readmissions: the newest entry for each name, passed on to all nodes and made durable.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec::Vec,
};

use super::{Effect, Integration, effect::Out};
use crate::{
    types::{NodeName, Now},
    wire::{Eviction, Payload},
};

/// Maximum number of names with an entry. When it is reached, the readmission with the lowest stamp is dropped (L1).
pub const MAX_ENTRIES: usize = 4096;

/// The newest eviction or readmission of each name.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Evictions {
    entries: BTreeMap<NodeName, Eviction>,
}

/// Reason why an eviction or a readmission was refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EvictionError {
    /// The name is already in the requested state.
    WrongState,
    /// Too many names.
    TooMany,
}

impl Evictions {
    /// Creates the set from the stored entries.
    pub fn new(entries: Vec<Eviction>) -> Self {
        Self { entries: entries.into_iter().map(|entry| (entry.name.clone(), entry)).collect() }
    }

    /// Evicts a name or lifts its eviction.
    pub fn change(&mut self, name: &NodeName, evicted: bool, reason: String) -> Result<Eviction, EvictionError> {
        let known = self.entries.get(name);
        if known.is_some_and(|entry| entry.evicted) == evicted {
            return Err(EvictionError::WrongState);
        }
        let stamp = known.map_or(1, |entry| entry.stamp + 1);
        let entry = Eviction { name: name.clone(), stamp, evicted, reason };
        if self.merge(entry.clone()) { Ok(entry) } else { Err(EvictionError::TooMany) }
    }

    /// Merges an entry from elsewhere. Returns whether it is new.
    pub fn merge(&mut self, entry: Eviction) -> bool {
        if !self.accepts(&entry) {
            return false;
        }
        if !self.entries.contains_key(&entry.name) && self.entries.len() >= MAX_ENTRIES {
            let Some(name) = self.oldest_readmission() else { return false };
            self.entries.remove(&name);
        }
        self.entries.insert(entry.name.clone(), entry);
        true
    }

    /// Whether an entry is newer than the known entry for its name, and fits. Of two entries with the same stamp the
    /// eviction wins, then the greater reason, so all nodes keep the same entry.
    pub fn accepts(&self, entry: &Eviction) -> bool {
        match self.entries.get(&entry.name) {
            Some(known) => (known.stamp, known.evicted, &known.reason) < (entry.stamp, entry.evicted, &entry.reason),
            None => self.entries.len() < MAX_ENTRIES || self.oldest_readmission().is_some(),
        }
    }

    fn oldest_readmission(&self) -> Option<NodeName> {
        let lifted = self.entries.values().filter(|entry| !entry.evicted).min_by_key(|entry| entry.stamp);
        lifted.map(|entry| entry.name.clone())
    }

    /// The names that are evicted, each with the reason.
    pub fn reasons(&self) -> BTreeMap<NodeName, String> {
        let evicted = self.entries.values().filter(|entry| entry.evicted);
        evicted.map(|entry| (entry.name.clone(), entry.reason.clone())).collect()
    }

    /// The names that are evicted.
    pub fn names(&self) -> BTreeSet<NodeName> {
        self.entries.values().filter(|entry| entry.evicted).map(|entry| entry.name.clone()).collect()
    }

    /// Whether a name is evicted.
    pub fn has(&self, name: &NodeName) -> bool {
        self.entries.get(name).is_some_and(|entry| entry.evicted)
    }

    /// Returns the reason for the eviction of a name.
    pub fn reason(&self, name: &NodeName) -> Option<&str> {
        self.entries.get(name).filter(|entry| entry.evicted).map(|entry| entry.reason.as_str())
    }

    /// Iterates over all entries, by name.
    pub fn iter(&self) -> impl Iterator<Item = &Eviction> {
        self.entries.values()
    }

    /// Returns all entries.
    pub fn all(&self) -> Vec<Eviction> {
        self.entries.values().cloned().collect()
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

impl Integration {
    /// Evicts a node for an operator, or lifts its eviction. Returns the number of the write that makes this durable.
    pub fn evict(
        &mut self,
        now: Now,
        name: &NodeName,
        evicted: bool,
        reason: String,
        out: Out<'_>,
    ) -> Result<u64, EvictionError> {
        let entry = self.evictions.change(name, evicted, reason)?;
        self.apply_evictions(now, &[entry], out);
        Ok(self.last_write)
    }

    /// Merges entries from other nodes, and forwards the new entries.
    pub fn on_evictions(&mut self, now: Now, entries: Vec<Eviction>, out: Out<'_>) {
        let entries: Vec<Eviction> = entries.into_iter().filter(|entry| self.evictions.merge(entry.clone())).collect();
        if !entries.is_empty() {
            self.apply_evictions(now, &entries, out);
        }
    }

    /// Persists new entries, enforces them and forwards them.
    fn apply_evictions(&mut self, now: Now, entries: &[Eviction], out: Out<'_>) {
        self.persist(out);
        for (name, _) in self.peers.iter().filter(|(_, peer)| peer.up) {
            out.push(Effect::send(name, Payload::Evictions(entries.to_vec())));
        }
        for entry in entries {
            out.push(Effect::Changed { name: entry.name.clone() });
        }
        out.push(Effect::Refuse { evicted: self.evictions.reasons() });
        self.arm_batch(now, out);
    }
}

#[cfg(test)]
mod tests {
    use alloc::{format, string::String};

    use super::{EvictionError, Evictions, MAX_ENTRIES};
    use crate::{types::NodeName, wire::Eviction};

    fn name(i: usize) -> NodeName {
        NodeName::new(&format!("n{i}")).unwrap()
    }

    #[test]
    fn higher_stamp_wins_in_any_order() {
        let mut evictions = Evictions::default();
        let first = evictions.change(&name(1), true, String::new()).unwrap();
        let lifted = evictions.change(&name(1), false, String::new()).unwrap();
        assert!(!evictions.merge(first));
        assert!(evictions.names().is_empty());
        assert_eq!(evictions.change(&name(1), false, String::new()), Err(EvictionError::WrongState));
        assert!(!evictions.merge(lifted));
    }

    #[test]
    fn l1_full_table_drops_only_readmissions() {
        let mut evictions = Evictions::default();
        for i in 0..MAX_ENTRIES {
            evictions.change(&name(i), true, String::new()).unwrap();
        }
        let more = Eviction { name: name(MAX_ENTRIES), stamp: 1, evicted: true, reason: String::new() };
        assert!(!evictions.merge(more.clone()));
        evictions.change(&name(7), false, String::new()).unwrap();
        assert!(evictions.merge(more));
        assert_eq!(evictions.entries.len(), MAX_ENTRIES);
    }
}
