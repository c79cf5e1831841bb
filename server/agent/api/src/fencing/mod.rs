//! `FencingService`: fence devices, their tests, and the confirmations of operators.

mod configure;

use std::collections::BTreeSet;

use quorate_agent_definition::device;
use quorate_core::{
    DepartureKind, DepartureVerdict,
    access::{Need, Right},
    database::{Applied, ChangeKind, catalog::Edit, fencing::FenceChange},
    recovery::instance_path,
    types::NodeName,
    wire::{Act, Denial},
};
use quorate_proto::{
    store::v1::recovery_request::Kind as RecoveryRequest,
    v1::{
        ConfigureFencingRequest, ConfigureFencingResponse, ConfirmFencedRequest, ConfirmFencedResponse,
        GetFencingConfigRequest, GetFencingConfigResponse, TestFencingRequest, TestFencingResponse,
        fencing_service_server::FencingService,
    },
};
use tonic::{Request, Response};

use super::shared::{
    context::{Caller, Handlers, RpcResult},
    error::ApiError,
    request::node_name,
};

/// The state and the text of the refusal of a second power-off test.
const TEST_IN_PROGRESS: (&str, &str) = ("testing", "another test is under way");

async fn power_off(caller: &Caller, node: NodeName, level: u32) -> Result<(), ApiError> {
    caller.require(Need::Right(Right::Root))?;
    let database = caller.latest_database().await?;
    let member = caller.handle.view().view.and_then(|view| Some(view.member(&node)?.identity.clone()));
    let Some(target) = member else {
        let has_device = !database.rules.catalog.fencing.config.levels_of(&node).is_empty();
        return Err(if has_device {
            ApiError::ClusterState { state: "absent", text: "the node is no member now: wait for its return" }
        } else {
            ApiError::NodeNotFound { name: node.to_string() }
        });
    };
    let verdict = caller
        .handle
        .inspect(move |access| access.departure_verdict(&node, DepartureKind::Eviction, &BTreeSet::new()))
        .await?;
    let catalog = &database.rules.catalog;
    let (config, view) = (&catalog.fencing.config, caller.handle.view().view);
    let is_absent = |node: &NodeName| {
        view.as_ref().is_none_or(|view| view.member(node).is_none()) && !config.levels_of(node).is_empty()
    };
    let levels = config.levels_of(&target.name).len();
    let (state, text) = match verdict {
        _ if levels == 0 => ("no_device", "the node has no fence agent"),
        _ if level as usize > levels => {
            return Err(ApiError::bad_request("level", format!("{} has only the levels 1 to {levels}", target.name)));
        }
        _ if !catalog.in_maintenance.is_empty() => ("maintenance", "end the maintenance first"),
        _ if !catalog.fencing.test_targets.is_empty() => TEST_IN_PROGRESS,
        DepartureVerdict::KeepsQuorum(_) if config.nodes().into_iter().any(is_absent) => {
            ("absent", "all nodes with a fence agent must be members, so that the test notices a wrong one going off")
        }
        // A test cannot wait for lagging replicas, and a switchover can (P4).
        DepartureVerdict::KeepsQuorum(_) if is_promoted(caller, &target.name).await? => {
            ("promoted", "the node has a promoted role: move it first, with a switchover or a drain")
        }
        DepartureVerdict::KeepsQuorum(_) => {
            caller.change_fencing(database.epoch, vec![FenceChange::BeginTest(target.clone(), level)]).await?;
            if caller.latest_database().await?.rules.catalog.fencing.test_targets.iter().all(|tested| *tested == target)
            {
                return Ok(());
            }
            TEST_IN_PROGRESS
        }
        DepartureVerdict::ClusterChanging | DepartureVerdict::NoLocalQuorum => {
            ("transition", "the cluster is changing: try again")
        }
        DepartureVerdict::EndsQuorum(_) | DepartureVerdict::Harmless => {
            ("ends_quorum", "the cluster would have no quorum without the node")
        }
    };
    Err(ApiError::ClusterState { state, text })
}

