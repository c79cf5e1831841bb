//! Helpers that read the API's view messages.

use std::{collections::BTreeMap, fmt};

use quorate::v1;

/// The identity of a view, ordered as views are.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ViewKey(pub u64, pub String);

impl fmt::Debug for ViewKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.0, self.1)
    }
}

impl From<&v1::ViewId> for ViewKey {
    fn from(id: &v1::ViewId) -> Self {
        Self(id.incarnation, id.controller.clone())
    }
}

/// Views by their identity.
pub type History = BTreeMap<ViewKey, v1::View>;

/// The identity of a view.
///
/// # Panics
/// When the view has no identity, which breaks the contract of the API.
#[must_use]
pub fn id_of(view: &v1::View) -> ViewKey {
    view.id.as_ref().map(ViewKey::from).expect("every view has an identity")
}

/// Returns the names of a view's members, sorted.
#[must_use]
pub fn names_of(view: &v1::View) -> Vec<&str> {
    let mut names: Vec<_> = view.members.iter().map(|member| member.node_name.as_str()).collect();
    names.sort_unstable();
    names
}

/// Returns the causes for which this node joined or left with this view.
#[must_use]
pub fn causes_of<'a>(view: &'a v1::View, node: &str) -> Vec<&'a v1::Cause> {
    let transition = view.transition.iter();
    transition.flat_map(|transition| &transition.causes).filter(|cause| cause.node_name == node).collect()
}

/// Returns the members of a view with their boots. They must be the same wherever the view was installed (V1).
pub(crate) fn members_of(view: &v1::View) -> Vec<(&str, &str, &str, u64)> {
    view.members
        .iter()
        .map(|member| {
            (member.node_name.as_str(), member.node_id.as_str(), member.boot_id.as_str(), member.since_incarnation)
        })
        .collect()
}
