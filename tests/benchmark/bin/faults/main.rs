//! A database behind a virtual address, and a web server, on three machines with two networks, through twenty faults.
//!
//! `quorate-faults` prints for each fault how long the database confirmed nothing, where it runs then, and which services
//! ended that have nothing to do with it. It fails when there is such a service, when two nodes ran a service at once, and
//! when a row that was confirmed is missing at the end. It needs root, `ip`, and PostgreSQL with its user `postgres`.

mod client;
mod fault;
mod stack;

use std::{path::PathBuf, time::Duration};

use anyhow::{Result, ensure};
use clap::Parser;
use comfy_table::{Table, presets::ASCII_MARKDOWN};
use fault::FAULTS;
use stack::Stack;

/// Runs a database, a web server and a virtual address through twenty faults.
#[derive(Parser)]
struct Args {
    /// Folder with PostgreSQL's programs
    #[arg(long, default_value = "/usr/lib/postgresql/15/bin")]
    postgres: PathBuf,
    /// Only faults whose description contains this
    #[arg(long, default_value = "")]
    only: String,
}

/// Duration of a fault: long enough for all its effects to show.
const LASTS: Duration = Duration::from_secs(6);

#[tokio::main]
async fn main() -> Result<()> {
    let args = Args::parse();
    let mut stack = Stack::start(&args.postgres).await?;
    let mut table = Table::new();
    table.load_style(ASCII_MARKDOWN);
    table.set_header(["fault", "at", "no answer of the database", "it then runs on", "unrelated services that ended"]);
    let mut harmed = 0;
    for (fault, description) in FAULTS.into_iter().filter(|(_, description)| description.contains(&args.only)) {
        let seen = stack.suffer(fault, LASTS).await?;
        eprintln!("{description} at {}: {:.1?}, now {}; ended: {:?}", seen.at, seen.silence, seen.now, seen.ended);
        harmed += seen.ended.len();
        let ended = if seen.ended.is_empty() { "none".to_owned() } else { seen.ended.join(", ") };
        let silence = format!("{:.1} s", seen.silence.as_secs_f64());
        table.add_row([description.to_owned(), seen.at, silence, seen.now, ended]);
    }
    println!("{table}");
    let rows = stack.end().await?;
    println!("All {rows} rows that were confirmed are there; no service ran twice.");
    ensure!(harmed == 0, "{harmed} services ended that had nothing to do with the fault");
    Ok(())
}
