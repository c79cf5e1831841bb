//! Benchmark of locks, names, barriers and watches, compared with etcd and ZooKeeper.
//!
//! ```text
//!   mod --> baseline: gRPC alone
//!       --> group: three members of Quorate or etcd, and clients --> rounds: a loop for each operation
//!       --> zookeeper: the same by a program in Python
//!       --> report (Markdown, every sample), plots (SVG), aims
//! ```

mod floor;
mod group;
mod measure;
mod plots;
mod report;
mod rounds;
mod zookeeper;

use std::time::Duration;

use tokio::time::{sleep, timeout};

pub(crate) use floor::{BareServer, serve as serve_floor};

use self::{
    group::Group,
    measure::{Figure, System, What},
};
use crate::{
    args::Plan,
    machine::Machine,
    measure::{Progress, guarded},
    run::CALM,
    systems::is_there,
};

/// Number of members in the larger cluster.
const MANY: usize = 32;

/// Number of turns that the systems take in the lock and watcher measurements. The speed of a shared host changes
/// within seconds.
const TURNS: usize = 5;

/// Timeout of one measurement.
const LIMIT: Duration = Duration::from_secs(180);

/// All results of the benchmark.
#[derive(Debug, Default)]
struct Findings {
    figures: Vec<Figure>,
}

/// Runs the benchmark, and returns the report.
///
/// # Errors
/// When the report cannot be written.
pub(crate) async fn measure(plan: &Plan, machine: &Machine) -> anyhow::Result<String> {
    let mut run = Run { plan, progress: Progress::start(), found: Findings::default() };
    run.floor().await;
    let mut systems = vec![System::Quorate];
    match (plan.peers, is_there("etcd") && is_there("etcdctl")) {
        (true, true) => systems.push(System::Etcd),
        (true, false) => run.progress.fail("etcd is not installed (Debian packages etcd-server, etcd-client)".into()),
        (false, _) => {}
    }
    for system in systems.repeat(if plan.quick { 1 } else { TURNS }) {
        if let Some(group) = run.group(system).await {
            run.turn(system, &group).await;
        }
    }
    for system in systems {
        if let Some(group) = run.group(system).await {
            run.rounds(system, &group).await;
        }
    }
    match (plan.peers, zookeeper::is_there()) {
        (true, true) => run.zookeeper().await,
        (true, false) => {
            run.progress.fail("ZooKeeper is not installed (libzookeeper-java, python3-kazoo, Java)".into())
        }
        (false, _) => {}
    }
    if !plan.quick {
        run.many().await;
    }
    plots::draw(&plan.out, &run.found)?;
    Ok(report::write(plan, machine, &run.found, &run.progress.notes)?)
}

/// Runs `work` with a generous timeout, so that a hung measurement does not block the benchmark.
async fn bounded<T>(work: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    timeout(LIMIT, work).await.unwrap_or_else(|_| Err("took too long".to_owned()))
}

struct Run<'a> {
    plan: &'a Plan,
    progress: Progress,
    found: Findings,
}

impl Run<'_> {
    async fn floor(&mut self) {
        let work = floor::measure(if self.plan.quick { 500 } else { 5_000 });
        if let Some([stream, calls]) = self.progress.attempt("the floor", bounded(work)).await {
            self.add(Figure::new(System::Quorate, What::Stream, stream, None));
            self.add(Figure::new(System::Quorate, What::Call, calls, None));
        }
    }

    async fn group(&mut self, system: System) -> Option<Group> {
        let group = self.progress.attempt(&system.to_string(), bounded(Group::start(system, 3))).await?;
        sleep(CALM).await;
        Some(group)
    }

    async fn turn(&mut self, system: System, group: &Group) {
        let (seconds, changes) = if self.plan.quick { (1, 30) } else { (2, 200) };
        let lock_time = Duration::from_secs(seconds);
        for clients in [1, 64, 512] {
            self.take_rate(system, What::Lock(clients), rounds::lock(group, clients, lock_time)).await;
        }
        self.take_rate(system, What::LockWatched(1000), rounds::lock_watched(group, 1000, lock_time)).await;
        for watchers in [100, 1000] {
            self.take(system, What::FanOut(watchers), rounds::fan_out(group, watchers, changes)).await;
        }
    }

    async fn rounds(&mut self, system: System, group: &Group) {
        let quick = self.plan.quick;
        let often = |whole: usize| if quick { whole.div_ceil(10) } else { whole };
        for millis in [250, 15] {
            let work = rounds::hand_off(group, Duration::from_millis(millis), often(50));
            self.take(system, What::HandOff(millis), work).await;
        }
        self.take(system, What::Bind, rounds::bind(group, often(1000))).await;
        for (size, double) in [(3, false), (3, true), (32, false), (32, true)] {
            let what = if double { What::DoubleBarrier(size) } else { What::Barrier(size) };
            let work = rounds::barrier(group, size, double, often(if size > 3 { 50 } else { 300 }));
            self.take(system, what, work).await;
        }
        for seconds in [1, 2, 5] {
            let work = rounds::expiry(group, Duration::from_secs(seconds), often(10));
            self.take(system, What::Expiry(seconds), work).await;
        }
        self.take(system, What::Succession, rounds::succession(group, false, often(5))).await;
        if system == System::Quorate {
            self.take(system, What::TiedSuccession, rounds::succession(group, true, often(20))).await;
        }
    }

    async fn zookeeper(&mut self) {
        let mut figures = Vec::new();
        let result = guarded(zookeeper::measure(self.plan.quick, |figure| figures.push(figure))).await.flatten();
        for figure in figures {
            match figure.seconds.is_empty() {
                true => self.progress.fail(format!("ZooKeeper, {}: the clients did not finish in time", figure.what)),
                false => self.add(figure),
            }
        }
        if let Err(why) = result {
            self.progress.fail(format!("ZooKeeper: {why}"));
        }
    }

    /// Measures a lock in a large cluster whose agents share the machine.
    async fn many(&mut self) {
        let work = async {
            let group = Group::start(System::Quorate, MANY).await?;
            sleep(2 * CALM).await;
            rounds::lock(&group, 1, Duration::from_secs(5)).await
        };
        self.take_rate(System::Quorate, What::LockAmong(MANY), work).await;
    }

    async fn take_rate(
        &mut self,
        system: System,
        what: What,
        work: impl Future<Output = Result<(Vec<f64>, f64), String>>,
    ) {
        if let Some((seconds, rate)) = self.progress.attempt(&format!("{system}, {what}"), bounded(work)).await {
            self.add(Figure::new(system, what, seconds, Some(rate)));
        }
    }

    async fn take(&mut self, system: System, what: What, work: impl Future<Output = Result<Vec<f64>, String>>) {
        if let Some(seconds) = self.progress.attempt(&format!("{system}, {what}"), bounded(work)).await {
            self.add(Figure::new(system, what, seconds, None));
        }
    }

    fn add(&mut self, figure: Figure) {
        self.progress.log(&figure);
        match self.found.figures.iter_mut().find(|known| (known.system, known.what) == (figure.system, figure.what)) {
            Some(known) => known.merge(figure),
            None => self.found.figures.push(figure),
        }
    }
}
