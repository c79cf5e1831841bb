//! `quorate import`: converts the configuration of Corosync and Pacemaker. It needs no agent.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use quorate_import::{Entry, File, Import, Inactive, Input, MAX_INPUT_BYTES, Outcome, SECRET_FILE};
use serde_json::json;
use uuid::Uuid;

use crate::args::ImportArgs;
use crate::failure::Failure;
use crate::files::{is_stdio, open, unusable};
use crate::formatting::escape;
use crate::output::Output;

/// Maximum number of refusals, and of services that are commented out, in the text. The report has all.
const MAX_LISTED: usize = 20;

/// An input with its content.
struct Source {
    name: String,
    bytes: Vec<u8>,
}

impl Source {
    fn read(path: &Path) -> Result<Self, Failure> {
        let mut bytes = Vec::new();
        let read = open(path).and_then(|file| file.take(MAX_INPUT_BYTES as u64 + 1).read_to_end(&mut bytes));
        read.map_err(|error| unusable(path, error))?;
        Ok(Self { name: if is_stdio(path) { "stdin".to_owned() } else { path.display().to_string() }, bytes })
    }

    fn input(&self) -> Input<'_> {
        Input { name: &self.name, bytes: &self.bytes }
    }
}

pub fn run(mut out: Output, args: &ImportArgs) -> Result<(), Failure> {
    let paths = [&args.corosync, &args.cib].map(Option::<PathBuf>::as_deref);
    if paths.iter().all(|path| path.is_some_and(is_stdio)) {
        return Err(Failure::Usage("only one of --corosync and --cib can read standard input".to_owned()));
    } else if is_stdio(&args.out) || fs::read_dir(&args.out).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(unusable(&args.out, "give a new or empty folder, since the import overwrites nothing"));
    }
    let [corosync, cib] = paths.map(|path| path.map(Source::read).transpose());
    let mut import = quorate_import::import(corosync?.as_ref().map(Source::input), cib?.as_ref().map(Source::input))
        .map_err(|error| Failure::Usage(error.to_string()))?;
    if import.files.iter().any(|file| file.path.starts_with("nodes/")) {
        let text = format!("{}{}\n", Uuid::new_v4().simple(), Uuid::new_v4().simple());
        import.files.push(File { path: SECRET_FILE.to_owned(), text });
    }
    for file in &import.files {
        let path = args.out.join(&file.path);
        write(&path, file).map_err(|error| unusable(&path, format!("{error}; the output is incomplete")))?;
    }
    let document = if out.is_json() { to_json(&import) } else { json!({}) };
    let shown = out.show(&document, |_| to_text(&import, &args.out));
    // A reader that goes away must not turn a refusal into a success.
    match import.report.count(Outcome::Refused) {
        0 => shown.map_err(Failure::ResultNotWritten),
        _ => Err(Failure::ImportIncomplete(args.out.join("report.txt"))),
    }
}

/// Creates a file that only its owner can read, since any parameter may be a secret.
fn write(path: &Path, file: &File) -> io::Result<()> {
    path.parent().map_or(Ok(()), |folder| DirBuilder::new().recursive(true).mode(0o700).create(folder))?;
    OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?.write_all(file.text.as_bytes())
}

fn to_text(Import { files, report }: &Import, folder: &Path) -> String {
    let limited = |mut lines: Vec<String>| {
        let more = lines.split_off(lines.len().min(MAX_LISTED)).len();
        lines.into_iter().chain((more > 0).then(|| format!("... and {more} more")))
    };
    let written = files.iter().map(|file| format!("wrote {}", folder.join(&file.path).display()));
    let lines = limited(written.collect())
        .chain(limited(report.refusals().map(ToString::to_string).collect()))
        .chain(limited(report.inactive.iter().map(ToString::to_string).collect()))
        .chain([report.summary()]);
    lines.fold(String::new(), |text, line| text + &escape(&line) + "\n")
}

fn to_json(Import { files, report }: &Import) -> serde_json::Value {
    let entry = |Entry { file, line, part, outcome, reason, is_inherited }: &Entry| {
        let outcome = outcome.as_str();
        json!({"file": file, "line": line, "part": part, "outcome": outcome, "reason": reason, "inherited": is_inherited})
    };
    let inactive = |Inactive { name, reason }: &Inactive| json!({"name": name, "reason": reason});
    json!({
        "files": files.iter().map(|file| &file.path).collect::<Vec<_>>(),
        "taken": report.count(Outcome::Taken),
        "changed": report.count(Outcome::Changed),
        "refused": report.count(Outcome::Refused),
        "commented_out": report.inactive.iter().map(inactive).collect::<Vec<_>>(),
        "entries": report.entries.iter().map(entry).collect::<Vec<_>>(),
    })
}
