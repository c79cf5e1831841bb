//! Leases, and the leader's cleanups.

use super::*;
use crate::{access::AccountLimits, values::Table, values::Tables};

fn grant(id: i64, seconds: u64) -> ChangeKind {
    ChangeKind::Grant { id, seconds }
}

fn revoke(checked: Option<u64>) -> ChangeKind {
    ChangeKind::Revoke { id: 1, checked }
}

fn by(account: &str, kind: ChangeKind) -> Change {
    let writer = Some((account.into(), AccountLimits::default()));
    Change { kind, writer, is_restricted: account != "root", is_disk_full: false }
}

#[test]
fn d6_lease_expires_in_one_revision_unless_renewed() {
    let mut store = Store::default();
    store.apply(grant(-7, 2)).unwrap();
    assert_eq!(store.apply(grant(-7, 5)), Err(Error::LeaseExists));
    ["a", "b", "moved"].into_iter().for_each(|key| assert!(store.write(put(key, b"", -7)).is_ok()));
    store.write(put("moved", b"", 0)).unwrap();
    for _ in 0..4 {
        store.pass(1000);
        let leader = store.leader();
        assert!(store.machine.etcd_lease(&store.tables, leader, (-7, LeaseUser::Any), true).unwrap().times.is_some());
    }
    assert_eq!(store.names(), ["a", "b", "moved"]);
    store.pass(2250);
    assert_eq!((store.names(), store.head().revision, store.head().leases), (["moved".into()].into(), 6, 0));
    assert_eq!(store.write(put("a", b"", -7)), Err(Error::LeaseNotFound));
}

#[test]
fn d6_late_expiry_spares_a_new_lease_with_the_same_id() {
    let mut store = Store::default();
    store.apply(grant(1, 2)).unwrap();
    let etcd = Some(Cleanup { leases: [1].into(), index: store.machine.usage().applied, ..Cleanup::default() });
    store.apply(revoke(None)).unwrap();
    store.apply(grant(1, 60)).unwrap();
    store.run(Command::Cleanup(&crate::values::Cleanup { etcd, ..<_>::default() }));
    assert_eq!(store.head().leases, 1);
}

#[test]
fn a15_restricted_account_uses_only_its_own_leases() {
    let mut store = Store::default();
    store.change(&by("db", grant(1, 60))).unwrap();
    assert_eq!(store.change(&by("web", revoke(None))), Err(Error::LeaseNotFound));
    assert_eq!(store.change(&by("web", ChangeKind::Txn(put("a", b"", 1).into()))), Err(Error::LeaseNotFound));
    assert_eq!(["db", "web"].map(|name| store.reader().leases(LeaseUser::Account(name)).unwrap().len()), [1, 0]);
    assert!(store.change(&by("root", revoke(None))).is_ok());
}

#[test]
fn a2_revocation_deletes_no_key_that_another_account_has_added_since_the_check() {
    let mut store = Store::default();
    store.change(&by("db", grant(1, 60))).unwrap();
    let first_check = Some(store.head().revision);
    let write = |account, key| by(account, ChangeKind::Txn(put(key, b"", 1).into()));
    let second_check = Some(store.change(&write("root", "protected")).unwrap().revision);
    store.change(&write("db", "own")).unwrap();
    assert_eq!(store.change(&by("db", revoke(first_check))), Err(Error::LeaseChanged));
    assert_eq!(store.names(), ["own", "protected"]);
    assert_eq!(store.change(&by("db", revoke(second_check))).unwrap().changed, 2);
}

#[test]
fn k2_compaction_keeps_its_own_revision_and_what_is_under_way() {
    let mut store = Store::default();
    let (txn, _) = (Txn::from(delete_all()), store.write(put("a", &[1; 5000], 0)));
    let receipt = store.apply(ChangeKind::Txn(txn.clone())).unwrap();
    store.write(put("b", b"", 0)).unwrap();
    store.write(delete_all()).unwrap();
    assert_eq!(store.apply(ChangeKind::Compact(6)), Err(Error::FutureRevision));
    store.apply(ChangeKind::Compact(5)).unwrap();
    assert_eq!(store.apply(ChangeKind::Compact(5)), Err(Error::Compacted));
    assert_eq!(
        [4, 5, 6].map(|revision| store.all_at(revision).err()),
        [Some(Error::Compacted), None, Some(Error::FutureRevision)]
    );
    store.pass(4000);
    assert!(store.reader().respond(&txn, receipt).unwrap().is_ok());
    store.pass(7000);
    assert_eq!(store.reader().respond(&txn, receipt).unwrap(), Err(Error::Unknown));
    assert_eq!(store.events_from(4), Events::Unavailable(5));
    assert!(matches!(store.events_from(5), Events::Batch { events, next: 6 } if events[0].previous.is_some()));
    assert_eq!(store.tables.rows(Table::Chunks, &[], 1), Ok(Vec::new()));
}

#[test]
fn d5_full_disk_frees_the_history_and_large_deletion_adds_little() {
    let mut store = Store::default();
    (0..6000).for_each(|number| assert!(store.write(put(&alloc::format!("{number}"), &[0; 900], 0)).is_ok()));
    let before = store.head().history_bytes;
    store.is_disk_full = true;
    let Receipt { revision, changed, .. } = store.write(delete_all()).unwrap();
    assert!(changed == 6000 && store.head().history_bytes - before <= 4 << 20);
    assert_eq!(
        (store.events_from(revision), store.all_at(revision)),
        (Events::Unavailable(revision + 1), Ok(Vec::new()))
    );
    store.pass(11_000);
    for table in [Table::Keys, Table::KeyChanges, Table::KeyVersions] {
        assert_eq!(store.tables.rows(table, &[], 1), Ok(Vec::new()));
    }
    assert_eq!(store.head().history_bytes, 0);
}

#[test]
fn k2_compaction_keeps_both_changes_of_a_key_in_its_own_revision() {
    for (success, names) in
        [([put("a", b"new", 0), delete_all()], [].as_slice()), ([delete_all(), put("a", b"new", 0)], &["a"])]
    {
        let mut store = Store::default();
        store.write(put("a", b"old", 0)).unwrap();
        store
            .apply(ChangeKind::Txn(Txn { compare: Vec::new(), success: success.into(), failure: Vec::new() }))
            .unwrap();
        store.apply(ChangeKind::Compact(3)).unwrap();
        store.pass(11_000);
        assert_eq!(store.names(), names);
        assert!(store.all_at(3).unwrap().iter().all(|key| key.value == b"new"));
        assert!(matches!(store.events_from(3), Events::Batch { events, next: 4 } if events.len() == 2));
    }
}
