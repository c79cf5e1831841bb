//! Runs the driver of a language for one job, and reads the kernel's counters around its timed part.

use std::{
    fmt,
    io::{BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Instant,
};

use super::{job::Job, servers::Servers};
use crate::{idle::processor_seconds, systems::Process};

const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/clients");
const PYTHON_SDK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../sdk-bindings/python/src");

/// The language of a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Language {
    Go,
    Python,
    Rust,
}

/// A driver that is ready to run.
pub(super) struct Driver {
    program: PathBuf,
    args: Vec<String>,
}

/// The result of one job. Times are in seconds.
#[derive(Debug)]
pub(super) struct Sample {
    pub(super) latencies: Vec<f64>,
    pub(super) per_second: f64,
    /// Processor time of all members for one request.
    pub(super) server_processor: f64,
    /// Processor time of the driver for one request.
    pub(super) client_processor: f64,
    /// Resident bytes of the largest member at the end.
    pub(super) memory: f64,
}

impl Driver {
    /// Builds the driver in `folder`, if its language needs that.
    pub(super) fn build(language: Language, folder: &Path) -> Result<Self, String> {
        Ok(match language {
            Language::Go => {
                let program = folder.join("driver");
                let mut build = Command::new("go");
                build.current_dir(format!("{SOURCES}/go")).args(["build", "-buildvcs=false", "-o"]).arg(&program);
                if !build.status().map_err(|error| format!("go: {error}"))?.success() {
                    return Err("the driver does not build".into());
                }
                Self { program, args: Vec::new() }
            }
            Language::Python => {
                let program = std::env::var_os("QUORATE_BENCHMARK_PYTHON").unwrap_or("python3".into()).into();
                Self { program, args: vec![format!("{SOURCES}/python/driver.py")] }
            }
            Language::Rust => {
                let program = std::env::current_exe().map_err(|error| error.to_string())?;
                Self { program, args: vec!["--drive".into()] }
            }
        })
    }

    /// Runs a job, and blocks until it has ended.
    pub(super) fn run(&self, job: &Job, servers: &Servers) -> Result<Sample, String> {
        let mut command = Command::new(&self.program);
        command.args(&self.args).env("PYTHONPATH", PYTHON_SDK).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().map(Process).map_err(|error| format!("{command:?}: {error}"))?;
        let (mut input, output) = process.0.stdin.take().zip(process.0.stdout.take()).ok_or("no pipes")?;
        let (mut lines, failed) = (BufReader::new(output).lines(), "the driver has failed");
        let mut exchange = |line: &str| writeln!(input, "{line}").and_then(|()| lines.next().transpose()).ok()?;
        let counters = || {
            let client = processor_seconds(process.0.id()).ok_or(failed)?;
            Ok::<_, String>((Instant::now(), servers.processor_seconds()?, client))
        };
        exchange(&serde_json::to_string(job).map_err(|error| error.to_string())?).ok_or(failed)?;
        let before = counters()?;
        exchange("").ok_or(failed)?;
        let (after, memory) = (counters()?, servers.memory()?);
        let latencies: Vec<f64> = serde_json::from_str(&exchange("").ok_or(failed)?).map_err(|_| failed)?;
        if !process.0.wait().is_ok_and(|status| status.success()) {
            return Err(failed.into());
        }
        let requests = latencies.len() as f64;
        Ok(Sample {
            latencies,
            per_second: requests / (after.0 - before.0).as_secs_f64(),
            server_processor: (after.1 - before.1) / requests,
            client_processor: (after.2 - before.2) / requests,
            memory,
        })
    }
}

impl fmt::Display for Language {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}
