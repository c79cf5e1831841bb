//! The node, which joins the layers of the core: an effect of one layer becomes an event of the next. Only this module
//! knows all layers. *Integration* agrees on the members (the *view*), and a *grant* gives quorum to one view. A *seat*
//! is a node that represents a whole cluster in a cluster of clusters.
//!
//! ```text
//!   Event --> Channels --> Links --> Integration --> Quorum --> Coordination --> Recovery --> Publication
//!                ^           ^            |            |              |
//!                +-- orders -+------------+------------+--------------+          orders end as Effect
//! ```

mod api;
mod coordinate;
mod departure;
mod features;
mod fencing;
mod grant;
mod needed_links;
mod networks;
mod pace;
mod readiness;
mod recover;
mod seat;
mod status;
#[cfg(test)]
mod transition_tests;
mod urgency;

use alloc::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    format,
    string::String,
    sync::Arc,
    vec::Vec,
};

use rand_core::{Rng, SeedableRng};
use rand_pcg::Pcg32;

use departure::Departure;
use networks::NetworkMonitor;
use readiness::ReadinessState;
use seat::SavedSeat;

pub use api::{Command, DurableState, Effect, Event, LogEvent, Outcome, Publication, Timer};
pub use departure::{DepartureKind, DepartureVerdict};
pub use readiness::{NotReady, Readiness, StaleReason};

use crate::{
    channel::{self, ChannelId, Channels},
    coordination::{self, Coordination},
    database::ChangeKind,
    discovery::Discovery,
    integration::{self, Integration, NeededLink},
    link::{self, Links},
    quorum::{self, Quorum, QuorumSummary},
    recovery::Recovery,
    settings::{Settings, SettingsError},
    types::{Address, Duration, Epoch, Features, Instant, Loss, Network, NodeName, Now, ViewId, ViewRecord},
    wire::{Goodbye, Refusal},
};

/// Interval at which the addresses to dial are recomputed if nothing else causes it.
const RETARGET_INTERVAL: Duration = Duration::from_secs(1);
/// Time after its start in which a node yields to a forced cluster. A node that has run for longer was not lost, and
/// may be in use.
const SUPERSEDED_WITHIN: Duration = Duration::from_secs(60);

/// One node: all pure layers of an agent. It has a single owner, and no locks.
#[derive(Clone, Debug)]
pub struct Node {
    settings: Settings,
    channels: Channels,
    links: Links,
    discovery: Discovery,
    integration: Integration,
    quorum: Quorum,
    coordination: Coordination,
    recovery: Recovery,
    /// The grant and the voters that coordination and recovery know.
    quorum_summary: QuorumSummary,
    /// The links that integration needs, the voters that quorum needs links to, and all needed links.
    integration_links: BTreeMap<NodeName, NeededLink>,
    voter_peers: BTreeSet<NodeName>,
    needed_links: BTreeMap<NodeName, NeededLink>,
    departure: Departure,
    /// The end of the last promise of quorum to a client.
    promised_until: Instant,
    readiness_state: ReadinessState,
    pending: VecDeque<LayerEffect>,
    changed_nodes: BTreeSet<NodeName>,
    /// Commands that wait for a durable write: the request id, and the number of the write.
    pending_replies: Vec<(u64, u64)>,
    /// Recovery knows all changes of locks and other names up to the start of this epoch.
    names_epoch: Epoch,
    network_monitor: NetworkMonitor,
    /// The epoch and the view of the last published grant; none without quorum.
    granted: Option<(Epoch, ViewId)>,
    /// A view, and the features that all its members support.
    view_features: Option<(ViewId, Features)>,
    started_at: Instant,
    last_event_at: Instant,
    session_timers_run: bool,
    /// Time since which this node has lacked quorum or working coordination.
    unavailable_since: Option<Instant>,
    /// Number of the last write that is durable.
    durable_write: u64,
    /// Number of the first write which says that this node may give long votes; 0 if an earlier start has made it.
    long_votes_write: Option<u64>,
    /// Time at which the heartbeat last recomputed the addresses to dial.
    retargeted_at: Instant,
    /// The stored state from which this seat resumes.
    saved: Option<SavedSeat>,
    /// The last record of recovery that this node has proposed since its heartbeat.
    last_record: Option<ChangeKind>,
}

