//! The write-ahead journal: the newest entries of the log, in a file that is only written sequentially.
//!
//! One synced write to this file makes entries durable; the database needs two in a row. The entries are in the database as well, but
//! only synced there when the journal is full, or when something else is written. Then the journal begins again, with the next
//! *generation*. After a crash, the entries of the present generation are read from here.
//!
//! ```text
//!   0            8        12       16      20
//!   | generation | number | length | crc32 | index, length, bytes of each entry | zeros up to the next block |
//! ```
//!
//! A frame holds the entries of one write. Frames begin at a block, so that no write can damage the one before it.

use std::{io, ops::Range, sync::Arc};

use redb::StorageBackend;
use serde::{Deserialize, Serialize};

use super::{fault::StoreError, format::JOURNAL, watermark::Watermark};
use crate::raft::codec::checksum;

/// Frames begin at a multiple of this many bytes.
const BLOCK_BYTES: u64 = 4096;
const HEADER_BYTES: usize = 20;
/// The bytes of the header that the checksum covers.
const CHECKSUM_RANGE: Range<usize> = 0..16;
static ZEROS: [u8; 64 * 1024] = [0; 64 * 1024];

/// Entries with their indices, as the log keeps them.
pub(super) type Entries = [Entry];
pub(super) type Entry = (u64, Arc<[u8]>);
/// A pseudo index for the record of the committed position, encoded as in `meta`.
pub(super) const COMMITTED_INDEX: u64 = u64::MAX;

/// The database's record of the journal's state.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(super) struct JournalMark {
    /// The generation whose entries the database may lack.
    pub generation: u64,
    /// Whether there may be such entries.
    pub in_use: bool,
}

/// The journal file, if there is one, and the database's record of its state.
#[derive(Default)]
pub(super) struct Journal {
    file: Option<Arc<dyn StorageBackend>>,
    /// Bytes that the file must have.
    capacity: u64,
    mark: JournalMark,
    /// Where the next frame begins, and its number.
    offset: u64,
    frame_number: u32,
    pub watermark: Option<Watermark>,
}

impl Journal {
    /// Creates a journal without a file yet, for a database with this mark.
    pub(super) fn new(mark: JournalMark) -> Self {
        Self { mark, ..Self::default() }
    }

    /// Sets the file for new entries. It is used once the database has recorded that.
    pub(super) fn open(&mut self, file: Arc<dyn StorageBackend>, capacity: u64) {
        (self.file, self.capacity) = (Some(file), capacity);
    }

    /// Writes all unused bytes of the file, so that no later write has to allocate space. On failure, the space is given back.
    pub(super) fn allocate(&self) -> io::Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        let write = |offset| file.write(offset, &ZEROS[..ZEROS.len().min((self.capacity - offset) as usize)]);
        let written =
            (self.offset..self.capacity).step_by(ZEROS.len()).try_for_each(write).and_then(|()| file.sync_data());
        Ok(written
            .or_else(|error| file.set_len(self.offset).and_then(|()| file.set_len(self.capacity)).and(Err(error)))?)
    }

    /// Stops using the file. New entries are then synced in the database itself.
    pub(super) fn close(&mut self) {
        self.file = None;
    }

    /// Returns the mark that the database must store with its next sync, if a new one is due.
    pub(super) fn next_mark(&self) -> Option<JournalMark> {
        let in_use = self.file.is_some();
        let is_due = self.watermark.is_some() || self.offset > 0 || in_use != self.mark.in_use;
        is_due.then(|| JournalMark { generation: self.mark.generation + 1, in_use })
    }

    /// Records that the database was synced with this mark.
    pub(super) fn on_synced(&mut self, next: Option<JournalMark>) {
        if let Some(next) = next {
            (self.mark, self.offset, self.frame_number) = (next, 0, 0);
            self.advance_watermark();
        }
    }

    fn advance_watermark(&self) {
        self.watermark.iter().for_each(|watermark| watermark.advance((self.mark.generation, self.frame_number)));
    }

    /// Writes entries, when there is room. They are on the disk on return.
    pub(super) fn write(&mut self, entries: &Entries) -> io::Result<bool> {
        let Some(file) = self.file.as_ref().filter(|_| self.mark.in_use) else { return Ok(false) };
        let length: usize = entries.iter().map(|(_, bytes)| 12 + bytes.len()).sum();
        let size = (HEADER_BYTES + length).next_multiple_of(BLOCK_BYTES as usize);
        let capacity = self.capacity;
        // Another program has cut the file. The caller syncs the database instead, which saves the lost entries from memory.
        if file.len()? < capacity {
            self.close();
            return Ok(false);
        }
        // A large frame is not worth writing twice.
        if size as u64 > (capacity - self.offset.min(capacity)).min(capacity / 4) {
            return Ok(false);
        }
        let mut frame = Vec::with_capacity(size);
        frame.extend(self.mark.generation.to_le_bytes());
        frame.extend(self.frame_number.to_le_bytes());
        frame.extend((length as u32).to_le_bytes());
        frame.extend([0; 4]);
        for (index, bytes) in entries {
            frame.extend(index.to_le_bytes());
            frame.extend((bytes.len() as u32).to_le_bytes());
            frame.extend_from_slice(bytes);
        }
        let sum = checksum(&frame[CHECKSUM_RANGE], &frame[HEADER_BYTES..]);
        frame[CHECKSUM_RANGE.end..HEADER_BYTES].copy_from_slice(&sum.to_le_bytes());
        frame.resize(size, 0);
        file.write(self.offset, &frame)?;
        file.sync_data()?;
        (self.offset, self.frame_number) = (self.offset + size as u64, self.frame_number + 1);
        self.advance_watermark();
        Ok(true)
    }
}

