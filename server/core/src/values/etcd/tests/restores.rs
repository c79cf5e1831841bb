//! Backups, copies for peers, and imports.

use super::*;
use crate::values::{Export, check_piece, import};

fn pieces(store: &Store, mut export: Export) -> Vec<Vec<u8>> {
    core::iter::from_fn(|| export.next_piece(&store.tables).unwrap()).collect()
}

fn restore(store: &mut Store, backup: &[Vec<u8>], is_same_cluster: bool) {
    for (piece, number) in backup.iter().zip(0..) {
        check_piece(piece).unwrap();
        store.run(Command::Stage { id: 1, number, piece });
    }
    store.run(Command::Activate { id: 1, is_same_cluster });
}

fn sample() -> Store {
    let mut store = Store::default();
    store.apply(ChangeKind::Grant { id: 5, seconds: 2 }).unwrap();
    [put("a", b"1", 0), put("a", &[2; 400_000], 0), put("b", b"", 5)]
        .into_iter()
        .for_each(|put| assert!(store.write(put).is_ok()));
    store
}

#[test]
fn d3_restore_gives_the_keys_and_leases_of_the_backup() {
    let source = sample();
    let backup = pieces(&source, Export::for_backup());
    let mut later = source.clone();
    later.write(put("c", &[3; 5000], 5)).unwrap();
    for (mut store, is_same_cluster) in [(later, true), (Store::default(), false)] {
        let seen = store.head().revision.max(source.head().revision);
        restore(&mut store, &backup, is_same_cluster);
        assert_eq!(store.all_at(0), source.all_at(0));
        assert_eq!(
            store.events_from(seen + 1),
            Events::Unavailable(store.head().revision),
            "a watch misses the restore"
        );
        store.pass(2250);
        assert_eq!(store.names(), ["a"]);
    }
}

#[test]
fn s1_restore_ends_the_leases_whose_keys_it_changes() {
    let mut store = Store::default();
    for id in 1..=4 {
        store.apply(ChangeKind::Grant { id, seconds: 600 }).unwrap();
    }
    [put("kept", b"", 1), put("released", b"", 2), put("retaken", b"", 3)]
        .into_iter()
        .for_each(|put| assert!(store.write(put).is_ok()));
    let backup = pieces(&store, Export::for_backup());
    store.write(Operation::Delete { range: KeyRange::prefix(b"re"), with_previous: false }).unwrap();
    [put("kept", b"new", 1), put("retaken", b"", 3), put("taken", b"", 4)]
        .into_iter()
        .for_each(|put| assert!(store.write(put).is_ok()));
    restore(&mut store, &backup, true);
    assert_eq!([1, 2, 3, 4].map(|id| lease_is_alive(&mut store, id, true)), [true, false, false, false]);
    store.pass(0);
    store.pass(599_000);
    assert_eq!(store.names(), ["kept", "released", "retaken"], "a restore loses no key of a live lease");
    assert!(lease_is_alive(&mut store, 1, true));
    store.pass(2000);
    assert_eq!((store.names(), store.head().leases), (["kept".into()].into(), 1));
}

fn lease_is_alive(store: &mut Store, id: i64, renew: bool) -> bool {
    let leader = store.leader();
    store.machine.etcd_lease(&store.tables, leader, (id, LeaseUser::Any), renew).unwrap().times.is_some()
}

#[test]
fn s1_restore_does_not_revive_a_lease_that_has_ended() {
    let mut store = sample();
    let backup = pieces(&store, Export::for_backup());
    store.pass(2250);
    restore(&mut store, &backup, true);
    assert!(!lease_is_alive(&mut store, 5, true));
    store.pass(1000);
    assert_eq!(store.names(), ["a", "b"], "a restore brings back all keys of the backup");
    store.pass(1250);
    assert_eq!(store.names(), ["a"]);
}

#[test]
fn s1_lease_of_a_lost_cluster_keeps_its_keys_for_its_time_but_is_never_renewed() {
    let (backup, mut store) = (pieces(&sample(), Export::for_backup()), Store::default());
    for _ in 0..2 {
        restore(&mut store, &backup, false);
        store.pass(1000);
        assert_eq!([false, true].map(|renew| lease_is_alive(&mut store, 5, renew)), [true, false]);
        assert_eq!(store.names(), ["a", "b"]);
    }
    store.pass(1000);
    assert_eq!(store.names(), ["a"]);
}

#[test]
fn expiry_between_two_imports_is_no_write_of_a_client() {
    let key = KeyValue { key: b"a".into(), lease: 5, ..KeyValue::default() };
    let import = Import { replaces: true, leases: [(5, 2)].into(), keys: [key].into(), ..Import::default() };
    let mut store = Store::default();
    store.apply(ChangeKind::Import(import.clone())).unwrap();
    [0, 3000].into_iter().for_each(|millis| store.pass(millis));
    assert_eq!(store.head().count, 0);
    store.apply(ChangeKind::Import(import)).unwrap();
    assert!(lease_is_alive(&mut store, 5, true));
}

#[test]
fn d4_first_key_of_a_forced_cluster_has_no_revision_of_the_lost_one() {
    let mut store = Store::default();
    store.machine.skip_revisions(WallTime(1_800_000_000_000));
    let unused = store.head();
    assert!(unused.oldest_watch() > 1_800_000_000_000_000, "a watch of the lost cluster must end");
    store.write(put("a", b"", 0)).unwrap();
    assert_eq!((store.head().revision, store.head().oldest_watch()), (unused.revision + 1, unused.oldest_watch()));
}

