//! Types of views: their identity, their members, and the causes of their transitions.

use alloc::{string::String, sync::Arc, vec::Vec};
use core::{fmt, ops::Deref};

use super::{Duration, Identity, Loss, Network, NodeName, WallTime};

/// Counter that rises with every transition, and never falls, even across restarts (V2).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Incarnation(pub u64);

impl Incarnation {
    /// Returns the next incarnation.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl fmt::Debug for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// Identity of a view, totally ordered.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ViewId {
    /// Incarnation, which decides the order.
    pub incarnation: Incarnation,
    /// The member that coordinated the transition into the view.
    pub controller: NodeName,
}

impl fmt::Display for ViewId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.incarnation.0, self.controller)
    }
}

impl fmt::Debug for ViewId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// One member of a view.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Member {
    /// Its identity.
    pub identity: Identity,
    /// Incarnation of the view with which this boot entered the cluster.
    pub since: Incarnation,
    /// The labels and the API address of this boot (M2).
    pub details: Arc<MemberDetails>,
}

impl Member {
    /// Returns a member without details.
    #[must_use]
    pub fn new(identity: Identity, since: Incarnation) -> Self {
        Self { identity, since, details: Arc::default() }
    }
}

/// The labels and the address of a member.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct MemberDetails {
    /// Labels, in order of their keys.
    pub labels: Vec<(String, String)>,
    /// The address of its API, as `host:port`; empty if other members cannot reach it.
    pub api_address: String,
}

/// The members of a view, in rank order, with an index for look-up by name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Members {
    list: Vec<Member>,
    /// Positions in the list, sorted by name.
    by_name: Vec<u32>,
}

impl Members {
    /// The member of that name.
    #[must_use]
    pub fn get(&self, name: &NodeName) -> Option<&Member> {
        self.list.get(self.position(name)?)
    }

    /// Returns the position of the member of that name, in rank order.
    #[must_use]
    pub fn position(&self, name: &NodeName) -> Option<usize> {
        let index = self.by_name.binary_search_by(|&index| self.list[index as usize].identity.name.cmp(name)).ok()?;
        Some(self.by_name[index] as usize)
    }
}

impl From<Vec<Member>> for Members {
    fn from(list: Vec<Member>) -> Self {
        let mut by_name: Vec<u32> = (0..list.len() as u32).collect();
        by_name.sort_by(|&a, &b| list[a as usize].identity.name.cmp(&list[b as usize].identity.name));
        Self { list, by_name }
    }
}

impl FromIterator<Member> for Members {
    fn from_iter<I: IntoIterator<Item = Member>>(members: I) -> Self {
        members.into_iter().collect::<Vec<_>>().into()
    }
}

impl Deref for Members {
    type Target = [Member];

    fn deref(&self) -> &[Member] {
        &self.list
    }
}

impl<'a> IntoIterator for &'a Members {
    type Item = &'a Member;
    type IntoIter = core::slice::Iter<'a, Member>;

    fn into_iter(self) -> Self::IntoIter {
        self.list.iter()
    }
}

impl fmt::Debug for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.list.fmt(f)
    }
}

/// A view, with the causes and timings of its transition. Immutable once committed, and shared.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ViewRecord {
    /// Identity of the view.
    pub id: ViewId,
    /// Its members in rank order.
    pub members: Members,
    /// The views that its members had installed before, in order.
    pub parents: Vec<ViewId>,
    /// The causes of the transition.
    pub causes: Vec<Cause>,
    /// Wall clock of the controller at the commit.
    pub committed: WallTime,
    /// Time from the first sign of change until the controller's proposal for the members was steady.
    pub settle: Duration,
    /// Time from the start of the first phase until every member had left its old view.
    pub prepare: Duration,
    /// How many attempts the controller needed.
    pub attempts: u32,
}

impl ViewRecord {
    /// The member of that name.
    #[must_use]
    pub fn member(&self, name: &NodeName) -> Option<&Member> {
        self.members.get(name)
    }

    /// Whether exactly this boot is a member.
    #[must_use]
    pub fn contains(&self, identity: &Identity) -> bool {
        self.member(&identity.name).is_some_and(|member| member.identity == *identity)
    }
}

#[cfg(test)]
impl ViewRecord {
    /// Returns a view without causes and timings, for tests.
    pub(crate) fn plain(id: ViewId, members: Members, parents: Vec<ViewId>) -> Self {
        let (settle, prepare) = (Duration::ZERO, Duration::ZERO);
        Self { id, members, parents, causes: Vec::new(), committed: WallTime(0), settle, prepare, attempts: 1 }
    }
}

/// Reason why a node entered or left a view.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Cause {
    /// The kind of the cause.
    pub kind: CauseKind,
    /// The node that it concerns.
    pub name: NodeName,
    /// The observations of other nodes.
    pub sightings: Vec<Sighting>,
    /// For an eviction: the operator's reason.
    pub detail: String,
}

impl Cause {
    /// Returns a cause without observations.
    #[must_use]
    pub fn new(kind: CauseKind, name: &NodeName) -> Self {
        Self { kind, name: name.clone(), sightings: Vec::new(), detail: String::new() }
    }
}

/// A cause of a transition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum CauseKind {
    /// The node joined for the first time, or after it had left.
    Joined,
    /// The node joined with a new boot.
    Restarted,
    /// The node returned with the same boot.
    Returned,
    /// The other members lost contact with the node.
    Lost,
    /// The node left voluntarily.
    Left,
    /// An operator evicted the node.
    Evicted,
    /// The node could be reached, but did not answer a transition in time.
    Unresponsive,
    /// The same members had to agree again, because a transition was interrupted.
    Interrupted,
}

impl CauseKind {
    /// Returns whether the node is no member afterwards.
    #[must_use]
    pub fn is_departure(self) -> bool {
        matches!(self, Self::Lost | Self::Left | Self::Evicted | Self::Unresponsive)
    }
}

/// An observation of one node about another, on one channel.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Sighting {
    /// The observer.
    pub observer: NodeName,
    /// The network of the channel, if it had one.
    pub network: Option<Network>,
    /// The observation.
    pub loss: Loss,
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.name;
        match self.kind {
            CauseKind::Joined => write!(f, "{name} joined"),
            CauseKind::Restarted => write!(f, "{name} restarted"),
            CauseKind::Returned => write!(f, "{name} came back"),
            CauseKind::Lost => write!(f, "{name} was lost"),
            CauseKind::Left => write!(f, "{name} left"),
            CauseKind::Evicted => write!(f, "{name} was evicted"),
            CauseKind::Unresponsive => write!(f, "{name} did not answer a transition in time"),
            CauseKind::Interrupted => write!(f, "{name} had to repeat an interrupted transition"),
        }?;
        for (i, sighting) in self.sightings.iter().enumerate() {
            write!(f, "{}{}: {}", if i == 0 { ": " } else { "; " }, sighting.observer, sighting.loss)?;
            if let Some(network) = &sighting.network {
                write!(f, " on '{network}'")?;
            }
        }
        if !self.detail.is_empty() {
            write!(f, " ({})", self.detail)?;
        }
        Ok(())
    }
}
