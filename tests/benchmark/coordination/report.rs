//! Report of the coordination benchmark: `coordination.md` for people, and `coordination.csv` with every sample.

use std::{collections::BTreeSet, fmt::Write, io};

use super::{
    Findings, Measurement,
    measure::{Operation, System},
    plots,
};
use crate::{
    aims::Aim,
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
        .aims(findings.aims())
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

    fn aims(&self) -> Vec<Aim> {
        let ours = |op| self.median(System::Quorate, op);
        let rate = |system| self.measurement(system, Operation::Lock(64))?.per_second;
        let trips = ours(Operation::Lock(1)).zip(ours(Operation::Stream)).map(|(lock, trip)| lock / trip);
        let rates = rate(System::Quorate).zip(rate(System::Etcd)).map(|(ours, theirs)| ours / theirs);
        let many = ours(Operation::LockInClusterOf(super::LARGE_CLUSTER))
            .zip(ours(Operation::Lock(1)))
            .map(|(many, few)| many / few);
        let etcd_lock = self.slowdown(System::Etcd, Operation::Lock(1));
        let etcd_barrier = self.slowdown(System::Etcd, Operation::DoubleBarrier(3));
        let zookeeper_barrier = self.slowdown(System::ZooKeeper, Operation::DoubleBarrier(3));
        let etcd_fan_out = self.slowdown(System::Etcd, Operation::FanOut(1000));
        let times = |value: f64| format!("{value:.1} times");
        let millis = |value: f64| format!("{:.2} ms", 1e3 * value);
        vec![
            Aim::new("lock and unlock: etcd takes 6 times as long", etcd_lock, times, |v| v >= 6.0),
            Aim::new("no longer than 6 bare round trips on a stream", trips, |v| format!("{v:.1}"), |v| v <= 6.0),
            Aim::new("64 clients: 8 times as many locks a second as etcd", rates, times, |v| v >= 8.0),
            Aim::new("hand-off: below 1 ms", ours(Operation::HandOff(250)), millis, |v| v < 1e-3),
            Aim::new("double barrier of 3: etcd takes 5 times as long", etcd_barrier, times, |v| v >= 5.0),
            Aim::new("double barrier of 3: ZooKeeper takes 30 times as long", zookeeper_barrier, times, |v| v >= 30.0),
            Aim::new("last of 1,000 watchers: below 10 ms", ours(Operation::FanOut(1000)), millis, |v| v < 10e-3),
            Aim::new("last of 1,000 watchers: etcd takes 1.5 times as long", etcd_fan_out, times, |v| v >= 1.5),
            Aim::new("a lock among 32 members: at most twice one among 3", many, times, |v| v <= 2.0),
        ]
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
