//! Applies changes to the access mode, the rules and the keys. All such changes go through this module.

use std::{sync::Arc, time::Duration};

use prost::Message;
use quorate_agent_access::peer_requests::send_to_members;
use quorate_agent_host::clock::wall;
use quorate_agent_wire::access as records;
use quorate_core::{
    access::{AccessState, MAX_ENTRIES},
    database::{Applied, ChangeKind},
};
use quorate_proto::store::v1::access_request::Kind as AccessRequestKind;

use crate::shared::{context::Caller, deadline::with_deadline, error::ApiError, leader::COORDINATION_TIMEOUT};

/// Maximum number of attempts when other clients make concurrent changes.
const MAX_ATTEMPTS: usize = 5;
/// How long a change waits for each member. A frozen member must not prevent a revocation.
const MEMBER_TIMEOUT: Duration = Duration::from_millis(500);
/// Maximum bytes of all accounts and spaces.
const MAX_RULES_BYTES: usize = 512 * 1024;

impl Caller {
    /// Makes the change that `edit` derives from the newest state. Returns the state after it, and the differences.
    pub(super) async fn edit_access(
        &self,
        dry_run: bool,
        edit: impl Fn(&mut AccessState) -> Result<(), ApiError> + Send,
    ) -> Result<(Arc<AccessState>, Vec<String>), ApiError> {
        self.handle.cluster().ok_or_else(ApiError::unformed)?;
        let mut min_revision = 0;
        for _ in 0..MAX_ATTEMPTS {
            let before = self.gate.rules.current(min_revision).await?;
            self.permit.recheck(before.revision).await?;
            let mut next = (*before).clone();
            edit(&mut next)?;
            check_size(&before, &next)?;
            self.check_no_lockout(&before, &next)?;
            let changes = before.changes_to(&next);
            if dry_run {
                return Ok((before, changes));
            }
            if changes.is_empty() {
                // Without quorum, the rules of the cluster may differ from those of this node.
                self.coordinate(None, None, quorate_core::wire::Act::Sync).await?;
                if self.gate.rules.get().revision > before.revision {
                    continue;
                }
                self.await_rules_committed(before.revision).await?;
                return Ok((before, changes));
            }
            let next = Arc::new(AccessState { revision: before.revision + 1, ..next });
            match self.change(ChangeKind::Access(next.clone())).await? {
                Applied::Done => {
                    self.gate.rules.update_if_newer(&next);
                    self.await_rules_committed(next.revision).await?;
                    // New rights should work at every agent as soon as the call returns.
                    send_to_members(&self.handle, AccessRequestKind::AfterRevision(next.revision), MEMBER_TIMEOUT)
                        .await;
                    return Ok((next, changes));
                }
                Applied::Stale { revision } => min_revision = revision,
                _ => return Err(ApiError::Internal("unexpected response to a change of access rules")),
            }
        }
        Err(ApiError::Conflict("other clients are changing the access rules at the same time"))
    }

    /// Waits until no primary accepts requests that rules before this revision allowed (A6).
    ///
    /// # Errors
    /// [`ApiError::OutcomeUnknown`].
    pub async fn await_rules_committed(&self, revision: u64) -> Result<(), ApiError> {
        let mut logged = self.handle.watch_rules_revision();
        let committed = async {
            logged.wait_for(|logged| *logged >= revision).await.map(drop).ok()?;
            // `read_state` returns only when everything that it read is committed.
            let system = Caller::system(&self.context);
            let observed = system.read_state(false, |access| access.state().map(|state| state.rules_revision())).await;
            observed.ok()?.0.filter(|observed| *observed >= revision)
        };
        with_deadline(COORDINATION_TIMEOUT, committed).await.flatten().map(drop).ok_or(ApiError::OutcomeUnknown)
    }

    /// Checks that the caller does not lock itself out (A5).
    fn check_no_lockout(&self, before: &AccessState, next: &AccessState) -> Result<(), ApiError> {
        let credentials = self.permit.credentials();
        let has_root = |state: &AccessState| {
            !credentials.is_held_to_rules(self.gate.mode(state))
                || state.identify(&credentials, wall()).is_ok_and(|subject| state.is_root(&subject))
        };
        if has_root(before) && !has_root(next) {
            let text = "you would lose the right root: call as root over the agent's Unix socket, or with a key or a \
                        certificate of an account that keeps root";
            return Err(ApiError::ClusterState { state: "lockout", text });
        }
        Ok(())
    }
}

/// Checks the size limits. A restore may have exceeded them, so changes that add nothing, such as a revocation, must
/// still work.
fn check_size(before: &AccessState, next: &AccessState) -> Result<(), ApiError> {
    type Size = fn(&AccessState) -> usize;
    let sizes: [(_, Size, _); 3] = [
        ("access keys", |state| state.keys.len(), MAX_ENTRIES),
        ("spaces", |state| state.rules.spaces.len(), MAX_ENTRIES),
        ("bytes of the access rules", |state| records::rules_to_pb(&state.rules).encoded_len(), MAX_RULES_BYTES),
    ];
    match sizes.into_iter().find(|(_, size, limit)| size(next) > size(before).max(*limit)) {
        Some((resource, _, limit)) => Err(ApiError::LimitReached { resource, limit: Some(limit) }),
        None => Ok(()),
    }
}
