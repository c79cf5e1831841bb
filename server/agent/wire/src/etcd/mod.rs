//! Converts the messages of etcd's protocol, and the log entries that carry them.

mod request;
mod response;

use prost::Message;
use quorate_core::values::etcd::{
    ChangeKind, Cleanup, Error, Import, KeyValue, MAX_LEASE_SECONDS, MAX_REQUEST_BYTES, MIN_LEASE_SECONDS, Receipt,
};
use quorate_proto::{
    etcd::etcdserverpb::TxnRequest,
    store::v1::{self as pb, etcd_change::Kind},
    v1::{EtcdKey, ImportEtcdKeysRequest},
};

pub use self::{
    request::txn,
    response::{event_to_pb, txn_result_to_pb},
};

/// The highest revision that an import may bring. Clients read revisions as signed numbers.
const MAX_SOURCE_REVISION: u64 = 1 << 62;

/// Reads an encoded transaction that an agent has checked; none if it is malformed.
#[must_use]
pub fn encoded_txn(bytes: &[u8]) -> Option<quorate_core::values::etcd::Txn> {
    txn(&TxnRequest::decode(bytes).ok()?).ok()
}

/// Reads a change that an agent has checked; none if it is malformed, or of a later release.
#[must_use]
pub fn change(change: &pb::EtcdChange) -> Option<ChangeKind> {
    Some(match change.kind.as_ref()? {
        Kind::Txn(bytes) => ChangeKind::Txn(encoded_txn(bytes)?),
        Kind::Grant(grant) => ChangeKind::Grant { id: grant.id, seconds: grant.seconds.min(MAX_LEASE_SECONDS) },
        Kind::Revoke(revoke) => ChangeKind::Revoke {
            id: revoke.id,
            checked: Some(revoke.checked_revision).filter(|revision| *revision > 0),
        },
        Kind::Compact(revision) => ChangeKind::Compact(*revision),
        Kind::ImportBatch(bytes) => ChangeKind::Import(import(ImportEtcdKeysRequest::decode(&**bytes).ok()?).ok()?),
    })
}

/// Reads a batch of an import.
///
/// # Errors
/// The invalid field, and its rule.
pub fn import(batch: ImportEtcdKeysRequest) -> Result<Import, (&'static str, &'static str)> {
    let ImportEtcdKeysRequest { expected_revision, replace, source_revision, leases, keys, more, source_cluster_id: _ } =
        batch;
    if !(1..=MAX_SOURCE_REVISION).contains(&source_revision) {
        return Err(("source_revision", "must be 1 to 2^62"));
    }
    if leases.iter().any(|lease| lease.id == 0 || lease.ttl_seconds > MAX_LEASE_SECONDS) {
        return Err(("leases", "each needs an id other than 0, and at most 9,000,000,000 seconds"));
    }
    let read_key =
        |EtcdKey { key, value, created_revision: created, modified_revision: modified, version, lease_id }| {
            if key.is_empty() || key.len() + value.len() > MAX_REQUEST_BYTES {
                return Err(("keys", "each needs a key, and at most 1.5 MiB with its value"));
            }
            if !(1..=modified).contains(&created) || modified > source_revision || !(1..=modified).contains(&version) {
                return Err((
                    "keys",
                    "each needs 1 <= created_revision, version <= modified_revision <= source_revision",
                ));
            }
            Ok(KeyValue { key, value, created, modified, version, lease: lease_id })
        };
    Ok(Import {
        expected_revision,
        replaces: replace,
        has_more: more,
        source_revision,
        leases: leases.into_iter().map(|lease| (lease.id, lease.ttl_seconds.max(MIN_LEASE_SECONDS))).collect(),
        keys: keys.into_iter().map(read_key).collect::<Result<_, _>>()?,
    })
}

/// Converts the result of a change to protobuf.
#[must_use]
pub fn receipt_to_pb(result: Result<Receipt, Error>) -> pb::EtcdReceipt {
    match result {
        Ok(Receipt { before, revision, changed }) => pb::EtcdReceipt { before, revision, changed, error: 0 },
        Err(error) => pb::EtcdReceipt { error: error as u32, ..<_>::default() },
    }
}

/// Reads the result of a change.
///
/// # Errors
/// The refusal of the change.
pub fn receipt(pb::EtcdReceipt { before, revision, changed, error }: pb::EtcdReceipt) -> Result<Receipt, Error> {
    if error == 0 { Ok(Receipt { before, revision, changed }) } else { Err(Error::from_number(error)) }
}

pub(super) fn cleanup_to_pb(cleanup: Cleanup) -> pb::EtcdCleanup {
    let Cleanup { settled_revision, expired_revision, history_bytes, leases, index } = cleanup;
    pb::EtcdCleanup { settled_revision, expired_revision, history_bytes, leases, index }
}

pub(super) fn cleanup(cleanup: pb::EtcdCleanup) -> Cleanup {
    let pb::EtcdCleanup { settled_revision, expired_revision, history_bytes, leases, index } = cleanup;
    Cleanup { settled_revision, expired_revision, history_bytes, leases, index }
}
