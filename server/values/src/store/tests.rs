use std::{collections::BTreeMap, sync::mpsc, thread, time::Duration};

use proptest::prelude::*;
use quorate_core::{
    types::{Epoch, Path, WallTime},
    values::{
        ChangesSince, Command, Condition, Edit, Entry, Export, INTERNAL_PREFIX, Outcome, PathRange, Query, ValuesChange,
    },
};

use super::{FILE, Store, Usage};

pub const CACHE_BYTES: usize = 1 << 24;
pub const CLUSTER: [u8; 16] = [7; 16];

pub fn path(text: &str) -> Path {
    Path::new(text).unwrap()
}

pub fn set(text: &str, value: Option<&[u8]>) -> ValuesChange {
    let edits = vec![Edit { path: path(text), value: value.map(Into::into), lease: 0 }];
    ValuesChange { edits, ..ValuesChange::default() }
}

pub fn apply(store: &Store, index: u64, change: &ValuesChange) -> Outcome {
    run(store, index, Command::Change(change)).unwrap()
}

fn run(store: &Store, index: u64, command: Command<'_>) -> std::io::Result<Outcome> {
    store.apply(Entry { index, time: WallTime(index * 1000), epoch: Epoch(1), has_history: true }, command)
}

fn stage(store: &Store, index: u64, id: u64, number: u64, piece: &[u8]) -> std::io::Result<()> {
    run(store, index, Command::Stage { id, number, piece }).map(drop)
}

fn activate(store: &Store, index: u64, id: u64) -> std::io::Result<()> {
    run(store, index, Command::Activate { id, is_same_cluster: true }).map(drop)
}

fn backup(store: &Store) -> crate::Pieces {
    std::sync::Arc::new(store.view().unwrap()).pieces(Export::for_backup())
}

/// Replaces the values of `to` by a complete copy of `from`.
pub fn copy_values(from: &Store, to: &Store) {
    let mut incoming = to.receive().unwrap();
    from.pieces().unwrap().for_each(|piece| incoming.write_piece(&piece.unwrap()).unwrap());
    incoming.finish(CLUSTER).unwrap();
}

pub fn list(store: &Store, prefix: &str) -> BTreeMap<String, Vec<u8>> {
    let mut all = BTreeMap::new();
    loop {
        let after = all.keys().next_back().cloned().unwrap_or_default();
        let query = Query { range: PathRange::under(prefix), after, count: 2, ..Query::default() };
        let page = store.view().unwrap().page(&query).unwrap().unwrap();
        all.extend(page.values.into_iter().map(|(path, value)| (path.to_string(), value.value.to_vec())));
        if !page.more {
            return all;
        }
    }
}

pub fn all(store: &Store) -> BTreeMap<String, Vec<u8>> {
    list(store, "")
}

#[test]
fn usage_does_not_block_while_change_waits_for_disk() {
    let store = Store::in_memory().unwrap();
    let database = store.view().unwrap()._database;
    let (blocker, writer) = (database.begin_write().unwrap(), store.clone());
    let change = thread::spawn(move || apply(&writer, 1, &set("a", Some(b"one"))));
    while store.0.file.try_lock().is_ok() {
        thread::yield_now();
    }
    let (sender, receiver) = mpsc::channel();
    let reader = store.clone();
    thread::spawn(move || sender.send(reader.usage()).is_ok());
    assert_eq!(receiver.recv_timeout(Duration::from_secs(60)), Ok(Usage::default()));
    drop(blocker);
    change.join().unwrap();
    assert_eq!(store.usage().count, 1);
}

#[test]
fn value_is_readable_until_deleted() {
    let store = Store::in_memory().unwrap();
    assert_eq!(apply(&store, 1, &set("a", Some(b"one"))), Outcome::Done { revision: 1, changed: 1, lease: 0 });
    assert_eq!(apply(&store, 2, &set("a", Some(b"two"))), Outcome::Done { revision: 2, changed: 1, lease: 0 });
    let value = store.view().unwrap().get(&path("a")).unwrap().unwrap();
    assert_eq!((&*value.value, value.meta.created, value.meta.modified), (b"two".as_slice(), 1, 2));
    assert_eq!(
        apply(&store, 3, &set("b", None)),
        Outcome::Done { revision: 2, changed: 0, lease: 0 },
        "there is nothing to delete"
    );
    assert_eq!(store.usage(), Usage { count: 1, bytes: 4, revision: 2, ..store.usage() });
    assert_eq!(apply(&store, 4, &set("a", None)), Outcome::Done { revision: 3, changed: 1, lease: 0 });
    assert_eq!(store.usage(), Usage { count: 0, bytes: 0, revision: 3, ..store.usage() });
    assert_eq!(store.view().unwrap().get(&path("a")).unwrap(), None);
}

