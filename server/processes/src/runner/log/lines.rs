//! Splits a byte stream into lines of bounded length.

/// Maximum length of a line in bytes. Longer lines are truncated.
pub(super) const MAX_LINE_BYTES: usize = 8 * 1024;
/// The marker at the end of a truncated line.
const TRUNCATION_MARK: &[u8] = b" [cut]";

/// A line that is not complete yet.
#[derive(Default)]
pub(super) struct LineSplitter {
    partial: Vec<u8>,
    truncated: bool,
}

impl LineSplitter {
    /// Consumes bytes, and calls `on_line` with each complete line, without its newline.
    pub(super) fn feed(&mut self, bytes: &[u8], on_line: &mut impl FnMut(&[u8])) {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let (text, complete) = part.strip_suffix(b"\n").map_or((part, false), |text| (text, true));
            let remaining = MAX_LINE_BYTES - TRUNCATION_MARK.len() - self.partial.len();
            self.partial.extend_from_slice(&text[..text.len().min(remaining)]);
            self.truncated |= text.len() > remaining;
            if complete {
                self.emit(on_line);
            }
        }
    }

    /// Handles the end of the stream: an incomplete line counts as a line.
    pub(super) fn finish(&mut self, on_line: &mut impl FnMut(&[u8])) {
        if !self.partial.is_empty() {
            self.emit(on_line);
        }
    }

    fn emit(&mut self, on_line: &mut impl FnMut(&[u8])) {
        if self.truncated {
            self.partial.extend_from_slice(TRUNCATION_MARK);
        }
        on_line(&self.partial);
        self.partial.clear();
        self.truncated = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(parts: &[&[u8]]) -> Vec<Vec<u8>> {
        let (mut lines, mut found) = (LineSplitter::default(), Vec::new());
        for part in parts {
            lines.feed(part, &mut |line: &[u8]| found.push(line.to_vec()));
        }
        lines.finish(&mut |line: &[u8]| found.push(line.to_vec()));
        found
    }

    #[test]
    fn lines_are_joined_across_reads() {
        assert_eq!(lines(&[b"a\nb", b"c\n\nd"]), [&b"a"[..], b"bc", b"", b"d"]);
        assert!(lines(&[]).is_empty());
    }

    #[test]
    fn long_line_is_truncated_and_next_is_intact() {
        let long = vec![b'x'; 5000];
        let found = lines(&[&long, &long, &long, b"\nnext\n"]);
        assert_eq!(found[0].len(), MAX_LINE_BYTES);
        assert!(found[0].ends_with(TRUNCATION_MARK));
        assert_eq!(found[1..], [b"next".to_vec()]);
    }
}
