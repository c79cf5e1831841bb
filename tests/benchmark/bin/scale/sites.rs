//! Scale experiments on a simulated cluster of clusters, with a core for each node and each seat: start, idle cost, and
//! two faults in sequence.

use std::sync::LazyLock;

use quorate_agent_config::Config;
use quorate_core::{Settings, types::Duration};
use quorate_sim::{
    fault::Fault,
    hierarchy::{Cost, Hierarchy, is_serving},
    host::Time,
    network::Network,
};

use crate::{frame_size::encoded_size, report::Report};

/// Timeout of each wait.
const WAIT_TIMEOUT: Duration = Duration::from_secs(40);
/// Time for which sites are watched: one period of their reports, and twice the time to detect a lost site.
const OBSERVATION_TIME: Duration = Duration::from_secs(10);
/// Number of sites, and of nodes per site, in the small cluster that costs are compared with.
const BASELINE_SIZE: usize = 10;

/// Runs all experiments, and passes on each report.
pub fn run(sites: usize, nodes: usize, seed: u64, mut on_report: impl FnMut(Report)) {
    let (mut hierarchy, report) = start(sites, nodes, seed);
    on_report(report);
    on_report(idle(&mut hierarchy, seed));
    on_report(kill_leaders(&mut hierarchy));
    on_report(lose_site(&mut hierarchy));
}

/// Applies the agent's default settings for a seat.
fn apply_seat_defaults(settings: &mut Settings) {
    static ABOVE: LazyLock<Box<Config>> = LazyLock::new(|| {
        let config = Config::parse("node_name = \"n1\"\ndata_dir = \"/unused\"\n[above]\ncluster = \"sites\"");
        config.expect("the configuration is valid").above.expect("it has the table")
    });
    let Settings { identity, endpoints, profile, secret, .. } = settings.clone();
    *settings = Settings { endpoints, profile, secret, ..ABOVE.settings(identity) };
}

/// Waits until `done` holds, and reports the time since `start`.
fn wait(hierarchy: &mut Hierarchy, report: &mut Report, start: Time, label: &str, done: impl Fn(&Hierarchy) -> bool) {
    if hierarchy.wait_for(WAIT_TIMEOUT, done) {
        report.line(format!("{label} after {:.1} s", hierarchy.above.time.since(start).as_secs_f64()));
    } else {
        report.aim(label, false);
    }
}

fn start(sites: usize, nodes: usize, seed: u64) -> (Hierarchy, Report) {
    let mut report = Report::new(format!("start: {sites} sites of {nodes} nodes start within a second"));
    let network = Network::new(1, Duration::from_millis(25), Duration::from_millis(5));
    let mut hierarchy = Hierarchy::new(seed, &vec![nodes; sites], network, apply_seat_defaults);
    hierarchy.worlds_mut().for_each(|world| world.checks_all_hosts = false);
    hierarchy.publish_reports();
    hierarchy.start();
    let (all, members) = (Vec::from_iter(0..sites), Vec::from_iter(0..nodes));
    let have_quorum = |hierarchy: &Hierarchy| hierarchy.sites.iter().all(|site| is_serving(site, &members));
    wait(&mut hierarchy, &mut report, Time::ZERO, "quorum in each site", have_quorum);
    wait(&mut hierarchy, &mut report, Time::ZERO, "one view of all sites", |hierarchy| hierarchy.above.agree(&all));
    wait(&mut hierarchy, &mut report, Time::ZERO, "quorum and a primary that serves", |hierarchy| {
        is_serving(&hierarchy.above, &all)
    });
    wait(&mut hierarchy, &mut report, Time::ZERO, "all reports at each seat", Hierarchy::has_reports);
    report.line(format!("views between sites: {}", hierarchy.above.check.installed.len()));
    let report = report.check(&hierarchy.above);
    (hierarchy, report)
}

