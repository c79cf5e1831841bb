//! The stored state of a cluster's seat, as durable values below one path.
//!
//! ```text
//!   identity, promises, halted, views, peers     one value each
//!   known-certificates                           see `known_sites`
//!   number                                       the number of the last seat
//!   log                                          the number of the present log
//!   log/<number>/state/<piece>                   its state at the beginning
//!   log/<number>/<revision>                      entries from this revision on
//! ```
//!
//! Related changes are written together. A new log is written beside the old log before it replaces that log.

use std::{collections::BTreeMap, io, sync::Arc};

use prost::Message;
use quorate_agent_config::Config;
use quorate_agent_wire::{WireError, parts};
use quorate_core::{
    DurableState,
    coordination::{LogChange, Record, SavedLog},
    integration::{SavedViews, ViewMark},
    seat::{SeatChange, SeatState, next_number},
    types::{Address, Epoch, Features, Incarnation, NodeName, Revision, ViewRecord},
    wire::Entry,
};
use quorate_paged_store::{Edit, MAX_BYTES, MAX_EDITS, PageBackend};
use quorate_proto::store::v1 as pb;

/// Approximate size of one value, in bytes. A single entry or record may be larger.
const CHUNK_BYTES: usize = 512 * 1024;
/// Maximum number of entries or records in one value, as in any list.
const MAX_CHUNK_ITEMS: usize = 5000;

/// Writes the changes of the seat's stored state.
pub struct SeatStore {
    backend: Arc<dyn PageBackend>,
    prefix: String,
    /// Number of the current log.
    log_number: u64,
}

impl SeatStore {
    /// Reads the stored state.
    ///
    /// # Errors
    /// The errors of the `PageBackend`, and [`io::ErrorKind::InvalidData`] for data that is damaged or of a later version.
    pub fn open(backend: Arc<dyn PageBackend>, prefix: String) -> io::Result<(Self, SeatState)> {
        let mut store = Self { backend, prefix, log_number: 0 };
        let mut state = SeatState::default();
        if let Some(from) = store.get::<pb::SeatPromises>(Config::PROMISES_SEGMENT)? {
            state.durable = promises(from).map_err(|error| store.invalid_data(Config::PROMISES_SEGMENT, &error))?;
        }
        if let Some(from) = store.get::<pb::SeatHalted>("halted")? {
            state.halted = Epoch(from.epoch);
        }
        if let Some(from) = store.get::<pb::SeatViews>("views")? {
            state.views = views(from).map_err(|error| store.invalid_data("views", &error))?;
        }
        if let Some(from) = store.get::<pb::SeatPeers>("peers")? {
            state.peers = peers(from).map_err(|error| store.invalid_data("peers", &error))?;
        }
        if let Some(from) = store.get::<pb::SeatLog>("log")? {
            store.log_number = from.number;
            state.log = Some(store.read_log(Revision(from.sure_revision))?);
        }
        Ok((store, state))
    }

    /// Stores and returns the number of a seat that begins under this epoch of the cluster.
    ///
    /// # Errors
    /// The errors of the `PageBackend`.
    pub fn next_seat_number(&self, epoch: Epoch) -> io::Result<Epoch> {
        let number = next_number(Epoch(self.get("number")?.unwrap_or_default()), epoch);
        self.put([(self.path("number"), Some(number.0.encode_to_vec().into()))])?;
        Ok(number)
    }

    /// Writes changes, in order. After an error, some of the first changes may have been written.
    ///
    /// # Errors
    /// The errors of the `PageBackend`.
    pub fn write(&mut self, changes: Vec<SeatChange>) -> io::Result<()> {
        let previous_log = self.log_number;
        let mut edits = BTreeMap::new();
        for change in changes {
            self.add_change(change, &mut edits)?;
            if edits.len() > MAX_EDITS / 2 || total_bytes(&edits) > CHUNK_BYTES {
                self.put(std::mem::take(&mut edits))?;
            }
        }
        self.put(edits)?;
        if self.log_number == previous_log { Ok(()) } else { self.remove_old_logs() }
    }

