//! The context that all services share: the driver's handle, facts about the agent, and the limits. A handler
//! reaches it through the [`Caller`] of its request.

use std::{
    net::SocketAddr,
    ops::Deref,
    sync::{Arc, atomic::AtomicU64},
};

use futures_util::stream::BoxStream;
use quorate_agent_access::{Gate, Permit, WatchGuard};
use quorate_agent_config::memory::memory_limit;
use quorate_agent_host::problems::{Problems, Subject};
use quorate_agent_runtime::{driver::Handle, metrics::Metrics};
use quorate_core::{
    access::PathFilter,
    types::{Address, Identity, Network, ViewId, WallTime},
    values::ChangesSince,
};
use quorate_proto::v1::ResponseHeader;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::Instant,
};
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use super::{
    coalesced::Coalesced, cursor::CursorCodec, error::ApiError, etcd_status::NewestStatus, map, memory::MemoryBudget,
    output::OutputBudget, promises::Promises, recovery_monitor::RecoveryMonitor, relay::ValueRelay,
};

/// Static facts about the agent, for responses.
#[derive(Clone, Debug)]
pub struct AgentInfo {
    /// Version of the program.
    pub version: &'static str,
    /// Name of the cluster.
    pub cluster: String,
    /// The names of the cluster and of the clusters above it, nearest first.
    pub levels: Vec<String>,
    /// The cluster's name as a site of the cluster above; empty if there is none.
    pub site: String,
    /// Level of this cluster in the hierarchy; 0 for the agent's own cluster.
    pub level: u32,
    /// Identity of the node.
    pub identity: Identity,
    /// How often an agent was started on the data folder.
    pub boot_count: u64,
    /// Where clients reach the API.
    pub api_address: String,
    /// Where metrics and health are served.
    pub http_address: Option<SocketAddr>,
    /// Where the agent listens for peers.
    pub listen_addresses: Vec<(Network, Address)>,
    /// The addresses that the agent advertises to peers.
    pub advertise_addresses: Vec<(Network, Address)>,
    /// The configuration in force.
    pub config_toml: String,
    /// Start time of the agent, by the wall clock.
    pub start_time: WallTime,
    /// Start time of the agent, by the monotonic clock.
    pub start_instant: Instant,
}

/// State that all services share.
#[derive(Debug)]
pub struct Context {
    /// Handle of the driver.
    pub handle: Handle,
    /// Access control.
    pub gate: Arc<Gate>,
    /// Facts about the agent.
    pub info: AgentInfo,
    /// Cursors of this cluster.
    pub cursors: CursorCodec,
    /// Follows the state of recovery for the streams that show it.
    pub recovery: RecoveryMonitor,
    /// Cancelled when the agent stops: streams end with STOPPING.
    pub stopping: CancellationToken,
    /// The agent's current problems.
    pub problems: Problems,
    /// Requests to the leader for the changes of values after a revision. All streams that show changes wait for the
    /// same response.
    pub value_requests: Coalesced<u64, Result<ChangesSince, ApiError>>,
    /// Follows the changes of values for the streams that show them.
    pub value_relay: ValueRelay,
    metrics: Metrics,
    watchers: Arc<Semaphore>,
    /// Slots for quorum watchers. Anybody may watch quorum, so these streams must not use up the slots of other
    /// streams.
    quorum_watchers: Arc<Semaphore>,
    /// Maximum number of watch streams.
    pub max_watchers: usize,
    /// The memory for large changes of values.
    pub memory: MemoryBudget,
    /// The memory for responses that are not read yet.
    pub output: Arc<OutputBudget>,
    /// The bits of features that the cluster is known to use.
    pub(super) features: AtomicU64,
    pub(super) etcd_status: NewestStatus,
    pub(crate) quorum_promises: Promises,
}

/// The permit of one call, with the context of the level that issued it. All work that needs a permit is a method of
/// this type, or takes it as an argument.
#[derive(Clone, Debug)]
pub struct Caller {
    /// The context of the level.
    pub context: Arc<Context>,
    /// The access decisions of the call.
    pub permit: Permit,
}

/// Implements the gRPC services. It has no state, so a request without a [`Caller`] cannot be served (A1).
#[derive(Clone, Copy, Debug)]
pub struct Handlers;

/// The result of a handler.
pub type RpcResult<T> = Result<Response<T>, Status>;

/// The responses of a method that streams.
pub type RpcStream<T> = BoxStream<'static, Result<T, Status>>;

/// Slot of one open watch stream, released on drop.
#[derive(Debug)]
pub struct WatchSlot {
    permit: Option<OwnedSemaphorePermit>,
    context: Arc<Context>,
    _account_guard: WatchGuard,
}

