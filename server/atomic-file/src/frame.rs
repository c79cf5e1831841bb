//! File framing: a header with magic, format version, length and checksum before the body.
//!
//! ```text
//!   0        8         12       16      20
//!   | magic  | version | length | crc32 | body ...|
//! ```
//!
//! Numbers are little-endian; the checksum covers version, length and body.

/// Bytes before the body.
pub const HEADER_BYTES: usize = 20;

/// A kind of file, in the format that this version writes.
#[derive(Clone, Copy, Debug)]
pub struct FileFormat {
    /// Magic bytes at the start of each file.
    pub magic: &'static [u8; 8],
    /// Version of the format, from 1.
    pub version: u32,
}

/// Reason why a file cannot be unpacked.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The file has another magic.
    #[error("it is of another kind")]
    Foreign,
    /// The file has a later version.
    #[error("it has format {found}, and this version knows formats up to {supported}")]
    Newer {
        /// The version of the file.
        found: u32,
        /// The latest known version.
        supported: u32,
    },
    /// Any other damage.
    #[error("{0}")]
    Damaged(String),
}

impl FileFormat {
    /// Returns the header followed by the body.
    ///
    /// # Panics
    /// If the body has 4 GiB or more.
    #[must_use]
    pub fn pack(self, body: &[u8]) -> Vec<u8> {
        let length = u32::try_from(body.len()).expect("what is kept is bounded");
        let numbers = [self.version, length, checksum(self.version, length, body)].map(u32::to_le_bytes);
        [self.magic.as_slice(), numbers.as_flattened(), body].concat()
    }

    /// Returns the total length, with the header, of a file that starts with `prefix`; none if the file is of another
    /// kind.
    #[must_use]
    pub fn length(self, prefix: &[u8]) -> Option<usize> {
        let length = prefix.get(12..16).filter(|_| prefix.starts_with(self.magic))?;
        Some(HEADER_BYTES + u32::from_le_bytes(length.try_into().ok()?) as usize)
    }

    /// Checks the header, and returns the body. A newer version is reported only if the checksum matches too, so that a
    /// flipped bit is not mistaken for a newer version.
    ///
    /// # Errors
    /// The first [`FrameError`] of the bytes.
    pub fn unpack(self, bytes: &[u8]) -> Result<&[u8], FrameError> {
        let prefix_len = bytes.len().min(self.magic.len());
        if bytes[..prefix_len] != self.magic[..prefix_len] {
            return Err(FrameError::Foreign);
        }
        let Some((header, body)) = bytes.split_at_checked(HEADER_BYTES) else {
            return Err(FrameError::Damaged(format!("it ends after {} bytes", bytes.len())));
        };
        let number = |offset: usize| {
            u32::from_le_bytes([header[offset], header[offset + 1], header[offset + 2], header[offset + 3]])
        };
        let (version, length, sum) = (number(8), number(12), number(16));
        if body.len() as u64 != u64::from(length) {
            return Err(FrameError::Damaged(format!("it holds {} bytes instead of {length}", body.len())));
        }
        if checksum(version, length, body) != sum {
            return Err(FrameError::Damaged("its checksum does not fit".into()));
        }
        match version {
            found if found == self.version => Ok(body),
            found if found > self.version => Err(FrameError::Newer { found, supported: self.version }),
            other => Err(FrameError::Damaged(format!("there is no format {other}"))),
        }
    }
}

fn checksum(version: u32, length: u32, body: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&version.to_le_bytes());
    hasher.update(&length.to_le_bytes());
    hasher.update(body);
    hasher.finalize()
}