    fn add_change(&mut self, change: SeatChange, edits: &mut BTreeMap<String, Option<Arc<[u8]>>>) -> io::Result<()> {
        let SeatChange { durable, halted, log, views, peers } = change;
        let mut set = |name: &str, value: Vec<u8>| edits.insert(self.path(name), Some(value.into()));
        if let Some(durable) = durable {
            set(Config::PROMISES_SEGMENT, promises_to_pb(&durable).encode_to_vec());
        }
        if let Some(halted) = halted {
            set("halted", pb::SeatHalted { epoch: halted.0 }.encode_to_vec());
        }
        if let Some(views) = views {
            set("views", views_to_pb(&views).encode_to_vec());
        }
        if let Some(peers) = peers {
            set("peers", peers_to_pb(peers).encode_to_vec());
        }
        match log {
            None => {}
            Some(LogChange::Delete) => drop(edits.insert(self.path("log"), None)),
            Some(LogChange::Append(entries)) => self.add_entries(&entries, edits),
            Some(LogChange::Replace(whole)) => {
                self.log_number += 1;
                let state = split_into_chunks(whole.records.iter().map(parts::record_to_pb));
                for (number, records) in state.into_iter().enumerate() {
                    let value = pb::SeatRecords { records }.encode_to_vec();
                    self.put([(
                        self.path(&format!("log/{}/state/{number:08x}", self.log_number)),
                        Some(value.into()),
                    )])?;
                }
                let mut first = BTreeMap::new();
                self.add_entries(&whole.entries, &mut first);
                first.into_iter().try_for_each(|edit| self.put([edit]))?;
                let log = pb::SeatLog { number: self.log_number, sure_revision: whole.committed.0 };
                edits.insert(self.path("log"), Some(log.encode_to_vec().into()));
            }
        }
        Ok(())
    }

    fn add_entries(&self, entries: &[Arc<Entry>], edits: &mut BTreeMap<String, Option<Arc<[u8]>>>) {
        for entries in split_into_chunks(entries.iter().map(|entry| parts::entry_to_pb(entry))) {
            let first = entries.first().map_or(0, |first| first.revision);
            let path = self.path(&format!("log/{}/{first:016x}", self.log_number));
            edits.insert(path, Some(pb::SeatEntries { entries }.encode_to_vec().into()));
        }
    }

    fn read_log(&self, committed: Revision) -> io::Result<SavedLog> {
        let prefix = self.path(&format!("log/{}/", self.log_number));
        let (mut records, mut entries): (Vec<Record>, Vec<Arc<Entry>>) = Default::default();
        let mut paths = self.backend.paths(&prefix)?;
        paths.sort_unstable();
        for path in paths {
            let name = path.strip_prefix(&self.path("")).unwrap_or(&path).to_owned();
            let invalid_data = |error: WireError| self.invalid_data(&name, &error);
            if name.contains("/state/") {
                for record in self.get::<pb::SeatRecords>(&name)?.unwrap_or_default().records {
                    records.push(parts::record(record).map_err(invalid_data)?);
                }
            } else {
                for entry in self.get::<pb::SeatEntries>(&name)?.unwrap_or_default().entries {
                    entries.push(parts::entry(entry).map_err(invalid_data)?);
                }
            }
        }
        let log = SavedLog { committed, records, entries };
        let in_order = log.entries.windows(2).all(|pair| pair[0].revision.next() == pair[1].revision);
        if log.mark().is_none() || !in_order {
            return Err(self.invalid_data("log", &"something is missing in it"));
        }
        Ok(log)
    }

    /// Removes all logs except the current log.
    fn remove_old_logs(&self) -> io::Result<()> {
        let current = self.path(&format!("log/{}/", self.log_number));
        let mut old = self.backend.paths(&self.path("log/"))?;
        old.retain(|path| !path.starts_with(&current));
        old.chunks(MAX_EDITS).try_for_each(|chunk| self.put(chunk.iter().map(|path| (path.clone(), None))))
    }

