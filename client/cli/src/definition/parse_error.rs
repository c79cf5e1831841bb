//! Error messages for TOML input: the error, its location, and a suggestion for a misspelled key.

use serde_path_to_error::{Path, Segment};
use toml::de::{Deserializer, Error};

use super::form::File;
use crate::formatting::line_number;

/// Minimum similarity, from 0 to 1, for a name to count as a misspelling of another name.
const MIN_SIMILARITY: f64 = 0.6;

/// Parses a file. An error is one line, with its location. For an unknown key, it suggests the most similar key.
pub(super) fn parse(source: &str, text: &str) -> Result<File, String> {
    let locate = |error: &Error, message: String| {
        let line = error.span().map(|span| format!(":{}", line_number(text, span.start))).unwrap_or_default();
        format!("{source}{line}: {}", message.trim().replace('\n', ", "))
    };
    let document = Deserializer::parse(text).map_err(|error| {
        let key = error.span().and_then(|span| key_before(text.get(..span.start)?));
        locate(&error, key.map(|key| format!("{key}: ")).unwrap_or_default() + error.message())
    })?;
    serde_path_to_error::deserialize(document)
        .map_err(|error| locate(error.inner(), describe(error.path(), error.inner().message())))
}

/// Returns the key whose value follows this text. An error of syntax has no path.
fn key_before(text: &str) -> Option<&str> {
    let key = text.trim_end().strip_suffix('=')?.trim_end();
    key.rsplit(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '_' | '-')).next().filter(|key| !key.is_empty())
}

fn describe(path: &Path, message: &str) -> String {
    match path.iter().next_back() {
        None => message.to_owned(),
        // Only the message has the allowed keys. They follow the unknown one, in backticks.
        Some(Segment::Map { key }) => match message.strip_prefix(&format!("unknown field `{key}`")) {
            Some(rest) => unknown_key_message(key, &rest.split('`').skip(1).step_by(2).collect::<Vec<_>>()),
            None => format!("{path}: {}", with_example(key, message)),
        },
        Some(_) => format!("{path}: {message}"),
    }
}

/// Replaces serde's names of types with those of TOML.
fn with_example(key: &str, message: &str) -> String {
    let is_command = matches!(key, "command" | "promote" | "demote" | "score" | "follow" | "is_promoted" | "pre_start");
    let list = if is_command { r#"["program", "argument"]"# } else { r#"["a", "b"]"# };
    if let Some(start) = message.strip_suffix("a sequence") {
        format!("{start}a list, as in {key} = {list}")
    } else if let Some(start) = message.strip_suffix("a map") {
        format!("{start}a table, as in {key} = {{ name = \"value\" }}")
    } else {
        message.to_owned()
    }
}

/// Returns the name that is most similar to `input`, if any is similar enough.
pub fn most_similar<'a>(input: &str, names: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let similarity = |name: &'a str| (strsim::normalized_damerau_levenshtein(&input.to_lowercase(), name), name);
    let best = names.into_iter().map(similarity).max_by(|a, b| a.0.total_cmp(&b.0))?;
    (best.0 >= MIN_SIMILARITY).then_some(best.1)
}

fn unknown_key_message(key: &str, allowed: &[&str]) -> String {
    let all = allowed.join(", ");
    match most_similar(key, allowed.iter().copied()) {
        Some(suggestion) => format!("unknown key `{key}`: did you mean `{suggestion}`? Allowed here: {all}"),
        None => format!("unknown key `{key}`; allowed here: {all}"),
    }
}

#[cfg(test)]
mod tests {
    use crate::definition::from_toml;

    fn error_of(text: &str) -> String {
        from_toml("a.toml", text).expect_err("it is wrong")
    }

    #[test]
    fn unknown_key_error_has_line_and_suggestion() {
        let text = error_of("[services.web]\ncommand = [\"/bin/web\"]\nreadines = \"notify\"\n");
        assert!(
            text.starts_with("a.toml:3: unknown key `readines`: did you mean `readiness`? Allowed here: "),
            "{text}"
        );
        let text = error_of("[services.web]\ncommand = [\"/bin/web\"]\n\n[services.web.placement]\ninstance = 2\n");
        assert!(text.starts_with("a.toml:5: unknown key `instance`: did you mean `instances`?"), "{text}");
        let text = error_of("[services.web]\nreadiness = { tpc = \"127.0.0.1:80\" }\n");
        assert!(text.starts_with("a.toml:2: unknown key `tpc`: did you mean `tcp`?"), "{text}");
        let text = error_of("[service.web]\ncommand = [\"/bin/web\"]\n");
        assert!(text.starts_with("a.toml:1: unknown key `service`: did you mean `services`?"), "{text}");
        let text = error_of("[services.web]\nzzz = 1\n");
        assert!(text.starts_with("a.toml:2: unknown key `zzz`; allowed here: description, "), "{text}");
    }

    #[test]
    fn other_errors_have_line_number() {
        for (text, line, part) in [
            ("[services.web]\ngrace = \"5parsecs\"\n", 2, "not a duration"),
            ("[services.web]\ngrace = 5s\n", 2, " grace: "),
            ("[services.web]\nplacement = { preferred = ['a', 1] }", 2, "services.web.placement.preferred[1]: "),
            ("[services.web]\ngrace = 5\n", 2, "a duration, as in \"500ms\""),
            ("[services.web]\nwithout_quorum = \"panic\"\n", 2, "carry-on"),
            ("[services.web]\nlog = { bytes = \"many\" }\n", 2, "bytes"),
            ("services.a.command = 'sleep 1'", 1, "a list, as in command = [\"program\", \"argument\"]"),
            ("[services.a]\nreadiness = { command = 'true' }", 2, "a list, as in command = ["),
            ("[services.a]\nenvironment = 'A=1'", 2, "a table, as in environment = {"),
            ("[services.web\n", 1, ""),
            ("[services.web]\nlevel = -1\n", 2, "-1"),
            ("[services.web]\n[services.web]\n", 2, "duplicate"),
        ] {
            let fault = error_of(text);
            assert!(fault.starts_with(&format!("a.toml:{line}: ")) && fault.contains(part), "{fault}");
            assert!(!fault.contains('\n'), "{fault}");
        }
    }
}
