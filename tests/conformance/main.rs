//! Runs the scenarios of `scenarios/` with the driver of each SDK, and prints a table of the results.
//!
//! ```text
//!   scenarios/*.yaml --> scenario: steps --> runner: programs (drivers), agents, expectations --> the table
//! ```
//!
//! See `README.md` beside this file for what scenarios and drivers are.

mod access;
mod expect;
mod program;
mod proxy;
mod runner;
mod scenario;

use std::{collections::BTreeMap, fs, path::Path, process::ExitCode, time::Instant};

use anyhow::{Context, Result, ensure};
use clap::Parser;
use comfy_table::{Table, presets::ASCII_MARKDOWN};
use futures_util::StreamExt;

use crate::scenario::{Scenario, read_all};

/// Plays the conformance scenarios with every SDK.
#[derive(Debug, Parser)]
struct Args {
    /// Only drivers whose names contain this.
    #[arg(long, default_value = "")]
    only: String,
    /// Only scenarios whose names contain one of these, separated by commas.
    #[arg(long, default_value = "", value_delimiter = ',')]
    scenario: Vec<String>,
    /// How many SDKs are played beside each other, each with agents of its own.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=64))]
    jobs: u8,
    /// Leaves out the scenarios that need root.
    #[arg(long)]
    unprivileged: bool,
    /// Writes the table into sdk-bindings/README.md.
    #[arg(long, conflicts_with_all = ["only", "scenario", "unprivileged"])]
    write: bool,
}

/// Markers before and after the table in the README.
const TABLE_MARKERS: [&str; 2] = ["<!-- table -->\n", "<!-- end of the table -->"];

/// Result of a scenario with a driver: success, or the reason of its failure.
type Outcome = std::result::Result<(), String>;

#[tokio::main]
async fn main() -> Result<ExitCode> {
    let args = Args::parse();
    let folder = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/conformance"));
    let mut scenarios = read_all(&folder.join("scenarios"), &args.scenario)?;
    scenarios.retain(|scenario| !(args.unprivileged && scenario.has_cables));
    let drivers = fs::read_to_string(folder.join("drivers.yaml"))?;
    let programs = std::env::current_exe()?.with_file_name("").display().to_string();
    let drivers = drivers.replace("PROGRAMS/", &programs);
    let drivers: BTreeMap<String, Vec<String>> = serde_saphyr::from_str(&drivers).context("drivers.yaml")?;
    quorate_tests::build_programs();
    let chosen = drivers.iter().filter(|(name, _)| name.contains(&args.only));
    let runs = chosen.map(|(name, command)| run_driver(name, command, &scenarios));
    let played: Vec<_> = futures_util::stream::iter(runs).buffered(usize::from(args.jobs)).collect().await;
    ensure!(!played.is_empty() && !scenarios.is_empty(), "no driver or no scenario has such a name");
    let table = table(&scenarios, &played).to_string();
    println!("\n{table}");
    if args.write {
        replace_table(&folder.join("../../sdk-bindings/README.md"), &table)?;
    }
    let mut failed = false;
    for (name, outcomes) in &played {
        for (scenario, outcome) in scenarios.iter().zip(outcomes) {
            let Err(error) = outcome else { continue };
            println!("{name}: {} FAILED: {error}", scenario.name);
            failed = true;
        }
    }
    Ok(if failed { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Runs all scenarios with one driver.
async fn run_driver<'a>(name: &'a str, command: &[String], scenarios: &[Scenario]) -> (&'a str, Vec<Outcome>) {
    let mut outcomes = Vec::new();
    for scenario in scenarios {
        let start = Instant::now();
        let outcome = runner::run_scenario(scenario, command).await.map_err(|error| format!("{error:#}"));
        let elapsed = start.elapsed().as_secs_f64();
        match &outcome {
            Ok(()) => println!("{name}: {}: passed in {elapsed:.1} s", scenario.name),
            Err(_) => println!("{name}: {}: failed after {elapsed:.1} s", scenario.name),
        }
        outcomes.push(outcome);
    }
    (name, outcomes)
}

/// Puts the table into a file, in the place of the one that is there.
fn replace_table(path: &Path, table: &str) -> Result<()> {
    let text = fs::read_to_string(path)?;
    let (before, rest) = text.split_once(TABLE_MARKERS[0]).context("the table has a beginning")?;
    let (_, after) = rest.split_once(TABLE_MARKERS[1]).context("the table has an end")?;
    fs::write(path, format!("{before}{}{table}\n{}{after}", TABLE_MARKERS[0], TABLE_MARKERS[1]))?;
    Ok(())
}

fn table(scenarios: &[Scenario], results: &[(&str, Vec<Outcome>)]) -> Table {
    let mut table = Table::new();
    table.load_style(ASCII_MARKDOWN);
    table.set_header(["scenario"].into_iter().chain(results.iter().map(|(name, _)| *name)));
    for (index, scenario) in scenarios.iter().enumerate() {
        let cells = results.iter().map(|(_, outcomes)| if outcomes[index].is_ok() { "pass" } else { "FAIL" });
        table.add_row(std::iter::once(scenario.about.as_str()).chain(cells));
    }
    table
}
