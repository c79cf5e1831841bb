//! Simulation of both levels of a cluster of clusters: one world for each site, and one for their seats.
//!
//! ```text
//!   sites[i]: a core for each node --its primary and epoch, every 10 ms--> above.hosts[i]: the core of the seat
//! ```
//!
//! A seat runs exactly while its site has a primary, on that machine. It pauses between two grants of one primary. Its storage is a model
//! ([`crate::site::Site`]): writes take time and may be lost with the seat, but cause no frames inside the site.

pub mod faults;
mod reports;
mod ticket_check;
mod tickets;

use std::sync::Arc;

use quorate_core::{
    Node,
    seat::{MAX_PAUSE, keeps_seat},
    types::{Candidacy, Duration, Epoch, Profile},
};

use crate::{
    check::Violation,
    host::{Host, Time, Tune},
    network::Network,
    world::{Traffic, World},
};
use reports::Reports;
use ticket_check::TicketChecker;
use tickets::Tickets;

/// How often the primary of each site is looked up.
const TICK: Duration = Duration::from_millis(10);
/// Ticks that a site runs in one piece, while its nodes are in the processor's cache.
const TICKS_PER_STEP: u32 = 10;
/// An agent waits this long before it takes the seat again.
const RETAKE_DELAY: Duration = Duration::from_secs(1);
/// Maximum number of voters in each cluster.
const MAX_VOTERS: usize = 5;

/// The primary of a site, and the epoch of its grant.
type Leadership = (usize, Epoch);

/// A cluster of clusters.
#[derive(Clone, Debug)]
pub struct Hierarchy {
    /// The seats: host `i` represents site `i`.
    pub above: World,
    /// The sites.
    pub sites: Vec<World>,
    seats: Vec<SeatRecord>,
    reports: Option<Reports>,
    tickets: Option<(Tickets, TicketChecker)>,
}

#[derive(Clone, Debug, Default)]
struct SeatRecord {
    leadership: Option<Leadership>,
    /// The start count of that machine when it took the seat.
    start: u64,
    /// The last time at which it had the right to lead.
    last_active: Time,
    /// The machine that had the seat last, and when it may take it again.
    backoff: Option<(usize, Time)>,
}

/// Mean cost per second of an idle cluster of clusters (H7).
#[derive(Clone, Copy, Debug)]
pub struct Cost {
    /// Sent by a node inside its site.
    pub node: Rate,
    /// Sent by a seat to other sites.
    pub seat: Rate,
    /// The same for the seat that sends the most frames.
    pub busiest_seat: Rate,
    /// Changes that a seat stores in its site.
    pub writes: f64,
}

/// Traffic per second.
#[derive(Clone, Copy, Debug)]
pub struct Rate {
    /// Frames.
    pub frames: f64,
    /// Bytes, as [`World::frame_size`] counts them.
    pub bytes: f64,
}

impl Hierarchy {
    /// Creates sites of these sizes with default settings. Their agents do not run yet. `between` and `tune` apply to
    /// the seats.
    #[must_use]
    pub fn new(seed: u64, sizes: &[usize], between: Network, tune: Tune) -> Self {
        let mut above = World::new(seed, sizes.len(), between, tune);
        above.enable_sites();
        let local = Network::new(1, Duration::from_micros(200), Duration::from_micros(600));
        let sites = sizes.iter().map(|&size| World::new(above.rng.next_u64(), size, local.clone(), |_| ())).collect();
        let mut hierarchy =
            Self { above, sites, seats: vec![SeatRecord::default(); sizes.len()], reports: None, tickets: None };
        hierarchy.worlds_mut().for_each(assign_voters);
        hierarchy
    }

    /// The worlds of both levels.
    pub fn worlds_mut(&mut self) -> impl Iterator<Item = &mut World> {
        self.sites.iter_mut().chain([&mut self.above])
    }

    /// From here on each seat publishes the report of its site, as the agent does.
    pub fn publish_reports(&mut self) {
        self.reports = Some(Reports::new(self.sites.len()));
    }

