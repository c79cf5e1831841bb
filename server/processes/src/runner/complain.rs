//! What the runner says of itself.

use std::sync::atomic::{AtomicU32, Ordering};

use super::writer::write_later;

/// Says what went wrong, to the file that the launcher has made its stderr; so often and no more, for that has no limit.
pub(super) fn complain(what: std::fmt::Arguments<'_>) {
    const MOST: u32 = 1000;
    static SAID: AtomicU32 = AtomicU32::new(0);
    if SAID.fetch_add(1, Ordering::Relaxed) < MOST {
        let text = what.to_string();
        write_later(move || eprintln!("{text}"));
    }
}
