//! Watches: one function for each call that an agent answers with an endless stream.

mod backlog;
mod context;
mod message;
mod options;
mod resume;
mod stream;

use quorate_proto::v1;

pub(crate) use self::context::HEALTHY_STREAM_AGE;
use self::options::ResumeOptions;
pub use self::options::{EventWatchOptions, MembershipWatchOptions, NameWatchOptions, ValueWatchOptions};
pub use self::stream::{Watch, WatchStatus};
use crate::attempt::Attempt;
use crate::error::OptionsError;
use crate::pool::Pool;

/// Watches the membership.
pub(crate) fn membership(
    pool: Pool,
    options: MembershipWatchOptions,
) -> Result<Watch<v1::WatchMembershipResponse>, OptionsError> {
    options.check()?;
    let figures_interval = options.figures_interval.and_then(|interval| interval.try_into().ok());
    let open = move |a: Attempt, cursor: String| async move {
        let request =
            v1::WatchMembershipRequest { cursor, figures_interval, with_missed_views: options.with_missed_views };
        a.membership().watch_membership(a.request(request)).await
    };
    let cursor = options.cursor.unwrap_or_default();
    Ok(resume::watch(pool, options.resume, cursor, open, |message| &message.cursor))
}

/// Watches the events.
pub(crate) fn events(pool: Pool, options: EventWatchOptions) -> Result<Watch<v1::WatchEventsResponse>, OptionsError> {
    options.resume.check()?;
    let kinds: Vec<i32> = options.kinds.iter().map(|&kind| kind.into()).collect();
    let path_prefix = options.path_prefix;
    let open = move |a: Attempt, cursor: String| {
        let request = v1::WatchEventsRequest {
            cursor,
            kinds: kinds.clone(),
            path_prefix: path_prefix.clone(),
            with_missed_views: options.with_missed_views,
            require_quorum: false,
        };
        async move { a.events().watch_events(a.request(request)).await }
    };
    let cursor = options.cursor.unwrap_or_default();
    Ok(resume::watch(pool, options.resume, cursor, open, |message| &message.cursor))
}

/// Watches names.
pub(crate) fn names(pool: Pool, options: NameWatchOptions) -> Result<Watch<v1::WatchNamesResponse>, OptionsError> {
    let NameWatchOptions { prefix, cursor, resume } = options;
    resume.check()?;
    let open = move |a: Attempt, cursor: String| {
        let request = v1::WatchNamesRequest { prefix: prefix.clone(), cursor, require_quorum: false };
        async move { a.names().watch_names(a.request(request)).await }
    };
    Ok(resume::watch(pool, resume, cursor.unwrap_or_default(), open, |message| &message.cursor))
}

/// Watches values.
pub(crate) fn values(pool: Pool, options: ValueWatchOptions) -> Result<Watch<v1::WatchValuesResponse>, OptionsError> {
    let ValueWatchOptions { prefix, cursor, resume, exact, with_previous, after_revision } = options;
    resume.check()?;
    let open = move |a: Attempt, cursor: String| {
        let (prefix, after_revision) = (prefix.clone(), if cursor.is_empty() { after_revision } else { 0 });
        let request =
            v1::WatchValuesRequest { prefix, cursor, exact, with_previous, after_revision, require_quorum: false };
        async move { a.values().watch_values(a.request(request)).await }
    };
    Ok(resume::watch(pool, resume, cursor.unwrap_or_default(), open, |message| &message.cursor))
}

/// Watches the leader of an election.
pub(crate) fn leader(pool: Pool, path: String) -> Watch<v1::ObserveLeaderResponse> {
    let open = move |a: Attempt, _| {
        let request = v1::ObserveLeaderRequest { path: path.clone(), require_quorum: false };
        async move { a.elections().observe_leader(a.request(request)).await }
    };
    resume::watch(pool, ResumeOptions::default(), String::new(), open, |_| "")
}

/// Watches the state of a barrier.
pub(crate) fn barrier(pool: Pool, path: String) -> Watch<v1::WatchBarrierResponse> {
    let open = move |a: Attempt, _| {
        let request = v1::WatchBarrierRequest { path: path.clone(), require_quorum: false };
        async move { a.barriers().watch_barrier(a.request(request)).await }
    };
    resume::watch(pool, ResumeOptions::default(), String::new(), open, |_| "")
}

/// Watches the sites of a cluster of clusters.
pub(crate) fn sites(pool: Pool) -> Watch<v1::WatchSitesResponse> {
    let open = |a: Attempt, _| async move {
        a.hierarchy().watch_sites(a.request(v1::WatchSitesRequest { require_quorum: false })).await
    };
    resume::watch(pool, ResumeOptions::default(), String::new(), open, |_| "")
}

/// Watches the state of recovery.
pub(crate) fn recovery(pool: Pool) -> Watch<v1::WatchRecoveryResponse> {
    let open = |a: Attempt, _| async move {
        let request = a.request(v1::WatchRecoveryRequest { require_quorum: false });
        a.recovery().watch_recovery(request).await
    };
    resume::watch(pool, ResumeOptions::default(), String::new(), open, |_| "")
}
