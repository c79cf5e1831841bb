//! Report of the coordination benchmark: `coordination.md` for people, and `coordination.csv` with every sample.

use std::{collections::BTreeSet, fmt::Write, io};

use super::{
    Figure, Findings,
    measure::{System, What},
    plots,
};
use crate::{
    aims::Aim,
    args::Plan,
    machine::Machine,
    report::{Report, ratio, table},
};

const HOW: &str = include_str!("how.md");

/// Writes `coordination.md` and `coordination.csv`, and returns the former.
pub(super) fn write(plan: &Plan, machine: &Machine, found: &Findings, notes: &[String]) -> io::Result<String> {
    let plots: Vec<String> =
        found.things().into_iter().map(plots::name).map(|name| format!("[{name}]({name})")).collect();
    let method = format!("{HOW}\nPlots: {}. Every time", plots.join(", "));
    Report::new("Locks, names, barriers and watches, beside etcd and ZooKeeper", machine)
        .aims(found.aims())
        .section("Medians and p99, in milliseconds; in brackets how many times as long the others took", found.table())
        .section("All clients together, in a second", found.rates())
        .problems(notes)
        .save_with_csv(plan, "coordination", &method, found.raw())
}

impl Findings {
    pub(super) fn figure(&self, system: System, what: What) -> Option<&Figure> {
        self.figures.iter().find(|figure| figure.system == system && figure.what == what)
    }

    /// Returns the operations that were measured on any system.
    pub(super) fn things(&self) -> BTreeSet<What> {
        self.figures.iter().map(|figure| figure.what).collect()
    }

    fn median(&self, system: System, what: What) -> Option<f64> {
        self.figure(system, what)?.at(0.5)
    }

    /// Returns the ratio of another system's median time to Quorate's.
    fn times(&self, other: System, what: What) -> Option<f64> {
        Some(self.median(other, what)? / self.median(System::Quorate, what)?)
    }

    fn aims(&self) -> Vec<Aim> {
        let ours = |what| self.median(System::Quorate, what);
        let rate = |system| self.figure(system, What::Lock(64))?.per_second;
        let trips = ours(What::Lock(1)).zip(ours(What::Stream)).map(|(lock, trip)| lock / trip);
        let rates = rate(System::Quorate).zip(rate(System::Etcd)).map(|(ours, theirs)| ours / theirs);
        let many = ours(What::LockAmong(super::MANY)).zip(ours(What::Lock(1))).map(|(many, few)| many / few);
        let etcd_lock = self.times(System::Etcd, What::Lock(1));
        let etcd_barrier = self.times(System::Etcd, What::DoubleBarrier(3));
        let zookeeper_barrier = self.times(System::ZooKeeper, What::DoubleBarrier(3));
        let etcd_fan_out = self.times(System::Etcd, What::FanOut(1000));
        let times = |value: f64| format!("{value:.1} times");
        let millis = |value: f64| format!("{:.2} ms", 1e3 * value);
        vec![
            Aim::new("lock and unlock: etcd takes 6 times as long", etcd_lock, times, |v| v >= 6.0),
            Aim::new("no longer than 6 bare round trips on a stream", trips, |v| format!("{v:.1}"), |v| v <= 6.0),
            Aim::new("64 clients: 8 times as many locks a second as etcd", rates, times, |v| v >= 8.0),
            Aim::new("hand-off: below 1 ms", ours(What::HandOff(250)), millis, |v| v < 1e-3),
            Aim::new("double barrier of 3: etcd takes 5 times as long", etcd_barrier, times, |v| v >= 5.0),
            Aim::new("double barrier of 3: ZooKeeper takes 30 times as long", zookeeper_barrier, times, |v| v >= 30.0),
            Aim::new("last of 1,000 watchers: below 10 ms", ours(What::FanOut(1000)), millis, |v| v < 10e-3),
            Aim::new("last of 1,000 watchers: etcd takes 1.5 times as long", etcd_fan_out, times, |v| v >= 1.5),
            Aim::new("a lock among 32 members: at most twice one among 3", many, times, |v| v <= 2.0),
        ]
    }

    fn table(&self) -> String {
        let head = ["", "Quorate", "p99", "etcd", "p99", "ZooKeeper", "p99"];
        let rows = self.things().into_iter().map(|what| {
            let cells = System::ALL.into_iter().flat_map(|system| {
                let shown = |share| self.figure(system, what)?.at(share).map(|seconds| format!("{:.3}", 1e3 * seconds));
                let times = self.times(system, what).filter(|_| system != System::Quorate);
                let times = times.map(|times| format!(" ({})", ratio(times))).unwrap_or_default();
                [shown(0.5).map_or("-".to_owned(), |median| median + &times), shown(0.99).unwrap_or("-".to_owned())]
            });
            [what.to_string()].into_iter().chain(cells).collect()
        });
        table(&head, rows)
    }

    fn rates(&self) -> String {
        let rows = self.things().into_iter().filter_map(|what| {
            let rate = |system| self.figure(system, what)?.per_second;
            let ours = rate(System::Quorate)?;
            let others = [System::Etcd, System::ZooKeeper].map(|other| {
                rate(other).map_or("-".to_owned(), |theirs| format!("{theirs:.0} ({})", ratio(ours / theirs)))
            });
            Some([what.to_string(), format!("{ours:.0}")].into_iter().chain(others).collect())
        });
        table(&["", "Quorate", "etcd (Quorate: times as many)", "ZooKeeper (Quorate: times as many)"], rows)
    }

    /// Returns every sample as CSV, in seconds, shortest first.
    fn raw(&self) -> String {
        let mut text = String::from("system,what,seconds\n");
        for figure in &self.figures {
            for seconds in &figure.seconds {
                // Writing to a String cannot fail.
                let _ = writeln!(text, "{},\"{}\",{seconds:.6}", figure.system, figure.what);
            }
        }
        text
    }
}
