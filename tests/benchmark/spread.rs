//! Summary statistics: minimum, median, maximum and quantiles.

/// Minimum, median and maximum of some values.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Spread {
    /// The minimum.
    pub(crate) min: f64,
    /// The middle value, or the mean of the two middle values.
    pub(crate) median: f64,
    /// The maximum.
    pub(crate) max: f64,
}

impl Spread {
    /// Summarizes `values`; `None` if there are none.
    pub(crate) fn of(values: impl IntoIterator<Item = f64>) -> Option<Self> {
        let mut sorted: Vec<f64> = values.into_iter().collect();
        sorted.sort_by(f64::total_cmp);
        let (min, max) = (*sorted.first()?, *sorted.last()?);
        let (below, above) = (sorted[(sorted.len() - 1) / 2], sorted[sorted.len() / 2]);
        Some(Self { min, median: (below + above) / 2.0, max })
    }
}

/// Returns the value at `share` of the sorted values; 0.5 is the median.
pub(crate) fn quantile(values: impl IntoIterator<Item = f64>, share: f64) -> Option<f64> {
    let mut sorted: Vec<f64> = values.into_iter().collect();
    sorted.sort_by(f64::total_cmp);
    sorted.get((share * sorted.len().checked_sub(1)? as f64).round() as usize).copied()
}

#[cfg(test)]
mod tests {
    use super::Spread;

    #[test]
    fn median_of_even_count_is_mean_of_middle_values() {
        assert_eq!(Spread::of([4.0, 1.0, 3.0, 2.0]), Some(Spread { min: 1.0, median: 2.5, max: 4.0 }));
        assert_eq!(Spread::of([5.0]), Some(Spread { min: 5.0, median: 5.0, max: 5.0 }));
        assert_eq!(Spread::of([]), None);
    }
}
