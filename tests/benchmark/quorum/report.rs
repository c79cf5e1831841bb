//! Report of the quorum benchmark: `quorum.md` for people, and `quorum.csv` with every round.

use std::{fmt::Write, io};

use super::{
    Findings,
    loss::{Case, EtcdGap, Loss},
};
use crate::{
    args::Plan,
    machine::Machine,
    report::{Report, idle_table, ratio, table},
    spread::Spread,
};

const METHOD: &str = include_str!("how.md");

/// Writes `quorum.md` and `quorum.csv`, and returns the former.
pub(super) fn write(plan: &Plan, machine: &Machine, findings: &Findings, notes: &[String]) -> io::Result<String> {
    Report::new("Quorum, beside etcd", machine)
        .section("Without quorum, in seconds: the median of all rounds, and the worst", findings.losses_table())
        .section("Idle: the median of all members, and the greatest", findings.idle_table())
        .problems(notes)
        .save_with_csv(plan, "quorum", &format!("{METHOD}\nEvery round"), findings.csv())
}

impl Findings {
    fn spread(&self, case: Case, value: impl Fn(&Loss) -> f64) -> Option<Spread> {
        Spread::of(self.losses.iter().filter(|loss| loss.case == case).map(value))
    }

    /// etcd's longest time between two answered reads.
    fn gap(&self, case: Case) -> Option<Spread> {
        Spread::of(self.gaps.iter().filter(|gap| gap.case == case).map(|gap| gap.seconds))
    }

    fn losses_table(&self) -> String {
        let head = [
            "fault",
            "rounds",
            "said no",
            "between two yeses",
            "until the new epoch",
            "etcd: between two reads",
            "of Quorate's",
        ];
        let median_max =
            |spread: Option<Spread>| spread.map_or("-".to_owned(), |s| format!("{:.3} ({:.3})", s.median, s.max));
        let measured = |case: &Case| self.losses.iter().any(|loss| loss.case == *case);
        let rows = Case::all().filter(measured).map(|case| {
            let outage = self.spread(case, |loss| loss.outage);
            let between = self.spread(case, |loss| loss.gap);
            let renewed = self.spread(case, |loss| loss.renewed);
            let theirs = self.gap(case);
            let times = theirs.zip(between).map_or("-".to_owned(), |(theirs, ours)| ratio(theirs.median / ours.median));
            let rounds = self.losses.iter().filter(|loss| loss.case == case).count().to_string();
            vec![
                case.to_string(),
                rounds,
                median_max(outage),
                median_max(between),
                median_max(renewed),
                median_max(theirs),
                times,
            ]
        });
        table(&head, rows)
    }

    fn idle_table(&self) -> String {
        let label = |quorum| if quorum { "with quorum" } else { "membership only" };
        idle_table(self.idle.iter().map(|&(size, quorum, idle)| (size, label(quorum).to_owned(), idle)))
    }

    /// Returns every round as CSV, in order and in seconds. Missing values are empty.
    fn csv(&self) -> String {
        let mut text = String::from("what,said no,between two yeses or reads,until the new epoch\n");
        // Writing to a String cannot fail.
        for Loss { case, outage, gap: between, renewed } in &self.losses {
            let _ = writeln!(text, "{case},{outage:.6},{between:.6},{renewed:.6}");
        }
        for EtcdGap { case, seconds: between } in &self.gaps {
            let _ = writeln!(text, "etcd: {case},,{between:.6},");
        }
        text
    }
}
