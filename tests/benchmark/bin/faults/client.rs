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
use quorate_tests::{LIMIT, Lab, failover::ADDRESS, wait_for};
use tokio::{process::Command, task::JoinHandle, time::timeout};

/// Time between two rows. The next one is written whether or not the last one was confirmed.
const EVERY: Duration = Duration::from_millis(100);
/// Timeout for writing a row.
const PATIENCE: Duration = Duration::from_secs(2);

/// Rows, and when each was confirmed.
type Confirmed = Arc<Mutex<Vec<(Instant, u64)>>>;

pub struct Client {
    psql: Psql,
    confirmed: Confirmed,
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
    pub async fn start(lab: &Lab, node: usize, programs: &Path) -> Result<Self> {
        let command = lab.command(node, programs.join("psql"));
        let psql = Psql { program: command.get_program().into(), args: command.get_args().map(Into::into).collect() };
        wait_for("the table to be made", LIMIT, async || {
            psql.ask("create table if not exists written (number bigint primary key)").await
        })
        .await;
        let confirmed = Confirmed::default();
        let writer = tokio::spawn(write(psql.clone(), confirmed.clone()));
        Ok(Self { psql, confirmed, writer })
    }

    /// How many rows are confirmed.
    pub fn count(&self) -> usize {
        locked(&self.confirmed).len()
    }

    /// Returns the longest time without a confirmed row since `since`.
    pub fn silence(&self, since: Instant) -> Duration {
        let confirmed = locked(&self.confirmed);
        let times = confirmed.iter().map(|(at, _)| *at).filter(|at| *at > since);
        let mut times: Vec<Instant> = std::iter::once(since).chain(times).chain([Instant::now()]).collect();
        times.sort();
        times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
    }

    /// Stops writing, and checks that every confirmed row exists. Returns their number.
    pub async fn end(self) -> Result<usize> {
        self.writer.abort();
        let _ = self.writer.await;
        let there = wait_for("all rows", LIMIT, async || self.psql.ask("select number from written").await).await;
        let there: std::collections::BTreeSet<u64> = there.lines().filter_map(|line| line.parse().ok()).collect();
        let confirmed = locked(&self.confirmed);
        let lost: Vec<u64> = confirmed.iter().map(|(_, row)| *row).filter(|row| !there.contains(row)).collect();
        ensure!(lost.is_empty(), "rows that were confirmed are missing: {lost:?}");
        Ok(confirmed.len())
    }
}

async fn write(psql: Psql, confirmed: Confirmed) {
    let mut ticks = tokio::time::interval(EVERY);
    for row in 0.. {
        ticks.tick().await;
        let (psql, confirmed) = (psql.clone(), confirmed.clone());
        tokio::spawn(async move {
            if psql.ask(&format!("insert into written values ({row})")).await.is_ok() {
                locked(&confirmed).push((Instant::now(), row));
            }
        });
    }
}

impl Psql {
    async fn ask(&self, what: &str) -> Result<String> {
        let mut command = Command::new(&self.program);
        command.args(&self.args);
        command.args(["-XAtq", "-v", "ON_ERROR_STOP=1", "-h", &ADDRESS.to_string(), "-U", "postgres", "-c", what]);
        command.stdin(Stdio::null()).kill_on_drop(true);
        let output = timeout(PATIENCE, command.output()).await.context("the database does not answer")??;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }
}

fn locked(confirmed: &Confirmed) -> MutexGuard<'_, Vec<(Instant, u64)>> {
    confirmed.lock().unwrap_or_else(PoisonError::into_inner)
}
