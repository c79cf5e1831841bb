//! Tests of paged stores on failing backends, and under a real database.

use std::{collections::BTreeMap, io, sync::Arc};

use proptest::prelude::*;
use quorate_core::{types::Path, values};
use redb::{Database, Durability, ReadableDatabase, ReadableTable, StorageBackend, TableDefinition};

use crate::{
    PAGE, Volume,
    checked::Checked,
    memory::Memory,
    shelf::{Edit, Shelf},
};

const TABLE: TableDefinition<'static, u64, &[u8]> = TableDefinition::new("table");

/// A backend that accepts only changes that durable values accept.
struct Strict(Memory);

impl Shelf for Strict {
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

fn volume(shelf: &Memory) -> Volume {
    Volume::new(Arc::new(Strict(shelf.clone())), "a/seat")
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
        let shelf = Memory::default();
        let (mut plain, mut synced) = (Vec::new(), Vec::new());
        let mut file = volume(&shelf).make("file").unwrap();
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
                    let _ = shelf.used();
                    file.write(0, &plain).unwrap();
                    file.sync_data().unwrap();
                    prop_assert_eq!(shelf.used().puts, 0, "nothing has changed");
                    prop_assert_eq!(bytes_of(&*volume(&shelf).open("file").unwrap().unwrap()), plain.clone());
                }
                Step::Reopen => {
                    plain.clone_from(&synced);
                    file = volume(&shelf).open("file").unwrap().unwrap();
                }
            }
            prop_assert_eq!(bytes_of(&*file), plain.clone());
        }
    }
}

#[test]
fn names_lead_to_files_and_pages_of_others_are_removed() {
    let shelf = Memory::default();
    let volume = volume(&shelf);
    assert!(volume.open("a").unwrap().is_none());
    volume.remove("a").unwrap();
    assert_eq!(volume.rename("a", "b").unwrap_err().kind(), io::ErrorKind::NotFound);
    let write = |name: &str, byte: u8| {
        let file = volume.make(name).unwrap();
        file.write(0, &vec![byte; 300 * PAGE]).unwrap();
        file.sync_data().unwrap();
        file
    };
    drop(write("a", 1));
    let old = write("b", 2);
    volume.rename("a", "b").unwrap();
    assert!(volume.open("a").unwrap().is_none());
    assert_eq!(bytes_of(&*old)[300 * PAGE - 1], 2, "somebody still reads it");
    let new = volume.open("b").unwrap().unwrap();
    assert_eq!(bytes_of(&*new)[300 * PAGE - 1], 1);
    assert_eq!(shelf.values().len(), 601);
    drop(old);
    // The pages of the old file are removed along with other changes.
    for byte in 3..6 {
        new.write(0, &[byte]).unwrap();
        new.sync_data().unwrap();
    }
    assert_eq!(shelf.values().len(), 301);
    drop(new);
    volume.remove("b").unwrap();
    assert_eq!(shelf.values().len(), 1);
}

#[test]
fn pages_of_a_removed_file_go_also_after_a_crash() {
    let shelf = Memory::default();
    for puts in 0.. {
        let file = volume(&shelf).make("a").unwrap();
        file.write(0, &vec![1; 300 * PAGE]).unwrap();
        file.sync_data().unwrap();
        drop(file);
        shelf.break_after(puts, puts % 2 == 0);
        let is_done = volume(&shelf).remove("a").is_ok();
        shelf.repair();
        volume(&shelf).make("b").unwrap();
        let left = shelf.values().keys().filter(|path| !path.ends_with("/files")).count();
        assert!(left == 0 || (left == 300 && volume(&shelf).open("a").unwrap().is_some()), "{left} pages after {puts}");
        if is_done {
            return assert!(puts > 2);
        }
    }
}

#[test]
fn after_a_failure_nothing_goes_on_until_the_file_is_opened_anew() {
    let shelf = Memory::default();
    let volume = volume(&shelf);
    let file = volume.make("a").unwrap();
    file.write(0, b"one").unwrap();
    file.sync_data().unwrap();
    shelf.break_after(0, false);
    file.write(0, b"two").unwrap();
    file.sync_data().unwrap_err();
    shelf.repair();
    assert!(file.sync_data().is_err() && file.write(0, b"x").is_err() && file.len().is_err());
    assert!(file.read(0, &mut [0]).is_err() && file.set_len(0).is_err());
    assert_eq!(bytes_of(&*volume.open("a").unwrap().unwrap()), b"one");
}

#[test]
fn only_one_database_at_a_time_has_a_file() {
    let volume = volume(&Memory::default());
    volume.make("a").unwrap();
    let open = || Database::builder().create_with_backend(Checked::new(volume.open("a").unwrap().unwrap()));
    let first = open().unwrap();
    assert!(matches!(open().unwrap_err(), redb::DatabaseError::DatabaseAlreadyOpen));
    drop(first);
    open().unwrap();
}

/// Writes until the backend fails, then opens the file again. Returns how many transactions it has, and how many were acknowledged.
fn life(shelf: &Memory, in_two_phases: bool, seed: u64) -> (u64, u64) {
    let open = |volume: Volume| {
        let open = |file| Database::builder().set_cache_size(1 << 20).create_with_backend(Checked::new(file));
        if let Some(file) = volume.open("db")? {
            return open(file).map_err(io::Error::other);
        }
        // Create the database under another name, so that a partial one never counts.
        let database = open(volume.make("new")?).map_err(io::Error::other)?;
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
    shelf.break_after(seed % 60, seed.is_multiple_of(3));
    let mut acknowledged = 0;
    if let Ok(database) = open(volume(shelf)) {
        acknowledged = count(&database);
        let next = acknowledged + 1;
        let mut put = |key: u64| -> Result<(), redb::Error> {
            let mut write = database.begin_write()?;
            write.set_two_phase_commit(in_two_phases);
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
    shelf.repair();
    (count(&open(volume(shelf)).unwrap()), acknowledged)
}

#[test]
fn a_database_keeps_what_it_acknowledged_when_the_shelf_fails() {
    check_failures(0..6);
}

#[test]
#[ignore = "slow"]
fn a_database_keeps_what_it_acknowledged_with_more_seeds() {
    check_failures(6..40);
}

fn check_failures(seeds: std::ops::Range<u64>) {
    for in_two_phases in [true, false] {
        for seed in seeds.clone() {
            let shelf = Memory::default();
            for part in 0..3 {
                let (found, acknowledged) = life(&shelf, in_two_phases, seed * 7 + part * 13);
                assert!(found >= acknowledged, "seed {seed}, {part}: {found} of {acknowledged}");
            }
        }
    }
}

#[test]
fn whoever_was_fenced_off_changes_nothing() {
    let shelf = Memory::default();
    let old = volume(&shelf);
    let file = old.make("a").unwrap();
    file.write(0, b"old").unwrap();
    file.sync_data().unwrap();
    let new = volume(&shelf.take_over());
    let known = shelf.values();
    file.write(0, b"late").unwrap();
    assert!(file.sync_data().is_err() && old.make("b").is_err() && old.remove("a").is_err());
    assert_eq!(shelf.values(), known);
    assert_eq!(bytes_of(&*new.open("a").unwrap().unwrap()), b"old");
}
