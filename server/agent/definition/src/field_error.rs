//! Validation errors of a service definition, and the parsing of its durations.

use std::time::Duration;

/// An invalid field and the reason, without the name of the service.
pub type FieldError = (&'static str, String);

/// Reads an optional duration, or returns `default`.
pub fn duration_or(
    field: &'static str,
    from: Option<&prost_types::Duration>,
    default: Duration,
) -> Result<Duration, FieldError> {
    let Some(given) = from else { return Ok(default) };
    Duration::try_from(*given).map_err(|_| (field, "a duration cannot be negative".to_owned()))
}

/// Returns the error of the first broken rule. A rule is a field, whether it breaks the rule, and the reason.
pub(super) fn refuse_first(rules: &[(&'static str, bool, &str)]) -> Result<(), FieldError> {
    let broken = rules.iter().find(|(_, is_broken, _)| *is_broken);
    broken.map_or(Ok(()), |&(field, _, reason)| Err((field, reason.to_owned())))
}
