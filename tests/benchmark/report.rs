//! Markdown formatting for all benchmarks, and the report of the membership benchmark with every run as CSV.

use std::{fmt::Write, fs, io};

use comfy_table::{ContentArrangement, Table, presets::ASCII_MARKDOWN};

use crate::{
    args::Plan,
    figures::{Figures, Time},
    idle::IdleCost,
    machine::Machine,
    plots::PLOTS,
    run::Fault,
    spread::Spread,
    systems::System,
};

const METHOD: &str = include_str!("how.md");

/// Writes `figures.md` and `runs.csv`, and returns the former.
pub(crate) fn write(plan: &Plan, machine: &Machine, figures: &Figures) -> io::Result<String> {
    fs::write(plan.out.join("runs.csv"), csv(figures))?;
    let [kill, cut] = [Fault::Kill, Fault::Cut].map(Time::Detect);
    let plots = PLOTS.map(|plot| format!("[{plot}]({plot})")).join(", ");
    Report::new("Views beside Corosync and Serf", machine)
        .section("kill -9 of a member, until all survivors see the new membership", times(figures, kill))
        .section("A member falls silent, until all survivors see the new membership", times(figures, cut))
        .section("Started together, until all see all", times(figures, Time::Form))
        .section("Idle: the median of all members, and the greatest", idle(figures))
        .problems(&problems(figures))
        .section("How it was measured", format!("{METHOD}\nPlots: {plots}. Every run: [runs.csv](runs.csv)."))
        .save(plan, "figures")
}

/// Markdown text of a report.
pub(crate) struct Report(pub(crate) String);

impl Report {
    pub(crate) fn new(title: &str, machine: &Machine) -> Self {
        Self(format!("# {title}\n")).machine(machine)
    }

    pub(crate) fn section(self, title: &str, body: String) -> Self {
        Self(format!("{}\n## {title}\n\n{}\n", self.0, body.trim_end()))
    }

    pub(crate) fn machine(self, machine: &Machine) -> Self {
        let rows = machine.facts.iter().map(|(label, value)| vec![(*label).into(), value.clone()]);
        self.section("The machine", table(&["", ""], rows))
    }

    /// Lists the failed and skipped measurements.
    pub(crate) fn problems(self, notes: &[String]) -> Self {
        let list: String = notes.iter().map(|note| format!("- {note}\n")).collect();
        self.section("What did not work", if list.is_empty() { "Everything did.".into() } else { list })
    }

    /// Writes `NAME.md`, and returns its text.
    pub(crate) fn save(self, plan: &Plan, name: &str) -> io::Result<String> {
        fs::write(plan.out.join(format!("{name}.md")), &self.0)?;
        Ok(self.0)
    }

    /// Like `save`, but also writes `NAME.csv`, and adds a last section: `method`, followed by a link to that file.
    pub(crate) fn save_with_csv(self, plan: &Plan, name: &str, method: &str, csv: String) -> io::Result<String> {
        fs::write(plan.out.join(format!("{name}.csv")), csv)?;
        self.section("How it was measured", format!("{method}: [{name}.csv]({name}.csv).")).save(plan, name)
    }
}

/// Formats a Markdown table.
pub(crate) fn table(head: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let mut table = Table::new();
    table.load_style(ASCII_MARKDOWN).set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(head.iter().copied()).add_rows(rows);
    table.to_string()
}

fn times(figures: &Figures, time: Time) -> String {
    let mut head = vec!["members", "system", "runs", "min s", "median s", "max s", "of Quorate's"];
    if time == Time::Form {
        head.push("most numbers seen");
    }
    let rows = pairs(figures).map(|(size, system)| {
        let spread = figures.time(time, system, size);
        let ours = figures.time(time, System::Quorate, size);
        let runs = figures.seconds(time, system, size).len();
        let mut row = vec![size.to_string(), system.to_string(), runs.to_string()];
        row.extend(seconds(spread));
        row.push(spread.zip(ours).map_or("-".to_owned(), |(all, ours)| ratio(all.median / ours.median)));
        if time == Time::Form {
            row.push(figures.max_distinct_sizes(system, size).map_or("-".to_owned(), |counts| counts.to_string()));
        }
        row
    });
    table(&head, rows)
}

/// Formats a ratio with two significant digits.
pub(crate) fn ratio(value: f64) -> String {
    if value < 1.0 { format!("{value:.2}x") } else { format!("{value:.1}x") }
}

/// Returns every combination of a size and a system that was tried.
fn pairs(figures: &Figures) -> impl Iterator<Item = (usize, System)> {
    let systems = figures.systems();
    figures.sizes().into_iter().flat_map(move |size| systems.clone().into_iter().map(move |system| (size, system)))
}

fn seconds(spread: Option<Spread>) -> [String; 3] {
    let Some(Spread { min, median, max }) = spread else { return ["-", "-", "-"].map(str::to_owned) };
    [min, median, max].map(|value| format!("{value:.3}"))
}

fn idle(figures: &Figures) -> String {
    let row = |(size, system): (usize, System)| Some((size, system.to_string(), figures.idle(system, size)?));
    idle_table(pairs(figures).filter_map(row))
}

/// Formats idle costs as a table. Each item has the number of members, the system and the cost.
pub(crate) fn idle_table(all: impl IntoIterator<Item = (usize, String, IdleCost)>) -> String {
    let head = ["members", "system", "% of a core", "MB", "packets sent a second", "kB sent a second"];
    let median_max = |spread: Spread| format!("{:.2} ({:.2})", spread.median, spread.max);
    let rows = all.into_iter().map(|(size, system, idle)| {
        let values = [idle.processor, idle.memory, idle.packets, idle.kilobytes].map(median_max);
        [size.to_string(), system].into_iter().chain(values).collect()
    });
    table(&head, rows)
}

fn problems(figures: &Figures) -> Vec<String> {
    let missing = figures.missing.iter().map(|system| format!("{system} is not installed and was not measured."));
    let failed = figures.problems().map(|(system, size, error)| format!("{system} with {size} members {error}"));
    missing.chain(failed).chain(figures.notes.iter().cloned()).collect()
}

/// Returns every run as CSV, in order. Missing values are empty.
fn csv(figures: &Figures) -> String {
    let mut text = String::from("system,members,fault,formed s,different numbers,noticed s,problem\n");
    for run in &figures.runs {
        let seconds =
            |time: Option<std::time::Duration>| time.map(|t| format!("{:.6}", t.as_secs_f64())).unwrap_or_default();
        let fault = run.fault.map_or("none".to_owned(), |fault| fault.to_string());
        let problem = run.result.problem.as_deref().unwrap_or_default().replace('"', "'");
        let (formed, noticed) = (seconds(run.result.formed), seconds(run.result.detected));
        let (system, size, counts) = (run.system, run.size, run.result.distinct_sizes);
        let _ = writeln!(text, "\"{system}\",{size},{fault},{formed},{counts},{noticed},\"{problem}\"");
    }
    text
}
