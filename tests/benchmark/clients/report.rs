//! Report of the benchmark of clients: `clients.md` for people, and `clients.csv` with every round.

use std::io;

use super::{Findings, Language, Load, Sample, System, plot};
use crate::{
    args::Plan,
    machine::Machine,
    report::{Report, ratio, table},
    spread::quantile,
};

const METHOD: &str = include_str!("how.md");
const SYSTEMS: [System; 3] = [System::Quorate, System::Etcd, System::EtcdListener];

/// Writes `clients.md` and `clients.csv`, and returns the former.
pub(super) fn write(plan: &Plan, machine: &Machine, findings: &Findings, notes: &[String]) -> io::Result<String> {
    let mut report = Report::new("Requests of programs, beside etcd", machine);
    for &language in &plan.languages {
        let tables = format!("{}\n\n{}", findings.requests_table(language), findings.memory_table(language));
        report = report.section(&language.to_string(), tables);
    }
    let method = format!("{METHOD}\nPlot: [{0}]({0}). Every round", plot::FILE);
    report.problems(notes).save_with_csv(plan, "clients", &method, findings.csv())
}

impl Findings {
    fn requests_table(&self, language: Language) -> String {
        let head =
            ["work", "system", "median ms", "p99 ms", "a second", "members µs", "client µs", "MB", "ahead of etcd"];
        let rows = Load::all().flat_map(|load| SYSTEMS.map(|system| (load, system))).filter_map(|(load, system)| {
            let median = |figure| self.median(language, system, load, figure);
            let latencies = self.rounds(language, system, load).flat_map(|sample| sample.latencies.iter().copied());
            let lead = self.lead(language, system, load).filter(|_| system != System::Etcd);
            Some(vec![
                load.to_string(),
                system.to_string(),
                format!("{:.2}", 1e3 * median(Sample::median)?),
                format!("{:.2}", 1e3 * quantile(latencies, 0.99)?),
                format!("{:.0}", median(|sample| sample.per_second)?),
                format!("{:.0}", 1e6 * median(|sample| sample.server_processor)?),
                format!("{:.0}", 1e6 * median(|sample| sample.client_processor)?),
                format!("{:.0}", median(|sample| sample.memory)? / 1e6),
                lead.map(ratio).unwrap_or_default(),
            ])
        });
        table(&head, rows)
    }

    fn memory_table(&self, language: Language) -> String {
        let rows = SYSTEMS.into_iter().filter_map(|system| {
            let clusters = self.memory.iter().filter(|row| (row.0, row.1) == (language, system));
            let cell = |index: usize| quantile(clusters.clone().map(|row| row.2[index] / 1e6), 0.5);
            Some(vec![system.to_string(), format!("{:.0}", cell(0)?), format!("{:.0}", cell(1)?)])
        });
        table(&["largest member", "MB, idle", "MB after all loads"], rows)
    }

    /// Returns every round as CSV, in order, in seconds and bytes.
    fn csv(&self) -> String {
        let rows = self.samples.iter().map(|(language, system, load, sample)| {
            let Sample { per_second, server_processor, client_processor, memory, .. } = sample;
            let costs = format!("{server_processor:.6},{client_processor:.6},{memory}");
            format!("{language},{system},\"{load}\",{:.6},{per_second:.1},{costs}\n", sample.median())
        });
        ["language,system,work,median,a second,members,client,memory\n".to_owned()].into_iter().chain(rows).collect()
    }
}
