//! Writes the report `sites.md`, and all measured values as `sites.csv`.

use std::{collections::BTreeSet, fmt::Write, io};

use super::{Findings, Metric, System};
use crate::{
    args::Plan,
    machine::Machine,
    report::{Report, table},
    spread::Spread,
};

const METHOD: &str = include_str!("how.md");

/// Writes `sites.md` and `sites.csv`, and returns the former.
pub(super) fn write(plan: &Plan, machine: &Machine, findings: &Findings, notes: &[String]) -> io::Result<String> {
    let problems: String = notes.iter().map(|note| format!("- {note}\n")).collect();
    Report::new("Failover between sites", machine)
        .section("Measured", findings.table())
        .section("What did not work", problems)
        .save_with_csv(plan, "sites", &format!("{METHOD}\nEvery value"), findings.csv())
}

impl Findings {
    fn spread(&self, system: System, metric: Metric) -> Option<Spread> {
        let matching = self.samples.iter().filter(|value| value.system == system && value.metric == metric);
        Spread::of(matching.map(|value| value.value))
    }

    fn table(&self) -> String {
        let metrics: BTreeSet<Metric> = self.samples.iter().map(|value| value.metric).collect();
        let all = metrics.into_iter().flat_map(|metric| System::ALL.map(|system| (metric, system)));
        let rows = all.filter_map(|(metric, system)| {
            let spread = self.spread(system, metric)?;
            let count = self.samples.iter().filter(|value| value.system == system && value.metric == metric).count();
            let mut row = vec![metric.to_string(), system.to_string(), count.to_string()];
            row.extend([spread.min, spread.median, spread.max].map(|value| format!("{value:.2}")));
            Some(row)
        });
        table(&["what", "system", "rounds", "min", "median", "max"], rows)
    }

    /// Returns every value as CSV, in order.
    fn csv(&self) -> String {
        let mut text = String::from("system,what,value\n");
        for value in &self.samples {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "\"{}\",\"{}\",{:.6}", value.system, value.metric, value.value);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Fault, Sample, Timing},
        *,
    };

    #[test]
    fn table_shows_the_median() {
        let value = |metric, value| Sample { system: System::Quorate(Timing::Default), metric, value };
        let lost = Metric::Failover(Fault::Cut);
        let findings = Findings { samples: vec![value(lost, 11.0), value(lost, 16.0)] };
        assert!(findings.table().contains("13.50"), "{}", findings.table());
    }
}
