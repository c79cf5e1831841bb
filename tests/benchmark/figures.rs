//! Results of the membership benchmark, and the queries that the report runs on them.

use std::{collections::BTreeSet, fmt, time::Duration};

use crate::{
    idle::IdleCost,
    run::{Fault, RunResult},
    spread::Spread,
    systems::System,
};

/// Results of one run.
#[derive(Debug)]
pub(crate) struct Run {
    /// System under test.
    pub(crate) system: System,
    /// Number of members.
    pub(crate) size: usize,
    /// Injected fault; `None` in runs that measure the idle cost.
    pub(crate) fault: Option<Fault>,
    /// Observations of the run.
    pub(crate) result: RunResult,
}

/// All runs.
#[derive(Debug, Default)]
pub(crate) struct Figures {
    /// The runs in chronological order.
    pub(crate) runs: Vec<Run>,
    /// Systems that are not installed.
    pub(crate) missing: Vec<System>,
    /// Further notes for the reader.
    pub(crate) notes: Vec<String>,
}

/// A measured duration, in seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Time {
    /// Time to agree on all members after the start.
    Form,
    /// Time to agree on the loss of a member after a fault.
    Detect(Fault),
}

impl Figures {
    /// Warns on standard error about the systems that will not be measured.
    pub(crate) fn warn_of_missing(&self) {
        for system in &self.missing {
            eprintln!("WARNING: {system} is NOT INSTALLED and will not be measured (Debian packages corosync, serf)");
        }
    }

    /// Returns the seconds of all runs of a system with `size` members.
    pub(crate) fn seconds(&self, time: Time, system: System, size: usize) -> Vec<f64> {
        let seconds = |run: &Run| match time {
            Time::Form => run.result.formed,
            Time::Detect(fault) => run.result.detected.filter(|_| run.fault == Some(fault)),
        };
        self.runs_of(system, size).filter_map(seconds).map(|time| time.as_secs_f64()).collect()
    }

    /// Returns the minimum, median and maximum of `seconds`.
    pub(crate) fn time(&self, time: Time, system: System, size: usize) -> Option<Spread> {
        Spread::of(self.seconds(time, system, size))
    }

    /// Returns the idle cost.
    pub(crate) fn idle(&self, system: System, size: usize) -> Option<IdleCost> {
        self.runs_of(system, size).find_map(|run| run.result.idle)
    }

    /// Returns the highest number of distinct member counts that any member saw while the group formed.
    pub(crate) fn max_distinct_sizes(&self, system: System, size: usize) -> Option<usize> {
        self.runs_of(system, size).filter(|run| run.result.formed.is_some()).map(|run| run.result.distinct_sizes).max()
    }

    /// Returns the cluster sizes that were tried, smallest first.
    pub(crate) fn sizes(&self) -> BTreeSet<usize> {
        self.runs.iter().map(|run| run.size).collect()
    }

    /// The systems that were tried, in the order of the report.
    pub(crate) fn systems(&self) -> Vec<System> {
        let tried = |system: &System| self.runs.iter().any(|run| run.system == *system);
        System::ALL.into_iter().filter(tried).collect()
    }

    /// Returns the problems of all runs, each with its system and size.
    pub(crate) fn problems(&self) -> impl Iterator<Item = (System, usize, &str)> {
        self.runs.iter().filter_map(|run| Some((run.system, run.size, run.result.problem.as_deref()?)))
    }

    /// Whether a compared system has failed, and is not tried again. Quorate is always tried.
    pub(crate) fn has_failed(&self, system: System) -> bool {
        system.is_peer() && self.problems().any(|(failed, ..)| failed == system)
    }

    fn runs_of(&self, system: System, size: usize) -> impl Iterator<Item = &Run> {
        self.runs.iter().filter(move |run| run.system == system && run.size == size)
    }
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |time: Duration| format!("{:.3} s", time.as_secs_f64());
        write!(f, "{}, {} members", self.system, self.size)?;
        if let Some(formed) = self.result.formed {
            write!(f, ": formed in {} with {} different numbers", seconds(formed), self.result.distinct_sizes)?;
        }
        if let (Some(fault), Some(detected)) = (self.fault, self.result.detected) {
            write!(f, "; {fault} noticed in {}", seconds(detected))?;
        }
        if let Some(idle) = self.result.idle {
            let (processor, memory) = (idle.processor.median, idle.memory.median);
            write!(f, "; idle: {processor:.2} % of a core, {memory:.1} MB")?;
        }
        self.result.problem.iter().try_for_each(|problem| write!(f, "; FAILED: {problem}"))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Kill => "kill -9",
            Self::Cut => "cut",
        })
    }
}
