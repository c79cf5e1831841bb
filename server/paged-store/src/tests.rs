//! Tests of paged stores on failing backends, and under a real database.

use std::{collections::BTreeMap, io, sync::Arc};

use proptest::prelude::*;
use quorate_core::{types::Path, values};
use redb::{Database, Durability, ReadableDatabase, ReadableTable, StorageBackend, TableDefinition};

use crate::{
    PAGE_BYTES, PagedStore,
    backend::{Edit, PageBackend},
    checked::ChecksummedStorage,
    memory::MemoryBackend,
};

const TABLE: TableDefinition<'static, u64, &[u8]> = TableDefinition::new("table");

/// A backend that accepts only changes that durable values accept.
struct StrictBackend(MemoryBackend);

impl PageBackend for StrictBackend {
    fn get(&self, path: &str) -> io::Result<Option<Arc<[u8]>>> {
        self.0.get(path)
    }

    fn paths(&self, prefix: &str) -> io::Result<Vec<String>> {
        self.0.paths(prefix)
    }

    fn put(&self, edits: Vec<Edit>) -> io::Result<()> {
        let all: BTreeMap<_, _> = edits.iter().map(|(path, value)| (Path::new(path).unwrap(), value)).collect();
        let bytes: usize =
            all.iter().map(|(path, value)| path.as_str().len() + value.as_ref().map_or(0, |v| v.len())).sum();
        assert!(all.len() == edits.len() && !edits.is_empty(), "a path comes twice, or none");
        assert!(
            edits.len() < values::MAX_EDITS && bytes < values::MAX_CHANGE_BYTES,
            "{} edits, {bytes} bytes",
            edits.len()
        );
        self.0.put(edits)
    }
}

fn paged_store(backend: &MemoryBackend) -> PagedStore {
    PagedStore::new(Arc::new(StrictBackend(backend.clone())), "a/seat")
}

fn bytes_of(storage: &dyn StorageBackend) -> Vec<u8> {
    let mut bytes = vec![1; storage.len().unwrap() as usize];
    storage.read(0, &mut bytes).unwrap();
    bytes
}

#[derive(Debug, Clone)]
enum Step {
    Write(usize, Vec<u8>),
    Len(usize),
    Sync,
    /// Everything that was not synced is lost.
    Reopen,
}

fn step() -> impl Strategy<Value = Step> {
    let bytes =
        prop_oneof![prop::collection::vec(any::<u8>(), 1..9000), (1..9000_usize).prop_map(|size| vec![0; size])];
    prop_oneof![
        4 => (0..30_000_usize, bytes).prop_map(|(at, bytes)| Step::Write(at, bytes)),
        2 => (0..40_000_usize).prop_map(Step::Len),
        2 => Just(Step::Sync),
        1 => Just(Step::Reopen),
    ]
}

proptest! {
    #[test]
    fn a_file_reads_like_plain_bytes(steps in prop::collection::vec(step(), 0..20)) {
        let shelf = MemoryBackend::default();
        let (mut plain, mut synced) = (Vec::new(), Vec::new());
        let mut file = paged_store(&shelf).create("file").unwrap();
        for step in steps {
            match step {
                Step::Write(at, bytes) => {
                    plain.resize(plain.len().max(at + bytes.len()), 0);
                    plain[at..at + bytes.len()].copy_from_slice(&bytes);
                    file.write(at as u64, &bytes).unwrap();
                }
                Step::Len(len) => {
                    plain.resize(len, 0);
                    file.set_len(len as u64).unwrap();
                }
                Step::Sync => {
                    file.sync_data().unwrap();
                    synced.clone_from(&plain);
                    let _ = shelf.take_stats();
                    file.write(0, &plain).unwrap();
                    file.sync_data().unwrap();
                    prop_assert_eq!(shelf.take_stats().puts, 0, "nothing has changed");
                    prop_assert_eq!(bytes_of(&*paged_store(&shelf).open("file").unwrap().unwrap()), plain.clone());
                }
                Step::Reopen => {
                    plain.clone_from(&synced);
                    file = paged_store(&shelf).open("file").unwrap().unwrap();
                }
            }
            prop_assert_eq!(bytes_of(&*file), plain.clone());
        }
    }
}

#[test]
fn rename_and_remove_free_pages_of_closed_files() {
    let backend = MemoryBackend::default();
    let volume = paged_store(&backend);
    assert!(volume.open("a").unwrap().is_none());
    volume.remove("a").unwrap();
    assert_eq!(volume.rename("a", "b").unwrap_err().kind(), io::ErrorKind::NotFound);
    let write = |name: &str, byte: u8| {
        let file = volume.create(name).unwrap();
        file.write(0, &vec![byte; 300 * PAGE_BYTES]).unwrap();
        file.sync_data().unwrap();
        file
    };
    drop(write("a", 1));
    let old = write("b", 2);
    volume.rename("a", "b").unwrap();
    assert!(volume.open("a").unwrap().is_none());
    assert_eq!(bytes_of(&*old)[300 * PAGE_BYTES - 1], 2, "somebody still reads it");
    let new = volume.open("b").unwrap().unwrap();
    assert_eq!(bytes_of(&*new)[300 * PAGE_BYTES - 1], 1);
    assert_eq!(backend.values().len(), 601);
    drop(old);
    // The pages of the old file are removed along with other changes.
    for byte in 3..6 {
        new.write(0, &[byte]).unwrap();
        new.sync_data().unwrap();
    }
    assert_eq!(backend.values().len(), 301);
    drop(new);
    volume.remove("b").unwrap();
    assert_eq!(backend.values().len(), 1);
}

