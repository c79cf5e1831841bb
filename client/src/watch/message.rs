//! Properties that the messages of all watches have.

use quorate_proto::v1::{self, watch_names_response::Message as Names, watch_values_response::Message as Values};

/// A message of a watch.
pub(super) trait Message: Send + 'static {
    /// Whether the message comes from stale data.
    fn is_stale(&self) -> bool;

    /// Returns the message's role in a snapshot or a transaction.
    fn part(&mut self) -> Part<'_> {
        Part::Other
    }
}

/// Role of a message in a snapshot or a transaction of several messages.
pub(super) enum Part<'a> {
    Snapshot {
        first: &'a mut bool,
        more: bool,
    },
    Change,
    /// A bookmark, an unknown kind, or a message of a watch that has no transactions.
    Other,
}

macro_rules! messages {
    ($($message:ident $(($kind:ident))?)*) => {
        $(impl Message for v1::$message {
            fn is_stale(&self) -> bool {
                self.header.as_ref().is_some_and(|header| header.stale)
            }

            $(fn part(&mut self) -> Part<'_> {
                match &mut self.message {
                    Some($kind::Snapshot(snapshot)) => Part::Snapshot { first: &mut snapshot.first, more: snapshot.more },
                    Some($kind::Bookmark(_)) | None => Part::Other,
                    Some(_) => Part::Change,
                }
            })?
        })*
    };
}

messages! {
    WatchMembershipResponse WatchEventsResponse WatchNamesResponse(Names) WatchValuesResponse(Values) ObserveLeaderResponse
    WatchBarrierResponse WatchSitesResponse WatchRecoveryResponse
}

/// Removes the values of all other paths, which agents before 0.4.0 send in spite of `exact`. The cursor stays.
pub(super) fn only_path(mut response: v1::WatchValuesResponse, exact_path: &str) -> v1::WatchValuesResponse {
    match &mut response.message {
        Some(Values::Snapshot(snapshot)) => snapshot.values.retain(|value| value.path == exact_path),
        Some(Values::Put(v1::Value { path, .. }) | Values::Deleted(v1::ValueDeleted { path, .. }))
            if path != exact_path =>
        {
            response.message = Some(Values::Bookmark(v1::Bookmark {}));
        }
        _ => {}
    }
    response
}
