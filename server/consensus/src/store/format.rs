//! Names and formats of the files.

/// Name of the database file.
pub const FILE: &str = "database.redb";
/// Name of its journal.
pub const JOURNAL: &str = "database.journal";
/// Name of the file with the position of the last durable write.
pub const WATERMARK: &str = "database.watermark";
/// Format of the file while its journal is in use: this version knows it, and all before it.
pub(super) const JOURNAL_FORMAT: u32 = 2;
/// Format of the file after an orderly end: it has everything, without a journal.
pub(super) const CLOSED_FORMAT: u32 = 1;
