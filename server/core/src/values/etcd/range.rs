//! Ranges of keys.

use alloc::vec::Vec;

/// The keys from `start` up to but without `end`, in the order of their bytes. The default is the range of all keys.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KeyRange {
    /// The first key.
    pub start: Vec<u8>,
    /// The first key after the range; none if the range has no end.
    pub end: Option<Vec<u8>>,
}

impl KeyRange {
    /// Reads a range in etcd's notation: an empty end selects one key, and a zero byte selects all later keys.
    #[must_use]
    pub fn new(key: Vec<u8>, range_end: Vec<u8>) -> Self {
        match range_end.as_slice() {
            [] => Self::key(&key),
            [0] => Self { start: key, end: None },
            _ => Self { start: key, end: Some(range_end) },
        }
    }

    /// Returns the range of one key.
    #[must_use]
    pub fn key(key: &[u8]) -> Self {
        Self { start: key.to_vec(), end: Some([key, &[0]].concat()) }
    }

    /// Returns the range of all keys with a prefix.
    #[must_use]
    pub fn prefix(prefix: &[u8]) -> Self {
        let last = prefix.iter().rposition(|byte| *byte < u8::MAX);
        Self { start: prefix.to_vec(), end: last.map(|last| [&prefix[..last], &[prefix[last] + 1]].concat()) }
    }

    /// Returns the key and the end in etcd's notation.
    #[must_use]
    pub fn into_bounds(self) -> (Vec<u8>, Vec<u8>) {
        let start = if self.start.is_empty() { [0].into() } else { self.start };
        (start, self.end.unwrap_or_else(|| [0].into()))
    }

    /// Returns the only key of the range, if it has exactly one.
    #[must_use]
    pub fn single_key(&self) -> Option<&[u8]> {
        self.end.as_ref()?.strip_suffix(&[0]).filter(|key| *key == self.start)
    }

    /// Returns whether the range has this key.
    #[must_use]
    pub fn contains(&self, key: &[u8]) -> bool {
        key >= self.start.as_slice() && self.end.as_deref().is_none_or(|end| key < end)
    }

    /// Returns whether no key can be in the range.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        !self.contains(&self.start)
    }

    /// Returns the longest prefix that all keys of the range have.
    pub(super) fn common_prefix(&self) -> &[u8] {
        let end = self.end.as_deref();
        let shared = self.start.iter().zip(end.unwrap_or_default()).take_while(|(a, b)| a == b).count();
        // The range of the prefix `a/` ends at `a0`.
        let is_next = |end: &[u8]| {
            end.len() == shared + 1 && self.start.get(shared).and_then(|byte| byte.checked_add(1)) == Some(end[shared])
        };
        &self.start[..shared + usize::from(end.is_some_and(is_next))]
    }

    /// Returns the smallest range that has both ranges.
    pub(super) fn span(self, other: &Self) -> Self {
        let end = self.end.zip(other.end.clone()).map(|(a, b)| a.max(b));
        Self { start: self.start.min(other.start.clone()), end }
    }
}
