//! Timeline of a recovery: derives the end of each phase from the observed events.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

/// An observed event. Survivors are numbered from 0.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Observation {
    /// A survivor has left its view.
    LeftView,
    /// A survivor has a view with this many members.
    View { survivor: usize, members: usize },
    /// A survivor may act under this epoch.
    Granted { survivor: usize, epoch: u64 },
    /// Recovery status in this epoch: whether all members have reported their status, how many services were started
    /// elsewhere, how many of them are ready, and whether recovery is complete.
    Recovery { epoch: u64, reported: bool, started: usize, ready: usize, complete: bool },
    /// A program has begun to run elsewhere.
    ProgramStarted(String),
}

/// End of each phase, in seconds since the kill.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct PhaseEnds {
    /// The first survivor has left its view.
    pub left_view: f64,
    /// The last survivor has the view without the node.
    pub view: f64,
    /// The last survivor may act under a new epoch.
    pub quorum: f64,
    /// The members have reported their status.
    pub reported: f64,
    /// The first service was started.
    pub started: f64,
    /// All services are ready, according to the agents.
    pub ready: f64,
    /// The last program has begun to run, according to the programs.
    pub running: f64,
}

impl PhaseEnds {
    /// Returns the duration of each phase: detection, view, quorum, recovery, start.
    pub(super) fn phases(&self) -> [f64; 5] {
        let Self { left_view: left, view, quorum, started, ready, .. } = self;
        [*left, view - left, quorum - view, started - quorum, ready - started]
    }
}

/// Timeline of a recovery in progress.
#[derive(Debug)]
pub(super) struct Timeline {
    kill: Instant,
    survivors: usize,
    services: usize,
    /// The epoch before the kill.
    epoch: u64,
    left_view: Option<Instant>,
    have_view: CompletionTimes,
    have_quorum: CompletionTimes,
    reported: Option<Instant>,
    started: Option<Instant>,
    ready: Option<Instant>,
    running: BTreeSet<String>,
    all_running: Option<Instant>,
}

/// Time at which each survivor first completed a phase.
type CompletionTimes = BTreeMap<usize, Instant>;

impl Timeline {
    /// Creates the timeline of a kill at the instant `kill`, during `epoch`.
    pub(super) fn new(kill: Instant, survivors: usize, services: usize, epoch: u64) -> Self {
        Self {
            kill,
            survivors,
            services,
            epoch,
            left_view: None,
            have_view: CompletionTimes::default(),
            have_quorum: CompletionTimes::default(),
            reported: None,
            started: None,
            ready: None,
            running: BTreeSet::new(),
            all_running: None,
        }
    }

    /// Records an event.
    pub(super) fn record(&mut self, at: Instant, observation: Observation) {
        match observation {
            Observation::LeftView => _ = self.left_view.get_or_insert(at),
            Observation::View { survivor, members } if members == self.survivors => {
                self.have_view.entry(survivor).or_insert(at);
            }
            Observation::Granted { survivor, epoch } if epoch > self.epoch => {
                self.have_quorum.entry(survivor).or_insert(at);
            }
            Observation::Recovery { epoch, reported, started, ready, complete } if epoch > self.epoch => {
                let all = complete && ready == self.services;
                self.reported = self.reported.or(reported.then_some(at));
                self.started = self.started.or((started > 0).then_some(at));
                self.ready = self.ready.or(all.then_some(at));
            }
            Observation::ProgramStarted(name) => {
                self.running.insert(name);
                if self.running.len() == self.services {
                    self.all_running.get_or_insert(at);
                }
            }
            Observation::View { .. } | Observation::Granted { .. } | Observation::Recovery { .. } => {}
        }
    }

    /// Returns the end of each phase, once all phases are over.
    pub(super) fn times(&self) -> Option<PhaseEnds> {
        let since = |at: Option<Instant>| at.map(|at| at.saturating_duration_since(self.kill).as_secs_f64());
        let all = |completions: &CompletionTimes| {
            completions.values().max().copied().filter(|_| completions.len() == self.survivors)
        };
        Some(PhaseEnds {
            left_view: since(self.left_view)?,
            view: since(all(&self.have_view))?,
            quorum: since(all(&self.have_quorum))?,
            reported: since(self.reported)?,
            started: since(self.started)?,
            ready: since(self.ready)?,
            running: since(self.all_running)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn phases_end_with_first_or_last_observation() {
        let kill = Instant::now();
        let mut timeline = Timeline::new(kill, 2, 2, 5);
        let recovery =
            |epoch, started, ready, complete| Observation::Recovery { epoch, reported: true, started, ready, complete };
        let observations = [
            (10, Observation::LeftView),
            (20, Observation::LeftView),
            (30, Observation::View { survivor: 0, members: 3 }),
            (40, Observation::View { survivor: 1, members: 2 }),
            (50, Observation::View { survivor: 0, members: 2 }),
            (60, Observation::Granted { survivor: 0, epoch: 5 }),
            (70, Observation::Granted { survivor: 0, epoch: 6 }),
            (80, Observation::Granted { survivor: 1, epoch: 6 }),
            (90, Observation::Granted { survivor: 1, epoch: 6 }),
            (95, recovery(5, 2, 2, true)),
            (100, recovery(6, 0, 0, false)),
            (200, recovery(6, 1, 0, false)),
            (210, Observation::ProgramStarted("a".to_owned())),
            (220, Observation::ProgramStarted("a".to_owned())),
            (230, recovery(6, 2, 2, false)),
            (240, Observation::ProgramStarted("b".to_owned())),
        ];
        for (millis, observation) in observations {
            timeline.record(kill + Duration::from_millis(millis), observation);
            assert_eq!(timeline.times(), None, "at {millis} ms");
        }
        timeline.record(kill + Duration::from_millis(250), recovery(6, 2, 2, true));
        let times = timeline.times().expect("all is over");
        let actual =
            [times.left_view, times.view, times.quorum, times.reported, times.started, times.ready, times.running];
        assert_eq!(actual, [0.01, 0.05, 0.08, 0.1, 0.2, 0.25, 0.24]);
        let sum: f64 = times.phases().iter().sum();
        assert!((sum - times.ready).abs() < 1e-9);
    }
}
