//! Serf: one agent in each namespace, with the profile `lan`.

use std::{collections::BTreeSet, process::Command};

use quorate_tests::Lab;

use super::daemons::Daemons;

/// Number of members, from the first on, that serve as seeds.
const SEEDS: usize = 3;

/// Starts `size` agents together.
///
/// # Errors
/// When an agent cannot be started.
pub(super) fn start(size: usize) -> Result<Daemons, String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let mut alive = BTreeSet::new();
    Daemons::start(Lab::new(size, 1), folder, command, move |line: &str| member_count(&mut alive, line))
}

/// Returns the command of an agent with default settings, except that it retries a join after 1 s instead of 30 s. All
/// agents start together, so the first attempt may come before the others listen.
fn command(lab: &Lab, node: usize) -> Command {
    let mut command = lab.command(node, "setpriv");
    command.args(["--pdeathsig", "KILL", "serf", "agent", "-rpc-addr=127.0.0.1:7373", "-log-level=info"]);
    command.args([format!("-node=n{node}"), format!("-bind={}:7946", lab.address(0, node))]);
    command.args(["-profile=lan", "-retry-interval=1s"]);
    for seed in (1..=SEEDS).filter(|seed| *seed != node) {
        command.arg(format!("-retry-join={}", lab.address(0, seed)));
    }
    command
}

/// Applies a log line such as `serf: EventMemberJoin: n3 10.90.0.3` to the live members, and returns their number.
fn member_count(alive: &mut BTreeSet<String>, line: &str) -> Option<usize> {
    let (_, event) = line.split_once("serf: EventMember")?;
    let (kind, rest) = event.split_once(": ")?;
    let name = rest.split_whitespace().next()?;
    match kind {
        "Join" => alive.insert(name.to_owned()),
        "Failed" | "Leave" | "Reap" => alive.remove(name),
        _ => return None,
    };
    Some(alive.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn join_and_failure_lines_change_member_count() {
        let mut alive = BTreeSet::new();
        let mut count = |line: &str| member_count(&mut alive, line);
        assert_eq!(count("2026/11/22 15:00:00 [INFO] serf: EventMemberJoin: n1 10.90.0.1"), Some(1));
        assert_eq!(count("2026/11/22 15:00:01 [INFO] serf: EventMemberJoin: n2 10.90.0.2"), Some(2));
        assert_eq!(count("2026/11/22 15:00:02 [INFO] memberlist: Suspect n2 has failed"), None);
        assert_eq!(count("2026/11/22 15:00:03 [INFO] serf: EventMemberFailed: n2 10.90.0.2"), Some(1));
    }
}
