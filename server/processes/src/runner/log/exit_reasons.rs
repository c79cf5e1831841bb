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
        let text = without_password(text.trim());
        let reason = truncate_status(&text);
        if !reason.is_empty() {
            self.first.get_or_insert_with(|| reason.to_owned());
            self.last = Some(reason.to_owned());
        }
    }
}

/// Cuts a reason at a password. Resource agents quote connection strings, and more accounts can read a reason than the log.
fn without_password(reason: &str) -> String {
    const KEY: &str = "password=";
    match reason.to_ascii_lowercase().find(KEY) {
        Some(start) => format!("{}...", &reason[..start + KEY.len()]),
        None => reason.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_ends_before_a_password() {
        let mut reasons = ExitReasons::default();
        reasons.scan("ocf-exit-reason:it is 'user=Ä Password='a b' host=n1'".as_bytes());
        assert_eq!(reasons.last.as_deref(), Some("it is 'user=Ä Password=..."));
    }
}
