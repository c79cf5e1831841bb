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
    check::{Checker, State, Verdict},
    clients::{Clients, TICK, TTL},
    cluster::{COPIES, Cluster},
    watcher::Watcher,
};
use crate::dice::Dice;

const STEPS: usize = 3000;

struct Run {
    dice: Dice,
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
        Run { dice: Dice::new(seed), cluster, clients, watchers: ["", "a/"].map(Watcher::new), checker, backup: None };
    // The first revisions are written in format 1.
    for _ in 0..run.dice.below(4) {
        run.cluster.write_in_format_1(&mut run.dice, &mut run.checker)?;
    }
    (0..STEPS).try_for_each(|_| run.step())?;
    run.finish()
}

impl Run {
    fn step(&mut self) -> Verdict {
        let Self { dice, cluster, clients, watchers, checker, .. } = self;
        cluster.now = cluster.now + dice.span(Duration::ZERO, Duration::from_millis(30));
        match dice.below(100) {
            0..12 => clients.start_call(dice, cluster, checker),
            12..40 => clients.send_and_retry(dice, cluster, checker)?,
            40..58 => cluster.serve(dice, checker)?,
            58..70 => watchers[dice.below(2)].step(dice, cluster, checker)?,
            70..80 => cluster.replicate(dice.below(COPIES), dice.between(1, 12)),
            80..86 => cluster.clean_up(dice.chance(0.05), checker)?,
            86..92 => clients.use_lease(dice, cluster, checker)?,
            92..95 => clients::read_history(dice, cluster, checker)?,
            95..97 => cluster.move_lock(),
            _ => return self.fault(),
        }
        clients.receive(dice, cluster, checker)
    }

    fn fault(&mut self) -> Verdict {
        let Self { dice, cluster, clients, watchers, checker, backup } = self;
        match (dice.below(40), &*backup) {
            (0..6, _) => cluster.elect(dice),
            (6..14, _) => cluster.sync(dice.below(COPIES)),
            (14..20, _) => cluster.crash(dice),
            (20..25, _) => cluster.copy_to(dice.below(COPIES)),
            (25..28, _) => clients.stall(cluster, dice.span(Duration::ZERO, Duration::from_secs(200))),
            (28, _) => clients.stall(cluster, Duration::from_secs(3700)),
            (29..31, _) => *backup = Some((cluster.export(Export::for_backup()), checker.current())),
            (31..34, Some((pieces, state))) => {
                let own = dice.chance(0.4);
                if !own {
                    clients.abandon_calls();
                    *cluster = cluster.replacement();
                    watchers.iter_mut().for_each(|watcher| watcher.reconnect(dice, cluster));
                }
                clients.forget_leases();
                cluster.restore(pieces, own);
                checker.restored(cluster.list(), state)?;
            }
            (34..37, _) => idle(cluster, checker, dice.span(Duration::ZERO, 2 * TTL))?,
            _ => {}
        }
        watchers.iter_mut().for_each(|watcher| watcher.check_agent(dice, cluster));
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
            self.checker.at_rest(self.cluster.usage(copy))?;
        }
        Ok(self.checker.coverage)
    }
}

/// Lets time pass in which the leader runs its timers, and no client calls.
fn idle(cluster: &mut Cluster, checker: &mut Checker, time: Duration) -> Verdict {
    let end = cluster.now + time;
    while cluster.now < end {
        cluster.clean_up(false, checker)?;
        cluster.now = cluster.now + TICK;
    }
    Ok(())
}
