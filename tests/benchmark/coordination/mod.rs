//! Benchmark of locks, names, barriers and watches, compared with etcd and ZooKeeper.
//!
//! ```text
//!   mod --> baseline: gRPC alone
//!       --> group: three members of Quorate or etcd, and clients --> rounds: a loop for each operation
//!       --> zookeeper: the same by a program in Python
//!       --> report (Markdown, every sample), plots (SVG)
//! ```

mod baseline;
mod group;
mod measure;
mod plots;
mod report;
mod rounds;
mod zookeeper;

use std::time::Duration;

use tokio::time::{sleep, timeout};

pub(crate) use baseline::serve as serve_baseline;

use self::{
    group::Group,
    measure::{Measurement, Operation, System},
};
use crate::{
    args::Plan,
    machine::Machine,
    measure::{Progress, catch_panic},
    run::SETTLE_TIME,
    systems::is_in_path,
};

/// Number of members in the larger cluster.
const LARGE_CLUSTER: usize = 32;

/// Number of turns that the systems take in the lock and watcher measurements. The speed of a shared host changes
/// within seconds.
const TURNS: usize = 5;

/// Timeout of one measurement.
const MEASUREMENT_TIMEOUT: Duration = Duration::from_secs(180);

/// All results of the benchmark.
#[derive(Debug, Default)]
struct Findings {
    measurements: Vec<Measurement>,
}

/// Runs the benchmark, and returns the report.
///
/// # Errors
/// When the report cannot be written.
pub(crate) async fn measure(plan: &Plan, machine: &Machine) -> anyhow::Result<String> {
    let mut run = Run { plan, progress: Progress::start(), findings: Findings::default() };
    run.baseline().await;
    let mut systems = vec![System::Quorate];
    match (plan.peers, is_in_path("etcd") && is_in_path("etcdctl")) {
        (true, true) => systems.push(System::Etcd),
        (true, false) => run.progress.fail("etcd is not installed (Debian packages etcd-server, etcd-client)".into()),
        (false, _) => {}
    }
    for system in systems.repeat(if plan.quick { 1 } else { TURNS }) {
        if let Some(group) = run.start_group(system).await {
            run.turn(system, &group).await;
        }
    }
    for system in systems {
        if let Some(group) = run.start_group(system).await {
            run.rounds(system, &group).await;
        }
    }
    match (plan.peers, zookeeper::is_installed()) {
        (true, true) => run.zookeeper().await,
        (true, false) => {
            run.progress.fail("ZooKeeper is not installed (libzookeeper-java, python3-kazoo, Java)".into())
        }
        (false, _) => {}
    }
    if !plan.quick {
        run.large_cluster().await;
    }
    plots::draw(&plan.out, &run.findings)?;
    Ok(report::write(plan, machine, &run.findings, &run.progress.notes)?)
}

/// Runs `work` with a generous timeout, so that a hung measurement does not block the benchmark.
async fn with_timeout<T>(work: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    timeout(MEASUREMENT_TIMEOUT, work).await.unwrap_or_else(|_| Err("took too long".to_owned()))
}

struct Run<'a> {
    plan: &'a Plan,
    progress: Progress,
    findings: Findings,
}

