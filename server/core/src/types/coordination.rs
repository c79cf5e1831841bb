//! Basic types of sessions, names and barriers: revisions, fencing tokens, session ids and paths.

use alloc::{string::String, sync::Arc};
use core::fmt;

use super::{Epoch, ids::impl_text};

/// Maximum length of a path, in bytes.
pub const MAX_PATH_BYTES: usize = 1024;
/// Maximum length in bytes of a text from a client: a session label, a group or a request id.
pub const MAX_LABEL_BYTES: usize = 128;

/// A position in the coordination log. It rises by one with each change, and never falls.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Revision(pub u64);

impl Revision {
    /// Returns the next revision.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl fmt::Display for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "r{}", self.0)
    }
}

/// Fencing token of an exclusive name: always rises for one name (S1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Token {
    /// The epoch in which the name was acquired.
    pub epoch: Epoch,
    /// The revision at which the name was acquired.
    pub counter: u64,
}

impl Token {
    /// Combines this token of a *ticket*, the right of one cluster to run some services, with the `own` token of an
    /// instance in that cluster. The result rises with the ticket's token, and under one ticket with `own` (D4).
    #[must_use]
    pub fn nest(self, own: Option<Self>) -> Self {
        Self { epoch: Epoch(self.as_number()), counter: own.map_or(0, Self::as_number) }
    }

    /// Returns whether `token` equals this token, or is the result of [`nest`](Self::nest) with this token as `own`.
    #[must_use]
    pub fn is_matched_by(self, token: Self) -> bool {
        token == self || token.epoch.0 >> u32::BITS != 0 && token.counter == self.as_number()
    }

    /// Returns a number that rises with the token. The counter falls only when a cluster has lost its sessions.
    fn as_number(self) -> u64 {
        self.epoch.0.saturating_mul(1 << u32::BITS).saturating_add(self.counter)
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.epoch, self.counter)
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Id of a session. It is never issued twice, because epochs rise.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct SessionId {
    /// The epoch in which the session was opened.
    pub epoch: Epoch,
    /// The revision at which the session was opened.
    pub number: u64,
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.epoch, self.number)
    }
}

impl fmt::Debug for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s{}-{}", self.epoch, self.number)
    }
}

/// Proves the ownership of a session. The agent that opens the session creates it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Secret(pub [u8; 16]);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("secret")
    }
}

/// A hierarchical name of at most 1,024 bytes: segments separated by `/`. Each segment has 1 to 255 bytes of UTF-8
/// without control characters, and is neither `.` nor `..`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Path(Arc<str>);

/// Error for a text that is not a valid path.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error(
    "{text:?} is not a valid path: use segments of 1 to 255 bytes with '/' between them, without control characters, '.' \
     and '..', 1,024 bytes in all at most"
)]
pub struct PathError {
    /// The text, or its beginning.
    pub text: String,
}

impl Path {
    /// Parses `text` as a path.
    ///
    /// # Errors
    /// [`PathError`] if the text is not a valid path.
    pub fn new(text: &str) -> Result<Self, PathError> {
        let is_valid = |segment: &str| (1..=255).contains(&segment.len()) && segment != "." && segment != "..";
        if text.len() <= MAX_PATH_BYTES && !text.chars().any(char::is_control) && text.split('/').all(is_valid) {
            Ok(Self(Arc::from(text)))
        } else {
            Err(PathError { text: text.chars().take(80).collect() })
        }
    }
}

impl core::borrow::Borrow<str> for Path {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl_text!(Path);

#[cfg(test)]
mod tests {
    use super::{MAX_PATH_BYTES, Path, Token};
    use crate::types::Epoch;

    #[test]
    fn a_path_is_made_of_segments() {
        for good in ["a", "a/b", "services/web 1/ä", &"x".repeat(255), "...", "a.b"] {
            assert!(Path::new(good).is_ok(), "{good}");
        }
        let long = alloc::format!("{}{}", "x/".repeat(MAX_PATH_BYTES / 2), "x");
        for bad in ["", "/", "/a", "a/", "a//b", ".", "a/..", "a\nb", "a\0", &"x".repeat(256), &long] {
            assert!(Path::new(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn a_token_of_a_later_epoch_is_the_greater_one() {
        let token = |epoch, counter| Token { epoch: Epoch(epoch), counter };
        assert!(token(2, 1) > token(1, 9) && token(1, 10) > token(1, 9));
    }
}
