//! Tests of values in a paged store, whose pages may be durable values themselves.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use quorate_core::types::WallTime;
use quorate_paged_store::{Edit, MemoryBackend, PageBackend, PagedStore};

use super::{
    Store,
    tests::{CACHE_BYTES, CLUSTER, all, apply, copy_values, list, path, set},
};

fn open(backend: &MemoryBackend) -> Store {
    Store::open(PagedStore::new(Arc::new(backend.clone()), "seat"), CACHE_BYTES).unwrap()
}

#[test]
fn synced_changes_survive_reopen() {
    let backend = MemoryBackend::default();
    let store = open(&backend);
    store.assign_cluster(CLUSTER, WallTime(0)).unwrap();
    for index in 1..=50 {
        apply(&store, index, &set(&format!("v/{index}"), Some(&vec![index as u8; 20_000])));
    }
    store.sync().unwrap();
    let before = (all(&store), store.usage());
    apply(&store, 51, &set("unsettled", Some(b"1")));
    drop(store);
    let store = open(&backend);
    assert_eq!((all(&store), store.usage()), before);
    store.assign_cluster(CLUSTER, WallTime(0)).unwrap();
    assert_eq!(store.usage(), before.1);
    store.close();
}

#[test]
fn copy_replaces_values_and_leaks_no_pages() {
    let (from, backend) = (Store::in_memory().unwrap(), MemoryBackend::default());
    (1..=40).for_each(|index| drop(apply(&from, index, &set(&format!("v/{index}"), Some(&[7; 30_000])))));
    let store = open(&backend);
    (1..=40).for_each(|index| drop(apply(&store, index, &set(&format!("old/{index}"), Some(&[8; 30_000])))));
    store.sync().unwrap();
    let mut partial = store.receive().unwrap();
    partial.write_piece(&from.pieces().unwrap().next().unwrap().unwrap()).unwrap();
    drop(partial);
    assert_eq!(all(&store).len(), 40);
    let view = store.view().unwrap();
    copy_values(&from, &store);
    assert!(view.get(&path("old/40")).unwrap().is_some(), "whoever reads goes on");
    drop(view);
    assert_eq!(all(&store), all(&from));
    for index in 41..=60 {
        apply(&store, index, &set("more", Some(&[index as u8])));
        store.sync().unwrap();
    }
    store.reopen().unwrap();
    drop(store);
    let store = open(&backend);
    assert_eq!(all(&store).len(), 41);
    let files =
        backend.values().keys().filter_map(|path| path.split('/').nth(1).map(str::to_owned)).collect::<Vec<_>>();
    let numbers = files.iter().collect::<std::collections::BTreeSet<_>>();
    assert_eq!(numbers.len(), 2, "{numbers:?}: one file, and the list");
}

#[test]
fn store_recovers_from_backend_failure_but_not_from_takeover() {
    let backend = MemoryBackend::default();
    let store = open(&backend);
    apply(&store, 1, &set("a", Some(b"1")));
    store.sync().unwrap();
    apply(&store, 2, &set("a", Some(b"2")));
    backend.fail_after(1, false);
    store.sync().unwrap_err();
    store.reopen().and_then(|()| store.add_cluster(CLUSTER)).unwrap_err();
    backend.repair();
    store.reopen().unwrap();
    apply(&store, 2, &set("a", Some(b"2")));
    store.sync().unwrap();
    let new_backend = backend.take_over();
    let before = new_backend.values();
    apply(&store, 3, &set("a", Some(b"3")));
    store.sync().unwrap_err();
    // The store may be reopened, as long as that changes nothing.
    if store.reopen().is_ok() {
        apply(&store, 3, &set("a", Some(b"3")));
        store.sync().unwrap_err();
    }
    assert_eq!(new_backend.values(), before);
    assert_eq!(all(&open(&new_backend))["a"], b"2");
    drop(store);
    assert_eq!(all(&open(&new_backend))["a"], b"2");
}

/// Keeps pages as durable values.
struct ValuesBackend(Store, AtomicU64);

impl PageBackend for ValuesBackend {
    fn get(&self, key: &str) -> io::Result<Option<Arc<[u8]>>> {
        Ok(self.0.view()?.get(&path(key))?.map(|found| found.value))
    }

    fn paths(&self, prefix: &str) -> io::Result<Vec<String>> {
        Ok(list(&self.0, prefix).into_keys().collect())
    }

    fn put(&self, edits: Vec<Edit>) -> io::Result<()> {
        let edits =
            edits.into_iter().map(|(key, value)| quorate_core::values::Edit { path: path(&key), value, lease: 0 });
        let change = quorate_core::values::ValuesChange { edits: edits.collect(), ..Default::default() };
        apply(&self.0, self.1.fetch_add(1, Ordering::SeqCst) + 1, &change);
        self.0.sync()
    }
}

#[test]
fn store_works_on_pages_in_another_store() {
    let folder = tempfile::tempdir().unwrap();
    let backend = Arc::new(ValuesBackend(Store::open(folder.path(), CACHE_BYTES).unwrap(), AtomicU64::new(0)));
    let open = || Store::open(PagedStore::new(backend.clone(), "above"), CACHE_BYTES).unwrap();
    let store = open();
    for index in 1..=20 {
        apply(&store, index, &set(&format!("v/{index}"), Some(&vec![index as u8; 100_000])));
    }
    store.sync().unwrap();
    let before = all(&store);
    drop(store);
    assert_eq!(all(&open()), before);
}
