//! Report of a scale experiment: figures, aims and invariant violations.

use std::{collections::BTreeSet, fmt};

use quorate_core::types::Duration;
use quorate_sim::world::{Traffic, World};

/// Results of an experiment.
#[derive(Debug, Default)]
pub struct Report {
    /// Description of the experiment.
    pub title: String,
    /// One line for each figure.
    pub lines: Vec<String>,
    /// Aims, each with whether it was met.
    pub aims: Vec<(String, bool)>,
    /// An invariant that was violated.
    pub violation: Option<String>,
}

impl Report {
    /// Creates an empty report.
    pub fn new(title: String) -> Self {
        Self { title, ..Self::default() }
    }

    /// Adds a line.
    pub fn line(&mut self, line: String) {
        self.lines.push(line);
    }

    /// Adds an aim.
    pub fn aim(&mut self, description: &str, met: bool) {
        self.aims.push((description.to_owned(), met));
    }

    /// Adds the traffic that `hosts` have sent since `before`, in `span`.
    pub fn traffic(&mut self, world: &World, hosts: &[usize], before: &[Traffic], span: Duration) {
        let mean_and_max = |counter: fn(&Traffic) -> u64| {
            let sent: Vec<u64> =
                hosts.iter().map(|&host| counter(&world.traffic[host]) - counter(&before[host])).collect();
            [sent.iter().sum::<u64>() / hosts.len().max(1) as u64, sent.into_iter().max().unwrap_or_default()]
        };
        let [frames, max_frames] = mean_and_max(|traffic| traffic.frames);
        let [messages, max_messages] = mean_and_max(|traffic| traffic.messages);
        let [kb, max_kb] = mean_and_max(|traffic| traffic.bytes).map(|bytes| bytes / 1000);
        self.line(format!(
            "sent per node in {:.1} s: frames {frames} (most {max_frames}), of these not heartbeats {messages} \
             ({max_messages}), kB {kb} ({max_kb})",
            span.as_secs_f64(),
        ));
    }

    /// Adds the sizes of the views that hosts have installed.
    pub fn sizes(&mut self, sizes: &BTreeSet<usize>) {
        let texts: Vec<String> = sizes.iter().map(ToString::to_string).collect();
        self.line(format!("different sizes seen: {} ({})", sizes.len(), texts.join(", ")));
    }

    /// Records the invariant violation that the checkers found, if any.
    pub fn check(mut self, world: &World) -> Self {
        let violation_text = world.check.violation().map(|violation| format!("{violation:?}"));
        self.violation = self.violation.or(violation_text);
        self
    }

    /// Whether the invariants held and every aim was met.
    pub fn has_passed(&self) -> bool {
        self.violation.is_none() && self.aims.iter().all(|(_, met)| *met)
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.title)?;
        for line in &self.lines {
            writeln!(f, "  {line}")?;
        }
        for (description, met) in &self.aims {
            writeln!(f, "  aim: {description}: {}", if *met { "met" } else { "MISSED" })?;
        }
        if let Some(violation) = &self.violation {
            writeln!(f, "  VIOLATED: {violation}")?;
        }
        Ok(())
    }
}
