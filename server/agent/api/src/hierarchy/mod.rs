//! `HierarchyService`: the levels of an agent, and the sites of a cluster of clusters.

mod watch;

use std::collections::BTreeMap;

use prost::Message;
use quorate_proto::v1::{
    ListLevelsRequest, ListLevelsResponse, ListSitesRequest, ListSitesResponse, NodeState, Site, SiteReport,
    WatchSitesRequest, WatchSitesResponse, hierarchy_service_server::HierarchyService,
};
use tonic::{Request, Response};

use self::watch::SiteWatch;
use super::{
    at::LEVEL_HEADER,
    shared::{
        context::{Caller, Context, Handlers, RpcResult, RpcStream},
        error::ApiError,
        map,
        watch::respond,
    },
};

/// Prefix of the names under which sites report in a cluster of clusters.
pub const SITE_REPORTS_PREFIX: &str = "_quorate/sites/";

/// Returns all sites, sorted by name.
async fn sites(context: &Context) -> Result<Vec<Site>, ApiError> {
    let about = &context.info;
    if about.level == 0 {
        let problem = match &about.levels[..] {
            [_, above @ ..] if !above.is_empty() => format!("must name a cluster of clusters: {}", above.join(" or ")),
            _ => format!("must name a cluster of clusters; {} belongs to none", about.cluster),
        };
        return Err(ApiError::bad_request(LEVEL_HEADER, problem));
    }
    let reports = context.handle.inspect(|access| {
        let names = access.state().into_iter().flat_map(|state| state.names_from(SITE_REPORTS_PREFIX));
        let reports =
            names.map_while(|(path, name)| Some((path.as_str().strip_prefix(SITE_REPORTS_PREFIX)?.to_owned(), name)));
        // The last session that reported has the last report.
        let last = |(site, name): (String, &quorate_core::coordination::state::Name)| {
            Some((site, name.holders.values().next_back()?.value.clone()))
        };
        reports.filter_map(last).collect::<BTreeMap<_, _>>()
    });
    let reports = reports.await?;
    let report = |site: &str| SiteReport::decode(&**reports.get(site)?).ok();
    let me = &about.identity.name;
    let mut nodes: Vec<_> = context.handle.nodes().await?.iter().map(|node| map::node(node, me)).collect();
    nodes.sort_by(|a, b| a.node_name.cmp(&b.node_name));
    let has_quorum = context.handle.epoch() != 0;
    let site = |node: quorate_proto::v1::Node| {
        // The last report of a site outlasts its tickets.
        let has_tickets = has_quorum && matches!(node.state(), NodeState::Member | NodeState::Leaving);
        let report = report(&node.node_name);
        let report = report
            .map(|latest| SiteReport { tickets: if has_tickets { latest.tickets } else { Vec::new() }, ..latest });
        Site { state: node.state, is_self: node.is_self, report, site_name: node.node_name }
    };
    let mut sites: Vec<Site> = nodes.into_iter().map(site).collect();
    quorate_agent_runtime::details::fit_sites(&mut sites);
    Ok(sites)
}

/// Refuses the departure of a site whose ticket is in maintenance. Its services would stop, and start nowhere else.
pub(super) async fn check_leave(caller: &Caller) -> Result<(), ApiError> {
    if caller.info.level > 0 && caller.handle.epoch() > 0 {
        let catalog = caller.latest_database().await?.rules.catalog;
        let me = &caller.info.identity.name;
        if catalog.unsupervised.iter().any(|(slot, site)| site == me && catalog.is_maintained(&slot.service, site)) {
            let text = "a ticket of this site cannot move: end the maintenance first";
            return Err(ApiError::ClusterState { state: "maintenance", text });
        }
    }
    Ok(())
}

#[tonic::async_trait]
impl HierarchyService for Handlers {
    type WatchSitesStream = RpcStream<WatchSitesResponse>;

    async fn list_levels(&self, request: Request<ListLevelsRequest>) -> RpcResult<ListLevelsResponse> {
        let caller = Caller::of(&request)?;
        Ok(Response::new(ListLevelsResponse { header: caller.header(), levels: caller.info.levels.clone() }))
    }

    async fn list_sites(&self, request: Request<ListSitesRequest>) -> RpcResult<ListSitesResponse> {
        let caller = Caller::of(&request)?;
        Ok(Response::new(ListSitesResponse { header: caller.header(), sites: sites(&caller).await? }))
    }

    async fn watch_sites(&self, request: Request<WatchSitesRequest>) -> RpcResult<Self::WatchSitesStream> {
        let caller = Caller::of(&request)?;
        let watch = SiteWatch::open(&caller).await?;
        Ok(respond(watch, caller.permit))
    }
}
