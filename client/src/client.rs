//! The client: one method for each method of the API.

use std::time::Duration;

use quorate_proto::v1;
use tonic::{Request, Response, Status};

use crate::address::Address;
use crate::attempt::Attempt;
use crate::error::{Error, OptionsError};
use crate::options::ClientOptions;
use crate::pages::Page;
use crate::pool::Pool;
use crate::reason::Reason;
use crate::retry::{Limits, Outcome, Safety};
use crate::watch::{self, EventWatchOptions, MembershipWatchOptions, Watch};

/// Maximum number of events or nodes in one page, as the schema allows.
pub(crate) const PAGE_SIZE: u32 = 1000;
/// Minimum timeout for forming a new cluster.
const FORCE_TIMEOUT: Duration = Duration::from_secs(15);

/// A client of one cluster, which can use any of its agents. Cheap to clone; clones share their connections.
///
/// **Which agent answers.** The endpoint that answered last is asked first. When it cannot be reached, does not answer
/// in its share of the time, or says `UNAVAILABLE`, the next one is asked, and so on round by round until the deadline
/// or the last round ([`ClientOptions::rounds`]). The header of each answer names the node that gave it.
///
/// **Retries.** A call that was sent is repeated only if the schema declares that safe. The documentation of each
/// method says so.
///
/// **Time.** Every method ends within [`ClientOptions::call_timeout`], [`leave`](Self::leave) within
/// [`ClientOptions::leave_timeout`]; those of a [`Session`](crate::Session) that wait for others say so, and take as long as
/// that takes. Dropping a future cancels its call.
///
/// **Errors.** Each method can fail with [`Error::Unavailable`], [`Error::Deadline`] and [`Error::Refused`]; the
/// reasons a refusal can have are listed with the method. Must be used within a tokio runtime.
#[derive(Clone)]
pub struct Client {
    pub(crate) pool: Pool,
    call_timeout: Duration,
}

impl Client {
    /// Returns a client of these endpoints, each `host:port`, once one of them has answered.
    ///
    /// Blocks until then, with the default deadline of 5 s. Use [`Client::new`] when the agents may come later.
    pub async fn connect(endpoints: impl IntoIterator<Item = impl Into<String>>) -> Result<Self, Error> {
        let client = Self::new(ClientOptions::new(endpoints))?;
        // A refusal for lack of the right `see` also counts as an answer.
        match client.agent().await {
            Err(error) if error.reason() != Some(&Reason::AccessDenied) => Err(error),
            _ => Ok(client),
        }
    }

    /// Returns a client with these options. Reads the TLS files, if any. Connections are made on demand.
    pub fn new(options: ClientOptions) -> Result<Self, OptionsError> {
        let call_timeout = options.call_timeout;
        Ok(Self { pool: Pool::new(options)?, call_timeout })
    }

    /// Returns the endpoints, each as `host:port`, in the order they were given.
    pub fn endpoints(&self) -> impl Iterator<Item = &str> {
        self.pool.names()
    }

    /// Returns a client that uses only this endpoint, over the same connection. `None` if this client has no such
    /// endpoint.
    pub fn at(&self, endpoint: &str) -> Option<Self> {
        let name = Address::parse(endpoint).ok()?.to_string();
        self.each().find(|client| client.endpoints().eq([name.as_str()]))
    }

    /// Returns a single-endpoint client for each endpoint, over the same connections.
    pub fn each(&self) -> impl Iterator<Item = Self> {
        (0..self.pool.len()).map(|index| Self { pool: self.pool.with_only(index), ..self.clone() })
    }

    /// Returns the last installed view and its state. In `VIEW_STATE_TRANSITION` nobody may act on the view.
    ///
    /// Does not block. Repeated when needed. Reasons: `NO_VIEW` when every agent asked is forming its first view.
    pub async fn view(&self) -> Result<v1::GetViewResponse, Error> {
        self.unary(v1::GetViewRequest {}, |a, r| async move { a.membership().get_view(r).await }).await
    }

    /// Returns all nodes that the answering node knows, members first, each with its link and channels; all pages as
    /// one response.
    ///
    /// Does not block. Repeated when needed. The header is that of the first page.
    pub async fn nodes(&self) -> Result<v1::ListNodesResponse, Error> {
        self.list_all_pages(|a, page_size, page_token| async move {
            let request = a.request(v1::ListNodesRequest { page_size, page_token });
            a.membership().list_nodes(request).await
        })
        .await
    }

