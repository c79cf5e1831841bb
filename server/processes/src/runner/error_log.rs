//! The runner's own error messages.

use std::sync::atomic::{AtomicU32, Ordering};

use super::writer::write_later;

/// Writes an error message to stderr, a file that the launcher has set. The number of messages is limited, because the
/// file's size is not.
pub(super) fn log_error(message: std::fmt::Arguments<'_>) {
    const MAX_MESSAGES: u32 = 1000;
    static COUNT: AtomicU32 = AtomicU32::new(0);
    if COUNT.fetch_add(1, Ordering::Relaxed) < MAX_MESSAGES {
        let text = message.to_string();
        write_later(move || eprintln!("{text}"));
    }
}
