//! Draws the random faults and repairs of a run, and applies them to the world.

use quorate_core::types::Duration;

use crate::{
    fault::{Fault, TriggeredFault},
    world::World,
};

impl Fault {
    /// Draws a fault for a world.
    pub fn draw(world: &mut World) -> Self {
        let hosts = world.hosts.len();
        let networks = world.network.networks;
        let has_voters = world.hosts[0].profile.bootstrap_expect > 0;
        let has_services = world.has_services();
        let sites = world.has_sites();
        let rng = &mut world.rng;
        let pair = rng.sample(2, hosts);
        let (a, b) = (pair[0], *pair.get(1).unwrap_or(&pair[0]));
        let ms = Duration::from_millis;
        let network = if networks > 1 && rng.chance(0.5) { Some(rng.below(networks)) } else { None };
        if sites && rng.chance(0.4) {
            let gap = rng.duration(ms(0), ms(4000));
            return Self::MoveSeat(a, gap, rng.chance(0.5).then(|| gap + rng.duration(ms(0), ms(3000))));
        }
        // Faults that concern only leases are drawn only in runs with leases.
        let total_weight = match (has_services, has_voters) {
            (true, _) => 145,
            (false, true) => 125,
            (false, false) => 115,
        };
        match rng.below(total_weight) {
            0..15 => Self::Crash(a),
            15..32 => Self::Start(a),
            32..33 => Self::PowerCut,
            33..37 if sites => Self::Heal,
            33..37 => Self::Leave(a),
            37..47 => Self::Pause(a, rng.duration(ms(50), ms(6000))),
            47..54 => Self::CutOneWay(a, b, network),
            54..61 => Self::CutPair(a, b, network),
            61..65 => Self::CutNetwork(a, rng.below(networks)),
            65..72 => {
                let size = rng.between(1, hosts - 1);
                Self::Split(rng.sample(size, hosts))
            }
            72..78 => Self::Lossy(a, rng.between(5, 90) as f64 / 100.0),
            78..81 => Self::Slow(a, rng.duration(ms(10), ms(400))),
            81..84 => Self::SlowDisk(a, rng.duration(ms(10), ms(3000))),
            84..99 => Self::OnWrite(TriggeredFault::draw(rng, hosts)),
            99..115 => Self::Heal,
            // Not all machines of a site are suspended at once.
            115..120 if sites && has_services => Self::Pause(a, rng.duration(ms(50), ms(6000))),
            115..120 => Self::Suspend(a, rng.duration(ms(50), ms(6000))),
            120..125 => Self::Pause(a, rng.duration(ms(300), ms(900))),
            125..130 => Self::PowerOff(a),
            _ => Self::OnLaunch(TriggeredFault::draw(rng, hosts)),
        }
    }

    /// Applies the fault to the world.
    pub fn apply(&self, world: &mut World) {
        world.log(|| format!("FAULT {self:?}"));
        let hosts = world.hosts.len();
        let others = move |host: usize| (0..hosts).filter(move |other| *other != host);
        match self {
            Self::Crash(host) => world.crash(*host),
            Self::Start(host) => world.start(*host),
            Self::PowerOff(host) => world.power_off(*host),
            Self::PowerCut => (0..hosts).for_each(|host| world.power_off(host)),
            Self::MoveSeat(host, gap, frozen) => world.move_seat(*host, *gap, *frozen),
            Self::Leave(host) => world.leave(*host),
            Self::Pause(host, span) => world.pause(*host, *span, false),
            Self::Suspend(host, span) => world.pause(*host, *span, true),
            Self::CutOneWay(from, to, network) => cut(world, *from, *to, *network),
            Self::CutPair(a, b, network) => cut_pair(world, *a, *b, *network),
            Self::CutNetwork(host, network) => others(*host).for_each(|b| cut_pair(world, *host, b, Some(*network))),
            Self::Split(side) => {
                for a in 0..hosts {
                    for b in others(a).filter(|b| side.contains(&a) != side.contains(b)) {
                        cut(world, a, b, None);
                    }
                }
            }
            Self::Lossy(host, share) => {
                for other in others(*host) {
                    world.network.change_all(*host, other, |route| route.loss = *share);
                    world.network.change_all(other, *host, |route| route.loss = *share);
                }
            }
            Self::Slow(host, delay) => {
                for other in others(*host) {
                    world.network.change_all(other, *host, |route| {
                        route.delay = *delay;
                        route.jitter = *delay / 2;
                    });
                }
            }
            Self::SlowDisk(host, max) => world.hosts[*host].sync_time.1 = *max,
            Self::RestartIsolated(host) => {
                world.crash(*host);
                others(*host).for_each(|other| cut_pair(world, *host, other, None));
                world.start(*host);
            }
            Self::OnWrite(trap) => world.inject_on_write(trap.clone()),
            Self::OnLaunch(trap) => world.inject_on_launch(trap.clone()),
            Self::Heal => world.heal(),
        }
    }
}

impl World {
    /// Cuts all links of these hosts for `down`, and then heals them for `up`.
    pub fn flap(&mut self, hosts: &[usize], down: Duration, up: Duration) {
        for &host in hosts {
            (0..self.network.networks).for_each(|network| Fault::CutNetwork(host, network).apply(self));
        }
        self.run_for(down);
        self.heal();
        self.run_for(up);
    }
}

fn cut_pair(world: &mut World, a: usize, b: usize, network: Option<usize>) {
    cut(world, a, b, network);
    cut(world, b, a, network);
}

fn cut(world: &mut World, from: usize, to: usize, network: Option<usize>) {
    if from == to {
        return;
    }
    match network {
        Some(network) => world.network.change(from, to, network, |route| route.cut = true),
        None => world.network.change_all(from, to, |route| route.cut = true),
    }
}
