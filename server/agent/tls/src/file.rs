//! Files with private keys in the data folder: a protobuf message with a checksum, which only the owner can read. All calls
//! block.

use std::{fs, io, path::Path};

use prost::Message;
use quorate_agent_host::store::{error::StoreError, replace};
use quorate_atomic_file::frame::{FileFormat, FrameError};

const FORMAT: FileFormat = FileFormat { magic: b"QRTKEYS\n", version: 1 };

/// Reads a file. A missing file is an empty message.
pub fn read<M: Message + Default>(folder: &Path, name: &str) -> Result<M, StoreError> {
    let path = folder.join(name);
    let bytes = match fs::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(M::default()),
        Err(source) => return Err(StoreError::Io { action: "read", path, source }),
    };
    let message =
        FORMAT.unpack(&bytes).and_then(|body| M::decode(body).map_err(|error| FrameError::Damaged(error.to_string())));
    message.map_err(|fault| match fault {
        FrameError::Newer { found, supported: known } => StoreError::Newer { path, found, known },
        fault => StoreError::Damaged { path, detail: fault.to_string() },
    })
}

/// Replaces a file, durably.
pub fn write(folder: &Path, name: &str, message: &impl Message) -> Result<(), StoreError> {
    replace(folder, name, &FORMAT.pack(&message.encode_to_vec()))
}