    /// From here on the sites run the services of their tickets, and a checker watches those processes. Call it before `start`.
    pub fn run_tickets(&mut self) {
        self.above.ticket_orders = Some(Vec::new());
        self.tickets = Some((Tickets::new(self.sites.len()), TicketChecker::default()));
    }

    /// Whether each seat that runs has the reports of all sites.
    #[must_use]
    pub fn has_reports(&self) -> bool {
        self.above.hosts.iter().flat_map(|host| &host.node).all(|node| reports::count(node) == self.sites.len())
    }

    /// Starts all agents within a second.
    pub fn start(&mut self) {
        for step in 0..10 {
            for site in &mut self.sites {
                (step..site.hosts.len()).step_by(10).for_each(|host| site.start(host));
            }
            self.step();
        }
    }

    /// The machine that has the seat of a site.
    #[must_use]
    pub fn leader(&self, site: usize) -> Option<usize> {
        self.seats[site].leadership.map(|(machine, _)| machine)
    }

    /// The site whose seat is the primary above.
    #[must_use]
    pub fn leading_site(&self) -> Option<usize> {
        primaries(&self.above).next().map(|(site, _)| site)
    }

    /// The first violation on either level.
    #[must_use]
    pub fn violation(&self) -> Option<&Violation> {
        self.above.check.violation()
    }

    /// Runs the simulation for `span`, rounded up to 100 ms.
    pub fn run_for(&mut self, span: Duration) {
        self.wait_for(span, |_| false);
    }

    /// Runs the simulation until `done`, which is checked every 100 ms, or for at most `limit`. Returns whether `done`
    /// became true.
    pub fn wait_for(&mut self, limit: Duration, done: impl Fn(&Self) -> bool) -> bool {
        let end = self.above.time + limit;
        while !done(self) {
            if self.above.time >= end || self.violation().is_some() {
                return false;
            }
            self.step();
        }
        true
    }

    /// Runs the simulation for `span`, and returns its cost.
    pub fn cost(&mut self, span: Duration) -> Cost {
        self.worlds_mut().for_each(|world| world.traffic.fill(Traffic::default()));
        self.run_for(span);
        let mean = |all: &[Traffic], counter: fn(&Traffic) -> u64| {
            all.iter().map(counter).sum::<u64>() as f64 / all.len() as f64 / span.as_secs_f64()
        };
        let rate =
            |all: &[Traffic]| Rate { frames: mean(all, |sent| sent.frames), bytes: mean(all, |sent| sent.bytes) };
        let nodes: Vec<Traffic> = self.sites.iter().flat_map(|site| &site.traffic).copied().collect();
        let seats = &self.above.traffic;
        let busiest = seats.iter().copied().max_by_key(|sent| sent.frames).unwrap_or_default();
        let writes = mean(seats, |sent| sent.writes);
        Cost { node: rate(&nodes), seat: rate(seats), busiest_seat: rate(&[busiest]), writes }
    }

    fn step(&mut self) {
        let ahead: Vec<Vec<_>> =
            self.sites.iter_mut().map(|site| (0..TICKS_PER_STEP).map(|_| tick(site)).collect()).collect();
        for (number, site) in self.sites.iter_mut().enumerate() {
            if let (Some(all), Some(own)) = (&mut self.above.trace, &mut site.trace) {
                all.extend(own.drain(..).map(|line| format!("{line}  (in site {number})")));
            }
            if let Some(Violation { invariant, time, message }) = site.check.violation() {
                self.above.check.fail(*time, invariant, format!("in site {number}: {message}"));
            }
            if let Some(seat) = &mut self.above.hosts[number].site {
                seat.gateways = site.running();
            }
        }
        for at in 0..TICKS_PER_STEP as usize {
            tick(&mut self.above);
            for (site, leaderships) in ahead.iter().enumerate() {
                self.update_seat(site, leaderships[at]);
            }
        }
        if let Some(reports) = &mut self.reports {
            reports.publish(&mut self.above);
        }
        if let Some((tickets, check)) = &mut self.tickets {
            for (site, world) in self.sites.iter_mut().enumerate() {
                if let Some((machine, _)) = self.seats[site].leadership {
                    tickets.step(&mut self.above, site, world, machine);
                }
            }
            if let Some((invariant, message)) = check.violation(&self.sites) {
                self.above.fail(invariant, message);
            }
        }
    }