/// Creates an empty journal, which takes no space yet.
pub(super) fn initialize(file: &dyn StorageBackend, capacity: u64) -> io::Result<()> {
    file.set_len(capacity)?;
    Ok(file.sync_data()?)
}

/// The entries of a generation, in the order in which they were written, and the number of their frames.
///
/// The last frame may be incomplete after a power cut: it was never acknowledged. A later frame was written only after
/// the ones before it were on the disk, so a gap is damage.
pub(super) fn read(file: &dyn StorageBackend, generation: u64) -> Result<(Vec<Entry>, u32), StoreError> {
    let capacity = file.len()?;
    let (mut entries, mut offset, mut number) = (Vec::new(), 0, 0);
    let mut is_contiguous = true;
    while offset + BLOCK_BYTES <= capacity {
        match read_frame(file, offset, capacity, generation)? {
            Some((found_number, body)) if is_contiguous && found_number == number => {
                offset += (HEADER_BYTES + body.len()).next_multiple_of(BLOCK_BYTES as usize) as u64;
                number += 1;
                decode_entries(&body, &mut entries)?;
            }
            Some((found_number, _)) if found_number >= number => {
                return Err(StoreError::Damaged(format!("frame {number} of its journal {JOURNAL} is damaged")));
            }
            _ => {
                is_contiguous = false;
                offset += BLOCK_BYTES;
            }
        }
    }
    Ok((entries, number))
}

/// Returns the number and the entries of the frame at this offset, if there is a complete one of this generation.
fn read_frame(file: &dyn StorageBackend, offset: u64, end: u64, generation: u64) -> io::Result<Option<(u32, Vec<u8>)>> {
    let mut header = [0; HEADER_BYTES];
    file.read(offset, &mut header)?;
    let u32_at = |offset: usize| header[offset..].first_chunk().map_or(0, |bytes| u32::from_le_bytes(*bytes));
    let length = u32_at(12);
    if header[..8] != generation.to_le_bytes() || offset + HEADER_BYTES as u64 + u64::from(length) > end {
        return Ok(None);
    }
    let mut body = vec![0; length as usize];
    file.read(offset + HEADER_BYTES as u64, &mut body)?;
    Ok((checksum(&header[CHECKSUM_RANGE], &body) == u32_at(CHECKSUM_RANGE.end)).then(|| (u32_at(8), body)))
}

fn decode_entries(mut body: &[u8], entries: &mut Vec<Entry>) -> Result<(), StoreError> {
    let truncated = || StoreError::Damaged("an entry of its journal ends too early".into());
    while !body.is_empty() {
        let (index, rest) = body.split_first_chunk().ok_or_else(truncated)?;
        let (length, rest) = rest.split_first_chunk().ok_or_else(truncated)?;
        let (entry, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize).ok_or_else(truncated)?;
        entries.push((u64::from_le_bytes(*index), entry.into()));
        body = rest;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use redb::backends::InMemoryBackend;

    use super::*;

    const SIZE: u64 = 16 * BLOCK_BYTES;

    fn journal(generation: u64) -> (Journal, Arc<InMemoryBackend>) {
        let file = Arc::new(InMemoryBackend::new());
        initialize(&*file, SIZE).unwrap();
        let mut journal = Journal::new(JournalMark { generation, in_use: true });
        journal.open(file.clone(), SIZE);
        (journal, file)
    }

    fn entry(index: u64, size: usize) -> (u64, Arc<[u8]>) {
        (index, vec![index as u8; size].into())
    }

    fn indices(file: &InMemoryBackend, generation: u64) -> Vec<u64> {
        read(file, generation).unwrap().0.into_iter().map(|(index, _)| index).collect()
    }

    #[test]
    fn entries_are_readable_until_next_generation() {
        let (mut journal, file) = journal(7);
        assert!(journal.write(&[entry(1, 10), entry(2, 5000)]).unwrap());
        assert!(journal.write(&[entry(3, 0)]).unwrap());
        let found = read(&*file, 7).unwrap().0;
        assert_eq!(found, [entry(1, 10), entry(2, 5000), entry(3, 0)]);
        let next = journal.next_mark();
        assert_eq!(next, Some(JournalMark { generation: 8, in_use: true }));
        journal.on_synced(next);
        assert!(journal.next_mark().is_none());
        assert!(journal.write(&[entry(4, 10)]).unwrap());
        assert_eq!((indices(&file, 8), indices(&file, 6)), (vec![4], vec![]));
    }

    #[test]
    fn write_is_declined_if_journal_is_full_or_frame_is_large() {
        let (mut journal, file) = journal(1);
        assert!(!journal.write(&[entry(1, SIZE as usize / 4)]).unwrap());
        let written = (0..).take_while(|index| journal.write(&[entry(*index, 10)]).unwrap()).count();
        assert_eq!((written as u64, indices(&file, 1).len() as u64), (SIZE / BLOCK_BYTES, SIZE / BLOCK_BYTES));
        assert!(!Journal::default().write(&[entry(1, 1)]).unwrap(), "there is no file");
    }

    #[test]
    fn torn_last_frame_is_ignored_and_gap_is_damage() {
        let (mut journal, file) = journal(1);
        (0..4).for_each(|index| assert!(journal.write(&[entry(index, 6000)]).unwrap()));
        file.write(7 * BLOCK_BYTES + 100, &[9]).unwrap();
        assert_eq!(indices(&file, 1), [0, 1, 2]);
        file.write(2 * BLOCK_BYTES, &[9; 512]).unwrap();
        assert!(matches!(read(&*file, 1), Err(StoreError::Damaged(_))));
    }
}
