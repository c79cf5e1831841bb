//! Error messages for TOML input: the error, its location, and a suggestion for a misspelled key.

use toml::de::Error;

use crate::formatting::line_number;

/// Minimum similarity, from 0 to 1, for a name to count as a misspelling of another name.
const MIN_SIMILARITY: f64 = 0.6;

/// Formats the error and its location on one line. For an unknown key, suggests the most similar key.
pub fn describe(source: &str, text: &str, error: &Error) -> String {
    let location = match error.span() {
        Some(span) => format!("{source}:{}", line_number(text, span.start)),
        None => source.to_owned(),
    };
    let message = error.message().trim().replace('\n', ", ");
    match parse_unknown_key(&message) {
        Some((key, allowed)) => format!("{location}: {}", unknown_key_message(&key, &allowed)),
        None => match error.span().and_then(|span| key_before(text.get(..span.start)?)) {
            Some(key) => format!("{location}: {key}: {}", with_example(key, &message)),
            None => format!("{location}: {message}"),
        },
    }
}

/// Returns the key whose value follows this text.
fn key_before(text: &str) -> Option<&str> {
    let key = text.trim_end().strip_suffix('=')?.trim_end();
    key.rsplit(|c: char| !c.is_ascii_alphanumeric() && !matches!(c, '_' | '-')).next().filter(|key| !key.is_empty())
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

fn unknown_key_message(key: &str, allowed: &[String]) -> String {
    let all = allowed.join(", ");
    match most_similar(key, allowed.iter().map(String::as_str)) {
        Some(suggestion) => format!("unknown key `{key}`: did you mean `{suggestion}`? Allowed here: {all}"),
        None => format!("unknown key `{key}`; allowed here: {all}"),
    }
}

/// Parses serde's message for an unknown key. The message has the key, then the allowed keys, all in backticks.
fn parse_unknown_key(message: &str) -> Option<(String, Vec<String>)> {
    let rest = message.strip_prefix("unknown field `")?;
    let (key, rest) = rest.split_once('`')?;
    let allowed = rest.split('`').skip(1).step_by(2).map(str::to_owned).collect();
    Some((key.to_owned(), allowed))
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
