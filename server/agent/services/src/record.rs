//! The record in an instance's folder, which identifies the instance to the next start of the agent.

use std::{fs, io, path::Path};

use base64::{Engine, engine::general_purpose::STANDARD};
use quorate_core::types::{ServiceName, Slot};
use quorate_processes::{create_folder, write_atomically};
use serde::{Deserialize, Serialize};

/// Name of the file.
const RECORD_FILE: &str = "unit.json";
/// Length of a service's name above which the folder of its role has a short suffix. The path of a socket is limited.
const LONG_NAME_BYTES: usize = 32;

/// Returns the name of an instance's folder.
pub(super) fn folder_name(slot: &Slot) -> String {
    instance_folder_name(slot.service.as_str(), slot.index)
}

/// Returns that name for an instance of a service or a role.
pub(super) fn instance_folder_name(service: &str, index: u32) -> String {
    match service.split_once(':') {
        Some((name, _)) if name.len() > LONG_NAME_BYTES => format!("{name}:.{index}"),
        _ => format!("{service}.{index}"),
    }
}

/// The stored description of an instance.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Record {
    service: String,
    index: u32,
    /// The number of the run, as the core counts them.
    pub run: u64,
    /// The version of the definition.
    pub version: u64,
    /// The number of the restart that an operator requested.
    pub generation: u64,
    /// The level of the service.
    pub level: u32,
    definition: String,
}

impl Record {
    /// Creates the record of an instance that is about to start.
    pub fn new(slot: &Slot, run: u64, version: u64, generation: u64, level: u32, definition: &[u8]) -> Self {
        let (service, index) = (slot.service.to_string(), slot.index);
        Self { service, index, run, version, generation, level, definition: STANDARD.encode(definition) }
    }

    /// Returns the service and the index of the instance, or `None` if the record is invalid.
    pub fn slot(&self) -> Option<Slot> {
        Some(Slot { service: ServiceName::or_role(&self.service).ok()?, index: self.index })
    }

    /// Returns the definition with which the instance was started.
    pub fn definition(&self) -> Vec<u8> {
        STANDARD.decode(&self.definition).unwrap_or_default()
    }

    /// Writes the record into the instance's folder, and creates the folder if needed. No other user may read the file:
    /// definitions may hold passwords.
    ///
    /// # Errors
    /// Those of the file system.
    pub fn write(&self, folder: &Path) -> io::Result<()> {
        create_folder(folder)?;
        write_atomically(&folder.join(RECORD_FILE), &serde_json::to_vec(self)?)
    }

    /// Reads the record. Returns `None` if it is missing or unreadable.
    pub fn read(folder: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(folder.join(RECORD_FILE)).ok()?).ok()
    }
}
