//! The checks of the handshake, the same at both ends.
//!
//! A *start* is one run of an agent, numbered by its boot count. A *seat* is the node that represents a site in a
//! cluster of sites. When it moves to another machine, it keeps its identity and gets a higher epoch.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    sync::Arc,
};

use crate::{
    types::{Address, Boot, ClusterUid, Epoch, Features, Identity, Incarnation, NodeId, NodeName, ViewRecord},
    wire::{Hello, MAX_VERSION, MIN_VERSION, Refusal},
};

/// Maximum number of nodes whose last start is remembered (L1).
const MAX_KNOWN_NODES: usize = 16_384;

/// State that the checks of the handshake use.
#[derive(Clone, Debug)]
pub struct Gate {
    cluster: Arc<str>,
    me: Identity,
    /// Uid of the cluster that this node has joined.
    pub uid: Option<ClusterUid>,
    /// Evicted names with the operator's reasons.
    pub evicted: BTreeMap<NodeName, String>,
    /// The current view. The names of its members are taken.
    pub view: Option<Arc<ViewRecord>>,
    /// The features that the cluster uses.
    pub features_used: Features,
    /// Whether this node is leaving.
    pub leaving: bool,
    /// Whether this node has quorum.
    pub has_quorum: bool,
    /// The dialled addresses that come from the configuration, each with the lost member that had it. Only that name is
    /// accepted there; with `None`, any node is.
    pub seeds: BTreeMap<Address, Option<NodeName>>,
    /// The nodes to which links are needed.
    pub wanted: BTreeSet<NodeId>,
    /// The last start of each node that was in a view with this one.
    last_starts: BTreeMap<NodeName, KnownStart>,
    /// The last start of each data folder, from before this node started.
    pub stored_starts: BTreeMap<NodeId, Boot>,
    /// The newest known seat of each site, by the site's id.
    seats: BTreeMap<NodeId, Epoch>,
}

/// A start of a node.
#[derive(Clone, Copy, Debug)]
struct KnownStart {
    id: NodeId,
    boot: Boot,
    /// Incarnation of the last view that contained the node. The node has promised at least this one.
    view: Incarnation,
}

impl Gate {
    /// Creates the gate of a node that has no view yet.
    pub fn new(cluster: Arc<str>, me: Identity) -> Self {
        let (evicted, last_starts, seats) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        let (features_used, seeds, wanted, stored_starts) = <_>::default();
        Self {
            cluster,
            me,
            seeds,
            wanted,
            uid: None,
            evicted,
            view: None,
            features_used,
            leaving: false,
            has_quorum: false,
            last_starts,
            stored_starts,
            seats,
        }
    }

    /// Records a newly installed view, and the starts of its members. Returns the previous view.
    pub fn on_view(&mut self, view: &Arc<ViewRecord>) -> Option<Arc<ViewRecord>> {
        for Identity { name, id, boot } in view.members.iter().map(|member| &member.identity) {
            let start = KnownStart { id: *id, boot: *boot, view: view.id.incarnation };
            if let Some(known) = self.last_starts.get_mut(name) {
                if known.boot <= start.boot {
                    *known = start;
                }
            } else if self.last_starts.len() < MAX_KNOWN_NODES {
                self.last_starts.insert(name.clone(), start);
            }
        }
        self.view.replace(view.clone())
    }

    /// Returns the newest known start of a node that connects with an older start. Returns none without quorum, since
    /// the old start may be needed then. Also returns none for a seat, which takes its start from its site.
    pub fn newest_start(&self, hello: &Hello, reason: Refusal) -> Option<u64> {
        let known = self.last_start(&hello.identity).filter(|_| self.has_quorum && reason == Refusal::StaleBoot);
        known.filter(|_| hello.seat.is_none()).map(|start| start.boot.count)
    }

    fn last_start(&self, &Identity { ref name, id, .. }: &Identity) -> Option<KnownStart> {
        let stored = || self.stored_starts.get(&id).map(|&boot| KnownStart { id, boot, view: Incarnation::default() });
        self.last_starts.get(name).copied().or_else(stored)
    }

