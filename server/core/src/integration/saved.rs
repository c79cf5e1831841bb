//! Saves and restores the views of a *seat*, the node that represents a site in a cluster of sites. The site stores
//! them, so when the seat moves to another machine, the next seat continues in the same view.
//!
//! The next seat has the view, but no reports. It proposes nothing until it has reports of all members, or it would
//! treat them as lost.

use alloc::{string::String, sync::Arc, vec::Vec};

use super::{Effect, Integration, effect::Out};
use crate::types::{Identity, Now, ViewId, ViewRecord};

/// The views of a seat.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SavedViews {
    /// The view installed last, and whether all members are known to have it.
    pub mark: ViewMark,
    /// All stored views, including the last.
    pub views: Vec<Arc<ViewRecord>>,
}

/// The current view of a seat, and its stability.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ViewMark {
    /// The view installed last.
    pub view: Option<ViewId>,
    /// Whether all members are known to have it.
    pub stable: bool,
}

impl Integration {
    /// Returns this node's current view and its stability.
    #[must_use]
    pub fn view_mark(&self) -> ViewMark {
        ViewMark { view: self.view_id(), stable: self.stable }
    }

    /// The views, to be stored.
    #[must_use]
    pub fn save(&self) -> SavedViews {
        SavedViews { mark: self.view_mark(), views: self.history.iter().cloned().collect() }
    }

    /// Continues with the stored views.
    pub fn resume(&mut self, now: Now, saved: SavedViews, out: Out<'_>) {
        let SavedViews { mark: ViewMark { view, stable }, views } = saved;
        let (last, earlier): (Vec<_>, Vec<_>) = views.into_iter().partition(|known| Some(&known.id) == view.as_ref());
        self.merge_history(earlier, out);
        let Some(view) = last.into_iter().next() else { return };
        self.resume_deadline = Some(now.at + self.settings.detect_timeout * 2);
        // A later promise only limits the next view, so it must not prevent the installation of this view.
        let promised = core::mem::replace(&mut self.promised, view.id.incarnation);
        self.install(now, &view, out);
        self.promised = promised;
        if promised > view.id.incarnation {
            self.leave_view(None, String::from("this node was about to leave it before it moved"), out);
        } else if stable {
            self.stable = true;
            out.push(Effect::Stable { id: view.id.clone(), install: None });
        }
    }

    /// Whether this node may propose a view: it has heard of all members, or had the time to.
    pub(super) fn may_propose(&mut self, now: Now) -> bool {
        let Some(deadline) = self.resume_deadline else { return true };
        let members = self.current.iter().flat_map(|view| &view.members).map(|member| &member.identity);
        let mut members = members.filter(|identity| **identity != self.me);
        let lacks_report =
            |member: &Identity| self.reports.get(&member.name).is_none_or(|report| report.origin != *member);
        // If the others have moved on to a later view without this node, do not wait for them.
        let view = self.view_mark().view;
        let is_current = self.reports.iter().all(|report| report.view <= view);
        let waits = now.at < deadline && is_current && members.any(lacks_report);
        if !waits {
            self.resume_deadline = None;
        }
        !waits
    }
}
