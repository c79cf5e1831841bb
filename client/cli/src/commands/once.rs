//! `quorate once`: runs a job on only one machine in each period.

mod record;
mod retry;

use std::time::{Duration, Instant};

use quorate::{Client, Error, new_period, v1};
use rustix::process::Signal;
use rustix::system::uname;

use crate::app::App;
use crate::args::values::OnceArgs;
use crate::edits::{changed_at, put};
use crate::failure::Failure;
use crate::formatting::escape;
use crate::job::Job;
use crate::signals::Signals;
use crate::text::values as text;

/// Environment variable that passes the job's name to the command.
const JOB_NAME_VARIABLE: &str = "QUORATE_ONCE";
/// Prefix of the values that record jobs.
pub const RECORD_PREFIX: &str = "once/";
/// Suffix of the value that marks a job as unfinished.
pub const MARKER_SUFFIX: &str = "/.pending";
/// Maximum number of writes of one claim, so that the job also runs in a cluster whose responses are always late.
const MAX_CLAIMS: usize = 3;
/// The lengths of `1month` and `1year` on the command line.
const MONTH_SECONDS: u64 = 2_630_016;
const YEAR_SECONDS: u64 = 31_557_600;

/// Runs the command if no other machine has run it in this period.
pub async fn run(mut app: App, args: OnceArgs) -> Result<(), Failure> {
    if let Some(warning) = period_warning(args.every) {
        app.out.warn("period", warning);
    }
    let path = format!("{RECORD_PREFIX}{}", args.name);
    let owner = format!("{}, process {}", uname().nodename().to_string_lossy(), std::process::id());
    if args.retry {
        if retry::run(&app.client, &args, &path, &owner).await? {
            return Ok(());
        }
    } else {
        let mut signals = Signals::install()?;
        let is_claimed = tokio::select! {
            result = claim(&app.client, &path, &owner, args.every) => result?,
            signal = signals.next() => {
                app.out.warn("interrupted", &format!("the job has not run here, but may count as done: see the value '{}'", escape(&path)));
                return Err(Failure::Interrupted(signal));
            }
        };
        if is_claimed {
            return run_job(&args, signals).await;
        }
    }
    if app.out.is_terminal() {
        let record = app.client.value(&path).await?;
        app.out.text(&text::skip_reason(&escape(&args.name), record.as_ref()))?;
    }
    Ok(())
}

/// Returns whether this machine runs the job now. A claim with a late response is renewed, since the next period may have begun.
async fn claim(client: &Client, path: &str, owner: &str, period: Duration) -> Result<bool, Error> {
    let max_latency = (period / 20).clamp(Duration::from_secs(1), Duration::from_secs(30));
    let mut request = new_period(path, period);
    for _ in 0..MAX_CLAIMS {
        let sent_at = Instant::now();
        let Some(revision) = record::apply_change(client, request, vec![put(path, owner)]).await? else {
            return Ok(false);
        };
        if sent_at.elapsed() < max_latency || period.is_zero() {
            break;
        }
        request = v1::ChangeValuesRequest { conditions: vec![changed_at(path, revision)], ..<_>::default() };
    }
    Ok(true)
}

/// Returns a warning for a period that is rarely intended. Released scripts may use such periods.
fn period_warning(period: Duration) -> Option<&'static str> {
    match period.as_secs() {
        0 => Some("with a period below 1s, every machine may run the job"),
        YEAR_SECONDS => Some("a year is 365.25 days here, so a yearly job can be skipped: use 364days"),
        seconds if seconds.is_multiple_of(MONTH_SECONDS) => {
            Some("a month is 30.44 days here, so a monthly job can be skipped: use 27days for each month")
        }
        _ => None,
    }
}

async fn run_job(args: &OnceArgs, mut signals: Signals) -> Result<(), Failure> {
    let mut job = Job::start(&args.command, &[(JOB_NAME_VARIABLE, args.name.clone())], None)?;
    loop {
        let signal: Signal = tokio::select! {
            result = job.wait() => return result,
            signal = signals.next() => signal,
        };
        job.forward_signal(signal);
    }
}
