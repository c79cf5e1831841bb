//! Lists and changes the cluster-wide settings.

use std::{ops::RangeInclusive, time::Duration};

use quorate_core::database::{ChangeKind, Rules};
use quorate_proto::v1::Setting;

use super::error::ApiError;

/// Name of the setting for how long missing voters keep their place.
pub const VOTER_GRACE: &str = "voter_grace";
/// Allowed range of that setting, as in the configuration file.
const VOTER_GRACE_RANGE: RangeInclusive<Duration> = quorate_core::settings::VOTER_GRACE_RANGE;

/// Formats a duration as the value of a setting.
#[must_use]
pub fn format_duration(duration: Duration) -> String {
    humantime::format_duration(duration).to_string()
}

/// Returns all settings, by name.
#[must_use]
pub fn list(rules: &Rules) -> Vec<Setting> {
    vec![Setting {
        name: VOTER_GRACE.into(),
        value: rules.voter_grace.map(format_duration).unwrap_or_default(),
        allowed: allowed_range(),
        description: "how long a missing voter keeps its place before another node replaces it".into(),
    }]
}

fn allowed_range() -> String {
    format!("{} to {}", format_duration(*VOTER_GRACE_RANGE.start()), format_duration(*VOTER_GRACE_RANGE.end()))
}

/// Returns the change that gives a setting this value, or removes it.
///
/// # Errors
/// [`ApiError::BadRequest`] for an unknown name or a value that is not allowed.
pub fn change(name: &str, value: &str) -> Result<ChangeKind, ApiError> {
    if name != VOTER_GRACE {
        return Err(ApiError::bad_request(
            "name",
            format!("{name:?} is not a setting; the only setting is {VOTER_GRACE}"),
        ));
    }
    if value.is_empty() {
        return Ok(ChangeKind::VoterGrace(None));
    }
    let grace = humantime::parse_duration(value).ok().filter(|grace| VOTER_GRACE_RANGE.contains(grace));
    let refused = || ApiError::bad_request("value", format!("is {value:?}; allowed are {}", allowed_range()));
    grace.map(|grace| ChangeKind::VoterGrace(Some(grace))).ok_or_else(refused)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use quorate_core::database::{ChangeKind, Rules};

    use super::{change, list};

    #[test]
    fn setting_round_trips() {
        assert_eq!(change("voter_grace", "2m"), Ok(ChangeKind::VoterGrace(Some(Duration::from_secs(120)))));
        assert_eq!(change("voter_grace", ""), Ok(ChangeKind::VoterGrace(None)));
        let rules = Rules { voter_grace: Some(Duration::from_secs(120)), ..Rules::default() };
        let values: Vec<_> = list(&rules).into_iter().map(|setting| (setting.name, setting.value)).collect();
        assert_eq!(values, [("voter_grace".into(), "2m".into())]);
    }

    #[test]
    fn unknown_name_or_bad_value_is_refused() {
        for (name, value) in [("voters", "5"), ("", ""), ("voter_grace", "soon"), ("voter_grace", "1ms")] {
            assert!(change(name, value).is_err(), "{name} {value}");
        }
    }
}
