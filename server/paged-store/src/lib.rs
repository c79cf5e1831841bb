//! Paged stores: files for databases, whose pages are in a key-value store instead of on a local disk.
//!
//! ```text
//!   database --write--> buffered pages --sync: few puts--> PageBackend
//!      ^                                                     | <prefix>/files              names, numbers, lengths
//!      +----------------------- read ------------------------+ <prefix>/<number>/<page>    one page of a file
//! ```
//!
//! A [`PagedStore`] has named files, each the storage of one database. A [`PageBackend`] stores its pages as small values, for
//! example among the durable values of another cluster. So any machine that reaches these values can continue with the
//! same files. [`Files`] are the files of a node, in a paged store or in a folder.

mod backend;
mod checked;
mod directory;
mod file;
mod files;
mod memory;
mod paged_store;
mod space;
#[cfg(test)]
mod tests;

pub use backend::{Edit, MAX_BYTES, MAX_EDITS, PageBackend};
pub use checked::ChecksummedStorage;
pub use file::{PAGE_BYTES, split_by_page};
pub use files::{Files, temporary_name};
pub use memory::{BackendStats, MemoryBackend};
pub use paged_store::PagedStore;
pub use space::CompactionPolicy;
