//! Fuzzing entry points: one function for each kind of external input. Each accepts arbitrary bytes, and panics when a
//! rule is broken. The fuzz targets and `server/agent/tests/agent/fuzz.rs` call the same functions.

mod config;
mod handshake;
mod wire;

pub use config::config;
pub use handshake::handshake;
pub use wire::wire;