#[test]
fn change_is_atomic_idempotent_and_conditional() {
    let store = Store::in_memory().unwrap();
    let mut both = set("a", Some(b"1"));
    both.edits.extend(set("b", Some(b"1")).edits);
    both.id = Some("request".into());
    both.conditions = vec![Condition::Modified { path: path("b"), revision: 0 }];
    assert_eq!(apply(&store, 1, &both), Outcome::Done { revision: 1, changed: 2, lease: 0 });
    assert_eq!(apply(&store, 2, &both), Outcome::Done { revision: 1, changed: 2, lease: 0 }, "it comes again");
    let other = ValuesChange { id: both.id.clone(), ..set("a", None) };
    assert_eq!(apply(&store, 3, &other), Outcome::OtherRequest);
    both.id = None;
    assert_eq!(apply(&store, 4, &both), Outcome::Unmet { path: path("b"), modified: 1 });
    let fenced = ValuesChange { fence: Some(Epoch(2)), ..set("a", None) };
    assert_eq!(apply(&store, 5, &fenced), Outcome::Fenced);
    assert_eq!(all(&store).len(), 2);
}

#[test]
fn synced_changes_survive_and_replay_restores_the_rest() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path(), CACHE_BYTES).unwrap();
    store.assign_cluster(CLUSTER, WallTime(0)).unwrap();
    let change = |index: u64| ValuesChange {
        id: Some(format!("{index}").into()),
        ..set(&format!("n{}", index % 3), Some(&index.to_le_bytes()))
    };
    (1..=5).for_each(|index| drop(apply(&store, index, &change(index))));
    store.sync().unwrap();
    (6..=9).for_each(|index| drop(apply(&store, index, &change(index))));
    let before = (all(&store), store.usage());
    // As after a power cut: the changes that were not synced are lost.
    let copy = tempfile::tempdir().unwrap();
    std::fs::copy(folder.path().join(FILE), copy.path().join(FILE)).unwrap();
    let reopened = Store::open(copy.path(), CACHE_BYTES).unwrap();
    assert!(reopened.usage().revision >= 5);
    reopened.assign_cluster(CLUSTER, WallTime(0)).unwrap();
    (1..=9).for_each(|index| drop(apply(&reopened, index, &change(index))));
    assert_eq!((all(&reopened), reopened.usage()), before);
    assert_eq!(
        apply(&reopened, 10, &change(4)),
        Outcome::Done { revision: 4, changed: 1, lease: 0 },
        "requests are remembered, too"
    );
    reopened.assign_cluster([8; 16], WallTime(0)).unwrap();
    assert_eq!(reopened.usage(), Usage::default(), "they belong to another cluster");
}

#[test]
fn closed_file_reopens_at_once_despite_remaining_clones() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path(), CACHE_BYTES).unwrap();
    apply(&store, 1, &set("a", Some(b"1")));
    let view = store.view().unwrap();
    let closed = store.clone();
    let reader = thread::spawn(move || {
        // This thread still holds a view when the file is closed.
        while closed.view().is_ok() {
            thread::yield_now();
        }
        drop(view);
    });
    store.sync().unwrap();
    store.close();
    assert_eq!(
        all(&Store::open(folder.path(), CACHE_BYTES).unwrap()),
        BTreeMap::from([("a".to_owned(), b"1".to_vec())])
    );
    assert!(store.view().is_err());
    reader.join().unwrap();
}

