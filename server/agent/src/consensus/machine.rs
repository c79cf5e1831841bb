//! The cluster database as the state machine of the log.

use std::{io, sync::Arc};

use prost::Message;
use quorate_consensus::Machine;
use quorate_core::{
    database::{Applied, Database, EPOCHS_SKIPPED, RecordKind, Rules},
    types::{Epoch, Features, NodeName, WallTime},
    values::{Command, Entry, Outcome},
};
use quorate_proto::store::v1::{self as pb, change::Kind};

use quorate_values::{FILE, Store};
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    sync::watch,
    task::block_in_place,
};

use super::{backup, records};
use crate::{access::records as access, admission::Replica, values, wire};

/// State machine of the log: holds the database, the values and the registry.
#[derive(Clone, Debug, Default)]
pub struct Keeper {
    database: Database,
    /// The current or most recent restore.
    restore: pb::PartialRestore,
    /// Publishes the operators' decisions to readers that must not wait for the disk. Not stored.
    rules: watch::Sender<Rules>,
    /// The last epoch in the database, for the same readers.
    epoch: watch::Sender<Epoch>,
    /// Durable values, in a file of their own.
    values: Option<Store>,
    /// The log index and the revision that this file must have reached.
    values_position: (u64, u64),
    /// Node keys and invitations. Snapshots have them, backups do not.
    registry: Replica,
    /// Whether the log is being replayed: the database is in an earlier state than its readers have seen.
    is_replay: bool,
}

impl Keeper {
    /// Creates a state machine with this store of values.
    #[must_use]
    pub fn with(values: Store) -> Self {
        Self { values: Some(values), ..Self::default() }
    }

    /// The durable values.
    #[must_use]
    pub fn values(&self) -> Option<&Store> {
        self.values.as_ref()
    }

    /// The database.
    #[must_use]
    pub fn database(&self) -> &Database {
        &self.database
    }

    /// Subscribes to the operators' decisions.
    #[must_use]
    pub fn watch_rules(&self) -> watch::Receiver<Rules> {
        self.rules.subscribe()
    }

    /// Subscribes to the last epoch in the database.
    #[must_use]
    pub fn watch_epoch(&self) -> watch::Receiver<Epoch> {
        self.epoch.subscribe()
    }

    /// Subscribes to the registry of node keys.
    #[must_use]
    pub fn watch_registry(&self) -> watch::Receiver<Arc<pb::Registry>> {
        self.registry.watch()
    }

    fn tell_rules(&mut self) {
        self.registry.revoke(&self.database.rules.evictions);
        if !self.is_replay {
            self.rules.send_replace(self.database.rules.clone());
            self.epoch.send_replace(self.database.epoch);
        }
    }

    /// Forms the cluster anew from this copy, which may lack changes that other nodes had (Q2).
    pub fn begin_anew(&mut self, by: &NodeName, voters: Vec<NodeName>, wall: WallTime) {
        self.database.await_former_nodes(voters);
        let known = self.database.epoch;
        self.database.skip_epochs(known, wall);
        // Members may have newer access rules than this copy, and take only higher revisions.
        Arc::make_mut(&mut self.database.rules.access).revision += EPOCHS_SKIPPED;
        self.registry.skip_revisions();
        self.database.note(wall, RecordKind::Forced { by: by.clone() });
        self.tell_rules();
    }

    /// Applies a change. An unknown change, which a later version may propose, has no effect and returns an error.
    fn take(&mut self, mut message: pb::Change) -> Result<Applied, records::RecordError> {
        let is_grant = matches!(message.kind, Some(Kind::Grant(_)));
        let author = message.author.take().map(access::author);
        let applied = self.database.apply_by(records::change(message)?, author);
        if is_grant && !self.is_replay {
            self.epoch.send_replace(self.database.epoch);
        } else {
            self.tell_rules();
        }
        Ok(applied)
    }

    fn audit(&mut self, notes: Vec<pb::AuditNote>) -> Applied {
        self.database.revision += 1;
        for pb::AuditNote { unix_millis, author, text } in notes {
            let kind = access::audited(text.unwrap_or_default());
            self.database.note_by(WallTime(unix_millis), kind, author.map(access::author));
        }
        Applied::Done
    }

    fn has_history(&self) -> bool {
        self.database.rules.features.contains(Features::VALUE_HISTORY)
    }

