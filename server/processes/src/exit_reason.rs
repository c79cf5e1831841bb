//! The reason that a command prints for its failure, as `ocf_exit_reason` does for resource agents.

const PREFIX: &[u8] = b"ocf-exit-reason:";

/// Returns the reason in a line of output, if it has one. The reason ends before a password: commands quote connection
/// strings, and more accounts can read a reason than the log.
pub(crate) fn parse_exit_reason(line: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(line.strip_prefix(PREFIX)?);
    let text = text.trim();
    match key_password_start(text).into_iter().chain(uri_password_start(text)).min() {
        Some(start) => Some(format!("{}...", &text[..start])),
        None => (!text.is_empty()).then(|| text.to_owned()),
    }
}

/// Returns the position of the value in `password=VALUE`.
fn key_password_start(text: &str) -> Option<usize> {
    const KEY: &str = "password=";
    Some(text.to_ascii_lowercase().find(KEY)? + KEY.len())
}

/// Returns the position of the password in `scheme://user:password@host`.
fn uri_password_start(text: &str) -> Option<usize> {
    text.match_indices("://").find_map(|(position, separator)| {
        let start = position + separator.len();
        let uri = text[start..].split(char::is_whitespace).next()?;
        let (user, _) = uri.rsplit_once('@')?.0.split_once(':')?;
        Some(start + user.len() + 1)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reason(text: &str) -> Option<String> {
        parse_exit_reason(format!("ocf-exit-reason:{text}").as_bytes())
    }

    #[test]
    fn reason_ends_before_a_password() {
        assert_eq!(reason("it is 'user=Ä Password='a b' host=n1'").as_deref(), Some("it is 'user=Ä Password=..."));
        assert_eq!(reason("no redis://ä:a/b@n1?password=c").as_deref(), Some("no redis://ä:..."));
        assert_eq!(reason("http://n1:80/ and redis://:a@n1").as_deref(), Some("http://n1:80/ and redis://:..."));
    }

    #[test]
    fn reason_without_a_password_stays_whole() {
        let text = "postgres://app@n1:5432/shop refuses app@n2";
        assert_eq!(reason(&format!(" {text}\r")).as_deref(), Some(text));
    }

    #[test]
    fn other_lines_have_no_reason() {
        assert_eq!([reason(" "), parse_exit_reason(b"a remark")], [None, None]);
    }
}
