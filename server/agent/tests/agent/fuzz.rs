//! Runs the fuzzing functions of `server/fuzz` on their corpora and on seeded mutations of them. This needs no other
//! compiler and takes seconds; `make check-fuzz` looks for new inputs.
//!
//! `QUORATE_FUZZ_SEED=2` tries the mutations of another seed. The default is 1.
//!
//! Each corpus is one tar file of uncompressed inputs, `server/fuzz/corpus/TARGET.tar`. libFuzzer names an input by the
//! SHA-1 of its bytes, so the test can tell whether a file is damaged.

use std::{
    env, fs,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    path::PathBuf,
};

use fastrand::Rng;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};

#[path = "../../../fuzz/src/lib.rs"]
mod entries;

/// How many mutations of each corpus are tried.
const MUTATIONS: usize = 10_000;
/// Maximum number of changes in one mutation.
const MAX_CHANGES: usize = 6;
/// A tar file consists of blocks of this many bytes.
const BLOCK_BYTES: usize = 512;

/// The name and the bytes of an input.
type Input = (String, Vec<u8>);

#[test]
fn wire_corpus_passes() {
    replay("wire", entries::wire);
}

#[test]
fn handshake_corpus_passes() {
    replay("handshake", entries::handshake);
}

#[test]
fn config_corpus_passes() {
    replay("config", entries::config);
}

#[test]
fn a_damaged_corpus_is_refused() {
    let tar = fs::read(corpus_file("config")).unwrap();
    let first = BLOCK_BYTES + unpack(&tar).unwrap()[0].1.len().next_multiple_of(BLOCK_BYTES);
    let mut small = [&tar[..first], &[0; BLOCK_BYTES]].concat();
    assert_eq!(unpack(&small).unwrap().len(), 1);
    for offset in 0..small.len() {
        small[offset] ^= 1;
        assert!(unpack(&small).is_err(), "byte {offset} has changed");
        small[offset] ^= 1;
    }
    for end in 0..small.len() {
        assert!(unpack(&small[..end]).is_err(), "only {end} bytes are left");
    }
}

fn replay(target: &str, entry: fn(&[u8])) {
    let corpus = corpus(target);
    for (name, bytes) in &corpus {
        check(entry, bytes, || format!("{target}: {name} of the corpus"));
    }
    let seed = env::var("QUORATE_FUZZ_SEED").map_or(1, |seed| seed.parse().expect("QUORATE_FUZZ_SEED is a number"));
    let mut rng = Rng::with_seed(seed);
    for number in 0..MUTATIONS {
        let bytes = mutation(&mut rng, &corpus);
        check(entry, &bytes, || format!("{target}: mutation {number} with QUORATE_FUZZ_SEED={seed}: {bytes:02x?}"));
    }
    println!("{target}: {} inputs of the corpus and {MUTATIONS} mutations with seed {seed}", corpus.len());
}

/// Tries an input, and says which one it was when a rule is broken.
fn check(entry: fn(&[u8]), bytes: &[u8], describe: impl Fn() -> String) {
    if let Err(panic_payload) = catch_unwind(AssertUnwindSafe(|| entry(bytes))) {
        println!("{}", describe());
        resume_unwind(panic_payload);
    }
}

/// The inputs of a target, always in the same order.
fn corpus(target: &str) -> Vec<Input> {
    let file = corpus_file(target);
    let tar = fs::read(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    let inputs = unpack(&tar).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    assert!(!inputs.is_empty(), "{} is empty", file.display());
    inputs
}

fn corpus_file(target: &str) -> PathBuf {
    PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/../fuzz/corpus")).join(format!("{target}.tar"))
}

/// The inputs in a tar file. Fails if any of its bytes has changed.
fn unpack(tar: &[u8]) -> Result<Vec<Input>, String> {
    let mut inputs = Vec::new();
    let mut rest = tar;
    loop {
        let (header, after) = rest.split_at_checked(BLOCK_BYTES).ok_or("the file ends too early")?;
        if is_zero(header) {
            return if is_zero(after) { Ok(inputs) } else { Err("there is more after the end".to_owned()) };
        }
        let name = text(&header[..100])?;
        // The checksum is the sum of the header's bytes, with spaces in the place of the checksum.
        let sum = header[..148].iter().chain(&header[156..]).map(|byte| usize::from(*byte)).sum::<usize>() + 8 * 32;
        if &header[148..156] != format!("{sum:06o}\0 ").as_bytes() {
            return Err(format!("the header of {name} is damaged"));
        }
        let size =
            usize::from_str_radix(text(&header[124..136])?, 8).map_err(|error| format!("size of {name}: {error}"))?;
        let (bytes, after) =
            after.split_at_checked(size.next_multiple_of(BLOCK_BYTES)).ok_or("the file ends too early")?;
        let (bytes, padding) = bytes.split_at(size);
        let sha1: String =
            digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        if name != sha1 || !is_zero(padding) {
            return Err(format!("{name} is damaged"));
        }
        inputs.push((sha1, bytes.to_vec()));
        rest = after;
    }
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}

/// Returns the text in a zero-padded field of a tar header.
fn text(field: &[u8]) -> Result<&str, String> {
    let end = field.iter().position(|byte| *byte == 0).unwrap_or(field.len());
    str::from_utf8(&field[..end]).map_err(|error| format!("header: {error}"))
}

fn mutation(rng: &mut Rng, corpus: &[Input]) -> Vec<u8> {
    let mut bytes = corpus[rng.usize(..corpus.len())].1.clone();
    for _ in 0..rng.usize(1..=MAX_CHANGES) {
        let other = rng.usize(..corpus.len());
        change(rng, &mut bytes, &corpus[other].1);
    }
    bytes
}

/// Makes one random change: of a bit, of a byte, of the length, or with a piece of another input.
fn change(rng: &mut Rng, bytes: &mut Vec<u8>, other: &[u8]) {
    let from = rng.usize(..=bytes.len());
    let to = (from + rng.usize(0..16)).min(bytes.len());
    match rng.u8(..6) {
        0 if from < bytes.len() => bytes[from] ^= 1 << rng.u8(..8),
        1 if from < bytes.len() => bytes[from] = rng.u8(..),
        2 => drop(bytes.drain(from..to)),
        3 => bytes.insert(from, rng.u8(..)),
        4 => bytes.extend_from_within(from..to),
        _ => {
            let piece = rng.usize(..=other.len());
            let end = (piece + rng.usize(0..64)).min(other.len());
            drop(bytes.splice(from..to, other[piece..end].iter().copied()));
        }
    }
}
