//! Parts of the JSON output that most responses share.

use quorate::v1;

use super::object::objects;

pub fn list<'a, T: 'a, U: From<&'a T>>(items: &'a [T]) -> Vec<U> {
    items.iter().map(U::from).collect()
}

/// Returns the text, or none if it is empty.
pub fn non_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

objects! {
    /// The identity of a view.
    pub struct ViewId from(id: &v1::ViewId) {
        incarnation: u64,
        controller: String,
    }

    /// Response header: the state of the cluster at the time of the response.
    pub struct Header from(header: &v1::ResponseHeader) {
        cluster_id: String,
        node_name: String,
        view_id: Option<ViewId> = header.view_id.as_ref().map(ViewId::from),
        epoch: u64,
        revision: u64,
        filtered: bool,
        stale: bool,
    }
}
