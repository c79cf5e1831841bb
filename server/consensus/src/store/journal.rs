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

use super::{fault::Fault, format::JOURNAL, watermark::Watermark};
use crate::raft::codec::checksum;

/// Frames begin at a multiple of this many bytes.
const BLOCK: u64 = 4096;
const HEADER: usize = 20;
/// The bytes of the header that the checksum covers.
const CHECKED: Range<usize> = 0..16;
static ZEROS: [u8; 64 * 1024] = [0; 64 * 1024];

/// Entries with their indices, as the log keeps them.
pub(super) type Entries = [Entry];
pub(super) type Entry = (u64, Arc<[u8]>);
/// A pseudo index for the record of the committed position, encoded as in `meta`.
pub(super) const COMMITTED: u64 = u64::MAX;

/// The database's record of the journal's state.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(super) struct Mark {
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
    mark: Mark,
    /// Where the next frame begins, and its number.
    at: u64,
    number: u32,
    pub watermark: Option<Watermark>,
}

impl Journal {
    /// Creates a journal without a file yet, for a database with this mark.
    pub(super) fn after(mark: Mark) -> Self {
        Self { mark, ..Self::default() }
    }

    /// Sets the file for new entries. It is used once the database has recorded that.
    pub(super) fn open(&mut self, file: Arc<dyn StorageBackend>, capacity: u64) {
        (self.file, self.capacity) = (Some(file), capacity);
    }

    /// Stops using the file. New entries are then synced in the database itself.
    pub(super) fn close(&mut self) {
        self.file = None;
    }

    /// Returns the mark that the database must store with its next sync, if a new one is due.
    pub(super) fn next(&self) -> Option<Mark> {
        let in_use = self.file.is_some();
        let is_due = self.watermark.is_some() || self.at > 0 || in_use != self.mark.in_use;
        is_due.then(|| Mark { generation: self.mark.generation + 1, in_use })
    }

    /// Records that the database was synced with this mark.
    pub(super) fn synced(&mut self, next: Option<Mark>) {
        if let Some(next) = next {
            (self.mark, self.at, self.number) = (next, 0, 0);
            self.advance_watermark();
        }
    }

    fn advance_watermark(&self) {
        self.watermark.iter().for_each(|watermark| watermark.advance((self.mark.generation, self.number)));
    }

    /// Writes entries, when there is room. They are on the disk on return.
    pub(super) fn write(&mut self, entries: &Entries) -> io::Result<bool> {
        let Some(file) = self.file.as_ref().filter(|_| self.mark.in_use) else { return Ok(false) };
        let length: usize = entries.iter().map(|(_, bytes)| 12 + bytes.len()).sum();
        let size = (HEADER + length).next_multiple_of(BLOCK as usize);
        let capacity = self.capacity;
        // Another program has cut the file. The caller syncs the database instead, which saves the lost entries from memory.
        if file.len()? < capacity {
            self.close();
            return Ok(false);
        }
        // A large frame is not worth writing twice.
        if size as u64 > (capacity - self.at.min(capacity)).min(capacity / 4) {
            return Ok(false);
        }
        let mut frame = Vec::with_capacity(size);
        frame.extend(self.mark.generation.to_le_bytes());
        frame.extend(self.number.to_le_bytes());
        frame.extend((length as u32).to_le_bytes());
        frame.extend([0; 4]);
        for (index, bytes) in entries {
            frame.extend(index.to_le_bytes());
            frame.extend((bytes.len() as u32).to_le_bytes());
            frame.extend_from_slice(bytes);
        }
        let sum = checksum(&frame[CHECKED], &frame[HEADER..]);
        frame[CHECKED.end..HEADER].copy_from_slice(&sum.to_le_bytes());
        frame.resize(size, 0);
        file.write(self.at, &frame)?;
        file.sync_data()?;
        (self.at, self.number) = (self.at + size as u64, self.number + 1);
        self.advance_watermark();
        Ok(true)
    }
}

/// Creates an empty journal. All its bytes are written, so that no later write has to allocate space.
pub(super) fn make(file: &dyn StorageBackend, capacity: u64) -> io::Result<()> {
    file.set_len(capacity)?;
    for at in (0..capacity).step_by(ZEROS.len()) {
        file.write(at, &ZEROS[..ZEROS.len().min((capacity - at) as usize)])?;
    }
    file.sync_data()
}

