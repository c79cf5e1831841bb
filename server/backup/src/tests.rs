use quorate_proto::store::v1::{Backup, BackupValues};

use super::*;

/// Returns the head, the marker, two blocks with one value each, and the end.
fn parts(announces_values: bool) -> Vec<Vec<u8>> {
    let pieces = [b"a", b"b"].map(|key| [b"v".as_slice(), &1_u64.to_le_bytes(), key, &[0; 8]].concat());
    let values = announces_values.then(|| BackupValues {
        revision: 9,
        checksum: crc32fast::hash(&pieces.concat()),
        ..<_>::default()
    });
    let head = encode_head(&Backup { cluster_uid: vec![7; 16], values, ..Backup::default() });
    vec![head, VALUES_MARKER.to_vec(), encode_block(&pieces[0]), encode_block(&pieces[1]), encode_block(&[])]
}

#[test]
fn d3_truncation_or_bit_flip_is_refused() {
    let file = parts(true).concat();
    assert_eq!(verify(&*file).map(|summary| (summary.value_count, summary.revision)), Ok((Some(2), Some(9))));
    for offset in 0..file.len() {
        assert!(verify(&file[..offset]).is_err(), "cut at {offset}");
        for bit in 0..8 {
            let mut changed = file.clone();
            changed[offset] ^= 1 << bit;
            assert!(verify(&*changed).is_err(), "bit {bit} of byte {offset}");
        }
    }
}

#[test]
fn d3_missing_repeated_or_swapped_blocks_are_refused() {
    let parts = parts(true);
    for order in [&[0, 1, 2, 4][..], &[0, 1, 3, 2, 4], &[0, 1, 2, 2, 3, 4], &[0, 1, 4], &[0, 1, 2, 3, 4, 4]] {
        let file: Vec<u8> = order.iter().flat_map(|number| parts[*number].clone()).collect();
        assert!(matches!(verify(&*file), Err(Error::Damaged(_))), "{order:?}");
    }
}

#[test]
fn released_files_are_read_with_and_without_values() {
    let count = |file: &[u8]| verify(file).map(|summary| summary.value_count);
    assert_eq!((count(&parts(false).concat()), count(&parts(false)[0])), (Ok(Some(2)), Ok(None)));
}

#[test]
fn foreign_file_and_newer_format_have_own_errors() {
    assert_eq!(verify(b"quorum, please".as_slice()), Err(Error::Foreign));
    assert_eq!(verify(&*FileFormat { version: 9, ..FORMAT }.pack(b"")), Err(Error::Newer { found: 9, supported: 1 }));
}
