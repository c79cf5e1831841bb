//! `quorate`, the command line client of the Quorate cluster agent.
//!
//! | module | task |
//! |---|---|
//! | [`args`] | the command line |
//! | [`commands`] | one file for each command |
//! | [`output`], [`text`], [`json`] | standard output; texts and tables; the shapes of JSON |
//! | [`health`] | the problems of a cluster |
//! | [`hints`] | the commands that the output suggests |
//! | [`service_status`] | the status of services |
//! | [`formatting`] | enums, durations, times and names as text |
//! | [`definition`] | services as TOML |
//! | [`job`], [`guard`], [`deadline`] | runs a command while something is held |
//! | [`edits`], [`fences`] | edits and conditions of values; the grants that a command runs under |
//! | [`files`], [`export`] | files that appear whole; the format of exported values |
//! | [`failure`], [`risk`] | errors and exit codes; harms that need a flag |

mod app;
mod args;
mod commands;
mod confirm;
mod deadline;
mod definition;
mod edits;
mod export;
mod failure;
mod fences;
mod files;
mod formatting;
mod guard;
mod health;
mod hints;
mod job;
mod json;
mod keyboard;
mod output;
mod progress;
mod risk;
mod rules;
mod service_status;
mod signals;
mod since;
mod text;
mod upgrade;
mod watch;

use std::process::ExitCode;

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    if let Some(guard) = guard::Guard::from_args(std::env::args_os().skip(1)) {
        return guard.run().await;
    }
    let cli = args::parse();
    let format = cli.global.output;
    match commands::run(cli).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(format),
    }
}
