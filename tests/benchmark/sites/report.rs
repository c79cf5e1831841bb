//! Writes the report `sites.md`, and all measured values as `sites.csv`.

use std::{fmt::Write, fs, io};

use super::{Fault, Findings, System, Times, What};
use crate::{
    aims::Aim,
    args::Plan,
    machine::Machine,
    report::{aims_table, facts, section, table},
    spread::Spread,
};

const HOW: &str = include_str!("how.md");

/// Writes `sites.md` and `sites.csv`, and returns the former.
///
/// # Errors
/// When they cannot be written.
pub(super) fn write(plan: &Plan, machine: &Machine, found: &Findings) -> io::Result<String> {
    let mut text = String::from("# Failover between sites\n");
    section(&mut text, "The machine", facts(machine));
    section(&mut text, "Aims", aims_table(found.aims()));
    section(&mut text, "Measured", found.table());
    let notes: String = found.notes.iter().map(|note| format!("- {note}\n")).collect();
    section(&mut text, "What did not work", notes);
    section(&mut text, "How it was measured", format!("{HOW}\nEvery value: [sites.csv](sites.csv)."));
    fs::write(plan.out.join("sites.md"), &text)?;
    fs::write(plan.out.join("sites.csv"), found.raw())?;
    Ok(text)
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
        let seconds = |value| format!("{value:.1} s");
        vec![
            Aim::new("a lost site's service runs elsewhere within 15 s", lost.reduce(f64::max), seconds, |v| v <= 15.0),
            Aim::new("two sites never run it at once", twice.reduce(f64::max), seconds, |v| v == 0.0),
            Aim::new(
                "no new view between sites when a site's representative is killed",
                worst(What::Views),
                |v| format!("{v}"),
                |v| v == 0.0,
            ),
            Aim::new("a lock takes at most two round trips between sites", lock, |v| format!("{v:.2}"), |v| v <= 2.0),
        ]
    }

    fn table(&self) -> String {
        let all = What::ALL.into_iter().flat_map(|what| System::ALL.map(|system| (what, system)));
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
        let found = Findings { values: vec![value(lost, 11.0), value(lost, 16.0)], notes: Vec::new() };
        let verdicts: Vec<&str> = found.aims().iter().map(Aim::verdict).collect();
        assert_eq!(verdicts, ["missed", "not measured", "not measured", "not measured"]);
        assert!(found.table().contains("13.50"), "{}", found.table());
    }
}
