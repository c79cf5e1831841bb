//! Incremental decoder of a backup file.

use quorate_atomic_file::frame::HEADER_BYTES;

use crate::{BLOCK_HEADER_BYTES, Error, FORMAT, MAX_HEAD_BYTES, Summary, VALUES_MARKER, decode_head};

/// Maximum size of a piece in bytes: more than any agent writes.
const MAX_PIECE_BYTES: usize = 2 * 1024 * 1024;

/// A part of the file whose checksum matches.
#[derive(Debug)]
pub enum Part {
    /// The encoded head.
    Head(Vec<u8>),
    /// A piece of the values.
    Piece(Vec<u8>),
}

#[derive(Clone, Copy, Debug, Default)]
enum Position {
    #[default]
    Head,
    Marker,
    Blocks,
    End,
}

/// Decoder of one file. Only [`Decoder::finish`] confirms that the file is complete.
#[derive(Debug, Default)]
pub struct Decoder {
    buffer: Vec<u8>,
    position: Position,
    summary: Summary,
    expected_checksum: Option<u32>,
    checksum: crc32fast::Hasher,
}

impl Decoder {
    /// Adds the next bytes of the file.
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the next part; none if it needs more bytes.
    ///
    /// # Errors
    /// The fault of that part.
    pub fn next_part(&mut self) -> Result<Option<Part>, Error> {
        match self.position {
            Position::Head => self.read_head(),
            Position::Marker => {
                let Some(marker) = self.take(VALUES_MARKER.len()) else { return Ok(None) };
                if marker != VALUES_MARKER {
                    return Err(damaged("unexpected data after the database"));
                }
                (self.position, self.summary.value_count) = (Position::Blocks, Some(0));
                self.read_block()
            }
            Position::Blocks => self.read_block(),
            Position::End if self.buffer.is_empty() => Ok(None),
            Position::End => Err(damaged("unexpected data after the end")),
        }
    }

    /// Checks that the file may end here.
    ///
    /// # Errors
    /// [`Error::Damaged`] if a part is missing.
    pub fn finish(self) -> Result<Summary, Error> {
        match (self.position, self.expected_checksum) {
            (Position::Head, _) => Err(decode_head(&self.buffer).err().unwrap_or(Error::Foreign)),
            (Position::End, Some(expected)) if expected != self.checksum.finalize() => {
                Err(damaged("its values are not those that its head announces"))
            }
            (Position::End, _) | (Position::Marker, None) if self.buffer.is_empty() => Ok(self.summary),
            _ => Err(damaged("unexpected end of the file")),
        }
    }

    fn take(&mut self, length: usize) -> Option<Vec<u8>> {
        (self.buffer.len() >= length).then(|| self.buffer.drain(..length).collect())
    }

    fn read_head(&mut self) -> Result<Option<Part>, Error> {
        if self.buffer.len() < HEADER_BYTES {
            return Ok(None);
        }
        let length = FORMAT.length(&self.buffer).ok_or(Error::Foreign)?;
        if length > MAX_HEAD_BYTES {
            return Err(Error::Damaged(format!("its database has more than {MAX_HEAD_BYTES} bytes")));
        }
        let Some(bytes) = self.take(length) else { return Ok(None) };
        let head = decode_head(&bytes)?;
        self.summary = Summary {
            cluster: head.cluster_id,
            cluster_uid: head.cluster_uid.try_into().map_err(|_| damaged("the uid of its cluster is missing"))?,
            created_unix_millis: head.made_unix_millis,
            program_version: head.program_version,
            epoch: head.database.map_or(0, |database| database.epoch),
            value_count: None,
            revision: head.values.map(|values| values.revision),
            stale: head.stale,
            etcd_revision: head.values.map_or(0, |values| values.etcd_revision),
            etcd_lease_count: head.values.map_or(0, |values| values.etcd_lease_count),
            etcd_copy_incomplete: head.values.is_some_and(|values| values.etcd_copy_incomplete),
        };
        (self.position, self.expected_checksum) = (Position::Marker, head.values.map(|values| values.checksum));
        Ok(Some(Part::Head(bytes)))
    }

    fn read_block(&mut self) -> Result<Option<Part>, Error> {
        let Some(length) = self.buffer.first_chunk().map(|bytes| u32::from_le_bytes(*bytes) as usize) else {
            return Ok(None);
        };
        if length > MAX_PIECE_BYTES {
            return Err(damaged("a block is too large"));
        }
        let Some(mut header) = self.take(BLOCK_HEADER_BYTES + length) else { return Ok(None) };
        let piece = header.split_off(BLOCK_HEADER_BYTES);
        if crc32fast::hash(&piece).to_le_bytes() != header[4..] {
            return Err(damaged("checksum mismatch in the durable values"));
        }
        if piece.is_empty() {
            self.position = Position::End;
            return self.next_part();
        }
        self.checksum.update(&piece);
        *self.summary.value_count.get_or_insert(0) +=
            count_values(&piece).ok_or_else(|| damaged("a value is cut short"))?;
        Ok(Some(Part::Piece(piece)))
    }
}

/// Counts the values and the keys of etcd's clients in a piece. Each row has a tag, and then a key and a content after their lengths.
fn count_values(mut piece: &[u8]) -> Option<u64> {
    let mut values = 0;
    while let Some(tag) = piece.split_off_first() {
        values += u64::from(matches!(tag, b'v' | b'k'));
        for _ in 0..2 {
            let (length, rest) = piece.split_first_chunk()?;
            piece = rest.get(usize::try_from(u64::from_le_bytes(*length)).ok()?..)?;
        }
    }
    Some(values)
}

fn damaged(reason: &str) -> Error {
    Error::Damaged(reason.to_owned())
}
