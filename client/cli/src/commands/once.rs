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
use crate::job::Job;
use crate::signals::Signals;
use crate::text::values as text;
use crate::words::clean;

/// Environment variable that passes the job's name to the command.
const VARIABLE: &str = "QUORATE_ONCE";
/// Prefix of the values that record jobs.
pub const PREFIX: &str = "once/";
/// Suffix of the value that marks a job as unfinished.
pub const MARKER: &str = "/.pending";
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
    let path = format!("{PREFIX}{}", args.name);
    let who = format!("{}, process {}", uname().nodename().to_string_lossy(), std::process::id());
    if args.retry {
        if retry::run(&app.client, &args, &path, &who).await? {
            return Ok(());
        }
    } else {
        let mut signals = Signals::take()?;
        let is_claimed = tokio::select! {
            claimed = claim(&app.client, &path, &who, args.every) => claimed?,
            signal = signals.next() => {
                app.out.warn("interrupted", &format!("the job has not run here, but may count as done: see the value '{}'", clean(&path)));
                return Err(Failure::Interrupted(signal));
            }
        };
        if is_claimed {
            return carry_out(&args, signals).await;
        }
    }
    if app.out.is_terminal() {
        let before = app.client.value(&path).await?;
        app.out.text(&text::ran_before(&clean(&args.name), before.as_ref()))?;
    }
    Ok(())
}

/// Returns whether this machine runs the job now. A claim with a late response is renewed, since the next period may have begun.
async fn claim(client: &Client, path: &str, who: &str, period: Duration) -> Result<bool, Error> {
    let late = (period / 20).clamp(Duration::from_secs(1), Duration::from_secs(30));
    let mut request = new_period(path, period);
    for _ in 0..MAX_CLAIMS {
        let sent = Instant::now();
        let Some(revision) = record::change(client, request, vec![put(path, who)]).await? else { return Ok(false) };
        if sent.elapsed() < late || period.is_zero() {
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

async fn carry_out(args: &OnceArgs, mut signals: Signals) -> Result<(), Failure> {
    let mut job = Job::start(&args.command, &[(VARIABLE, args.name.clone())], None)?;
    loop {
        let signal: Signal = tokio::select! {
            ended = job.ended() => return ended,
            signal = signals.next() => signal,
        };
        job.pass_on(signal);
    }
}
