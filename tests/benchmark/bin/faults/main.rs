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
const FAULT_DURATION: Duration = Duration::from_secs(6);

#[tokio::main]
async fn main() -> Result<()> {
    let args = Args::parse();
    let mut stack = Stack::start(&args.postgres).await?;
    let mut table = Table::new();
    table.load_style(ASCII_MARKDOWN);
    table.set_header(["fault", "at", "no answer of the database", "it then runs on", "unrelated services that ended"]);
    let mut harmed = 0;
    for (fault, description) in FAULTS.into_iter().filter(|(_, description)| description.contains(&args.only)) {
        let impact = stack.run_fault(fault, FAULT_DURATION).await?;
        eprintln!(
            "{description} at {}: {:.1?}, now {}; ended: {:?}",
            impact.node, impact.outage, impact.db_node, impact.ended
        );
        harmed += impact.ended.len();
        let ended = if impact.ended.is_empty() { "none".to_owned() } else { impact.ended.join(", ") };
        let outage = format!("{:.1} s", impact.outage.as_secs_f64());
        table.add_row([description.to_owned(), impact.node, outage, impact.db_node, ended]);
    }
    println!("{table}");
    let rows = stack.stop_and_verify().await?;
    println!("All {rows} rows that were confirmed are there; no service ran twice.");
    ensure!(harmed == 0, "{harmed} services ended that had nothing to do with the fault");
    Ok(())
}
