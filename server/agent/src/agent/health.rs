//! Checks liveness and readiness, and samples values that have no events, for the HTTP metrics and health endpoints.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_agent_api::{self as api, AllowedHosts, ApiService, http};
use quorate_agent_host::{
    lock,
    problems::{Problems, Subject},
};
use quorate_agent_runtime::{
    driver::{Handle, HandleError},
    metrics::Metrics,
    sampling::SAMPLE_INTERVAL,
};
use quorate_agent_tls::ApiTls;
use quorate_agent_transport::Traffic;
use quorate_core::{StaleReason, types::DiskFault};
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::{
    disk::DiskMonitor,
    folder::{Damage, SET_ASIDE_PROBLEM},
};

/// Time between two liveness checks of the driver.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Duration of a write to the cluster database from which another voter should lead. A disk that is only busy takes less.
const STALLED_WRITE: Duration = Duration::from_secs(5);
/// Silence of the driver after which the agent counts as dead.
const DEAD_AFTER: Duration = Duration::from_secs(10);
/// Time for which the copy of a voter may be out of date without a report. A restart or a change of the leader takes less.
const LAG_LIMIT: Duration = Duration::from_secs(15);
/// Time for which a failed copy is reported. The leader tries again meanwhile.
const COPY_FAILURE_TIME: Duration = Duration::from_secs(30);
const EARLIER_SET_ASIDE_PROBLEM: &str = "set aside earlier";

/// Time of the driver's last response.
#[derive(Clone, Debug)]
pub(super) struct LastResponse(Arc<Mutex<Instant>>);

impl LastResponse {
    /// Creates the record. The driver counts as alive at the start.
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(Instant::now())))
    }

    fn update(&self) {
        *lock(&self.0) = Instant::now();
    }

    fn elapsed(&self) -> Duration {
        lock(&self.0).elapsed()
    }
}

/// Task that periodically checks that the driver is alive, and samples values that have no events.
#[derive(Debug)]
pub(super) struct HealthMonitor {
    pub(super) handle: Handle,
    pub(super) last_response: LastResponse,
    pub(super) metrics: Metrics,
    pub(super) traffic: Arc<Traffic>,
    pub(super) disk: DiskMonitor,
    pub(super) problems: Problems,
    /// The report of data that an earlier start has set aside. It appears if this start gets no quorum.
    pub(super) set_aside: Option<String>,
    pub(super) damage: Option<Damage>,
}

impl HealthMonitor {
    /// Runs until the driver stops.
    pub(super) async fn run(self) -> Result<(), HandleError> {
        let mut ticks = interval(CHECK_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut current_at, mut set_aside) = (Instant::now(), self.set_aside.clone());
        for tick in 0_u64.. {
            ticks.tick().await;
            let database = self.handle.inspect(|node| node.database()).await?;
            self.last_response.update();
            self.disk.check_slow_writes(database);
            let is_stalled = database.pending_since.is_some_and(|since| since.elapsed() >= STALLED_WRITE);
            self.handle.report_disk(DiskFault::Stalled, is_stalled).await;
            self.check_copy(&mut current_at);
            if tick % (SAMPLE_INTERVAL.as_secs() / CHECK_INTERVAL.as_secs()) == 0 {
                let quorum = self.metrics.sample_node(&self.handle, &self.traffic).await?;
                let is_incomplete = self.handle.inspect(|node| node.values().etcd.is_incomplete).await?;
                self.problems.set(
                    Subject::Listener,
                    "(etcd copy)",
                    is_incomplete.then(|| quorate_agent_api::etcd::INCOMPLETE.into()),
                );
                if quorum.granted.is_some() {
                    self.damage.iter().for_each(|damage| damage.report(&self.problems));
                    self.problems.end(Subject::DataFolder, SET_ASIDE_PROBLEM);
                    self.problems.end(Subject::DataFolder, EARLIER_SET_ASIDE_PROBLEM);
                    set_aside = None;
                } else if let Some(text) = set_aside.take_if(|_| tick > 0)
                    && self.handle.stale_database().await?.is_none_or(|own| own.epoch.0 == 0)
                {
                    self.problems.begin(Subject::DataFolder, EARLIER_SET_ASIDE_PROBLEM, text);
                }
                self.metrics.set_problems(&self.problems.list());
            }
        }
        Ok(())
    }

    /// Reports this node's copy of the database and the values if it lags, whatever the cause.
    fn check_copy(&self, current_at: &mut Instant) {
        if self.handle.readiness().stale != Some(StaleReason::Database) {
            *current_at = Instant::now();
            self.problems.end(Subject::DataFolder, "behind");
        } else if current_at.elapsed() >= LAG_LIMIT {
            let text = "this voter lacks recent changes, so the cluster has one copy fewer: if that lasts, check its disk. \
                 If the disk stays full while a majority of other voters is healthy, stop this agent and empty its data folder";
            self.problems.begin(Subject::DataFolder, "behind", text.to_owned());
        }
        if let Some(error) = self.handle.local_values().and_then(|values| values.store().take_copy_failure()) {
            let text = format!(
                "the copy from the leader failed: {error}; check the disk, and move any set-aside folder to another one"
            );
            self.problems.begin_for(COPY_FAILURE_TIME, Subject::DataFolder, "copy", text);
        }
    }
}

/// Returns the data sources of the HTTP endpoint.
pub(super) fn http_sources(
    handle: Handle,
    last_response: LastResponse,
    metrics: Metrics,
    problems: Problems,
    (allowed, tls): (AllowedHosts, Option<ApiTls>),
    (page, discovery): (Option<ApiService>, Option<Arc<api::Context>>),
) -> http::Sources {
    let live = move || {
        let silence = last_response.elapsed();
        if silence < DEAD_AFTER { Ok(()) } else { Err(format!("the driver has not answered for {silence:.1?}")) }
    };
    let ready = move || api::readiness(&handle, &problems);
    let (live, ready) = (Arc::new(live), Arc::new(ready));
    http::Sources {
        allowed_hosts: allowed,
        tls,
        metrics: Arc::new(move || metrics.encode()),
        live,
        ready,
        page,
        discovery,
    }
}
