//! Writes the core's log events. Those that need an operator's attention are warnings. Normal cluster events have
//! the level info. Details for developers have lower levels.

use quorate_agent_host::{
    logging::Throttle,
    problems::{Problems, Subject},
    warn_if,
};
use quorate_core::{
    LogEvent, Publication,
    quorum::NoQuorumReason,
    recovery::{FailureKind, RecoveryUpdate},
    settings::Forming,
    types::{Duration, NodeName, Voter},
    wire::{Refusal, UnitReport, UnitState},
};
use tracing::{debug, info, trace, warn};

/// Time for which a refusal is listed as a problem. Peers are dialled every few seconds, so a peer that has not refused
/// again for this long may accept the node.
const REFUSAL_TTL: Duration = Duration::from_secs(60);

/// The prefix of the problem keys for refusals of an evicted node. Once one member accepts the node, all members do.
const EVICTED_PREFIX: &str = "evicted ";
/// The prefix of the keys of refusals because of the name of this node.
const NAME_TAKEN_PREFIX: &str = "name taken at ";

/// Writes log events, and throttles the warnings that the same peers cause repeatedly.
#[derive(Debug)]
pub(super) struct EventLogger {
    throttle: Throttle,
    problems: Problems,
    /// Whether the node is a seat. Its peers reach it through a local proxy, so their addresses say nothing.
    is_seat: bool,
}

impl EventLogger {
    /// Creates the logger. Refusals by peers are also recorded in `problems`.
    pub(super) fn new(problems: Problems, is_seat: bool) -> Self {
        Self { throttle: Throttle::default(), problems, is_seat }
    }

    /// Writes a log event.
    pub(super) fn write(&self, event: &LogEvent) {
        match event {
            LogEvent::Stranger { peer, remote } => {
                let should_warn = self.throttle.should_log_each(remote.as_str(), peer.as_str());
                warn_if!(should_warn, %peer, %remote, "an unknown node has the address of a lost member: it joins only through its own seeds");
            }
            LogEvent::ChannelUp { peer, path } => info!(peer = %peer.name, path, "channel up"),
            LogEvent::ChannelDown { peer, path, loss, hold } => {
                info!(peer = %peer.name, path, %loss, ?hold, "channel down")
            }
            LogEvent::LinkUp { peer } => {
                info!(peer = %peer.name, "link up");
                self.problems.end_all(Subject::Refused, EVICTED_PREFIX);
                // A node with a new id is refused until the link to its old id is down. A real conflict is reported again.
                self.problems.end_all(Subject::Refused, NAME_TAKEN_PREFIX);
                self.problems.end_all(Subject::Peer, &format!("{} at ", peer.name));
            }
            LogEvent::LinkDown { peer, loss } => info!(peer = %peer.name, %loss, "link down"),
            LogEvent::Refused { peer, remote, reason, text } => {
                let (peer, remote) = (or_empty(peer.as_ref()), or_empty(remote.as_ref()));
                let host = remote.rsplit_once(':').map_or(remote.as_str(), |(host, _)| host);
                let should_warn = self.should_warn(*reason, &format!("{host} {peer}"), text);
                warn_if!(should_warn, peer, remote, ?reason, text, "peer refused");
                if needs_operator(*reason) {
                    let source = if peer.is_empty() { host.to_owned() } else { format!("{peer} at {host}") };
                    let text = format!(
                        "{} is refused: {text}",
                        if self.is_seat && !peer.is_empty() { &peer[..] } else { &source }
                    );
                    self.problems.begin_for(REFUSAL_TTL, Subject::Peer, &source, text);
                }
            }
            LogEvent::RefusedBy { remote, reason, text } => {
                let remote = or_empty(remote.as_ref());
                let should_warn = self.should_warn(*reason, &remote, text);
                warn_if!(should_warn, remote, ?reason, text, "refused by a peer");
                if !is_routine(*reason) {
                    // All members refuse an evicted node, each time from another port.
                    let remote = if *reason == Refusal::Evicted { "the cluster".to_owned() } else { remote };
                    let text = format!("{remote} refuses this node: {text}");
                    let problem_id = match reason {
                        Refusal::Evicted => format!("{EVICTED_PREFIX}{remote}"),
                        Refusal::NameTaken => format!("{NAME_TAKEN_PREFIX}{remote}"),
                        _ => remote,
                    };
                    self.problems.begin_for(REFUSAL_TTL, Subject::Refused, &problem_id, text);
                }
            }
            LogEvent::Distrust { late, level } => {
                warn!(?late, level, "timers on this machine run late: failure detection now allows peers more time");
            }
            LogEvent::SlowPeer { peer, rtt, lease } => {
                let lease = lease.as_millis().next_multiple_of(100);
                // Twice a lease leaves room for one lost heartbeat.
                let (rtt, silence) = (rtt.as_millis(), lease * 2);
                let should_warn = self.throttle.should_log_each(peer.as_str(), "far");
                warn_if!(
                    should_warn,
                    %peer,
                    "responses from this peer take {rtt} ms, so quorum may be lost at times: set quorum.lease to at least \
                     {lease}ms and timing.detect_timeout to at least {silence}ms on all nodes"
                );
            }
            LogEvent::MapChanged { members } => info!(?members, "the reachable nodes differ from the view"),
            LogEvent::TransitionGivenUp { id, why } => warn!(%id, why, "transition given up"),
            LogEvent::InvalidMessage { conn, description } => {
                debug!(conn = conn.0, what = description, "a peer sent an invalid message")
            }
            LogEvent::Delivered { peer, session, seq } => trace!(peer = %peer.name, session, seq, "message delivered"),
            LogEvent::LimitReached { name, limit } => {
                warn!(what = name, limit, "limit reached: the excess was dropped")
            }
        }
    }