/// An effect of a layer, queued for the adjacent layer.
#[derive(Clone, Debug)]
enum LayerEffect {
    Channel(channel::Effect),
    Link(link::Effect),
    Integration(integration::Effect),
    Quorum(quorum::Effect),
    Coordination(coordination::Effect),
}

impl Node {
    /// A node that has not started. `seed` feeds its random choices (jitter only).
    ///
    /// # Errors
    /// [`SettingsError`] when a setting is out of range.
    pub fn new(settings: Settings, durable: DurableState, seed: u64) -> Result<Self, SettingsError> {
        settings.check()?;
        let networks = settings.endpoints.iter().map(|(network, _)| network.clone()).collect();
        let own = settings.endpoints.iter().map(|(_, address)| address.clone());
        let mut random = Pcg32::seed_from_u64(seed);
        let discovery = Discovery::new(own, random.next_u32());
        let mut channels = Channels::new(&settings, random);
        channels.set_uid(durable.cluster);
        channels.set_promised(durable.promised);
        channels.gate.features_used = durable.features_used;
        Ok(Self {
            discovery,
            channels,
            links: Links::new(networks, settings.first_number()),
            integration: Integration::new(
                &settings,
                durable.promised,
                durable.evictions,
                durable.cluster,
                durable.features_used,
            ),
            quorum: Quorum::new(&settings, durable.cluster).with_outdated_voters_index(durable.outdated_voters_index),
            recovery: Recovery::new(&settings),
            coordination: Coordination::new(&settings, durable.cluster, durable.promised),
            quorum_summary: QuorumSummary::default(),
            integration_links: BTreeMap::new(),
            voter_peers: BTreeSet::new(),
            needed_links: BTreeMap::new(),
            departure: Departure::Staying,
            promised_until: Instant::ZERO,
            readiness_state: ReadinessState::default(),
            pending: VecDeque::new(),
            changed_nodes: BTreeSet::new(),
            pending_replies: Vec::new(),
            names_epoch: Epoch::default(),
            network_monitor: NetworkMonitor::default(),
            granted: None,
            view_features: None,
            started_at: Instant::ZERO,
            last_event_at: Instant::ZERO,
            session_timers_run: false,
            unavailable_since: None,
            durable_write: 0,
            long_votes_write: durable.had_long_votes.then_some(0),
            retargeted_at: Instant::ZERO,
            saved: None,
            last_record: None,
            settings,
        })
    }

    /// Handles an event, and returns the effects. Never blocks.
    pub fn handle(&mut self, now: Now, event: Event, out: &mut Vec<Effect>) {
        // After a pause longer than a lease, the loss of quorum is published before any queued message is handled.
        // After a shorter pause the messages come first, since queued votes may extend the lease.
        if now.at.since(core::mem::replace(&mut self.last_event_at, now.at)) > self.settings.lease {
            self.publish_quorum(now, out);
        }
        match event {
            Event::Start => self.on_start(now, out),
            Event::Accepted { conn, network, remote } => {
                self.channel(|channels, out| channels.on_accepted(now.at, conn, network, remote, out));
            }
            Event::Connected { conn } => self.channel(|channels, out| channels.on_connected(now.at, conn, out)),
            Event::DialFailed { conn, loss } | Event::Closed { conn, loss } => {
                self.channel(|channels, out| channels.on_disconnected(now.at, conn, loss, out));
            }
            Event::Frame { conn, frame } => self.channel(|channels, out| channels.on_frame(now.at, conn, frame, out)),
            Event::Timer(timer) => self.on_timer(now, timer, out),
            Event::Persisted { number } => self.on_persisted(now, number, out),
            Event::Discovered { source, addresses } => self.on_discovered(now, source, addresses, out),
            Event::Carrier { dead } => self.on_carrier(now, dead, out),
            Event::Disk { fault, is_present } => {
                self.integration(|integration, out| integration.set_disk_fault(now, fault, is_present, out));
            }
            Event::Command(command) => self.on_command(now, command, out),
            Event::Process(fact) => {
                self.recovery(now, out, |recovery, out| recovery.on_process_event(now.at, fact, out))
            }
            Event::Consensus(fact) => self.quorum(|quorum, out| quorum.on_consensus_event(now, fact, out)),
        }
        self.drain_effects(now, out);
        self.update_pace();
        self.drain_effects(now, out);
        self.continue_records(now, out);
        self.publish_quorum(now, out);
        self.propagate_grant(now, out);
    }

