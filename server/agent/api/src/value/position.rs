//! The position in a page token of `ListValues`: the last path, the revision and the cluster, with zero bytes between them.

use quorate_consensus::ClusterUid;

use crate::shared::error::ApiError;

pub(super) fn format(path: &str, revision: u64, cluster: Option<ClusterUid>) -> String {
    format!("{path}\0{revision}\0{}", cluster.map(|uid| uid.to_string()).unwrap_or_default())
}

/// Returns the path and the revision at which a list continues. `text` is empty for the first page. `requested` is
/// the revision of the request, or 0.
///
/// # Errors
/// [`ApiError::BadPageToken`], also for another revision or another cluster.
pub(super) fn parse(text: &str, requested: u64, cluster: Option<ClusterUid>) -> Result<(String, u64), ApiError> {
    let (path, revision) = match text.split('\0').collect::<Vec<_>>()[..] {
        [""] => ("", Some(requested)),
        [path, revision, origin] if cluster.is_some_and(|uid| uid.to_string() == origin) => {
            (path, revision.parse().ok())
        }
        _ => return Err(ApiError::BadPageToken),
    };
    let revision = revision.filter(|revision| [0, *revision].contains(&requested)).ok_or(ApiError::BadPageToken)?;
    Ok((path.to_owned(), revision))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_needs_its_revision_and_its_cluster() {
        let (ours, theirs) = (Some(ClusterUid([1; 16])), Some(ClusterUid([2; 16])));
        let read = |text: &str, requested| parse(text, requested, ours).ok();
        assert_eq!(read("", 5), Some((String::new(), 5)));
        assert_eq!(read(&format("a/b", 7, ours), 0), Some(("a/b".to_owned(), 7)));
        assert_eq!(read(&format("a/b", 7, ours), 5), None);
        assert_eq!(read(&format("a/b", 7, theirs), 0), None);
        assert_eq!(read("a/b", 0), None);
    }
}
