//! The tables in the file, and how their entries are written.
//!
//! | table | key | value |
//! |---|---|---|
//! | `values` | path | checksum, created, modified, time (7 bytes), length of the writer (1 byte), writer, bytes |
//! | `requests` | number | time, digest, revision, changed, id |
//! | `staged` | path | as in `values`: those of a backup that is being restored |
//! | `meta` | `format`, `clusters`, `head`, `stage`, `writers` | see there |

use std::{io, path::Path as File};

use quorate_core::{
    database::values::Mark,
    types::{Path, WallTime},
};
use redb::{Database, ReadableTable, Table, TableDefinition};

/// Format of the file that this version writes.
pub const VERSION: u64 = 1;

pub const VALUES: TableDefinition<'static, &str, &[u8]> = TableDefinition::new("values");
pub const REQUESTS: TableDefinition<'static, u64, &[u8]> = TableDefinition::new("requests");
pub const STAGED: TableDefinition<'static, &str, &[u8]> = TableDefinition::new("staged");
pub const META: TableDefinition<'static, &str, &[u8]> = TableDefinition::new("meta");

/// Format of the file: a number. Its own form never changes.
pub const FORMAT: &str = "format";
/// The clusters to which the values belong: two while a cluster is formed anew, 16 bytes each.
pub const CLUSTERS: &str = "clusters";
/// How far the file is: a [`Head`].
pub const HEAD: &str = "head";

/// How far a restore is: a [`Head`].
pub const STAGE: &str = "stage";

/// How much each account wrote: see `writers.rs`.
pub const WRITERS: &str = "writers";

/// Bytes before the writer of a value: its checksum and its mark.
const MARK: usize = 4 + 24;

/// How far the file is.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Head {
    /// Index in the log of the last change that was applied.
    pub applied: u64,
    /// Rises with each change.
    pub revision: u64,
    /// How many values there are.
    pub count: u64,
    /// The bytes of all paths and values.
    pub bytes: u64,
}

impl Head {
    pub fn encode(&self) -> [u8; 32] {
        let mut bytes = [0; 32];
        let fields = [self.applied, self.revision, self.count, self.bytes];
        bytes.chunks_exact_mut(8).zip(fields).for_each(|(place, field)| place.copy_from_slice(&field.to_le_bytes()));
        bytes
    }

    pub fn decode(bytes: &[u8]) -> io::Result<Self> {
        let mut rest = bytes;
        let head = Self {
            applied: number(&mut rest)?,
            revision: number(&mut rest)?,
            count: number(&mut rest)?,
            bytes: number(&mut rest)?,
        };
        if rest.is_empty() { Ok(head) } else { Err(damaged("its head is too long")) }
    }
}

/// Takes a number from the front.
pub fn number(bytes: &mut &[u8]) -> io::Result<u64> {
    let (first, rest) = bytes.split_first_chunk::<8>().ok_or_else(|| damaged("an entry is too short"))?;
    *bytes = rest;
    Ok(u64::from_le_bytes(*first))
}

/// Takes so many bytes from the front.
pub fn take<'a>(bytes: &mut &'a [u8], length: u64) -> io::Result<&'a [u8]> {
    let length = usize::try_from(length).unwrap_or(usize::MAX);
    let (first, rest) = bytes.split_at_checked(length).ok_or_else(|| damaged("an entry is too short"))?;
    *bytes = rest;
    Ok(first)
}

/// A value as the file has it. `writer` is the name of an account, or empty.
pub fn value_out(path: &str, mark: Mark, writer: &str, value: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(MARK + writer.len() + value.len());
    bytes.extend_from_slice(&[0; 4]);
    for field in [mark.created, mark.modified, mark.time.0] {
        bytes.extend_from_slice(&field.to_le_bytes());
    }
    let length = u8::try_from(writer.len()).unwrap_or(u8::MAX);
    bytes[MARK - 1] = length;
    bytes.extend_from_slice(&writer.as_bytes()[..length.into()]);
    bytes.extend_from_slice(value);
    let sum = checksum(path, &bytes[4..]);
    bytes[..4].copy_from_slice(&sum.to_le_bytes());
    bytes
}