    /// Whether a refusal is worth a warning: it is not routine, and was not logged for the same source a moment ago.
    fn should_warn(&self, reason: Refusal, source: &str, text: &str) -> bool {
        !is_routine(reason) && self.throttle.should_log_each(source, text)
    }
}

/// Logs the new set of voters.
pub(super) fn write_voters(voters: &[Voter]) {
    let voters: Vec<_> = voters.iter().map(|voter| voter.name.as_str()).collect();
    info!(?voters, "voters changed");
}

/// Logs a publication of the core.
pub(super) fn write_publication(publication: &Publication) {
    match publication {
        Publication::TransitionStarted { left, controller, summary } => {
            info!(
                left = or_empty(left.as_ref()),
                controller = or_empty(controller.as_ref()),
                summary,
                "transition started"
            );
        }
        Publication::View { view, installed: true, .. } => {
            let members: Vec<_> = view.members.iter().map(|member| member.identity.name.as_str()).collect();
            let causes: Vec<_> = view.causes.iter().map(ToString::to_string).collect();
            info!(view = %view.id, ?members, ?causes, attempts = view.attempts, "view installed");
        }
        Publication::View { view, .. } => info!(view = %view.id, "learned of an earlier view"),
        Publication::Stable { id, .. } => info!(view = %id, "view stable"),
        Publication::Quorum { granted: Some((epoch, view)), .. } => info!(%epoch, %view, "quorum granted"),
        Publication::Quorum { granted: None, lack } => {
            let lack = lack.as_ref().map_or_else(|| "unknown".to_owned(), describe_lack);
            warn!(lack = lack.as_str(), "no quorum");
        }
        Publication::Coordination(update) => trace!(revision = %update.revision, "sessions, names or barriers changed"),
        Publication::Recovery(recovery_update) => write_recovery(recovery_update),
        Publication::NodeChanged { name } => trace!(%name, "node changed"),
    }
}

/// Explains a lack of quorum. The text begins with the name of the reason, which log filters match.
fn describe_lack(lack: &NoQuorumReason) -> String {
    match lack {
        NoQuorumReason::Leaving => "Leaving: this node is leaving the cluster".to_owned(),
        NoQuorumReason::Unformed { expected: 0, .. } => "Unformed: waiting to join a cluster".to_owned(),
        NoQuorumReason::Unformed { forming: Forming::Never, .. } => {
            "Unformed: waiting to join a cluster, or for `quorate form`".to_owned()
        }
        NoQuorumReason::Unformed { expected, .. } => {
            format!("Unformed: waiting for {expected} nodes to form the cluster")
        }
        NoQuorumReason::Transition => "Transition: the members are agreeing on a new view".to_owned(),
        NoQuorumReason::Minority { missing, for_good } => {
            let names: Vec<_> = missing.iter().map(NodeName::as_str).collect();
            let suffix = if *for_good { "; too many have lost their data to regain a majority" } else { "" };
            format!("Minority: too few voters, missing {}{suffix}", names.join(", "))
        }
        NoQuorumReason::Pending => "Pending: waiting for the voters to grant quorum".to_owned(),
        NoQuorumReason::Renewing => "Renewing: waiting for the voters to grant quorum again".to_owned(),
    }
}