impl Run<'_> {
    async fn baseline(&mut self) {
        let work = baseline::measure(if self.plan.quick { 500 } else { 5_000 });
        if let Some([stream, calls]) = self.progress.attempt("the floor", with_timeout(work)).await {
            self.add(Measurement::new(System::Quorate, Operation::Stream, stream, None));
            self.add(Measurement::new(System::Quorate, Operation::Call, calls, None));
        }
    }

    async fn start_group(&mut self, system: System) -> Option<Group> {
        let group = self.progress.attempt(&system.to_string(), with_timeout(Group::start(system, 3))).await?;
        sleep(SETTLE_TIME).await;
        Some(group)
    }

    async fn turn(&mut self, system: System, group: &Group) {
        let (seconds, changes) = if self.plan.quick { (1, 30) } else { (2, 200) };
        let lock_time = Duration::from_secs(seconds);
        for clients in [1, 64, 512] {
            self.record_rate(system, Operation::Lock(clients), rounds::lock(group, clients, lock_time)).await;
        }
        self.record_rate(system, Operation::LockWatched(1000), rounds::lock_watched(group, 1000, lock_time)).await;
        for watchers in [100, 1000] {
            self.record(system, Operation::FanOut(watchers), rounds::fan_out(group, watchers, changes)).await;
        }
    }

    async fn rounds(&mut self, system: System, group: &Group) {
        let quick = self.plan.quick;
        let scaled = |full: usize| if quick { full.div_ceil(10) } else { full };
        for millis in [250, 15] {
            let work = rounds::hand_off(group, Duration::from_millis(millis), scaled(50));
            self.record(system, Operation::HandOff(millis), work).await;
        }
        self.record(system, Operation::ExclusiveBind, rounds::bind(group, scaled(1000))).await;
        for (size, double) in [(3, false), (3, true), (32, false), (32, true)] {
            let operation = if double { Operation::DoubleBarrier(size) } else { Operation::Barrier(size) };
            let work = rounds::barrier(group, size, double, scaled(if size > 3 { 50 } else { 300 }));
            self.record(system, operation, work).await;
        }
        for seconds in [1, 2, 5] {
            let work = rounds::expiry(group, Duration::from_secs(seconds), scaled(10));
            self.record(system, Operation::Expiry(seconds), work).await;
        }
        self.record(system, Operation::Succession, rounds::succession(group, false, scaled(5))).await;
        if system == System::Quorate {
            self.record(system, Operation::TiedSuccession, rounds::succession(group, true, scaled(20))).await;
        }
    }

    async fn zookeeper(&mut self) {
        let mut measurements = Vec::new();
        let result = catch_panic(zookeeper::measure(self.plan.quick, |measurement| measurements.push(measurement)))
            .await
            .flatten();
        for measurement in measurements {
            match measurement.seconds.is_empty() {
                true => self
                    .progress
                    .fail(format!("ZooKeeper, {}: the clients did not finish in time", measurement.operation)),
                false => self.add(measurement),
            }
        }
        if let Err(error) = result {
            self.progress.fail(format!("ZooKeeper: {error}"));
        }
    }

    /// Measures a lock in a large cluster whose agents share the machine.
    async fn large_cluster(&mut self) {
        let work = async {
            let group = Group::start(System::Quorate, LARGE_CLUSTER).await?;
            sleep(2 * SETTLE_TIME).await;
            rounds::lock(&group, 1, Duration::from_secs(5)).await
        };
        self.record_rate(System::Quorate, Operation::LockInClusterOf(LARGE_CLUSTER), work).await;
    }

    async fn record_rate(
        &mut self,
        system: System,
        operation: Operation,
        work: impl Future<Output = Result<(Vec<f64>, f64), String>>,
    ) {
        if let Some((seconds, rate)) =
            self.progress.attempt(&format!("{system}, {operation}"), with_timeout(work)).await
        {
            self.add(Measurement::new(system, operation, seconds, Some(rate)));
        }
    }

    async fn record(
        &mut self,
        system: System,
        operation: Operation,
        work: impl Future<Output = Result<Vec<f64>, String>>,
    ) {
        if let Some(seconds) = self.progress.attempt(&format!("{system}, {operation}"), with_timeout(work)).await {
            self.add(Measurement::new(system, operation, seconds, None));
        }
    }

    fn add(&mut self, measurement: Measurement) {
        self.progress.log(&measurement);
        match self
            .findings
            .measurements
            .iter_mut()
            .find(|existing| (existing.system, existing.operation) == (measurement.system, measurement.operation))
        {
            Some(existing) => existing.merge(measurement),
            None => self.findings.measurements.push(measurement),
        }
    }
}
