//! Ends duties with proofs that do not come from the primary: an operator's confirmation, or the report of a runner
//! whose agent was killed.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use quorate_agent_runtime::members::call_members;
use quorate_core::{
    database::{
        Applied, ChangeKind, Database,
        catalog::Catalog,
        fencing::{Duty, DutyKind, FenceChange, Proof},
    },
    recovery::{instance_path, runner_releases},
    types::{Epoch, Identity, NodeName, Path, Slot, Token, service::Failover},
};
use quorate_proto::store::v1::{
    ConnectionRequest, recovery_answer::Kind as RecoveryResponse, recovery_request::Kind as RecoveryRequest,
};

use super::{
    context::{Caller, Context},
    error::ApiError,
};

/// The error when the grant has changed, so that the node may have returned.
const MEMBERS_CHANGED: ApiError = ApiError::Conflict("the members of the cluster have changed: check the node again");
/// Number of attempts to record a runner's report.
const MAX_ATTEMPTS: usize = 3;
/// Longest wait for the connections of a member.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(2);

impl Caller {
    /// Records changes that hold only under this grant.
    ///
    /// # Errors
    /// [`ApiError::Conflict`], and those of [`Self::change`].
    pub async fn change_fencing(&self, epoch: Epoch, changes: Vec<FenceChange>) -> Result<(), ApiError> {
        if changes.is_empty() || self.change(ChangeKind::Fencing { epoch, changes }).await? == Applied::Done {
            Ok(())
        } else {
            Err(MEMBERS_CHANGED)
        }
    }

    /// Fails if a non-member answers any member. Such a node is not off, and will soon report what it runs (F1).
    ///
    /// # Errors
    /// [`ApiError::ClusterState`].
    pub async fn check_disconnected(&self, node: &NodeName) -> Result<(), ApiError> {
        if self.handle.view().view.is_some_and(|view| view.member(node).is_some()) {
            return Ok(());
        }
        let request = |for_node| RecoveryRequest::Connection(ConnectionRequest { for_node, node: node.to_string() });
        let responses = call_members(&self.handle, request, MEMBER_TIMEOUT).await;
        if responses.iter().any(|(_, response)| matches!(response, Some(RecoveryResponse::IsConnected(true)))) {
            let text = "the lost node is connected again, so it is not off: wait until it has joined, or switch it off";
            return Err(ApiError::ClusterState { state: "connected", text });
        }
        Ok(())
    }

    /// Ends the selected duties of lost nodes on an operator's confirmation, and returns their instances.
    ///
    /// # Errors
    /// Those of [`Self::change_fencing`].
    pub async fn confirm_duties(
        &self,
        database: &Database,
        selects: impl Fn(&Slot, &Duty) -> bool,
    ) -> Result<Vec<Slot>, ApiError> {
        let state = &database.rules.catalog.fencing;
        if !state.duties.iter().any(|(slot, duty)| selects(slot, duty)) {
            return Ok(Vec::new());
        }
        let view = self
            .handle
            .view()
            .view
            .filter(|view| database.grant.as_ref().is_some_and(|grant| grant.view == view.id))
            .ok_or(MEMBERS_CHANGED)?;
        let ends = |slot: &Slot, duty: &Duty| {
            selects(slot, duty)
                && view.member(&duty.holder.name).is_none_or(|member| member.identity.id != duty.holder.id)
        };
        self.change_fencing(database.epoch, state.release_changes(Some(&Proof::Operator), ends)).await?;
        Ok(state.duties.iter().filter(|(slot, duty)| ends(slot, duty)).map(|(slot, _)| slot.clone()).collect())
    }

    /// Ends the duties that stand for the reservation of a name, or of all names.
    ///
    /// # Errors
    /// [`ApiError::ClusterState`] if the instance of this name needs more than that, or its node is connected, and those of
    /// [`Self::confirm_duties`].
    pub async fn free_duties(&self, path: Option<&Path>) -> Result<(), ApiError> {
        if path.is_some_and(|path| !path.as_str().starts_with("_quorate/services/")) {
            return Ok(());
        }
        let database = self.latest_database().await?;
        let is_named = |slot: &Slot| path.is_none() || instance_path(slot).as_ref() == path;
        let needs_proof = |duty: &Duty| matches!(duty.kind, DutyKind::Fencing | DutyKind::FailedStop);
        if path.is_some()
            && database.rules.catalog.fencing.duties.iter().any(|(slot, duty)| needs_proof(duty) && is_named(slot))
        {
            let text = "the instance starts elsewhere only after its node is fenced: see `quorate fence list`";
            return Err(ApiError::ClusterState { state: "unfenced", text });
        }
        // An instance within its `grace` still runs, so an operator must name it.
        let may_end = |duty: &Duty| if path.is_some() { !needs_proof(duty) } else { duty.kind == DutyKind::Manual };
        let selects = |slot: &Slot, duty: &Duty| may_end(duty) && is_named(slot);
        let duties = database.rules.catalog.fencing.duties.iter().filter(|(slot, duty)| selects(slot, duty));
        for node in duties.map(|(_, duty)| &duty.holder.name).collect::<BTreeSet<_>>() {
            self.check_disconnected(node).await?;
        }
        let catalog = &database.rules.catalog;
        let is_manual = |slot: &Slot| {
            catalog.services.get(&slot.service).is_some_and(|service| service.failover == Failover::Manual)
        };
        let is_freed = |slot: &Slot, site: &NodeName| {
            is_named(slot) && is_manual(slot) && !catalog.is_maintained(&slot.service, site)
        };
        self.confirm_tickets(catalog, is_freed).await?;
        self.confirm_duties(&database, selects).await.map(drop)
    }

    /// Ends the selected records of tickets whose site is lost, or was formed anew. Returns these tickets.
    ///
    /// # Errors
    /// Those of [`Self::check_disconnected`] and [`Self::change`].
    pub async fn confirm_tickets(
        &self,
        catalog: &Catalog,
        selects: impl Fn(&Slot, &NodeName) -> bool,
    ) -> Result<Vec<Slot>, ApiError> {
        let (view, mut slots) = (self.handle.view().view, Vec::new());
        for unit @ (slot, site) in
            catalog.unsupervised.iter().filter(|(slot, site)| self.info.level > 0 && selects(slot, site))
        {
            let member = view.as_ref().ok_or(MEMBERS_CHANGED)?.member(site);
            if member.is_none_or(|member| !catalog.is_origin_site(unit, member.identity.id)) {
                self.check_disconnected(site).await?;
                self.change(ChangeKind::Unsupervised { unit: unit.clone(), unsupervised: false, origin: None }).await?;
                slots.push(slot.clone());
            }
        }
        Ok(slots)
    }
}

impl Context {
    /// Ends the duty of an instance whose runner has reported its end (F5). After a failure, another proof must end it.
    pub async fn end_duty(self: &Arc<Self>, path: &Path, token: Token, is_sender: impl Fn(&Identity) -> bool) {
        let system = Caller::system(self);
        for _ in 0..MAX_ATTEMPTS {
            let Ok(database) = system.latest_database().await else { continue };
            let changes = runner_releases(&database.rules.catalog.fencing, path, token, &is_sender);
            if system.change_fencing(database.epoch, changes).await.is_ok() {
                return;
            }
        }
    }
}