#[test]
fn pages_of_removed_file_are_freed_after_crash() {
    let backend = MemoryBackend::default();
    for puts in 0.. {
        let file = paged_store(&backend).create("a").unwrap();
        file.write(0, &vec![1; 300 * PAGE_BYTES]).unwrap();
        file.sync_data().unwrap();
        drop(file);
        backend.fail_after(puts, puts % 2 == 0);
        let is_done = paged_store(&backend).remove("a").is_ok();
        backend.repair();
        paged_store(&backend).create("b").unwrap();
        let remaining = backend.values().keys().filter(|path| !path.ends_with("/files")).count();
        assert!(
            remaining == 0 || (remaining == 300 && paged_store(&backend).open("a").unwrap().is_some()),
            "{remaining} pages after {puts}"
        );
        if is_done {
            return assert!(puts > 2);
        }
    }
}

#[test]
fn failed_file_refuses_all_calls_until_reopened() {
    let backend = MemoryBackend::default();
    let volume = paged_store(&backend);
    let file = volume.create("a").unwrap();
    file.write(0, b"one").unwrap();
    file.sync_data().unwrap();
    backend.fail_after(0, false);
    file.write(0, b"two").unwrap();
    file.sync_data().unwrap_err();
    backend.repair();
    assert!(file.sync_data().is_err() && file.write(0, b"x").is_err() && file.len().is_err());
    assert!(file.read(0, &mut [0]).is_err() && file.set_len(0).is_err());
    assert_eq!(bytes_of(&*volume.open("a").unwrap().unwrap()), b"one");
}

#[test]
fn second_database_cannot_open_locked_file() {
    let volume = paged_store(&MemoryBackend::default());
    volume.create("a").unwrap();
    let open = || Database::builder().create_with_backend(ChecksummedStorage::new(volume.open("a").unwrap().unwrap()));
    let first = open().unwrap();
    assert!(matches!(open().unwrap_err(), redb::DatabaseError::DatabaseAlreadyOpen));
    drop(first);
    open().unwrap();
}

/// Writes until the backend fails, then opens the file again. Returns how many transactions it has, and how many were acknowledged.
fn write_until_failure(backend: &MemoryBackend, two_phase_commit: bool, seed: u64) -> (u64, u64) {
    let open = |volume: PagedStore| {
        let open =
            |file| Database::builder().set_cache_size(1 << 20).create_with_backend(ChecksummedStorage::new(file));
        if let Some(file) = volume.open("db")? {
            return open(file).map_err(io::Error::other);
        }
        // Create the database under another name, so that a partial one never counts.
        let database = open(volume.create("new")?).map_err(io::Error::other)?;
        volume.rename("new", "db")?;
        Ok(database)
    };
    let count = |database: &Database| {
        let read = database.begin_read().unwrap();
        let Ok(table) = read.open_table(TABLE) else { return 0 };
        for entry in table.iter().unwrap() {
            let (key, value) = entry.unwrap();
            assert!(value.value().iter().all(|byte| *byte == key.value() as u8));
        }
        table.last().unwrap().map_or(0, |(key, _)| key.value())
    };
    backend.fail_after(seed % 60, seed.is_multiple_of(3));
    let mut acknowledged = 0;
    if let Ok(database) = open(paged_store(backend)) {
        acknowledged = count(&database);
        let next = acknowledged + 1;
        let mut put = |key: u64| -> Result<(), redb::Error> {
            let mut write = database.begin_write()?;
            write.set_two_phase_commit(two_phase_commit);
            write.set_durability(if key % 4 == 3 { Durability::None } else { Durability::Immediate })?;
            // Some values exceed one `put`, and also the write buffer.
            let size = if key.is_multiple_of(9) { 6_000_000 } else { (key * seed % 30_000) as usize };
            write.open_table(TABLE)?.insert(key, vec![key as u8; size].as_slice())?;
            write.open_table(TABLE)?.remove(key.saturating_sub(5))?;
            write.commit()?;
            if key % 4 != 3 {
                acknowledged = key;
            }
            Ok(())
        };
        let _ = (next..).try_for_each(&mut put);
    }
    backend.repair();
    (count(&open(paged_store(backend)).unwrap()), acknowledged)
}

#[test]
fn backend_failure_loses_no_acknowledged_commit() {
    check_failures(0..6);
}

#[test]
#[ignore = "slow"]
fn backend_failure_loses_no_acknowledged_commit_with_more_seeds() {
    check_failures(6..40);
}

fn check_failures(seeds: std::ops::Range<u64>) {
    for two_phase_commit in [true, false] {
        for seed in seeds.clone() {
            let backend = MemoryBackend::default();
            for part in 0..3 {
                let (stored, acknowledged) = write_until_failure(&backend, two_phase_commit, seed * 7 + part * 13);
                assert!(stored >= acknowledged, "seed {seed}, {part}: {stored} of {acknowledged}");
            }
        }
    }
}

#[test]
fn fenced_writer_changes_nothing() {
    let backend = MemoryBackend::default();
    let old = paged_store(&backend);
    let file = old.create("a").unwrap();
    file.write(0, b"old").unwrap();
    file.sync_data().unwrap();
    let new = paged_store(&backend.take_over());
    let before = backend.values();
    file.write(0, b"late").unwrap();
    assert!(file.sync_data().is_err() && old.create("b").is_err() && old.remove("a").is_err());
    assert_eq!(backend.values(), before);
    assert_eq!(bytes_of(&*new.open("a").unwrap().unwrap()), b"old");
}
