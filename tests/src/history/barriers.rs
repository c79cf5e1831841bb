//! Checker of barrier generations: all participants pass or none, none before the last has arrived, and none twice
//! (B1).

use std::{collections::BTreeMap, time::Duration};

/// One arrival of a participant at a counted barrier. The participant passed, or got no response.
#[derive(Debug, Clone)]
pub struct BarrierArrival {
    /// Path of the barrier.
    pub path: String,
    /// Session of the participant.
    pub session: String,
    /// Time of the arrival.
    pub arrived: Duration,
    /// Time of the response that the participant passed, and the generation.
    pub passed: Option<(Duration, u64)>,
}

/// Checks all arrivals at barriers for `size` participants. Returns the number of generations that passed.
///
/// # Errors
/// A description of the violation.
pub fn check_barriers(arrivals: &[BarrierArrival], size: usize) -> Result<usize, String> {
    let mut generations: BTreeMap<(&str, u64), Vec<&BarrierArrival>> = BTreeMap::new();
    for arrival in arrivals {
        if let Some((_, generation)) = arrival.passed {
            generations.entry((&arrival.path, generation)).or_default().push(arrival);
        }
    }
    for (key, passed) in &generations {
        let first = passed.iter().filter_map(|other| other.passed).map(|(at, _)| at).min().unwrap_or_default();
        let mut sessions: Vec<_> = passed.iter().map(|other| other.session.as_str()).collect();
        sessions.sort_unstable();
        sessions.dedup();
        if sessions.len() < passed.len() {
            return Err(format!("{key:?}: somebody passed twice: {passed:#?}"));
        }
        if let Some(late) = passed.iter().find(|other| other.arrived > first) {
            return Err(format!("{key:?}: somebody passed before {late:?} came: {passed:#?}"));
        }
        // Participants without a response may have passed.
        let unknown =
            arrivals.iter().filter(|other| other.path == key.0 && other.passed.is_none() && other.arrived <= first);
        let unknown = unknown.filter(|other| !sessions.contains(&other.session.as_str())).count();
        if passed.len() > size || passed.len() + unknown < size {
            return Err(format!("{key:?}: {} passed and {unknown} were not told: {passed:#?}", passed.len()));
        }
    }
    Ok(generations.len())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn arrival(session: &str, arrived: u64, passed: Option<(u64, u64)>) -> BarrierArrival {
        let at = Duration::from_millis;
        let passed = passed.map(|(when, generation)| (at(when), generation));
        BarrierArrival { path: "gate".into(), session: session.into(), arrived: at(arrived), passed }
    }

    #[test]
    fn all_pass_together_or_none() {
        let two = [arrival("a", 0, Some((5, 1))), arrival("b", 3, Some((6, 1)))];
        assert_eq!(check_barriers(&two, 2), Ok(1));
        check_barriers(&two[..1], 2).unwrap_err();
        let unknown = [two[0].clone(), arrival("b", 3, None)];
        assert_eq!(check_barriers(&unknown, 2), Ok(1));
        let late = [two[0].clone(), arrival("b", 7, None)];
        check_barriers(&late, 2).unwrap_err();
    }

    #[test]
    fn nobody_passes_early_or_twice() {
        let early = [arrival("a", 0, Some((2, 1))), arrival("b", 3, Some((6, 1)))];
        assert!(check_barriers(&early, 2).unwrap_err().contains("before"));
        let twice = [arrival("a", 0, Some((5, 1))), arrival("a", 1, Some((6, 1)))];
        assert!(check_barriers(&twice, 2).unwrap_err().contains("twice"));
    }
}
