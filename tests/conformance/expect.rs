//! Matches a driver's responses against the expectations of a scenario.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

/// Values that earlier steps have saved, by the names used in `$name`.
pub type Variables = BTreeMap<String, Value>;

/// Returns `value` with each `$name` replaced by the saved value.
pub fn substitute(value: &Value, variables: &Variables) -> Value {
    match value {
        Value::String(text) => text.strip_prefix('$').and_then(|name| variables.get(name)).unwrap_or(value).clone(),
        Value::Array(values) => values.iter().map(|value| substitute(value, variables)).collect(),
        Value::Object(fields) => {
            fields.iter().map(|(key, value)| (key.clone(), substitute(value, variables))).collect()
        }
        _ => value.clone(),
    }
}

/// Whether `actual` matches `expected`: in all named fields, in all elements of a list, or by a keyword such as `any` or
/// `above`.
pub fn is_match(expected: &Value, actual: &Value) -> bool {
    match (expected, actual) {
        (Value::String(keyword), actual) if keyword == "any" => !actual.is_null(),
        (Value::Object(rule), actual) if rule.len() == 1 => match rule.iter().next() {
            Some((keyword, bound)) if keyword == "above" => is_above(actual, bound),
            Some((keyword, Value::String(part))) if keyword == "has" => {
                actual.as_str().is_some_and(|text| text.contains(part))
            }
            Some((keyword, bound)) if keyword == "not" => !is_match(bound, actual),
            Some((keyword, bound)) if keyword == "least" => is_above(actual, bound) || actual == bound,
            _ => has_fields(rule, actual),
        },
        (Value::Object(fields), actual) => has_fields(fields, actual),
        (Value::Array(pattern), Value::Array(actual)) => {
            pattern.len() == actual.len()
                && pattern.iter().zip(actual).all(|(pattern, actual)| is_match(pattern, actual))
        }
        _ => expected == actual,
    }
}

/// Whether the text and the reason of an error agree with its `outcome_unknown`. Released drivers do not report that.
pub fn is_consistent(error: &Value) -> bool {
    let text = error["text"].as_str().unwrap_or_default().to_lowercase();
    error["outcome_unknown"] != true
        || text.contains("the change may have been made")
            && !text.contains("nothing was changed")
            && matches!(error["reason"].as_str(), None | Some("OUTCOME_UNKNOWN" | "REQUEST_FORGOTTEN" | "INTERNAL"))
}

fn has_fields(fields: &Map<String, Value>, actual: &Value) -> bool {
    fields.iter().all(|(name, pattern)| actual.get(name).is_some_and(|actual| is_match(pattern, actual)))
}

/// Whether `actual` is greater than `bound`. Lists are compared element by element, like tokens.
fn is_above(actual: &Value, bound: &Value) -> bool {
    match (actual, bound) {
        (Value::Array(actual), Value::Array(bound)) => {
            let numbers = |values: &[Value]| values.iter().map(Value::as_u64).collect::<Vec<_>>();
            numbers(actual) > numbers(bound)
        }
        _ => actual.as_f64().zip(bound.as_f64()).is_some_and(|(actual, bound)| actual > bound),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{Variables, is_match, substitute};

    #[test]
    fn only_named_fields_are_compared() {
        assert!(is_match(&json!({"a": 1}), &json!({"a": 1, "b": 2})));
        assert!(!is_match(&json!({"a": 1, "c": null}), &json!({"a": 1})));
        assert!(is_match(&json!([{"a": 1}]), &json!([{"a": 1, "b": 2}])));
        assert!(!is_match(&json!([]), &json!([1])));
        assert!(is_match(&json!(null), &json!(null)) && !is_match(&json!("any"), &json!(null)));
    }

    #[test]
    fn tokens_are_compared_by_epoch_first() {
        assert!(is_match(&json!({"above": [1, 9]}), &json!([2, 0])));
        assert!(!is_match(&json!({"above": [1, 9]}), &json!([1, 9])));
        assert!(is_match(&json!({"least": 3}), &json!(3)) && !is_match(&json!({"above": 3}), &json!(3)));
        assert!(is_match(&json!({"not": "x"}), &json!("y")));
    }

    #[test]
    fn saved_values_are_substituted() {
        let variables = Variables::from([("token".to_owned(), json!([1, 2]))]);
        assert_eq!(
            substitute(&json!({"above": "$token", "as": "$none"}), &variables),
            json!({"above": [1, 2], "as": "$none"})
        );
    }
}