    /// Returns the answering node's information about a node; about itself if the name is empty.
    ///
    /// Does not block. Repeated when needed. Reasons: `BAD_REQUEST`, `NODE_NOT_FOUND`.
    pub async fn node(&self, name: &str) -> Result<v1::GetNodeResponse, Error> {
        let message = v1::GetNodeRequest { node_name: name.to_owned() };
        self.unary(message, |a, r| async move { a.membership().get_node(r).await }).await
    }

    /// Returns whether the answering node has quorum at this moment, and for how long that is guaranteed.
    ///
    /// Lack of quorum is not an error. Count [`valid_duration`](v1::Quorum::valid_duration) from before the call.
    /// Blocks for less than a second, and only while quorum passes from one epoch to the next. Repeated when needed.
    pub async fn quorum(&self) -> Result<v1::GetQuorumResponse, Error> {
        self.unary(v1::GetQuorumRequest::default(), |a, r| async move { a.quorum().get_quorum(r).await }).await
    }

    /// Returns the voters and the policy for choosing them, as far as the answering node knows.
    ///
    /// Does not block. Repeated when needed.
    pub async fn voters(&self) -> Result<v1::ListVotersResponse, Error> {
        self.unary(v1::ListVotersRequest {}, |a, r| async move { a.quorum().list_voters(r).await }).await
    }

    /// Sets the policy for choosing voters: automatically by the cluster, or by name.
    ///
    /// Blocks until the policy is durable; the voters change afterwards. Repeated when needed. Reasons: `BAD_REQUEST`,
    /// `NODE_NOT_FOUND`, `QUORUM_LOST`, `OUTCOME_UNKNOWN`.
    pub async fn set_voters(&self, request: v1::SetVotersRequest) -> Result<v1::SetVotersResponse, Error> {
        self.unary(request, |a, r| async move { a.quorum().set_voters(r).await }).await
    }

    /// Predicts the effect on quorum if the given nodes failed or left. Changes nothing.
    ///
    /// Does not block. Repeated when needed. Reasons: `BAD_REQUEST`, `NODE_NOT_FOUND`.
    pub async fn explain_quorum(&self, request: v1::ExplainQuorumRequest) -> Result<v1::ExplainQuorumResponse, Error> {
        self.unary(request, |a, r| async move { a.quorum().explain_quorum(r).await }).await
    }

    /// Returns the answering agent's version, identity, addresses, uptime and effective configuration.
    ///
    /// Does not block. Repeated when needed.
    pub async fn agent(&self) -> Result<v1::GetAgentResponse, Error> {
        self.unary(v1::GetAgentRequest {}, |a, r| async move { a.admin().get_agent(r).await }).await
    }

    /// Returns the names of the answering agent's cluster and of the clusters of clusters above it, the nearest first.
    ///
    /// Does not block. Repeated when needed.
    pub async fn levels(&self) -> Result<Vec<String>, Error> {
        let response = self.unary(v1::ListLevelsRequest {}, |a, r| async move { a.hierarchy().list_levels(r).await });
        Ok(response.await?.levels)
    }

    /// Returns all sites of a cluster of clusters, with the report of each. The client needs the option
    /// [`ClientOptions::at`].
    ///
    /// Does not block. Repeated when needed. Reasons: `BAD_REQUEST` when the client is not at a cluster of clusters.
    pub async fn sites(&self) -> Result<v1::ListSitesResponse, Error> {
        self.unary(v1::ListSitesRequest {}, |a, r| async move { a.hierarchy().list_sites(r).await }).await
    }

    /// Watches the sites of a cluster of clusters: all of them first, and again after every change. See [`Watch`] for
    /// what the stream does on its own.
    ///
    /// Does no IO itself: the call is made when the stream is first polled. Reasons the stream can end with:
    /// `BAD_REQUEST` when the client is not at a cluster of clusters.
    pub fn watch_sites(&self) -> Watch<v1::WatchSitesResponse> {
        watch::sites(self.pool.clone())
    }

