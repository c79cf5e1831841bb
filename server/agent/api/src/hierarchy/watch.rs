//! One stream of `WatchSites`: all sites first, and again after every change.

use std::sync::Arc;

use quorate_proto::v1::{Bookmark, Site, SiteList, WatchSitesResponse, watch_sites_response::Message};
use tokio::time::sleep;

use super::sites;
use crate::shared::{
    context::{Caller, Context, WatchSlot},
    error::ApiError,
    watch::{BOOKMARK_INTERVAL, Watch},
};

/// One stream of `WatchSites`.
#[derive(Debug)]
pub struct SiteWatch {
    context: Arc<Context>,
    /// The initial list of sites, until it is sent.
    initial: Option<Vec<Site>>,
    last_sent: Vec<Site>,
    _watcher: WatchSlot,
}

impl SiteWatch {
    /// # Errors
    /// [`ApiError::LimitReached`], and [`ApiError::BadRequest`] where there are no sites.
    pub async fn open(caller: &Caller) -> Result<Self, ApiError> {
        let initial = Some(sites(caller).await?);
        Ok(Self {
            initial,
            last_sent: Vec::new(),
            _watcher: caller.watch_slot()?,
            context: Arc::clone(&caller.context),
        })
    }
}

impl Watch for SiteWatch {
    type Message = WatchSitesResponse;

    async fn next(&mut self) -> Result<Vec<WatchSitesResponse>, ApiError> {
        let current = match self.initial.take() {
            Some(initial) => initial,
            None => {
                tokio::select! {
                    () = self.context.stopping.cancelled() => return Err(ApiError::Stopping),
                    () = sleep(BOOKMARK_INTERVAL) => sites(&self.context).await?,
                }
            }
        };
        let message = if current == self.last_sent {
            Message::Bookmark(Bookmark {})
        } else {
            self.last_sent.clone_from(&current);
            Message::Sites(SiteList { sites: current })
        };
        Ok(vec![WatchSitesResponse { header: self.context.header(), message: Some(message) }])
    }
}