    fn on_start(&mut self, now: Now, out: &mut Vec<Effect>) {
        self.started_at = now.at;
        self.integration(|integration, out| integration.on_start(now, out));
        self.quorum.on_start(now, self.long_votes_write.is_some());
        self.resume_seat(now, out);
        out.push(Effect::Arm { timer: Timer::Heartbeat, at: now.at + self.settings.heartbeat });
    }

    fn on_timer(&mut self, now: Now, timer: Timer, out: &mut Vec<Effect>) {
        match timer {
            Timer::Heartbeat => {
                self.update_view_features();
                let future_voters = self.quorum.future_voters();
                self.quorum.set_log_replicated(
                    future_voters.is_some_and(|future_voters| self.coordination.is_acked_by(&future_voters)),
                );
                // Quorum runs before the channels: lease updates are sent as heartbeats, which then need not be sent
                // again.
                self.quorum_with_reports(|quorum, report_of, out| quorum.on_timer(now, report_of, out));
                self.run_fencing(now, out);
                self.record_in_database(now);
                self.drain_effects(now, out);
                // The layers above must not act for a grant that has just ended.
                self.propagate_grant(now, out);
                self.update_urgency(now);
                // Votes and the rights of services need every heartbeat.
                let may_rest = !self.quorum.is_voter() && !self.recovery.has_units();
                self.channel(|channels, out| channels.on_timer(now.at, may_rest, out));
                let beats = self.channels.timer_beats();
                out.push(Effect::Arm { timer: Timer::Heartbeat, at: now.at + self.settings.heartbeat * beats });
                let distrust = self.channels.distrust_level();
                self.link(|links, out| links.on_timer(now.at, distrust + 1, out));
                if self.channels.is_greeting(now.at) {
                    self.integration.on_slow_greeting();
                }
                self.integration(|integration, out| integration.on_timer(now, beats, out));
                // A grant for a minority can get into the log while the majority continues with its state (S2). So
                // only a stable view with a valid lease counts as settled.
                let settled = self.is_settled() && self.quorum.granted(now).is_some();
                self.coordination(|coordination, out| coordination.on_timer(now.at, settled, out));
                self.sync_lease(now);
                self.sync_networks(now, out);
                self.sync_reserved();
                self.sync_tickets(now, out);
                if self.is_unavailable(now) {
                    self.recovery(now, out, |recovery, out| recovery.stop_without_primary(now.at, out));
                }
                self.recovery(now, out, |recovery, out| recovery.on_timer(now.at, out));
                if self.recovery.shutdown_time().is_some_and(|time| time <= now.at) {
                    self.on_leave(now, out);
                }
                self.advance_departure(now);
                if now.at.since(self.retargeted_at) >= RETARGET_INTERVAL {
                    self.retargeted_at = now.at;
                    self.update_targets(now.at);
                }
            }
            Timer::Silence => self.channel(|channels, out| channels.on_silence(now.at, out)),
            Timer::Batch => self.integration(|integration, out| integration.on_batch(now, out)),
            Timer::Transition(token) => {
                self.integration(|integration, out| integration.on_transition_timer(now, token, out));
            }
            Timer::Leave => self.integration(Integration::on_leave_timeout),
            Timer::Quorum => self.quorum(|quorum, out| quorum.on_deadline(now, out)),
            Timer::Round => self.coordination(|coordination, out| coordination.on_round(now.at, out)),
        }
    }

    fn on_persisted(&mut self, now: Now, number: u64, out: &mut Vec<Effect>) {
        self.durable_write = self.durable_write.max(number);
        let done = self.pending_replies.extract_if(.., |(_, write)| *write <= self.durable_write);
        out.extend(done.map(|(caller_id, _)| reply(caller_id, Outcome::Done)));
        self.integration(|integration, out| integration.on_persisted(now, number, out));
    }

    fn on_discovered(&mut self, now: Now, source: String, addresses: Vec<Address>, out: &mut Vec<Effect>) {
        if !self.discovery.set_source(source, addresses) {
            out.push(Effect::Log(LogEvent::LimitReached { name: "discovered addresses", limit: 4096 }));
        }
        self.update_targets(now.at);
    }

