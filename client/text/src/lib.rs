//! Text that people and other programs write, for the agent, the CLI and the import.
//!
//! A file is UTF-8, unless a byte order mark says that it is UTF-16, or an XML declaration names another encoding. Nothing
//! is guessed or replaced, and an error never quotes the content, which may be a secret.

mod encoding;
pub mod pacemaker;

pub use encoding::{Error, Fault, copy, decode, decode_xml};
