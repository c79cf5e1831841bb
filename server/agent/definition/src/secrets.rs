//! Secrets: environment variables whose values come from files on the node, so that the cluster database never has them.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read},
};

use quorate_proto::v1::{self, service::Kind};

use super::{field_error::FieldError, ocf::is_parameter_name};

const MAX_SECRETS: usize = 16;
const MAX_SECRET_BYTES: u64 = 16 * 1024;

/// Checks the names and the paths.
pub(super) fn check(from: &v1::Service) -> Result<(), FieldError> {
    let fail = |reason: String| Err(("secrets", reason));
    let plain = match &from.kind {
        _ if from.secrets.is_empty() => return Ok(()),
        _ if from.secrets.len() > MAX_SECRETS => return fail(format!("at most {MAX_SECRETS} are allowed")),
        Some(Kind::Program(program) | Kind::Task(program)) => &program.environment,
        Some(Kind::Ocf(agent)) => &agent.parameters,
        _ => return fail("only commands, tasks and resource agents take them".to_owned()),
    };
    for (name, path) in &from.secrets {
        if !is_parameter_name(name) {
            return fail(format!("{name:?} is not a valid name"));
        } else if plain.contains_key(name) {
            return fail(format!("{name} also has a plain value"));
        } else if !path.starts_with('/') {
            // The text is not shown, since it may be the secret itself.
            return fail(format!("{name} needs the absolute path of a file"));
        }
    }
    Ok(())
}

/// Returns the secrets of a service as environment variables. Blocks.
pub fn read(from: &v1::Service) -> Result<BTreeMap<String, String>, String> {
    let prefix = if matches!(from.kind, Some(Kind::Ocf(_))) { "OCF_RESKEY_" } else { "" };
    read_files(&from.secrets, prefix)
}

/// Returns the contents of files, by their names with a prefix. Blocks.
pub fn read_files<'a>(
    files: impl IntoIterator<Item = (&'a String, &'a String)>,
    prefix: &str,
) -> Result<BTreeMap<String, String>, String> {
    let variable = |(name, path): (&String, &String)| {
        let value = read_file(path).map_err(|error| format!("cannot read the secret {name} from {path}: {error}"))?;
        Ok((format!("{prefix}{name}"), value))
    };
    files.into_iter().map(variable).collect()
}

/// Returns a text without the lines of these secrets. A reason may quote only one of them.
pub fn mask<'a>(text: &str, secrets: impl Iterator<Item = &'a String>) -> String {
    let mut lines: Vec<&str> =
        secrets.flat_map(|secret| secret.lines()).filter(|line| !line.trim().is_empty()).collect();
    // One secret may be a part of another.
    lines.sort_by_key(|line| std::cmp::Reverse(line.len()));
    lines.into_iter().fold(text.to_owned(), |text, line| text.replace(line, "***"))
}

fn read_file(path: &str) -> io::Result<String> {
    // Opening a pipe or a device could block, or have an effect.
    if !fs::metadata(path)?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(MAX_SECRET_BYTES + 1).read_to_end(&mut bytes)?;
    decode(&bytes).map_err(io::Error::other)
}

/// Removes what editors add: a byte order mark, the last line end, and blank lines at the end.
fn decode(bytes: &[u8]) -> Result<String, String> {
    if bytes.len() as u64 > MAX_SECRET_BYTES {
        return Err("it has more than 16 KiB".into());
    }
    let text = quorate_text::decode(bytes).map_err(|error| error.to_string())?;
    let last = text.trim_ascii_end().len();
    let text = text[last..].find(['\r', '\n']).map_or(text.as_str(), |spaces| &text[..last + spaces]);
    if text.is_empty() { Err("it is empty".into()) } else { Ok(text.into()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::program::unprivileged_user;

    #[test]
    fn each_line_of_a_secret_is_masked() {
        let secrets = ["one", "phone\n\ntwo"].map(String::from);
        assert_eq!(mask("no login with phone or two", secrets.iter()), "no login with *** or ***");
    }

    #[test]
    fn saved_file_gives_the_same_secret_or_an_error() {
        for saved in [" pä\nss ", " pä\nss \n", " pä\nss \r", " pä\nss \n\n \n", "\u{feff} pä\nss \r\n"] {
            assert_eq!(decode(saved.as_bytes()).as_deref(), Ok(" pä\nss "));
        }
        for saved in [&b"\n"[..], b"p\0a\0", b"p\xe4", &vec![b'x'; 16 * 1024 + 1]] {
            assert!(decode(saved).is_err());
        }
    }

    #[test]
    fn service_with_a_secret_counts_as_root() {
        let program = v1::Program { user: "nobody".into(), ..<_>::default() };
        let mut service = v1::Service { kind: Some(Kind::Program(program)), ..<_>::default() };
        assert_eq!(unprivileged_user(&service), Some("nobody"));
        service.secrets.insert("KEY".into(), "/etc/key".into());
        assert_eq!((unprivileged_user(&service), check(&service)), (None, Ok(())));
        service.secrets.insert("KEY".into(), "hunter".into());
        assert!(check(&service).is_err_and(|(_, reason)| !reason.contains("hunter")));
    }
}
