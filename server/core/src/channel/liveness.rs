//! Heartbeat state of one channel: sent and echoed heartbeats, round-trip time and losses.

use super::clock::shorten_for_drift;
use crate::{
    types::{Duration, Instant},
    wire::{Beat, Validity, Vote},
};

/// Number of sent heartbeats whose times are remembered. Echoes of older heartbeats are not measured.
const SEND_HISTORY: u64 = 64;

/// Heartbeats of one channel, in both directions.
#[derive(Clone, Debug)]
pub struct Liveness {
    sent: u64,
    sent_at: [Instant; SEND_HISTORY as usize],
    last_echoed: u64,
    echoed_at: Instant,
    last_received: u64,
    received_at: Instant,
    rtt: Option<Duration>,
    /// One bit for each of the last 64 checks: whether an answer was overdue.
    overdue_bits: u64,
    checks: u32,
    /// When the next heartbeat is due.
    due: Instant,
    /// Heartbeat periods that are wanted by this end (`.0`) and by the other end (`.1`).
    periods: (Duration, Duration),
    /// Whether the other end must notice soon if this end falls silent.
    is_watched: bool,
    /// Whether the last heartbeat told the other end that this end watches it.
    is_watching: bool,
    /// Whether the other end was asked for faster heartbeats and has not answered since.
    speedup_pending: bool,
    /// The shortest period from which silence has counted since the last answer.
    shortest_period: Duration,
    /// How far the other end distrusts its timers.
    peer_distrust: u32,
}

/// The content of a heartbeat, except its numbers.
#[derive(Clone, Debug)]
pub struct BeatOptions {
    /// Whether the link is needed.
    pub wanted: bool,
    /// How far this node distrusts its timers.
    pub distrust: u32,
    /// Whether this end must notice soon if the other falls silent.
    pub prompt: bool,
    /// The heartbeat period that this end wants.
    pub period: Duration,
    /// Whether this end keeps its period even if the other end wants a longer one.
    pub full_rate: bool,
    /// A lease, shared with the other end.
    pub lease: Option<Validity>,
    /// This node's lease vote.
    pub vote: Option<Vote>,
}

impl Liveness {
    /// Creates the heartbeat state of a new channel.
    pub fn new(now: Instant) -> Self {
        Self {
            sent: 0,
            sent_at: [now; SEND_HISTORY as usize],
            last_echoed: 0,
            echoed_at: now,
            last_received: 0,
            received_at: now,
            rtt: None,
            overdue_bits: 0,
            checks: 0,
            due: now,
            periods: (Duration::ZERO, Duration::ZERO),
            is_watched: true,
            is_watching: false,
            speedup_pending: false,
            shortest_period: Duration::MAX,
            peer_distrust: 0,
        }
    }

    /// Returns the next heartbeat to send.
    pub fn next_beat(&mut self, now: Instant, options: BeatOptions) -> Beat {
        self.sent += 1;
        self.sent_at[(self.sent % SEND_HISTORY) as usize] = now;
        self.set_periods(now, (options.period, self.periods.1));
        self.is_watching = options.prompt;
        self.due = now + if options.full_rate { options.period } else { self.period() };
        let BeatOptions { wanted, distrust, prompt, period, full_rate: _, lease, vote } = options;
        let (seq, echo, held) = (self.sent, self.last_received, now.since(self.received_at));
        Beat { seq, echo, held, wanted, distrust, prompt, period, lease, vote, applied: 0 }
    }

    /// Returns the latest time on this end's clock that certainly lies before the other end sent this heartbeat; none
    /// if it echoes no remembered heartbeat.
    pub fn earliest_send_time(&self, beat: &Beat) -> Option<Instant> {
        let known = beat.echo > 0 && beat.echo <= self.sent && self.sent - beat.echo < SEND_HISTORY;
        known.then(|| self.sent_at[(beat.echo % SEND_HISTORY) as usize] + shorten_for_drift(beat.held))
    }

    /// Number of the other end's newest heartbeat.
    pub fn last_received(&self) -> u64 {
        self.last_received
    }

    /// Whether a heartbeat arrived within this span.
    pub fn received_within(&self, now: Instant, span: Duration) -> bool {
        self.last_received > 0 && now.since(self.received_at) <= span
    }

    /// When the next heartbeat is due.
    pub fn due(&self) -> Instant {
        self.due
    }

