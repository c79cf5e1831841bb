//! Reads the output of instances from the log files that their runners write (`runner::log`).

use std::{
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom},
    os::unix::fs::FileExt as _,
    path::Path,
    time::{SystemTime, UNIX_EPOCH},
};

use crate::folder::{Folder, numbered};

/// Length in bytes of the timestamp before each line.
const STAMP: usize = "2026-01-01T00:00:00.000000Z".len();

/// A line of a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Line {
    /// The time at which it was printed.
    pub at: SystemTime,
    /// The stream that it came from.
    pub source: Source,
    /// The text, without the newline.
    pub text: String,
}

/// The source of a line.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Source {
    /// Standard output.
    Stdout,
    /// Standard error.
    Stderr,
    /// The runner, which reports missing lines.
    Runner,
}

/// A position in a log: a file, and the number of its bytes that have been read.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Place {
    /// The file, identified by the time of its first line in microseconds since 1970; 0 before the first file. Inodes
    /// are reused, so they cannot serve.
    pub file: u64,
    /// Offset in bytes.
    pub offset: u64,
}

/// Lines of a log, and the position after them.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Output {
    /// The lines, the oldest one first.
    pub lines: Vec<Line>,
    /// The position after the last line.
    pub next: Place,
}

/// Returns the last lines of the instance in `folder`. Reads at most `bytes` bytes.
///
/// # Errors
/// File system errors. A log that was never written counts as empty.
pub fn last(folder: &Path, lines: usize, bytes: u64) -> io::Result<Output> {
    let mut output = Output::default();
    let mut room = bytes;
    for part in files(folder)? {
        let from = part.size.saturating_sub(room);
        let read = part.read(from, room)?;
        // Skip a first line whose beginning is cut off.
        let cut =
            if from == 0 { 0 } else { read.iter().position(|byte| *byte == b'\n').map_or(read.len(), |at| at + 1) };
        if output.next == Place::default() {
            output.next = Place { file: part.file, offset: from + read.len() as u64 };
        }
        output.lines.splice(0..0, parse(&read[cut..]));
        room -= read.len() as u64;
        if output.lines.len() >= lines || from > 0 {
            break;
        }
    }
    output.lines.drain(..output.lines.len().saturating_sub(lines));
    Ok(output)
}

/// Returns the lines after a position. Reads at most `bytes` bytes.
///
/// # Errors
/// As [`last`].
pub fn after(folder: &Path, place: Place, bytes: u64) -> io::Result<Output> {
    let mut parts = files(folder)?;
    let mut output = Output { lines: Vec::new(), next: place };
    match parts.iter().position(|part| part.file == place.file) {
        Some(at) => parts.truncate(at + 1),
        None if place.file == 0 => {}
        None => {
            let text = "lines are missing: they were printed faster than they were read".to_owned();
            output.lines.push(Line { at: SystemTime::now(), source: Source::Runner, text });
        }
    }
    let mut room = bytes;
    for part in parts.into_iter().rev() {
        let from = if part.file == place.file { place.offset } else { 0 };
        let read = part.read(from, room)?;
        output.lines.extend(parse(&read));
        output.next = Place { file: part.file, offset: from + read.len() as u64 };
        room -= read.len() as u64;
        if output.next.offset < part.size {
            break;
        }
    }
    Ok(output)
}

/// A file of a log.
struct Part {
    file: u64,
    size: u64,
    opened: File,
}

impl Part {
    /// Reads complete lines from the offset `from`.
    fn read(&self, from: u64, most: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let mut file = &self.opened;
        file.seek(SeekFrom::Start(from))?;
        file.take(most.min(self.size.saturating_sub(from))).read_to_end(&mut bytes)?;
        let end = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        bytes.truncate(end);
        Ok(bytes)
    }
}

/// Returns the files that have a line, newest first. Rotation may rename them meanwhile, so duplicates are skipped.
fn files(folder: &Path) -> io::Result<Vec<Part>> {
    let newest = Folder::new(folder).log();
    let mut parts: Vec<Part> = Vec::new();
    for number in 0.. {
        let path = if number == 0 { newest.clone() } else { numbered(&newest, number) };
        let opened = match File::open(path) {
            Ok(opened) => opened,
            Err(why) if why.kind() == io::ErrorKind::NotFound && number == 0 => continue,
            Err(why) if why.kind() == io::ErrorKind::NotFound => break,
            Err(why) => return Err(why),
        };
        let size = opened.metadata()?.len();
        let mut head = [0; STAMP];
        let read = opened.read_at(&mut head, 0)?;
        let first = str::from_utf8(&head[..read]).ok().and_then(|text| humantime::parse_rfc3339(text).ok());
        let file = first.and_then(|first| first.duration_since(UNIX_EPOCH).ok()).map(|first| first.as_micros() as u64);
        if let Some(file) = file.filter(|file| parts.iter().all(|part| part.file != *file)) {
            parts.push(Part { file, size, opened });
        }
    }
    Ok(parts)
}

