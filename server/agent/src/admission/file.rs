//! Reads and writes a protobuf message as a checksummed file in the data folder. Only the owner can read the file. All
//! calls block.

use std::{fs, io, path::Path};

use prost::Message;
use quorate_files::frame::{Fault, Shell};

use crate::store::{error::StoreError, replace};

const SHELL: Shell = Shell { magic: b"QRTKEYS\n", version: 1 };

/// Reads a file. A missing file is an empty message.
pub(super) fn read<M: Message + Default>(folder: &Path, name: &str) -> Result<M, StoreError> {
    let path = folder.join(name);
    let bytes = match fs::read(&path) {
        Ok(bytes) => bytes,
        Err(why) if why.kind() == io::ErrorKind::NotFound => return Ok(M::default()),
        Err(source) => return Err(StoreError::Io { action: "read", path, source }),
    };
    let message = SHELL.unpack(&bytes).and_then(|body| M::decode(body).map_err(|why| Fault::Damaged(why.to_string())));
    message.map_err(|fault| match fault {
        Fault::Newer { found, known } => StoreError::Newer { path, found, known },
        fault => StoreError::Damaged { path, what: fault.to_string() },
    })
}

/// Replaces a file, durably.
pub(super) fn write(folder: &Path, name: &str, message: &impl Message) -> Result<(), StoreError> {
    replace(folder, name, &SHELL.pack(&message.encode_to_vec()))
}
