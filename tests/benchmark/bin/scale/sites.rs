//! Scale experiments on a simulated cluster of clusters, with a core for each node and each seat: start, idle cost, and
//! two faults in sequence.

use std::sync::LazyLock;

use quorate_agent::config::Config;
use quorate_core::{Settings, types::Duration};
use quorate_sim::{
    fault::Fault,
    hierarchy::{Cost, Hierarchy, works},
    host::Time,
    network::Network,
};

use crate::{report::Report, weight::encoded};

/// Timeout of each wait.
const LIMIT: Duration = Duration::from_secs(40);
/// Time for which sites are watched: one period of their reports, and twice the time to detect a lost site.
const WATCHED: Duration = Duration::from_secs(10);
/// Number of sites, and of nodes per site, in the small cluster that costs are compared with.
const FEW: usize = 10;

/// Runs all experiments, and passes on each report.
pub fn run(sites: usize, nodes: usize, seed: u64, mut tell: impl FnMut(Report)) {
    let (mut both, report) = start(sites, nodes, seed);
    tell(report);
    tell(idle(&mut both, seed));
    tell(kill_leaders(&mut both));
    tell(lose_site(&mut both));
}

/// Applies the agent's default settings for a seat.
fn tune(settings: &mut Settings) {
    static ABOVE: LazyLock<Box<Config>> = LazyLock::new(|| {
        let config = Config::parse("node_name = \"n1\"\ndata_dir = \"/unused\"\n[above]\ncluster = \"sites\"");
        config.expect("the configuration is valid").above.expect("it has the table")
    });
    let Settings { identity, endpoints, profile, secret, .. } = settings.clone();
    *settings = Settings { endpoints, profile, secret, ..ABOVE.settings(identity) };
}

/// Waits until `done` holds, and reports the time since `begun`.
fn wait(both: &mut Hierarchy, report: &mut Report, begun: Time, what: &str, done: impl Fn(&Hierarchy) -> bool) {
    if both.run_while(LIMIT, done) {
        report.line(format!("{what} after {:.1} s", both.above.time.since(begun).as_secs_f64()));
    } else {
        report.aim(what, false);
    }
}

fn start(sites: usize, nodes: usize, seed: u64) -> (Hierarchy, Report) {
    let mut report = Report::new(format!("start: {sites} sites of {nodes} nodes start within a second"));
    let between = Network::new(1, Duration::from_millis(25), Duration::from_millis(5));
    let mut both = Hierarchy::new(seed, &vec![nodes; sites], between, tune);
    both.worlds_mut().for_each(|world| world.checks_all_hosts = false);
    both.publish_reports();
    both.start();
    let (all, members) = (Vec::from_iter(0..sites), Vec::from_iter(0..nodes));
    let have_quorum = |both: &Hierarchy| both.sites.iter().all(|site| works(site, &members));
    wait(&mut both, &mut report, Time::ZERO, "quorum in each site", have_quorum);
    wait(&mut both, &mut report, Time::ZERO, "one view of all sites", |both| both.above.agree(&all));
    wait(&mut both, &mut report, Time::ZERO, "quorum and a primary that serves", |both| works(&both.above, &all));
    wait(&mut both, &mut report, Time::ZERO, "all reports at each seat", Hierarchy::has_reports);
    report.line(format!("views between sites: {}", both.above.check.installed.len()));
    let report = report.check(&both.above);
    (both, report)
}

fn idle(both: &mut Hierarchy, seed: u64) -> Report {
    let (sites, nodes) = (both.sites.len(), both.sites[0].hosts.len());
    let mut report = Report::new(format!("idle: frames (bytes) sent per second, mean of {WATCHED:?}"));
    let [_, small_sites, few_sites] = [(FEW, FEW), (sites, FEW), (FEW, nodes)].map(|(sites, nodes)| {
        let (mut other, started) = start(sites, nodes, seed);
        let cost = cost(&mut other, &mut report);
        if !started.check(&other.above).is_good() {
            report.aim(&format!("{sites} x {nodes} start and keep the invariants"), false);
        }
        cost
    });
    let Cost { node, seat, writes, .. } = cost(both, &mut report);
    let is_same = |one: f64, other: f64| (one / other - 1.0).abs() <= 0.1;
    report.aim("a node sends as much as among few sites, within a tenth", is_same(node.bytes, few_sites.node.bytes));
    report.aim("a seat stores as much as among few sites, within a tenth", writes <= 1.1 * few_sites.writes);
    report.aim("a seat sends as much as for a small site, within a tenth", is_same(seat.bytes, small_sites.seat.bytes));
    report.check(&both.above)
}

fn cost(both: &mut Hierarchy, report: &mut Report) -> Cost {
    // Links that only the start needed are closed meanwhile.
    both.run_for(WATCHED);
    both.worlds_mut().for_each(|world| world.weigh = Some(encoded));
    let cost = both.cost(WATCHED);
    both.worlds_mut().for_each(|world| world.weigh = None);
    let (sites, nodes, writes) = (both.sites.len(), both.sites[0].hosts.len(), cost.writes);
    let [node, seat, busiest] =
        [cost.node, cost.seat, cost.busiest_seat].map(|rate| format!("{:.1} ({:.0})", rate.frames, rate.bytes));
    report.line(format!(
        "{sites} x {nodes}: node {node}, seat {seat}, busiest seat {busiest}; writes of a seat {writes:.1}"
    ));
    cost
}

fn kill_leaders(both: &mut Hierarchy) -> Report {
    let mut report = Report::new(format!("leaders: those of {FEW} sites are killed at once, also of the leading site"));
    let all = Vec::from_iter(0..both.sites.len());
    let mut hit = both.above.dice.some(FEW, all.len());
    if let Some(leading) = both.leading_site().filter(|site| !hit.contains(site)) {
        hit[0] = leading;
    }
    let (begun, views) = (both.above.time, both.above.check.installed.len());
    let killed: Vec<_> = hit.into_iter().filter_map(|site| Some((site, both.leader(site)?))).collect();
    killed.iter().for_each(|&(site, leader)| both.sites[site].crash(leader));
    let moved = |both: &Hierarchy| killed.iter().all(|&(site, old)| both.leader(site).is_some_and(|new| new != old));
    wait(both, &mut report, begun, "all seats run again", moved);
    wait(both, &mut report, begun, "quorum and a primary that serves", |both| works(&both.above, &all));
    both.run_for(WATCHED);
    let views = both.above.check.installed.len() - views;
    report.line(format!("new views between sites: {views}"));
    report.aim("no new view", views == 0);
    report.check(&both.above)
}

fn lose_site(both: &mut Hierarchy) -> Report {
    let mut report = Report::new("loss: the leading site loses its network and its power".to_owned());
    let lost = both.leading_site().unwrap_or_default();
    let (begun, views) = (both.above.time, both.above.check.installed.len());
    Fault::Split(vec![lost]).apply(&mut both.above);
    Fault::PowerCut.apply(&mut both.sites[lost]);
    let left: Vec<usize> = (0..both.sites.len()).filter(|site| *site != lost).collect();
    wait(both, &mut report, begun, "one view of the other sites", |both| both.above.agree(&left));
    wait(both, &mut report, begun, "quorum and a primary that serves", |both| works(&both.above, &left));
    let views = both.above.check.installed.len() - views;
    report.line(format!("new views between sites: {views}"));
    report.aim("one view", views == 1);
    report.check(&both.above)
}
