//! Output style: colours on a terminal, none elsewhere.

use std::io::IsTerminal;

/// Colours of node names, one after the other.
const COLOURS: [u8; 6] = [36, 33, 35, 32, 34, 31];

/// Whether a stream takes colours.
#[derive(Clone, Copy, Debug)]
pub(super) struct Style {
    coloured: bool,
}

impl Style {
    /// Returns the style for a stream. `NO_COLOR` takes precedence.
    pub(super) fn for_stream(stream: &impl IsTerminal) -> Self {
        let is_disabled = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
        Self { coloured: stream.is_terminal() && !is_disabled }
    }

    /// Formats the name of node number `index`, at least `width` wide.
    pub(super) fn node(self, index: usize, name: &str, width: usize) -> String {
        if self.coloured {
            format!("\x1b[{}m{name:width$}\x1b[0m", COLOURS[index % COLOURS.len()])
        } else {
            format!("{name:width$}")
        }
    }

    /// Emphasises a text.
    pub(super) fn bold(self, text: &str) -> String {
        if self.coloured { format!("\x1b[1m{text}\x1b[0m") } else { text.into() }
    }
}
