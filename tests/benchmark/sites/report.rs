//! Writes the report `sites.md`, and all measured values as `sites.csv`.

use std::{collections::BTreeSet, fmt::Write, io};

use super::{Fault, Findings, System, Times, What};
use crate::{
    aims::Aim,
    args::Plan,
    machine::Machine,
    report::{Report, table},
    spread::Spread,
};

const HOW: &str = include_str!("how.md");

/// Writes `sites.md` and `sites.csv`, and returns the former.
pub(super) fn write(plan: &Plan, machine: &Machine, found: &Findings, notes: &[String]) -> io::Result<String> {
    let problems: String = notes.iter().map(|note| format!("- {note}\n")).collect();
    Report::new("Failover between sites", machine)
        .aims(found.aims())
        .section("Measured", found.table())
        .section("What did not work", problems)
        .save_with_csv(plan, "sites", &format!("{HOW}\nEvery value"), found.raw())
}

impl Findings {
    fn spread(&self, system: System, what: What) -> Option<Spread> {
        let these = self.values.iter().filter(|value| value.system == system && value.what == what);
        Spread::of(these.map(|value| value.value))
    }

    fn aims(&self) -> Vec<Aim> {
        let quorate = System::Quorate(Times::Default);
        let worst = |what| self.spread(quorate, what).map(|spread| spread.max);
        let median = |what| self.spread(quorate, what).map(|spread| spread.median);
        let lost = [Fault::Killed, Fault::Cut].into_iter().filter_map(|fault| worst(What::Lost(fault)));
        let twice = [Fault::Killed, Fault::Cut].into_iter().filter_map(|fault| worst(What::Twice(fault)));
        let lock = [What::NearLock, What::FarLock].into_iter().filter_map(median).reduce(f64::max);
        let (seconds, plain) = (|value: f64| format!("{value:.1} s"), |value: f64| value.to_string());
        let views = worst(What::Views);
        vec![
            Aim::new("a lost site's service runs elsewhere within 15 s", lost.reduce(f64::max), seconds, |v| v <= 15.0),
            Aim::new("two sites never run it at once", twice.reduce(f64::max), seconds, |v| v == 0.0),
            Aim::new("no new view between sites when a site's representative is killed", views, plain, |v| v == 0.0),
            Aim::new("a lock takes at most two round trips between sites", lock, |v| format!("{v:.2}"), |v| v <= 2.0),
        ]
    }

    fn table(&self) -> String {
        let metrics: BTreeSet<What> = self.values.iter().map(|value| value.what).collect();
        let all = metrics.into_iter().flat_map(|what| System::ALL.map(|system| (what, system)));
        let rows = all.filter_map(|(what, system)| {
            let spread = self.spread(system, what)?;
            let count = self.values.iter().filter(|value| value.system == system && value.what == what).count();
            let mut row = vec![what.to_string(), system.to_string(), count.to_string()];
            row.extend([spread.min, spread.median, spread.max].map(|value| format!("{value:.2}")));
            Some(row)
        });
        table(&["what", "system", "rounds", "min", "median", "max"], rows)
    }

    /// Returns every value as CSV, in order.
    fn raw(&self) -> String {
        let mut text = String::from("system,what,value\n");
        for value in &self.values {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "\"{}\",\"{}\",{:.6}", value.system, value.what, value.value);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::{super::Value, *};

    #[test]
    fn aims_take_the_worst_round() {
        let value = |what, value| Value { system: System::Quorate(Times::Default), what, value };
        let lost = What::Lost(Fault::Cut);
        let found = Findings { values: vec![value(lost, 11.0), value(lost, 16.0)] };
        let verdicts: Vec<&str> = found.aims().iter().map(Aim::verdict).collect();
        assert_eq!(verdicts, ["missed", "not measured", "not measured", "not measured"]);
        assert!(found.table().contains("13.50"), "{}", found.table());
    }
}