    fn apply_values(&mut self, index: u64, time: WallTime, command: Command<'_>) -> io::Result<Outcome> {
        let Some(values) = &self.values else { return Ok(Outcome::Forgotten) };
        let epoch = self.database.grant.as_ref().map(|grant| grant.epoch).unwrap_or_default();
        let apply = || values.apply(Entry { index, time, epoch, has_history: self.has_history() }, command);
        // The heartbeats of the log share this thread, and must go on during long work.
        let is_short =
            matches!(command, Command::Change(change) if change.delete_range.is_none() && change.revoke.is_none());
        let has_threads =
            || Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread);
        let outcome =
            if (!is_short || values.is_compacting()) && has_threads() { block_in_place(apply) } else { apply() }?;
        self.values_position = (index, values.usage().revision);
        Ok(outcome)
    }

    /// Stages a piece of a backup's values. The order is checked here, since the file of values may be ahead during a
    /// replay of the log.
    fn stage(&mut self, index: u64, wall: WallTime, piece: &pb::StagedValues) -> io::Result<Applied> {
        if piece.number == backup::DISCARD && self.restore.values_id == piece.restore_id && self.has_history() {
            return self.stage(index, wall, &pb::StagedValues::default());
        }
        let known = &mut self.restore;
        if piece.number == 0 && known.values_id != piece.restore_id {
            (known.values_id, known.values_next_number) = (piece.restore_id, 0);
        }
        if known.values_id != piece.restore_id || known.values_next_number < piece.number {
            return Ok(Applied::Unknown);
        }
        if known.values_next_number == piece.number {
            let stage = Command::Stage { id: piece.restore_id, number: piece.number, piece: &piece.bytes };
            self.apply_values(index, wall, stage)?;
            self.restore.values_next_number += 1;
        }
        Ok(Applied::Done)
    }

    /// Collects a piece of a backup. The last piece restores the backup. A repeated piece changes nothing.
    fn take_piece(&mut self, index: u64, wall: WallTime, piece: &pb::RestorePiece) -> io::Result<Applied> {
        let gathered = &mut self.restore;
        if piece.number == 0 && gathered.restore_id != piece.restore_id {
            gathered.bytes.clear();
            (gathered.restore_id, gathered.next_number) = (piece.restore_id, 0);
        }
        if gathered.restore_id != piece.restore_id || gathered.next_number < piece.number {
            return Ok(Applied::Unknown);
        }
        if gathered.next_number > piece.number {
            return Ok(Applied::Done);
        }
        if gathered.bytes.len() + piece.bytes.len() > quorate_backup::MAX_HEAD_BYTES {
            return Ok(Applied::Unknown);
        }
        if !piece.last {
            gathered.bytes.extend(&piece.bytes);
            gathered.next_number += 1;
            return Ok(Applied::Done);
        }
        let read = backup::read(&[&gathered.bytes[..], &piece.bytes].concat());
        let backup = match read {
            Ok(backup) if !piece.values || gathered.values_id == piece.restore_id => backup,
            Ok(_) => {
                tracing::error!("a backup cannot be restored: its values were replaced by those of another one");
                return Ok(Applied::Unknown);
            }
            Err(why) => {
                tracing::error!("a backup in the log cannot be restored: {why}");
                return Ok(Applied::Unknown);
            }
        };
        // Nothing else has changed when the disk fails here: the piece is applied once more.
        if piece.values {
            self.apply_values(index, wall, Command::Activate { id: piece.restore_id, own: piece.own })?;
        }
        self.restore.bytes.clear();
        self.restore.next_number += 1;
        self.database.restore(wall, backup.database, backup.made, piece.own);
        self.tell_rules();
        Ok(Applied::Done)
    }
}

impl Machine for Keeper {
    fn set_replay(&mut self, is_replay: bool) {
        self.is_replay = is_replay;
        self.tell_rules();
    }

    fn bulk(&self) -> Option<Arc<dyn quorate_consensus::Bulk>> {
        self.values.clone().map(|values| Arc::new(values::Bulk(values)) as _)
    }

    fn apply(&mut self, index: u64, change: &[u8]) -> io::Result<Vec<u8>> {
        // Later entries may mean more than this release can read. The agent stops, and leaves them to a later release.
        let lacking = self.database.rules.features.without(Features::known());
        if !lacking.is_empty() {
            return Err(io::Error::new(io::ErrorKind::Unsupported, format!("the cluster uses {lacking}")));
        }
        let unknown = |why: records::RecordError| {
            tracing::error!("the log has a change that this version does not know, so upgrade the agent: {why}");
            records::applied_out(Applied::Unknown)
        };
        let message = match pb::Change::decode(change) {
            Ok(message) => message,
            Err(why) => return Ok(unknown(why.into())),
        };
        let rules = &self.database.rules.access;
        // The order of the log decides which access rules apply to a change (A6).
        if message.author.as_ref().is_some_and(|author| author.rules_revision < rules.revision) {
            return Ok(records::applied_out(Applied::Outdated(rules.revision)));
        }
        let writer = message.author.as_ref().filter(|_| rules.revision > 0);
        let writer = writer.map(|author| (author.account.as_str().into(), rules.limits(&author.account)));
        let wall = WallTime(message.unix_millis);
        Ok(match message.kind {
            Some(Kind::Audit(audit)) => records::applied_out(self.audit(audit.notes)),
            Some(Kind::StagedValues(piece)) => records::applied_out(self.stage(index, wall, &piece)?),
            Some(Kind::Restore(piece)) => records::applied_out(self.take_piece(index, wall, &piece)?),
            Some(Kind::Registry(change)) => {
                self.registry.apply(change, &mut self.database, wall, message.author.map(access::author))
            }
            Some(Kind::ValuesCleanup(cleanup)) => {
                let cleanup = wire::values::cleanup(cleanup);
                records::values_out(&self.apply_values(index, wall, Command::Cleanup(&cleanup))?)
            }
            Some(Kind::Values(change)) => match wire::values::change(change) {
                Ok(mut change) => {
                    change.writer = writer;
                    records::values_out(&self.apply_values(index, wall, Command::Change(&change))?)
                }
                Err(why) => unknown(why.into()),
            },
            _ => self.take(message).map_or_else(unknown, records::applied_out),
        })
    }