impl Context {
    /// Creates the context for services that answer through `handle`.
    #[must_use]
    pub fn new(
        handle: Handle,
        gate: Arc<Gate>,
        info: AgentInfo,
        metrics: Metrics,
        max_watchers: usize,
        stopping: CancellationToken,
    ) -> Self {
        let cursors = CursorCodec::of(&info.cluster, handle.watch_cluster(), handle.watch_features());
        let max_watchers = max_watchers.min(Semaphore::MAX_PERMITS);
        let [watchers, quorum_watchers] = [(); 2].map(|()| Arc::new(Semaphore::new(max_watchers)));
        let recovery = RecoveryMonitor::new(handle.clone(), stopping.clone());
        let (problems, value_requests) = (Problems::default(), Coalesced::default());
        Self {
            handle,
            gate,
            info,
            cursors,
            recovery,
            stopping,
            problems,
            value_requests,
            value_relay: ValueRelay::default(),
            metrics,
            watchers,
            quorum_watchers,
            max_watchers,
            memory: MemoryBudget::new(memory_limit()),
            output: OutputBudget::new(memory_limit()),
            features: AtomicU64::default(),
            etcd_status: NewestStatus::default(),
            quorum_promises: Promises::default(),
        }
    }

    /// Sets the list of problems that the context reports.
    #[must_use]
    pub fn with_problems(self, problems: Problems) -> Self {
        Self { problems, ..self }
    }

    /// Returns the agent's metrics.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// Returns the response header for `head` as the last installed view.
    #[must_use]
    pub fn header_for_view(&self, head: Option<&ViewId>) -> Option<ResponseHeader> {
        Some(ResponseHeader {
            cluster_id: self.info.cluster.clone(),
            node_name: self.info.identity.name.to_string(),
            view_id: head.map(map::view_id),
            epoch: self.handle.epoch(),
            revision: 0,
            filtered: false,
            stale: self.handle.readiness().stale.is_some(),
        })
    }

    /// Returns the header of a response from the database or the values.
    #[must_use]
    pub fn storage_header(&self, revision: u64) -> Option<ResponseHeader> {
        let stale = self.handle.readiness().stale_storage().is_some();
        self.header().map(|header| ResponseHeader { revision, stale, ..header })
    }

    /// Returns the header of a response that a quorum has confirmed.
    #[must_use]
    pub fn confirmed_header(&self, revision: u64) -> Option<ResponseHeader> {
        self.header().map(|header| ResponseHeader { revision, stale: false, ..header })
    }

    /// Returns the response header for the current view.
    #[must_use]
    pub fn header(&self) -> Option<ResponseHeader> {
        self.header_for_view(self.handle.view().view.as_ref().map(|view| &view.id))
    }

    /// Returns whether the disk under the cluster database fails.
    pub fn is_disk_failing(&self) -> bool {
        self.problems.first(Subject::Database).is_some()
    }

    fn count_watchers(&self) {
        let open = |slots: &Semaphore| self.max_watchers - slots.available_permits();
        self.metrics.set_watchers(open(&self.watchers) + open(&self.quorum_watchers));
    }
}

impl Caller {
    /// Returns the caller that the permit layer, or `StreamCalls`, has put into a request.
    ///
    /// # Errors
    /// [`ApiError::Internal`] if the request has none.
    pub fn of<T>(request: &Request<T>) -> Result<Self, ApiError> {
        request.extensions().get::<Self>().cloned().ok_or(ApiError::Internal("the call has no permit"))
    }

    /// Returns the agent itself as a caller, to which no access rule applies.
    #[must_use]
    pub fn system(context: &Arc<Context>) -> Self {
        Self { context: Arc::clone(context), permit: Permit::system() }
    }

    /// Records the caller's action in the history. Changes of the cluster database need no such call.
    pub fn audit(&self, text: impl Into<String>) {
        self.permit.audit(text.into());
    }

    /// Takes a slot for a watch stream.
    ///
    /// # Errors
    /// [`ApiError::LimitReached`].
    pub fn watch_slot(&self) -> Result<WatchSlot, ApiError> {
        self.take_slot(&self.watchers)
    }

    /// Takes a slot for a stream that watches quorum.
    ///
    /// # Errors
    /// [`ApiError::LimitReached`].
    pub fn quorum_watch_slot(&self) -> Result<WatchSlot, ApiError> {
        self.take_slot(&self.quorum_watchers)
    }

    fn take_slot(&self, slots: &Arc<Semaphore>) -> Result<WatchSlot, ApiError> {
        let guard = self.permit.count_watch()?;
        let permit = Arc::clone(slots).try_acquire_owned();
        let limit = Some(self.max_watchers);
        let permit = permit.map_err(|_| ApiError::LimitReached { resource: "watch streams", limit })?;
        self.count_watchers();
        Ok(WatchSlot { permit: Some(permit), context: Arc::clone(&self.context), _account_guard: guard })
    }
}

impl Deref for Caller {
    type Target = Context;

    fn deref(&self) -> &Context {
        &self.context
    }
}

/// Returns the header for a list or a watch of the paths that begin with `prefix`. It shows whether the rules hide some
/// of them.
#[must_use]
pub fn mark_filtered(header: Option<ResponseHeader>, filter: &PathFilter, prefix: &str) -> Option<ResponseHeader> {
    header.map(|header| ResponseHeader { filtered: filter.hides_some(prefix), ..header })
}

impl Drop for WatchSlot {
    fn drop(&mut self) {
        self.permit = None;
        self.context.count_watchers();
    }
}
