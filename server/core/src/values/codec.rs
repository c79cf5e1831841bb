//! Encodes and decodes the fields of stored rows. Numbers have 8 bytes: little-endian in contents, and big-endian in
//! keys.

use alloc::{string::ToString, vec::Vec};

use super::tables::{Result, damaged};
use crate::types::Path;

pub fn encode<const N: usize>(numbers: [u64; N]) -> Vec<u8> {
    numbers.into_iter().flat_map(u64::to_le_bytes).collect()
}

/// Takes numbers from the front.
pub fn take_numbers<const N: usize>(bytes: &mut &[u8]) -> Result<[u64; N]> {
    let fields = take(bytes, 8 * N as u64)?.as_chunks().0;
    Ok(core::array::from_fn(|index| u64::from_le_bytes(fields[index])))
}

/// Takes bytes from the front.
pub fn take<'a>(bytes: &mut &'a [u8], length: u64) -> Result<&'a [u8]> {
    bytes.split_off(..usize::try_from(length).unwrap_or(usize::MAX)).ok_or_else(|| damaged("a row is too short"))
}

/// Appends a field with a length prefix.
pub fn put_field(bytes: &mut Vec<u8>, field: &[u8]) {
    bytes.extend((field.len() as u64).to_le_bytes());
    bytes.extend_from_slice(field);
}

/// Takes a field with a length prefix from the front.
pub fn take_field<'a>(bytes: &mut &'a [u8]) -> Result<&'a [u8]> {
    let [length] = take_numbers(bytes)?;
    take(bytes, length)
}

/// Returns a key that sorts by a number first.
pub fn key(number: u64, rest: &[u8]) -> Vec<u8> {
    [&number.to_be_bytes(), rest].concat()
}

pub fn split_key(key: &[u8]) -> Result<(u64, &[u8])> {
    let (number, rest) = key.split_first_chunk().ok_or_else(|| damaged("a key is too short"))?;
    Ok((u64::from_be_bytes(*number), rest))
}

pub fn decode_path(bytes: &[u8]) -> Result<Path> {
    let text = str::from_utf8(bytes).map_err(|error| damaged(error.to_string()))?;
    Path::new(text).map_err(|error| damaged(error.to_string()))
}
