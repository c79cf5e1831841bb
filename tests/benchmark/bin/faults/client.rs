//! The database client of the fault experiment. From a fourth machine it writes a row every 100 ms, and records the
//! confirmed rows.

use std::{
    ffi::OsString,
    path::Path,
    process::Stdio,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use quorate_tests::{Lab, MAX_WAIT, failover::ADDRESS, wait_for};
use tokio::{process::Command, task::JoinHandle, time::timeout};

/// Time between two rows. The next one is written whether or not the last one was confirmed.
const WRITE_INTERVAL: Duration = Duration::from_millis(100);
/// Timeout for writing a row.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// Rows, and when each was confirmed.
type ConfirmedRows = Arc<Mutex<Vec<(Instant, u64)>>>;

pub struct Client {
    psql: Psql,
    confirmed: ConfirmedRows,
    writer: JoinHandle<()>,
}

/// Runs `psql` against the database.
#[derive(Clone)]
struct Psql {
    /// The command that runs `psql` on the client's machine.
    program: OsString,
    args: Vec<OsString>,
}

impl Client {
    /// Creates the table, and starts to write rows.
    pub async fn start(lab: &Lab, node: usize, bin_dir: &Path) -> Result<Self> {
        let command = lab.command(node, bin_dir.join("psql"));
        let psql = Psql { program: command.get_program().into(), args: command.get_args().map(Into::into).collect() };
        wait_for("the table to be made", MAX_WAIT, async || {
            psql.query("create table if not exists written (number bigint primary key)").await
        })
        .await;
        let confirmed = ConfirmedRows::default();
        let writer = tokio::spawn(write(psql.clone(), confirmed.clone()));
        Ok(Self { psql, confirmed, writer })
    }

    /// How many rows are confirmed.
    pub fn count(&self) -> usize {
        locked(&self.confirmed).len()
    }

    /// Returns the longest time without a confirmed row since `since`.
    pub fn longest_outage(&self, since: Instant) -> Duration {
        let confirmed = locked(&self.confirmed);
        let times = confirmed.iter().map(|(at, _)| *at).filter(|at| *at > since);
        let mut times: Vec<Instant> = std::iter::once(since).chain(times).chain([Instant::now()]).collect();
        times.sort();
        times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
    }

    /// Stops writing, and checks that every confirmed row exists. Returns their number.
    pub async fn stop_and_verify(self) -> Result<usize> {
        self.writer.abort();
        let _ = self.writer.await;
        let stored = wait_for("all rows", MAX_WAIT, async || self.psql.query("select number from written").await).await;
        let stored: std::collections::BTreeSet<u64> = stored.lines().filter_map(|line| line.parse().ok()).collect();
        let confirmed = locked(&self.confirmed);
        let lost: Vec<u64> = confirmed.iter().map(|(_, row)| *row).filter(|row| !stored.contains(row)).collect();
        ensure!(lost.is_empty(), "rows that were confirmed are missing: {lost:?}");
        Ok(confirmed.len())
    }
}

async fn write(psql: Psql, confirmed: ConfirmedRows) {
    let mut ticks = tokio::time::interval(WRITE_INTERVAL);
    for row in 0..u64::MAX {
        ticks.tick().await;
        let (psql, confirmed) = (psql.clone(), confirmed.clone());
        tokio::spawn(async move {
            if psql.query(&format!("insert into written values ({row})")).await.is_ok() {
                locked(&confirmed).push((Instant::now(), row));
            }
        });
    }
}

impl Psql {
    async fn query(&self, sql: &str) -> Result<String> {
        let mut command = Command::new(&self.program);
        command.args(&self.args);
        command.args(["-XAtq", "-v", "ON_ERROR_STOP=1", "-h", &ADDRESS.to_string(), "-U", "postgres", "-c", sql]);
        command.stdin(Stdio::null()).kill_on_drop(true);
        let output = timeout(QUERY_TIMEOUT, command.output()).await.context("the database does not answer")??;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }
}

fn locked(confirmed: &ConfirmedRows) -> MutexGuard<'_, Vec<(Instant, u64)>> {
    confirmed.lock().unwrap_or_else(PoisonError::into_inner)
}
