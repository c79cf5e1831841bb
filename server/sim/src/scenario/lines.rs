//! Lines of a trace, a status or a forecast, and the assertions on them.

use std::fmt;

/// Lines of text.
///
/// A *pattern* matches a line that contains its words in a row. `*` stands for any text between them, so
/// `r/0 * only after` matches `r/0 n3 -> n2: only after an operator`. `db starts` does not match `n1 my-db starts`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Lines(pub(super) Vec<String>);

impl Lines {
    /// Returns the lines that match a pattern.
    #[must_use]
    pub fn matching(&self, pattern: &str) -> Self {
        Self(self.0.iter().filter(|line| matches(line, pattern)).cloned().collect())
    }

    /// Returns the lines that do not match a pattern.
    #[must_use]
    pub fn without(&self, pattern: &str) -> Self {
        Self(self.0.iter().filter(|line| !matches(line, pattern)).cloned().collect())
    }

    /// Returns the number of lines that match a pattern.
    #[must_use]
    pub fn count(&self, pattern: &str) -> usize {
        self.matching(pattern).0.len()
    }

    /// Returns whether lines match these patterns in this order. Other lines may lie between them.
    #[must_use]
    pub fn contains_in_order(&self, patterns: &[&str]) -> bool {
        let mut lines = self.0.iter();
        patterns.iter().all(|pattern| lines.any(|line| matches(line, pattern)))
    }

    /// Asserts that a line matches a pattern.
    #[track_caller]
    pub fn has(&self, pattern: &str) -> &Self {
        self.has_in_order(&[pattern])
    }

    /// Asserts [`Self::contains_in_order`].
    #[track_caller]
    pub fn has_in_order(&self, patterns: &[&str]) -> &Self {
        assert!(self.contains_in_order(patterns), "no {patterns:?} in:\n{self}");
        self
    }

    /// Asserts that no line matches a pattern.
    #[track_caller]
    pub fn lacks(&self, pattern: &str) -> &Self {
        assert!(self.count(pattern) == 0, "{pattern:?} is in:\n{self}");
        self
    }

    /// Asserts that there is exactly one line for each pattern, in this order.
    #[track_caller]
    pub fn is(&self, patterns: &[&str]) {
        assert!(self.0.len() == patterns.len() && self.contains_in_order(patterns), "not {patterns:?}, but:\n{self}");
    }
}

impl fmt::Display for Lines {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|line| writeln!(f, "  {line}"))
    }
}

fn matches(line: &str, pattern: &str) -> bool {
    let line = words(line);
    let mut rest = line.as_slice();
    words(pattern).split(|word| *word == "*").filter(|part| !part.is_empty()).all(|part| {
        let start = rest.windows(part.len()).position(|window| window == part);
        start.inspect(|start| rest = &rest[start + part.len()..]).is_some()
    })
}

/// Returns the words of a text, without the punctuation around them.
fn words(text: &str) -> Vec<&str> {
    text.split_whitespace().map(|word| word.trim_matches([':', ',', ';', '(', ')', '`'])).collect()
}

#[cfg(test)]
mod tests {
    use super::matches;

    #[test]
    fn pattern_matches_whole_words_in_their_order() {
        let line = "r/0 n3 -> n2: only after an operator";
        assert!(["r/0 n3", "n2 only", "r/0 * after * operator"].iter().all(|pattern| matches(line, pattern)));
        assert!(!["r", "r/0 n2", "operator * r/0", "n3 * n3"].iter().any(|pattern| matches(line, pattern)));
    }
}
