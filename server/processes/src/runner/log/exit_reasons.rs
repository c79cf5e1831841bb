//! The reasons that an OCF resource agent prints for a failure, with `ocf_exit_reason`.

use crate::{exit_reason::parse_exit_reason, runner::notify::truncate_status};

/// The first and the last reason in some output.
#[derive(Default)]
pub(in crate::runner) struct ExitReasons {
    pub first: Option<String>,
    pub last: Option<String>,
}

impl ExitReasons {
    /// Records the reason in `line`, if it has one.
    pub(super) fn scan(&mut self, line: &[u8]) {
        let Some(reason) = parse_exit_reason(line) else { return };
        let reason = truncate_status(&reason);
        self.first.get_or_insert_with(|| reason.to_owned());
        self.last = Some(reason.to_owned());
    }
}