    /// Makes the node at this client's single endpoint leave the cluster cleanly. Its agent stops afterwards.
    ///
    /// Never fails over to another agent, which would make another node leave. A client of several endpoints gets
    /// [`Error::SeveralEndpoints`], and must choose one with [`at`](Self::at).
    ///
    /// Blocks until the other members have agreed on a view without the node, or the agent's own `leave_timeout` has
    /// passed, but no longer than [`ClientOptions::leave_timeout`]. Repeated when the connection is lost, which joins
    /// the departure under way. After [`Error::Unavailable`] the agent may have left and stopped already. Reasons:
    /// `STOPPING`.
    ///
    /// The cluster refuses with `CLUSTER_STATE` if the remaining nodes would lose quorum.
    pub async fn leave(&self) -> Result<v1::LeaveResponse, Error> {
        self.leave_with(v1::LeaveRequest::default()).await
    }

    /// Like [`leave`](Self::leave), but the request can accept the end of quorum.
    pub async fn leave_with(&self, request: v1::LeaveRequest) -> Result<v1::LeaveResponse, Error> {
        if self.pool.len() > 1 {
            return Err(Error::SeveralEndpoints(self.pool.len()));
        }
        let total = self.pool.options().leave_timeout;
        let limits = Limits { attempt_timeout: Some(total), ..self.pool.limits(total) };
        let leave = |a: Attempt, r| async move { a.membership().leave(r).await };
        self.unary_with_limits(limits, request, leave).await.result
    }

    /// Removes a node from the cluster. Every member refuses the node until [`readmit`](Self::readmit).
    ///
    /// `reason` is a text for users: at most 256 bytes. Blocks until the answering node has recorded the eviction
    /// durably; the view without the node follows. Repeated when needed. If an unanswered attempt took effect, the
    /// result is a success without a header. Reasons: `BAD_REQUEST`, `EVICTION_STATE` when the node was evicted
    /// already, `LIMIT_REACHED`.
    ///
    /// The cluster refuses with `CLUSTER_STATE` if the remaining nodes would lose quorum.
    pub async fn evict(&self, name: &str, reason: &str) -> Result<v1::EvictNodeResponse, Error> {
        self.evict_with(v1::EvictNodeRequest {
            node_name: name.to_owned(),
            reason: reason.to_owned(),
            end_quorum: false,
        })
        .await
    }

    /// Like [`evict`](Self::evict), but the request can accept the end of quorum.
    pub async fn evict_with(&self, message: v1::EvictNodeRequest) -> Result<v1::EvictNodeResponse, Error> {
        let evict = |a: Attempt, r| async move { a.membership().evict_node(r).await };
        resolve_eviction_retry(self.unary_with_limits(self.limits(false), message, evict).await)
    }

    /// Lifts an eviction; the node comes back by itself when its agent runs.
    ///
    /// Blocks until the answering node has recorded it durably. Repeated when needed, as [`evict`](Self::evict) is.
    /// Reasons: `BAD_REQUEST`, `EVICTION_STATE` when the node is not evicted.
    pub async fn readmit(&self, name: &str) -> Result<v1::ReadmitNodeResponse, Error> {
        let message = v1::ReadmitNodeRequest { node_name: name.to_owned() };
        let readmit = |a: Attempt, r| async move { a.membership().readmit_node(r).await };
        resolve_eviction_retry(self.unary_with_limits(self.limits(false), message, readmit).await)
    }

    /// Returns the history of views that the answering node stores, oldest first; all pages as one response.
    ///
    /// `cursor` selects only later events. `since_time` selects only views committed at or after that time, by the
    /// controllers' wall clocks. `page_size` and `page_token` of the filter are not used. Does not block. Repeated when
    /// needed.
    /// Reasons: `BAD_REQUEST`, `BAD_CURSOR`.
    pub async fn list_events(&self, filter: v1::ListEventsRequest) -> Result<v1::ListEventsResponse, Error> {
        self.list_all_pages(|a, page_size, page_token| {
            let request = v1::ListEventsRequest { page_size, page_token, ..filter.clone() };
            async move { a.events().list_events(a.request(request)).await }
        })
        .await
    }

