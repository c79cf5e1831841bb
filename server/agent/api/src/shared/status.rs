//! Builds the status of a failed call so that it fits the 8 KiB of metadata that gRPC clients accept by default.

use std::collections::HashMap;

use hyper::HeaderMap;
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt};

/// Maximum bytes of the encoded message and details. The other headers take the rest.
const MAX_ENCODED_BYTES: usize = 7 * 1024;
/// The end of a shortened text.
const ELLIPSIS: &str = "...";

/// Returns a status with an `ErrorInfo`. Shortens the longest texts if that is necessary.
pub fn with_error_info(
    code: Code,
    mut message: String,
    (reason, domain): (&str, &str),
    mut metadata: HashMap<String, String>,
) -> Status {
    loop {
        let details = ErrorDetails::with_error_info(reason, domain, metadata.clone());
        let status = Status::with_error_details(code, message.clone(), details);
        if encoded_len(&status) <= MAX_ENCODED_BYTES {
            return status;
        }
        let longest = metadata.values_mut().filter(|value| value.len() > message.len()).max_by_key(|value| value.len());
        let text = longest.unwrap_or(&mut message);
        text.truncate(text.floor_char_boundary(text.len().min(MAX_ENCODED_BYTES) * 7 / 8));
        text.push_str(ELLIPSIS);
    }
}

fn encoded_len(status: &Status) -> usize {
    let mut headers = HeaderMap::new();
    // A status that cannot be encoded fails later in the same way.
    let _ = status.add_header(&mut headers);
    headers.values().map(|value| value.len()).sum()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn status(text: &str) -> Status {
        let metadata = HashMap::from([("field".into(), "path".into()), ("value".into(), text.into())]);
        with_error_info(Code::InvalidArgument, text.into(), ("BAD_REQUEST", "quorate"), metadata)
    }

    #[test]
    fn long_texts_are_shortened_and_the_reason_stays() {
        for piece in ["a", "a b", "\u{e4}", "\u{1f600}"] {
            let status = status(&piece.repeat(300_000));
            assert!(encoded_len(&status) <= MAX_ENCODED_BYTES);
            assert!(status.message().starts_with(&piece.repeat(100)) && status.message().ends_with(ELLIPSIS));
            let info = status.get_details_error_info().unwrap();
            assert_eq!((info.reason.as_str(), info.metadata["field"].as_str()), ("BAD_REQUEST", "path"));
        }
        assert_eq!(status(&"a".repeat(1500)).message().len(), 1500);
    }
}
