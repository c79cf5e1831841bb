//! Stored form of one version of a value.
//!
//! ```text
//!   CRC-32 | created | modified | time: 55 bits, extension: 1 bit, length of the writer: 8 bits | writer | extension | end of the content
//!   extension = version | lease | number of the content | bytes in chunks
//! ```
//!
//! A large content is stored in chunks. So a version moves into the history without a copy of its content.

use alloc::{format, string::String, vec::Vec};

use super::{
    Value, ValueMeta,
    codec::{encode, key, take, take_numbers},
    head::Head,
    tables::{Cursor, Result, Table, Tables, TablesMut, damaged},
};
use crate::types::WallTime;

const EXTENSION_FLAG: u64 = 1 << 55;
/// Sizes of chunks. Each fills a page of a power of two, together with its key and the header of the page.
const CHUNK_SIZES: [usize; 6] = [32_704, 16_320, 8_128, 4_032, 1_984, 960];

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Record {
    pub meta: ValueMeta,
    /// Number of writes since the creation; 0 in format 1.
    pub version: u64,
    /// Name of the account that wrote this version, or empty.
    pub writer: Vec<u8>,
    pub content_number: u64,
    pub chunk_bytes: u64,
    /// The content after the chunks.
    pub tail: Vec<u8>,
}

impl Record {
    pub fn get(tables: &dyn Tables, table: Table, key: &[u8]) -> Result<Option<Self>> {
        tables.get(table, key)?.map(|row| Self::decode(key, &row)).transpose()
    }

    /// Visits all records of a table.
    pub fn for_each(tables: &dyn Tables, table: Table, mut visit: impl FnMut(&[u8], &Self)) -> Result<()> {
        let mut cursor = Cursor::new(table, &[]);
        while let Some((key, row)) = cursor.next(tables)? {
            visit(&key, &Self::decode(&key, &row)?);
        }
        Ok(())
    }

    pub fn encode(&self, path: &[u8]) -> Vec<u8> {
        let ValueMeta { created, modified, time, lease } = self.meta;
        let writer = &self.writer[..self.writer.len().min(255)];
        let extension = [self.version, lease, self.content_number, self.chunk_bytes];
        let (flag, extension) = if extension == [0; 4] { (0, Vec::new()) } else { (EXTENSION_FLAG, encode(extension)) };
        let meta = encode([created, modified, (time.0 % EXTENSION_FLAG) | flag | ((writer.len() as u64) << 56)]);
        let mut row = [&[0; 4], meta.as_slice(), writer, &extension, &self.tail].concat();
        let sum = checksum(path, &row[4..]);
        row[..4].copy_from_slice(&sum);
        row
    }

    pub fn decode(path: &[u8], mut row: &[u8]) -> Result<Self> {
        if take(&mut row, 4)? != checksum(path, row) {
            return Err(damaged(format!("checksum mismatch in the value at {:?}", String::from_utf8_lossy(path))));
        }
        let [created, modified, packed] = take_numbers(&mut row)?;
        let writer = take(&mut row, packed >> 56)?.to_vec();
        let [version, lease, content_number, chunk_bytes] =
            if packed & EXTENSION_FLAG == 0 { [0; 4] } else { take_numbers(&mut row)? };
        let meta = ValueMeta { created, modified, time: WallTime(packed % EXTENSION_FLAG), lease };
        Ok(Self { meta, version, writer, content_number, chunk_bytes, tail: row.to_vec() })
    }

    /// Returns the bytes of the path and the content.
    pub fn size(&self, path: &[u8]) -> u64 {
        self.chunk_bytes + (path.len() + self.tail.len()) as u64
    }

    /// Sets the content, and writes its chunks to `table`.
    pub fn set_content(
        &mut self,
        tables: &mut dyn TablesMut,
        table: Table,
        head: &mut Head,
        mut content: &[u8],
    ) -> Result<()> {
        for (number, size) in chunks(content.len() as u64) {
            head.last_content += u64::from(number == 0);
            (self.content_number, self.chunk_bytes) = (head.last_content, self.chunk_bytes + size);
            tables.insert(table, &key(self.content_number, &[number]), take(&mut content, size)?)?;
        }
        self.tail = content.to_vec();
        Ok(())
    }

    pub fn content(&self, tables: &dyn Tables) -> Result<Vec<u8>> {
        let mut content = Vec::with_capacity(self.size(&[]) as usize);
        for (number, _) in chunks(self.chunk_bytes) {
            let chunk = tables.get(Table::Chunks, &key(self.content_number, &[number]))?;
            content.extend(chunk.ok_or_else(|| damaged("a chunk of a value is missing"))?);
        }
        content.extend_from_slice(&self.tail);
        Ok(content)
    }

    pub fn value(&self, tables: &dyn Tables) -> Result<Value> {
        Ok(Value { meta: self.meta, value: self.content(tables)?.into() })
    }

    pub fn remove_chunks(&self, tables: &mut dyn TablesMut) -> Result<()> {
        chunks(self.chunk_bytes)
            .try_for_each(|(number, _)| tables.remove(Table::Chunks, &key(self.content_number, &[number])))
    }
}

/// Returns the number and the size of each chunk of a content.
fn chunks(mut bytes: u64) -> impl Iterator<Item = (u8, u64)> {
    (0..=u8::MAX).map_while(move |number| {
        let size = CHUNK_SIZES.into_iter().map(|size| size as u64).find(|size| *size <= bytes)?;
        bytes -= size;
        Some((number, size))
    })
}

fn checksum(path: &[u8], body: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&(path.len() as u64).to_le_bytes());
    hasher.update(path);
    hasher.update(body);
    hasher.finalize().to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn d2_changed_or_moved_record_is_noticed() {
        for version in [0, 4] {
            let meta = ValueMeta { created: 1, modified: 2, time: WallTime(3), lease: version };
            let record = Record { meta, version, writer: b"app".into(), tail: b"value".into(), ..Record::default() };
            let row = record.encode(b"a/b");
            assert_eq!(Record::decode(b"a/b", &row), Ok(record));
            assert!(Record::decode(b"a/c", &row).is_err());
            for index in 0..row.len() {
                let mut changed = row.clone();
                changed[index] ^= 1;
                assert!(
                    Record::decode(b"a/b", &changed).is_err() && Record::decode(b"a/b", &row[..index]).is_err(),
                    "{index}"
                );
            }
        }
    }
}