    /// Returns the history in the cluster database, oldest first: views with their causes, grants of quorum with their
    /// epochs, and operator actions; all pages as one response.
    ///
    /// `page_size` and `page_token` of the filter are not used. Does not block. Repeated when needed. Reasons:
    /// `BAD_REQUEST`, `CLUSTER_STATE` when the cluster was never formed, `QUORUM_LOST` at a node that does not vote.
    pub async fn list_history(&self, filter: v1::ListHistoryRequest) -> Result<v1::ListHistoryResponse, Error> {
        self.list_all_pages(|a, page_size, page_token| {
            let request = v1::ListHistoryRequest { page_size, page_token, ..filter.clone() };
            async move { a.events().list_history(a.request(request)).await }
        })
        .await
    }

    /// Returns the cluster-wide settings.
    ///
    /// Does not block. Repeated when needed. Reasons: `CLUSTER_STATE` when the cluster was never formed, `QUORUM_LOST` at a
    /// node that does not vote.
    pub async fn settings(&self) -> Result<v1::ListSettingsResponse, Error> {
        self.unary(v1::ListSettingsRequest {}, |a, r| async move { a.admin().list_settings(r).await }).await
    }

    /// Changes a setting of the whole cluster; an empty value removes it.
    ///
    /// Blocks until the change is durable. Repeated when needed. Reasons: `BAD_REQUEST`, `QUORUM_LOST`,
    /// `OUTCOME_UNKNOWN`.
    pub async fn set_setting(&self, name: &str, value: &str) -> Result<v1::SetSettingResponse, Error> {
        let message = v1::SetSettingRequest { name: name.to_owned(), value: value.to_owned() };
        self.unary(message, |a, r| async move { a.admin().set_setting(r).await }).await
    }

    /// Forms a new cluster, unless the agent has one. Blocks until it has, for 10 s at most. Repeated when needed. Reasons:
    /// `CLUSTER_STATE` when the agent only joins clusters, or too few nodes have met.
    pub async fn form_cluster(&self) -> Result<v1::FormClusterResponse, Error> {
        let limits = self.pool.limits(self.call_timeout.max(FORCE_TIMEOUT));
        let form = |a: Attempt, r| async move { a.quorum().form_cluster(r).await };
        self.unary_with_limits(limits, v1::FormClusterRequest {}, form).await.result
    }

    /// Forms a new cluster after a disaster, from the data of the node at this client's single endpoint. With
    /// `dry_run`, only reports the effects and losses. The schema says when this is appropriate.
    ///
    /// Never fails over to another agent: a client of several endpoints gets [`Error::SeveralEndpoints`], and must
    /// choose one with [`at`](Self::at). Blocks until the new cluster has quorum, for 10 s at most. Not repeated once
    /// it was sent: check the uid that [`quorum`](Self::quorum) returns. Reasons: `BAD_REQUEST` when `cluster_uid` is
    /// not the present cluster's, `CLUSTER_STATE`.
    pub async fn force_new_cluster(
        &self,
        cluster_uid: &str,
        dry_run: bool,
    ) -> Result<v1::ForceNewClusterResponse, Error> {
        if self.pool.len() > 1 {
            return Err(Error::SeveralEndpoints(self.pool.len()));
        }
        let message = v1::ForceNewClusterRequest { cluster_uid: cluster_uid.to_owned(), dry_run };
        let limits = Limits { is_read_only: dry_run, ..self.pool.limits(self.call_timeout.max(FORCE_TIMEOUT)) };
        let force = |a: Attempt| {
            let request = a.request(message.clone());
            async move { a.quorum().force_new_cluster(request).await }
        };
        self.pool.call(Safety::AtMostOnce, limits, force).await.result
    }

    /// Watches views, transitions, nodes and links. See [`Watch`] for what the stream does on its own.
    ///
    /// Does no IO itself: the call is made when the stream is first polled. Reasons the stream can end with:
    /// `BAD_REQUEST`, `BAD_CURSOR`.
    pub fn watch_membership(
        &self,
        options: MembershipWatchOptions,
    ) -> Result<Watch<v1::WatchMembershipResponse>, OptionsError> {
        watch::membership(self.pool.clone(), options)
    }

