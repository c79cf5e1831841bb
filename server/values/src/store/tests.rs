use std::{collections::BTreeMap, sync::mpsc, thread, time::Duration};

use proptest::prelude::*;
use quorate_core::{
    types::{Epoch, Path, WallTime},
    values::{Command, Condition, Edit, Entry, Export, OWN, Outcome, PathRange, Query, Since, ValuesChange},
};

use super::{FILE, Store, Usage};

pub const CACHE: usize = 1 << 24;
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
    run(store, index, Command::Activate { id, own: true }).map(drop)
}

fn backup(store: &Store) -> crate::Pieces {
    std::sync::Arc::new(store.view().unwrap()).pieces(Export::for_backup())
}

/// Replaces the values of `to` by a complete copy of `from`.
pub fn copy_values(from: &Store, to: &Store) {
    let mut incoming = to.receive().unwrap();
    from.pieces().unwrap().for_each(|piece| incoming.take(&piece.unwrap()).unwrap());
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
fn how_much_there_is_can_be_asked_while_a_change_waits_for_the_disk() {
    let store = Store::in_memory().unwrap();
    let database = store.view().unwrap()._database;
    let (slow, changed) = (database.begin_write().unwrap(), store.clone());
    let change = thread::spawn(move || apply(&changed, 1, &set("a", Some(b"one"))));
    while store.0.file.try_lock().is_ok() {
        thread::yield_now();
    }
    let (tell, answer) = mpsc::channel();
    let asked = store.clone();
    thread::spawn(move || tell.send(asked.usage()));
    assert_eq!(answer.recv_timeout(Duration::from_secs(60)), Ok(Usage::default()));
    drop(slow);
    change.join().unwrap();
    assert_eq!(store.usage().count, 1);
}

#[test]
fn a_value_is_there_until_it_is_deleted() {
    let store = Store::in_memory().unwrap();
    assert_eq!(apply(&store, 1, &set("a", Some(b"one"))), Outcome::Done { revision: 1, changed: 1, lease: 0 });
    assert_eq!(apply(&store, 2, &set("a", Some(b"two"))), Outcome::Done { revision: 2, changed: 1, lease: 0 });
    let value = store.view().unwrap().get(&path("a")).unwrap().unwrap();
    assert_eq!((&*value.value, value.mark.created, value.mark.modified), (b"two".as_slice(), 1, 2));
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
fn a_change_is_made_as_a_whole_once_and_only_when_its_conditions_hold() {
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
fn what_was_settled_is_there_again_and_the_log_brings_back_the_rest() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path(), CACHE).unwrap();
    store.begin(CLUSTER, WallTime(0)).unwrap();
    let change = |index: u64| ValuesChange {
        id: Some(format!("{index}").into()),
        ..set(&format!("n{}", index % 3), Some(&index.to_le_bytes()))
    };
    (1..=5).for_each(|index| drop(apply(&store, index, &change(index))));
    store.settle().unwrap();
    (6..=9).for_each(|index| drop(apply(&store, index, &change(index))));
    let known = (all(&store), store.usage());
    // As after a power cut: the changes that were not synced are lost.
    let copy = tempfile::tempdir().unwrap();
    std::fs::copy(folder.path().join(FILE), copy.path().join(FILE)).unwrap();
    let again = Store::open(copy.path(), CACHE).unwrap();
    assert!(again.usage().revision >= 5);
    again.begin(CLUSTER, WallTime(0)).unwrap();
    (1..=9).for_each(|index| drop(apply(&again, index, &change(index))));
    assert_eq!((all(&again), again.usage()), known);
    assert_eq!(
        apply(&again, 10, &change(4)),
        Outcome::Done { revision: 4, changed: 1, lease: 0 },
        "requests are remembered, too"
    );
    again.begin([8; 16], WallTime(0)).unwrap();
    assert_eq!(again.usage(), Usage::default(), "they belong to another cluster");
}

#[test]
fn a_closed_file_can_be_opened_at_once_whoever_still_has_the_store() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path(), CACHE).unwrap();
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
    store.settle().unwrap();
    store.close();
    assert_eq!(all(&Store::open(folder.path(), CACHE).unwrap()), BTreeMap::from([("a".to_owned(), b"1".to_vec())]));
    assert!(store.view().is_err());
    reader.join().unwrap();
}

