//! Draws the random faults and repairs of a run, and applies them to the world.

use quorate_core::types::Duration;

use crate::{
    fault::{Fault, Trap},
    world::World,
};

impl Fault {
    /// Draws a fault for a world.
    pub fn draw(world: &mut World) -> Self {
        let hosts = world.hosts.len();
        let networks = world.network.networks;
        let quorate = world.hosts[0].profile.bootstrap_expect > 0;
        let serving = world.serves();
        let sites = world.has_sites();
        let dice = &mut world.dice;
        let two = dice.some(2, hosts);
        let (a, b) = (two[0], *two.get(1).unwrap_or(&two[0]));
        let ms = Duration::from_millis;
        let which = if networks > 1 && dice.chance(0.5) { Some(dice.below(networks)) } else { None };
        if sites && dice.chance(0.4) {
            let gap = dice.span(ms(0), ms(4000));
            return Self::Move(a, gap, dice.chance(0.5).then(|| gap + dice.span(ms(0), ms(3000))));
        }
        // Faults that concern only leases are drawn only in runs with leases.
        let total_weight = match (serving, quorate) {
            (true, _) => 145,
            (false, true) => 125,
            (false, false) => 115,
        };
        match dice.below(total_weight) {
            0..15 => Self::Crash(a),
            15..32 => Self::Start(a),
            32..33 => Self::PowerCut,
            33..37 if sites => Self::Heal,
            33..37 => Self::Leave(a),
            37..47 => Self::Pause(a, dice.span(ms(50), ms(6000))),
            47..54 => Self::CutOneWay(a, b, which),
            54..61 => Self::CutPair(a, b, which),
            61..65 => Self::CutNetwork(a, dice.below(networks)),
            65..72 => {
                let size = dice.between(1, hosts - 1);
                Self::Split(dice.some(size, hosts))
            }
            72..78 => Self::Lossy(a, dice.between(5, 90) as f64 / 100.0),
            78..81 => Self::Slow(a, dice.span(ms(10), ms(400))),
            81..84 => Self::SlowDisk(a, dice.span(ms(10), ms(3000))),
            84..99 => Self::Trap(Trap::draw(dice, hosts)),
            99..115 => Self::Heal,
            // Not all machines of a site are suspended at once.
            115..120 if sites && serving => Self::Pause(a, dice.span(ms(50), ms(6000))),
            115..120 => Self::Suspend(a, dice.span(ms(50), ms(6000))),
            120..125 => Self::Pause(a, dice.span(ms(300), ms(900))),
            125..130 => Self::PowerOff(a),
            _ => Self::Ambush(Trap::draw(dice, hosts)),
        }
    }

    /// Applies the fault to the world.
    pub fn apply(&self, world: &mut World) {
        world.say(|| format!("FAULT {self:?}"));
        let hosts = world.hosts.len();
        let others = move |host: usize| (0..hosts).filter(move |other| *other != host);
        match self {
            Self::Crash(host) => world.crash(*host),
            Self::Start(host) => world.start(*host),
            Self::PowerOff(host) => world.power_off(*host),
            Self::PowerCut => (0..hosts).for_each(|host| world.power_off(host)),
            Self::Move(host, gap, frozen) => world.move_seat(*host, *gap, *frozen),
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
                    world.network.change_all(*host, other, |way| way.loss = *share);
                    world.network.change_all(other, *host, |way| way.loss = *share);
                }
            }
            Self::Slow(host, delay) => {
                for other in others(*host) {
                    world.network.change_all(other, *host, |way| {
                        way.delay = *delay;
                        way.jitter = *delay / 2;
                    });
                }
            }
            Self::SlowDisk(host, most) => world.hosts[*host].sync.1 = *most,
            Self::Alone(host) => {
                world.crash(*host);
                others(*host).for_each(|other| cut_pair(world, *host, other, None));
                world.start(*host);
            }
            Self::Trap(trap) => world.set_trap(trap.clone()),
            Self::Ambush(trap) => world.lie_in_wait(trap.clone()),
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
        Some(network) => world.network.change(from, to, network, |way| way.cut = true),
        None => world.network.change_all(from, to, |way| way.cut = true),
    }
}
