//! The access key of a client.

use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use tonic::metadata::AsciiMetadataValue;

use crate::error::OptionsError;

/// The variable that names a key file. Agents set it for their services.
const KEY_FILE_VARIABLE: &str = "QUORATE_KEY_FILE";
/// The variable that allows a key in plain text to another machine, for a proxy that encrypts the connection.
const ALLOW_PLAIN_TEXT_VARIABLE: &str = "QUORATE_ALLOW_PLAINTEXT_KEY";
/// Time after which a key file is read again.
pub(crate) const RELOAD_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum size of a key, in bytes.
const MAX_KEY_BYTES: usize = 512;
/// Maximum number of bytes read from a key file.
const MAX_FILE_BYTES: u64 = 4096;

/// The source of the key.
#[derive(Clone, Default)]
pub(crate) enum KeySource {
    #[default]
    Variable,
    File(PathBuf),
    Text(String),
}

/// The current key of a client. A key file is reread, and the last valid key stays in use (A16).
pub(crate) struct Key {
    /// The file to reread. None for a pipe, which can be read only once.
    file: Option<PathBuf>,
    /// The last valid key, and the time of the last read.
    last: Mutex<(Option<AsciiMetadataValue>, Instant)>,
}

impl Key {
    pub(crate) fn new(source: KeySource) -> Result<Self, OptionsError> {
        let key = source.load()?;
        let file = source.path().filter(|path| key.is_some() && path.is_file());
        Ok(Self { file, last: Mutex::new((key, Instant::now())) })
    }

    /// Returns the value of the metadata `authorization`, as the file had it at most `max_age` ago.
    pub(crate) fn get(&self, max_age: Duration) -> Option<AsciiMetadataValue> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let (Some(file), (Some(key), read_at)) = (&self.file, &mut *last)
            && read_at.elapsed() >= max_age
        {
            let bytes = read(file).unwrap_or_default();
            let is_complete = |new: &AsciiMetadataValue| new.len() >= key.len() || bytes.ends_with(b"\n");
            if let Some(new) = bearer(&bytes).ok().filter(is_complete) {
                *key = new;
            }
            *read_at = Instant::now();
        }
        last.0.clone()
    }
}

/// Returns whether a key must not reach another machine in plain text. A service's key is worthless on other machines,
/// and a token of another form is meant for a proxy.
pub(crate) fn needs_tls(key: Option<&AsciiMetadataValue>) -> bool {
    key.is_some_and(|key| key.as_encoded_bytes().starts_with(b"Bearer qk."))
        && std::env::var_os(ALLOW_PLAIN_TEXT_VARIABLE).is_none_or(|value| value != "1")
}

impl KeySource {
    fn path(&self) -> Option<PathBuf> {
        match self {
            Self::Variable => std::env::var_os(KEY_FILE_VARIABLE).map(PathBuf::from),
            Self::File(path) => Some(path.clone()),
            Self::Text(_) => None,
        }
    }

    /// Loads the value of the metadata `authorization`; none without a key.
    fn load(&self) -> Result<Option<AsciiMetadataValue>, OptionsError> {
        if let Self::Text(text) = self {
            return bearer(text.as_bytes()).map(Some).map_err(|reason| OptionsError::Key(reason.into()));
        }
        let Some(path) = self.path() else { return Ok(None) };
        let key_error = |reason: &dyn fmt::Display| OptionsError::Key(format!("{}: {reason}", path.display()));
        match (read(&path), self) {
            (Ok(bytes), _) => bearer(&bytes).map(Some).map_err(|reason| key_error(&reason)),
            // A service may have changed its user or its root folder.
            (Err(reason), Self::Variable)
                if matches!(reason.kind(), io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied) =>
            {
                Ok(None)
            }
            (Err(reason), _) => Err(key_error(&reason)),
        }
    }
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(MAX_FILE_BYTES).read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn bearer(bytes: &[u8]) -> Result<AsciiMetadataValue, &'static str> {
    const FORMAT_ERROR: &str = "a key is one line of at most 512 printable ASCII characters without spaces";
    let key = match bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes).trim_ascii() {
        [] => return Err("it is empty"),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [_, 0, ..] => return Err("it is UTF-16: save it as UTF-8"),
        key if key.len() <= MAX_KEY_BYTES && key.iter().all(u8::is_ascii_graphic) => key,
        _ => return Err(FORMAT_ERROR),
    };
    let mut value = AsciiMetadataValue::try_from([b"Bearer ", key].concat()).map_err(|_| FORMAT_ERROR)?;
    value.set_sensitive(true);
    Ok(value)
}

impl fmt::Debug for KeySource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Variable => f.write_str(KEY_FILE_VARIABLE),
            Self::File(path) => path.fmt(f),
            Self::Text(_) => f.write_str("(hidden)"),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn a16_last_good_key_stays_until_the_file_has_another_one() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "qk.1").unwrap();
        let key = Key::new(KeySource::File(file.path().into())).unwrap();
        for (content, expected) in
            [("", "Bearer qk.1"), ("qk.", "Bearer qk.1"), ("qk.2", "Bearer qk.2"), ("k\n", "Bearer k")]
        {
            std::fs::write(&file, content).unwrap();
            assert_eq!(key.get(Duration::ZERO).unwrap(), expected);
        }
    }

    #[test]
    fn key_ignores_bom_and_whitespace_and_is_hidden_in_debug() {
        assert_eq!(bearer(b"\xef\xbb\xbf qk.1\r\n").unwrap(), "Bearer qk.1");
        for (bytes, reason) in [(&b"\n"[..], "empty"), (b"\xff\xfeq\0", "UTF-16"), (b"qk.1\nqk.2", "one line")] {
            assert!(bearer(bytes).unwrap_err().contains(reason));
        }
        let source = KeySource::Text("qk.1".into());
        assert!(!format!("{source:?} {:?}", source.load()).contains("qk.1"));
    }
}