/// Reads it; with the mark, the bytes of the value.
pub fn value<'a>(path: &str, bytes: &'a [u8]) -> io::Result<(Mark, &'a [u8])> {
    let (sum, body) = bytes.split_first_chunk::<4>().ok_or_else(|| damaged("a value is too short"))?;
    if u32::from_le_bytes(*sum) != checksum(path, body) {
        return Err(damaged(&format!("the checksum of the value at {path:?} does not fit")));
    }
    let mut rest = body;
    let (created, modified, last) = (number(&mut rest)?, number(&mut rest)?, number(&mut rest)?);
    take(&mut rest, last >> 56)?;
    Ok((Mark { created, modified, time: WallTime(last & (u64::MAX >> 8)) }, rest))
}

/// The writer of a value as the file has it, and the bytes of its path and content. Checks nothing.
pub fn share<'a>(path: &str, bytes: &'a [u8]) -> (&'a [u8], u64) {
    let parts = bytes.split_at_checked(MARK).and_then(|(mark, rest)| rest.split_at_checked(mark[MARK - 1].into()));
    let (writer, value) = parts.unwrap_or_default();
    (writer, (path.len() + value.len()) as u64)
}

fn checksum(path: &str, body: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&(path.len() as u64).to_le_bytes());
    hasher.update(path.as_bytes());
    hasher.update(body);
    hasher.finalize()
}

/// Reads a path.
pub fn path(text: &str) -> io::Result<Path> {
    Path::new(text).map_err(|why| damaged(&why.to_string()))
}

/// Reads an entry of `meta`.
pub fn meta(table: &impl ReadableTable<&'static str, &'static [u8]>, key: &str) -> Result<Option<Vec<u8>>, Fault> {
    Ok(table.get(key)?.map(|found| found.value().to_vec()))
}

/// Writes how far the file is.
pub fn put_head(table: &mut Table<&str, &[u8]>, head: &Head) -> Result<(), Fault> {
    table.insert(HEAD, head.encode().as_slice())?;
    Ok(())
}

/// What a file has that it must not have.
pub fn damaged(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what.to_owned())
}

/// What went wrong, before it is known with which file.
#[derive(Debug)]
pub enum Fault {
    Redb(redb::Error),
    Io(io::Error),
}

impl Fault {
    pub fn with(self, file: &File) -> io::Error {
        let file = file.display();
        match self {
            Self::Redb(redb::Error::Io(why)) | Self::Io(why) => io::Error::new(why.kind(), format!("{file}: {why}")),
            Self::Redb(why) => io::Error::other(format!("{file}: {why}")),
        }
    }
}

impl From<io::Error> for Fault {
    fn from(why: io::Error) -> Self {
        Self::Io(why)
    }
}

macro_rules! from_redb {
    ($($error:ty),*) => { $(
        impl From<$error> for Fault {
            fn from(why: $error) -> Self {
                Self::Redb(why.into())
            }
        }
    )* };
}

from_redb!(
    redb::CommitError,
    redb::DatabaseError,
    redb::SetDurabilityError,
    redb::StorageError,
    redb::TableError,
    redb::TransactionError
);

/// Changes a table, and waits until that is on the disk.
pub fn table_with<K: redb::Key + 'static, V: redb::Value + 'static>(
    database: &Database,
    table: TableDefinition<'static, K, V>,
    change: impl FnOnce(&mut Table<'_, K, V>) -> Result<(), Fault>,
) -> Result<(), Fault> {
    let mut write = database.begin_write()?;
    write.set_quick_repair(true);
    change(&mut write.open_table(table)?)?;
    Ok(write.commit()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_that_was_changed_or_moved_is_noticed() {
        let mark = Mark { created: 1, modified: 2, time: WallTime(3) };
        let good = value_out("a/b", mark, "alice", b"value");
        assert_eq!(share("a/b", &good), (b"alice".as_slice(), 8));
        assert_eq!(value("a/b", &good).unwrap(), (mark, b"value".as_slice()));
        assert!(value("a/c", &good).is_err());
        for at in 0..good.len() {
            let mut bad = good.clone();
            bad[at] ^= 1;
            assert!(value("a/b", &bad).is_err(), "byte {at}");
            assert!(value("a/b", &good[..at]).is_err(), "{at} bytes");
        }
    }

    #[test]
    fn a_head_comes_back() {
        let head = Head { applied: 1, revision: 2, count: 3, bytes: u64::MAX };
        assert_eq!(Head::decode(&head.encode()).unwrap(), head);
        assert!(Head::decode(&head.encode()[1..]).is_err());
    }
}
