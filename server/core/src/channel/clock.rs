//! Corrects time spans that another node measured for clock drift.

use crate::types::Duration;

/// A time span of another clock, shortened so that it never lasts longer by the clock of this node. Each clock differs
/// in rate from true time by at most 1 %, so two clocks differ by at most 1.01 / 0.99, which is less than one in 49.
#[must_use]
pub fn at_least(span: Duration) -> Duration {
    span.saturating_sub(span / 49).saturating_sub(Duration::from_nanos(1))
}

#[cfg(test)]
mod tests {
    use super::at_least;
    use crate::types::Duration;

    #[test]
    fn q1_the_slowest_clock_is_done_before_the_fastest() {
        for millis in [1, 100, 400, 60_000] {
            let span = Duration::from_millis(millis);
            let slow = at_least(span).as_secs_f64() / 0.99;
            let fast = span.as_secs_f64() / 1.01;
            assert!(slow < fast, "{span:?}: {slow} {fast}");
        }
    }
}
