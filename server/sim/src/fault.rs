//! The kinds of faults that the simulator injects.

use quorate_core::types::Duration;

use crate::dice::Dice;

/// A fault with a trigger. A trigger on a host's next write strikes in the middle of a transition, while a promise is
/// being stored. A trigger on the next start of a service there strikes in the middle of recovery.
#[derive(Clone, Debug, PartialEq)]
pub struct Trap {
    /// The host whose write or start is the trigger.
    pub host: usize,
    /// The extra duration of that write.
    pub write: Duration,
    /// The delay from the trigger to the fault.
    pub wait: Duration,
    /// The fault.
    pub fault: Box<Fault>,
}

/// A fault, or the repair of one.
#[derive(Clone, Debug, PartialEq)]
pub enum Fault {
    /// The agent is killed.
    Crash(usize),
    /// The agent is started.
    Start(usize),
    /// A machine loses power.
    PowerOff(usize),
    /// All machines lose power at once.
    PowerCut,
    /// The seat of a site moves to another machine after this time. The old machine may be frozen for a while, instead of
    /// killed.
    Move(usize, Duration, Option<Duration>),
    /// The agent is asked to leave.
    Leave(usize),
    /// The process is stopped for a while.
    Pause(usize, Duration),
    /// The machine is suspended for a while.
    Suspend(usize, Duration),
    /// Nothing gets from one host to another, on one network or on all.
    CutOneWay(usize, usize, Option<usize>),
    /// Nothing gets through between two hosts, on one network or on all.
    CutPair(usize, usize, Option<usize>),
    /// Nothing gets to or from a host on one network.
    CutNetwork(usize, usize),
    /// A partition: these hosts reach only each other, and so do the rest.
    Split(Vec<usize>),
    /// This share of the frames to and from a host is lost.
    Lossy(usize, f64),
    /// All frames to a host get this extra delay.
    Slow(usize, Duration),
    /// The host's disk takes up to this long to sync.
    SlowDisk(usize, Duration),
    /// The agent is killed, its host is cut off, and the agent is restarted. Alone, it may repeat actions that it has
    /// forgotten.
    Alone(usize),
    /// A fault that the host's next write triggers.
    Trap(Trap),
    /// A fault that the next start of a service on the host triggers.
    Ambush(Trap),
    /// All network faults end.
    Heal,
}

impl Trap {
    /// Draws a trap for one of these hosts.
    pub fn draw(dice: &mut Dice, hosts: usize) -> Self {
        let two = dice.some(2, hosts);
        let (host, other) = (two[0], *two.last().unwrap_or(&two[0]));
        let ms = Duration::from_millis;
        let fault = match dice.below(10) {
            0 | 1 => Fault::Crash(host),
            2 => Fault::Crash(other),
            3 => Fault::PowerCut,
            4 | 5 => Fault::Alone(host),
            6 => Fault::Pause(*dice.pick(&two), dice.span(ms(50), ms(6000))),
            7 => Fault::CutOneWay(host, other, None),
            8 => Fault::CutOneWay(other, host, None),
            _ => {
                let size = dice.between(1, hosts - 1);
                Fault::Split(dice.some(size, hosts))
            }
        };
        let write = if dice.chance(0.5) { ms(0) } else { dice.span(ms(0), ms(1500)) };
        let wait = if dice.chance(0.5) { dice.span(ms(0), ms(20)) } else { dice.span(ms(0), ms(400)) };
        Self { host, write, wait, fault: Box::new(fault) }
    }
}
