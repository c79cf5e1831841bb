//! Maps node names to numbers. Everything that is recomputed with each change uses numbers instead of names.
//!
//! The numbers are local to this node. Every order and choice depends on names or their hashes, so all nodes come to
//! the same result whatever their numbers are.

use alloc::{collections::BTreeMap, vec, vec::Vec};
use core::hash::Hasher;

use siphasher::sip::SipHasher13;

use crate::types::NodeName;

/// Number of rings in the overlay.
pub const RINGS: usize = 4;

/// A set of nodes: whether each number is in it.
pub type NodeSet = Vec<bool>;

/// The nodes that reports and views mention, numbered in order of first appearance.
#[derive(Clone, Debug, Default)]
pub struct Roster {
    numbers: BTreeMap<NodeName, u32>,
    names: Vec<NodeName>,
    /// The position of each node in the order of the names.
    ordinals: Vec<u32>,
    /// The numbers in the order of their names.
    sorted: Vec<u32>,
    /// The position of each node in each ring.
    hashes: Vec<[u64; RINGS]>,
    /// Each ring: the numbers in the order of their hashes.
    rings: [Vec<u32>; RINGS],
}

/// One list for each number, stored consecutively.
#[derive(Clone, Debug, Default)]
pub struct AdjacencyLists {
    ends: Vec<u32>,
    items: Vec<u32>,
}

impl AdjacencyLists {
    /// The list of a number.
    pub fn get(&self, number: usize) -> &[u32] {
        let Some(&end) = self.ends.get(number) else { return &[] };
        let start = if number == 0 { 0 } else { self.ends[number - 1] };
        &self.items[start as usize..end as usize]
    }

    /// Builds the lists from `(owner, item)` pairs. The items of each list keep the given order.
    pub fn collect(size: usize, pairs: &[(u32, u32)]) -> Self {
        let mut ends = vec![0; size];
        for &(owner, _) in pairs {
            ends[owner as usize] += 1;
        }
        let mut end = 0;
        for count in &mut ends {
            end += core::mem::replace(count, end);
        }
        let mut items = vec![0; pairs.len()];
        for &(owner, item) in pairs {
            items[ends[owner as usize] as usize] = item;
            ends[owner as usize] += 1;
        }
        Self { ends, items }
    }
}

fn hash(ring: usize, name: &NodeName) -> u64 {
    let mut hasher = SipHasher13::new_with_keys(ring as u64, 0);
    hasher.write(name.as_str().as_bytes());
    hasher.finish()
}

impl Roster {
    /// Returns the number of a name, and assigns one if needed.
    pub fn intern(&mut self, name: &NodeName) -> usize {
        if let Some(&number) = self.numbers.get(name) {
            return number as usize;
        }
        let number = self.names.len();
        self.numbers.insert(name.clone(), number as u32);
        self.names.push(name.clone());
        self.hashes.push(core::array::from_fn(|ring| hash(ring, name)));
        for ring in 0..RINGS {
            let index = self.ring_position(ring, number);
            self.rings[ring].insert(index, number as u32);
        }
        let ordinal = self.sorted.partition_point(|&other| self.names[other as usize] < *name);
        self.sorted.insert(ordinal, number as u32);
        self.ordinals.push(0);
        for (position, &number) in self.sorted.iter().enumerate().skip(ordinal) {
            self.ordinals[number as usize] = position as u32;
        }
        number
    }

    /// The number of a name, if it has one.
    pub fn number(&self, name: &NodeName) -> Option<usize> {
        self.numbers.get(name).map(|&number| number as usize)
    }

    /// The name of a number.
    pub fn name(&self, number: usize) -> &NodeName {
        &self.names[number]
    }

    /// The position of a node in the order of the names.
    pub fn ordinal(&self, number: usize) -> u32 {
        self.ordinals[number]
    }

    /// All numbers in the order of their names.
    pub fn sorted(&self) -> impl Iterator<Item = usize> {
        self.sorted.iter().map(|&number| number as usize)
    }

    /// Returns the number of nodes.
    pub fn len(&self) -> usize {
        self.names.len()
    }

    /// A ring: all numbers in the order of their hashes.
    pub fn ring(&self, ring: usize) -> &[u32] {
        &self.rings[ring]
    }

    /// The number of nodes before a node in a ring.
    pub fn ring_position(&self, ring: usize, number: usize) -> usize {
        let key = |number: usize| (self.hashes[number][ring], &self.names[number]);
        self.rings[ring].partition_point(|&other| key(other as usize) < key(number))
    }
}

#[cfg(test)]
mod tests {
    use alloc::{format, vec::Vec};

    use super::Roster;
    use crate::types::NodeName;

    #[test]
    fn insertion_order_does_not_affect_rings() {
        let names: Vec<NodeName> = (0..40).map(|i| NodeName::new(&format!("n{}", i * 7 % 40)).unwrap()).collect();
        let (mut forward, mut backward) = (Roster::default(), Roster::default());
        for name in &names {
            forward.intern(name);
        }
        for name in names.iter().rev().chain(&names) {
            backward.intern(name);
        }
        assert_eq!((forward.len(), backward.len()), (40, 40));
        let ring_names = |roster: &Roster, ring: usize| -> Vec<NodeName> {
            roster.ring(ring).iter().map(|&number| roster.name(number as usize).clone()).collect()
        };
        for ring in 0..super::RINGS {
            assert_eq!(ring_names(&forward, ring), ring_names(&backward, ring));
        }
        let sorted: Vec<_> = forward.sorted().map(|number| forward.name(number)).collect();
        assert!(sorted.is_sorted() && forward.sorted().enumerate().all(|(i, n)| forward.ordinal(n) as usize == i));
    }
}
