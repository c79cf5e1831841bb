//! Status of a node for the API: plain values, built on request.

use alloc::{string::String, sync::Arc, vec::Vec};

use crate::types::{
    Address, Duration, Identity, Incarnation, Network, NodeName, Profile, Suffrage, ViewId, ViewRecord,
};

/// Progress of a node towards acting on a view.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ViewState {
    /// No view since the start.
    Forming,
    /// Between two views. No member may act on the old one (V3).
    Transition,
    /// The view is installed here.
    Installed,
    /// The view is installed at every member.
    Stable,
}

/// The view of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ViewStatus {
    /// The view installed last.
    pub view: Option<Arc<ViewRecord>>,
    /// Progress of the node with that view.
    pub state: ViewState,
}

/// Membership status of a node, as another node sees it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum MembershipState {
    /// In the view installed last.
    Member,
    /// Seen, but not in that view.
    Outsider,
    /// Leaving the cluster voluntarily.
    Leaving,
    /// Evicted by an operator.
    Evicted,
}

/// Status of another node or of this node, as known here.
#[derive(Clone, PartialEq, Debug)]
pub struct NodeStatus {
    /// Name of the node.
    pub name: NodeName,
    /// Identity of the node, if it was ever seen.
    pub identity: Option<Identity>,
    /// The relation of the node to this cluster.
    pub membership: MembershipState,
    /// Addresses that the node advertises.
    pub endpoints: Vec<(Network, Address)>,
    /// The link to the node; none for this node itself.
    pub link: Option<LinkStatus>,
    /// Incarnation with which the node's boot entered the cluster.
    pub since: Option<Incarnation>,
    /// The view that the node last reported as installed.
    pub view: Option<ViewId>,
    /// Whether the timers of the node have run late, so that it extends its timeouts.
    pub distrust: bool,
    /// Profile of the node.
    pub profile: Arc<Profile>,
    /// Voting role of the node.
    pub suffrage: Suffrage,
}

/// State of a link.
///
/// ```text
///   Down  --a channel is up-->            Reset
///   Reset --own number heard back-->      Up
///   Up    --peer starts a new session-->  Reset   (by way of Down, so that the layer above starts anew)
///   Up    --send queue full-->            Reset   (likewise)
///   any   --the last channel is down-->   Down
/// ```
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LinkState {
    /// No channel is up.
    Down,
    /// A channel is up; both ends are agreeing on numbers to start from.
    Reset,
    /// Messages flow.
    Up,
}

/// Status and statistics of a link.
#[derive(Clone, PartialEq, Debug)]
pub struct LinkStatus {
    /// Its state.
    pub state: LinkState,
    /// How long the link has been in that state.
    pub age: Duration,
    /// Whether the link has been stable for long enough that the peer counts as reached.
    pub trusted: bool,
    /// Messages sent and not yet acknowledged.
    pub unacknowledged: usize,
    /// Messages sent since the link came up, first transmissions only.
    pub sent: u64,
    /// Messages delivered since the link came up.
    pub received: u64,
    /// Messages sent again.
    pub retransmitted: u64,
    /// How often the link has failed since the start.
    pub failures: u64,
    /// Its channels, direct ones first.
    pub channels: Vec<ChannelStatus>,
}

/// State of a channel.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ChannelState {
    /// No connection.
    Down,
    /// Connected, no heartbeat answered yet.
    Greeted,
    /// Heartbeats are answered.
    Up,
}

/// Status and statistics of a channel.
#[derive(Clone, PartialEq, Debug)]
pub struct ChannelStatus {
    /// The network; none for a relayed channel.
    pub network: Option<Network>,
    /// Address of the peer; none for a relayed channel.
    pub remote: Option<Address>,
    /// The neighbour that relays; none for a direct channel.
    pub relay: Option<NodeName>,
    /// Its state.
    pub state: ChannelState,
    /// Smoothed round-trip time.
    pub rtt: Option<Duration>,
    /// Share of recent heartbeats without an answer in time, 0 to 1.
    pub loss: f64,
    /// Whether the channel carries the link's messages now.
    pub active: bool,
    /// Whether the channel has been stable for long enough to count as working.
    pub trusted: bool,
    /// How long the channel must still stay healthy before it counts.
    pub remaining_damping: Duration,
    /// Number of recent failures.
    pub failures: u32,
    /// The reason of the last failure, as text.
    pub last_failure: Option<String>,
}
