//! Quorate's performance targets, compared with the measured figures.

use crate::{
    figures::{Figures, Time},
    run::Fault,
    systems::System,
};

/// A target with its measured result.
#[derive(Debug)]
pub(crate) struct Aim {
    /// A description of the target.
    pub(crate) description: &'static str,
    /// The measured result, or `None` if it was not measured.
    pub(crate) measured: Option<String>,
    /// Whether the result meets the target.
    pub(crate) met: bool,
}

impl Aim {
    /// Returns the verdict, in one or two words.
    pub(crate) fn verdict(&self) -> &'static str {
        match (&self.measured, self.met) {
            (None, _) => "not measured",
            (Some(_), true) => "met",
            (Some(_), false) => "missed",
        }
    }

    /// Creates a target for one figure, with functions that format it and that decide whether it is met.
    pub(crate) fn new(
        description: &'static str,
        measured: Option<f64>,
        render: impl Fn(f64) -> String,
        is_met: impl Fn(f64) -> bool,
    ) -> Self {
        Self { description, measured: measured.map(render), met: measured.is_some_and(is_met) }
    }
}

/// Returns all targets.
pub(crate) fn evaluate(figures: &Figures) -> Vec<Aim> {
    let median = |system, time| figures.time(time, system, 3).map(|spread| spread.median);
    let kill = median(System::Quorate, Time::Detect(Fault::Kill));
    let corosync_kill = median(System::Corosync, Time::Detect(Fault::Kill));
    let ratio = corosync_kill.zip(kill).map(|(corosync_kill, ours)| corosync_kill / ours);
    let sizes = figures.sizes();
    let worst = |value: &dyn Fn(usize) -> Option<f64>| sizes.iter().filter_map(|&size| value(size)).reduce(f64::max);
    let cut = worst(&|size| Some(figures.time(Time::Detect(Fault::Cut), System::Quorate, size)?.max));
    let cpu = worst(&|size| Some(figures.idle(System::Quorate, size)?.processor.max));
    let memory = worst(&|size| Some(figures.idle(System::Quorate, size)?.memory.max));
    let formed = figures.time(Time::Form, System::Quorate, 64).map(|spread| spread.max);
    let counts = figures.max_distinct_sizes(System::Quorate, 64).map(|counts| counts as f64);
    let seconds = |value| format!("{value:.2} s");
    vec![
        Aim::new("kill -9 to new view with 3 agents: median below 150 ms", kill, milliseconds, |v| v < 0.15),
        Aim::new("that is 50 times as fast as Corosync's defaults", ratio, |v| format!("{v:.0} times"), |v| v >= 50.0),
        Aim::new("silent death to new view: below 1.3 s at every size, in every run", cut, seconds, |v| v < 1.3),
        Aim::new("64 agents agree within 5 s, in every run", formed, seconds, |v| v <= 5.0),
        Aim::new("they see at most 4 different numbers of members", counts, |v| format!("{v}"), |v| v <= 4.0),
        Aim::new("any idle agent: below 1 % of a core", cpu, |v| format!("{v:.2} %"), |v| v < 1.0),
        Aim::new("any idle agent: below 20 MB", memory, |v| format!("{v:.1} MB"), |v| v < 20.0),
    ]
}

/// Formats seconds as milliseconds.
pub(crate) fn milliseconds(seconds: f64) -> String {
    format!("{:.0} ms", 1e3 * seconds)
}
