//! Notations of Pacemaker, in its configuration and in the metadata of resource agents.

use std::time::Duration;

/// Parses a time such as `20`, `500ms`, `2min` or `PT1M30S`.
#[must_use]
pub fn duration(text: &str) -> Option<Duration> {
    let text = text.trim().to_ascii_lowercase();
    let millis = |text: &str| {
        let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
        let factor = match unit.trim() {
            "ms" | "msec" => 1,
            "" | "s" | "sec" => 1000,
            "m" | "min" => 60_000,
            "h" | "hr" => 3_600_000,
            _ => return None,
        };
        Some(u64::from(number.parse::<u32>().ok()?) * factor)
    };
    // Pacemaker also accepts `P10S`.
    let seconds = || text.strip_prefix('p').filter(|rest| !rest.contains('m'));
    let total = match text.strip_prefix("pt").or_else(seconds).filter(|rest| !rest.is_empty()) {
        Some(rest) => rest.split_inclusive(['h', 'm', 's']).try_fold(0, |sum, part| millis(part)?.checked_add(sum)),
        None => millis(&text),
    };
    total.map(Duration::from_millis)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_a_unit_or_are_seconds() {
        for (text, millis) in
            [("20", 20_000), ("20 s", 20_000), ("1500ms", 1500), ("2MIN", 120_000), ("PT1M30S", 90_000)]
        {
            assert_eq!(duration(text), Some(Duration::from_millis(millis)), "{text}");
        }
        assert_eq!(["", "soon", "-1", "1.5s", "P1M"].map(duration), [None; 5]);
    }
}