#[test]
fn a_copy_takes_the_place_of_what_there_was_when_it_is_complete() {
    let (from, folder) = (Store::in_memory().unwrap(), tempfile::tempdir().unwrap());
    for index in 1..=40 {
        apply(&from, index, &set(&format!("value/{index}"), Some(&vec![index as u8; 30_000])));
    }
    let to = Store::open(folder.path(), CACHE).unwrap();
    apply(&to, 1, &set("old", Some(b"old")));
    let pieces: Vec<_> = from.pieces().unwrap().collect::<Result<_, _>>().unwrap();
    assert!(pieces.len() > 4 && pieces.iter().all(|piece| !piece.is_empty()));
    let mut half = to.receive().unwrap();
    half.take(&pieces[0]).unwrap();
    assert!(half.finish(CLUSTER).is_err());
    assert_eq!(all(&to).len(), 1);
    let mut copy = to.receive().unwrap();
    assert!(copy.take(b"nonsense").is_err());
    pieces.iter().for_each(|piece| copy.take(piece).unwrap());
    let seen = to.watch();
    copy.finish(CLUSTER).unwrap();
    assert_eq!((all(&to), to.usage()), (all(&from), from.usage()));
    assert!(seen.has_changed().unwrap());
    apply(&to, 40, &set("late", Some(b"late")));
    assert_eq!(to.usage(), from.usage(), "the copy has this entry of the log");
    drop(to);
    assert_eq!(all(&Store::open(folder.path(), CACHE).unwrap()), all(&from));
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[test]
fn a_backup_takes_the_place_of_the_values_as_a_whole() {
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
    let (here, there) = (to.usage(), from.usage());
    assert_eq!((here.count, here.bytes), (there.count, there.bytes));
    assert_eq!(here.revision, 41, "no revision is given twice");
    assert_eq!(to.since(1, 0).unwrap(), Since::Forgotten);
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
    fn many_changes_come_to_the_same_as_in_a_map(steps in prop::collection::vec((0..6_u8, any::<Option<u8>>()), 0..60)) {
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
fn the_file_is_for_its_owner_alone() {
    use std::os::unix::fs::PermissionsExt;

    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(folder.path(), CACHE).unwrap();
    let mode = || std::fs::metadata(folder.path().join(FILE)).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(), 0o600);
    store.begin(CLUSTER, WallTime(0)).unwrap();
    assert_eq!(mode(), 0o600);
}

#[test]
fn the_clusters_own_values_are_hidden_and_stay_when_a_backup_is_restored() {
    let store = Store::in_memory().unwrap();
    apply(&store, 1, &set("a", Some(b"1")));
    apply(&store, 2, &set("_quorate/seat", Some(b"1")));
    apply(&store, 3, &set("b", Some(b"1")));
    assert_eq!(all(&store).into_keys().collect::<Vec<_>>(), ["a", "b"]);
    assert_eq!(list(&store, OWN).len(), 1);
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
fn the_values_of_an_account_are_counted_after_a_restart_a_copy_and_a_restore() {
    let limits = quorate_core::access::AccountLimits { values: 2, value_bytes: 10, ..<_>::default() };
    let by = |account: &str, path, value: &[u8]| ValuesChange {
        writer: Some((account.into(), limits)),
        ..set(path, Some(value))
    };
    let folder = tempfile::tempdir().unwrap();
    let first = Store::open(folder.path(), CACHE).unwrap();
    apply(&first, 1, &by("alice", "a", b"1"));
    apply(&first, 2, &by("alice", "b", b"2"));
    let [copy, restored] = [(); 2].map(|()| Store::in_memory().unwrap());
    copy_values(&first, &copy);
    backup(&first)
        .zip(0..)
        .for_each(|(piece, number)| stage(&restored, 1 + number, 1, number, &piece.unwrap()).unwrap());
    activate(&restored, 9, 1).unwrap();
    first.settle().unwrap();
    drop(first);
    for store in [Store::open(folder.path(), CACHE).unwrap(), copy, restored] {
        assert_eq!(apply(&store, 10, &by("alice", "c", b"3")), Outcome::AccountValues(2));
        assert_eq!(apply(&store, 11, &by("alice", "a", b"12345678")), Outcome::AccountBytes(10));
        apply(&store, 12, &by("bob", "a", b"4"));
        apply(&store, 13, &by("alice", "c", b"3"));
        assert_eq!((all(&store).into_values().collect::<Vec<_>>().concat(), store.usage().bytes), (b"423".to_vec(), 6));
    }
}

#[test]
fn d5_rebuild_keeps_concurrent_changes_and_gives_way_to_a_restore() {
    let folder = tempfile::tempdir().unwrap();
    let (store, twin) = (Store::open(folder.path(), CACHE).unwrap(), Store::in_memory().unwrap());
    let change = |index: u64| {
        let content = Some(vec![index as u8; index as usize * 37 % 9000]).filter(|_| !index.is_multiple_of(5));
        let change = ValuesChange {
            id: Some(index.to_string().into()),
            ..set(&format!("v/{}", index % 97), content.as_deref())
        };
        assert_eq!(apply(&store, index, &change), apply(&twin, index, &change));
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
    [&store, &twin].into_iter().for_each(|store| stage(store, 900, 1, 0, &[]).unwrap());
    rebuild.finish().unwrap_err();
    store.settle().unwrap();
    store.close();
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
    let rows = |store: Store| store.pieces().unwrap().map(Result::unwrap);
    assert!(rows(Store::open(folder.path(), CACHE).unwrap()).eq(rows(twin)));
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
