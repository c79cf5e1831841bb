//! Paged stores: files for databases, whose pages are in a key-value store instead of on a local disk.
//!
//! ```text
//!   database --write--> buffered pages --sync: few puts--> PageBackend
//!      ^                                                     | <prefix>/files              names, numbers, lengths
//!      +----------------------- read ------------------------+ <prefix>/<number>/<page>    one page of a file
//! ```
//!
//! A [`Volume`] has named files, each the storage of one database. A [`Shelf`] stores its pages as small values, for
//! example among the durable values of another cluster. So any machine that reaches these values can continue with the
//! same files. [`Files`] are the files of a node, in a paged store or in a folder.

mod checked;
mod directory;
mod file;
mod files;
mod memory;
mod shelf;
mod space;
#[cfg(test)]
mod tests;
mod volume;

pub use checked::Checked;
pub use file::{PAGE, parts};
pub use files::{Files, spare};
pub use memory::{Memory, Used};
pub use shelf::{Edit, MAX_BYTES, MAX_EDITS, Shelf};
pub use space::Compaction;
pub use volume::Volume;
