//! The kinds of faults that the simulator injects.

use quorate_core::types::Duration;

use crate::rng::Rng;

/// A fault with a trigger. A trigger on a host's next write strikes in the middle of a transition, while a promise is
/// being stored. A trigger on the next start of a service there strikes in the middle of recovery.
#[derive(Clone, Debug, PartialEq)]
pub struct TriggeredFault {
    /// The host whose write or start is the trigger.
    pub host: usize,
    /// The extra duration of that write.
    pub write_delay: Duration,
    /// The delay from the trigger to the fault.
    pub delay: Duration,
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
    MoveSeat(usize, Duration, Option<Duration>),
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
    RestartIsolated(usize),
    /// A fault that the host's next write triggers.
    OnWrite(TriggeredFault),
    /// A fault that the next start of a service on the host triggers.
    OnLaunch(TriggeredFault),
    /// All network faults end.
    Heal,
}

impl TriggeredFault {
    /// Draws a trap for one of these hosts.
    pub fn draw(rng: &mut Rng, hosts: usize) -> Self {
        let pair = rng.sample(2, hosts);
        let (host, other) = (pair[0], *pair.last().unwrap_or(&pair[0]));
        let ms = Duration::from_millis;
        let fault = match rng.below(10) {
            0 | 1 => Fault::Crash(host),
            2 => Fault::Crash(other),
            3 => Fault::PowerCut,
            4 | 5 => Fault::RestartIsolated(host),
            6 => Fault::Pause(*rng.pick(&pair), rng.duration(ms(50), ms(6000))),
            7 => Fault::CutOneWay(host, other, None),
            8 => Fault::CutOneWay(other, host, None),
            _ => {
                let size = rng.between(1, hosts - 1);
                Fault::Split(rng.sample(size, hosts))
            }
        };
        let write = if rng.chance(0.5) { ms(0) } else { rng.duration(ms(0), ms(1500)) };
        let wait = if rng.chance(0.5) { rng.duration(ms(0), ms(20)) } else { rng.duration(ms(0), ms(400)) };
        Self { host, write_delay: write, delay: wait, fault: Box::new(fault) }
    }
}
