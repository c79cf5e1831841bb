//! Storm scenarios: repeated faults that take quorum from all nodes. The nodes' memory of these faults must not keep
//! them apart once the networks are healthy again (Q5). `world/quorum_return.rs` checks continuously that quorum returns in
//! time.
//!
//! | fault | end state |
//! |---|---|
//! | switches flap: all links of some hosts, or of all, fail and heal in turn | the networks are healthy |
//! | a host flaps, and is held back | so many others are killed that it is needed |
//! | agents are killed and started, one of them also stopped for a while, in any order | all run |

use quorate_core::types::Duration;

use crate::{
    rng::Rng,
    world::{RETURN_LIMIT, World},
};

/// The kind of a storm.
#[derive(Clone, PartialEq, Debug)]
enum Storm {
    /// All links of these hosts fail and heal in turn.
    Switches { hosts: Vec<usize>, times: usize, down: Duration, up: Duration },
    /// A voter flaps, and then the hosts in `killed` are killed.
    FlappingVoter { flapping: usize, killed: Vec<usize> },
    /// An agent is killed, restarted, and paused for a while. A second agent is killed and restarted meanwhile or
    /// afterwards.
    Restarts { first: usize, stopped: Duration, wait: Duration, second: usize },
}

/// Runs a storm in a cluster of all hosts that has quorum, and continues for some time after it.
pub fn run(world: &mut World, rng: &mut Rng) {
    let storm = Storm::draw(world, rng);
    world.log(|| format!("STORM {storm:?}"));
    world.quorum_return.strict = true;
    storm.run(world, rng);
    world.run_for(RETURN_LIMIT * 2);
    world.heal();
    world.start_all();
    world.run_for(RETURN_LIMIT * 2);
    world.quorum_return.strict = false;
}

impl Storm {
    fn draw(world: &World, rng: &mut Rng) -> Self {
        let hosts = world.hosts.len();
        let voters: Vec<usize> = rng.sample(hosts, hosts).into_iter().filter(|&host| world.is_voter(host)).collect();
        let ms = Duration::from_millis;
        match rng.below(3) {
            1 if voters.len() > 2 => {
                // The remaining voters are a majority only with the flapping one.
                let killed = voters[1..=(voters.len() - 1) / 2].to_vec();
                Self::FlappingVoter { flapping: voters[0], killed }
            }
            2 if voters.len() > 2 => Self::Restarts {
                first: voters[0],
                stopped: rng.duration(ms(500), ms(9000)),
                wait: rng.duration(ms(0), ms(10_000)),
                second: voters[1],
            },
            _ => {
                let size = if rng.chance(0.5) { hosts } else { rng.between(1, hosts) };
                let (down, up) = (rng.duration(ms(500), ms(5000)), rng.duration(ms(200), ms(5000)));
                Self::Switches { hosts: rng.sample(size, hosts), times: rng.between(1, 9), down, up }
            }
        }
    }

    fn run(&self, world: &mut World, rng: &mut Rng) {
        match self {
            Self::Switches { hosts, times, down, up } => (0..*times).for_each(|_| world.flap(hosts, *down, *up)),
            Self::FlappingVoter { flapping, killed } => {
                (0..5).for_each(|_| world.flap(&[*flapping], RETURN_LIMIT / 2, RETURN_LIMIT / 2));
                world.run_for(rng.duration(Duration::ZERO, RETURN_LIMIT));
                killed.iter().for_each(|&host| world.crash(host));
            }
            Self::Restarts { first, stopped, wait, second } => {
                restart(world, rng, *first);
                world.run_for(rng.duration(Duration::ZERO, RETURN_LIMIT));
                world.pause(*first, *stopped, false);
                world.run_for(*wait);
                restart(world, rng, *second);
                world.run_for(stopped.saturating_sub(*wait));
            }
        }
    }
}

fn restart(world: &mut World, rng: &mut Rng, host: usize) {
    world.crash(host);
    world.run_for(rng.duration(Duration::ZERO, Duration::from_millis(500)));
    world.start(host);
}
