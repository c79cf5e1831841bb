//! Writes and rotates log files, within their limits of size and number.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt as _,
    path::PathBuf,
    sync::atomic::{AtomicU64, Ordering},
};

use crate::{
    end::time_now,
    folder::{ignore_missing, rotated_path},
    program::LogLimits,
};

/// Size of the write buffer, in bytes.
const BUFFER_BYTES: usize = 64 * 1024;

/// The current log file, and the rotated files beside it.
pub(super) struct LogFile {
    path: PathBuf,
    limits: LogLimits,
    file: Option<File>,
    /// Size of the file in bytes, including the buffer.
    size: u64,
    buffer: Vec<u8>,
    /// Lines in the buffer.
    lines: u64,
    /// Number of dropped lines that a note in the log has already reported.
    reported_drops: u64,
}

impl LogFile {
    pub(super) fn new(path: PathBuf, limits: LogLimits) -> Self {
        Self { path, limits, file: None, size: 0, buffer: Vec::new(), lines: 0, reported_drops: 0 }
    }

    /// Writes a line, including its newline. Lines that cannot be written are dropped and counted.
    pub(super) fn write(&mut self, line: &[u8], dropped: &AtomicU64) {
        let lost = dropped.load(Ordering::Relaxed);
        if lost > self.reported_drops && self.lines == 0 {
            let note = format!("{} runner {} lines were dropped\n", time_now(), lost - self.reported_drops);
            // The note is not a line of the service, so its loss is not counted.
            if self.append(note.as_bytes()).and_then(|()| self.write_buffer()).is_ok() {
                self.reported_drops = lost;
            }
        }
        match self.append(line) {
            Ok(()) => self.lines += 1,
            Err(_) => self.drop_buffer(dropped, 1),
        }
        if self.buffer.len() >= BUFFER_BYTES {
            self.flush(dropped);
        }
    }

    /// Writes the buffer to the file.
    pub(super) fn flush(&mut self, dropped: &AtomicU64) {
        if self.write_buffer().is_err() {
            self.drop_buffer(dropped, 0);
        }
    }

    fn append(&mut self, line: &[u8]) -> io::Result<()> {
        let len = line.len() as u64;
        if self.file.is_none() {
            self.open()?;
        }
        if self.size + len > self.limits.bytes {
            self.write_buffer()?;
            self.rotate()?;
        }
        self.buffer.extend_from_slice(line);
        self.size += len;
        Ok(())
    }

    fn write_buffer(&mut self) -> io::Result<()> {
        if let Some(file) = &mut self.file {
            file.write_all(&self.buffer)?;
        }
        self.buffer.clear();
        self.lines = 0;
        Ok(())
    }

    /// Counts the buffered lines and `extra` lines as dropped. Truncates a partial write, and has the file reopened.
    fn drop_buffer(&mut self, dropped: &AtomicU64, extra: u64) {
        let written_size = self.size - self.buffer.len() as u64;
        dropped.fetch_add(self.lines + extra, Ordering::Relaxed);
        self.buffer.clear();
        self.lines = 0;
        if let Some(file) = self.file.take() {
            let _ = file.set_len(written_size);
        }
    }

    fn open(&mut self) -> io::Result<()> {
        let file = OpenOptions::new().create(true).append(true).mode(0o600).open(&self.path)?;
        self.size = file.metadata()?.len();
        self.file = Some(file);
        Ok(())
    }

    fn rotate(&mut self) -> io::Result<()> {
        self.file = None;
        self.size = 0;
        let older = |number: u32| rotated_path(&self.path, number);
        for number in (1..self.limits.files).rev() {
            ignore_missing(fs::rename(older(number), older(number + 1)))?;
        }
        if self.limits.files > 0 {
            ignore_missing(fs::rename(&self.path, older(1)))?;
        } else {
            fs::remove_file(&self.path)?;
        }
        self.open()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_bounded_in_size_and_number() {
        let folder = tempfile::tempdir().unwrap();
        let (path, dropped) = (folder.path().join("log"), AtomicU64::new(0));
        let mut log = LogFile::new(path.clone(), LogLimits { bytes: 100, files: 2 });
        for number in 0..100 {
            log.write(format!("line {number:04}\n").as_bytes(), &dropped);
        }
        log.flush(&dropped);
        let mut files: Vec<_> = fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().path()).collect();
        files.sort();
        assert_eq!(files, [path.clone(), rotated_path(&path, 1), rotated_path(&path, 2)]);
        for file in &files {
            let size = fs::metadata(file).unwrap().len();
            assert!(size > 0 && size <= 100, "{file:?} has {size} bytes");
        }
        assert!(fs::read_to_string(&path).unwrap().ends_with("line 0099\n"));
        assert!(fs::read_to_string(rotated_path(&path, 2)).unwrap().starts_with("line 0070\n"));
        assert_eq!(dropped.into_inner(), 0);
    }

    #[test]
    fn full_disk_drops_and_counts_lines() {
        let folder = tempfile::tempdir().unwrap();
        let (path, dropped) = (folder.path().join("log"), AtomicU64::new(0));
        std::os::unix::fs::symlink("/dev/full", &path).unwrap();
        let mut log = LogFile::new(path.clone(), LogLimits { bytes: 1000, files: 2 });
        for _ in 0..3 {
            log.write(b"a line\n", &dropped);
        }
        log.flush(&dropped);
        assert_eq!(dropped.load(Ordering::Relaxed), 3);
        fs::remove_file(&path).unwrap();
        log.write(b"again\n", &dropped);
        log.flush(&dropped);
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.contains("runner 3 lines were dropped\n") && text.ends_with("again\n"), "{text}");
        assert_eq!(dropped.into_inner(), 3);
    }
}
