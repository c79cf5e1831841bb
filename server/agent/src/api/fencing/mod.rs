//! `FencingService`: fence devices, their tests, and the confirmations of operators.

mod configure;

use std::{collections::BTreeSet, sync::Arc};

use quorate_core::{
    DepartureKind, DepartureVerdict,
    access::{Need, Right},
    database::{Applied, ChangeKind, catalog::Edit, fencing::FenceChange},
    recovery::instance_path,
    types::{Features, NodeName},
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
use tonic::{Request, Response, Status};

use super::shared::{
    context::Context,
    error::ApiError,
    request::{node_name, require},
};
use crate::definition::device;

/// The state and the text of the refusal of a second power-off test.
const OTHER_TEST: (&str, &str) = ("testing", "another test is under way");

/// Implements `FencingService`.
#[derive(Clone, Debug)]
pub struct Fencing(pub Arc<Context>);

impl Fencing {
    async fn power_off(&self, node: NodeName, level: u32) -> Result<(), ApiError> {
        require(Need::Right(Right::Root))?;
        let database = self.0.latest_database().await?;
        let member = self.0.handle.view().view.and_then(|view| Some(view.member(&node)?.identity.clone()));
        let Some(target) = member else {
            let has_device = !database.rules.catalog.fencing.config.levels_of(&node).is_empty();
            return Err(if has_device {
                ApiError::ClusterState { state: "absent", text: "the node is no member now: wait for its return" }
            } else {
                ApiError::NodeNotFound { name: node.to_string() }
            });
        };
        let verdict = self
            .0
            .handle
            .look(move |access| access.judge_departure(&node, DepartureKind::Eviction, &BTreeSet::new()))
            .await?;
        let catalog = &database.rules.catalog;
        let (config, view) = (&catalog.fencing.config, self.0.handle.view().view);
        let is_absent = |node: &NodeName| {
            view.as_ref().is_none_or(|view| view.member(node).is_none()) && !config.levels_of(node).is_empty()
        };
        let levels = config.levels_of(&target.name).len();
        let (state, text) = match verdict {
            _ if levels == 0 => ("no_device", "the node has no fence agent"),
            _ if level as usize > levels => {
                return Err(ApiError::bad_request(
                    "level",
                    format!("{} has only the levels 1 to {levels}", target.name),
                ));
            }
            _ if !catalog.maintained.is_empty() => ("maintenance", "end the maintenance first"),
            _ if !catalog.fencing.tests.is_empty() => OTHER_TEST,
            DepartureVerdict::KeepsQuorum(_) if config.nodes().into_iter().any(is_absent) => (
                "absent",
                "all nodes with a fence agent must be members, so that the test notices a wrong one going off",
            ),
            DepartureVerdict::KeepsQuorum(_) => {
                self.0.change_fencing(database.epoch, vec![FenceChange::BeginTest(target.clone(), level)]).await?;
                if self.0.latest_database().await?.rules.catalog.fencing.tests.iter().all(|one| *one == target) {
                    return Ok(());
                }
                OTHER_TEST
            }
            DepartureVerdict::Undecided | DepartureVerdict::Unknown => {
                ("transition", "the cluster is changing: try again")
            }
            DepartureVerdict::EndsQuorum(_) | DepartureVerdict::Harmless => {
                ("ends_quorum", "the cluster would have no quorum without the node")
            }
        };
        Err(ApiError::ClusterState { state, text })
    }

    async fn confirm(&self, request: ConfirmFencedRequest) -> Result<Vec<String>, ApiError> {
        let node = node_name("node_name", &request.node_name)?;
        let database = self.0.latest_database().await?;
        if request.epoch != 0 && request.epoch != database.epoch.0 {
            return Err(ApiError::Conflict(
                "the members of the cluster have changed since that epoch: check the node again",
            ));
        }
        self.0.check_disconnected(&node).await?;
        let mut slots = self.0.confirm_duties(&database, |_, duty| duty.holder.name == node).await?;
        let catalog = &database.rules.catalog;
        slots.extend(self.0.confirm_tickets(catalog, |_, site| *site == node).await?);
        let paths: Vec<_> = slots.iter().filter_map(instance_path).collect();
        if self.0.handle.view().view.is_none_or(|view| view.member(&node).is_none()) {
            self.0.change_fencing(database.epoch, catalog.fencing.clearances(&node)).await?;
            slots.extend(catalog.doubtful_slots(&node));
            let kept: Vec<_> = catalog.kept.iter().filter(|(slot, at)| *at == node && !slots.contains(slot)).collect();
            let change = ChangeKind::Catalog { edits: vec![Edit::Confirm(node.clone())], expected: catalog.revision };
            if !kept.is_empty() && self.0.change(change).await? != Applied::Done {
                return Err(ApiError::Conflict(
                    "the services have changed, so the node is confirmed only in part: repeat this",
                ));
            }
            slots.extend(kept.into_iter().map(|(slot, _)| slot.clone()));
        } else if slots.is_empty() {
            return Err(ApiError::ClusterState { state: "member", text: "the node is a member, so it is not off" });
        }
        for path in paths {
            match self.0.coordinate(None, None, Act::EndReservation { path: Some(path) }).await {
                // A new cluster reserves all names for a short time, which ends by itself.
                Ok(_) | Err(ApiError::Denied(Denial::Delayed)) => {}
                Err(why) => return Err(why),
            }
        }
        Ok(BTreeSet::from_iter(slots).iter().map(|slot| format!("{slot:?}")).collect())
    }
}

#[tonic::async_trait]
impl FencingService for Fencing {
    async fn configure_fencing(
        &self,
        request: Request<ConfigureFencingRequest>,
    ) -> Result<Response<ConfigureFencingResponse>, Status> {
        Ok(Response::new(configure::configure(&self.0, request.into_inner()).await?))
    }

    async fn get_fencing_config(
        &self,
        _: Request<GetFencingConfigRequest>,
    ) -> Result<Response<GetFencingConfigResponse>, Status> {
        let database = self.0.database().await?;
        let config = Some(device::config_message(&database.rules.catalog.fencing.config));
        Ok(Response::new(GetFencingConfigResponse { header: self.0.header_of(&database), config }))
    }

    async fn test_fencing(
        &self,
        request: Request<TestFencingRequest>,
    ) -> Result<Response<TestFencingResponse>, Status> {
        self.0.check_features(Features::FENCING).await?;
        let TestFencingRequest { power_off_node, level } = request.into_inner();
        match power_off_node.as_str() {
            "" if level != 0 => return Err(ApiError::bad_request("level", "needs power_off_node").into()),
            "" => drop(self.0.ask_leader(RecoveryRequest::CheckDevices(true)).await?),
            node => self.power_off(node_name("power_off_node", node)?, level).await?,
        }
        Ok(Response::new(TestFencingResponse { header: self.0.header() }))
    }

    async fn confirm_fenced(
        &self,
        request: Request<ConfirmFencedRequest>,
    ) -> Result<Response<ConfirmFencedResponse>, Status> {
        let instances = self.confirm(request.into_inner()).await?;
        Ok(Response::new(ConfirmFencedResponse { header: self.0.header(), instances }))
    }
}