    fn on_command(&mut self, now: Now, command: Command, out: &mut Vec<Effect>) {
        match command {
            Command::Leave => self.on_leave(now, out),
            Command::Form => self.quorum.request_forming(),
            Command::Refound { caller_id } => {
                let result = self.quorum(|quorum, out| quorum.refound(now, out));
                out.push(reply(caller_id, result.map_or_else(Outcome::NotRefounded, Outcome::Refounded)));
            }
            Command::Coordinate { caller_id, request, wait_for } => {
                self.coordination(|coordination, out| coordination.submit(now.at, caller_id, request, wait_for, out));
            }
            Command::Cancel { caller_id } => self.coordination.forget_request(caller_id),
            Command::Register { id, spec } => self.on_register(now, id, spec, out),
            Command::Acknowledge { id, epoch, phase } => {
                self.recovery(now, out, |recovery, out| recovery.on_participant_done(now.at, id, epoch, phase, out));
            }
            Command::Unregister { id } => {
                self.recovery(now, out, |recovery, out| recovery.on_participant_leave(now.at, id, out))
            }
            Command::Direct { caller_id, directive } => self.direct(now, caller_id, directive, out),
            Command::Fencing(fact) => {
                self.recovery(now, out, |recovery, out| recovery.on_fence_event(now.at, fact, out))
            }
            Command::Tickets(rights) => self.recovery.on_ticket_rights(rights),
            Command::Site(state) => self.recovery(now, out, |recovery, out| recovery.on_site_state(now.at, state, out)),
            Command::SendRequest { caller_id, to, body } => {
                self.quorum(|quorum, out| quorum.send_request(caller_id, to, body, out))
            }
            Command::SendResponse { to, number, body } => {
                self.quorum(|quorum, out| quorum.send_response(to, number, body, out))
            }
            Command::Evict { name, reason, caller_id } if name != self.settings.identity.name => {
                self.evict(now, &name, true, reason, caller_id, out);
            }
            Command::Evict { caller_id, .. } => out.push(reply(caller_id, Outcome::SelfEviction)),
            Command::Readmit { name, caller_id } => self.evict(now, &name, false, String::new(), caller_id, out),
        }
    }

    fn evict(
        &mut self,
        now: Now,
        name: &NodeName,
        evicted: bool,
        reason: String,
        caller_id: u64,
        out: &mut Vec<Effect>,
    ) {
        let mut effects = Vec::new();
        match self.integration.evict(now, name, evicted, reason, &mut effects) {
            Ok(write) => self.pending_replies.push((caller_id, write)),
            Err(integration::EvictionError::WrongState) => out.push(reply(caller_id, Outcome::WrongState)),
            Err(integration::EvictionError::TooMany) => out.push(reply(caller_id, Outcome::TooMany)),
        }
        self.pending.extend(effects.into_iter().map(LayerEffect::Integration));
    }

    /// Carries effects from layer to layer until none is left.
    fn drain_effects(&mut self, now: Now, out: &mut Vec<Effect>) {
        while let Some(step) = self.pending.pop_front() {
            match step {
                LayerEffect::Channel(effect) => self.on_channel_effect(now, effect, out),
                LayerEffect::Link(effect) => self.on_link_effect(now, effect, out),
                LayerEffect::Integration(effect) => self.on_integration_effect(now, effect, out),
                LayerEffect::Quorum(effect) => self.on_quorum_effect(now, effect, out),
                LayerEffect::Coordination(effect) => self.on_coordination_effect(now, effect, out),
            }
        }
        let changed = core::mem::take(&mut self.changed_nodes);
        out.extend(changed.into_iter().map(|name| Effect::Publish(Publication::NodeChanged { name })));
    }

    fn channel(&mut self, action: impl FnOnce(&mut Channels, &mut Vec<channel::Effect>)) {
        let mut effects = Vec::new();
        action(&mut self.channels, &mut effects);
        self.pending.extend(effects.into_iter().map(LayerEffect::Channel));
    }

    fn link(&mut self, action: impl FnOnce(&mut Links, &mut Vec<link::Effect>)) {
        let mut effects = Vec::new();
        action(&mut self.links, &mut effects);
        self.pending.extend(effects.into_iter().map(LayerEffect::Link));
    }

