//! The runner's own error messages.

use std::sync::atomic::{AtomicU32, Ordering};

use super::writer::write_later;

/// Writes an error message to stderr, a file that the launcher has set. The number of messages is limited, because the
/// file's size is not.
pub(super) fn complain(what: std::fmt::Arguments<'_>) {
    const MOST: u32 = 1000;
    static SAID: AtomicU32 = AtomicU32::new(0);
    if SAID.fetch_add(1, Ordering::Relaxed) < MOST {
        let text = what.to_string();
        write_later(move || eprintln!("{text}"));
    }
}
