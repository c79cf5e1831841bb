//! The stored state of a cluster's seat, as durable values below one path.
//!
//! ```text
//!   identity, promises, halted, views, peers     one value each
//!   number                                       the number of the last seat
//!   log                                          the number of the present log
//!   log/<number>/state/<piece>                   its state at the beginning
//!   log/<number>/<revision>                      entries from this revision on
//! ```
//!
//! Related changes are written together. A new log is written beside the old log before it replaces that log.

use std::{collections::BTreeMap, io, sync::Arc};

use prost::Message;
use quorate_core::{
    Durable,
    coordination::{LogChange, Record, SavedLog},
    integration::{SavedViews, ViewMark},
    seat::{Change, Kept, next_number},
    types::{Address, Epoch, Features, Incarnation, NodeName, Revision, ViewRecord},
    wire::Entry,
};
use quorate_proto::store::v1 as pb;
use quorate_volume::{Edit, MAX_BYTES, MAX_EDITS, Shelf};

use crate::{
    config::Config,
    wire::{WireError, parts},
};

/// Approximate size of one value, in bytes. A single entry or record may be larger.
const PIECE: usize = 512 * 1024;
/// Maximum number of entries or records in one value, as in any list.
const LIST: usize = 5000;

/// Writes the changes of the seat's stored state.
pub struct Ledger {
    shelf: Arc<dyn Shelf>,
    prefix: String,
    /// Number of the current log.
    log: u64,
}

impl Ledger {
    /// Reads the stored state.
    ///
    /// # Errors
    /// The errors of the `Shelf`, and [`io::ErrorKind::InvalidData`] for data that is damaged or of a later version.
    pub fn open(shelf: Arc<dyn Shelf>, prefix: String) -> io::Result<(Self, Kept)> {
        let mut ledger = Self { shelf, prefix, log: 0 };
        let mut kept = Kept::default();
        if let Some(from) = ledger.get::<pb::SeatPromises>(Config::PROMISES_SEGMENT)? {
            kept.durable = promises(from).map_err(|why| ledger.misfit(Config::PROMISES_SEGMENT, &why))?;
        }
        if let Some(from) = ledger.get::<pb::SeatHalted>("halted")? {
            kept.halted = Epoch(from.epoch);
        }
        if let Some(from) = ledger.get::<pb::SeatViews>("views")? {
            kept.views = views(from).map_err(|why| ledger.misfit("views", &why))?;
        }
        if let Some(from) = ledger.get::<pb::SeatPeers>("peers")? {
            kept.peers = peers(from).map_err(|why| ledger.misfit("peers", &why))?;
        }
        if let Some(from) = ledger.get::<pb::SeatLog>("log")? {
            ledger.log = from.number;
            kept.log = Some(ledger.read_log(Revision(from.sure_revision))?);
        }
        Ok((ledger, kept))
    }

    /// Stores and returns the number of a seat that begins under this epoch of the cluster.
    ///
    /// # Errors
    /// The errors of the `Shelf`.
    pub fn number_seat(&self, epoch: Epoch) -> io::Result<Epoch> {
        let number = next_number(Epoch(self.get("number")?.unwrap_or_default()), epoch);
        self.put([(self.path("number"), Some(number.0.encode_to_vec().into()))])?;
        Ok(number)
    }

    /// Writes changes, in order. After an error, some of the first changes may have been written.
    ///
    /// # Errors
    /// The errors of the `Shelf`.
    pub fn write(&mut self, changes: Vec<Change>) -> io::Result<()> {
        let before = self.log;
        let mut edits = BTreeMap::new();
        for change in changes {
            self.edit(change, &mut edits)?;
            if edits.len() > MAX_EDITS / 2 || size(&edits) > PIECE {
                self.put(std::mem::take(&mut edits))?;
            }
        }
        self.put(edits)?;
        if self.log == before { Ok(()) } else { self.tidy() }
    }

    fn edit(&mut self, change: Change, edits: &mut BTreeMap<String, Option<Arc<[u8]>>>) -> io::Result<()> {
        let Change { durable, halted, log, views, peers } = change;
        let mut set = |name: &str, value: Vec<u8>| edits.insert(self.path(name), Some(value.into()));
        if let Some(durable) = durable {
            set(Config::PROMISES_SEGMENT, promises_out(&durable).encode_to_vec());
        }
        if let Some(halted) = halted {
            set("halted", pb::SeatHalted { epoch: halted.0 }.encode_to_vec());
        }
        if let Some(views) = views {
            set("views", views_out(&views).encode_to_vec());
        }
        if let Some(peers) = peers {
            set("peers", peers_out(peers).encode_to_vec());
        }
        match log {
            None => {}
            Some(LogChange::Gone) => drop(edits.insert(self.path("log"), None)),
            Some(LogChange::More(entries)) => self.add(&entries, edits),
            Some(LogChange::Whole(whole)) => {
                self.log += 1;
                let state = pieces(whole.records.iter().map(parts::record_out));
                for (number, records) in state.into_iter().enumerate() {
                    let value = pb::SeatRecords { records }.encode_to_vec();
                    self.put([(self.path(&format!("log/{}/state/{number:08x}", self.log)), Some(value.into()))])?;
                }
                let mut first = BTreeMap::new();
                self.add(&whole.entries, &mut first);
                first.into_iter().try_for_each(|edit| self.put([edit]))?;
                let log = pb::SeatLog { number: self.log, sure_revision: whole.committed.0 };
                edits.insert(self.path("log"), Some(log.encode_to_vec().into()));
            }
        }
        Ok(())
    }

