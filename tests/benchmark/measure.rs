//! Executes the runs of the membership benchmark in order, and logs the progress of the other benchmarks. A failed run
//! is recorded, and does not stop the others.

use std::{any::Any, fmt::Display, panic::AssertUnwindSafe, time::Instant};

use futures_util::FutureExt;

use crate::{
    args::Plan,
    figures::{Figures, Run},
    run::{Fault, RunResult, with_fault, without_fault},
    systems::System,
};

/// The runs that a plan asks for.
pub(crate) struct Measurement<'a> {
    plan: &'a Plan,
    start: Instant,
    figures: &'a mut Figures,
}

impl<'a> Measurement<'a> {
    /// Creates a measurement that starts now.
    pub(crate) fn new(plan: &'a Plan, figures: &'a mut Figures) -> Self {
        Self { plan, start: Instant::now(), figures }
    }

    /// Measures everything that the plan asks for.
    pub(crate) async fn run(mut self, systems: &[System]) {
        for &size in &self.plan.sizes {
            for &system in systems {
                self.measure_system(system, size).await;
            }
        }
    }

    /// Returns the reason to skip a system, if any. Quorate is never skipped.
    fn skip_reason(&self, system: System, size: usize) -> Option<&'static str> {
        let reasons = [
            (self.figures.has_failed(system), "it failed before"),
            (size > system.max_size(), "with so many its figures are close to those with the defaults"),
            (system.is_peer() && self.start.elapsed() > self.plan.peer_budget, "there was no time left"),
        ];
        reasons.into_iter().find_map(|(applies, reason)| applies.then_some(reason))
    }

    /// Whether a measurement may run. If not, adds the reason to the report.
    fn should_run(&mut self, system: System, size: usize, label: &str) -> bool {
        let skip_reason = self.skip_reason(system, size);
        let note = |reason| format!("{system} with {size} members, {label}: not measured, because {reason}.");
        self.figures.notes.extend(skip_reason.map(note));
        skip_reason.is_none()
    }

    async fn measure_system(&mut self, system: System, size: usize) {
        for fault in [Fault::Kill, Fault::Cut] {
            if self.should_run(system, size, &format!("{fault}")) {
                self.faults(system, size, fault).await;
            }
        }
        if self.plan.idle_sizes.contains(&size) && self.should_run(system, size, "idle") {
            self.observe(system, size, None, 0).await;
        }
    }

    /// Repeats runs with one fault, until there are enough or the time is up.
    async fn faults(&mut self, system: System, size: usize, fault: Fault) {
        let start = Instant::now();
        for number in 0..self.plan.runs {
            if self.skip_reason(system, size).is_some() || number > 0 && start.elapsed() > self.plan.fault_budget {
                return;
            }
            self.observe(system, size, Some(fault), number).await;
        }
    }

    /// Executes and records one run. Without a fault, the run measures the idle cost.
    async fn observe(&mut self, system: System, size: usize, fault: Option<Fault>, number: usize) {
        let mut observation = RunResult::default();
        let result = match fault {
            Some(fault) => catch_panic(with_fault(system, size, fault, number, &mut observation)).await,
            None => catch_panic(without_fault(system, size, self.plan.idle_window, &mut observation)).await,
        };
        observation.problem = result.flatten().err();
        let run = Run { system, size, fault, result: observation };
        eprintln!("{:4} s: {run}", self.start.elapsed().as_secs());
        self.figures.runs.push(run);
    }
}

/// Progress log of a benchmark, on standard error.
pub(crate) struct Progress {
    start: Instant,
    /// Notes on failed and skipped measurements, for the report.
    pub(crate) notes: Vec<String>,
}

impl Progress {
    pub(crate) fn start() -> Self {
        Self { start: Instant::now(), notes: Vec::new() }
    }

    pub(crate) fn log(&self, message: impl Display) {
        eprintln!("{:4} s: {message}", self.start.elapsed().as_secs());
    }

    pub(crate) fn fail(&mut self, note: String) {
        self.log(format!("FAILED: {note}"));
        self.notes.push(note);
    }

    /// Awaits a run. Notes its error or panic under `label`.
    pub(crate) async fn attempt<T>(&mut self, label: &str, run: impl Future<Output = Result<T, String>>) -> Option<T> {
        catch_panic(run).await.flatten().map_err(|error| self.fail(format!("{label}: {error}"))).ok()
    }

    /// Like `attempt`, and logs the result.
    pub(crate) async fn record<T: Display>(
        &mut self,
        label: &str,
        run: impl Future<Output = Result<T, String>>,
    ) -> Option<T> {
        self.attempt(label, run).await.inspect(|result| self.log(result))
    }
}

/// Awaits a run, and catches its panic.
///
/// # Errors
/// The panic message, if the run panics. The test harness fails by panicking.
pub(crate) async fn catch_panic<T>(run: impl Future<Output = T>) -> Result<T, String> {
    AssertUnwindSafe(run).catch_unwind().await.map_err(panic_message)
}

fn panic_message(payload: Box<dyn Any + Send>) -> String {
    match payload.downcast::<String>() {
        Ok(text) => *text,
        Err(payload) => {
            payload.downcast_ref::<&str>().map_or_else(|| "it panicked".to_owned(), |text| (*text).to_owned())
        }
    }
}