#[test]
fn s1_repeated_import_renews_no_lease_after_a_client_has_written() {
    let import = |store: &mut Store| {
        let first = Import { replaces: true, has_more: true, source_revision: 9, ..Import::default() };
        // The first attempt is interrupted.
        store.apply(ChangeKind::Import(first.clone())).unwrap();
        let expected_revision = store.apply(ChangeKind::Import(first)).unwrap().revision;
        let last = Import { expected_revision, source_revision: 9, leases: [(5, 60)].into(), ..Import::default() };
        store.apply(ChangeKind::Import(last)).unwrap();
        store.pass(0);
        (store.head().leases, [false, true].map(|renew| lease_is_alive(store, 5, renew)))
    };
    let mut store = Store::default();
    assert_eq!([import(&mut store), import(&mut store)], [(1, [true, true]); 2]);
    store.apply(ChangeKind::Grant { id: 6, seconds: 60 }).unwrap();
    store.write(put("lock/5", b"", 5)).unwrap();
    assert_eq!(import(&mut store), (1, [true, false]));
    store.apply(ChangeKind::Import(Import { replaces: true, source_revision: 9, ..Import::default() })).unwrap();
    store.pass(1000);
    assert_eq!(import(&mut store), (1, [true, false]), "an import without the lease came between");
}

#[test]
fn d4_import_changes_only_the_revisions_that_clients_may_know() {
    let import = |store: &mut Store, revisions: [u64; 3]| {
        let key = |modified: u64| KeyValue {
            key: [modified as u8].into(),
            created: 2,
            modified,
            version: 1,
            ..<_>::default()
        };
        let batch = Import {
            replaces: true,
            source_revision: revisions[2],
            keys: revisions.map(key).into(),
            ..Import::default()
        };
        store.apply(ChangeKind::Import(batch)).unwrap();
        store.all_at(0).unwrap().iter().map(|key| key.modified).collect::<Vec<_>>()
    };
    let mut store = Store::default();
    let interrupted = Import { has_more: true, source_revision: 5, ..Import::default() };
    store.apply(ChangeKind::Import(interrupted)).unwrap();
    assert_eq!(import(&mut store, [2, 5, 9]), [2, 5, 9]);
    assert_eq!(import(&mut store, [2, 9, 13]), [12, 12, 13]);
    let own = store.write(put("a", b"", 0)).unwrap().revision;
    assert_eq!(import(&mut store, [9, own, 20]), [own + 1, own + 1, 20]);
}

#[test]
fn d4_restore_in_a_new_cluster_gives_a_key_no_revision_of_either_cluster() {
    let (mut lost, mut store) = (Store::default(), Store::default());
    lost.write(put("a", b"saved", 0)).unwrap();
    store.write(put("a", b"other", 0)).unwrap();
    store.write(delete_all()).unwrap();
    restore(&mut store, &pieces(&lost, Export::for_backup()), false);
    assert!(store.all_at(0).unwrap()[0].modified > crate::database::EPOCHS_SKIPPED);
}

#[test]
fn d4_backup_without_keys_deletes_them_at_a_higher_revision() {
    let mut store = sample();
    restore(&mut store, &pieces(&Store::default(), Export::for_backup()), true);
    assert_eq!((store.names().len(), store.head().leases, store.head().revision), (0, 0, 6));
}

#[test]
fn peer_gets_the_keys_with_their_history() {
    let (source, mut copy) = (sample(), Store::default());
    pieces(&source, Export::for_peer()).iter().for_each(|piece| drop(import(&mut copy.tables, piece)));
    Machine::finish_import(&mut copy.tables).unwrap();
    copy.machine = Machine::load(&copy.tables, 0).unwrap();
    assert_eq!((copy.head(), copy.events_from(1)), (source.head(), source.events_from(1)));
}

#[test]
fn import_keeps_revisions_and_refuses_to_mix() {
    let keys = sample().all_at(0).unwrap();
    let first = Import { source_revision: 90, leases: [(5, 2)].into(), keys: keys[..1].into(), ..Import::default() };
    let mut store = Store::default();
    store.write(put("old", &[0; 5000], 0)).unwrap();
    assert_eq!(store.apply(ChangeKind::Import(first.clone())), Err(Error::ImportConflict));
    let expected_revision =
        store.apply(ChangeKind::Import(Import { replaces: true, has_more: true, ..first })).unwrap().revision;
    let mut restored = Store::default();
    restore(&mut restored, &pieces(&store, Export::for_backup()), false);
    assert_eq!(
        [store.all_at(0).err(), store.write(delete_all()).err(), restored.all_at(0).err()],
        [Some(Error::Incomplete); 3]
    );
    store.pass(5000);
    let second = ChangeKind::Import(Import {
        expected_revision,
        source_revision: 90,
        keys: keys[1..].into(),
        ..Import::default()
    });
    assert!(store.apply(second.clone()).unwrap().revision > 90);
    assert_eq!((store.apply(second), store.all_at(0)), (Err(Error::ImportConflict), Ok(keys)));
    store.pass(2250);
    assert_eq!(store.names(), ["a"]);
}