    /// Whether the node that answers at a dialled address is unknown, so that the channel must be dropped. Another
    /// machine may get the address of a lost member without wanting to join. A joining node dials its own seeds.
    pub fn is_unknown_node(&self, hello: &Hello, address: &Address) -> bool {
        let peer = &hello.identity;
        let was_member = self.last_starts.get(&peer.name).is_some_and(|start| start.id == peer.id);
        let is_of_cluster = hello.uid.is_some() && hello.uid == self.uid;
        let is_seed = self.seeds.get(address).is_some_and(|lost| lost.as_ref().is_none_or(|name| *name == peer.name));
        !(is_of_cluster || was_member || self.wanted.contains(&peer.id) || is_seed)
    }

    /// Records the epoch of an accepted seat.
    pub fn on_seat(&mut self, hello: &Hello) {
        let id = hello.identity.id;
        if let Some(epoch) = hello.seat.filter(|_| self.seats.len() < MAX_KNOWN_NODES || self.seats.contains_key(&id)) {
            self.seats.insert(id, epoch);
        }
    }

    /// Returns the newest known seat of the sender's site.
    fn newest_seat(&self, hello: &Hello) -> Option<Epoch> {
        self.seats.get(&hello.identity.id).copied()
    }

    /// Checks the identity of the other end. `live` is the identity on an open channel to a node of this name, and
    /// `is_responsive` is whether that node has just sent a heartbeat.
    pub fn check(&self, hello: &Hello, live: Option<&Identity>, is_responsive: bool) -> Result<(), (Refusal, String)> {
        let peer = &hello.identity;
        if hello.min_version > MAX_VERSION || hello.max_version < MIN_VERSION {
            let (min, max) = (hello.min_version, hello.max_version);
            let text = format!("no common protocol version: {min} to {max} against {MIN_VERSION} to {MAX_VERSION}");
            return Err((Refusal::ProtocolVersion, text));
        }
        if hello.cluster != self.cluster {
            let text = format!("the cluster names differ: {:?} and {:?}", hello.cluster, self.cluster);
            return Err((Refusal::WrongCluster, text));
        }
        let member_identity = || Some(&self.view.as_ref()?.member(&peer.name)?.identity);
        if let (Some(theirs), Some(ours)) = (hello.uid, self.uid)
            && theirs != ours
        {
            // A member of the view is not refused: it is about to join the forced cluster.
            if ours.supersedes(theirs) && member_identity().is_none_or(|member_identity| member_identity.id != peer.id)
            {
                // The data folders of a site also hold the site's own data.
                let remedy =
                    if hello.seat.is_some() { "change above.rejoin on the agents" } else { "empty the data folder" };
                let text = format!("the forced cluster {ours} has replaced {theirs}: {remedy} of {}", peer.name);
                return Err((Refusal::Superseded, text));
            }
            let name = &self.cluster;
            let text = format!(
                "there are two clusters {name:?}, with uids {theirs} and {ours}: they were formed separately and never merge"
            );
            return Err((Refusal::ForeignCluster, text));
        }
        let missing = self.features_used.without(hello.features);
        if !missing.is_empty() {
            let text = format!("the cluster uses {missing}, which {} does not support: upgrade it", peer.name);
            return Err((Refusal::ProtocolVersion, text));
        }
        if *peer == self.me {
            return Err((Refusal::Myself, String::from("the address belongs to this agent itself")));
        }
        if let Some(reason) = self.evicted.get(&peer.name) {
            let at = if hello.seat.is_some() { format!("--at {} ", self.cluster) } else { String::new() };
            let text = format!("{0} was evicted ({reason}); `quorate {at}readmit {0}` lifts the eviction", peer.name);
            return Err((Refusal::Evicted, text));
        }
        if self.leaving {
            return Err((Refusal::Leaving, format!("{} is leaving the cluster", self.me.name)));
        }
        if let (Some(old), Some(new)) = (hello.seat, self.newest_seat(hello))
            && old < new
        {
            let text =
                format!("another node represents the site {} since its epoch {new}: epoch {old} is over", peer.name);
            return Err((Refusal::StaleBoot, text));
        }
        let name_owner = if peer.name == self.me.name { Some(&self.me) } else { live.or_else(member_identity) };
        name_owner.map_or(Ok(()), |name_owner| check_name(peer, name_owner))?;
        let running = if peer.name == self.me.name { Some(&self.me) } else { live.filter(|_| is_responsive) };
        if running.is_some_and(|running| running.id == peer.id && running.boot != peer.boot) {
            let text =
                format!("{} is already running with a copy of this data folder: stop one of the two agents", peer.name);
            return Err((Refusal::NameTaken, text));
        }
        let has_moved = self.newest_seat(hello).is_some_and(|known| hello.seat > Some(known));
        self.last_start(peer).map_or(Ok(()), |known| check_start(hello, known, has_moved))
    }
}

