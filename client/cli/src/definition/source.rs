//! Reads and merges service definitions from files, folders and standard input.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use quorate::v1;

use super::{DefinitionError, devices, from_toml, to_message};
use crate::files::{is_stdio, open};

/// Maximum size of a file in bytes: far more than all definitions of a cluster may have.
const MAX_FILE_BYTES: u64 = 16 * 1024 * 1024;

/// The contents of all files.
#[derive(Debug)]
pub struct Definitions {
    pub services: Vec<v1::Service>,
    /// None if no file has a table about fencing.
    pub fencing: Option<v1::FencingConfig>,
}

/// Reads all services from files, folders with `*.toml`, and standard input (`-`), sorted by name. Reports all errors
/// at once.
pub fn read(paths: &[PathBuf]) -> Result<Definitions, DefinitionError> {
    let mut fencing = None;
    let (mut services, mut errors) = (BTreeMap::<String, (String, v1::Service)>::new(), Vec::new());
    for path in list_files(paths)? {
        let source = if is_stdio(&path) { "standard input".to_owned() } else { path.display().to_string() };
        let text = read_text(&path).map_err(|cause| format!("{source}: {cause}"));
        let definitions = match text
            .and_then(|text| devices::add(&mut fencing, &source, &text).and_then(|()| from_toml(&source, &text)))
        {
            Ok(definitions) => definitions,
            Err(error) => {
                errors.push(error);
                continue;
            }
        };
        for (name, definition) in definitions {
            if let Some((other, _)) = services.get(&name) {
                errors.push(format!("{source}: service {name:?} is already defined in {other}"));
                continue;
            }
            match to_message(&name, definition) {
                Ok(service) => drop(services.insert(name, (source.clone(), service))),
                Err(error) => errors.push(format!("{source}: {error}")),
            }
        }
    }
    if errors.is_empty() {
        Ok(Definitions { services: services.into_values().map(|(_, service)| service).collect(), fencing })
    } else {
        Err(errors.join("; "))
    }
}

/// Lists the files to read. The files of a folder are sorted by name.
fn list_files(paths: &[PathBuf]) -> Result<Vec<PathBuf>, DefinitionError> {
    let mut files = Vec::new();
    for path in paths {
        if is_stdio(path) || !path.is_dir() {
            files.push(path.clone());
            continue;
        }
        let entries = fs::read_dir(path).and_then(|entries| entries.collect::<Result<Vec<_>, _>>());
        let entries = entries.map_err(|error| format!("{}: {error}", path.display()))?;
        let mut toml_files: Vec<PathBuf> = entries.into_iter().map(|entry| entry.path()).collect();
        toml_files.retain(|file| file.extension().is_some_and(|extension| extension == "toml") && file.is_file());
        if toml_files.is_empty() {
            return Err(format!("{}: there is no *.toml in this folder", path.display()));
        }
        toml_files.sort();
        files.extend(toml_files);
    }
    Ok(files)
}

/// Reads a file, or standard input (`-`).
pub fn read_text(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(io::Error::other(format!("more than {MAX_FILE_BYTES} bytes")));
    }
    quorate_text::decode(&bytes).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn names(paths: &[PathBuf]) -> Vec<String> {
        read(paths).unwrap().services.into_iter().map(|service| service.name).collect()
    }

    #[test]
    fn files_and_folders_are_merged() {
        let folder = tempfile::tempdir().unwrap();
        let put = |name: &str, text: &str| {
            let path = folder.path().join(name);
            fs::write(&path, text).unwrap();
            path
        };
        let folder_path = folder.path().to_owned();
        assert!(read(std::slice::from_ref(&folder_path)).unwrap_err().ends_with("there is no *.toml in this folder"));
        let a = put("a.toml", "[services.web]\ncommand = [\"/bin/web\"]\n");
        let b = put("b.toml", "[services.db]\ncommand = [\"/bin/db\"]\n");
        put("README", "no TOML");
        assert_eq!(names(std::slice::from_ref(&folder_path)), ["db", "web"]);
        assert_eq!(names(&[b.clone(), a.clone()]), ["db", "web"]);

        // All errors are reported at once.
        put("b.toml", "[services.web]\ncommand = [\"/bin/db\"]\n[services.db]\n");
        put("c.toml", "[services.x]\ncomand = []\n");
        let errors = read(&[folder_path]).unwrap_err();
        for part in [
            "b.toml: service \"db\": nothing to run",
            "b.toml: service \"web\" is already defined in",
            "c.toml:2: unknown key `comand`",
        ] {
            assert!(errors.contains(part), "{part} is missing in {errors}");
        }
        assert!(read(&[folder.path().join("none.toml")]).unwrap_err().contains("none.toml: "));
    }
}