    fn add(&self, entries: &[Arc<Entry>], edits: &mut BTreeMap<String, Option<Arc<[u8]>>>) {
        for entries in pieces(entries.iter().map(|entry| parts::entry_out(entry))) {
            let first = entries.first().map_or(0, |first| first.revision);
            let path = self.path(&format!("log/{}/{first:016x}", self.log));
            edits.insert(path, Some(pb::SeatEntries { entries }.encode_to_vec().into()));
        }
    }

    fn read_log(&self, committed: Revision) -> io::Result<SavedLog> {
        let prefix = self.path(&format!("log/{}/", self.log));
        let (mut records, mut entries): (Vec<Record>, Vec<Arc<Entry>>) = Default::default();
        let mut paths = self.shelf.paths(&prefix)?;
        paths.sort_unstable();
        for path in paths {
            let name = path.strip_prefix(&self.path("")).unwrap_or(&path).to_owned();
            let misfit = |why: WireError| self.misfit(&name, &why);
            if name.contains("/state/") {
                for record in self.get::<pb::SeatRecords>(&name)?.unwrap_or_default().records {
                    records.push(parts::record(record).map_err(misfit)?);
                }
            } else {
                for entry in self.get::<pb::SeatEntries>(&name)?.unwrap_or_default().entries {
                    entries.push(parts::entry(entry).map_err(misfit)?);
                }
            }
        }
        let log = SavedLog { committed, records, entries };
        let in_order = log.entries.windows(2).all(|pair| pair[0].revision.next() == pair[1].revision);
        if log.mark().is_none() || !in_order {
            return Err(self.misfit("log", &"something is missing in it"));
        }
        Ok(log)
    }

    /// Removes all logs except the current log.
    fn tidy(&self) -> io::Result<()> {
        let present = self.path(&format!("log/{}/", self.log));
        let mut old = self.shelf.paths(&self.path("log/"))?;
        old.retain(|path| !path.starts_with(&present));
        old.chunks(MAX_EDITS).try_for_each(|some| self.put(some.iter().map(|path| (path.clone(), None))))
    }

    fn put(&self, edits: impl IntoIterator<Item = Edit>) -> io::Result<()> {
        let edits: Vec<Edit> = edits.into_iter().collect();
        debug_assert!(edits.len() <= MAX_EDITS);
        if edits.is_empty() { Ok(()) } else { self.shelf.put(edits) }
    }

    fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.prefix)
    }

    fn get<M: Message + Default>(&self, name: &str) -> io::Result<Option<M>> {
        let bytes = self.shelf.get(&self.path(name))?;
        bytes.map(|bytes| M::decode(&*bytes).map_err(|why| self.misfit(name, &why))).transpose()
    }

    fn misfit(&self, name: &str, why: &dyn std::fmt::Display) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, format!("{}: {why}", self.path(name)))
    }
}

impl std::fmt::Debug for Ledger {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SeatStore").field("prefix", &self.prefix).finish_non_exhaustive()
    }
}

fn size(edits: &BTreeMap<String, Option<Arc<[u8]>>>) -> usize {
    let size = edits.iter().map(|(path, value)| path.len() + value.as_ref().map_or(0, |value| value.len())).sum();
    debug_assert!(size <= MAX_BYTES);
    size
}

/// Splits messages into lists that each fit into one value.
fn pieces<M: Message>(all: impl Iterator<Item = M>) -> Vec<Vec<M>> {
    let (mut pieces, mut bytes) = (Vec::<Vec<M>>::new(), usize::MAX);
    for one in all {
        let size = one.encoded_len();
        match pieces.last_mut().filter(|last| last.len() < LIST && bytes.saturating_add(size) <= PIECE) {
            Some(last) => last.push(one),
            None => {
                pieces.push(vec![one]);
                bytes = 0;
            }
        }
        bytes += size;
    }
    pieces
}

fn promises_out(durable: &Durable) -> pb::SeatPromises {
    pb::SeatPromises {
        promised_incarnation: durable.promised.0,
        evictions: Some(parts::evictions_out(durable.evictions.iter())),
        cluster_uid: parts::maybe_uid_out(durable.cluster),
        features_used: durable.features_used.0,
    }
}

fn promises(from: pb::SeatPromises) -> Result<Durable, WireError> {
    Ok(Durable {
        promised: Incarnation(from.promised_incarnation),
        evictions: parts::evictions(from.evictions.unwrap_or_default())?.into_iter().collect(),
        cluster: parts::maybe_uid("promises.cluster_uid", &from.cluster_uid)?,
        features_used: Features(from.features_used),
    })
}

