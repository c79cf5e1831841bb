//! The file with the access key by which an instance authenticates as its service to the local agent. Each start has a
//! new key.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read, Write},
    os::unix::fs::{OpenOptionsExt, fchown},
    path::{Path, absolute},
};

use quorate_processes::{Program, user_id};

/// The variable that names the file.
const VARIABLE: &str = "QUORATE_KEY_FILE";
const FILE: &str = "key";
/// Maximum number of bytes to read, since the service owns the file.
const MAX_BYTES: u64 = 512;

/// Writes the key for the program's user, and names the file in its environment unless its definition names another one.
pub(super) fn write(folder: &Path, key: &str, program: &mut Program) -> io::Result<()> {
    let path = absolute(folder.join(FILE))?;
    fs::create_dir_all(folder)?;
    // The user of an earlier start may still have the old file open. Removing it also makes room on a full disk.
    let _ = fs::remove_file(&path);
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o400).open(&path)?;
    file.write_all(key.as_bytes())?;
    fchown(&file, program.user.as_deref().and_then(user_id), None)?;
    program.environment.variables.entry(VARIABLE.to_owned()).or_insert_with(|| path.to_string_lossy().into_owned());
    Ok(())
}

/// The key of an instance that an earlier start of the agent has left running.
pub(super) fn read(folder: &Path) -> Option<String> {
    io::read_to_string(File::open(folder.join(FILE)).ok()?.take(MAX_BYTES)).ok()
}
