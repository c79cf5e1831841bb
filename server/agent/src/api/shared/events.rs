//! Converts events of membership and quorum to messages of the public API.

use quorate_core::types::NodeName;
use quorate_proto::v1::{Event, EventKind, TransitionStarted, ViewStable, event};

use super::{map, quorum};
use crate::driver::{ClusterEvent, What};

/// Converts an event to the form that both watch services send.
pub fn happened(what: &What) -> event::Kind {
    match what {
        What::View { view, missed } => event::Kind::View(map::view(view, *missed)),
        What::TransitionStarted { left, controller, summary } => event::Kind::TransitionStarted(TransitionStarted {
            left_view_id: left.as_ref().map(map::view_id),
            controller: controller.as_ref().map(NodeName::to_string).unwrap_or_default(),
            summary: summary.clone(),
        }),
        What::Stable { id, install } => event::Kind::ViewStable(ViewStable {
            view_id: Some(map::view_id(id)),
            install_duration: install.map(map::duration),
        }),
        What::Quorum(news) => event::Kind::Quorum(quorum::news(news)),
    }
}

pub fn kind_of(what: &What) -> EventKind {
    match what {
        What::View { .. } => EventKind::View,
        What::TransitionStarted { .. } => EventKind::TransitionStarted,
        What::Stable { .. } => EventKind::ViewStable,
        What::Quorum(_) => EventKind::Quorum,
    }
}

pub fn told_of(event: &ClusterEvent, cursor: String) -> Event {
    Event { cursor, observed_time: Some(map::timestamp(event.observed)), kind: Some(happened(&event.what)) }
}
