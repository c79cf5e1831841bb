//! Errors of inputs that cannot be imported at all.

use crate::MAX_INPUT_BYTES;
use crate::tree::{MAX_DEPTH, MAX_PARTS};

/// Error for an input that is broken or too large.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{file}:{line}: {kind}")]
pub struct Error {
    /// Name of the input.
    pub file: String,
    /// Line of the fault, from 1.
    pub line: usize,
    /// The fault.
    pub kind: ErrorKind,
}

/// The fault of an input.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ErrorKind {
    /// The input exceeds [`MAX_INPUT_BYTES`].
    #[error("the file is larger than {} MiB", MAX_INPUT_BYTES >> 20)]
    TooLarge,
    /// The input is nested too deeply.
    #[error("more than {MAX_DEPTH} levels are nested")]
    TooDeep,
    /// The input has too many parts, or its references expand to too many.
    #[error("the configuration has more than {MAX_PARTS} parts, or its references expand too far")]
    TooComplex,
    /// The bytes are not text.
    #[error(transparent)]
    Encoding(quorate_text::Fault),
    /// The text breaks the syntax of its format.
    #[error("{0}")]
    Syntax(String),
    /// The input is another kind of file.
    #[error("this is no {0}")]
    WrongFormat(&'static str),
}

impl Error {
    pub(crate) fn new(line: usize, kind: ErrorKind) -> Self {
        Self { file: String::new(), line, kind }
    }

    pub(crate) fn syntax(line: usize, message: impl Into<String>) -> Self {
        Self::new(line, ErrorKind::Syntax(message.into()))
    }

    pub(crate) fn in_file(self, name: &str) -> Self {
        Self { file: name.to_owned(), ..self }
    }
}
