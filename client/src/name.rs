//! Client methods for names: bind, unbind, list and watch.

use quorate_proto::v1;

use crate::client::Client;
use crate::error::{Error, OptionsError};
use crate::lookup::LookupOptions;
use crate::request::request_id;
use crate::session::Session;
use crate::watch::{self, NameWatchOptions, Watch};

impl Session {
    /// Binds a path to a value (64 KiB at most) for this session alone, or changes the value of the session's binding. The
    /// answer has the token and the revision of the binding.
    ///
    /// Does not wait for others. Repeated when needed, and takes effect once. Reasons: `BAD_REQUEST`, the `SESSION`
    /// reasons, `NAME_HELD`, `NAME_MISMATCH`, `LIMIT_REACHED`, `NOT_SERVED`, `OUTCOME_UNKNOWN`, `REQUEST_FORGOTTEN`.
    pub async fn bind(&self, path: &str, value: impl Into<Vec<u8>>) -> Result<v1::BindNameResponse, Error> {
        self.bind_name(v1::BindNameRequest { path: path.to_owned(), value: value.into(), ..<_>::default() }).await
    }

    /// Binds a path with options: shared with other sessions (`shared`), or only if it was last changed at
    /// `expected_revision`. This method fills in the session and the request id.
    ///
    /// Otherwise like [`bind`](Self::bind), with one more reason: `NAME_CHANGED`.
    pub async fn bind_name(&self, request: v1::BindNameRequest) -> Result<v1::BindNameResponse, Error> {
        let message = v1::BindNameRequest { session: self.token.to_string(), request_id: request_id(), ..request };
        self.client.unary_with(|a| a.bind_name(&message)).await
    }

    /// Removes a binding of the session.
    ///
    /// Does not wait for others. Repeated when needed. Reasons: `BAD_REQUEST`, the `SESSION` reasons, `NAME_NOT_HELD`,
    /// `NAME_MISMATCH`, `NOT_SERVED`, `OUTCOME_UNKNOWN`, `REQUEST_FORGOTTEN`.
    pub async fn unbind(&self, path: &str) -> Result<v1::UnbindNameResponse, Error> {
        let (session, path) = (self.token.to_string(), path.to_owned());
        let message = v1::UnbindNameRequest { session, path, request_id: request_id(), ..<_>::default() };
        self.client.unary_with(|a| a.unbind_name(&message)).await
    }
}

impl Client {
    /// Returns the bindings of one path: none if it is free, several if it is shared. The response has every change that
    /// was confirmed before.
    ///
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `NOT_SERVED`.
    pub async fn name(&self, path: &str) -> Result<v1::GetNameResponse, Error> {
        self.name_with(path, LookupOptions::new()).await
    }

    /// Like [`name`](Self::name), but can read from the agent's own copy.
    pub async fn name_with(&self, path: &str, options: LookupOptions) -> Result<v1::GetNameResponse, Error> {
        let message =
            v1::GetNameRequest { path: path.to_owned(), consistency: options.consistency(), require_quorum: false };
        self.unary(message, |a, r| async move { a.names().get_name(r).await }).await
    }

    /// Returns the current bindings with a path prefix, sorted by path; all pages as one response.
    ///
    /// Each page shows the state at the time of its request. For a consistent snapshot and later changes, use
    /// [`watch_names`](Self::watch_names). Repeated when needed. Reasons: `BAD_REQUEST`, `NOT_SERVED`.
    pub async fn names(&self, prefix: &str) -> Result<v1::ListNamesResponse, Error> {
        self.names_with(prefix, LookupOptions::new()).await
    }

    /// Like [`names`](Self::names), but can read from the agent's own copy.
    pub async fn names_with(&self, prefix: &str, options: LookupOptions) -> Result<v1::ListNamesResponse, Error> {
        self.list_all_pages(|a, page_size, page_token| {
            let message = v1::ListNamesRequest {
                prefix: prefix.to_owned(),
                consistency: options.consistency(),
                page_size,
                page_token,
                require_quorum: false,
            };
            async move { a.names().list_names(a.request(message)).await }
        })
        .await
    }

    /// Frees a name that is reserved because a former holder may still rely on it. Without a path, frees all reserved
    /// names. Meant for operators who know that the former holders have ended; otherwise two programs may act on one
    /// lock.
    ///
    /// Repeated when needed. Reasons: `BAD_REQUEST`, `NAME_DELAYED` (all names are reserved: give no path), `NOT_SERVED`, `OUTCOME_UNKNOWN`.
    pub async fn end_reservation(&self, path: Option<&str>) -> Result<v1::EndReservationResponse, Error> {
        let message = v1::EndReservationRequest { path: path.unwrap_or_default().to_owned() };
        self.unary(message, |a, r| async move { a.names().end_reservation(r).await }).await
    }

    /// Watches the bindings with a path prefix, without gaps. See [`Watch`] for what the stream does on its own.
    ///
    /// Does no IO itself: the call is made when the stream is first polled. Reasons the stream can end with:
    /// `BAD_REQUEST`, `BAD_CURSOR`.
    pub fn watch_names(&self, options: NameWatchOptions) -> Result<Watch<v1::WatchNamesResponse>, OptionsError> {
        watch::names(self.pool.clone(), options)
    }
}
