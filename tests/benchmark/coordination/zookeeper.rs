//! Measures ZooKeeper with a Python program. It uses kazoo, the client of most ZooKeeper users outside Java.

use std::{path::Path, process::Stdio, time::Duration};

use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::Command,
    time::timeout,
};

use super::measure::{Measurement, Operation, System};

const PROGRAM: &str = include_str!("zookeeper.py");
/// Debian's Python, which Debian's kazoo is installed for.
const PYTHON: &str = "/usr/bin/python3";
/// Timeout of the whole measurement.
const RUN_TIMEOUT: Duration = Duration::from_secs(900);

/// Whether ZooKeeper and the tools to measure it are installed.
pub(super) fn is_installed() -> bool {
    let kazoo = std::process::Command::new(PYTHON).args(["-c", "import kazoo"]).stderr(Stdio::null()).status();
    Path::new("/usr/share/java/zookeeper.jar").exists()
        && crate::systems::is_in_path("java")
        && kazoo.is_ok_and(|status| status.success())
}

/// Measures ZooKeeper, and passes each measurement to `on_measurement`.
///
/// # Errors
/// When the program cannot be run, or fails.
pub(super) async fn measure(quick: bool, mut on_measurement: impl FnMut(Measurement)) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let script = folder.path().join("zookeeper.py");
    std::fs::write(&script, PROGRAM).map_err(|error| error.to_string())?;
    let mut command = Command::new(PYTHON);
    command.arg(&script).arg(folder.path().join("data")).arg(if quick { "quick" } else { "whole" });
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut child = command.spawn().map_err(|error| error.to_string())?;
    let mut lines = BufReader::new(child.stdout.take().ok_or("no output")?).lines();
    let read = async {
        while let Some(line) = lines.next_line().await.map_err(|error| error.to_string())? {
            on_measurement(parse_measurement(&line).ok_or_else(|| format!("cannot be read: {line}"))?);
        }
        let output = child.wait_with_output().await.map_err(|error| error.to_string())?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        if output.status.success() { Ok(()) } else { Err(format!("failed: {}", stderr.lines().last().unwrap_or("?"))) }
    };
    timeout(RUN_TIMEOUT, read).await.map_err(|_| "took too long".to_owned())?
}

fn parse_measurement(line: &str) -> Option<Measurement> {
    let json: serde_json::Value = serde_json::from_str(line).ok()?;
    let (name, number) = json["what"].as_str()?.rsplit_once(' ').unwrap_or((json["what"].as_str()?, "0"));
    let number: usize = number.parse().unwrap_or(0);
    let operation = match name {
        "lock" => Operation::Lock(number),
        "hand-off" => Operation::HandOff(number as u64),
        "bind" => Operation::ExclusiveBind,
        "double barrier" => Operation::DoubleBarrier(number),
        "fan-out" => Operation::FanOut(number),
        "expiry" => Operation::Expiry(number as u64),
        "succession" => Operation::Succession,
        _ => return None,
    };
    let seconds = json["seconds"].as_array()?.iter().filter_map(serde_json::Value::as_f64).collect();
    Some(Measurement::new(System::ZooKeeper, operation, seconds, json["per_second"].as_f64()))
}
