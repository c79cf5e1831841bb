//! A temporary file of keys, so that a copy of any size takes little memory.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Seek, Write};

use prost::Message;
use quorate::v1::EtcdKey;

/// A file without a name that only this process can read.
pub struct Spool(BufWriter<File>);

impl Spool {
    pub fn new() -> io::Result<Self> {
        tempfile::tempfile().map(|file| Self(BufWriter::new(file)))
    }

    pub fn push(&mut self, key: &EtcdKey) -> io::Result<()> {
        self.0.write_all(&key.encoded_len().to_ne_bytes())?;
        self.0.write_all(&key.encode_to_vec())
    }

    /// Returns the keys in the order in which they were added.
    pub fn into_keys(self) -> io::Result<impl Iterator<Item = io::Result<EtcdKey>>> {
        let mut file = BufReader::new(self.0.into_inner()?);
        file.rewind()?;
        Ok(std::iter::from_fn(move || next_key(&mut file).transpose()))
    }
}

fn next_key(file: &mut BufReader<File>) -> io::Result<Option<EtcdKey>> {
    if file.fill_buf()?.is_empty() {
        return Ok(None);
    }
    let mut length = 0_usize.to_ne_bytes();
    file.read_exact(&mut length)?;
    let mut bytes = vec![0; usize::from_ne_bytes(length)];
    file.read_exact(&mut bytes)?;
    Ok(Some(EtcdKey::decode(bytes.as_slice())?))
}