    /// Watches the events of the cluster, in a single order and without gaps. See [`Watch`] for what the stream does on
    /// its own.
    ///
    /// Does no IO itself: the call is made when the stream is first polled. Reasons the stream can end with:
    /// `BAD_REQUEST`, `BAD_CURSOR`.
    pub fn watch_events(&self, options: EventWatchOptions) -> Result<Watch<v1::WatchEventsResponse>, OptionsError> {
        watch::events(self.pool.clone(), options)
    }

    /// Makes any call with this client's failover and deadline, for API methods that the client does not wrap.
    ///
    /// `call` is run once for each attempt, with the stubs to use; make its request with [`Attempt::request`].
    ///
    /// ```no_run
    /// # use quorate::{v1, Attempt, Client, Error, Safety};
    /// # async fn run(client: Client) -> Result<(), Error> {
    /// let call = |a: Attempt| async move { a.membership().get_view(a.request(v1::GetViewRequest {})).await };
    /// let answer = client.call(Safety::Idempotent, call).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn call<T, F, Fut>(&self, safety: Safety, call: F) -> Result<T, Error>
    where
        F: FnMut(Attempt) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        self.pool.call(safety, self.pool.limits(self.call_timeout), call).await.result
    }

    /// Makes a call that is safe to repeat, within the client's deadline.
    pub(crate) async fn unary<M, T, F, Fut>(&self, message: M, call: F) -> Result<T, Error>
    where
        M: Clone,
        F: Fn(Attempt, Request<M>) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        self.unary_with_limits(self.limits(false), message, call).await.result
    }

    /// Makes a call that is safe to repeat and that waits for other sessions, without a deadline.
    pub(crate) async fn wait_unary<M, T, F, Fut>(&self, message: M, call: F) -> Result<T, Error>
    where
        M: Clone,
        F: Fn(Attempt, Request<M>) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        self.unary_with_limits(Limits::NONE, message, call).await.result
    }

    /// Like [`Self::unary`], for a call that builds its own request.
    pub(crate) async fn unary_with<T, Fut>(&self, call: impl FnMut(Attempt) -> Fut) -> Result<T, Error>
    where
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        self.pool.call(Safety::Idempotent, self.limits(false), call).await.result
    }

    /// Like [`Self::wait_unary`], for a call that builds its own request.
    pub(crate) async fn wait_unary_with<T, Fut>(&self, call: impl FnMut(Attempt) -> Fut) -> Result<T, Error>
    where
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        self.pool.call(Safety::Idempotent, Limits::NONE, call).await.result
    }

    /// Reads all pages of a listing. `list` asks for the page of the given size and token.
    pub(crate) async fn list_all_pages<P, F, Fut>(&self, list: F) -> Result<P, Error>
    where
        P: Page,
        F: Fn(Attempt, u32, String) -> Fut,
        Fut: Future<Output = Result<Response<P>, Status>>,
    {
        self.pool.list(self.pool.limits(self.call_timeout), |a, token| list(a, PAGE_SIZE, token)).await
    }

    /// Returns the limits of a call that can be a dry run.
    pub(crate) fn limits(&self, dry_run: bool) -> Limits {
        Limits { is_read_only: dry_run, ..self.pool.limits(self.call_timeout) }
    }

    /// Makes a call that is safe to repeat, within these limits. Also reports whether an earlier attempt may have taken
    /// effect.
    pub(crate) async fn unary_with_limits<M, T, F, Fut>(&self, limits: Limits, message: M, call: F) -> Outcome<T>
    where
        M: Clone,
        F: Fn(Attempt, Request<M>) -> Fut,
        Fut: Future<Output = Result<Response<T>, Status>>,
    {
        let call = |attempt: Attempt| {
            let request = attempt.request(message.clone());
            call(attempt, request)
        };
        self.pool.call(Safety::Idempotent, limits, call).await
    }
}

/// Treats a retry as successful if it finds the eviction state that an earlier attempt may have brought about.
fn resolve_eviction_retry<T: Default>(outcome: Outcome<T>) -> Result<T, Error> {
    match outcome.result {
        Err(_) if outcome.retry_refusal == Some(Reason::EvictionState) => Ok(T::default()),
        result => result,
    }
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Client").field("endpoints", &self.endpoints().collect::<Vec<_>>()).finish_non_exhaustive()
    }
}