    fn integration(&mut self, action: impl FnOnce(&mut Integration, &mut Vec<integration::Effect>)) {
        let mut effects = Vec::new();
        action(&mut self.integration, &mut effects);
        self.pending.extend(effects.into_iter().map(LayerEffect::Integration));
    }

    fn on_channel_effect(&mut self, now: Now, effect: channel::Effect, out: &mut Vec<Effect>) {
        match effect {
            channel::Effect::Dial { conn, address } => out.push(Effect::Dial { conn, address }),
            channel::Effect::Send { conn, frame } => out.push(Effect::Send { conn, frame }),
            channel::Effect::Close { conn } => out.push(Effect::Close { conn }),
            channel::Effect::Greeted { hello, dialled } => {
                self.discovery.on_hello(&hello, dialled);
                self.changed_nodes.insert(hello.identity.name.clone());
                self.update_targets(now.at);
            }
            channel::Effect::OwnAddress { address } => {
                self.discovery.on_own_address(address);
                self.update_targets(now.at);
            }
            channel::Effect::Up { id, hello, network, trusted_from } => {
                let (peer, path) = (hello.identity.clone(), describe_path(&id, network.as_ref()));
                out.push(Effect::Log(LogEvent::ChannelUp { peer, path }));
                self.link(|links, out| {
                    links.on_channel_up(now.at, id, &hello, network.as_ref(), trusted_from, out);
                });
            }
            channel::Effect::Down { id, peer, network, loss, hold } => {
                let (name, path) = (peer.name.clone(), describe_path(&id, network.as_ref()));
                out.push(Effect::Log(LogEvent::ChannelDown { peer, path, loss, hold }));
                self.link(|links, out| links.on_channel_down(now.at, &id, &name, loss, out));
            }
            channel::Effect::Unreachable { peer: owner, address, loss } => self.on_unreachable(&owner, &address, loss),
            channel::Effect::Trusted { id, peer } => {
                self.link(|links, out| links.on_channel_trusted(&id, &peer, out));
            }
            channel::Effect::TrustExpected { peer, at } => self.integration.on_link_expected(peer, at),
            channel::Effect::Fresh { id, peer, fresh } => {
                self.link(|links, out| links.on_channel_fresh(now.at, &id, &peer, fresh, out));
            }
            channel::Effect::PeerWantsLink { peer, wanted } => self.links.on_peer_wants(now.at, &peer, wanted),
            channel::Effect::Deliver { id, peer, frame } => {
                self.link(|links, out| links.on_frame(now.at, &id, &peer, frame, out));
            }
            channel::Effect::Refused { peer, remote, reason, text } => {
                out.push(Effect::Log(LogEvent::Refused { peer, remote, reason, text }));
            }
            channel::Effect::UnknownNode { peer, remote } => out.push(Effect::Log(LogEvent::Stranger { peer, remote })),
            channel::Effect::RefusedBy { remote, reason, text } => {
                self.readiness_state.is_evicted |= reason == Refusal::Evicted;
                out.push(Effect::Log(LogEvent::RefusedBy { remote, reason, text }));
            }
            // A node with quorum is up to date, so only a node without quorum accepts that it is outdated.
            channel::Effect::Outdated { newest } if self.quorum.granted(now).is_none() => {
                out.push(Effect::Outdated { newest });
            }
            // A seat yields at any time: two clusters of clusters would each let a site run the same services (H3).
            channel::Effect::Superseded
                if self.settings.seat.is_some() || now.at.since(self.started_at) < SUPERSEDED_WITHIN =>
            {
                out.push(Effect::Superseded);
            }
            channel::Effect::Outdated { .. } | channel::Effect::Superseded => {}
            channel::Effect::LeaseSent { peer, lease, vote } => self.quorum.on_lease_sent(now, &peer, lease, vote),
            channel::Effect::LeaseReceived { peer, lease, vote } => {
                self.quorum(|quorum, out| quorum.on_lease_received(now, &peer, lease, vote, out));
            }
            channel::Effect::ArmSilence { at } => out.push(Effect::Arm { timer: Timer::Silence, at }),
            channel::Effect::Distrust { late, level } => {
                self.integration.on_late(now, late);
                self.coordination.on_late(late);
                out.push(Effect::Log(LogEvent::Distrust { late, level }));
            }
            channel::Effect::HighLatency { peer, rtt, lease } => {
                out.push(Effect::Log(LogEvent::SlowPeer { peer, rtt, lease }))
            }
            channel::Effect::InvalidFrame { conn, reason: description } => {
                out.push(Effect::Log(LogEvent::InvalidMessage { conn, description }))
            }
        }
    }

