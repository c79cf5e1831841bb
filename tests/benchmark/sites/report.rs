//! Writes the report `sites.md`, and all measured values as `sites.csv`.

use std::{collections::BTreeSet, fmt::Write, io};

use super::{Fault, Findings, Metric, System, Timing};
use crate::{
    aims::Aim,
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
        .aims(findings.aims())
        .section("Measured", findings.table())
        .section("What did not work", problems)
        .save_with_csv(plan, "sites", &format!("{METHOD}\nEvery value"), findings.csv())
}

impl Findings {
    fn spread(&self, system: System, metric: Metric) -> Option<Spread> {
        let matching = self.samples.iter().filter(|value| value.system == system && value.metric == metric);
        Spread::of(matching.map(|value| value.value))
    }

    fn aims(&self) -> Vec<Aim> {
        let quorate = System::Quorate(Timing::Default);
        let worst = |metric| self.spread(quorate, metric).map(|spread| spread.max);
        let median = |metric| self.spread(quorate, metric).map(|spread| spread.median);
        let lost = [Fault::Killed, Fault::Cut].into_iter().filter_map(|fault| worst(Metric::Failover(fault)));
        let overlap = [Fault::Killed, Fault::Cut].into_iter().filter_map(|fault| worst(Metric::Overlap(fault)));
        let lock = [Metric::NearLock, Metric::FarLock].into_iter().filter_map(median).reduce(f64::max);
        let (seconds, plain) = (|value: f64| format!("{value:.1} s"), |value: f64| value.to_string());
        let views = worst(Metric::Views);
        vec![
            Aim::new("a lost site's service runs elsewhere within 15 s", lost.reduce(f64::max), seconds, |v| v <= 15.0),
            Aim::new("two sites never run it at once", overlap.reduce(f64::max), seconds, |v| v == 0.0),
            Aim::new("no new view between sites when a site's representative is killed", views, plain, |v| v == 0.0),
            Aim::new("a lock takes at most two round trips between sites", lock, |v| format!("{v:.2}"), |v| v <= 2.0),
        ]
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
    use super::{super::Sample, *};

    #[test]
    fn aims_take_the_worst_round() {
        let value = |metric, value| Sample { system: System::Quorate(Timing::Default), metric, value };
        let lost = Metric::Failover(Fault::Cut);
        let findings = Findings { samples: vec![value(lost, 11.0), value(lost, 16.0)] };
        let verdicts: Vec<&str> = findings.aims().iter().map(Aim::verdict).collect();
        assert_eq!(verdicts, ["missed", "not measured", "not measured", "not measured"]);
        assert!(findings.table().contains("13.50"), "{}", findings.table());
    }
}
