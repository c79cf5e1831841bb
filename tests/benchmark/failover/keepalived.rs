//! Address failover with keepalived (VRRP), at one advertisement per second (the default) or ten. A web server runs on
//! each node all the time.

use std::{fs, path::Path, process::Command};

use quorate_tests::{
    Lab,
    failover::{ADDRESS, Fault, PORT, node_number, program},
};

use super::{NODES, Observers, Round, System};
use crate::systems::Process;

/// Returns a minimal configuration, which changes no other default.
fn configuration(quick: bool) -> String {
    // Only version 3 of the protocol has intervals below a second.
    let (version, interval) =
        if quick { ("global_defs {\n  vrrp_version 3\n}\n", "  advert_int 0.1\n") } else { ("", "") };
    format!(
        "{version}vrrp_instance example {{\n{interval}  state BACKUP\n  interface eth0\n  virtual_router_id 51\n  \
         virtual_ipaddress {{\n    {ADDRESS}\n  }}\n}}\n"
    )
}

/// Daemons and web servers; all end when this value is dropped.
struct Daemons {
    children: Vec<Process>,
    lab: Lab,
}

/// Runs one round with keepalived.
///
/// # Errors
/// When the daemons cannot be started.
pub(super) async fn round(fault: Fault, quick: bool) -> Result<Round, String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let daemons = Daemons::start(folder.path(), quick)?;
    let lab = &daemons.lab;
    let watch = Observers::start(lab).await;
    let node = node_number(&watch.old_owner);
    match fault {
        Fault::AgentKilled => lab.kill_program(node, "keepalived"),
        Fault::Cut => lab.cut_off(node),
        _ => lab.kill_all(node),
    }
    Ok(watch.finish(if quick { System::KeepalivedQuick } else { System::Keepalived }, fault).await)
}

impl Daemons {
    fn start(folder: &Path, quick: bool) -> Result<Self, String> {
        let config = folder.join("keepalived.conf");
        fs::write(&config, configuration(quick)).map_err(|error| error.to_string())?;
        let mut daemons = Self { lab: Lab::new(NODES + 1, 1), children: Vec::new() };
        for node in 1..=NODES {
            let mut web = daemons.command(node);
            web.args(program(&["web.py", "0.0.0.0", &PORT.to_string()])).env("QUORATE_NODE", format!("n{node}"));
            daemons.spawn(web)?;
            let mut daemon = daemons.command(node);
            let file = |kind: &str| folder.join(format!("{kind}.{node}"));
            daemon.args(["keepalived", "--vrrp", "--dont-fork", "--log-console", "--use-file"]).arg(&config);
            daemon.arg("--pid").arg(file("pid")).arg("--vrrp_pid").arg(file("vrrp"));
            daemons.spawn(daemon)?;
        }
        Ok(daemons)
    }

    /// Returns a command whose process dies with the benchmark, however the benchmark ends.
    fn command(&self, node: usize) -> Command {
        let mut command = self.lab.command(node, "setpriv");
        command.args(["--pdeathsig", "KILL"]);
        command
    }

    fn spawn(&mut self, mut command: Command) -> Result<(), String> {
        let process = Process::start_silent(&mut command);
        self.children.push(process.map_err(|error| format!("{command:?} cannot be started: {error}"))?);
        Ok(())
    }
}

impl Drop for Daemons {
    /// Kills the daemons and their children before the namespaces are removed.
    fn drop(&mut self) {
        (1..=NODES).for_each(|node| self.lab.kill_all(node));
    }
}
