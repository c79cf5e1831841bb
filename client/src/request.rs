//! Generates request ids, which make retries safe.

/// Returns a new request id. Agents execute a request once, however often it is sent under this id.
pub(crate) fn request_id() -> String {
    uuid::Uuid::new_v4().simple().to_string()
}
