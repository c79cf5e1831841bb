//! The service stack of the fault experiment on three machines, and the measured effects of a fault.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::PermissionsExt,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use quorate::v1::{self, check, placement::Count, readiness, service::Kind};
use quorate_tests::{
    Cluster, Lab, MAX_WAIT, Plan,
    failover::{ADDRESS, definitions},
    services::{ServiceFixture, apply, millis, ready},
    wait_for,
};
use tempfile::TempDir;

use crate::{client::Client, fault::Fault};

const NODES: [&str; 3] = ["n1", "n2", "n3"];
/// The machine of the client.
const CLIENT_NODE: usize = 4;
/// Number of tries on a node before the address moves elsewhere, as in the example `ip-failover`.
const TRIES: u32 = 3;
/// The user that PostgreSQL's packages create. PostgreSQL does not run as root.
const USER: &str = "postgres";

/// Three agents and a client, a database on a folder that all of them reach, and services beside it.
pub struct Stack {
    // The client must leave the namespaces before they are removed.
    client: Client,
    stage: ServiceFixture,
    cluster: Cluster,
    _data: TempDir,
}

/// The effects of a fault.
pub struct Impact {
    /// The node that the fault hit.
    pub node: String,
    /// The longest time in which the database confirmed nothing.
    pub outage: Duration,
    /// Where the database runs afterwards.
    pub db_node: String,
    /// Unrelated services on healthy nodes that were ended or started again.
    pub ended: Vec<String>,
}

impl Stack {
    pub async fn start(bin_dir: &Path) -> Result<Self> {
        let data = init_database(bin_dir)?;
        let mut plan = Plan::inside(Lab::new(CLIENT_NODE, 2));
        plan.specs().truncate(NODES.len());
        let cluster =
            plan.with_quorum().flags(&["--damping-min=1s", "--damping-max=2s", "--redial-max=1s"]).form().await;
        cluster.quorum_all().await;
        let stage = ServiceFixture::default();
        apply(cluster.agent("n1"), services(&stage, bin_dir, data.path())).await?;
        cluster.recovered(&NODES, all_running(&NODES)).await;
        let client = Client::start(cluster.lab(), CLIENT_NODE, bin_dir).await?;
        let stack = Self { client, stage, cluster, _data: data };
        stack.wait_for_writes().await;
        Ok(stack)
    }

    /// Injects a fault for `duration`, and waits until all services have recovered.
    pub async fn run_fault(&mut self, fault: Fault, duration: Duration) -> Result<Impact> {
        let before = self.cluster.recovered(&NODES, all_running(&NODES)).await;
        let before = ready(&before);
        let db_node = before["database"][0].clone();
        let victim = match fault {
            Fault::LeaderKilled => self.cluster.primary().await,
            _ if fault.hits_other_node() => self.cluster.others(&db_node)[0].to_owned(),
            _ => db_node,
        };
        self.stage.clear_log();
        let injected_at = Instant::now();
        fault.inject(&mut self.cluster, &victim).await;
        tokio::time::sleep(duration).await;
        fault.repair(&mut self.cluster, &victim).await;
        self.cluster.agree_all().await;
        let recovery = self.cluster.recovered(&NODES, all_running(&NODES)).await;
        self.wait_for_writes().await;
        let outage = self.client.longest_outage(injected_at);
        let lines = self.stage.lines();
        // A process that is frozen with its machine cannot be ended. It ends when it resumes, and its token is outdated
        // until then.
        let twice = fault != Fault::AllFrozen && lines.iter().any(|line| line.starts_with("TWICE"));
        ensure!(!twice, "a service ran twice: {lines:?}");
        let is_healthy = |node: &str| !fault.is_node_loss() || node != victim;
        let ended = unrelated_instances(&before).filter(|(_, node)| is_healthy(node)).filter(|(service, node)| {
            let is_about = |line: &String| line.split(' ').skip(1).take(2).eq([*service, *node]);
            lines.iter().any(is_about)
        });
        let ended = ended.map(|(service, node)| format!("{service} at {node}")).collect();
        Ok(Impact { node: victim, outage, db_node: ready(&recovery)["database"].join(", "), ended })
    }

    /// Waits until the database has confirmed more than 20 further rows.
    async fn wait_for_writes(&self) {
        let before = self.client.count();
        let more = async || if self.client.count() > before + 20 { Ok(()) } else { Err("no more rows".to_owned()) };
        wait_for("rows to be confirmed", MAX_WAIT, more).await;
    }

