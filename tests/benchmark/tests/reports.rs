//! Smoke tests of the benchmark: it runs, and its reports are complete. The figures are not checked.

#![allow(clippy::unwrap_used)]

use std::{fs, path::Path, process::Command};

/// The shortest possible run, without the compared systems. It measures the debug build, in network namespaces (needs
/// root).
#[test]
fn quick_run_writes_membership_report() {
    let folder = tempfile::tempdir().unwrap();
    let (report, stderr) = run(&["--only", "membership", "--sizes", "3"], folder.path(), "figures.md");
    let rows = report.lines().filter(|line| cells(line).starts_with(&["3", "Quorate"])).count();
    assert_eq!(rows, 4, "one row each for kill -9, silence, forming and idle:\n{report}\n{stderr}");
    let measured = report.lines().filter(|line| cells(line).starts_with(&["3", "Quorate", "1"])).count();
    assert_eq!(measured, 2, "one run each of kill -9 and silence:\n{report}\n{stderr}");
    assert!(report.contains("Everything did."), "{report}");

    let runs = fs::read_to_string(folder.path().join("runs.csv")).unwrap();
    assert_eq!(runs.lines().count(), 4, "a head and three runs:\n{runs}");
    for plot in ["kill.svg", "silence.svg", "form.svg", "processor.svg", "memory.svg"] {
        let svg = fs::read_to_string(folder.path().join(plot)).unwrap();
        assert!(svg.contains("Quorate") && svg.trim_end().ends_with("</svg>"), "{plot}: {svg}");
    }
}

/// A quick run of the benchmark of quorum.
#[test]
fn quick_run_writes_quorum_report() {
    let folder = tempfile::tempdir().unwrap();
    let (report, stderr) = run(&["--only", "quorum"], folder.path(), "quorum.md");
    let faults = report.lines().filter(|line| cells(line).get(1) == Some(&"1") && cells(line).len() == 7).count();
    assert_eq!(faults, 4, "one round of each of a quick run:\n{report}\n{stderr}");
    assert!(report.contains("with quorum") && report.contains("Everything did."), "{report}\n{stderr}");
    let rounds = fs::read_to_string(folder.path().join("quorum.csv")).unwrap();
    assert_eq!(rounds.lines().count(), 5, "a head and four faults:\n{rounds}");
}

/// A quick run of the benchmark of clients, with each driver.
#[test]
fn quick_run_writes_clients_report() {
    let folder = tempfile::tempdir().unwrap();
    let (report, stderr) = run(&["--only", "clients"], folder.path(), "clients.md");
    let rows = report.lines().map(cells).filter(|cells| cells.len() == 9 && cells[1] == "Quorate");
    let rates: Vec<f64> = rows.map(|cells| cells[4].parse().unwrap()).collect();
    assert_eq!(rates.len(), 16 + 14 + 16, "all loads, but no watchers in Python:\n{report}\n{stderr}");
    assert!(rates.iter().all(|rate| *rate > 0.0) && report.contains("Everything did."), "{report}\n{stderr}");
    let svg = fs::read_to_string(folder.path().join("clients.svg")).unwrap();
    assert!(svg.contains("latest read, 64 clients"), "{svg}");
}

/// A quick run of the benchmark of locks, names, barriers and watches.
#[test]
fn quick_run_writes_coordination_report() {
    let folder = tempfile::tempdir().unwrap();
    let (report, stderr) = run(&["--only", "coordination"], folder.path(), "coordination.md");
    let measured =
        report.lines().filter(|line| cells(line).len() == 7 && cells(line)[1].parse::<f64>().is_ok()).count();
    assert_eq!(measured, 20, "the floor twice, and everything once:\n{report}\n{stderr}");
    assert!(report.contains("Everything did."), "{report}\n{stderr}");
    let times = fs::read_to_string(folder.path().join("coordination.csv")).unwrap();
    assert!(times.lines().any(|line| line.starts_with("Quorate,\"double barrier of 3")), "{times}");
    let svg = fs::read_to_string(folder.path().join("coordination-exclusive-bind.svg")).unwrap();
    assert!(svg.contains("Quorate") && svg.trim_end().ends_with("</svg>"), "{svg}");
}

/// A quick run of the benchmark of services whose node is killed.
#[test]
fn quick_run_writes_recovery_report() {
    let folder = tempfile::tempdir().unwrap();
    let (report, stderr) = run(&["--only", "recovery"], folder.path(), "recovery.md");
    let rows = report.lines().filter(|line| cells(line).starts_with(&["10, a chain", "1"])).count();
    assert_eq!(rows, 2, "one round, by its phases and in all:\n{report}\n{stderr}");
    assert!(report.contains("Everything did."), "{report}\n{stderr}");
    let rounds = fs::read_to_string(folder.path().join("recovery.csv")).unwrap();
    assert_eq!(rounds.lines().count(), 2, "a head and a round:\n{rounds}");
}

/// A quick run of the benchmark of growth.
#[test]
fn quick_run_writes_growth_report() {
    let folder = tempfile::tempdir().unwrap();
    let (report, stderr) = run(&["--only", "growth"], folder.path(), "growth.md");
    let rows = report.lines().filter(|line| cells(line).len() == 4 && cells(line)[3].parse::<f64>().is_ok()).count();
    assert!(rows == 18 && report.contains("Everything did."), "{report}\n{stderr}");
}

/// Runs the shortest benchmark, without the compared systems. Returns the report, which is also its standard output,
/// and its progress messages.
fn run(args: &[&str], folder: &Path, name: &str) -> (String, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate-benchmark"));
    command.args(["--quick", "--no-peers", "--runs", "1"]).args(args).arg("--out").arg(folder);
    let output = command.output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{stderr}\n{stdout}");
    let report = fs::read_to_string(folder.join(name)).unwrap();
    assert_eq!(stdout.trim_end(), report.trim_end());
    (report, stderr)
}

/// Returns the cells of a table row; empty for other lines.
fn cells(line: &str) -> Vec<&str> {
    let inner = line.strip_prefix('|').and_then(|line| line.strip_suffix('|'));
    inner.map(|inner| inner.split('|').map(str::trim).collect()).unwrap_or_default()
}
