//! The permissions that requests need. The key `/a/b`, and also `a/b`, lies in the spaces of the path `etcd/a/b`.

use alloc::{format, string::String, vec::Vec};

use super::{KeyRange, Operation, Txn};
use crate::{
    access::{Need, PathAccess, Right},
    types::{MAX_PATH_BYTES, Path},
};

/// The space that encloses all keys.
pub const ACCESS_SPACE: &str = "etcd";

/// Returns a key as the text of a path, as far as a path can have it. Also returns whether that is the whole key.
fn path_text(key: &[u8]) -> (String, bool) {
    let key = key.strip_prefix(b"/").unwrap_or(key);
    let text = key[..key.len().min(MAX_PATH_BYTES)].utf8_chunks().next().map_or("", |chunk| chunk.valid());
    (format!("{ACCESS_SPACE}/{text}"), text.len() == key.len())
}

impl KeyRange {
    /// Returns the permission to read or write the whole range.
    #[must_use]
    pub fn need(&self, access: PathAccess) -> Need {
        let Some(key) = self.single_key() else {
            let (prefix, _) = path_text(self.common_prefix());
            return if access == PathAccess::Use { Need::UseAll(prefix) } else { Need::SeeAll(prefix) };
        };
        // Spaces are valid paths, so the valid segments at the start decide.
        let (text, is_whole) = path_text(key);
        let mut ends = is_whole.then_some(text.len()).into_iter().chain(text.rmatch_indices('/').map(|(end, _)| end));
        let path = ends.find_map(|end| Path::new(&text[..end]).ok());
        Need::Path(path.expect("the enclosing space is a valid path"), access)
    }
}

impl Txn {
    /// Returns the permissions that the comparisons and all branches need.
    #[must_use]
    pub fn needs(&self) -> Vec<Need> {
        let mut needs: Vec<Need> = self.compare.iter().map(|compare| compare.range.need(PathAccess::See)).collect();
        for operation in self.success.iter().chain(&self.failure) {
            match operation {
                Operation::Range(query) => needs.push(query.range.need(PathAccess::See)),
                Operation::Put(put) => needs.push(KeyRange::key(&put.key).need(PathAccess::Use)),
                Operation::Delete { range, .. } => needs.push(range.need(PathAccess::Use)),
                Operation::Txn(nested) => needs.extend(nested.needs()),
            }
        }
        let reads = |operation: &Operation| match operation {
            Operation::Range(_) => true,
            Operation::Put(put) => put.with_previous,
            Operation::Delete { with_previous, .. } => *with_previous,
            Operation::Txn(_) => false,
        };
        let sees_keys = !self.compare.is_empty() || self.success.iter().chain(&self.failure).any(reads);
        needs.extend(sees_keys.then_some(Need::Right(Right::See)));
        needs.dedup();
        needs
    }
}
