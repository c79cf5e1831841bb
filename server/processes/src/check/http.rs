//! HTTP health check: passes if a request is answered with an expected status.

use std::ops::RangeInclusive;

use bytes::Bytes;
use http::{Request, Uri, header, uri::Scheme};
use http_body_util::Empty;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio_util::task::AbortOnDropHandle;

use super::{error::CheckError, tcp};

pub(super) async fn probe(url: &str, expect: &RangeInclusive<u16>) -> Result<(), CheckError> {
    let (uri, host, port) = parse(url).map_err(|error| CheckError::CannotRun(format!("`{url}`: {error}")))?;
    let stream = tcp::probe(format!("{host}:{port}")).await?;
    let no_response = |error: hyper::Error| CheckError::BadResponse(format!("no answer in HTTP: {error}"));
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(no_response)?;
    // The connection task is aborted when this probe ends, however it ends.
    let _connection = AbortOnDropHandle::new(tokio::spawn(connection));
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    let authority = uri.authority().map_or("", |authority| authority.as_str());
    let request = Request::get(path).header(header::HOST, authority).header(header::USER_AGENT, "quorate-check");
    let request = request.body(Empty::<Bytes>::new()).map_err(|error| CheckError::CannotRun(error.to_string()))?;
    let status = sender.send_request(request).await.map_err(no_response)?.status();
    if expect.contains(&status.as_u16()) {
        return Ok(());
    }
    Err(CheckError::BadResponse(format!("the answer is {status}, and not {} to {}", expect.start(), expect.end())))
}

/// Parses a URL, and returns it with its host and its port.
pub(super) fn parse(url: &str) -> Result<(Uri, String, u16), String> {
    let uri: Uri = url.parse().map_err(|error: http::uri::InvalidUri| error.to_string())?;
    if uri.scheme() == Some(&Scheme::HTTPS) {
        return Err(format!("checks do not speak TLS: use a command, as in [\"curl\", \"-fsS\", \"{url}\"]"));
    }
    if uri.scheme() != Some(&Scheme::HTTP) {
        return Err("it has to begin with http://".into());
    }
    let host = uri.host().filter(|host| !host.is_empty()).ok_or("it names no host")?.to_owned();
    let port = uri.port_u16().unwrap_or(80);
    Ok((uri, host, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_http_urls_are_accepted() {
        let (uri, host, port) = parse("http://[::1]:8080/health?x=1").unwrap();
        assert_eq!((host.as_str(), port, uri.path()), ("[::1]", 8080, "/health"));
        assert_eq!(parse("http://a").unwrap().2, 80);
        for bad in ["https://a/", "a/b", "", "http://"] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
