//! Benchmark of the requests that programs make most, through the client libraries of Quorate and etcd.
//!
//! ```text
//!   mod --> servers: three members of each system
//!       --> driver: a process for each job --> go/, python/, rust
//!       --> report (Markdown, every round), plot (SVG)
//! ```

mod driver;
mod job;
mod plot;
mod report;
mod rust;
mod servers;

use std::time::Duration;

use tokio::time::sleep;

pub(crate) use self::{driver::Language, rust::drive};
use self::{
    driver::{Driver, Sample},
    job::{Load, Pattern, Work},
    servers::{Servers, System},
};
use crate::{args::Plan, machine::Machine, measure::Progress, run::SETTLE_TIME, spread::quantile};

/// Maximum number of rounds.
const MAX_ROUNDS: usize = 5;

/// All results of the benchmark.
#[derive(Debug, Default)]
struct Findings {
    samples: Vec<(Language, System, Load, Sample)>,
    /// Resident bytes of the largest member of each cluster: before the first load, and after the last.
    memory: Vec<(Language, System, [f64; 2])>,
}

/// Runs the benchmark, and returns the report.
///
/// # Errors
/// When the report cannot be written.
pub(crate) async fn measure(plan: &Plan, machine: &Machine) -> anyhow::Result<String> {
    let (mut progress, mut findings, folder) = (Progress::start(), Findings::default(), tempfile::tempdir()?);
    for &language in &plan.languages {
        let (label, build) = (language.to_string(), async { Driver::build(language, folder.path()) });
        let Some(driver) = progress.attempt(&label, build).await else { continue };
        for _ in 0..plan.runs.min(MAX_ROUNDS) {
            if progress.attempt(&label, findings.add_round(plan, language, &driver)).await.is_some() {
                progress.log(format!("{language}: a round is done"));
            }
        }
    }
    plot::draw(&plan.out, &findings)?;
    Ok(report::write(plan, machine, &findings, &progress.notes)?)
}

impl Findings {
    /// Starts new members of each system, and puts each load on them.
    async fn add_round(&mut self, plan: &Plan, language: Language, driver: &Driver) -> Result<(), String> {
        let systems: &[System] = match (plan.peers, language) {
            (false, _) => &[System::Quorate],
            (true, Language::Go) => &[System::Quorate, System::Etcd, System::EtcdListener],
            (true, _) => &[System::Quorate, System::Etcd],
        };
        let mut clusters = Vec::new();
        for &system in systems {
            clusters.push(Servers::start(system).await?);
        }
        sleep(SETTLE_TIME).await;
        let idle: Vec<f64> = clusters.iter().map(Servers::memory).collect::<Result<_, _>>()?;
        // A thousand threads would measure only Python.
        for load in Load::all().filter(|load| (load.work, language) != (Work::Watch, Language::Python)) {
            let millis = if load.pattern == Pattern::Steady { 2000 } else { 1000 } / if plan.quick { 4 } else { 1 };
            // The systems take turns at each load, because the speed of a virtual machine changes within seconds.
            for servers in &clusters {
                let job = load.job(servers.system.protocol(), &servers.endpoints, Duration::from_millis(millis));
                let sample = driver.run(&job, servers).map_err(|error| format!("{}, {load}: {error}", servers.system));
                self.samples.push((language, servers.system, load, sample?));
            }
        }
        for (servers, idle) in clusters.iter().zip(idle) {
            self.memory.push((language, servers.system, [idle, servers.memory()?]));
        }
        Ok(())
    }

    /// Returns the samples of all rounds.
    fn rounds(&self, language: Language, system: System, load: Load) -> impl Iterator<Item = &Sample> {
        self.samples.iter().filter(move |row| (row.0, row.1, row.2) == (language, system, load)).map(|row| &row.3)
    }

    /// Returns the median of a figure over all rounds.
    fn median(&self, language: Language, system: System, load: Load, figure: fn(&Sample) -> f64) -> Option<f64> {
        quantile(self.rounds(language, system, load).map(figure), 0.5)
    }

    /// Returns how many times as fast as etcd a system is: by its rate for many clients, and else by its median time.
    fn lead(&self, language: Language, system: System, load: Load) -> Option<f64> {
        let speed: fn(&Sample) -> f64 =
            if load.is_throughput() { |sample| sample.per_second } else { |sample| sample.median().recip() };
        Some(self.median(language, system, load, speed)? / self.median(language, System::Etcd, load, speed)?)
    }
}

impl Sample {
    fn median(&self) -> f64 {
        quantile(self.latencies.iter().copied(), 0.5).unwrap_or(f64::NAN)
    }
}
