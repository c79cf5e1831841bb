//! Client methods for barriers.

use quorate_proto::v1;

use crate::client::Client;
use crate::error::Error;
use crate::lookup::LookupOptions;
use crate::request::request_id;
use crate::session::Session;
use crate::session::queue_guard::{Queue, QueueGuard};
use crate::watch::{self, Watch};

impl Session {
    /// Arrives at a barrier. The response has the generation, and a result with its token and the rank of the caller.
    ///
    /// Blocks without a limit until all participants have arrived. When the future is dropped, as by a timeout, the session gives up
    /// its place, and the others continue to wait. With [`keeping_places`](Self::keeping_places) it
    /// stays: the same call continues to wait, or returns at once if all participants arrived meanwhile.
    ///
    /// Repeated when needed: a generation is entered once. Reasons: `BAD_REQUEST`, the `SESSION` reasons, `BARRIER_BROKEN`, `BARRIER_MISMATCH`, `LIMIT_REACHED`.
    pub async fn enter_barrier(&self, path: &str, plan: v1::BarrierPlan) -> Result<v1::EnterBarrierResponse, Error> {
        self.enter_barrier_with(v1::EnterBarrierRequest { path: path.to_owned(), plan: Some(plan), ..<_>::default() })
            .await
    }

    /// Arrives at a barrier with a value of at most 64 KiB. The result has the values of all participants, in the order of their ranks.
    /// For a name or a generation, set `value` and `with_participants` in [`enter_barrier_with`](Self::enter_barrier_with).
    ///
    /// Otherwise like [`enter_barrier`](Self::enter_barrier). Further reasons: `CLUSTER_STATE`, while a member runs 0.4.0.
    pub async fn meet(
        &self,
        path: &str,
        plan: v1::BarrierPlan,
        value: impl Into<Vec<u8>>,
    ) -> Result<v1::EnterBarrierResponse, Error> {
        let (path, plan, value) = (path.to_owned(), Some(plan), value.into());
        self.enter_barrier_with(v1::EnterBarrierRequest {
            path,
            plan,
            value,
            with_participants: true,
            ..<_>::default()
        })
        .await
    }

    /// Arrives at a barrier as a `participant` that may be restarted, and takes over the place of its earlier session.
    /// With a `generation`, passes at once if all participants have arrived meanwhile. This method fills in the session
    /// and the request id.
    ///
    /// Otherwise like [`enter_barrier`](Self::enter_barrier).
    pub async fn enter_barrier_with(
        &self,
        request: v1::EnterBarrierRequest,
    ) -> Result<v1::EnterBarrierResponse, Error> {
        let path = request.path.clone();
        let guard = QueueGuard::new(self, &path, Queue::Barrier, self.path_mutexes.acquire(&path).await);
        let request = v1::EnterBarrierRequest { session: self.token.to_string(), request_id: String::new(), ..request };
        let request_id = self.pending.id(&path, Some(&request));
        let message = v1::EnterBarrierRequest { request_id, ..request };
        let result = self.client.wait_unary_with(|a| a.enter_barrier(&message)).await;
        self.pending.remove_if_certain(&path, false, &result);
        guard.disarm();
        result
    }

    /// Leaves a double barrier together with all participants inside. A session that still waits for others to arrive leaves at
    /// once.
    ///
    /// Blocks without a limit until all participants leave. Fails if one aborts, or by default if one ends inside. Repeated when needed. Reasons:
    /// `BAD_REQUEST`, the `SESSION` reasons, `BARRIER_BROKEN`, `BARRIER_NOT_THERE`.
    pub async fn leave_barrier(&self, path: &str) -> Result<v1::LeaveBarrierResponse, Error> {
        let (session, path) = (self.token.to_string(), path.to_owned());
        let message = v1::LeaveBarrierRequest { session, path: path.clone(), request_id: self.pending.id(&path, None) };
        let result = self.client.wait_unary_with(|a| a.leave_barrier(&message)).await;
        self.pending.remove_if_certain(&path, true, &result);
        result
    }

    /// Aborts the current generation of a barrier in which the session takes part: no participant passes, or leaves
    /// without an error, and all get the reason. Call it when the work inside a double barrier fails. Closes a barrier that stays open.
    ///
    /// `reason` is a text for users: at most 128 bytes. Does not wait for others. Repeated when needed. Reasons: `BAD_REQUEST`,
    /// the `SESSION` reasons, `BARRIER_NOT_THERE`, `NOT_SERVED`, `OUTCOME_UNKNOWN`, `REQUEST_FORGOTTEN`.
    pub async fn abort_barrier(&self, path: &str, reason: &str) -> Result<v1::AbortBarrierResponse, Error> {
        let message = v1::AbortBarrierRequest {
            session: self.token.to_string(),
            path: path.to_owned(),
            reason: reason.to_owned(),
            request_id: request_id(),
            request_age: None,
        };
        self.client.unary_with(|a| a.abort_barrier(&message)).await
    }
}

impl Client {
    /// Returns the current state of a barrier and its missing participants.
    ///
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `BARRIER_NOT_THERE`, `NOT_SERVED`.
    pub async fn barrier(&self, path: &str) -> Result<v1::GetBarrierResponse, Error> {
        self.barrier_with(path, LookupOptions::new()).await
    }

    /// Like [`barrier`](Self::barrier), but can read from the agent's own copy.
    pub async fn barrier_with(&self, path: &str, options: LookupOptions) -> Result<v1::GetBarrierResponse, Error> {
        let message =
            v1::GetBarrierRequest { path: path.to_owned(), consistency: options.consistency(), require_quorum: false };
        self.unary(message, |a, r| async move { a.barriers().get_barrier(r).await }).await
    }

    /// Returns the current barriers with a path prefix, sorted by path; all pages as one response.
    ///
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `NOT_SERVED`.
    pub async fn barriers(&self, prefix: &str) -> Result<v1::ListBarriersResponse, Error> {
        self.barriers_with(prefix, LookupOptions::new()).await
    }

    /// Like [`barriers`](Self::barriers), but can read from the agent's own copy.
    pub async fn barriers_with(&self, prefix: &str, options: LookupOptions) -> Result<v1::ListBarriersResponse, Error> {
        self.list_all_pages(|a, page_size, page_token| {
            let (prefix, consistency) = (prefix.to_owned(), options.consistency());
            let message = v1::ListBarriersRequest { prefix, consistency, page_size, page_token, require_quorum: false };
            async move { a.barriers().list_barriers(a.request(message)).await }
        })
        .await
    }

    /// Watches the state of a barrier: the present state first, then each change. See [`Watch`] for what the stream does
    /// on its own; after a reconnection it begins with the present state again.
    ///
    /// Does no IO itself. Reasons the stream can end with: `BAD_REQUEST`.
    pub fn watch_barrier(&self, path: &str) -> Watch<v1::WatchBarrierResponse> {
        watch::barrier(self.pool.clone(), path.to_owned())
    }
}
