//! Looks up the names that the session of an agent holds for the instances on its node.
//!
//! A site's *seat*, its node in a cluster of sites, uses this to continue with its names after it has moved.

use alloc::vec::Vec;

use super::{Coordination, state::State};
use crate::types::{Epoch, Identity, Path, SessionId, Token};

/// A session that belongs to a start of a node, and its names.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Holdings {
    /// The session.
    pub session: SessionId,
    /// The names of the session, each with its fencing token; none while the session still waits for the name.
    pub names: Vec<(Path, Option<Token>)>,
}

impl State {
    /// Returns the session and the names of the agent of this start of a node.
    #[must_use]
    pub fn holdings(&self, member: &Identity) -> Option<Holdings> {
        let session = self.agent_session(member)?;
        let token = |path: &Path| self.name(path.as_str())?.holders.get(&session.id).map(|holder| holder.token);
        let names = session.names.iter().map(|path| (path.clone(), token(path))).collect();
        Some(Holdings { session: session.id, names })
    }
}

impl Coordination {
    /// Returns the holdings of this agent according to the whole local log, and the epoch that this log follows.
    ///
    /// This node may not know yet that some entries are committed. But an entry that gave a name to a running instance
    /// is committed, since the instance started after the commit. And only this agent releases its names while the
    /// epoch lasts. So uncommitted entries are applied too.
    pub(crate) fn logged_holdings(&self) -> Option<(Epoch, Holdings)> {
        let replica = self.replica.as_ref()?;
        let mut state = replica.state.clone();
        for entry in replica.log.entries_after(replica.state.revision()) {
            state.apply(entry, None);
        }
        Some((replica.log_epoch(), state.holdings(&self.me)?))
    }
}
