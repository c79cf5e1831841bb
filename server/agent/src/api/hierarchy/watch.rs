//! One stream of `WatchSites`: all sites first, and again after every change.

use std::sync::Arc;

use quorate_proto::v1::{Bookmark, Site, SiteList, WatchSitesResponse, watch_sites_response::Message};
use tokio::time::sleep;

use super::sites;
use crate::api::shared::{
    context::{Caller, Context, Watcher},
    error::ApiError,
    watch::{QUIET, Watch},
};

/// One stream of `WatchSites`.
#[derive(Debug)]
pub struct SiteWatch {
    context: Arc<Context>,
    /// The initial list of sites, until it is sent.
    first: Option<Vec<Site>>,
    told: Vec<Site>,
    _watcher: Watcher,
}

impl SiteWatch {
    /// # Errors
    /// [`ApiError::LimitReached`], and [`ApiError::BadRequest`] where there are no sites.
    pub async fn open(caller: &Caller) -> Result<Self, ApiError> {
        let first = Some(sites(caller).await?);
        Ok(Self { first, told: Vec::new(), _watcher: caller.watcher()?, context: Arc::clone(&caller.context) })
    }
}

impl Watch for SiteWatch {
    type Message = WatchSitesResponse;

    async fn next(&mut self) -> Result<Vec<WatchSitesResponse>, ApiError> {
        let now = match self.first.take() {
            Some(first) => first,
            None => {
                tokio::select! {
                    () = self.context.stopping.cancelled() => return Err(ApiError::Stopping),
                    () = sleep(QUIET) => sites(&self.context).await?,
                }
            }
        };
        let message = if now == self.told {
            Message::Bookmark(Bookmark {})
        } else {
            self.told.clone_from(&now);
            Message::Sites(SiteList { sites: now })
        };
        Ok(vec![WatchSitesResponse { header: self.context.header(), message: Some(message) }])
    }
}
