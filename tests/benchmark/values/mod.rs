//! Benchmark of many durable values, compared with etcd: write rate, memory, disk and restart time.

mod etcd;
mod quorate;

use std::{fs, path::Path, time::Instant};

use tokio::time::sleep;

use crate::{
    args::Plan,
    idle::resident_bytes,
    machine::Machine,
    measure::catch_panic,
    report::{Report, table},
    run::SETTLE_TIME,
    systems::is_in_path,
};

/// Members of each cluster.
const MEMBERS: usize = 3;
/// Size of a value in bytes. A million values take 2 GB, which is nearly the limit of Quorate.
const VALUE_BYTES: usize = 2000;
/// Number of values per transaction: the limit of both systems.
const BATCH_SIZE: usize = 128;

/// A cluster that stores values.
trait Store {
    /// Writes the values with these numbers in one transaction.
    async fn write(&mut self, numbers: std::ops::Range<usize>) -> Result<(), String>;
    /// Reads the latest version of a value. Fails while the cluster does not respond.
    async fn read(&mut self, number: usize) -> Result<(), String>;
    /// Kills all members and starts them again.
    async fn restart(&mut self) -> Result<(), String>;
    /// Process id and data folder of each member.
    fn members(&self) -> Vec<(u32, std::path::PathBuf)>;
}

/// Results for one store and one number of values.
#[derive(Debug)]
struct Cost {
    store: &'static str,
    values: usize,
    /// Values written in a second.
    per_second: f64,
    /// Memory of the largest member in MB, before and after the restart.
    memory: [f64; 2],
    /// MB of the largest data folder.
    disk: f64,
    /// Seconds from the start of all members until a value is read.
    restart: f64,
}

/// Measures both systems, and returns the report.
///
/// # Errors
/// When the report cannot be written.
pub(crate) async fn measure(plan: &Plan, machine: &Machine) -> anyhow::Result<String> {
    let (mut costs, mut notes) = (Vec::new(), Vec::new());
    let quorate = async { fill("Quorate", quorate::Cluster::start().await, plan, &mut costs).await };
    if let Err(error) = catch_panic(quorate).await.flatten() {
        notes.push(format!("Quorate: {error}"));
    }
    if plan.peers && is_in_path("etcd") {
        let etcd = async { fill("etcd", etcd::Cluster::start().await?, plan, &mut costs).await };
        if let Err(error) = catch_panic(etcd).await.flatten() {
            notes.push(format!("etcd: {error}"));
        }
    }
    let title = format!("Values of {VALUE_BYTES} bytes, {MEMBERS} members");
    let report = Report::new("Many durable values", machine).section(&title, costs_table(&costs));
    Ok(report.problems(&notes).save(plan, "values")?)
}

async fn fill(name: &'static str, mut store: impl Store, plan: &Plan, costs: &mut Vec<Cost>) -> Result<(), String> {
    let mut written = 0;
    for &values in &plan.value_counts {
        let (start, before) = (Instant::now(), written);
        while written < values {
            let next = (written + BATCH_SIZE).min(values);
            store.write(written..next).await?;
            written = next;
        }
        let per_second = (values - before) as f64 / start.elapsed().as_secs_f64();
        sleep(SETTLE_TIME).await;
        let full = memory(&store);
        let disk = store.members().iter().map(|(_, folder)| disk_usage(folder)).fold(0.0, f64::max);
        store.restart().await?;
        let start = Instant::now();
        while store.read(written - 1).await.is_err() {
            if start.elapsed().as_secs() > 300 {
                return Err("no answer five minutes after a restart".into());
            }
            sleep(std::time::Duration::from_millis(10)).await;
        }
        let restart = start.elapsed().as_secs_f64();
        sleep(SETTLE_TIME).await;
        let cost = Cost { store: name, values, per_second, memory: [full, memory(&store)], disk, restart };
        eprintln!("{cost:?}");
        costs.push(cost);
    }
    Ok(())
}

/// Returns the highest resident memory of any member, in MB.
fn memory(store: &impl Store) -> f64 {
    store.members().into_iter().filter_map(|(pid, _)| resident_bytes(pid)).fold(0.0, f64::max) / 1e6
}

/// MB that the files of a folder take on the disk.
fn disk_usage(folder: &Path) -> f64 {
    use std::os::unix::fs::MetadataExt;
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries
        .map(|entry| match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => disk_usage(&entry.path()),
            Ok(metadata) => metadata.blocks() as f64 * 512.0 / 1e6,
            Err(_) => 0.0,
        })
        .sum()
}

fn costs_table(costs: &[Cost]) -> String {
    let head = ["values", "store", "written a second", "MB of memory", "MB after a restart", "MB on disk", "restart s"];
    let rows = costs.iter().map(|cost| {
        let Cost { store, values, per_second, memory: [full, fresh], disk, restart } = cost;
        let mut row = vec![values.to_string(), (*store).to_owned()];
        row.extend([per_second, full, fresh, disk].map(|value| format!("{value:.0}")));
        row.push(format!("{restart:.2}"));
        row
    });
    table(&head, rows)
}

/// Path of a value.
fn path(number: usize) -> String {
    format!("values/{number:07}")
}

/// Bytes that do not compress, and differ from value to value.
fn value(number: usize) -> Vec<u8> {
    let mut bytes = vec![0; VALUE_BYTES];
    fastrand::Rng::with_seed(number as u64).fill(&mut bytes);
    bytes
}