/// The entries of a generation, in the order in which they were written, and the number of their frames.
///
/// The last frame may be incomplete after a power cut: it was never acknowledged. A later frame was written only after
/// the ones before it were on the disk, so a gap is damage.
pub(super) fn read(file: &dyn StorageBackend, generation: u64) -> Result<(Vec<Entry>, u32), Fault> {
    let capacity = file.len()?;
    let (mut entries, mut at, mut number) = (Vec::new(), 0, 0);
    let mut is_whole = true;
    while at + BLOCK <= capacity {
        match frame(file, at, capacity, generation)? {
            Some((found, body)) if is_whole && found == number => {
                at += (HEADER + body.len()).next_multiple_of(BLOCK as usize) as u64;
                number += 1;
                take(&body, &mut entries)?;
            }
            Some((found, _)) if found >= number => {
                return Err(Fault::Damaged(format!("frame {number} of its journal {JOURNAL} is damaged")));
            }
            _ => {
                is_whole = false;
                at += BLOCK;
            }
        }
    }
    Ok((entries, number))
}

/// Returns the number and the entries of the frame at this offset, if there is a complete one of this generation.
fn frame(file: &dyn StorageBackend, at: u64, end: u64, generation: u64) -> io::Result<Option<(u32, Vec<u8>)>> {
    let mut header = [0; HEADER];
    file.read(at, &mut header)?;
    let number = |at: usize| header[at..].first_chunk().map_or(0, |bytes| u32::from_le_bytes(*bytes));
    let length = number(12);
    if header[..8] != generation.to_le_bytes() || at + HEADER as u64 + u64::from(length) > end {
        return Ok(None);
    }
    let mut body = vec![0; length as usize];
    file.read(at + HEADER as u64, &mut body)?;
    Ok((checksum(&header[CHECKED], &body) == number(CHECKED.end)).then(|| (number(8), body)))
}

fn take(mut body: &[u8], entries: &mut Vec<Entry>) -> Result<(), Fault> {
    let odd = || Fault::Damaged("an entry of its journal ends too early".into());
    while !body.is_empty() {
        let (index, rest) = body.split_first_chunk().ok_or_else(odd)?;
        let (length, rest) = rest.split_first_chunk().ok_or_else(odd)?;
        let (entry, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize).ok_or_else(odd)?;
        entries.push((u64::from_le_bytes(*index), entry.into()));
        body = rest;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use redb::backends::InMemoryBackend;

    use super::*;

    const SIZE: u64 = 16 * BLOCK;

    fn journal(generation: u64) -> (Journal, Arc<InMemoryBackend>) {
        let file = Arc::new(InMemoryBackend::new());
        make(&*file, SIZE).unwrap();
        let mut journal = Journal::after(Mark { generation, in_use: true });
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
    fn what_was_written_is_read_until_the_next_generation() {
        let (mut journal, file) = journal(7);
        assert!(journal.write(&[entry(1, 10), entry(2, 5000)]).unwrap());
        assert!(journal.write(&[entry(3, 0)]).unwrap());
        let found = read(&*file, 7).unwrap().0;
        assert_eq!(found, [entry(1, 10), entry(2, 5000), entry(3, 0)]);
        let next = journal.next();
        assert_eq!(next, Some(Mark { generation: 8, in_use: true }));
        journal.synced(next);
        assert!(journal.next().is_none());
        assert!(journal.write(&[entry(4, 10)]).unwrap());
        assert_eq!((indices(&file, 8), indices(&file, 6)), (vec![4], vec![]));
    }

    #[test]
    fn what_does_not_fit_or_is_large_goes_elsewhere() {
        let (mut journal, file) = journal(1);
        assert!(!journal.write(&[entry(1, SIZE as usize / 4)]).unwrap());
        let written = (0..).take_while(|index| journal.write(&[entry(*index, 10)]).unwrap()).count();
        assert_eq!((written as u64, indices(&file, 1).len() as u64), (SIZE / BLOCK, SIZE / BLOCK));
        assert!(!Journal::default().write(&[entry(1, 1)]).unwrap(), "there is no file");
    }

    #[test]
    fn an_incomplete_end_was_never_told_and_a_gap_is_damage() {
        let (mut journal, file) = journal(1);
        (0..4).for_each(|index| assert!(journal.write(&[entry(index, 6000)]).unwrap()));
        file.write(7 * BLOCK + 100, &[9]).unwrap();
        assert_eq!(indices(&file, 1), [0, 1, 2]);
        file.write(2 * BLOCK, &[9; 512]).unwrap();
        assert!(matches!(read(&*file, 1), Err(Fault::Damaged(_))));
    }
}