    fn on_link_effect(&mut self, now: Now, effect: link::Effect, out: &mut Vec<Effect>) {
        match effect {
            link::Effect::Send { id, frame } => self.channel(|channels, out| channels.send(&id, frame, out)),
            link::Effect::OpenRelay { via, peer } => {
                self.channel(|channels, out| channels.open_relay(now.at, &via, &peer, out));
            }
            link::Effect::CloseChannel { id, goodbye } => {
                self.channel(|channels, out| channels.close(now.at, &id, goodbye, out));
            }
            link::Effect::Up { hello } => {
                self.readiness_state.is_evicted = false;
                out.push(Effect::Log(LogEvent::LinkUp { peer: hello.identity.clone() }));
                self.integration(|integration, out| integration.on_link_up(now, &hello, out));
                self.quorum(|quorum, out| quorum.on_link_up(now, &hello.identity, out));
                self.coordination(|coordination, out| coordination.on_link_up(now.at, &hello.identity, out));
                self.recovery(now, out, |recovery, out| recovery.on_link_up(now.at, &hello.identity.name, out));
            }
            link::Effect::Down { peer, losses, moved } => {
                let loss = losses.first().map_or(Loss::Reset, |(_, loss)| *loss);
                out.push(Effect::Log(LogEvent::LinkDown { peer: peer.clone(), loss }));
                if !moved {
                    self.integration(|integration, out| integration.on_link_down(now, &peer.name, losses, out));
                }
                self.quorum(|quorum, out| quorum.on_link_down(now, &peer, out));
            }
            link::Effect::Trusted { peer, trusted } => {
                let losses = self.links.get(&peer.name).map(link::Link::losses).unwrap_or_default();
                self.integration(|integration, out| {
                    integration.on_link_trusted(now, &peer.name, trusted, losses, out);
                });
            }
            link::Effect::Fresh { peer, fresh } => {
                self.integration(|integration, out| integration.on_link_fresh(now, peer, fresh, out));
            }
            link::Effect::Expected { peer, at } => self.integration.on_link_expected(peer, at),
            link::Effect::Deliver { peer, session, seq, payload } => {
                out.push(Effect::Log(LogEvent::Delivered { peer: peer.clone(), session, seq }));
                use crate::wire::Payload as P;
                match payload {
                    P::Coordination(message) => {
                        self.coordination(|coordination, out| coordination.on_message(now.at, &peer, message, out));
                    }
                    P::Recovery(message) => {
                        self.recovery(now, out, |recovery, out| recovery.on_message(now.at, &peer.name, message, out));
                    }
                    P::Quorum(_) | P::Consensus(_) | P::Request { .. } | P::Answer { .. } => {
                        self.quorum(|quorum, out| quorum.on_message(now, &peer, payload, out));
                    }
                    _ => self.integration(|integration, out| integration.on_message(now, &peer, payload, out)),
                }
            }
            link::Effect::Changed { peer } => {
                self.changed_nodes.insert(peer);
            }
        }
    }

