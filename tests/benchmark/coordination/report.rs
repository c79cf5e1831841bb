//! Report of the coordination benchmark: `coordination.md` for people, and `coordination.csv` with every sample.

use std::{collections::BTreeSet, fmt::Write, io};

use super::{
    Findings, Measurement,
    measure::{Operation, System},
    plots,
};
use crate::{
    args::Plan,
    machine::Machine,
    report::{Report, ratio, table},
};

const METHOD: &str = include_str!("how.md");

/// Writes `coordination.md` and `coordination.csv`, and returns the former.
pub(super) fn write(plan: &Plan, machine: &Machine, findings: &Findings, notes: &[String]) -> io::Result<String> {
    let plots: Vec<String> =
        findings.operations().into_iter().map(plots::file_name).map(|name| format!("[{name}]({name})")).collect();
    let method = format!("{METHOD}\nPlots: {}. Every time", plots.join(", "));
    Report::new("Locks, names, barriers and watches, beside etcd and ZooKeeper", machine)
        .section(
            "Medians and p99, in milliseconds; in brackets how many times as long the others took",
            findings.table(),
        )
        .section("All clients together, in a second", findings.rates())
        .problems(notes)
        .save_with_csv(plan, "coordination", &method, findings.csv())
}

impl Findings {
    pub(super) fn measurement(&self, system: System, op: Operation) -> Option<&Measurement> {
        self.measurements.iter().find(|measurement| measurement.system == system && measurement.operation == op)
    }

    /// Returns the operations that were measured on any system.
    pub(super) fn operations(&self) -> BTreeSet<Operation> {
        self.measurements.iter().map(|measurement| measurement.operation).collect()
    }

    fn median(&self, system: System, op: Operation) -> Option<f64> {
        self.measurement(system, op)?.quantile(0.5)
    }

    /// Returns the ratio of another system's median time to Quorate's.
    fn slowdown(&self, other: System, op: Operation) -> Option<f64> {
        Some(self.median(other, op)? / self.median(System::Quorate, op)?)
    }

    fn table(&self) -> String {
        let head = ["", "Quorate", "p99", "etcd", "p99", "ZooKeeper", "p99"];
        let rows = self.operations().into_iter().map(|op| {
            let cells = System::ALL.into_iter().flat_map(|system| {
                let cell = |share| {
                    self.measurement(system, op)?.quantile(share).map(|seconds| format!("{:.3}", 1e3 * seconds))
                };
                let times = self.slowdown(system, op).filter(|_| system != System::Quorate);
                let times = times.map(|times| format!(" ({})", ratio(times))).unwrap_or_default();
                [cell(0.5).map_or("-".to_owned(), |median| median + &times), cell(0.99).unwrap_or("-".to_owned())]
            });
            [op.to_string()].into_iter().chain(cells).collect()
        });
        table(&head, rows)
    }

    fn rates(&self) -> String {
        let rows = self.operations().into_iter().filter_map(|op| {
            let rate = |system| self.measurement(system, op)?.per_second;
            let ours = rate(System::Quorate)?;
            let others = [System::Etcd, System::ZooKeeper].map(|other| {
                rate(other).map_or("-".to_owned(), |theirs| format!("{theirs:.0} ({})", ratio(ours / theirs)))
            });
            Some([op.to_string(), format!("{ours:.0}")].into_iter().chain(others).collect())
        });
        table(&["", "Quorate", "etcd (Quorate: times as many)", "ZooKeeper (Quorate: times as many)"], rows)
    }

    /// Returns every sample as CSV, in seconds, shortest first.
    fn csv(&self) -> String {
        let mut text = String::from("system,what,seconds\n");
        for measurement in &self.measurements {
            for seconds in &measurement.seconds {
                // Writing to a String cannot fail.
                let _ = writeln!(text, "{},\"{}\",{seconds:.6}", measurement.system, measurement.operation);
            }
        }
        text
    }
}
