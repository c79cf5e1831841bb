//! The cluster database as the state machine of the log.

use std::{io, sync::Arc};

use prost::Message;
use quorate_agent_wire::{self as wire, access};
use quorate_consensus::Machine;
use quorate_core::{
    database::{Applied, Database, EPOCHS_SKIPPED, RecordKind, Rules},
    types::{Epoch, Features, NodeName, WallTime},
    values::{Command, Entry, Outcome, etcd},
};
use quorate_proto::store::v1::{self as pb, change::Kind};
use quorate_values::{FILE, Store};
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    sync::watch,
    task::block_in_place,
};

use super::{backup, records, registry::RegistryReplica};
use crate::values;

/// State machine of the log: holds the database, the values and the registry.
#[derive(Clone, Debug, Default)]
pub struct StateMachine {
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
    registry: RegistryReplica,
    /// Whether the log is being replayed: the database is in an earlier state than its readers have seen.
    is_replay: bool,
}

impl StateMachine {
    /// Creates a state machine with this store of values.
    #[must_use]
    pub fn with_values(values: Store) -> Self {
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

    fn publish_rules(&mut self) {
        self.registry.revoke(&self.database.rules.evictions);
        if !self.is_replay {
            self.rules.send_replace(self.database.rules.clone());
            self.epoch.send_replace(self.database.epoch);
        }
    }

    /// Forms the cluster anew from this copy, which may lack changes that other nodes had (Q2).
    pub fn force_new_cluster(&mut self, by: &NodeName, voters: Vec<NodeName>, wall: WallTime) {
        self.database.await_former_nodes(voters);
        let epoch = self.database.epoch;
        self.database.skip_epochs(epoch, wall);
        // Members may have newer access rules than this copy, and take only higher revisions.
        Arc::make_mut(&mut self.database.rules.access).revision += EPOCHS_SKIPPED;
        self.registry.skip_revisions();
        self.database.append_record(wall, RecordKind::Forced { by: by.clone() });
        self.publish_rules();
    }

    /// Applies a change. An unknown change, which a later version may propose, has no effect and returns an error.
    fn apply_change(&mut self, mut message: pb::Change) -> Result<Applied, records::RecordError> {
        let is_grant = matches!(message.kind, Some(Kind::Grant(_)));
        let author = message.author.take().map(access::author);
        let applied = self.database.apply_by(records::change(message)?, author);
        if is_grant && !self.is_replay {
            self.epoch.send_replace(self.database.epoch);
        } else {
            self.publish_rules();
        }
        Ok(applied)
    }

    fn apply_audit(&mut self, notes: Vec<pb::AuditNote>) -> Applied {
        self.database.revision += 1;
        for pb::AuditNote { unix_millis, author, text } in notes {
            let kind = access::audit_record(text.unwrap_or_default());
            self.database.append_record_by(WallTime(unix_millis), kind, author.map(access::author));
        }
        Applied::Done
    }

    fn has_history(&self) -> bool {
        self.database.rules.features.contains(Features::VALUE_HISTORY)
    }

    fn apply_values(&mut self, index: u64, time: WallTime, command: Command<'_>) -> io::Result<Outcome> {
        let is_short =
            matches!(command, Command::Change(change) if change.delete_range.is_none() && change.revoke.is_none());
        let outcome = self.apply_to_store(index, time, is_short, |values, entry| values.apply(entry, command))?;
        Ok(outcome.unwrap_or(Outcome::Forgotten))
    }

    /// Applies a change of the keys of etcd's clients, whose entry has this size.
    fn apply_etcd(&mut self, index: u64, time: WallTime, change: &etcd::Change, bytes: usize) -> io::Result<Vec<u8>> {
        let apply = |values: &Store, entry| values.apply_etcd(entry, change, bytes as u64);
        let result = self.apply_to_store(index, time, change.kind.is_short(), apply)?;
        let receipt = wire::etcd::receipt_to_pb(result.unwrap_or(Err(etcd::Error::Unknown)));
        Ok(pb::Applied { kind: Some(pb::applied::Kind::Etcd(receipt)) }.encode_to_vec())
    }

    /// Applies an entry to the store of values; none without a store.
    fn apply_to_store<T>(
        &mut self,
        index: u64,
        time: WallTime,
        is_short: bool,
        apply: impl FnOnce(&Store, Entry) -> io::Result<T>,
    ) -> io::Result<Option<T>> {
        let Some(values) = &self.values else { return Ok(None) };
        let epoch = self.database.grant.as_ref().map(|grant| grant.epoch).unwrap_or_default();
        let apply = || apply(values, Entry { index, time, epoch, has_history: self.has_history() });
        // The heartbeats of the log share this thread, and must go on during long work.
        let has_threads =
            || Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread);
        let outcome =
            if (!is_short || values.is_compacting()) && has_threads() { block_in_place(apply) } else { apply() }?;
        self.values_position = (index, values.usage().revision);
        Ok(Some(outcome))
    }

