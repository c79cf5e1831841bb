//! Tests of values in a paged store, whose pages may be durable values themselves.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use quorate_core::types::WallTime;
use quorate_volume::{Edit, Memory, Shelf, Volume};

use super::{
    Store,
    tests::{CACHE, CLUSTER, all, apply, copy_values, list, path, set},
};

fn open(shelf: &Memory) -> Store {
    Store::open(Volume::new(Arc::new(shelf.clone()), "seat"), CACHE).unwrap()
}

#[test]
fn what_was_settled_is_found_by_the_next_one() {
    let shelf = Memory::default();
    let store = open(&shelf);
    store.begin(CLUSTER, WallTime(0)).unwrap();
    for index in 1..=50 {
        apply(&store, index, &set(&format!("v/{index}"), Some(&vec![index as u8; 20_000])));
    }
    store.settle().unwrap();
    let known = (all(&store), store.usage());
    apply(&store, 51, &set("unsettled", Some(b"1")));
    drop(store);
    let store = open(&shelf);
    assert_eq!((all(&store), store.usage()), known);
    store.begin(CLUSTER, WallTime(0)).unwrap();
    assert_eq!(store.usage(), known.1);
    store.close();
}

#[test]
fn a_copy_takes_the_place_of_the_values_and_leaves_no_pages() {
    let (from, shelf) = (Store::in_memory().unwrap(), Memory::default());
    (1..=40).for_each(|index| drop(apply(&from, index, &set(&format!("v/{index}"), Some(&[7; 30_000])))));
    let store = open(&shelf);
    (1..=40).for_each(|index| drop(apply(&store, index, &set(&format!("old/{index}"), Some(&[8; 30_000])))));
    store.settle().unwrap();
    let mut half = store.receive().unwrap();
    half.take(&from.pieces().unwrap().next().unwrap().unwrap()).unwrap();
    drop(half);
    assert_eq!(all(&store).len(), 40);
    let view = store.view().unwrap();
    copy_values(&from, &store);
    assert!(view.get(&path("old/40")).unwrap().is_some(), "whoever reads goes on");
    drop(view);
    assert_eq!(all(&store), all(&from));
    for index in 41..=60 {
        apply(&store, index, &set("more", Some(&[index as u8])));
        store.settle().unwrap();
    }
    store.mend().unwrap();
    drop(store);
    let store = open(&shelf);
    assert_eq!(all(&store).len(), 41);
    let files = shelf.values().keys().filter_map(|path| path.split('/').nth(1).map(str::to_owned)).collect::<Vec<_>>();
    let numbers = files.iter().collect::<std::collections::BTreeSet<_>>();
    assert_eq!(numbers.len(), 2, "{numbers:?}: one file, and the list");
}

#[test]
fn after_a_failure_of_the_shelf_it_goes_on_and_after_a_change_of_hands_it_does_not() {
    let shelf = Memory::default();
    let store = open(&shelf);
    apply(&store, 1, &set("a", Some(b"1")));
    store.settle().unwrap();
    apply(&store, 2, &set("a", Some(b"2")));
    shelf.break_after(1, false);
    store.settle().unwrap_err();
    store.mend().and_then(|()| store.also_of(CLUSTER)).unwrap_err();
    shelf.repair();
    store.mend().unwrap();
    apply(&store, 2, &set("a", Some(b"2")));
    store.settle().unwrap();
    let taken = shelf.take_over();
    let known = taken.values();
    apply(&store, 3, &set("a", Some(b"3")));
    store.settle().unwrap_err();
    // The store may be reopened, as long as that changes nothing.
    if store.mend().is_ok() {
        apply(&store, 3, &set("a", Some(b"3")));
        store.settle().unwrap_err();
    }
    assert_eq!(taken.values(), known);
    assert_eq!(all(&open(&taken))["a"], b"2");
    drop(store);
    assert_eq!(all(&open(&taken))["a"], b"2");
}

/// Keeps pages as durable values.
struct Below(Store, AtomicU64);

impl Shelf for Below {
    fn get(&self, at: &str) -> io::Result<Option<Arc<[u8]>>> {
        Ok(self.0.view()?.get(&path(at))?.map(|found| found.value))
    }

    fn paths(&self, prefix: &str) -> io::Result<Vec<String>> {
        Ok(list(&self.0, prefix).into_keys().collect())
    }

    fn put(&self, edits: Vec<Edit>) -> io::Result<()> {
        let edits =
            edits.into_iter().map(|(at, value)| quorate_core::values::Edit { path: path(&at), value, lease: 0 });
        let change = quorate_core::values::ValuesChange { edits: edits.collect(), ..Default::default() };
        apply(&self.0, self.1.fetch_add(1, Ordering::SeqCst) + 1, &change);
        self.0.settle()
    }
}

#[test]
fn values_can_lie_among_other_values() {
    let folder = tempfile::tempdir().unwrap();
    let below = Arc::new(Below(Store::open(folder.path(), CACHE).unwrap(), AtomicU64::new(0)));
    let open = || Store::open(Volume::new(below.clone(), "above"), CACHE).unwrap();
    let store = open();
    for index in 1..=20 {
        apply(&store, index, &set(&format!("v/{index}"), Some(&vec![index as u8; 100_000])));
    }
    store.settle().unwrap();
    let known = all(&store);
    drop(store);
    assert_eq!(all(&open()), known);
}
