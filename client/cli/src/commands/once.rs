//! `quorate once`.

mod retry;

use rustix::process::Signal;
use rustix::system::uname;

use crate::app::App;
use crate::args::values::OnceArgs;
use crate::failure::Failure;
use crate::job::Job;
use crate::signals::Signals;
use crate::text::values as text;
use crate::words::clean;

/// Variable of the command's environment that has the name of the job.
const VARIABLE: &str = "QUORATE_ONCE";

/// Runs the command when nobody else has in this period.
pub async fn run(mut app: App, args: OnceArgs) -> Result<(), Failure> {
    let path = format!("once/{}", args.name);
    let who = format!("{}, process {}", uname().nodename().to_string_lossy(), std::process::id());
    if args.retry {
        if retry::run(&app.client, &args, &path, &who).await? {
            return Ok(());
        }
    } else if app.client.first_in_period(&path, args.every, &who).await? {
        return carry_out(&args).await;
    }
    if app.out.is_terminal() {
        let before = app.client.value(&path).await?;
        app.out.text(&text::ran_before(&clean(&args.name), before.as_ref()))?;
    }
    Ok(())
}

async fn carry_out(args: &OnceArgs) -> Result<(), Failure> {
    let mut signals = Signals::take()?;
    let mut job = Job::start(&args.command, &[(VARIABLE, args.name.clone())], None)?;
    loop {
        let signal: Signal = tokio::select! {
            ended = job.ended() => return ended,
            signal = signals.next() => signal,
        };
        job.pass_on(signal);
    }
}