    fn put(&self, edits: impl IntoIterator<Item = Edit>) -> io::Result<()> {
        let edits: Vec<Edit> = edits.into_iter().collect();
        debug_assert!(edits.len() <= MAX_EDITS);
        if edits.is_empty() { Ok(()) } else { self.backend.put(edits) }
    }

    fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.prefix)
    }

    fn get<M: Message + Default>(&self, name: &str) -> io::Result<Option<M>> {
        let bytes = self.backend.get(&self.path(name))?;
        bytes.map(|bytes| M::decode(&*bytes).map_err(|error| self.invalid_data(name, &error))).transpose()
    }

    fn invalid_data(&self, name: &str, error: &dyn std::fmt::Display) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, format!("{}: {error}", self.path(name)))
    }
}

impl std::fmt::Debug for SeatStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SeatStore").field("prefix", &self.prefix).finish_non_exhaustive()
    }
}

fn total_bytes(edits: &BTreeMap<String, Option<Arc<[u8]>>>) -> usize {
    let size = edits.iter().map(|(path, value)| path.len() + value.as_ref().map_or(0, |value| value.len())).sum();
    debug_assert!(size <= MAX_BYTES);
    size
}

/// Splits messages into lists that each fit into one value.
fn split_into_chunks<M: Message>(messages: impl Iterator<Item = M>) -> Vec<Vec<M>> {
    let (mut chunks, mut bytes) = (Vec::<Vec<M>>::new(), usize::MAX);
    for message in messages {
        let size = message.encoded_len();
        match chunks.last_mut().filter(|last| last.len() < MAX_CHUNK_ITEMS && bytes.saturating_add(size) <= CHUNK_BYTES)
        {
            Some(last) => last.push(message),
            None => {
                chunks.push(vec![message]);
                bytes = 0;
            }
        }
        bytes += size;
    }
    chunks
}

fn promises_to_pb(durable: &DurableState) -> pb::SeatPromises {
    pb::SeatPromises {
        promised_incarnation: durable.promised.0,
        evictions: Some(parts::evictions_to_pb(durable.evictions.iter())),
        cluster_uid: parts::maybe_uid_to_pb(durable.cluster),
        features_used: durable.features_used.0,
    }
}

fn promises(from: pb::SeatPromises) -> Result<DurableState, WireError> {
    Ok(DurableState {
        promised: Incarnation(from.promised_incarnation),
        evictions: parts::evictions(from.evictions.unwrap_or_default())?.into_iter().collect(),
        cluster: parts::maybe_uid("promises.cluster_uid", &from.cluster_uid)?,
        features_used: Features(from.features_used),
        ..DurableState::default()
    })
}

/// Encodes as many of the newest views as fit into one value. The peers know the other views.
fn views_to_pb(saved: &SavedViews) -> pb::SeatViews {
    let (mut views, mut free_bytes) = (Vec::new(), CHUNK_BYTES);
    let is_current = |view: &&Arc<ViewRecord>| Some(&view.id) == saved.mark.view.as_ref();
    let others = saved.views.iter().rev().filter(|view| !is_current(view));
    for view in saved.views.iter().filter(is_current).chain(others) {
        let view = parts::view_to_pb(view);
        let Some(remaining) = free_bytes.checked_sub(view.encoded_len()).filter(|_| views.len() < MAX_CHUNK_ITEMS)
        else {
            break;
        };
        free_bytes = remaining;
        views.push(view);
    }
    views.reverse();
    pb::SeatViews { view: saved.mark.view.as_ref().map(parts::view_id_to_pb), stable: saved.mark.stable, views }
}

fn views(from: pb::SeatViews) -> Result<SavedViews, WireError> {
    let view = from.view.map(|view| parts::view_id("views.view", Some(view))).transpose()?;
    let mut views: Vec<Arc<ViewRecord>> = from.views.into_iter().map(parts::view).collect::<Result<_, _>>()?;
    views.sort_by(|a, b| a.id.cmp(&b.id));
    Ok(SavedViews { mark: ViewMark { view, stable: from.stable }, views })
}