    /// Ends the seat of a site when its primary loses the leadership, and starts the seat at the next primary.
    fn update_seat(&mut self, site: usize, leadership: Option<Leadership>) {
        let (seat, now) = (&mut self.seats[site], self.above.time);
        if let Some((machine, before)) = seat.leadership {
            let agent = &self.sites[site].hosts[machine];
            let runs = agent.node.is_some() && agent.starts == seat.start;
            match leadership {
                Some((primary, epoch)) if runs && primary == machine && keeps_seat(before, epoch) => {
                    (seat.leadership, seat.last_active) = (leadership, now);
                    return;
                }
                None if runs && agent.paused.is_none() && now < seat.last_active + MAX_PAUSE => {
                    return self.above.pause_seat(site, TICK * 2);
                }
                _ => {}
            }
        }
        if let Some((machine, _)) = seat.leadership.take() {
            seat.backoff = Some((machine, now + RETAKE_DELAY));
            match &self.sites[site].hosts[machine].paused {
                Some((until, _)) => self.above.freeze_seat(site, until.since(now)),
                None => self.above.crash(site),
            }
        }
        let is_ready =
            |(machine, _): &Leadership| seat.backoff.is_none_or(|(last, until)| last != *machine || until <= now);
        let knows_names = |(machine, _): &Leadership| {
            self.tickets.is_none() || self.sites[site].hosts[*machine].node.as_ref().is_some_and(Node::is_serving)
        };
        seat.leadership = leadership.filter(is_ready).filter(knows_names);
        if let (Some((machine, epoch)), Some(stored)) = (seat.leadership, &mut self.above.hosts[site].site) {
            (stored.machine, stored.epoch) = (machine, epoch);
            (seat.start, seat.last_active) = (self.sites[site].hosts[machine].starts, now);
            self.above.log(|| format!("machine {machine} of n{site} leads under epoch {epoch}"));
            self.above.start(site);
            if let Some((tickets, _)) = &mut self.tickets {
                tickets.open(&mut self.above, site, &self.sites[site], machine);
            }
        }
    }
}

/// Whether exactly these hosts are in one view that has quorum, and all serve sessions and names.
#[must_use]
pub fn is_serving(world: &World, hosts: &[usize]) -> bool {
    let serves = |host: &Host| {
        let node = host.node.as_ref()?;
        let (_, granted, _) = node.granted(host.now(world.time))?;
        Some(node.is_serving() && node.view().view?.id == *granted)
    };
    let is_led = primaries(world).any(|(primary, _)| hosts.contains(&primary));
    is_led && world.agree(hosts) && hosts.iter().all(|&host| serves(&world.hosts[host]) == Some(true))
}

/// Makes the first hosts candidates for votes, which form the cluster.
fn assign_voters(world: &mut World) {
    let voters = world.hosts.len().min(MAX_VOTERS);
    for host in &mut world.hosts {
        let candidacy = if host.number < voters { Candidacy::Auto } else { Candidacy::Never };
        host.profile = Arc::new(Profile { candidacy, bootstrap_expect: voters as u32, ..Profile::default() });
    }
}

fn primaries(world: &World) -> impl Iterator<Item = Leadership> {
    world
        .hosts
        .iter()
        .filter_map(|host| Some((host.number, host.node.as_ref()?.primary_lease(host.now(world.time))?.0)))
}

/// Runs a cluster for one tick, and returns its primary unless that is frozen. No two nodes may take the seat (H1).
fn tick(world: &mut World) -> Option<Leadership> {
    world.run_for(TICK);
    world.check.check_quorum(world.time, &world.hosts);
    let all: Vec<Leadership> = primaries(world).collect();
    if all.len() > 1 {
        world.fail("H1", format!("several nodes may represent the cluster: {all:?}"));
    }
    all.into_iter().find(|(host, _)| world.hosts[*host].paused.is_none())
}