#[test]
fn copy_replaces_values_only_when_complete() {
    let (from, folder) = (Store::in_memory().unwrap(), tempfile::tempdir().unwrap());
    for index in 1..=40 {
        apply(&from, index, &set(&format!("value/{index}"), Some(&vec![index as u8; 30_000])));
    }
    let to = Store::open(folder.path(), CACHE_BYTES).unwrap();
    apply(&to, 1, &set("old", Some(b"old")));
    let pieces: Vec<_> = from.pieces().unwrap().collect::<Result<_, _>>().unwrap();
    assert!(pieces.len() > 4 && pieces.iter().all(|piece| !piece.is_empty()));
    let mut partial = to.receive().unwrap();
    partial.write_piece(&pieces[0]).unwrap();
    assert!(partial.finish(CLUSTER).is_err());
    assert_eq!(all(&to).len(), 1);
    let mut copy = to.receive().unwrap();
    assert!(copy.write_piece(b"nonsense").is_err());
    pieces.iter().for_each(|piece| copy.write_piece(piece).unwrap());
    let watcher = to.watch();
    copy.finish(CLUSTER).unwrap();
    assert_eq!((all(&to), to.usage()), (all(&from), from.usage()));
    assert!(watcher.has_changed().unwrap());
    apply(&to, 40, &set("late", Some(b"late")));
    assert_eq!(to.usage(), from.usage(), "the copy has this entry of the log");
    drop(to);
    assert_eq!(all(&Store::open(folder.path(), CACHE_BYTES).unwrap()), all(&from));
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[test]
fn restore_replaces_values_atomically() {
    let (from, to) = (Store::in_memory().unwrap(), Store::in_memory().unwrap());
    (1..=40).for_each(|index| drop(apply(&from, index, &set(&format!("v/{index}"), Some(&[7; 20_000])))));
    let pieces: Vec<_> = backup(&from).collect::<Result<_, _>>().unwrap();
    apply(&to, 1, &set("other", Some(b"other")));
    stage(&to, 2, 9, 0, &pieces[0]).unwrap();
    stage(&Store::in_memory().unwrap(), 3, 9, 2, &pieces[1]).expect_err("a piece is missing");
    activate(&Store::in_memory().unwrap(), 4, 8).expect_err("it is another restore");
    assert_eq!(all(&to).len(), 1);
    for (piece, number) in pieces.iter().zip(0..) {
        stage(&to, 10 + number, 11, number, piece).unwrap();
        stage(&to, 10 + number, 11, number, piece).expect("the log is read once more");
    }
    // A node that gets its copy now can continue from it.
    let third = Store::in_memory().unwrap();
    copy_values(&to, &third);
    for store in [&to, &third] {
        activate(store, 100, 11).unwrap();
        assert_eq!(all(store), all(&from));
    }
    assert_eq!(to.usage(), third.usage());
    let (target_usage, source_usage) = (to.usage(), from.usage());
    assert_eq!((target_usage.count, target_usage.bytes), (source_usage.count, source_usage.bytes));
    assert_eq!(target_usage.revision, 41, "no revision is given twice");
    assert_eq!(to.since(1, 0).unwrap(), ChangesSince::Compacted);
}

#[test]
fn l4_tables_that_a_restore_replaced_are_freed_later() {
    let store = Store::in_memory().unwrap();
    let has_discarded = || store.view().unwrap().tables.first_discarded().unwrap().is_some();
    (1..=1000).for_each(|index| drop(apply(&store, index, &set(&format!("v/{index}"), Some(&[7; 1000])))));
    let (pieces, before): (Vec<_>, _) = (backup(&store).collect::<Result<_, _>>().unwrap(), all(&store));
    for id in [2000, 3000] {
        pieces.iter().zip(0..).for_each(|(piece, number)| stage(&store, id + number, id, number, piece).unwrap());
        activate(&store, id + 999, id).unwrap();
    }
    assert!(has_discarded());
    store.reclaim_space().unwrap();
    assert!(!has_discarded() && all(&store) == before);
}

#[test]
fn pages_have_all_values_of_a_prefix() {
    let store = Store::in_memory().unwrap();
    let names = ["a", "a/1", "a/2", "a/3", "ab", "b"];
    names.iter().zip(1..).for_each(|(name, index)| drop(apply(&store, index, &set(name, Some(b"12345")))));
    assert_eq!(list(&store, "a/").into_keys().collect::<Vec<_>>(), ["a/1", "a/2", "a/3"]);
}

proptest! {
    /// The store behaves like a map.
    #[test]
    fn random_changes_match_map_model(steps in prop::collection::vec((0..6_u8, any::<Option<u8>>()), 0..60)) {
        let (store, mut map) = (Store::in_memory().unwrap(), BTreeMap::new());
        for ((name, value), index) in steps.into_iter().zip(1..) {
            let (name, value) = (format!("n{name}"), value.map(|value| vec![value; value as usize]));
            apply(&store, index, &set(&name, value.as_deref()));
            match value {
                Some(value) => drop(map.insert(name, value)),
                None => drop(map.remove(&name)),
            }
        }
        let bytes = map.iter().map(|(name, value)| (name.len() + value.len()) as u64).sum::<u64>();
        let usage = store.usage();
        prop_assert_eq!((usage.count, usage.bytes), (map.len() as u64, bytes));
        prop_assert_eq!(all(&store), map);
    }
}

#[test]
fn file_mode_is_owner_only() {
    use std::os::unix::fs::PermissionsExt;

    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path(), CACHE_BYTES).unwrap();
    let mode = || std::fs::metadata(folder.path().join(FILE)).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(), 0o600);
    store.assign_cluster(CLUSTER, WallTime(0)).unwrap();
    assert_eq!(mode(), 0o600);
}