async fn is_promoted(caller: &Caller, node: &NodeName) -> Result<bool, ApiError> {
    let replicas = caller.recovery_status().await?.replicas;
    Ok(replicas.iter().any(|replica| replica.promoted && replica.node_name == node.as_str()))
}

async fn confirm(caller: &Caller, request: ConfirmFencedRequest) -> Result<Vec<String>, ApiError> {
    let node = node_name("node_name", &request.node_name)?;
    let database = caller.latest_database().await?;
    if request.epoch != 0 && request.epoch != database.epoch.0 {
        return Err(ApiError::Conflict(
            "the members of the cluster have changed since that epoch: check the node again",
        ));
    }
    caller.check_disconnected(&node).await?;
    let mut slots = caller.confirm_duties(&database, |_, duty| duty.holder.name == node).await?;
    let catalog = &database.rules.catalog;
    slots.extend(caller.confirm_tickets(catalog, |_, site| *site == node).await?);
    let paths: Vec<_> = slots.iter().filter_map(instance_path).collect();
    if caller.handle.view().view.is_none_or(|view| view.member(&node).is_none()) {
        caller.change_fencing(database.epoch, catalog.fencing.clearing_changes(&node)).await?;
        slots.extend(catalog.unaccounted_slots(&node));
        let retained: Vec<_> =
            catalog.unsupervised.iter().filter(|(slot, holder)| *holder == node && !slots.contains(slot)).collect();
        let change =
            ChangeKind::Catalog { edits: vec![Edit::ConfirmStopped(node.clone())], expected: catalog.revision };
        if !retained.is_empty() && caller.change(change).await? != Applied::Done {
            return Err(ApiError::Conflict(
                "the services have changed, so the node is confirmed only in part: repeat this",
            ));
        }
        slots.extend(retained.into_iter().map(|(slot, _)| slot.clone()));
    } else if slots.is_empty() {
        return Err(ApiError::ClusterState { state: "member", text: "the node is a member, so it is not off" });
    }
    for path in paths {
        match caller.coordinate(None, None, Act::EndReservation { path: Some(path) }).await {
            // A new cluster reserves all names for a short time, which ends by itself.
            Ok(_) | Err(ApiError::Denied(Denial::Delayed)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(BTreeSet::from_iter(slots).iter().map(|slot| format!("{slot:?}")).collect())
}

#[tonic::async_trait]
impl FencingService for Handlers {
    async fn configure_fencing(
        &self,
        request: Request<ConfigureFencingRequest>,
    ) -> RpcResult<ConfigureFencingResponse> {
        Ok(Response::new(configure::configure(&Caller::of(&request)?, request.into_inner()).await?))
    }

    async fn get_fencing_config(
        &self,
        request: Request<GetFencingConfigRequest>,
    ) -> RpcResult<GetFencingConfigResponse> {
        let caller = Caller::of(&request)?;
        let database = caller.database().await?;
        let config = Some(device::config_message(&database.rules.catalog.fencing.config));
        Ok(Response::new(GetFencingConfigResponse { header: caller.database_header(&database), config }))
    }

    async fn test_fencing(&self, request: Request<TestFencingRequest>) -> RpcResult<TestFencingResponse> {
        let caller = Caller::of(&request)?;
        let TestFencingRequest { power_off_node, level } = request.into_inner();
        match power_off_node.as_str() {
            "" if level != 0 => return Err(ApiError::bad_request("level", "needs power_off_node").into()),
            "" => drop(caller.request_leader(RecoveryRequest::CheckDevices(true)).await?),
            node => power_off(&caller, node_name("power_off_node", node)?, level).await?,
        }
        Ok(Response::new(TestFencingResponse { header: caller.header() }))
    }

    async fn confirm_fenced(&self, request: Request<ConfirmFencedRequest>) -> RpcResult<ConfirmFencedResponse> {
        let caller = Caller::of(&request)?;
        let instances = confirm(&caller, request.into_inner()).await?;
        Ok(Response::new(ConfirmFencedResponse { header: caller.header(), instances }))
    }
}