/// Refuses a node that returns in an earlier state: its data folder is an old copy, or was created with a slow clock.
/// `has_moved` is true for a seat that continues on another machine, whose promise is checked as after a restart.
fn check_start(hello: &Hello, known: KnownStart, has_moved: bool) -> Result<(), (Refusal, String)> {
    let peer = &hello.identity;
    let (name, old, new) = (&peer.name, peer.boot.count, known.boot.count);
    if old < new || old == new && peer.boot.id != known.boot.id {
        let text = format!("the data folder of {name} is an old copy: it was made before start {new} of that node");
        return Err((Refusal::StaleBoot, text));
    }
    // A copy of the folder that was made since the last start passes the check above, so check its promise too. The
    // same start is exempt: its hello may be delayed, and older than its last promise.
    let is_later = peer.id == known.id && (peer.boot != known.boot || has_moved);
    if is_later && Incarnation::default() < hello.promised && hello.promised < known.view {
        let (promised, view) = (hello.promised.0, known.view.0);
        let text =
            format!("the data folder of {name} is an old copy: it ends at view {promised}, earlier than view {view}");
        return Err((Refusal::StaleBoot, text));
    }
    Ok(())
}

/// If two identities have one name, the newcomer is refused. A later boot of the same data folder is the same node.
fn check_name(peer: &Identity, name_owner: &Identity) -> Result<(), (Refusal, String)> {
    let name = &peer.name;
    if peer.id != name_owner.id {
        let text = format!("another node already has the name {name}: set a different node_name");
        return Err((Refusal::NameTaken, text));
    }
    if peer.boot.count == name_owner.boot.count && peer.boot.id != name_owner.boot.id {
        let text = format!(
            "{name} is already running with a copy of this data folder: keep one agent, and start the other with an empty folder"
        );
        return Err((Refusal::NameTaken, text));
    }
    if peer.boot.count < name_owner.boot.count {
        let (old, new) = (peer.boot.count, name_owner.boot.count);
        let text = format!("start {old} of {name} has ended: start {new} of the same data folder is known");
        return Err((Refusal::StaleBoot, text));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use alloc::{string::ToString, sync::Arc, vec};

    use super::Gate;
    use crate::{
        types::{
            Address, Boot, ClusterUid, Epoch, Features, Identity, Incarnation, Member, NodeId, NodeName, ViewId,
            ViewRecord,
        },
        wire::{Hello, MAX_VERSION, MIN_VERSION, Refusal},
    };

    fn identity(name: &str, id: u8, count: u64) -> Identity {
        let boot = Boot { count, id: [u8::try_from(count).unwrap(); 16] };
        Identity { name: NodeName::new(name).unwrap(), id: NodeId([id; 16]), boot }
    }

    fn hello(identity: Identity) -> Hello {
        Hello {
            min_version: MIN_VERSION,
            max_version: MAX_VERSION,
            cluster: Arc::from("c"),
            uid: None,
            promised: Incarnation::default(),
            identity,
            endpoints: vec![],
            network: None,
            features: Features::known(),
            seat: None,
        }
    }

    fn gate() -> Gate {
        let mut gate = Gate::new(Arc::from("c"), identity("me", 1, 1));
        install_view(&mut gate, 1, &[identity("peer", 2, 5)]);
        gate.evicted.insert(NodeName::new("bad").unwrap(), "broken disk".to_string());
        gate
    }

    fn install_view(gate: &mut Gate, incarnation: u64, members: &[Identity]) {
        let id = ViewId { incarnation: Incarnation(incarnation), controller: NodeName::new("me").unwrap() };
        let members = members.iter().map(|identity| Member::new(identity.clone(), Incarnation(1)));
        gate.on_view(&Arc::new(ViewRecord::plain(id, members.collect(), vec![])));
    }

    fn refusal_by(gate: &Gate, hello: &Hello) -> Option<Refusal> {
        gate.check(hello, None, false).err().map(|(reason, _)| reason)
    }

    fn refusal(hello: &Hello) -> Option<Refusal> {
        refusal_by(&gate(), hello)
    }

    #[test]
    fn each_mismatch_has_its_own_refusal() {
        let good = hello(identity("new", 3, 1));
        assert_eq!(refusal(&good), None);
        assert_eq!(
            refusal(&Hello { min_version: MAX_VERSION + 1, max_version: MAX_VERSION + 2, ..good.clone() }),
            Some(Refusal::ProtocolVersion)
        );
        assert_eq!(refusal(&Hello { cluster: Arc::from("d"), ..good }), Some(Refusal::WrongCluster));
        assert_eq!(refusal(&hello(identity("me", 1, 1))), Some(Refusal::Myself));
        assert_eq!(refusal(&hello(identity("me", 9, 1))), Some(Refusal::NameTaken));
        assert_eq!(refusal(&hello(identity("bad", 4, 1))), Some(Refusal::Evicted));
    }

    #[test]
    fn d4_only_earlier_clusters_of_a_forced_one_are_superseded() {
        for first in [0, 0x7f, 0xff].map(|byte| ClusterUid([byte; 16])) {
            let [second, rival] = [1, 2].map(|byte| first.successor(ClusterUid([byte; 16])));
            let third = second.successor(ClusterUid([3; 16]));
            let check = |ours, theirs, peer| {
                let hello = Hello { uid: Some(theirs), ..hello(peer) };
                Gate { uid: Some(ours), ..gate() }.check(&hello, None, false).unwrap_err().0
            };
            for (ours, theirs) in [(second, first), (third, first)] {
                assert_eq!(check(ours, theirs, identity("lost", 3, 1)), Refusal::Superseded);
                assert_eq!(check(ours, theirs, identity("peer", 2, 5)), Refusal::ForeignCluster, "a member");
            }
            for (ours, theirs) in [(first, second), (second, rival), (second, ClusterUid([9; 16]))] {
                assert_eq!(check(ours, theirs, identity("lost", 3, 1)), Refusal::ForeignCluster);
            }
        }
    }

    #[test]
    fn unknown_node_is_accepted_only_at_a_configured_address() {
        let (mut gate, address) = (gate(), Address::new("lost:1"));
        gate.uid = Some(ClusterUid([1; 16]));
        let (unknown, same_name) = (hello(identity("new", 3, 1)), hello(identity("peer", 7, 1)));
        assert!(gate.is_unknown_node(&unknown, &address) && gate.is_unknown_node(&same_name, &address));
        assert!(!gate.is_unknown_node(&hello(identity("peer", 2, 6)), &address), "a member that has restarted");
        assert!(!gate.is_unknown_node(&Hello { uid: gate.uid, ..unknown.clone() }, &address), "a node of this cluster");
        gate.wanted.insert(same_name.identity.id);
        assert!(!gate.is_unknown_node(&same_name, &address), "it has joined through another member");
        gate.wanted.clear();
        gate.seeds.insert(address.clone(), Some(same_name.identity.name.clone()));
        assert!(
            gate.is_unknown_node(&unknown, &address) && !gate.is_unknown_node(&same_name, &address),
            "a seed that is lost"
        );
        gate.seeds.insert(address.clone(), None);
        assert!(!gate.is_unknown_node(&unknown, &address));
    }

    #[test]
    fn g3_a_node_that_lacks_a_feature_in_use_is_refused() {
        let (current, mut gate) = (hello(identity("new", 3, 1)), gate());
        let earlier = Hello { features: Features::default(), ..current.clone() };
        assert_eq!(refusal(&earlier), None, "no feature is in use");
        gate.features_used = Features::known();
        assert_eq!((refusal_by(&gate, &current), refusal_by(&gate, &earlier)), (None, Some(Refusal::ProtocolVersion)));
    }

    #[test]
    fn a_name_belongs_to_one_data_folder_and_its_latest_start() {
        assert_eq!(refusal(&hello(identity("peer", 2, 6))), None);
        assert_eq!(refusal(&hello(identity("peer", 2, 5))), None);
        assert_eq!(refusal(&hello(identity("peer", 2, 4))), Some(Refusal::StaleBoot));
        assert_eq!(refusal(&hello(identity("peer", 7, 6))), Some(Refusal::NameTaken));
        let mut copied = identity("peer", 2, 5);
        copied.boot.id = [99; 16];
        assert_eq!(refusal(&hello(copied)), Some(Refusal::NameTaken));
    }

    #[test]
    fn u5_old_data_folder_is_refused_after_its_node_left() {
        let mut gate = gate();
        install_view(&mut gate, 2, &[]);
        let check = |gate: &Gate, id, count| {
            let hello = hello(identity("peer", id, count));
            let reason = refusal_by(gate, &hello);
            (reason, reason.and_then(|reason| gate.newest_start(&hello, reason)))
        };
        assert_eq!(check(&gate, 2, 4), (Some(Refusal::StaleBoot), None), "without quorum it may be needed");
        gate.has_quorum = true;
        assert_eq!(check(&gate, 2, 4), (Some(Refusal::StaleBoot), Some(5)));
        assert_eq!(check(&gate, 7, 4), (Some(Refusal::StaleBoot), Some(5)), "a new folder of a clock that is behind");
        assert_eq!((check(&gate, 2, 6), check(&gate, 7, 6)), ((None, None), (None, None)));
    }

    #[test]
    fn u5_a_copy_that_is_older_than_a_promise_is_refused_whatever_its_start() {
        let mut gate = gate();
        gate.has_quorum = true;
        install_view(&mut gate, 7, &[identity("peer", 2, 5)]);
        gate.view = None;
        let check = |id, count, promised| {
            refusal_by(&gate, &Hello { promised: Incarnation(promised), ..hello(identity("peer", id, count)) })
        };
        assert_eq!((check(2, 6, 6), check(2, 6, 7), check(2, 6, 9)), (Some(Refusal::StaleBoot), None, None));
        assert_eq!(check(3, 6, 1), None, "a new folder");
        assert_eq!(check(2, 5, 6), None, "the same start, which said this before it promised the view");
    }

    #[test]
    fn h1_earlier_seat_is_refused_without_newest_start() {
        let mut gate = gate();
        gate.has_quorum = true;
        let seat = |epoch| Hello { seat: Some(Epoch(epoch)), ..hello(identity("peer", 2, 5)) };
        assert_eq!(refusal_by(&gate, &seat(3)), None);
        gate.on_seat(&seat(3));
        assert_eq!((refusal_by(&gate, &seat(3)), refusal_by(&gate, &seat(4))), (None, None));
        assert_eq!(refusal_by(&gate, &seat(2)), Some(Refusal::StaleBoot));
        assert_eq!(gate.newest_start(&seat(2), Refusal::StaleBoot), None);
    }

    #[test]
    fn h9_a_seat_that_has_forgotten_a_promise_is_refused() {
        let mut gate = gate();
        install_view(&mut gate, 7, &[identity("peer", 2, 5)]);
        let seat = |epoch, promised| {
            let promised = Incarnation(promised);
            Hello { seat: Some(Epoch(epoch)), promised, ..hello(identity("peer", 2, 5)) }
        };
        gate.on_seat(&seat(3, 7));
        let check = |hello: &Hello| refusal_by(&gate, hello);
        assert_eq!(check(&seat(3, 6)), None, "the same seat, which said this before it promised the view");
        assert_eq!((check(&seat(4, 6)), check(&seat(4, 7))), (Some(Refusal::StaleBoot), None));
    }

    #[test]
    fn u5_copy_of_a_running_node_is_refused() {
        let (running, copy) = (identity("peer", 2, 5), hello(identity("peer", 2, 6)));
        let refusal =
            |is_responsive| gate().check(&copy, Some(&running), is_responsive).err().map(|(reason, _)| reason);
        assert_eq!((refusal(true), refusal(false)), (Some(Refusal::NameTaken), None));
    }
}
