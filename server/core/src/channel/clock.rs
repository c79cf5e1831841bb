//! Corrects time spans that another node measured for clock drift.

use crate::types::Duration;

/// A time span of another clock, shortened so that it never lasts longer by the clock of this node. Each clock differs
/// in rate from true time by at most 1 %, so two clocks differ by at most 1.01 / 0.99, which is less than one in 49.
#[must_use]
pub fn shorten_for_drift(span: Duration) -> Duration {
    span.saturating_sub(span / 49).saturating_sub(Duration::from_nanos(1))
}

#[cfg(test)]
mod tests {
    use super::shorten_for_drift;
    use crate::types::Duration;

    #[test]
    fn q1_shortened_span_ends_first_on_slowest_clock() {
        for millis in [1, 100, 400, 60_000] {
            let span = Duration::from_millis(millis);
            let slow = shorten_for_drift(span).as_secs_f64() / 0.99;
            let fast = span.as_secs_f64() / 1.01;
            assert!(slow < fast, "{span:?}: {slow} {fast}");
        }
    }
}