    /// Whether the next heartbeat is due.
    pub fn is_due(&self, now: Instant) -> bool {
        self.due <= now
    }

    /// Whether the other end must notice soon if this end falls silent.
    pub fn is_watched(&self) -> bool {
        self.is_watched
    }

    /// Whether the last heartbeat told the other end that this end watches it.
    pub fn is_watching(&self) -> bool {
        self.is_watching
    }

    /// How far the other end distrusts its timers.
    pub fn peer_distrust(&self) -> u32 {
        self.peer_distrust
    }

    /// Sets the periods of both ends. A shorter period has a shorter timeout, so silence counts from now. It does so once for
    /// each period until the next answer.
    fn set_periods(&mut self, now: Instant, periods: (Duration, Duration)) {
        let previous = self.period();
        self.periods = periods;
        if self.period() < previous.min(self.shortest_period) {
            self.shortest_period = self.period();
            self.echoed_at = self.echoed_at.max(now);
            self.due = self.due.min(now + self.period());
        }
    }

    /// Doubts that the channel works until the next answer, and asks for one.
    pub fn doubt(&mut self, now: Instant) {
        self.speedup_pending = true;
        self.due = now;
    }

    /// Requests heartbeats with at most this period, also from the other end once it receives the request. If the
    /// period was longer, silence counts from now; a repeated request before an answer does not restart it. Returns
    /// whether an answer is still needed to confirm that the channel works at this rate.
    pub fn speed_up(&mut self, now: Instant, period: Duration) -> bool {
        if self.period() > period && !core::mem::replace(&mut self.speedup_pending, true) {
            self.echoed_at = self.echoed_at.max(now);
        }
        self.periods.1 = self.periods.1.min(period);
        self.due = now;
        self.speedup_pending
    }

    /// Whether the other end was asked for faster heartbeats and has not answered since.
    pub fn is_speedup_pending(&self) -> bool {
        self.speedup_pending
    }

    /// Returns the longer of the heartbeat periods of the two ends.
    pub fn period(&self) -> Duration {
        self.periods.0.max(self.periods.1)
    }

    /// Handles a received heartbeat. Returns whether it answers a heartbeat that was unanswered so far.
    pub fn on_beat(&mut self, now: Instant, beat: &Beat) -> bool {
        if beat.seq > self.last_received {
            self.last_received = beat.seq;
            self.received_at = now;
            if beat.prompt && !self.is_watched {
                self.speed_up(now, beat.period);
            }
            self.set_periods(now, (self.periods.0, beat.period));
            self.peer_distrust = beat.distrust;
            self.is_watched = beat.prompt;
        }
        if beat.echo <= self.last_echoed || beat.echo > self.sent {
            return false;
        }
        if self.sent - beat.echo < SEND_HISTORY {
            let sample = now.since(self.sent_at[(beat.echo % SEND_HISTORY) as usize]).saturating_sub(beat.held);
            self.rtt = Some(self.rtt.map_or(sample, |rtt| (rtt * 7 + sample) / 8));
        }
        self.last_echoed = beat.echo;
        self.echoed_at = now;
        self.speedup_pending = false;
        self.shortest_period = Duration::MAX;
        true
    }

    /// When a heartbeat was answered last.
    pub fn echoed_at(&self) -> Instant {
        self.echoed_at
    }

    /// Returns the time since the last answer to a heartbeat.
    pub fn silence(&self, now: Instant) -> Duration {
        now.since(self.echoed_at)
    }

    /// Returns whether an answer is overdue by a whole heartbeat, and updates the share of overdue answers. Called at
    /// each heartbeat.
    pub fn check_overdue(&mut self, now: Instant) -> bool {
        let overdue = self.silence(now) > self.period() * 3 + self.rtt.unwrap_or_default() * 2;
        self.overdue_bits = self.overdue_bits << 1 | u64::from(overdue);
        self.checks = (self.checks + 1).min(64);
        overdue
    }

    /// Subtracts `span` from the silence, because this node slept and could receive nothing.
    pub fn discount_pause(&mut self, span: Duration) {
        self.echoed_at = self.echoed_at + span;
    }

    /// Smoothed round-trip time (gain 1/8, as in RFC 6298).
    pub fn rtt(&self) -> Option<Duration> {
        self.rtt
    }

    /// Share of the last 64 checks at which an answer was overdue.
    pub fn loss(&self) -> f64 {
        if self.checks == 0 { 0.0 } else { f64::from(self.overdue_bits.count_ones()) / f64::from(self.checks) }
    }
}

