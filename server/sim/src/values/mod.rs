//! Simulation of durable values: clients, watches and three copies of the core's machine, over models of the log and of one lock.
//!
//! Requests are lost, delayed and duplicated. Leaders change with wrong clocks, copies crash or are replaced, the format is raised, and
//! backups are restored. The checker sees only responses.

mod check;
mod clients;
mod cluster;
mod watcher;

use quorate_core::{types::Duration, values::Export};

pub use self::check::{Coverage, Violation};
use self::{
    check::{CheckResult, Checker, State},
    clients::{Clients, TICK, TTL},
    cluster::{COPIES, Cluster},
    watcher::Watcher,
};
use crate::rng::Rng;

const STEPS: usize = 3000;

struct Run {
    rng: Rng,
    cluster: Cluster,
    clients: Clients,
    watchers: [Watcher; 2],
    checker: Checker,
    backup: Option<(Vec<Vec<u8>>, State)>,
}

/// Runs one seed.
///
/// # Errors
/// The first violation of an invariant.
pub fn run(seed: u64) -> Result<Coverage, Violation> {
    let (cluster, clients, checker) = Default::default();
    let mut run =
        Run { rng: Rng::new(seed), cluster, clients, watchers: ["", "a/"].map(Watcher::new), checker, backup: None };
    // The first revisions are written in format 1.
    for _ in 0..run.rng.below(4) {
        run.cluster.write_in_format_1(&mut run.rng, &mut run.checker)?;
    }
    (0..STEPS).try_for_each(|_| run.step())?;
    run.finish()
}

impl Run {
    fn step(&mut self) -> CheckResult {
        let Self { rng, cluster, clients, watchers, checker, .. } = self;
        cluster.now = cluster.now + rng.duration(Duration::ZERO, Duration::from_millis(30));
        match rng.below(100) {
            0..12 => clients.start_call(rng, cluster, checker),
            12..40 => clients.send_and_retry(rng, cluster, checker)?,
            40..58 => cluster.serve(rng, checker)?,
            58..70 => watchers[rng.below(2)].step(rng, cluster, checker)?,
            70..80 => cluster.replicate(rng.below(COPIES), rng.between(1, 12)),
            80..86 => cluster.clean_up(rng.chance(0.05), checker)?,
            86..92 => clients.use_lease(rng, cluster, checker)?,
            92..95 => clients::read_history(rng, cluster, checker)?,
            95..97 => cluster.move_lock(),
            _ => return self.fault(),
        }
        clients.receive(rng, cluster, checker)
    }

    fn fault(&mut self) -> CheckResult {
        let Self { rng, cluster, clients, watchers, checker, backup } = self;
        match (rng.below(40), &*backup) {
            (0..6, _) => cluster.elect(rng),
            (6..14, _) => cluster.sync(rng.below(COPIES)),
            (14..20, _) => cluster.crash(rng),
            (20..25, _) => cluster.copy_to(rng.below(COPIES)),
            (25..28, _) => clients.stall(cluster, rng.duration(Duration::ZERO, Duration::from_secs(200))),
            (28, _) => clients.stall(cluster, Duration::from_secs(3700)),
            (29..31, _) => *backup = Some((cluster.export(Export::for_backup()), checker.current())),
            (31..34, Some((pieces, state))) => {
                let own = rng.chance(0.4);
                if !own {
                    clients.abandon_calls();
                    *cluster = cluster.replacement();
                    watchers.iter_mut().for_each(|watcher| watcher.reconnect(rng, cluster));
                }
                clients.forget_leases();
                cluster.restore(pieces, own);
                checker.check_restore(cluster.list(), state)?;
            }
            (34..37, _) => idle(cluster, checker, rng.duration(Duration::ZERO, 2 * TTL))?,
            _ => {}
        }
        watchers.iter_mut().for_each(|watcher| watcher.check_agent(rng, cluster));
        Ok(())
    }

    /// Lets all timers expire, and checks that nothing outlives them.
    fn finish(mut self) -> Result<Coverage, Violation> {
        idle(&mut self.cluster, &mut self.checker, TTL + TICK)?;
        for _ in 0..4 {
            self.cluster.clean_up(false, &mut self.checker)?;
            self.cluster.now = self.cluster.now + Duration::from_secs(3700);
        }
        for copy in 0..COPIES {
            self.cluster.replicate(copy, usize::MAX);
            self.checker.check_idle(self.cluster.usage(copy))?;
        }
        Ok(self.checker.coverage)
    }
}

/// Lets time pass in which the leader runs its timers, and no client calls.
fn idle(cluster: &mut Cluster, checker: &mut Checker, time: Duration) -> CheckResult {
    let end = cluster.now + time;
    while cluster.now < end {
        cluster.clean_up(false, checker)?;
        cluster.now = cluster.now + TICK;
    }
    Ok(())
}
