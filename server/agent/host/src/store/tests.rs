//! Tests of the data folder, also with damaged files and failed writes.

use std::{fs, path::Path};

use quorate_core::{
    DurableState,
    types::{ClusterUid, Identity, Incarnation, NodeName},
    wire::Eviction,
};
use tempfile::TempDir;

use super::{FILE, FORMAT, FileFormat, Store, body::IdentityFile, error::StoreError};
use crate::clock::wall;

fn name(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

fn open(dir: &Path) -> Result<(Store, Identity, DurableState), StoreError> {
    Store::open(dir, "c1", &name("n1"))
}

fn sample() -> DurableState {
    let eviction =
        |name: NodeName, evicted| Eviction { name, stamp: u64::MAX, evicted, reason: "disk \"x\"\nfails".into() };
    DurableState {
        promised: Incarnation(u64::MAX),
        evictions: vec![eviction(name("n2"), true), eviction(name("n3"), false)],
        cluster: Some(ClusterUid([9; 16])),
        features_used: quorate_core::types::Features(5),
        outdated_voters_index: 12,
        had_long_votes: true,
    }
}

/// A closed folder with something in it, and the bytes of its file.
fn populated_folder() -> (TempDir, Vec<u8>) {
    let dir = tempfile::tempdir().unwrap();
    let (store, _, _) = open(dir.path()).unwrap();
    store.write(&sample()).unwrap();
    let bytes = fs::read(dir.path().join(FILE)).unwrap();
    (dir, bytes)
}

/// Opens the folder with these bytes as its file. Checks that the file is refused and stays unchanged.
fn open_error(dir: &Path, bytes: &[u8]) -> StoreError {
    fs::write(dir.join(FILE), bytes).unwrap();
    let error = open(dir).expect_err("the file must be refused");
    assert_eq!(fs::read(dir.join(FILE)).unwrap(), bytes, "a refused file must be left alone");
    error
}

#[test]
fn the_first_start_makes_folder_and_identity() {
    use std::os::unix::fs::PermissionsExt;
    let parent = tempfile::tempdir().unwrap();
    let dir = parent.path().join("a/b");
    let (store, identity, durable) = open(&dir).unwrap();
    assert_eq!(fs::metadata(&dir).unwrap().permissions().mode() & 0o777, 0o711);
    assert_eq!((identity.name, store.start_count(), durable), (name("n1"), 1, DurableState::default()));
}

#[test]
fn the_boot_count_rises_and_the_node_id_stays() {
    let dir = tempfile::tempdir().unwrap();
    let (counts, starts): (Vec<_>, Vec<_>) =
        (0..3).map(|_| open(dir.path()).unwrap()).map(|(store, start, _)| (store.start_count(), start)).unzip();
    assert_eq!(counts, [1, 2, 3]);
    assert!(starts.windows(2).all(|pair| pair[0].boot.count + 1 == pair[1].boot.count));
    assert!(starts.iter().all(|start| start.id == starts[0].id));
    assert!(starts[0].boot.id != starts[1].boot.id && starts[1].boot.id != starts[2].boot.id);
}

/// So all peers that remember a node recognize its new start as newer, also after the node has lost its folder.
#[test]
fn newer_folder_has_higher_boot_count() {
    let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let (_, old, _) = open(dirs[0].path()).unwrap();
    while wall().0 < old.boot.count {}
    let (_, new, _) = open(dirs[1].path()).unwrap();
    assert!(new.boot > old.boot && new.id != old.id, "{new:?} after {old:?}");
}

#[test]
fn written_state_survives_reopen() {
    let (dir, _) = populated_folder();
    let (store, _, durable) = open(dir.path()).unwrap();
    assert_eq!((store.start_count(), durable), (2, sample()));
}

#[test]
fn a_file_torn_at_any_byte_is_refused() {
    let (dir, bytes) = populated_folder();
    for length in 0..bytes.len() {
        let error = open_error(dir.path(), &bytes[..length]);
        assert!(matches!(error, StoreError::Damaged { .. }), "torn at {length}: {error}");
    }
    let longer = [bytes.as_slice(), b"x"].concat();
    assert!(matches!(open_error(dir.path(), &longer), StoreError::Damaged { .. }));
}

#[test]
fn every_flipped_bit_is_detected() {
    let (dir, bytes) = populated_folder();
    for offset in 0..bytes.len() {
        for bit in 0..8 {
            let mut flipped = bytes.clone();
            flipped[offset] ^= 1 << bit;
            let error = open_error(dir.path(), &flipped);
            let is_expected = if offset < 8 {
                matches!(error, StoreError::Foreign { .. })
            } else {
                matches!(error, StoreError::Damaged { .. })
            };
            assert!(is_expected, "bit {bit} of byte {offset}: {error}");
        }
    }
}

#[test]
fn a_foreign_file_is_refused() {
    let (dir, _) = populated_folder();
    let error = open_error(dir.path(), b"[identity]\nname = \"somebody\"\n");
    assert!(matches!(error, StoreError::Foreign { .. }));
    assert!(error.to_string().contains(FILE), "{error}");
}

#[test]
fn a_newer_format_is_refused() {
    let (dir, bytes) = populated_folder();
    let error = open_error(dir.path(), &FileFormat { version: 2, ..FORMAT }.pack(&bytes[20..]));
    assert!(matches!(error, StoreError::Newer { found: 2, known: 1, .. }), "{error}");
}

#[test]
fn valid_checksum_with_invalid_body_is_refused() {
    let (dir, bytes) = populated_folder();
    let body = IdentityFile::decode(&bytes[20..]).unwrap();
    let error = open_error(dir.path(), &FORMAT.pack(b"\xff\xff\xff"));
    assert!(matches!(error, StoreError::Damaged { .. }), "{error}");
    let error = open_error(dir.path(), &FORMAT.pack(&body.encode()[..10]));
    assert!(matches!(error, StoreError::Damaged { .. }), "{error}");
}

#[test]
fn the_folder_of_another_cluster_or_node_is_refused() {
    let (dir, bytes) = populated_folder();
    let error = Store::open(dir.path(), "c2", &name("n1")).unwrap_err();
    assert!(
        matches!(&error, StoreError::OtherCluster { found, wanted, .. } if found == "c1" && wanted == "c2"),
        "{error}"
    );
    let error = Store::open(dir.path(), "c1", &name("n2")).unwrap_err();
    assert!(
        matches!(&error, StoreError::OtherNode { found, wanted, .. } if found == "n1" && wanted == "n2"),
        "{error}"
    );
    assert_eq!(fs::read(dir.path().join(FILE)).unwrap(), bytes);
    assert_eq!(open(dir.path()).unwrap().0.start_count(), 2);
}

#[test]
fn second_open_fails_with_pid_of_lock_holder() {
    let dir = tempfile::tempdir().unwrap();
    let (first, _, _) = open(dir.path()).unwrap();
    let error = open(dir.path()).unwrap_err();
    assert!(matches!(error, StoreError::Locked { pid: Some(pid), .. } if pid == std::process::id()), "{error}");
    drop(first);
    assert_eq!(open(dir.path()).unwrap().0.start_count(), 2);
}

#[test]
fn uncreatable_folder_error_names_the_path() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("file");
    fs::write(&file, "x").unwrap();
    for bad in [file.clone(), file.join("below")] {
        let error = open(&bad).unwrap_err();
        assert!(matches!(error, StoreError::Io { .. }), "{error}");
        assert!(error.to_string().contains(&*file.to_string_lossy()), "{error}");
    }
}

