//! Parts of the JSON output that most responses share.

use quorate::v1;
use serde::Serialize;

pub fn list<'a, T: 'a, U: From<&'a T>>(items: &'a [T]) -> Vec<U> {
    items.iter().map(U::from).collect()
}

/// Returns the text, or none if it is empty.
pub fn non_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

/// The identity of a view.
#[derive(Debug, Serialize)]
pub struct ViewId {
    incarnation: u64,
    controller: String,
}

impl From<&v1::ViewId> for ViewId {
    fn from(id: &v1::ViewId) -> Self {
        Self { incarnation: id.incarnation, controller: id.controller.clone() }
    }
}

/// Response header: the state of the cluster at the time of the response.
#[derive(Debug, Serialize)]
pub struct Header {
    cluster_id: String,
    node_name: String,
    view_id: Option<ViewId>,
    epoch: u64,
    revision: u64,
    filtered: bool,
    stale: bool,
}

impl From<&v1::ResponseHeader> for Header {
    fn from(header: &v1::ResponseHeader) -> Self {
        Self {
            cluster_id: header.cluster_id.clone(),
            node_name: header.node_name.clone(),
            view_id: header.view_id.as_ref().map(ViewId::from),
            epoch: header.epoch,
            revision: header.revision,
            filtered: header.filtered,
            stale: header.stale,
        }
    }
}
