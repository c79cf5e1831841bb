//! Encodes the cluster database as a backup file, and restores it.
//!
//! A backup goes into the log in pieces, because entries are small. The last piece activates the backup, at the same
//! log position on all nodes.

use quorate_backup::Error as BackupError;
use quorate_core::{
    access::AccessState,
    database::Database,
    types::{ClusterUid, WallTime},
};
use quorate_proto::store::v1::{self as pb, change::Kind};

use super::{Proposal, records};

/// The number of a piece that discards the staged values.
pub const DISCARD: u64 = u64::MAX;
/// Bytes of a backup in one log entry.
const PIECE_BYTES: usize = 128 * 1024;

/// A backup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Backup {
    /// Name of the cluster.
    pub cluster: String,
    /// Uid of the cluster, which distinguishes clusters of the same name.
    pub uid: ClusterUid,
    /// Time of its creation.
    pub created: WallTime,
    /// The program that made it.
    pub program: String,
    /// The saved database.
    pub database: Database,
}

/// Encodes the head of a backup file.
#[must_use]
pub fn write(backup: &Backup, values: pb::BackupValues, stale: bool) -> Vec<u8> {
    let Backup { cluster, uid, created, program, database } = backup;
    let message = pb::Backup {
        cluster_id: cluster.clone(),
        cluster_uid: uid.0.to_vec(),
        made_unix_millis: created.0,
        program_version: program.clone(),
        database: Some(records::database_to_pb(database)),
        values: Some(values),
        stale,
    };
    quorate_backup::encode_head(&message)
}

/// Decodes the head of a backup file.
///
/// # Errors
/// [`BackupError`] for any invalid part.
pub fn read(bytes: &[u8]) -> Result<Backup, BackupError> {
    let message = quorate_backup::decode_head(bytes)?;
    let uid = <[u8; 16]>::try_from(message.cluster_uid.as_slice());
    let database = records::database(message.database.unwrap_or_default());
    Ok(Backup {
        cluster: message.cluster_id,
        uid: ClusterUid(uid.map_err(|_| BackupError::Damaged("the uid of its cluster is missing".into()))?),
        created: WallTime(message.made_unix_millis),
        program: message.program_version,
        database: database.map_err(|error| BackupError::Damaged(error.to_string()))?,
    })
}

/// Returns the head of a backup with these access rules in the place of its own.
///
/// # Errors
/// [`BackupError`], as for [`read`].
pub fn with_access(head: &[u8], access: AccessState) -> Result<Vec<u8>, BackupError> {
    let (message, mut backup) = (quorate_backup::decode_head(head)?, read(head)?);
    backup.database.rules.access = access.into();
    Ok(quorate_backup::encode_head(&pb::Backup {
        database: Some(records::database_to_pb(&backup.database)),
        ..message
    }))
}

/// Returns the log entries that restore a backup file, to be proposed in order. `own`: the backup is of this same
/// cluster; `values`: values were staged for it.
pub fn restore_proposals(file: &[u8], id: u64, (own, values): (bool, bool)) -> impl Iterator<Item = Proposal> {
    let count = file.len().div_ceil(PIECE_BYTES);
    file.chunks(PIECE_BYTES).zip(0_u32..).map(move |(bytes, number)| {
        let last = number as usize + 1 == count;
        let piece = pb::RestorePiece { restore_id: id, number, last, bytes: bytes.to_vec(), own, values };
        Kind::Restore(piece).into()
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_consensus::Machine as _;
    use quorate_core::{
        database::{Applied, Change, ChangeKind, Database},
        types::{ClusterUid, Epoch, NodeName, VoterPolicy, WallTime},
    };

    use super::{Backup, PIECE_BYTES, Proposal, read, restore_proposals};
    use crate::consensus::machine::StateMachine;

    fn backup(records: usize) -> Backup {
        let mut database = Database::default();
        let policy = VoterPolicy::Pinned { names: [NodeName::new(&"n".repeat(60)).unwrap()].into() };
        for n in 0..records {
            database.apply(Change { wall: WallTime(n as u64), kind: ChangeKind::Policy(policy.clone()) });
        }
        let (uid, program) = (ClusterUid([7; 16]), "0.1.0".to_owned());
        Backup { cluster: "prod".into(), uid, created: WallTime(5), program, database }
    }

    fn write(backup: &Backup) -> Vec<u8> {
        super::write(backup, <_>::default(), false)
    }

    fn propose(machine: &mut StateMachine, proposal: &Proposal) -> Applied {
        super::records::applied(&machine.apply(1, &proposal.entry).unwrap()).unwrap()
    }

    #[test]
    fn head_is_read_as_it_was_written() {
        assert_eq!(read(&write(&backup(3))), Ok(backup(3)));
    }

    #[test]
    fn restore_is_atomic() {
        let backup = backup(4000);
        let entries: Vec<_> = restore_proposals(&write(&backup), 1, (false, false)).collect();
        assert!(entries.len() > 2, "{} pieces of {PIECE_BYTES}", entries.len());
        let mut machine = StateMachine::default();
        for entry in &entries[..entries.len() - 1] {
            assert_eq!(propose(&mut machine, entry), Applied::Done);
            // Repeat the entry, as after a lost response.
            assert_eq!(propose(&mut machine, entry), Applied::Done);
        }
        assert_eq!(machine.database(), &Database::default());
        // The state also survives a snapshot.
        let mut other = StateMachine::default();
        other.restore(&machine.snapshot()).unwrap();
        for machine in [&mut machine, &mut other] {
            let last = entries.last().unwrap();
            assert_eq!(propose(machine, last), Applied::Done);
            assert_eq!(machine.database().rules.policy, backup.database.rules.policy);
            assert!(machine.database().epoch > Epoch(999_999_999));
            let revision = machine.database().revision;
            assert_eq!(propose(machine, last), Applied::Done);
            assert_eq!(machine.database().revision, revision, "restored twice");
        }
        assert_eq!(machine.snapshot(), other.snapshot());
    }

    #[test]
    fn pieces_of_two_restores_do_not_mix() {
        let mut machine = StateMachine::default();
        let [a, b] = [1, 2].map(|id| restore_proposals(&write(&backup(4000)), id, (false, false)).collect::<Vec<_>>());
        assert_eq!(propose(&mut machine, &a[0]), Applied::Done);
        assert_eq!(propose(&mut machine, &b[0]), Applied::Done);
        assert_eq!(propose(&mut machine, &a[1]), Applied::Unknown);
        assert_eq!(propose(&mut machine, &b[2]), Applied::Unknown, "a piece is missing");
        assert_eq!(machine.database(), &Database::default());
    }
}
