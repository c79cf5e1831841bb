//! Storm scenarios: repeated faults that take quorum from all nodes. The nodes' memory of these faults must not keep
//! them apart once the networks are healthy again (Q5). `world/prompt.rs` checks continuously that quorum returns in
//! time.
//!
//! | fault | end state |
//! |---|---|
//! | switches flap: all links of some hosts, or of all, fail and heal in turn | the networks are healthy |
//! | a host flaps, and is held back | so many others are killed that it is needed |
//! | agents are killed and started, one of them also stopped for a while, in any order | all run |

use quorate_core::types::Duration;

use crate::{
    dice::Dice,
    world::{PROMPT, World},
};

/// The kind of a storm.
#[derive(Clone, PartialEq, Debug)]
enum Storm {
    /// All links of these hosts fail and heal in turn.
    Switches { hosts: Vec<usize>, times: usize, down: Duration, up: Duration },
    /// A voter flaps, and then the hosts in `killed` are killed.
    Needed { flapping: usize, killed: Vec<usize> },
    /// An agent is killed, restarted, and paused for a while. A second agent is killed and restarted meanwhile or
    /// afterwards.
    Restarts { first: usize, stopped: Duration, wait: Duration, second: usize },
}

/// Runs a storm in a cluster of all hosts that has quorum, and continues for some time after it.
pub fn pass(world: &mut World, dice: &mut Dice) {
    let storm = Storm::draw(world, dice);
    world.say(|| format!("STORM {storm:?}"));
    world.prompt.strict = true;
    storm.pass(world, dice);
    world.run_for(PROMPT * 2);
    world.heal();
    world.start_all();
    world.run_for(PROMPT * 2);
    world.prompt.strict = false;
}

impl Storm {
    fn draw(world: &World, dice: &mut Dice) -> Self {
        let hosts = world.hosts.len();
        let voters: Vec<usize> = dice.some(hosts, hosts).into_iter().filter(|&host| world.votes(host)).collect();
        let ms = Duration::from_millis;
        match dice.below(3) {
            1 if voters.len() > 2 => {
                // The remaining voters are a majority only with the flapping one.
                let killed = voters[1..=(voters.len() - 1) / 2].to_vec();
                Self::Needed { flapping: voters[0], killed }
            }
            2 if voters.len() > 2 => Self::Restarts {
                first: voters[0],
                stopped: dice.span(ms(500), ms(9000)),
                wait: dice.span(ms(0), ms(10_000)),
                second: voters[1],
            },
            _ => {
                let size = if dice.chance(0.5) { hosts } else { dice.between(1, hosts) };
                let (down, up) = (dice.span(ms(500), ms(5000)), dice.span(ms(200), ms(5000)));
                Self::Switches { hosts: dice.some(size, hosts), times: dice.between(1, 9), down, up }
            }
        }
    }

    fn pass(&self, world: &mut World, dice: &mut Dice) {
        match self {
            Self::Switches { hosts, times, down, up } => (0..*times).for_each(|_| world.flap(hosts, *down, *up)),
            Self::Needed { flapping, killed } => {
                (0..5).for_each(|_| world.flap(&[*flapping], PROMPT / 2, PROMPT / 2));
                world.run_for(dice.span(Duration::ZERO, PROMPT));
                killed.iter().for_each(|&host| world.crash(host));
            }
            Self::Restarts { first, stopped, wait, second } => {
                restart(world, dice, *first);
                world.run_for(dice.span(Duration::ZERO, PROMPT));
                world.pause(*first, *stopped, false);
                world.run_for(*wait);
                restart(world, dice, *second);
                world.run_for(stopped.saturating_sub(*wait));
            }
        }
    }
}

fn restart(world: &mut World, dice: &mut Dice, host: usize) {
    world.crash(host);
    world.run_for(dice.span(Duration::ZERO, Duration::from_millis(500)));
    world.start(host);
}