    /// Stops everything, checks that all confirmed rows exist, and returns their number.
    pub async fn stop_and_verify(self) -> Result<usize> {
        let rows = self.client.stop_and_verify().await?;
        apply(self.cluster.agent("n1"), Vec::new()).await?;
        self.stage.wait_for_exit().await;
        Ok(rows)
    }
}

/// The instances that have nothing to do with the database.
fn unrelated_instances(before: &BTreeMap<String, Vec<String>>) -> impl Iterator<Item = (&str, &str)> {
    let others = before.iter().filter(|(service, _)| service.starts_with("other"));
    others.flat_map(|(service, nodes)| nodes.iter().map(move |node| (service.as_str(), node.as_str())))
}

/// Returns a check that all services run on these nodes: the address, the database, the web server, three others, and
/// one on every node.
fn all_running(nodes: &[&str]) -> impl Fn(&v1::Recovery) -> Result<(), String> {
    let expected = 6 + nodes.len();
    move |recovery| match ready(recovery).values().map(Vec::len).sum::<usize>() {
        count if count == expected => Ok(()),
        _ => Err(format!("{:?}", recovery.instances)),
    }
}

fn services(stage: &ServiceFixture, bin_dir: &Path, data: &Path) -> Vec<v1::Service> {
    let [mut address, mut web, _] = <[_; 3]>::try_from(definitions("eth0", TRIES)).expect("there are three");
    "net0".clone_into(&mut address.placement.get_or_insert_default().network);
    web.requires.push("database".to_owned());
    let program_path = |name: &str| bin_dir.join(name).display().to_string();
    let listen = format!("listen_addresses={ADDRESS}");
    let folder = data.join("data").display().to_string();
    let command = [&program_path("postgres"), "-D", &folder, "-c", &listen, "-c", "unix_socket_directories="];
    let program =
        v1::Program { command: command.map(str::to_owned).into(), user: USER.to_owned(), ..v1::Program::default() };
    let ready_command = [&program_path("pg_isready"), "-h", &ADDRESS.to_string(), "-t", "1"].map(str::to_owned).into();
    let ready_check = v1::Check {
        kind: Some(check::Kind::Command(v1::CommandCheck { command: ready_command })),
        timeout: millis(1500),
    };
    let database = v1::Service {
        name: "database".to_owned(),
        kind: Some(Kind::Program(program)),
        requires: vec![address.name.clone()],
        placement: Some(v1::Placement {
            count: Some(Count::Instances(1)),
            with: address.name.clone(),
            ..v1::Placement::default()
        }),
        readiness: Some(v1::Readiness {
            kind: Some(readiness::Kind::Check(ready_check.clone())),
            interval: millis(50),
        }),
        health: Some(v1::HealthCheck { check: Some(ready_check), interval: millis(1000), failures: 2 }),
        // On SIGINT, PostgreSQL exits at once and needs no recovery.
        stop_signal: "SIGINT".to_owned(),
        ..v1::Service::default()
    };
    let other = |node: &str| {
        let placement = v1::Placement { preferred: vec![node.to_owned()], ..v1::Placement::default() };
        // A start line that the service wrote later would be mistaken for a new start.
        let single = stage.ready_when_logged(stage.single(&format!("other-{node}")));
        v1::Service { placement: Some(placement), ..single }
    };
    let mut services = vec![address, database, web, stage.everywhere("other")];
    services.extend(NODES.map(other));
    services
}

/// Creates a database in its own folder.
fn init_database(bin_dir: &Path) -> Result<TempDir> {
    let folder = tempfile::tempdir()?;
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o755))?;
    let data = folder.path().join("data");
    fs::create_dir(&data)?;
    run(Command::new("chown").arg(USER).arg(&data))?;
    let init = bin_dir.join("initdb");
    run(Command::new("runuser").args(["-u", USER, "--"]).arg(init).args(["-A", "trust", "-D"]).arg(&data))?;
    let rules = data.join("pg_hba.conf");
    let existing = fs::read_to_string(&rules)?;
    fs::write(&rules, format!("{existing}host all all 10.90.0.0/24 trust\n"))?;
    Ok(folder)
}

fn run(command: &mut Command) -> Result<()> {
    let output = command.output().with_context(|| format!("{command:?}"))?;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