    /// Stages a piece of a backup's values. The order is checked here, since the file of values may be ahead during a
    /// replay of the log.
    fn stage_values(&mut self, index: u64, wall: WallTime, piece: &pb::StagedValues) -> io::Result<Applied> {
        if piece.number == backup::DISCARD && self.restore.values_id == piece.restore_id && self.has_history() {
            return self.stage_values(index, wall, &pb::StagedValues::default());
        }
        let restore = &mut self.restore;
        if piece.number == 0 && restore.values_id != piece.restore_id {
            (restore.values_id, restore.values_next_number) = (piece.restore_id, 0);
        }
        if restore.values_id != piece.restore_id || restore.values_next_number < piece.number {
            return Ok(Applied::Unknown);
        }
        if restore.values_next_number == piece.number {
            let stage = Command::Stage { id: piece.restore_id, number: piece.number, piece: &piece.bytes };
            self.apply_values(index, wall, stage)?;
            self.restore.values_next_number += 1;
        }
        Ok(Applied::Done)
    }

    /// Collects a piece of a backup. The last piece restores the backup. A repeated piece changes nothing.
    fn apply_restore_piece(&mut self, index: u64, wall: WallTime, piece: &pb::RestorePiece) -> io::Result<Applied> {
        let restore = &mut self.restore;
        if piece.number == 0 && restore.restore_id != piece.restore_id {
            restore.bytes.clear();
            (restore.restore_id, restore.next_number) = (piece.restore_id, 0);
        }
        if restore.restore_id != piece.restore_id || restore.next_number < piece.number {
            return Ok(Applied::Unknown);
        }
        if restore.next_number > piece.number {
            return Ok(Applied::Done);
        }
        if restore.bytes.len() + piece.bytes.len() > quorate_backup::MAX_HEAD_BYTES {
            return Ok(Applied::Unknown);
        }
        if !piece.last {
            restore.bytes.extend(&piece.bytes);
            restore.next_number += 1;
            return Ok(Applied::Done);
        }
        let decoded = backup::read(&[&restore.bytes[..], &piece.bytes].concat());
        let backup = match decoded {
            Ok(backup) if !piece.values || restore.values_id == piece.restore_id => backup,
            Ok(_) => {
                tracing::error!("a backup cannot be restored: its values were replaced by those of another one");
                return Ok(Applied::Unknown);
            }
            Err(error) => {
                tracing::error!("a backup in the log cannot be restored: {error}");
                return Ok(Applied::Unknown);
            }
        };
        // Nothing else has changed when the disk fails here: the piece is applied once more.
        if piece.values {
            self.apply_values(index, wall, Command::Activate { id: piece.restore_id, is_same_cluster: piece.own })?;
        }
        self.restore.bytes.clear();
        self.restore.next_number += 1;
        self.database.restore(wall, backup.database, backup.created, piece.own);
        self.publish_rules();
        Ok(Applied::Done)
    }
}

impl Machine for StateMachine {
    fn set_replay(&mut self, is_replay: bool) {
        self.is_replay = is_replay;
        self.publish_rules();
    }

    fn bulk(&self) -> Option<Arc<dyn quorate_consensus::Bulk>> {
        self.values.clone().map(|values| Arc::new(values::Bulk(values)) as _)
    }

    fn apply(&mut self, index: u64, change: &[u8]) -> io::Result<Vec<u8>> {
        // Later entries may mean more than this release can read. The agent stops, and leaves them to a later release.
        let missing = self.database.rules.features.without(Features::known());
        if !missing.is_empty() {
            return Err(io::Error::new(io::ErrorKind::Unsupported, format!("the cluster uses {missing}")));
        }
        let unknown = |error: records::RecordError| {
            tracing::error!("the log has a change that this version does not know, so upgrade the agent: {error}");
            records::applied_to_pb(Applied::Unknown)
        };
        let message = match pb::Change::decode(change) {
            Ok(message) => message,
            Err(error) => return Ok(unknown(error.into())),
        };
        let rules = &self.database.rules.access;
        // The order of the log decides which access rules apply to a change (A6).
        if message.author.as_ref().is_some_and(|author| author.rules_revision < rules.revision) {
            return Ok(records::applied_to_pb(Applied::Outdated(rules.revision)));
        }
        let writer = message.author.as_ref().filter(|_| rules.revision > 0);
        let writer = writer.map(|author| (author.account.as_str().into(), rules.limits(&author.account)));
        let wall = WallTime(message.unix_millis);
        Ok(match message.kind {
            Some(Kind::Audit(audit)) => records::applied_to_pb(self.apply_audit(audit.notes)),
            Some(Kind::StagedValues(piece)) => records::applied_to_pb(self.stage_values(index, wall, &piece)?),
            Some(Kind::Restore(piece)) => records::applied_to_pb(self.apply_restore_piece(index, wall, &piece)?),
            Some(Kind::Registry(change)) => {
                self.registry.apply(change, &mut self.database, wall, message.author.map(access::author))
            }
            Some(Kind::ValuesCleanup(cleanup)) => {
                let cleanup = wire::values::cleanup(cleanup);
                records::values_to_pb(&self.apply_values(index, wall, Command::Cleanup(&cleanup))?)
            }
            Some(Kind::Values(change)) => match wire::values::change(change) {
                Ok(mut change) => {
                    change.writer = writer;
                    records::values_to_pb(&self.apply_values(index, wall, Command::Change(&change))?)
                }
                Err(error) => unknown(error.into()),
            },
            Some(Kind::Etcd(entry)) => match wire::etcd::change(&entry) {
                Some(kind) => {
                    let keys =
                        etcd::Change { kind, writer, is_restricted: entry.restricted, is_disk_full: entry.disk_full };
                    self.apply_etcd(index, wall, &keys, change.len())?
                }
                None => unknown(records::RecordError::Kind),
            },
            _ => self.apply_change(message).map_or_else(unknown, records::applied_to_pb),
        })
    }