#[cfg(test)]
mod tests {
    use super::{BeatOptions, Liveness};
    use crate::types::{Duration, Instant};

    const MS: Duration = Duration::from_millis(1);
    const FAST: BeatOptions = BeatOptions {
        wanted: true,
        distrust: 0,
        prompt: true,
        period: Duration::from_millis(100),
        full_rate: true,
        lease: None,
        vote: None,
    };
    const SLOW: BeatOptions = BeatOptions { prompt: false, period: Duration::from_secs(1), full_rate: false, ..FAST };

    #[test]
    fn a_one_way_path_stays_silent_at_both_ends() {
        let start = Instant::ZERO;
        let (mut a, mut b) = (Liveness::new(start), Liveness::new(start));
        for n in 1..20u32 {
            let now = start + MS * 100 * n;
            let beat = a.next_beat(now, FAST);
            assert!(!b.on_beat(now, &beat), "what b sends never arrives, so nothing b sent is answered");
            b.next_beat(now, FAST);
        }
        let end = start + MS * 1900;
        assert_eq!(a.silence(end), MS * 1900);
        assert_eq!(b.silence(end), MS * 1900);
    }

    #[test]
    fn rtt_excludes_delay_at_the_peer() {
        let start = Instant::ZERO;
        let (mut a, mut b) = (Liveness::new(start), Liveness::new(start));
        let beat = a.next_beat(start, FAST);
        b.on_beat(start + MS * 3, &beat);
        let answer = b.next_beat(start + MS * 53, FAST);
        assert!(a.on_beat(start + MS * 57, &answer));
        assert_eq!(a.rtt(), Some(MS * 7));
        assert!(!a.on_beat(start + MS * 58, &answer), "the same echo again is no answer");
    }

    #[test]
    fn repeated_speed_up_does_not_restart_silence() {
        let mut a = Liveness::new(Instant::ZERO);
        let beat = Liveness::new(Instant::ZERO).next_beat(Instant::ZERO, SLOW);
        a.on_beat(Instant::ZERO, &beat);
        a.next_beat(Instant::ZERO, SLOW);
        for n in 1..20u32 {
            a.speed_up(Instant::ZERO + MS * 100 * n, MS * 100);
            a.next_beat(Instant::ZERO + MS * 100 * n, FAST);
            assert_eq!(a.period(), MS * 100);
            a.next_beat(Instant::ZERO + MS * 100 * n, SLOW);
        }
        assert_eq!(a.silence(Instant::ZERO + MS * 1900), MS * 1800);
    }

    #[test]
    fn v8_longer_period_of_both_ends_applies() {
        let (mut busy, mut other) = (Liveness::new(Instant::ZERO), Liveness::new(Instant::ZERO));
        let beat = busy.next_beat(Instant::ZERO, BeatOptions { period: MS * 9000, ..SLOW });
        other.on_beat(Instant::ZERO, &beat);
        other.next_beat(Instant::ZERO, SLOW);
        assert!(!other.is_due(Instant::ZERO + MS * 8999) && other.is_due(Instant::ZERO + MS * 9000));
        other.next_beat(Instant::ZERO, FAST);
        assert!(other.is_due(Instant::ZERO + MS * 100), "unless it wants them soon");
    }

    #[test]
    fn silence_counts_from_a_shorter_period_of_the_other_end() {
        let (mut a, mut hub) = (Liveness::new(Instant::ZERO), Liveness::new(Instant::ZERO));
        hub.on_beat(Instant::ZERO, &a.next_beat(Instant::ZERO, FAST));
        assert!(a.on_beat(Instant::ZERO, &hub.next_beat(Instant::ZERO, BeatOptions { period: MS * 9000, ..FAST })));
        let later = Instant::ZERO + MS * 8000;
        assert!(!a.on_beat(later, &hub.next_beat(later, FAST)), "no new answer");
        assert_eq!((a.period(), a.silence(later)), (MS * 100, Duration::ZERO));
    }

    #[test]
    fn echo_of_unsent_heartbeat_is_ignored() {
        let mut a = Liveness::new(Instant::ZERO);
        let mut hostile = Liveness::new(Instant::ZERO).next_beat(Instant::ZERO, FAST);
        hostile.echo = 7;
        assert!(!a.on_beat(Instant::ZERO + MS, &hostile));
    }
}
