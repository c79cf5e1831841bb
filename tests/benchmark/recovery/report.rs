//! Report of the recovery benchmark: `recovery.md` for people, and `recovery.csv` with every round.

use std::{fmt::Write, io};

use super::{Case, Findings, Round};
use crate::{
    args::Plan,
    machine::Machine,
    report::{Report, table},
    spread::Spread,
};

const METHOD: &str = include_str!("how.md");

/// Writes `recovery.md` and `recovery.csv`, and returns the former.
pub(super) fn write(plan: &Plan, machine: &Machine, findings: &Findings, notes: &[String]) -> io::Result<String> {
    Report::new("Services whose node is killed", machine)
        .section("From kill -9 until all is ready elsewhere, in seconds: medians of all rounds", findings.phases())
        .section("The same in all, in seconds", findings.totals())
        .problems(notes)
        .save_with_csv(plan, "recovery", &format!("{METHOD}\nEvery round"), findings.csv())
}

impl Findings {
    fn spread(&self, case: Case, value: impl Fn(&Round) -> f64) -> Option<Spread> {
        Spread::of(self.rounds.iter().filter(|round| round.case == case).map(value))
    }

    fn phases(&self) -> String {
        let head = ["services", "rounds", "detection", "view", "quorum", "recovery", "start", "total"];
        let rows = Case::ALL.into_iter().filter_map(|case| {
            let total = self.spread(case, |round| round.times.ready)?;
            let phases = (0..5).filter_map(|phase| self.spread(case, |round| round.times.phases()[phase]));
            let cells = phases.chain([total]).map(|spread| format!("{:.3}", spread.median));
            Some(self.heading(case).into_iter().chain(cells).collect())
        });
        table(&head, rows)
    }

    fn totals(&self) -> String {
        let head = ["services", "rounds", "min", "median", "max", "the leader killed", "another", "the programs say"];
        let rows = Case::ALL.into_iter().filter_map(|case| {
            let ready = self.spread(case, |round| round.times.ready)?;
            let ran = self.spread(case, |round| round.times.running)?;
            let median_of = |was_leader: bool| {
                let matching = self.rounds.iter().filter(|round| round.case == case && round.was_leader == was_leader);
                Spread::of(matching.map(|round| round.times.ready)).map(|spread| spread.median)
            };
            let values = [
                Some(ready.min),
                Some(ready.median),
                Some(ready.max),
                median_of(true),
                median_of(false),
                Some(ran.median),
            ];
            let cells = values.map(|value| value.map_or("-".to_owned(), |value| format!("{value:.3}")));
            Some([self.heading(case).to_vec(), cells.to_vec()].concat())
        });
        table(&head, rows)
    }

    fn heading(&self, case: Case) -> [String; 2] {
        let rounds = self.rounds.iter().filter(|round| round.case == case).count();
        [case.to_string(), rounds.to_string()]
    }

    /// Returns every round as CSV, in order, with seconds since the kill.
    fn csv(&self) -> String {
        let mut text = String::from(
            "services,levels,leader killed,first left s,last view s,last quorum s,reported s,first started s,all ready s,\
             last program s\n",
        );
        for Round { case, was_leader, times } in &self.rounds {
            let times =
                [times.left_view, times.view, times.quorum, times.reported, times.started, times.ready, times.running];
            let times = times.map(|time| format!("{time:.6}")).join(",");
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{},{},{was_leader},{times}", case.services, case.levels);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::{super::timeline::PhaseEnds, *};

    #[test]
    fn report_shows_median_of_each_phase() {
        let round = |was_leader, more| {
            let (left, view, quorum, reported) = (0.05, 0.1, 0.4, 0.41);
            let (started, ready, ran) = (1.75, 2.0 + more, 1.9);
            Round {
                case: Case::ALL[1],
                was_leader,
                times: PhaseEnds { left_view: left, view, quorum, reported, started, ready, running: ran },
            }
        };
        let findings = Findings { rounds: vec![round(false, 0.0), round(true, 0.5)] };
        let line = |table: &str| -> Vec<String> {
            let lines: Vec<&str> = table.lines().collect();
            assert_eq!(lines.len(), 3, "what was not measured is left out:\n{table}");
            lines[2].split('|').map(|cell| cell.trim().to_owned()).collect()
        };
        let phases = line(&findings.phases());
        let expected = ["10, independent", "2", "0.050", "0.050", "0.300", "1.350", "0.500", "2.250"];
        assert_eq!(phases[1..9], expected);
        let totals = line(&findings.totals());
        assert_eq!(totals[1..9], ["10, independent", "2", "2.000", "2.250", "2.500", "2.500", "2.000", "1.900"]);
        assert!(findings.csv().ends_with("10,1,true,0.050000,0.100000,0.400000,0.410000,1.750000,2.500000,1.900000\n"));
    }
}