#[test]
fn internal_values_are_hidden_and_survive_restore() {
    let store = Store::in_memory().unwrap();
    apply(&store, 1, &set("a", Some(b"1")));
    apply(&store, 2, &set("_quorate/seat", Some(b"1")));
    apply(&store, 3, &set("b", Some(b"1")));
    assert_eq!(all(&store).into_keys().collect::<Vec<_>>(), ["a", "b"]);
    assert_eq!(list(&store, INTERNAL_PREFIX).len(), 1);
    let pieces: Vec<Vec<u8>> = backup(&store).map(Result::unwrap).collect();
    apply(&store, 4, &set("a", Some(b"2")));
    apply(&store, 5, &set("_quorate/seat", Some(b"2")));
    for (number, piece) in pieces.iter().enumerate() {
        stage(&store, 6 + number as u64, 1, number as u64, piece).unwrap();
    }
    activate(&store, 100, 1).unwrap();
    assert_eq!(all(&store)["a"], b"1");
    assert_eq!(*store.view().unwrap().get(&path("_quorate/seat")).unwrap().unwrap().value, *b"2");
    assert_eq!(store.usage().count, 3);
}

#[test]
fn account_usage_survives_restart_copy_and_restore() {
    let limits = quorate_core::access::AccountLimits { values: 2, value_bytes: 10, ..<_>::default() };
    let set_as = |account: &str, path, value: &[u8]| ValuesChange {
        writer: Some((account.into(), limits)),
        ..set(path, Some(value))
    };
    let folder = tempfile::tempdir().unwrap();
    let first = Store::open(folder.path(), CACHE_BYTES).unwrap();
    apply(&first, 1, &set_as("alice", "a", b"1"));
    apply(&first, 2, &set_as("alice", "b", b"2"));
    let [copy, restored] = [(); 2].map(|()| Store::in_memory().unwrap());
    copy_values(&first, &copy);
    backup(&first)
        .zip(0..)
        .for_each(|(piece, number)| stage(&restored, 1 + number, 1, number, &piece.unwrap()).unwrap());
    activate(&restored, 9, 1).unwrap();
    first.sync().unwrap();
    drop(first);
    for store in [Store::open(folder.path(), CACHE_BYTES).unwrap(), copy, restored] {
        assert_eq!(apply(&store, 10, &set_as("alice", "c", b"3")), Outcome::AccountValues(2));
        assert_eq!(apply(&store, 11, &set_as("alice", "a", b"12345678")), Outcome::AccountBytes(10));
        apply(&store, 12, &set_as("bob", "a", b"4"));
        apply(&store, 13, &set_as("alice", "c", b"3"));
        assert_eq!((all(&store).into_values().collect::<Vec<_>>().concat(), store.usage().bytes), (b"423".to_vec(), 6));
    }
}

#[test]
fn d5_rebuild_keeps_concurrent_changes_and_aborts_on_restore() {
    let folder = tempfile::tempdir().unwrap();
    let (store, reference) = (Store::open(folder.path(), CACHE_BYTES).unwrap(), Store::in_memory().unwrap());
    let change = |index: u64| {
        let content = (!index.is_multiple_of(5)).then(|| vec![index as u8; index as usize * 37 % 9000]);
        let change = ValuesChange {
            id: Some(index.to_string().into()),
            ..set(&format!("v/{}", index % 97), content.as_deref())
        };
        assert_eq!(apply(&store, index, &change), apply(&reference, index, &change));
    };
    (1..300).for_each(change);
    let (reader, rebuild) = (store.view().unwrap(), super::rebuild::Rebuild::begin(&store).unwrap());
    rebuild.copy_all().unwrap();
    (300..350).for_each(change);
    thread::scope(|scope| {
        scope.spawn(|| (350..900).for_each(change));
        rebuild.finish().unwrap();
    });
    assert!(reader.get(&path("v/1")).unwrap().is_some());

    let rebuild = super::rebuild::Rebuild::begin(&store).unwrap();
    [&store, &reference].into_iter().for_each(|store| stage(store, 900, 1, 0, &[]).unwrap());
    rebuild.finish().unwrap_err();
    store.sync().unwrap();
    store.close();
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
    let rows = |store: Store| store.pieces().unwrap().map(Result::unwrap);
    assert!(rows(Store::open(folder.path(), CACHE_BYTES).unwrap()).eq(rows(reference)));
}

#[test]
fn d5_rebuild_gives_up_when_the_changed_keys_outgrow_the_cache() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path(), 1 << 18).unwrap();
    let rebuild = super::rebuild::Rebuild::begin(&store).unwrap();
    (1..=500).for_each(|index| drop(apply(&store, index, &set(&format!("{index:0200}"), Some(b"x")))));
    assert_eq!(rebuild.finish().unwrap_err().to_string(), "too much has changed meanwhile");
    assert_eq!(all(&store).len(), 500);
}
