//! Journal of the benchmark's service, which logs its site, its process and the time wherever it runs.

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use quorate_tests::wait_for;
use tempfile::TempDir;

use super::{Fault, Metric, WAIT_TIMEOUT};
use crate::run::SETTLE_TIME;

const SERVICE: &str = include_str!("service.sh");

/// A folder with the service's program and its journal.
#[derive(Debug)]
pub(super) struct Journal {
    folder: TempDir,
}

/// A journal line: the service ran in this site at this time.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Line {
    pub(super) site: String,
    pub(super) pid: u32,
    /// Seconds of the wall clock, which all sites share here.
    pub(super) time: f64,
}

impl Journal {
    /// Creates an empty journal.
    ///
    /// # Errors
    /// When files cannot be written.
    pub(super) fn new() -> io::Result<Self> {
        let journal = Self { folder: tempfile::tempdir()? };
        fs::write(journal.program(), SERVICE)?;
        Ok(journal)
    }

    /// The folder, for other files.
    pub(super) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The program of the service, for `bash`.
    pub(super) fn program(&self) -> PathBuf {
        self.folder.path().join("service.sh")
    }

    /// Returns the path of the journal file.
    pub(super) fn file(&self) -> PathBuf {
        self.folder.path().join("journal")
    }

    /// All lines since a time.
    pub(super) fn since(&self, time: f64) -> Vec<Line> {
        let text = fs::read_to_string(self.file()).unwrap_or_default();
        text.lines().filter_map(parse).filter(|line| line.time >= time).collect()
    }

    /// Waits until the service runs in a site after that time, and returns its first line there.
    pub(super) async fn wait_for_run(&self, site: &str, since: f64) -> Line {
        wait_for(format!("the service to run in {site}"), WAIT_TIMEOUT, async || {
            let lines = self.since(since);
            let first = lines.iter().find(|line| line.site == site).cloned();
            first.ok_or_else(|| format!("{:?}", lines.last()))
        })
        .await
    }

    /// Waits until the service runs in the `new` site after a fault at `moment`, and returns the times.
    pub(super) async fn failover_times(
        &self,
        fault: Fault,
        old: &str,
        new: &str,
        moment: f64,
    ) -> Result<Vec<(Metric, f64)>, String> {
        let first = self.wait_for_run(new, moment).await;
        // By then, the journal shows whether the service still runs in the old site.
        tokio::time::sleep(SETTLE_TIME).await;
        let gap = self.gap(old, &first)?;
        Ok(vec![(Metric::Failover(fault), first.time - moment), (Metric::Overlap(fault), (-gap).max(0.0))])
    }

    /// Returns the times of a planned move from the site `old` at `moment`. `first` is the first line of the new site.
    pub(super) fn move_times(&self, old: &str, first: &Line, moment: f64) -> Result<Vec<(Metric, f64)>, String> {
        Ok(vec![(Metric::Moved, first.time - moment), (Metric::MoveGap, self.gap(old, first)?)])
    }

    /// The longest time without a line since that time.
    pub(super) fn longest_pause(&self, since: f64) -> f64 {
        let times: Vec<f64> = self.since(since).iter().map(|line| line.time).collect();
        times.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max)
    }

    /// Returns the seconds from the last line of the site `old` to the line `new`. Negative when both sites ran the
    /// service.
    fn gap(&self, old: &str, new: &Line) -> Result<f64, String> {
        let last = self.since(0.0).into_iter().rfind(|line| line.site == old);
        Ok(new.time - last.ok_or("the service did not run before")?.time)
    }
}

/// The time now, as the service writes it.
pub(super) fn now() -> f64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or(Duration::ZERO).as_secs_f64()
}

/// Parses a line; `None` if the line is incomplete.
fn parse(line: &str) -> Option<Line> {
    let mut fields = line.split(' ');
    let (site, pid, time) = (fields.next()?, fields.next()?, fields.next()?);
    // The time always has six decimals. Fewer mean that the line is still being written.
    let is_complete = time.split_once('.').is_some_and(|(_, fraction)| fraction.len() == 6);
    is_complete.then_some(Line { site: site.to_owned(), pid: pid.parse().ok()?, time: time.parse().ok()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_and_pauses_are_read_from_the_lines() {
        let journal = Journal::new().expect("a folder");
        let text = "berlin 7 10.000000\nberlin 7 10.500000\nparis 9 12.000000\nparis 9 12.020000\nparis 9 12.0";
        fs::write(journal.file(), text).expect("a file");
        let first = journal.since(11.0)[0].clone();
        assert_eq!(first, Line { site: "paris".into(), pid: 9, time: 12.0 });
        assert_eq!(journal.gap("berlin", &first), Ok(1.5));
        assert!((journal.longest_pause(11.0) - 0.02).abs() < 1e-6);
        assert_eq!(journal.since(0.0).len(), 4, "half a line is none");
    }
}
