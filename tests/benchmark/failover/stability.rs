//! Counts false failovers: the quick settings hold an address for an hour while the machine and the cluster are busy.
//! At the end the owner is cut off under the same load.

use std::{
    collections::BTreeSet,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use quorate::{Client, SessionOptions};
use quorate_proto::v1::LockClaim;
use quorate_tests::{Cluster, failover::Fault, services::recovery};
use tokio::{task::JoinSet, time::sleep};

use super::{Observers, System, quorate::start};
use crate::{
    args::Plan,
    machine::Machine,
    measure::Progress,
    report::{Report, table},
    systems::Process,
};

/// Number of clients that write, read and lock without pauses.
const CLIENTS: usize = 15;
const METHOD: &str = "\
The example `ip-failover` runs with its quick settings. Two busy loops for each processor, a program that writes and syncs \
256 MB again and again, and 15 clients that write, read and lock without pauses share the machine with the three agents. \
A restart gives the address a new fencing token, which the benchmark reads each second.";

/// Runs the benchmark, and returns the report.
///
/// # Errors
/// When the report cannot be written.
pub(crate) async fn measure(plan: &Plan, machine: &Machine) -> anyhow::Result<String> {
    let (mut progress, folder) = (Progress::start(), tempfile::tempdir()?);
    let time = Duration::from_secs(if plan.quick { 10 } else { 3600 });
    let rows = progress.attempt("stability", run(time, folder.path())).await.unwrap_or_default();
    let rows = rows.into_iter().map(|(label, value)| vec![label.to_owned(), value]);
    Ok(Report::new("The quick settings under load", machine)
        .section("Measured", table(&["", ""], rows))
        .problems(&progress.notes)
        .section("How it was measured", METHOD.into())
        .save(plan, "stability")?)
}

async fn run(time: Duration, folder: &Path) -> Result<Vec<(&'static str, String)>, String> {
    let mut setup = start(true).await;
    let (mut tokens, mut epochs) = (BTreeSet::new(), BTreeSet::new());
    let mut observe = async |cluster: &Cluster| {
        let Ok(status) = recovery(cluster.agent("n1")).await else { return };
        let addresses = status.instances.iter().filter(|instance| instance.service == "vip");
        for token in addresses.filter_map(|instance| instance.token) {
            if tokens.insert((token.epoch, token.counter)) {
                eprintln!("{:?}: the address has the token {token:?}", std::time::SystemTime::now());
            }
        }
        epochs.insert(status.epoch);
    };
    observe(setup.cluster()).await;
    let (_programs, end) = (busy_programs(folder).map_err(|error| error.to_string())?, Instant::now() + time);
    let clients = setup.cluster().agents().iter().cycle().take(CLIENTS).enumerate();
    let clients: JoinSet<_> = clients.map(|(number, agent)| work(agent.client().clone(), number, end)).collect();
    while Instant::now() < end {
        sleep(Duration::from_secs(1)).await;
        observe(setup.cluster()).await;
    }
    let counts = clients.join_all().await;
    let [requests, failures] = [0, 1].map(|index| counts.iter().map(|count| count[index]).sum::<u64>().to_string());
    let observers = Observers::start(setup.cluster().lab()).await;
    setup.inject(Fault::Cut, &observers.old_owner);
    let cut = observers.finish(System::QuorateQuick, Fault::Cut).await;
    Ok(vec![
        ("seconds under load", time.as_secs().to_string()),
        ("requests of clients", requests),
        ("failed requests", failures),
        ("new epochs", (epochs.len() - 1).to_string()),
        ("restarts of the address", (tokens.len() - 1).to_string()),
        ("then a cut: seconds without an answer", format!("{:.3}", cut.gap)),
        ("two nodes had the address", cut.overlap.map_or("never".into(), |seconds| format!("{seconds:.3} s"))),
    ])
}

/// Starts programs that take all processors and keep the disk busy.
fn busy_programs(folder: &Path) -> std::io::Result<Vec<Process>> {
    let loops = 2 * std::thread::available_parallelism()?.get();
    let writer = "while dd if=/dev/zero of=file bs=1M count=256 conv=fsync; do :; done";
    let start = |script| {
        let arguments = ["--pdeathsig", "KILL", "sh", "-c", script];
        Process::start_silent(Command::new("setpriv").args(arguments).current_dir(folder))
    };
    std::iter::repeat_n("while :; do :; done", loops).chain([writer]).map(start).collect()
}

/// Makes requests until `end`. Returns the numbers of successes and failures.
async fn work(client: Client, number: usize, end: Instant) -> [u64; 2] {
    let (path, mut counts) = (format!("load/{number}"), [0; 2]);
    while Instant::now() < end {
        let requests = async {
            let session = client.open_session(SessionOptions::new()).await?;
            while Instant::now() < end {
                session.acquire(LockClaim { path: path.clone(), ..LockClaim::default() }).await?;
                client.put_value(&path, [0; 256]).await?;
                client.value(&path).await?;
                session.release(&path).await?;
                counts[0] += 4;
            }
            session.close().await
        };
        if requests.await.is_err() {
            counts[1] += 1;
        }
    }
    counts
}
