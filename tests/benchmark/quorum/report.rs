//! Report of the quorum benchmark: `quorum.md` for people, and `quorum.csv` with every round.

use std::{fmt::Write, io};

use super::{
    Findings,
    loss::{Case, EtcdGap, Loss},
    writes::{Load, Rate, Store},
};
use crate::{
    aims::{Aim, milliseconds},
    args::Plan,
    machine::Machine,
    report::{Report, idle_table, ratio, table},
    spread::Spread,
};

const METHOD: &str = include_str!("how.md");

/// Writes `quorum.md` and `quorum.csv`, and returns the former.
pub(super) fn write(plan: &Plan, machine: &Machine, findings: &Findings, notes: &[String]) -> io::Result<String> {
    Report::new("Quorum and the cluster database, beside etcd", machine)
        .aims(findings.aims())
        .section("Without quorum, in seconds: the median of all rounds, and the worst", findings.losses_table())
        .section("Durable writes of three members, medians of all rounds", findings.rates_table())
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

    fn rate(&self, store: Store, load: Load, value: impl Fn(&Rate) -> f64) -> Option<f64> {
        let matching = self.rates.iter().filter(|rate| rate.store == store && rate.load == load);
        Spread::of(matching.map(value)).map(|spread| spread.median)
    }

    /// Returns the ratio of a store's write rate to etcd's.
    fn ratio_to_etcd(&self, store: Store, load: Load) -> Option<f64> {
        let rate_of = |store| self.rate(store, load, |rate| rate.per_second);
        rate_of(store).zip(rate_of(Store::Etcd)).map(|(ours, theirs)| ours / theirs)
    }

    fn aims(&self) -> Vec<Aim> {
        let worst = |value: fn(&Loss) -> f64| self.losses.iter().map(value).reduce(f64::max);
        let [at_leader, at_other] =
            [true, false].map(|leader| self.ratio_to_etcd(Store::Quorate, Load { clients: 64, leader }));
        let times = |value: f64| format!("{value:.1} times");
        let (outage, gap) = (worst(|loss| loss.outage), worst(|loss| loss.gap));
        vec![
            Aim::new("no survivor says no, whatever the fault, in every round", outage, milliseconds, |v| v == 0.0),
            Aim::new("below 500 ms between two yeses of a survivor, in every round", gap, milliseconds, |v| v < 0.5),
            Aim::new("writes of 64 clients at the leader: at least twice etcd's", at_leader, times, |v| v >= 2.0),
            Aim::new("writes of 64 clients at another member: at least twice etcd's", at_other, times, |v| v >= 2.0),
        ]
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

    fn rates_table(&self) -> String {
        let head = ["clients", "store", "writes a second", "median ms", "p99 ms", "as many as etcd's"];
        let rows = Load::ALL.into_iter().flat_map(|load| Store::ALL.map(|store| (load, store))).map(|(load, store)| {
            let milliseconds = |seconds: f64| format!("{:.2}", 1e3 * seconds);
            let cell = |value: Option<f64>, show: &dyn Fn(f64) -> String| value.map_or("-".to_owned(), show);
            let times = self.ratio_to_etcd(store, load).filter(|_| store != Store::Etcd);
            vec![
                load.to_string(),
                store.to_string(),
                cell(self.rate(store, load, |rate| rate.per_second), &|value| format!("{value:.0}")),
                cell(self.rate(store, load, |rate| rate.median), &milliseconds),
                cell(self.rate(store, load, |rate| rate.p99), &milliseconds),
                cell(times, &ratio),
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
        let mut text =
            String::from("what,said no,between two yeses or reads,until the new epoch,writes a second,median,p99\n");
        // Writing to a String cannot fail.
        for Loss { case, outage, gap: between, renewed } in &self.losses {
            let _ = writeln!(text, "{case},{outage:.6},{between:.6},{renewed:.6},,,");
        }
        for EtcdGap { case, seconds: between } in &self.gaps {
            let _ = writeln!(text, "etcd: {case},,{between:.6},,,,");
        }
        for Rate { store, load, per_second, median, p99 } in &self.rates {
            let _ = writeln!(text, "{store}: {load},,,,{per_second:.1},{median:.6},{p99:.6}");
        }
        text
    }
}
