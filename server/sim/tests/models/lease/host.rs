//! A node of the lease model: the core's quorum layer, the contents of its heartbeats, and its timer.

use std::panic::{AssertUnwindSafe, catch_unwind};

use quorate_core::{
    Settings,
    channel::{BeatOptions, LeaseVote, Leases, Liveness, shorten_for_drift},
    quorum::{Effect, Quorum},
    types::{ClusterUid, Duration, Epoch, Identity, Instant, Now, Voter},
    wire::{Beat, Validity, Vote},
};

use crate::shared::identity;

/// The resolution of time.
pub const TICK: Duration = Duration::from_millis(1);
/// How long a lease lasts: two ticks, so that there is a moment within it.
const LEASE: Duration = Duration::from_millis(2);
/// The id of the only cluster.
pub const CLUSTER: ClusterUid = ClusterUid([1; 16]);

/// One node.
#[derive(Clone, Hash, Debug)]
pub struct Host {
    pub identity: Identity,
    /// The quorum layer, while the agent runs.
    pub quorum: Option<Quorum>,
    /// Whether the machine is suspended. Its clock keeps running.
    pub asleep: bool,
    /// The lease and the vote that its heartbeats carry.
    pub leases: Leases,
    /// The newest lease and the newest vote that were sent to the others.
    pub sent_epochs: [Option<Epoch>; 2],
    /// The deadline of the node's timer.
    pub due: Option<Instant>,
}

/// The contents of a delayed heartbeat.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Heartbeat {
    at: Instant,
    pub lease: Option<Validity>,
    pub vote: Option<Vote>,
}

impl Host {
    pub fn new(number: usize) -> Self {
        let identity = identity(number, 0);
        Self { identity, quorum: None, asleep: false, leases: Leases::default(), sent_epochs: [None; 2], due: None }
    }

    pub fn is_awake(&self) -> bool {
        self.quorum.is_some() && !self.asleep
    }

    pub fn voter(&self) -> Voter {
        Voter::from(&self.identity)
    }

    pub fn start(&mut self, number: usize, now: Now) {
        self.identity = identity(number, self.identity.boot.count + 1);
        // Waits that only reduce traffic are zero.
        let zero = Duration::ZERO;
        let settings = Settings {
            heartbeat: zero,
            lease: LEASE,
            slack: zero,
            ..Settings::new("model", self.identity.clone(), Vec::new())
        };
        let mut quorum = Quorum::new(&settings, Some(CLUSTER));
        quorum.on_start(now, false);
        self.quorum = Some(quorum);
    }

    pub fn crash(&mut self) {
        *self = Self { identity: self.identity.clone(), ..Self::new(0) };
    }

    /// Runs an action on the node, and applies the effects that concern the node itself. An error is a failed assertion
    /// of the core.
    pub fn act(&mut self, act: impl FnOnce(&mut Quorum, &mut Vec<Effect>)) -> Result<Vec<Effect>, String> {
        let Some(quorum) = &mut self.quorum else { return Ok(Vec::new()) };
        let mut effects = Vec::new();
        catch_unwind(AssertUnwindSafe(|| act(quorum, &mut effects))).map_err(|_| "the core panicked".to_owned())?;
        for effect in &effects {
            match effect {
                Effect::Leases(leases) => self.leases = leases.clone(),
                Effect::Arm { at } => self.due = Some(*at),
                _ => {}
            }
        }
        Ok(effects)
    }

    /// Whether there is a lease or a vote that has not been sent to the others.
    pub fn has_unsent(&self) -> bool {
        self.epochs().into_iter().zip(self.sent_epochs).any(|(epoch, sent)| epoch.is_some() && epoch != sent)
    }

    pub fn epochs(&self) -> [Option<Epoch>; 2] {
        let Leases { lease, vote: support } = &self.leases;
        [lease.as_ref().map(|lease| lease.epoch), support.as_ref().map(|support| support.epoch)]
    }

    /// Returns the contents of the next heartbeat to a peer, and the times at which its lease and its vote expire.
    pub fn heartbeat(&self, now: Instant, peer: &Identity) -> Option<(Heartbeat, Option<Instant>, Option<Instant>)> {
        let lease =
            self.leases.lease.as_ref().filter(|lease| lease.until > now && lease.recipients.contains(&peer.name));
        let support = self.leases.vote.as_ref().filter(|support| support.recipients.contains(&peer.name));
        let vote = |support: &LeaseVote| Vote {
            validity: Validity { epoch: support.epoch, left: support.length },
            voter_sets: support.voter_sets.clone(),
        };
        let heartbeat = Heartbeat {
            at: now,
            lease: lease.map(|lease| Validity { epoch: lease.epoch, left: lease.until.since(now) }),
            vote: support.map(vote),
        };
        let has_content = lease.is_some() || support.is_some();
        has_content.then(|| (heartbeat, lease.map(|lease| lease.until), support.map(|support| now + support.length)))
    }
}

impl Heartbeat {
    /// Returns the time from which a receiver that gets this heartbeat now counts its lease and vote, as the core
    /// computes it. That is at the earliest when the receiver sent the heartbeat that this one answers. Here the answer
    /// was immediate, so no lease time is lost.
    pub fn counts_from(&self, now: Instant) -> Instant {
        let options = BeatOptions {
            wanted: true,
            distrust: 0,
            prompt: true,
            period: TICK,
            full_rate: true,
            lease: None,
            vote: None,
        };
        let mut liveness = Liveness::new(self.at);
        let request = liveness.next_beat(self.at, options);
        let response =
            Beat { echo: request.seq, held: Duration::ZERO, lease: self.lease, vote: self.vote.clone(), ..request };
        liveness.on_beat(now, &response);
        liveness.earliest_send_time(&response).unwrap_or(Instant::ZERO)
    }
}

/// Returns the time at which a lease or a vote expires.
pub fn expiry(since: Instant, validity: Validity) -> Instant {
    since + shorten_for_drift(validity.left)
}
