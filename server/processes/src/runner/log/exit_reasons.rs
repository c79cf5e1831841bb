//! The reasons that an OCF resource agent prints for a failure, with `ocf_exit_reason`.

use crate::runner::notify::truncate_status;

const PREFIX: &[u8] = b"ocf-exit-reason:";

/// The first and the last reason in some output.
#[derive(Default)]
pub(in crate::runner) struct ExitReasons {
    pub first: Option<String>,
    pub last: Option<String>,
}

impl ExitReasons {
    /// Records the reason in `line`, if it has one.
    pub(super) fn scan(&mut self, line: &[u8]) {
        let Some(text) = line.strip_prefix(PREFIX).map(String::from_utf8_lossy) else { return };
        let reason = truncate_status(text.trim());
        if !reason.is_empty() {
            self.first.get_or_insert_with(|| reason.to_owned());
            self.last = Some(reason.to_owned());
        }
    }
}