    fn snapshot(&self) -> Vec<u8> {
        let restore = Some(self.restore.clone());
        let (values_index, values_revision) = self.values_position;
        let registry = self.registry.snapshot();
        pb::Database { restore, registry, values_index, values_revision, ..records::database_out(&self.database) }
            .encode_to_vec()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        let mut message = pb::Database::decode(snapshot).map_err(|why| why.to_string())?;
        let restore = message.restore.take().unwrap_or_default();
        let (index, revision) = (message.values_index, message.values_revision);
        if let Some(found) =
            self.values.as_ref().map(Store::usage).filter(|found| found.applied < index || found.revision < revision)
        {
            let (ends, at) = (found.revision, found.applied);
            return Err(format!(
                "{FILE} ends at revision {ends} and entry {at}, but revision {revision} and entry {index} are needed"
            ));
        }
        let registry = message.registry.take();
        let database = records::database(message).map_err(|why| why.to_string())?;
        (self.database, self.restore, self.values_position) = (database, restore, (index, revision));
        self.registry.restore(registry);
        self.tell_rules();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::access::AccessState;

    use super::*;

    #[test]
    fn g3_no_entry_is_applied_after_a_feature_of_a_later_release() {
        let mut keeper = Keeper::default();
        let change = |kind| pb::Change { unix_millis: 1, author: None, kind: Some(kind) }.encode_to_vec();
        let setting = change(Kind::VoterGrace(pb::VoterGrace { millis: 5000 }));
        keeper.apply(1, &change(Kind::Features(Features::known().0))).unwrap();
        keeper.apply(2, &setting).unwrap();
        keeper.apply(3, &change(Kind::Features(1 << 63))).unwrap();
        assert!(keeper.apply(4, &setting).unwrap_err().to_string().contains("feature-63"));
    }

    #[test]
    fn replay_publishes_no_earlier_rules() {
        let mut keeper = Keeper::default();
        let (snapshot, rules) = (keeper.snapshot(), keeper.watch_rules());
        let kind = Some(Kind::VoterGrace(pb::VoterGrace { millis: 5000 }));
        keeper.apply(1, &pb::Change { kind, ..<_>::default() }.encode_to_vec()).unwrap();
        let latest = rules.borrow().clone();
        keeper.set_replay(true);
        keeper.restore(&snapshot).unwrap();
        assert_eq!(*rules.borrow(), latest);
        keeper.set_replay(false);
        assert_ne!(*rules.borrow(), latest);
    }

    #[test]
    fn a6_a_change_that_older_rules_allowed_has_no_effect() {
        let mut keeper = Keeper::with(Store::in_memory().unwrap());
        let mut apply = |index, rules_revision, kind| {
            let author = Some(pb::Author { rules_revision, ..<_>::default() });
            let change = pb::Change { unix_millis: 1, author, kind: Some(kind) };
            records::applied(&keeper.apply(index, &change.encode_to_vec()).unwrap())
        };
        let rules = Kind::Access(access::state_out(&AccessState { revision: 1, ..AccessState::default() }));
        let edits = vec![pb::ValueEdit { path: "a".into(), value: Some(Vec::new()), lease: 0 }];
        let setting = Kind::VoterGrace(pb::VoterGrace { millis: 5000 });
        assert_eq!(apply(1, 0, rules), Ok(Applied::Done));
        assert_eq!(apply(2, 0, Kind::Values(pb::ValuesChange { edits, ..<_>::default() })), Ok(Applied::Outdated(1)));
        assert_eq!([apply(3, 0, setting.clone()), apply(4, 1, setting)], [Ok(Applied::Outdated(1)), Ok(Applied::Done)]);
        assert_eq!(keeper.values().unwrap().usage().count, 0);
    }
}
