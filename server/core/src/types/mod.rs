//! Types that all layers share: time, identities, addresses, views, quorum, coordination, services.

mod coordination;
mod features;
pub mod fencing;
mod history;
mod ids;
mod loss;
mod member_changes;
mod networks;
mod pace;
mod quorum;
pub mod resource;
pub mod service;
mod time;
mod view;

pub use coordination::{MAX_LABEL_BYTES, MAX_PATH_BYTES, Path, PathError, Revision, Secret, SessionId, Token};
pub use features::Features;
pub use history::{History, Resume};
pub use ids::{Address, Boot, ConnId, DeviceName, Identity, NameError, Network, NodeId, NodeName, ServiceName, Slot};
pub use loss::Loss;
pub use member_changes::{KnownMembers, join_kind};
pub use networks::{Networks, Reach};
pub use pace::{BeatRate, LARGE_CLUSTER_SLOWDOWN, MAX_SMALL_CLUSTER, Pace};
pub use quorum::{
    Candidacy, ClusterUid, DiskFault, Epoch, Grant, Profile, SeatAbility, Suffrage, Voter, VoterPolicy, VoterSets,
};
pub use time::{Duration, Instant, Now, WallTime};
pub use view::{Cause, CauseKind, Incarnation, Member, MemberDetails, Members, Sighting, ViewId, ViewRecord};
