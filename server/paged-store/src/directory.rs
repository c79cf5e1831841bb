//! The directory of a paged store's files. It is one small value, so that changes of names are atomic.
//!
//! ```text
//!   1                        the format
//!   4 1048576 database.redb  number, length and name of a file
//!   3                        a file without a name, whose pages have to be removed
//! ```

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    io,
};

const FORMAT: &str = "1";

/// The list of a paged store's files.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Directory {
    pub files: BTreeMap<String, Entry>,
    /// Removed files whose pages may still exist.
    pub removed: BTreeSet<u64>,
}

/// The directory entry of a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry {
    pub number: u64,
    pub len: u64,
}

impl Directory {
    /// Returns an unused file number.
    pub fn next_number(&self) -> u64 {
        let named = self.files.values().map(|entry| entry.number);
        named.chain(self.removed.iter().copied()).max().map_or(1, |last| last + 1)
    }

    /// Gives a file a name. The file that had this name becomes a removed file.
    pub fn insert(&mut self, name: &str, entry: Entry) {
        let previous = self.files.insert(name.to_owned(), entry);
        self.removed.extend(previous.map(|previous| previous.number));
    }

    pub fn encode(&self) -> String {
        let mut text = format!("{FORMAT}\n");
        for (name, Entry { number, len }) in &self.files {
            let _ = writeln!(text, "{number} {len} {name}");
        }
        for number in &self.removed {
            let _ = writeln!(text, "{number}");
        }
        text
    }

    pub fn decode(bytes: &[u8]) -> io::Result<Self> {
        let damaged = |reason: &str| {
            io::Error::new(io::ErrorKind::InvalidData, format!("the list of files is damaged: {reason}"))
        };
        let text = str::from_utf8(bytes).map_err(|_| damaged("it is no text"))?;
        let mut lines = text.lines();
        match lines.next() {
            Some(FORMAT) => {}
            Some(other) => return Err(damaged(&format!("it has format {other:?}, and this version knows {FORMAT}"))),
            None => return Err(damaged("it is empty")),
        }
        let mut directory = Self::default();
        for line in lines {
            let mut fields = line.splitn(3, ' ');
            let mut number = || fields.next().map(str::parse::<u64>).transpose().map_err(|_| damaged(line));
            let (number, len) = (number()?.ok_or_else(|| damaged(line))?, number()?);
            match (len, fields.next()) {
                (Some(len), Some(name)) => drop(directory.files.insert(name.to_owned(), Entry { number, len })),
                (None, None) => drop(directory.removed.insert(number)),
                _ => return Err(damaged(line)),
            }
        }
        Ok(directory)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_round_trips_and_damage_is_detected() {
        let mut directory = Directory::default();
        assert_eq!(
            (directory.next_number(), Directory::decode(directory.encode().as_bytes()).unwrap()),
            (1, directory.clone())
        );
        directory.insert("a name", Entry { number: 1, len: 4096 });
        directory.insert("b", Entry { number: directory.next_number(), len: 0 });
        directory.insert("b", Entry { number: directory.next_number(), len: 5 });
        assert_eq!((directory.next_number(), directory.removed.contains(&2)), (4, true));
        assert_eq!(Directory::decode(directory.encode().as_bytes()).unwrap(), directory);
        for bad in ["", "2\n", "1\nx", "1\n1 2", "1\n\n", "1\n1 x b"] {
            assert!(Directory::decode(bad.as_bytes()).is_err(), "{bad:?}");
        }
    }
}
