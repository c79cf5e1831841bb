//! The options of consensus: timing, snapshots and storage.

use std::{ops::RangeInclusive, time::Duration};

use openraft::{Config, SnapshotPolicy};

/// The options of consensus.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Options {
    /// Minimum time between two heartbeats of a leader; 10 ms to 10 s. The actual interval is a fifth longer.
    pub heartbeat: Duration,
    /// Time for which a leader continues without responses from a majority, and for which the others refuse a new leader
    /// after its last message; at least three heartbeats, at most 60 s. Elections time out between two thirds of the
    /// lease and the whole.
    pub lease: Duration,
    /// Entries after which a snapshot is made; 1 to 1,000,000.
    pub snapshot_every: u64,
    /// Entries that are kept although a snapshot has them, for followers that are a little behind; at most 1,000,000.
    pub keep: u64,
    /// Bytes of memory for pages of the file.
    pub cache_bytes: usize,
    /// Bytes of entries between two snapshots. The log keeps as many, and a share of the bulk, whatever `keep` says; 1 KiB to 1 GiB.
    pub log_bytes: u64,
    /// Bytes of the journal, in which new entries are written first; 64 KiB to 1 GiB.
    pub journal_bytes: u64,
    /// Bytes of a snapshot in one message; 1 KiB to 1 MiB.
    pub chunk: usize,
    /// Timeout for a response of another node, and for the outcome of a proposal; 10 ms to 60 s.
    pub request_timeout: Duration,
    /// Timeout for sending a whole snapshot, and for a new voter to catch up; 100 ms to 1 h.
    pub snapshot_timeout: Duration,
    /// Whether disk writes run on separate threads. Seeded tests turn this off, so that all writes run on the runtime,
    /// in a repeatable order.
    pub blocking: bool,
    /// Artificial delay of each disk write. It is for seeded tests, in which writes take no time, so that other nodes
    /// know of an entry before it is on this disk. Zero otherwise.
    pub write_delay: Duration,
    /// Whether the file must exist: this node may have voted, and must not forget its vote.
    pub must_exist: bool,
    /// An earlier result of [`watermark_in`](crate::watermark_in). A database that ends before it counts as damaged.
    pub watermark: (u64, u32),
}

impl Default for Options {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(100),
            lease: Duration::from_millis(300),
            snapshot_every: 5000,
            keep: 50_000,
            cache_bytes: 16 * 1024 * 1024,
            log_bytes: 4 * 1024 * 1024,
            journal_bytes: 8 * 1024 * 1024,
            chunk: 256 * 1024,
            request_timeout: Duration::from_secs(2),
            snapshot_timeout: Duration::from_secs(60),
            blocking: true,
            write_delay: Duration::ZERO,
            must_exist: false,
            watermark: (0, 0),
        }
    }
}

/// A value that is out of range.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{name} is {found}, it must be {allowed}")]
pub struct OptionsError {
    /// The field.
    pub name: &'static str,
    /// Its value.
    pub found: String,
    /// The allowed range.
    pub allowed: String,
}

impl Options {
    /// Checks every range.
    ///
    /// # Errors
    /// The first field that is out of range.
    pub fn validate(&self) -> Result<(), OptionsError> {
        let (ms, s) = (Duration::from_millis, Duration::from_secs);
        check_range("heartbeat", self.heartbeat, ms(10)..=s(10))?;
        check_range("lease", self.lease, self.heartbeat * 3..=s(60))?;
        check_range("snapshot_every", self.snapshot_every, 1..=1_000_000)?;
        check_range("keep", self.keep, 0..=1_000_000)?;
        check_range("log_bytes", self.log_bytes, 1024..=1024 * 1024 * 1024)?;
        check_range("journal_bytes", self.journal_bytes, 64 * 1024..=1024 * 1024 * 1024)?;
        check_range("chunk", self.chunk, 1024..=1024 * 1024)?;
        check_range("request_timeout", self.request_timeout, ms(10)..=s(60))?;
        check_range("snapshot_timeout", self.snapshot_timeout, ms(100)..=s(3600))
    }

    /// Converts the options to the library's configuration.
    pub(crate) fn config(&self) -> Config {
        let lease = millis(self.lease);
        Config {
            heartbeat_interval: millis(self.heartbeat + self.heartbeat / 5),
            election_timeout_min: lease * 2 / 3,
            election_timeout_max: lease,
            install_snapshot_timeout: millis(self.snapshot_timeout),
            snapshot_policy: SnapshotPolicy::LogsSinceLast(self.snapshot_every),
            max_in_snapshot_log_to_keep: self.keep,
            enable_pre_vote: Some(true),
            // The caller decides which node campaigns, and when.
            enable_elect: false,
            // A leader does not simply resume after a restart: its machine may lack changes that it had acknowledged.
            enable_leader_restore: Some(false),
            // openraft warns of this setting, because a voter that forgot entries can help to elect a leader without them. The
            // setting neither causes nor prevents that: it only has the leader send the entries again instead of a panic. The
            // watermark keeps such a voter out. The setting is for a whole data folder that was rolled back, which no file shows.
            allow_log_reversion: Some(true),
            // Followers come back with a new link, so long waits help nobody.
            backoff: Some("20ms 50ms 100ms 200ms ...400ms".into()),
            ..Config::default()
        }
    }
}

fn check_range<T: PartialOrd + std::fmt::Debug>(
    name: &'static str,
    value: T,
    allowed: RangeInclusive<T>,
) -> Result<(), OptionsError> {
    if allowed.contains(&value) {
        return Ok(());
    }
    let allowed = format!("{:?} to {:?}", allowed.start(), allowed.end());
    Err(OptionsError { name, found: format!("{value:?}"), allowed })
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_and_minimums_are_valid_for_openraft() {
        Options::default().validate().unwrap();
        Options::default().config().validate().unwrap();
        let tight =
            Options { heartbeat: Duration::from_millis(10), lease: Duration::from_millis(30), ..Options::default() };
        tight.validate().unwrap();
        tight.config().validate().unwrap();
    }

    #[test]
    fn out_of_range_error_names_option_and_range() {
        let short = Options { lease: Duration::from_millis(299), ..Options::default() };
        assert_eq!(short.validate().unwrap_err().to_string(), "lease is 299ms, it must be 300ms to 60s");
        let none = Options { snapshot_every: 0, ..Options::default() };
        assert_eq!(none.validate().unwrap_err().name, "snapshot_every");
    }
}
