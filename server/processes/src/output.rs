//! Reads the output of instances from the log files that their runners write (`runner::log`).

use std::{
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom},
    os::unix::fs::FileExt as _,
    path::Path,
    time::{SystemTime, UNIX_EPOCH},
};

use crate::folder::{Folder, rotated_path};

/// Length in bytes of the timestamp before each line.
const TIMESTAMP_BYTES: usize = "2026-01-01T00:00:00.000000Z".len();

/// A line of a log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Line {
    /// The time at which it was printed.
    pub time: SystemTime,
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
pub struct LogOffset {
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
    pub next: LogOffset,
}

/// Returns the last lines of the instance in `folder`. Reads at most `bytes` bytes.
///
/// # Errors
/// File system errors. A log that was never written counts as empty.
pub fn tail(folder: &Path, lines: usize, bytes: u64) -> io::Result<Output> {
    let mut output = Output::default();
    let mut remaining = bytes;
    for segment in open_segments(folder)? {
        let from = segment.size.saturating_sub(remaining);
        let read = segment.read(from, remaining)?;
        // Skip a first line whose beginning is cut off.
        let skip = if from == 0 {
            0
        } else {
            read.iter().position(|byte| *byte == b'\n').map_or(read.len(), |index| index + 1)
        };
        if output.next == LogOffset::default() {
            output.next = LogOffset { file: segment.id, offset: from + read.len() as u64 };
        }
        output.lines.splice(0..0, parse(&read[skip..]));
        remaining -= read.len() as u64;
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
/// As [`tail`].
pub fn read_after(folder: &Path, position: LogOffset, bytes: u64) -> io::Result<Output> {
    let mut segments = open_segments(folder)?;
    let mut output = Output { lines: Vec::new(), next: position };
    match segments.iter().position(|segment| segment.id == position.file) {
        Some(index) => segments.truncate(index + 1),
        None if position.file == 0 => {}
        None => {
            let text = "lines are missing: they were printed faster than they were read".to_owned();
            output.lines.push(Line { time: SystemTime::now(), source: Source::Runner, text });
        }
    }
    let mut remaining = bytes;
    for segment in segments.into_iter().rev() {
        let from = if segment.id == position.file { position.offset } else { 0 };
        let read = segment.read(from, remaining)?;
        output.lines.extend(parse(&read));
        output.next = LogOffset { file: segment.id, offset: from + read.len() as u64 };
        remaining -= read.len() as u64;
        if output.next.offset < segment.size {
            break;
        }
    }
    Ok(output)
}

/// A file of a log.
struct LogSegment {
    id: u64,
    size: u64,
    handle: File,
}

impl LogSegment {
    /// Reads complete lines from the offset `from`.
    fn read(&self, from: u64, max_bytes: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        let mut file = &self.handle;
        file.seek(SeekFrom::Start(from))?;
        file.take(max_bytes.min(self.size.saturating_sub(from))).read_to_end(&mut bytes)?;
        let end = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |index| index + 1);
        bytes.truncate(end);
        Ok(bytes)
    }
}

/// Returns the files that have a line, newest first. Rotation may rename them meanwhile, so duplicates are skipped.
fn open_segments(folder: &Path) -> io::Result<Vec<LogSegment>> {
    let newest = Folder::new(folder).log();
    let mut segments: Vec<LogSegment> = Vec::new();
    for number in 0.. {
        let path = if number == 0 { newest.clone() } else { rotated_path(&newest, number) };
        let opened = match File::open(path) {
            Ok(opened) => opened,
            Err(error) if error.kind() == io::ErrorKind::NotFound && number == 0 => continue,
            Err(error) if error.kind() == io::ErrorKind::NotFound => break,
            Err(error) => return Err(error),
        };
        let size = opened.metadata()?.len();
        let mut head = [0; TIMESTAMP_BYTES];
        let read = opened.read_at(&mut head, 0)?;
        let first = str::from_utf8(&head[..read]).ok().and_then(|text| humantime::parse_rfc3339(text).ok());
        let id = first.and_then(|first| first.duration_since(UNIX_EPOCH).ok()).map(|first| first.as_micros() as u64);
        if let Some(id) = id.filter(|id| segments.iter().all(|segment| segment.id != *id)) {
            segments.push(LogSegment { id, size, handle: opened });
        }
    }
    Ok(segments)
}

/// Parses lines in the runner's format: time, source and text.
fn parse(bytes: &[u8]) -> Vec<Line> {
    let text = String::from_utf8_lossy(bytes);
    let mut last_time = SystemTime::UNIX_EPOCH;
    let line = |line: &str| {
        let mut fields = line.splitn(3, ' ');
        let time = fields.next().and_then(|time| humantime::parse_rfc3339(time).ok());
        let source = match fields.next() {
            Some("stdout") => Source::Stdout,
            Some("stderr") => Source::Stderr,
            _ => Source::Runner,
        };
        match (time, fields.next()) {
            (Some(time), Some(text)) => {
                last_time = time;
                Line { time: last_time, source, text: text.to_owned() }
            }
            // Torn by a crash of the machine.
            _ => Line { time: last_time, source: Source::Runner, text: line.to_owned() },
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

    const NO_LIMIT: u64 = 1 << 20;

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
    fn lines_are_read_once_across_rotation() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let nothing = tail(folder, 10, NO_LIMIT).unwrap();
        assert_eq!(nothing, Output::default());
        print(folder, 0..3);
        rotate(folder);
        print(folder, 3..5);
        assert_eq!(texts(&tail(folder, 3, NO_LIMIT).unwrap()), ["line 2", "line 3", "line 4"]);
        assert_eq!(
            texts(&read_after(folder, nothing.next, NO_LIMIT).unwrap()).len(),
            5,
            "all are new to whom saw none"
        );
        let known = tail(folder, 0, NO_LIMIT).unwrap();
        assert!(known.lines.is_empty());
        print(folder, 5..6);
        rotate(folder);
        print(folder, 6..8);
        let more = read_after(folder, known.next, NO_LIMIT).unwrap();
        assert_eq!(texts(&more), ["line 5", "line 6", "line 7"]);
        assert_eq!(read_after(folder, more.next, NO_LIMIT).unwrap().lines, []);
    }

    #[test]
    fn reads_are_bounded_and_lost_lines_are_reported() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        print(folder, 0..9);
        let first = read_after(folder, LogOffset::default(), 100).unwrap();
        assert_eq!(texts(&first), ["line 0", "line 1"]);
        let second = read_after(folder, first.next, 100).unwrap();
        assert_eq!(texts(&second), ["line 2", "line 3"]);
        assert_eq!(texts(&tail(folder, 9, 100).unwrap()), ["line 7", "line 8"], "a third is cut");
        for number in 9..12 {
            rotate(folder);
            print(folder, number..number + 1);
        }
        let late = read_after(folder, second.next, NO_LIMIT).unwrap();
        assert_eq!((late.lines[0].source, late.lines.len()), (Source::Runner, 4));
    }

    #[test]
    fn partial_line_waits_and_invalid_utf8_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        fs::write(folder.join("log"), b"2026-01-01T00:00:00.000000Z stderr  caf\xe9  \x1b[1m\ntorn\n2026-01").unwrap();
        let output = tail(folder, 10, NO_LIMIT).unwrap();
        assert_eq!(texts(&output), [" caf\u{fffd}  \u{1b}[1m", "torn"]);
        assert_eq!(output.lines[0].source, Source::Stderr);
        print(folder, 1..2);
        assert_eq!(read_after(folder, output.next, NO_LIMIT).unwrap().lines.len(), 1);
    }
}
