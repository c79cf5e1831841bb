//! Measures the idle cost of members from kernel counters: processor, memory and network.

use std::{
    fs,
    time::{Duration, Instant},
};

use tokio::time::sleep;

use crate::{spread::Spread, systems::Group};

/// Idle cost, summarized over all members.
#[derive(Debug, Clone, Copy)]
pub(crate) struct IdleCost {
    /// Percent of one core.
    pub(crate) processor: Spread,
    /// Resident memory in MB.
    pub(crate) memory: Spread,
    /// Packets sent in a second.
    pub(crate) packets: Spread,
    /// Kilobytes sent in a second, with all headers.
    pub(crate) kilobytes: Spread,
}

/// Current kernel counters of one member.
#[derive(Debug, Clone, Copy)]
struct Counters {
    /// Processor time in seconds.
    processor: f64,
    /// Bytes in memory.
    memory: f64,
    packets: f64,
    bytes: f64,
}

/// Measures the idle cost of a group for the duration of `window`.
///
/// # Errors
/// When a member has ended.
pub(crate) async fn measure(group: &dyn Group, window: Duration) -> Result<IdleCost, String> {
    let start = Instant::now();
    let before = read_all_counters(group)?;
    sleep(window).await;
    let after = read_all_counters(group)?;
    let seconds = start.elapsed().as_secs_f64();
    let spread = |value: &dyn Fn(&Counters, &Counters) -> f64| {
        Spread::of(before.iter().zip(&after).map(|(before, after)| value(before, after))).ok_or("no members")
    };
    Ok(IdleCost {
        processor: spread(&|before, after| 100.0 * (after.processor - before.processor) / seconds)?,
        memory: spread(&|_, after| after.memory / 1e6)?,
        packets: spread(&|before, after| (after.packets - before.packets) / seconds)?,
        kilobytes: spread(&|before, after| (after.bytes - before.bytes) / 1e3 / seconds)?,
    })
}

fn read_all_counters(group: &dyn Group) -> Result<Vec<Counters>, String> {
    let nodes = 1..=group.member_counts().len();
    nodes.map(|node| read_counters(group.pid(node)).ok_or_else(|| format!("member {node} has ended"))).collect()
}

fn read_counters(pid: u32) -> Option<Counters> {
    let interfaces = fs::read_to_string(format!("/proc/{pid}/net/dev")).ok()?;
    let (packets, bytes) = parse_sent(&interfaces)?;
    Some(Counters { processor: processor_seconds(pid)?, memory: resident_bytes(pid)?, packets, bytes })
}

/// Returns the processor time that a process has used, in seconds.
pub(crate) fn processor_seconds(pid: u32) -> Option<f64> {
    parse_cpu_time(&fs::read_to_string(format!("/proc/{pid}/stat")).ok()?)
}

/// Parses the user and kernel processor time, in seconds. The name in the second field may contain any character, and
/// ends at the last `)`.
fn parse_cpu_time(stat: &str) -> Option<f64> {
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let ticks = fields.get(11)?.parse::<f64>().ok()? + fields.get(12)?.parse::<f64>().ok()?;
    Some(ticks / rustix::param::clock_ticks_per_second() as f64)
}

/// Returns the resident memory of a process in bytes.
pub(crate) fn resident_bytes(pid: u32) -> Option<f64> {
    parse_resident(&fs::read_to_string(format!("/proc/{pid}/status")).ok()?)
}

fn parse_resident(status: &str) -> Option<f64> {
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kilobytes: f64 = line.split_whitespace().next()?.parse().ok()?;
    Some(kilobytes * 1024.0)
}

/// Parses the packets and bytes sent over the only network of a `Lab`.
fn parse_sent(interfaces: &str) -> Option<(f64, f64)> {
    let line = interfaces.lines().find_map(|line| line.trim_start().strip_prefix("eth0:"))?;
    let fields: Vec<f64> = line.split_whitespace().filter_map(|field| field.parse().ok()).collect();
    Some((*fields.get(9)?, *fields.get(8)?))
}

#[cfg(test)]
mod tests {
    use super::{parse_cpu_time, parse_resident, parse_sent};

    #[test]
    fn proc_counters_are_parsed() {
        let stat = "77 (a )b) S 1 77 77 0 -1 4194560 100 0 0 0 250 50 0 0 20 0 3 0 100 1000 200";
        let ticks = rustix::param::clock_ticks_per_second() as f64;
        assert_eq!(parse_cpu_time(stat), Some(300.0 / ticks));
        assert_eq!(parse_resident("Name:\tx\nVmRSS:\t    1000 kB\n"), Some(1_024_000.0));
        let loopback = "    lo: 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16";
        let network = "  eth0: 1 2 3 4 5 6 7 8 900 10 11 12 13 14 15 16";
        assert_eq!(parse_sent(&format!("Inter-| Receive\n{loopback}\n{network}\n")), Some((10.0, 900.0)));
    }
}