/// Parses lines in the runner's format: time, source and text.
fn parse(bytes: &[u8]) -> Vec<Line> {
    let text = String::from_utf8_lossy(bytes);
    let mut at = SystemTime::UNIX_EPOCH;
    let line = |line: &str| {
        let mut words = line.splitn(3, ' ');
        let time = words.next().and_then(|time| humantime::parse_rfc3339(time).ok());
        let source = match words.next() {
            Some("stdout") => Source::Stdout,
            Some("stderr") => Source::Stderr,
            _ => Source::Runner,
        };
        match (time, words.next()) {
            (Some(time), Some(text)) => {
                at = time;
                Line { at, source, text: text.to_owned() }
            }
            // Torn by a crash of the machine.
            _ => Line { at, source: Source::Runner, text: line.to_owned() },
        }
    };
    text.lines().map(line).collect()
}

#[cfg(test)]
mod tests {
    use std::{
        fs::{self, OpenOptions},
        io::Write as _,
    };

    use super::*;

    const ALL: u64 = 1 << 20;

    fn print(folder: &Path, numbers: std::ops::Range<u32>) {
        let mut file = OpenOptions::new().create(true).append(true).open(folder.join("log")).unwrap();
        for number in numbers {
            writeln!(file, "2026-01-01T00:00:{number:02}.000000Z stdout line {number}").unwrap();
        }
    }

    fn rotate(folder: &Path) {
        let _ = fs::rename(folder.join("log.1"), folder.join("log.2"));
        fs::rename(folder.join("log"), folder.join("log.1")).unwrap();
    }

    fn texts(output: &Output) -> Vec<&str> {
        output.lines.iter().map(|line| line.text.as_str()).collect()
    }

    #[test]
    fn the_last_lines_and_those_after_them_come_once_across_files() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let nothing = last(folder, 10, ALL).unwrap();
        assert_eq!(nothing, Output::default());
        print(folder, 0..3);
        rotate(folder);
        print(folder, 3..5);
        assert_eq!(texts(&last(folder, 3, ALL).unwrap()), ["line 2", "line 3", "line 4"]);
        assert_eq!(texts(&after(folder, nothing.next, ALL).unwrap()).len(), 5, "all are new to whom saw none");
        let known = last(folder, 0, ALL).unwrap();
        assert!(known.lines.is_empty());
        print(folder, 5..6);
        rotate(folder);
        print(folder, 6..8);
        let more = after(folder, known.next, ALL).unwrap();
        assert_eq!(texts(&more), ["line 5", "line 6", "line 7"]);
        assert_eq!(after(folder, more.next, ALL).unwrap().lines, []);
    }

    #[test]
    fn what_is_too_much_comes_in_parts_and_what_is_gone_is_told() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        print(folder, 0..9);
        let first = after(folder, Place::default(), 100).unwrap();
        assert_eq!(texts(&first), ["line 0", "line 1"]);
        let second = after(folder, first.next, 100).unwrap();
        assert_eq!(texts(&second), ["line 2", "line 3"]);
        assert_eq!(texts(&last(folder, 9, 100).unwrap()), ["line 7", "line 8"], "a third is cut");
        for number in 9..12 {
            rotate(folder);
            print(folder, number..number + 1);
        }
        let late = after(folder, second.next, ALL).unwrap();
        assert_eq!((late.lines[0].source, late.lines.len()), (Source::Runner, 4));
    }

    #[test]
    fn a_line_that_is_not_complete_comes_later_and_text_stays_text() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        fs::write(folder.join("log"), b"2026-01-01T00:00:00.000000Z stderr  caf\xe9  \x1b[1m\ntorn\n2026-01").unwrap();
        let output = last(folder, 10, ALL).unwrap();
        assert_eq!(texts(&output), [" caf\u{fffd}  \u{1b}[1m", "torn"]);
        assert_eq!(output.lines[0].source, Source::Stderr);
        print(folder, 1..2);
        assert_eq!(after(folder, output.next, ALL).unwrap().lines.len(), 1);
    }
}
