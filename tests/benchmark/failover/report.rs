//! Report of the failover benchmark: `failover.md` for people, and `failover.csv` with every round.

use std::{fmt::Write, io};

use quorate_tests::failover::Fault;

use super::{FAULTS, Findings, System};
use crate::{
    args::Plan,
    machine::Machine,
    report::{Report, ratio, table},
    spread::Spread,
};

const METHOD: &str = include_str!("how.md");

/// Writes `failover.md` and `failover.csv`, and returns the former.
pub(super) fn write(plan: &Plan, machine: &Machine, findings: &Findings, notes: &[String]) -> io::Result<String> {
    Report::new("An address that moves, beside keepalived", machine)
        .section("For how long nobody answers, in seconds", findings.gaps())
        .problems(notes)
        .save_with_csv(plan, "failover", &format!("{METHOD}\nEvery round"), findings.csv())
}

impl Findings {
    fn gap(&self, fault: Fault, system: System) -> Option<Spread> {
        let matching = self.rounds.iter().filter(|round| round.fault == fault && round.system == system);
        Spread::of(matching.map(|round| round.gap))
    }

    fn gaps(&self) -> String {
        let head = ["fault", "system", "rounds", "min", "median", "max", "of Quorate's", "two had the address"];
        let all = FAULTS.into_iter().flat_map(|fault| System::ALL.map(|system| (fault, system)));
        let rows = all.filter_map(|(fault, system)| {
            let gap = self.gap(fault, system)?;
            let ours = self.gap(fault, System::Quorate);
            let matching = || self.rounds.iter().filter(|round| round.fault == fault && round.system == system);
            let mut row = vec![fault.to_string(), system.to_string(), matching().count().to_string()];
            row.extend([gap.min, gap.median, gap.max].map(|value| format!("{value:.3}")));
            row.push(ours.map_or("-".to_owned(), |ours| ratio(gap.median / ours.median)));
            let overlap = matching().filter(|round| round.overlap.is_some()).count();
            row.push(if overlap == 0 { "never".to_owned() } else { format!("in {overlap} of them") });
            Some(row)
        });
        table(&head, rows)
    }

    /// Returns every round as CSV, in order and in seconds. Missing values are empty.
    fn csv(&self) -> String {
        let mut text = String::from("system,fault,no answer s,two had the address s\n");
        for round in &self.rounds {
            let overlap = round.overlap.map(|overlap| format!("{overlap:.6}")).unwrap_or_default();
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{},{},{:.6},{overlap}", round.system, round.fault, round.gap);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::{super::Round, *};

    #[test]
    fn report_shows_both_systems_and_their_ratio() {
        let round = |system, gap, overlap| Round { system, fault: Fault::Cut, gap, overlap };
        let rounds = vec![
            round(System::Quorate, 2.0, None),
            round(System::Keepalived, 3.0, Some(1.0)),
            round(System::Keepalived, 5.0, None),
        ];
        let findings = Findings { rounds };
        let gaps = findings.gaps();
        let lines: Vec<Vec<&str>> = gaps.lines().map(|line| line.split('|').map(str::trim).collect()).collect();
        let cut = "the network is cut";
        assert_eq!(lines[2][1..9], [cut, "Quorate", "1", "2.000", "2.000", "2.000", "1.0x", "never"]);
        assert_eq!(lines[3][1..9], [cut, "keepalived", "2", "3.000", "4.000", "5.000", "2.0x", "in 1 of them"]);
        assert_eq!(lines.len(), 4, "what was not measured is left out:\n{gaps}");
        assert!(findings.csv().contains("keepalived,the network is cut,3.000000,1.000000\n"));
    }
}
