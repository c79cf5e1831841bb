//! Description of the machine that runs the benchmarks.

use std::{fs, process::Command};

/// Names and versions that the machine reports; "unknown" where it reports none.
#[derive(Debug)]
pub(crate) struct Machine {
    /// Label and value.
    pub(crate) facts: Vec<(&'static str, String)>,
}

impl Machine {
    /// Inspects the current machine.
    pub(crate) fn inspect() -> Self {
        let cores = std::thread::available_parallelism().map_or("unknown".to_owned(), |n| n.to_string());
        let facts = vec![
            ("processor", field("/proc/cpuinfo", "model name")),
            ("cores", cores),
            ("memory", field("/proc/meminfo", "MemTotal")),
            ("load at the start", load()),
            ("kernel", first_output_line("uname", &["-sr"])),
            ("rustc", first_output_line("rustc", &["--version"])),
            ("Quorate", format!("{} ({})", env!("CARGO_PKG_VERSION"), profile())),
            ("Corosync", first_output_line("corosync", &["-v"])),
            ("Serf", first_output_line("serf", &["version"])),
            ("etcd", first_output_line("etcd", &["--version"])),
            ("keepalived", first_output_line("dpkg-query", &["-W", "-f=${Version}", "keepalived"])),
            ("Pacemaker", first_output_line("crm_ticket", &["--version"])),
            (
                "data on",
                first_output_line("findmnt", &["-n", "-o", "FSTYPE", "-T", &std::env::temp_dir().to_string_lossy()]),
            ),
        ];
        Self { facts }
    }
}

fn profile() -> &'static str {
    if cfg!(debug_assertions) { "debug build: its figures mean nothing" } else { "release build" }
}

fn load() -> String {
    let loadavg = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    loadavg.split_whitespace().next().unwrap_or("unknown").to_owned()
}

/// Returns the value of the first line in a file that begins with `label`.
fn field(path: &str, label: &str) -> String {
    let text = fs::read_to_string(path).unwrap_or_default();
    let value = text.lines().find_map(|line| line.strip_prefix(label)?.split_once(':'));
    value.map_or("unknown".to_owned(), |(_, value)| value.trim().to_owned())
}

/// The first line that a command prints.
fn first_output_line(program: &str, args: &[&str]) -> String {
    let output = Command::new(program).args(args).output();
    let text = output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default();
    text.lines().next().map_or("not installed".to_owned(), |line| line.trim().to_owned())
}
