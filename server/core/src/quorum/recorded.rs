//! Remembers the latest *grants* (log entries that give quorum to a view) that this node proposed. A change of members
//! can replace a grant before it comes into force here, so the layers above would otherwise never learn its members.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use crate::{
    database::Applied,
    types::{Epoch, NodeName, ViewRecord},
};

/// Maximum number of remembered grants, and of remembered proposals.
const MAX_GRANTS: usize = 32;

/// The views of the grants that this node has proposed.
#[derive(Clone, Hash, Debug, Default)]
pub struct RecordedGrants {
    /// The proposals without an answer, by their numbers.
    proposals: BTreeMap<u64, Arc<ViewRecord>>,
    views: BTreeMap<Epoch, Arc<ViewRecord>>,
}

impl RecordedGrants {
    pub(super) fn on_proposal(&mut self, number: u64, view: &Arc<ViewRecord>) {
        insert_bounded(&mut self.proposals, number, view.clone());
    }

    pub(super) fn on_done(&mut self, number: u64, applied: Option<&Applied>) {
        if let (Some(view), Some(Applied::Granted { epoch })) = (self.proposals.remove(&number), applied) {
            insert_bounded(&mut self.views, *epoch, view);
        }
    }

    /// Returns the members of all grants between two epochs; none if one of these grants is unknown here.
    #[must_use]
    pub fn members_between(&self, earlier: Epoch, later: Epoch) -> Option<BTreeSet<&NodeName>> {
        let (mut members, mut epoch) = (BTreeSet::new(), earlier.next());
        while epoch != later {
            members.extend(self.views.get(&epoch)?.members.iter().map(|member| &member.identity.name));
            epoch = epoch.next();
        }
        Some(members)
    }
}

fn insert_bounded<K: Ord>(views: &mut BTreeMap<K, Arc<ViewRecord>>, key: K, view: Arc<ViewRecord>) {
    views.insert(key, view);
    if views.len() > MAX_GRANTS {
        views.pop_first();
    }
}

#[cfg(test)]
impl RecordedGrants {
    /// Returns grants with these epochs and members.
    pub(crate) fn from_grants(grants: &[(u64, &[&crate::types::Identity])]) -> Self {
        use crate::types::{Incarnation, Member, ViewId};
        let mut recorded = Self::default();
        for (epoch, members) in grants {
            let id = ViewId { incarnation: Incarnation(*epoch), controller: members[0].name.clone() };
            let members: alloc::vec::Vec<_> =
                members.iter().map(|identity| Member::new((*identity).clone(), id.incarnation)).collect();
            recorded.on_proposal(*epoch, &Arc::new(ViewRecord::plain(id, members.into(), alloc::vec![])));
            recorded.on_done(*epoch, Some(&Applied::Granted { epoch: Epoch(*epoch) }));
        }
        recorded
    }
}