fn idle(hierarchy: &mut Hierarchy, seed: u64) -> Report {
    let (sites, nodes) = (hierarchy.sites.len(), hierarchy.sites[0].hosts.len());
    let mut report = Report::new(format!("idle: frames (bytes) sent per second, mean of {OBSERVATION_TIME:?}"));
    let [_, small_sites, few_sites] = [(BASELINE_SIZE, BASELINE_SIZE), (sites, BASELINE_SIZE), (BASELINE_SIZE, nodes)]
        .map(|(sites, nodes)| {
            let (mut other, started) = start(sites, nodes, seed);
            let cost = cost(&mut other, &mut report);
            if !started.check(&other.above).has_passed() {
                report.aim(&format!("{sites} x {nodes} start and keep the invariants"), false);
            }
            cost
        });
    let Cost { node, seat, writes, .. } = cost(hierarchy, &mut report);
    let is_same = |value: f64, other: f64| (value / other - 1.0).abs() <= 0.1;
    report.aim("a node sends as much as among few sites, within a tenth", is_same(node.bytes, few_sites.node.bytes));
    report.aim("a seat stores as much as among few sites, within a tenth", writes <= 1.1 * few_sites.writes);
    report.aim("a seat sends as much as for a small site, within a tenth", is_same(seat.bytes, small_sites.seat.bytes));
    report.check(&hierarchy.above)
}

fn cost(hierarchy: &mut Hierarchy, report: &mut Report) -> Cost {
    // Links that only the start needed are closed meanwhile.
    hierarchy.run_for(OBSERVATION_TIME);
    hierarchy.worlds_mut().for_each(|world| world.frame_size = Some(encoded_size));
    let cost = hierarchy.cost(OBSERVATION_TIME);
    hierarchy.worlds_mut().for_each(|world| world.frame_size = None);
    let (sites, nodes, writes) = (hierarchy.sites.len(), hierarchy.sites[0].hosts.len(), cost.writes);
    let [node, seat, busiest] =
        [cost.node, cost.seat, cost.busiest_seat].map(|rate| format!("{:.1} ({:.0})", rate.frames, rate.bytes));
    report.line(format!(
        "{sites} x {nodes}: node {node}, seat {seat}, busiest seat {busiest}; writes of a seat {writes:.1}"
    ));
    cost
}

fn kill_leaders(hierarchy: &mut Hierarchy) -> Report {
    let mut report =
        Report::new(format!("leaders: those of {BASELINE_SIZE} sites are killed at once, also of the leading site"));
    let all = Vec::from_iter(0..hierarchy.sites.len());
    let mut victims = hierarchy.above.rng.sample(BASELINE_SIZE, all.len());
    if let Some(leading) = hierarchy.leading_site().filter(|site| !victims.contains(site)) {
        victims[0] = leading;
    }
    let (start, views) = (hierarchy.above.time, hierarchy.above.check.installed.len());
    let killed: Vec<_> = victims.into_iter().filter_map(|site| Some((site, hierarchy.leader(site)?))).collect();
    killed.iter().for_each(|&(site, leader)| hierarchy.sites[site].crash(leader));
    let moved =
        |hierarchy: &Hierarchy| killed.iter().all(|&(site, old)| hierarchy.leader(site).is_some_and(|new| new != old));
    wait(hierarchy, &mut report, start, "all seats run again", moved);
    wait(hierarchy, &mut report, start, "quorum and a primary that serves", |hierarchy| {
        is_serving(&hierarchy.above, &all)
    });
    hierarchy.run_for(OBSERVATION_TIME);
    let views = hierarchy.above.check.installed.len() - views;
    report.line(format!("new views between sites: {views}"));
    report.aim("no new view", views == 0);
    report.check(&hierarchy.above)
}

fn lose_site(hierarchy: &mut Hierarchy) -> Report {
    let mut report = Report::new("loss: the leading site loses its network and its power".to_owned());
    let lost = hierarchy.leading_site().unwrap_or_default();
    let (start, views) = (hierarchy.above.time, hierarchy.above.check.installed.len());
    Fault::Split(vec![lost]).apply(&mut hierarchy.above);
    Fault::PowerCut.apply(&mut hierarchy.sites[lost]);
    let survivors: Vec<usize> = (0..hierarchy.sites.len()).filter(|site| *site != lost).collect();
    wait(hierarchy, &mut report, start, "one view of the other sites", |hierarchy| hierarchy.above.agree(&survivors));
    wait(hierarchy, &mut report, start, "quorum and a primary that serves", |hierarchy| {
        is_serving(&hierarchy.above, &survivors)
    });
    let views = hierarchy.above.check.installed.len() - views;
    report.line(format!("new views between sites: {views}"));
    report.aim("one view", views == 1);
    report.check(&hierarchy.above)
}