#[test]
fn read_only_folder_error_names_the_path() {
    use std::os::unix::fs::PermissionsExt;
    let dir = tempfile::tempdir().unwrap();
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o500)).unwrap();
    let result = open(dir.path());
    // Root may write everywhere. For other users, the error names the folder.
    if !rustix::process::geteuid().is_root() {
        let error = result.unwrap_err();
        assert!(matches!(&error, StoreError::Io { path, .. } if path.starts_with(dir.path())), "{error}");
    }
}

#[test]
fn a_failed_write_leaves_the_old_content() {
    let (dir, bytes) = populated_folder();
    let (store, _, _) = open(dir.path()).unwrap();
    let before = fs::read(dir.path().join(FILE)).unwrap();
    assert_ne!(before, bytes, "the start itself is written down");
    let spare = dir.path().join(format!("{FILE}.tmp"));
    fs::remove_file(&spare).unwrap();
    fs::create_dir(&spare).unwrap();
    assert!(matches!(store.write(&DurableState::default()), Err(StoreError::Io { .. })));
    assert_eq!(fs::read(dir.path().join(FILE)).unwrap(), before);
}

#[test]
fn partial_temporary_file_is_ignored() {
    let (dir, _) = populated_folder();
    fs::write(dir.path().join(format!("{FILE}.tmp")), b"half a fi").unwrap();
    let (store, _, durable) = open(dir.path()).unwrap();
    assert_eq!((store.start_count(), durable), (2, sample()));
}