/// Logs an update from recovery.
fn write_recovery(recovery_update: &RecoveryUpdate) {
    match recovery_update {
        RecoveryUpdate::Unit(UnitReport { slot, state: UnitState::Failed, reason: why, .. }) => {
            warn!(%slot, why, "service failed")
        }
        RecoveryUpdate::Unit(UnitReport { slot, state: UnitState::Backoff, reason: why, tries, .. }) => {
            warn!(%slot, why, tries, "service failed, and is started again");
        }
        RecoveryUpdate::Unit(UnitReport { slot, state: state @ UnitState::Claiming, reason, .. })
            if reason.is_empty() =>
        {
            info!(%slot, ?state, why = "waits for its lock", "service");
        }
        RecoveryUpdate::Unit(UnitReport { slot, state, reason: why, .. }) => info!(%slot, ?state, why, "service"),
        RecoveryUpdate::Failure(kind, UnitReport { slot, reason: why, .. }) => match kind {
            FailureKind::Stop => warn!(%slot, why, "service fails to stop"),
            FailureKind::ConfirmedStop => warn!(%slot, "an operator has confirmed the end of a service"),
            FailureKind::Stray => {
                warn!(%slot, "a probe found a service that the agent has not started, and it is stopped")
            }
            FailureKind::Adoption => warn!(%slot, why, "service that a probe found has failed to become ready"),
            FailureKind::Kill => warn!(%slot, "service did not stop in time, and was killed"),
            FailureKind::WrongRole => warn!(%slot, "service is promoted without the role, and is demoted"),
            FailureKind::Run => {}
        },
        RecoveryUpdate::Removed(slot) => info!(%slot, "service ended"),
        RecoveryUpdate::Stage { epoch, stage } => info!(%epoch, ?stage, "recovery"),
    }
}

/// Whether a refusal is routine: the address was the node's own, or the peer is leaving.
fn is_routine(reason: Refusal) -> bool {
    matches!(reason, Refusal::Myself | Refusal::Leaving)
}

/// Whether a peer that is refused for this reason retries until an operator changes something on it. The exceptions: an
/// eviction is reported separately, an agent sets an old data folder aside by itself, and the sender of an invalid
/// Hello may be any program.
fn needs_operator(reason: Refusal) -> bool {
    !is_routine(reason) && !matches!(reason, Refusal::Evicted | Refusal::StaleBoot | Refusal::BadHello)
}

fn or_empty<T: ToString>(value: Option<&T>) -> String {
    value.map(T::to_string).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use quorate_agent_host::problems::Problems;
    use quorate_core::{
        LogEvent,
        types::{Address, Boot, Identity, NodeId, NodeName},
        wire::Refusal,
    };

    use super::EventLogger;

    #[tokio::test]
    async fn a_readmitted_node_is_no_longer_reported_as_refused() {
        let problems = Problems::default();
        let logger = EventLogger::new(problems.clone(), false);
        let refuse = |remote: &str, reason: Refusal| {
            logger.write(&LogEvent::RefusedBy { remote: Some(Address::new(remote)), reason, text: "why".into() });
        };
        refuse("n1:1", Refusal::Evicted);
        refuse("n2:1", Refusal::Evicted);
        refuse("n2:2", Refusal::Evicted);
        refuse("other:1", Refusal::WrongCluster);
        assert_eq!(problems.list().len(), 2);
        let name = NodeName::new("n1").expect("a name");
        logger.write(&LogEvent::LinkUp { peer: Identity { name, id: NodeId::default(), boot: Boot::default() } });
        let remaining: Vec<String> = problems.list().into_iter().map(|problem| problem.text).collect();
        assert_eq!(remaining, ["other:1 refuses this node: why"]);
    }
}