    fn snapshot(&self) -> Vec<u8> {
        let restore = Some(self.restore.clone());
        let (values_index, values_revision) = self.values_position;
        let registry = self.registry.snapshot();
        pb::Database { restore, registry, values_index, values_revision, ..records::database_to_pb(&self.database) }
            .encode_to_vec()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        let mut message = pb::Database::decode(snapshot).map_err(|error| error.to_string())?;
        let restore = message.restore.take().unwrap_or_default();
        let (index, revision) = (message.values_index, message.values_revision);
        if let Some(usage) =
            self.values.as_ref().map(Store::usage).filter(|usage| usage.applied < index || usage.revision < revision)
        {
            let (last_revision, last_index) = (usage.revision, usage.applied);
            return Err(format!(
                "{FILE} ends at revision {last_revision} and entry {last_index}, but revision {revision} and entry {index} are needed"
            ));
        }
        let registry = message.registry.take();
        let database = records::database(message).map_err(|error| error.to_string())?;
        (self.database, self.restore, self.values_position) = (database, restore, (index, revision));
        self.registry.restore(registry);
        self.publish_rules();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::access::AccessState;

    use super::*;

    #[test]
    fn g3_no_entry_is_applied_after_a_feature_of_a_later_release() {
        let mut machine = StateMachine::default();
        let change = |kind| pb::Change { unix_millis: 1, author: None, kind: Some(kind) }.encode_to_vec();
        let setting = change(Kind::VoterGrace(pb::VoterGrace { millis: 5000 }));
        machine.apply(1, &change(Kind::Features(Features::known().0))).unwrap();
        machine.apply(2, &setting).unwrap();
        machine.apply(3, &change(Kind::Features(1 << 63))).unwrap();
        assert!(machine.apply(4, &setting).unwrap_err().to_string().contains("feature-63"));
    }

    #[test]
    fn replay_publishes_no_earlier_rules() {
        let mut machine = StateMachine::default();
        let (snapshot, rules) = (machine.snapshot(), machine.watch_rules());
        let kind = Some(Kind::VoterGrace(pb::VoterGrace { millis: 5000 }));
        machine.apply(1, &pb::Change { kind, ..<_>::default() }.encode_to_vec()).unwrap();
        let latest = rules.borrow().clone();
        machine.set_replay(true);
        machine.restore(&snapshot).unwrap();
        assert_eq!(*rules.borrow(), latest);
        machine.set_replay(false);
        assert_ne!(*rules.borrow(), latest);
    }

    #[test]
    fn a6_change_under_outdated_rules_has_no_effect() {
        let mut machine = StateMachine::with_values(Store::in_memory().unwrap());
        let mut apply = |index, rules_revision, kind| {
            let author = Some(pb::Author { rules_revision, ..<_>::default() });
            let change = pb::Change { unix_millis: 1, author, kind: Some(kind) };
            records::applied(&machine.apply(index, &change.encode_to_vec()).unwrap())
        };
        let rules = Kind::Access(access::state_to_pb(&AccessState { revision: 1, ..AccessState::default() }));
        let edits = vec![pb::ValueEdit { path: "a".into(), value: Some(Vec::new()), lease: 0 }];
        let setting = Kind::VoterGrace(pb::VoterGrace { millis: 5000 });
        assert_eq!(apply(1, 0, rules), Ok(Applied::Done));
        assert_eq!(apply(2, 0, Kind::Values(pb::ValuesChange { edits, ..<_>::default() })), Ok(Applied::Outdated(1)));
        assert_eq!([apply(3, 0, setting.clone()), apply(4, 1, setting)], [Ok(Applied::Outdated(1)), Ok(Applied::Done)]);
        assert_eq!(machine.values().unwrap().usage().count, 0);
    }
}
