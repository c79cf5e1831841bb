//! Applies the messages of watches to the entries of a cache.

use std::collections::BTreeMap;

use quorate_proto::v1::{self, watch_names_response::Message as Names, watch_values_response::Message as Values};

/// A message that can feed a cache.
pub(super) trait Update: Send + 'static {
    /// Data of one path.
    type Entry;

    /// Returns the revision after this message; none if more of its snapshot or transaction follows.
    fn completed_revision(&self) -> Option<u64>;

    /// Returns false if the message concerns no entry.
    fn apply(self, entries: &mut BTreeMap<String, Self::Entry>) -> bool;
}

impl Update for v1::WatchValuesResponse {
    type Entry = v1::Value;

    fn completed_revision(&self) -> Option<u64> {
        revision_at(&self.cursor, self.header.as_ref())
    }

    fn apply(self, entries: &mut BTreeMap<String, v1::Value>) -> bool {
        match self.message {
            Some(Values::Snapshot(snapshot)) => {
                if snapshot.first {
                    entries.clear();
                }
                entries.extend(snapshot.values.into_iter().map(|value| (value.path.clone(), value)));
            }
            Some(Values::Put(value)) => drop(entries.insert(value.path.clone(), value)),
            Some(Values::Deleted(deleted)) => drop(entries.remove(&deleted.path)),
            Some(Values::Bookmark(_)) | None => return false,
        }
        true
    }
}

impl Update for v1::WatchNamesResponse {
    type Entry = Vec<v1::Binding>;

    fn completed_revision(&self) -> Option<u64> {
        revision_at(&self.cursor, self.header.as_ref())
    }

    fn apply(self, entries: &mut BTreeMap<String, Self::Entry>) -> bool {
        match self.message {
            Some(Names::Snapshot(snapshot)) => {
                if snapshot.first {
                    entries.clear();
                }
                for binding in snapshot.bindings {
                    entries.entry(binding.path.clone()).or_default().push(binding);
                }
            }
            Some(Names::Bound(binding)) => {
                let holders = entries.entry(binding.path.clone()).or_default();
                match holders.iter_mut().find(|holder| holder.session_id == binding.session_id) {
                    Some(holder) => *holder = binding,
                    None => holders.push(binding),
                }
            }
            Some(Names::Unbound(unbound)) => {
                let binding = unbound.binding.unwrap_or_default();
                let Some(holders) = entries.get_mut(&binding.path) else { return false };
                holders.retain(|holder| holder.session_id != binding.session_id);
                if holders.is_empty() {
                    entries.remove(&binding.path);
                }
            }
            Some(Names::Bookmark(_)) | None => return false,
        }
        true
    }
}

fn revision_at(cursor: &str, header: Option<&v1::ResponseHeader>) -> Option<u64> {
    (!cursor.is_empty()).then(|| header.map_or(0, |header| header.revision))
}