    fn on_integration_effect(&mut self, now: Now, effect: integration::Effect, out: &mut Vec<Effect>) {
        use integration::Effect as I;
        match effect {
            I::Send { peer, payload } => self.link(|links, out| {
                links.send(now.at, &peer, payload, out);
            }),
            I::Persist { number, promised, evictions, cluster, features_used } => {
                self.channels.set_promised(promised);
                let outdated_voters_index = self.quorum.outdated_voters_index();
                let had_long_votes = self.stores_long_votes(number);
                let durable =
                    DurableState { promised, evictions, cluster, features_used, outdated_voters_index, had_long_votes };
                out.push(Effect::Persist { number, durable });
            }
            I::FeaturesUsed(features) => self.on_features_used(features, out),
            I::NeededLinks { links } => {
                self.integration_links = links;
                self.update_pace();
                self.update_needed_links(now.at);
            }
            I::DialNow { peer } => self.channel(|channels, out| channels.dial_now(now.at, &peer, out)),
            I::Refuse { evicted } => {
                for name in evicted.keys() {
                    self.channel(|channels, out| channels.close_peer(now.at, name, Goodbye::Evicted, out));
                    self.discovery.stop_searching(name);
                }
                self.channels.gate.evicted = evicted;
            }
            I::TransitionStarted { left, controller, summary } => {
                out.push(Effect::Publish(Publication::TransitionStarted { left, controller, summary }));
                self.quorum(|quorum, out| quorum.on_transition(now, out));
                self.recovery(now, out, |recovery, out| recovery.on_transition(now.at, out));
            }
            I::View { view, installed } => {
                if installed {
                    self.on_view(now.at, &view);
                    self.recovery.on_view(&view.id);
                }
                self.quorum(|quorum, out| quorum.on_view(now, &view, installed, out));
                out.push(Effect::Publish(Publication::View { view, installed }));
            }
            I::Stable { id, install } => {
                self.quorum(|quorum, out| quorum.on_stable(now, &id, out));
                out.push(Effect::Publish(Publication::Stable { id, install }));
            }
            I::Changed { name } => {
                self.changed_nodes.insert(name);
            }
            I::MapChanged { members } => out.push(Effect::Log(LogEvent::MapChanged { members })),
            I::Aborted { id, reason } => out.push(Effect::Log(LogEvent::TransitionGivenUp { id, why: reason })),
            I::ArmBatch { at } => out.push(Effect::Arm { timer: Timer::Batch, at }),
            I::ArmTransition { token, at } => out.push(Effect::Arm { timer: Timer::Transition(token), at }),
            I::ArmLeave { at } => out.push(Effect::Arm { timer: Timer::Leave, at }),
            I::Departed { confirmed } => {
                let mut effects = Vec::new();
                self.channels.close_all(now.at, &mut effects);
                for channel_effect in effects {
                    self.on_channel_effect(now, channel_effect, out);
                }
                self.pending.clear();
                out.push(Effect::Departed { confirmed });
            }
            I::LimitReached { name: limit_name, limit } => {
                out.push(Effect::Log(LogEvent::LimitReached { name: limit_name, limit }))
            }
        }
    }

    /// Handles an installed view: its members own their names, and lost members are searched for.
    fn on_view(&mut self, now: Instant, view: &Arc<ViewRecord>) {
        let previous = self.channels.gate.on_view(view);
        let previous = previous.iter().flat_map(|previous| &previous.members).map(|member| &member.identity.name);
        for name in previous.filter(|name| view.member(name).is_none()) {
            match self.integration.report(name) {
                Some(report) if report.leaving => self.discovery.stop_searching(name),
                Some(report) => {
                    let link = self.links.get(name);
                    let endpoints = link.map_or(&report.endpoints, |link| &link.hello().endpoints);
                    let addresses = endpoints.iter().map(|(_, address)| address.clone()).collect();
                    self.discovery.on_lost(name.clone(), addresses, link.is_some());
                }
                None => {}
            }
            self.changed_nodes.insert(name.clone());
        }
        for member in &view.members {
            self.discovery.stop_searching(&member.identity.name);
            self.changed_nodes.insert(member.identity.name.clone());
        }
        self.update_targets(now);
    }

    /// Returns the boot count and the number of a node's newest known report. All members converge on the same reports.
    #[must_use]
    pub fn newest_report(&self, name: &NodeName) -> Option<(u64, u64)> {
        self.integration.report(name).map(|report| (report.origin.boot.count, report.number))
    }

    /// The numbers of channels, dial targets, links, reports, requests and timers, for their limits (L1).
    #[must_use]
    pub fn table_sizes(&self) -> [(&'static str, usize); 6] {
        let (channels, targets) = self.channels.sizes();
        let [requests, clocks] = self.coordination.load();
        [
            ("channels", channels),
            ("targets", targets),
            ("links", self.links.count()),
            ("reports", self.integration.report_count()),
            requests,
            clocks,
        ]
    }
}

fn describe_path(id: &ChannelId, network: Option<&Network>) -> String {
    match (id.relay(), network) {
        (Some(via), _) => format!("relayed by {via}"),
        (None, Some(network)) => format!("{network}"),
        (None, None) => String::from("an unnamed network"),
    }
}

fn reply(caller_id: u64, outcome: Outcome) -> Effect {
    Effect::Reply { caller_id, outcome }
}
