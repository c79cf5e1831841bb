//! Converts events of membership and quorum to messages of the public API.

use quorate_agent_runtime::driver::{ClusterEvent, ClusterEventKind};
use quorate_core::types::NodeName;
use quorate_proto::v1::{Event, EventKind, TransitionStarted, ViewStable, event};

use super::{map, quorum};

/// Converts an event to the form that both watch services send.
pub fn event_payload(kind: &ClusterEventKind) -> event::Kind {
    match kind {
        ClusterEventKind::View { view, missed } => event::Kind::View(map::view(view, *missed)),
        ClusterEventKind::TransitionStarted { left, controller, summary } => {
            event::Kind::TransitionStarted(TransitionStarted {
                left_view_id: left.as_ref().map(map::view_id),
                controller: controller.as_ref().map(NodeName::to_string).unwrap_or_default(),
                summary: summary.clone(),
            })
        }
        ClusterEventKind::Stable { id, install } => event::Kind::ViewStable(ViewStable {
            view_id: Some(map::view_id(id)),
            install_duration: install.map(map::duration),
        }),
        ClusterEventKind::Quorum(state) => event::Kind::Quorum(quorum::state_message(state)),
    }
}

pub fn event_kind(kind: &ClusterEventKind) -> EventKind {
    match kind {
        ClusterEventKind::View { .. } => EventKind::View,
        ClusterEventKind::TransitionStarted { .. } => EventKind::TransitionStarted,
        ClusterEventKind::Stable { .. } => EventKind::ViewStable,
        ClusterEventKind::Quorum(_) => EventKind::Quorum,
    }
}

pub fn event_message(event: &ClusterEvent, cursor: String) -> Event {
    Event { cursor, observed_time: Some(map::timestamp(event.observed_at)), kind: Some(event_payload(&event.kind)) }
}
