//! An ordered map whose copies share their entries. A copy takes constant time, so no step of a node grows with the state (L2).

use core::{
    borrow::Borrow,
    fmt,
    ops::Bound::{Included, Unbounded},
};

use rpds::RedBlackTreeMapSync;

/// A persistent map with the methods of a `BTreeMap`. The first change of an entry after a copy clones that entry.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct SharedMap<K: Ord, V>(RedBlackTreeMapSync<K, V>);

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    pub fn len(&self) -> usize {
        self.0.size()
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.0.get(key)
    }

    pub fn contains_key(&self, key: &K) -> bool {
        self.0.contains_key(key)
    }

    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.0.get_mut(key)
    }

    /// Returns the value of a key. Inserts `new()` first if there is none.
    pub fn get_or_insert(&mut self, key: &K, new: impl FnOnce() -> V) -> &mut V {
        if !self.0.contains_key(key) {
            self.0.insert_mut(key.clone(), new());
        }
        self.0.get_mut(key).expect("the key was just inserted")
    }

    pub fn insert(&mut self, key: K, value: V) {
        self.0.insert_mut(key, value);
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let value = self.0.get(key)?.clone();
        self.0.remove_mut(key);
        Some(value)
    }

    pub fn pop_first(&mut self) -> Option<(K, V)> {
        let key = self.0.first()?.0.clone();
        self.remove(&key).map(|value| (key, value))
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> {
        self.0.iter()
    }

    /// Returns the entries from this key on.
    pub fn iter_from<'a, Q: Ord + ?Sized>(&'a self, key: &'a Q) -> impl Iterator<Item = (&'a K, &'a V)>
    where
        K: Borrow<Q>,
    {
        self.0.range::<Q, _>((Included(key), Unbounded))
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.0.values()
    }
}

impl<K: Ord + Clone> SharedMap<K, usize> {
    /// Changes the count of a key. A key is in the map only while its count is positive.
    pub fn count(&mut self, key: &K, change: isize) {
        let count = self.get_or_insert(key, || 0);
        *count = count.strict_add_signed(change);
        if *count == 0 {
            self.0.remove_mut(key);
        }
    }
}

impl<K: Ord, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self(RedBlackTreeMapSync::new_sync())
    }
}

impl<K: Ord + fmt::Debug, V: fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_map().entries(&self.0).finish()
    }
}
