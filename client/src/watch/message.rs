//! Properties that the messages of all watches have.

use quorate_proto::v1::{self, watch_names_response::Message as Names, watch_values_response::Message as Values};

/// A message of a watch.
pub(super) trait Message: Send + 'static {
    /// Whether the message comes from stale data.
    fn is_stale(&self) -> bool;

    /// Returns the message's role in a snapshot or a transaction.
    fn part(&self) -> Part {
        Part::Other
    }
}

/// Role of a message in a snapshot or a transaction of several messages.
pub(super) enum Part {
    Snapshot {
        first: bool,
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

            $(fn part(&self) -> Part {
                match &self.message {
                    Some($kind::Snapshot(snapshot)) => Part::Snapshot { first: snapshot.first },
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
