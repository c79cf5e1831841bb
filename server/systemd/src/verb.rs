//! The operations on a unit, and their command-line arguments.

use std::time::Duration;

/// An operation on a unit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verb {
    /// Starts it, and waits until it is active.
    Start,
    /// Succeeds if the unit stays active for this long, and fails as soon as it is not active.
    Watch(Duration),
    /// Succeeds if the unit or one of its parts is active, starting or stopping.
    Probe,
    /// The same for a service with fencing, for which the remains of a unit count.
    StrictProbe,
    /// Stops it, and waits until nothing of it is left.
    Stop,
    /// Kills all its processes, and keeps systemd from restarting it.
    Kill,
    /// Starts it for a service with fencing. Fails if that would start units which outlast it.
    Acquire,
    /// Stops it for a service with fencing. Fails if a stop command has failed.
    Release,
    /// The same, but first kills the services whose work is processes.
    ReleaseOrKill,
}

impl Verb {
    /// Returns the command-line arguments for this operation.
    #[must_use]
    pub fn arguments(self, unit: &str) -> Vec<String> {
        let (name, extra) = match self {
            Self::Start => ("start", None),
            Self::Watch(hold) => ("watch", Some(humantime::format_duration(hold).to_string())),
            Self::Probe => ("probe", None),
            Self::StrictProbe => ("strict-probe", None),
            Self::Stop => ("stop", None),
            Self::Kill => ("kill", None),
            Self::Acquire => ("acquire", None),
            Self::Release => ("release", None),
            Self::ReleaseOrKill => ("release-or-kill", None),
        };
        [name.to_owned(), unit.to_owned()].into_iter().chain(extra).collect()
    }
}

pub(crate) fn parse(arguments: &[String]) -> Option<(Verb, String)> {
    use Verb::{Acquire, Kill, Probe, Release, ReleaseOrKill, Start, Stop, StrictProbe};
    let plain = [Start, Probe, StrictProbe, Stop, Kill, Acquire, Release, ReleaseOrKill];
    let (verb, unit) = match arguments {
        [name, unit, hold] if name == "watch" => (Verb::Watch(humantime::parse_duration(hold).ok()?), unit),
        [_, unit] => (plain.into_iter().find(|verb| verb.arguments(unit) == arguments)?, unit),
        _ => return None,
    };
    Some((verb, unit.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verbs_round_trip_through_arguments() {
        for verb in [Verb::Start, Verb::Watch(Duration::from_millis(2500)), Verb::Stop, Verb::Kill] {
            assert_eq!(parse(&verb.arguments("a.service")), Some((verb, "a.service".to_owned())));
        }
        assert_eq!(parse(&["start".to_owned()]), None);
        assert_eq!(parse(&["watch", "a.service", "soon"].map(str::to_owned)), None);
    }
}
