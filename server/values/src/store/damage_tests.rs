//! Tests that a damaged file gives correct answers, or an error that names the file (D2).

use std::{collections::BTreeMap, fs, io, os::unix::fs::FileExt};

use proptest::prelude::*;

use super::{
    FILE, Store,
    tests::{apply, path, set},
};

/// A cache without room, so that reads reach the file.
const NO_CACHE: usize = 0;

fn model() -> BTreeMap<String, Vec<u8>> {
    (0..300_usize)
        .map(|number| (format!("key/{number:05}"), vec![number as u8 | 1; if number % 50 == 0 { 9000 } else { 200 }]))
        .collect()
}

fn filled_store(folder: &std::path::Path) -> Store {
    let store = Store::open(folder, NO_CACHE).unwrap();
    model().iter().zip(1..).for_each(|((path, content), index)| drop(apply(&store, index, &set(path, Some(content)))));
    store.sync().unwrap();
    store
}

fn compare_with_model(store: &Store) -> io::Result<()> {
    for (text, content) in model() {
        assert_eq!(store.view()?.get(&path(&text))?.map(|found| found.value.to_vec()), Some(content), "{text}");
    }
    Ok(())
}

fn assert_correct_or_named(result: io::Result<()>) {
    if let Err(error) = result {
        assert!(
            error.kind() == io::ErrorKind::InvalidData && error.to_string().contains("values.redb is damaged"),
            "{error}"
        );
    }
}

/// Changes one bit: of the header, of a key, or of any byte in use.
fn flip_bit(folder: &std::path::Path, (region, choice, bit): (u8, usize, u8)) {
    let bytes = fs::read(folder.join(FILE)).unwrap();
    let is_candidate = |offset: &usize| {
        [*offset < 320, bytes[offset.saturating_sub(7)..].starts_with(b"key/"), bytes[*offset] != 0][region as usize]
    };
    let offsets: Vec<_> = (0..bytes.len()).filter(is_candidate).collect();
    let offset = offsets[choice % offsets.len()];
    fs::File::options()
        .write(true)
        .open(folder.join(FILE))
        .unwrap()
        .write_all_at(&[bytes[offset] ^ (1 << bit)], offset as u64)
        .unwrap();
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::with_cases(100) })]

    #[test]
    fn d2_bit_flip_in_open_file_is_harmless_or_reported(place in (1..3_u8, any::<usize>(), 0..8_u8)) {
        let folder = tempfile::tempdir().unwrap();
        let store = filled_store(folder.path());
        flip_bit(folder.path(), place);
        assert_correct_or_named(compare_with_model(&store));
        assert_correct_or_named(store.reopen().and_then(|()| compare_with_model(&store)));
    }

    #[test]
    fn d2_bit_flip_or_cut_in_closed_file_is_harmless_or_reported(place in (0..4_u8, any::<usize>(), 0..8_u8)) {
        let folder = tempfile::tempdir().unwrap();
        filled_store(folder.path()).close();
        if place.0 == 3 {
            let file = fs::File::options().write(true).open(folder.path().join(FILE)).unwrap();
            file.set_len((place.1 as u64 % file.metadata().unwrap().len()) >> (place.2 * 2) << (place.2 * 2)).unwrap();
        } else {
            flip_bit(folder.path(), place);
        }
        assert_correct_or_named(Store::open(folder.path(), NO_CACHE).and_then(|store| compare_with_model(&store)));
    }
}
