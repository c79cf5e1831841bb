//! The position in a page token of `ListValues`: the last path, the revision and the cluster, with zero bytes between them.
//!
//! An agent of 0.3.0 writes only the path. It reads a whole newer position as a path, and continues at the same place.

use quorate_consensus::ClusterUid;

use crate::shared::error::ApiError;

pub(super) fn format(path: &str, revision: u64, cluster: Option<ClusterUid>) -> String {
    format!("{path}\0{revision}\0{}", cluster.map(|uid| uid.to_string()).unwrap_or_default())
}

/// Returns the path and the revision at which a list continues. `requested` is the revision of the request, or 0.
///
/// # Errors
/// [`ApiError::BadPageToken`], also for another revision or another cluster.
pub(super) fn parse(text: &str, requested: u64, cluster: Option<ClusterUid>) -> Result<(String, u64), ApiError> {
    let (path, revision) = match text.split('\0').collect::<Vec<_>>()[..] {
        [path] => (path, Some(requested)),
        [path, revision, origin] if cluster.is_some_and(|uid| uid.to_string() == origin) => {
            (path, revision.parse().ok())
        }
        _ => return Err(ApiError::BadPageToken),
    };
    let revision = revision.filter(|revision| [0, *revision].contains(&requested)).ok_or(ApiError::BadPageToken)?;
    Ok((path.to_owned(), revision))
}