fn peers_to_pb(peers: BTreeMap<NodeName, Vec<Address>>) -> pb::SeatPeers {
    let encode = |(name, addresses): (NodeName, Vec<Address>)| pb::SeatPeer {
        name: name.to_string(),
        addresses: addresses.iter().map(Address::to_string).collect(),
    };
    pb::SeatPeers { peers: peers.into_iter().map(encode).collect() }
}

fn peers(from: pb::SeatPeers) -> Result<BTreeMap<NodeName, Vec<Address>>, WireError> {
    let decode = |from: pb::SeatPeer| {
        let addresses = from.addresses.iter().map(|address| Address::new(address)).collect();
        Ok((parts::name("peers.name", &from.name)?, addresses))
    };
    from.peers.into_iter().map(decode).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_core::{types::SessionId, wire::EntryKind};
    use quorate_paged_store::MemoryBackend;

    use super::*;

    fn entries(revisions: std::ops::RangeInclusive<u64>) -> Vec<Arc<Entry>> {
        let kind = EntryKind::Expire(SessionId::default());
        let entry = |revision| Arc::new(Entry { revision: Revision(revision), epoch: Epoch(2), kind: kind.clone() });
        revisions.map(entry).collect()
    }

    fn head(revision: u64) -> Record {
        let (origin, epoch, revision) = (Epoch(1), Epoch(1), Revision(revision));
        Record::Head {
            origin,
            epoch,
            begin: None,
            revision,
            generations: 0,
            held_off: false,
            rules_revision: 0,
            has_barrier_results: false,
        }
    }

    #[test]
    fn h9_next_seat_reads_the_written_state() {
        let backend = MemoryBackend::default();
        let open = || SeatStore::open(Arc::new(backend.clone()), "seat".into()).unwrap();
        let (mut store, mut expected) = open();
        assert_eq!(expected, SeatState::default());
        let whole = SavedLog { committed: Revision(3), records: vec![head(4)], entries: entries(5..=6) };
        let peers = BTreeMap::from([(NodeName::new("paris").unwrap(), vec![Address::new("10.0.0.1:7701")])]);
        let changes = [
            SeatChange {
                durable: Some(DurableState { promised: Incarnation(7), ..DurableState::default() }),
                ..SeatChange::default()
            },
            SeatChange {
                log: Some(LogChange::Replace(whole.clone())),
                halted: Some(Epoch(1)),
                ..SeatChange::default()
            },
            SeatChange {
                log: Some(LogChange::Append(entries(7..=20_000))),
                peers: Some(peers),
                ..SeatChange::default()
            },
            SeatChange { log: Some(LogChange::Replace(whole)), ..SeatChange::default() },
            SeatChange { log: Some(LogChange::Append(entries(7..=7))), ..SeatChange::default() },
            SeatChange { log: Some(LogChange::Delete), ..SeatChange::default() },
        ];
        for change in changes {
            expected.apply(change.clone());
            store.write(vec![change]).unwrap();
            assert_eq!(open().1, expected);
        }
        assert!(backend.paths("seat/log/").unwrap().len() < 4, "earlier logs are removed");
    }

    #[test]
    fn h9_seat_number_rises_within_an_epoch() {
        let backend = MemoryBackend::default();
        let open = || SeatStore::open(Arc::new(backend.clone()), "seat".into()).unwrap().0;
        assert_eq!([3, 3, 4, 9].map(|epoch| open().next_seat_number(Epoch(epoch)).unwrap().0), [3, 4, 5, 9]);
    }

    #[test]
    fn many_changes_are_written_at_once() {
        let backend = MemoryBackend::default();
        let (mut store, _) = SeatStore::open(Arc::new(backend.clone()), "seat".into()).unwrap();
        let change = |epoch| SeatChange { halted: Some(Epoch(epoch)), ..SeatChange::default() };
        store.write((1..=100).map(change).collect()).unwrap();
        assert_eq!(backend.take_stats().puts, 1);
        assert_eq!(SeatStore::open(Arc::new(backend), "seat".into()).unwrap().1.halted, Epoch(100));
    }
}
