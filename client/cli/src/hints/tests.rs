//! Checks every command that the CLI, the agent or the core suggests.
#![allow(clippy::unwrap_used)]

use std::fs;
use std::path::{Path, PathBuf};

use clap::Parser;
use clap::error::ErrorKind;

use super::{Cli, at_level};

/// Files that name commands without suggesting them: help texts, labels, and texts of `quorated` itself.
const SKIPPED_SOURCES: [&str; 11] =
    ["args", "hints", "tests", "dev", "join", "init.rs", "export", "fences.rs", "barrier.rs", "guard.rs", "cli.rs"];

fn collect_sources(folder: &Path, files: &mut Vec<PathBuf>) {
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        let name = path.file_name().unwrap().to_str().unwrap();
        if SKIPPED_SOURCES.iter().any(|other| name == *other || name.strip_suffix(".rs") == Some(other)) {
            continue;
        }
        if path.is_dir() {
            collect_sources(&path, files);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
}

/// Returns the commands in the string literals of a source file, each with the two characters before it.
fn hints(source: &str) -> Vec<(String, String)> {
    let code = source.split("#[cfg(test)]\nmod tests").next().unwrap();
    let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
    let code = lines.map(str::trim).collect::<Vec<_>>().join("\n").replace("\\\n", "");
    let matches = code.match_indices("quorate ").filter(|(offset, _)| code[..*offset].ends_with(['`', '"', ' ']));
    let hint = |(offset, _): (usize, &str)| {
        let command = code[offset..].split(['`', '"', ';', ',', '(', '\n']).next().unwrap();
        (code[offset - 2..offset].to_owned(), command.trim().to_owned())
    };
    // These are parts of sentences, of other hints, or of a search for a hint.
    let is_fragment = |command: &str| {
        ["quorate {", "quorate does not"].iter().any(|start| command.starts_with(start))
            || ["quorate --at", "quorate free"].contains(&command)
    };
    matches.map(hint).filter(|(_, command)| !is_fragment(command)).collect()
}

#[test]
fn every_hint_is_a_whole_command_and_gets_the_level() {
    let (root, mut files) = (Path::new(env!("CARGO_MANIFEST_DIR")).join("../.."), Vec::new());
    for folder in ["client/cli/src", "server/agent", "server/core/src"] {
        collect_sources(&root.join(folder), &mut files);
    }
    let all: Vec<_> = files.iter().flat_map(|file| hints(&fs::read_to_string(file).unwrap())).collect();
    assert!(all.len() > 60, "only {} hints were found", all.len());
    let is_wrong = |(before, command): &&(String, String)| {
        let printed = at_level(&format!("{before}{command}"), "eu");
        let args = printed[before.len()..].split(' ').map(|word| if word.contains('{') { "1" } else { word });
        // Some hints name their own level or agent, such as the level above a site.
        let has_target = ["quorate --at ", "quorate --endpoint "].iter().any(|start| command.starts_with(start));
        match Cli::try_parse_from(args) {
            Ok(cli) => !has_target && cli.global.at.as_deref() != Some("eu"),
            Err(error) => error.kind() != ErrorKind::DisplayHelp,
        }
    };
    let wrong: Vec<_> = all.iter().filter(is_wrong).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn other_mentions_of_program_name_are_unchanged() {
    for text in ["quorate has ended", "a quorate cluster", "`quorate --at world sites`", "/usr/bin/quorate status"] {
        assert_eq!(at_level(text, "eu"), text);
    }
}