/// Encodes as many of the newest views as fit into one value. The peers know the other views.
fn views_out(saved: &SavedViews) -> pb::SeatViews {
    let (mut views, mut room) = (Vec::new(), PIECE);
    let present = |view: &&Arc<ViewRecord>| Some(&view.id) == saved.mark.view.as_ref();
    let others = saved.views.iter().rev().filter(|view| !present(view));
    for view in saved.views.iter().filter(present).chain(others) {
        let view = parts::view_out(view);
        let Some(left) = room.checked_sub(view.encoded_len()).filter(|_| views.len() < LIST) else { break };
        room = left;
        views.push(view);
    }
    views.reverse();
    pb::SeatViews { view: saved.mark.view.as_ref().map(parts::view_id_out), stable: saved.mark.stable, views }
}

fn views(from: pb::SeatViews) -> Result<SavedViews, WireError> {
    let view = from.view.map(|view| parts::view_id("views.view", Some(view))).transpose()?;
    let mut views: Vec<Arc<ViewRecord>> = from.views.into_iter().map(parts::view).collect::<Result<_, _>>()?;
    views.sort_by(|a, b| a.id.cmp(&b.id));
    Ok(SavedViews { mark: ViewMark { view, stable: from.stable }, views })
}

fn peers_out(peers: BTreeMap<NodeName, Vec<Address>>) -> pb::SeatPeers {
    let out = |(name, addresses): (NodeName, Vec<Address>)| pb::SeatPeer {
        name: name.to_string(),
        addresses: addresses.iter().map(Address::to_string).collect(),
    };
    pb::SeatPeers { peers: peers.into_iter().map(out).collect() }
}

fn peers(from: pb::SeatPeers) -> Result<BTreeMap<NodeName, Vec<Address>>, WireError> {
    let read = |from: pb::SeatPeer| {
        let addresses = from.addresses.iter().map(|address| Address::new(address)).collect();
        Ok((parts::name("peers.name", &from.name)?, addresses))
    };
    from.peers.into_iter().map(read).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_core::{types::SessionId, wire::EntryKind};
    use quorate_volume::Memory;

    use super::*;

    fn entries(revisions: std::ops::RangeInclusive<u64>) -> Vec<Arc<Entry>> {
        let kind = EntryKind::Expire(SessionId::default());
        let entry = |revision| Arc::new(Entry { revision: Revision(revision), epoch: Epoch(2), kind: kind.clone() });
        revisions.map(entry).collect()
    }

    fn head(revision: u64) -> Record {
        let (origin, epoch, revision) = (Epoch(1), Epoch(1), Revision(revision));
        Record::Head { origin, epoch, begin: None, revision, generations: 0, held_off: false, rules_revision: 0 }
    }

    #[test]
    fn h9_what_was_written_is_read_again_by_the_next_seat() {
        let shelf = Memory::default();
        let open = || Ledger::open(Arc::new(shelf.clone()), "seat".into()).unwrap();
        let (mut ledger, mut known) = open();
        assert_eq!(known, Kept::default());
        let whole = SavedLog { committed: Revision(3), records: vec![head(4)], entries: entries(5..=6) };
        let peers = BTreeMap::from([(NodeName::new("paris").unwrap(), vec![Address::new("10.0.0.1:7701")])]);
        let changes = [
            Change { durable: Some(Durable { promised: Incarnation(7), ..Durable::default() }), ..Change::default() },
            Change { log: Some(LogChange::Whole(whole.clone())), halted: Some(Epoch(1)), ..Change::default() },
            Change { log: Some(LogChange::More(entries(7..=20_000))), peers: Some(peers), ..Change::default() },
            Change { log: Some(LogChange::Whole(whole)), ..Change::default() },
            Change { log: Some(LogChange::More(entries(7..=7))), ..Change::default() },
            Change { log: Some(LogChange::Gone), ..Change::default() },
        ];
        for change in changes {
            known.apply(change.clone());
            ledger.write(vec![change]).unwrap();
            assert_eq!(open().1, known);
        }
        assert!(shelf.paths("seat/log/").unwrap().len() < 4, "earlier logs are removed");
    }

    #[test]
    fn h9_each_seat_has_a_higher_number_also_under_the_same_epoch() {
        let shelf = Memory::default();
        let open = || Ledger::open(Arc::new(shelf.clone()), "seat".into()).unwrap().0;
        assert_eq!([3, 3, 4, 9].map(|epoch| open().number_seat(Epoch(epoch)).unwrap().0), [3, 4, 5, 9]);
    }

    #[test]
    fn many_changes_are_written_at_once() {
        let shelf = Memory::default();
        let (mut ledger, _) = Ledger::open(Arc::new(shelf.clone()), "seat".into()).unwrap();
        let change = |epoch| Change { halted: Some(Epoch(epoch)), ..Change::default() };
        ledger.write((1..=100).map(change).collect()).unwrap();
        assert_eq!(shelf.used().puts, 1);
        assert_eq!(Ledger::open(Arc::new(shelf), "seat".into()).unwrap().1.halted, Epoch(100));
    }
}
