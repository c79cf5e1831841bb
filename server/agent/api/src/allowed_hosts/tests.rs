//! Tests of the host check: the refused requests, and their responses.

#![allow(clippy::unwrap_used)]

use hyper::{Method, Request, StatusCode, Version};
use quorate_agent_runtime::metrics::Metrics;
use tonic::{Code, Status};
use tonic_types::StatusExt;

use super::AllowedHosts;

fn allowed() -> AllowedHosts {
    let configured = vec!["n1.example.org".to_owned(), "*.lab.example".to_owned()];
    AllowedHosts::of(configured, "n1", None, &Metrics::new("1.2.3", "test", "n1"))
}

fn request(version: Version, uri: &str, headers: &[(&str, &str)]) -> Request<()> {
    let request = Request::builder().method(Method::POST).version(version).uri(uri);
    headers.iter().fold(request, |request, (name, value)| request.header(*name, *value)).body(()).unwrap()
}

#[test]
fn every_name_in_a_request_must_be_allowed() {
    let is_refused = |version, uri, headers: &[_]| allowed().refusal(&request(version, uri, headers)).is_some();
    for (uri, headers) in [
        ("/", &[][..]),
        ("/", &[("host", "")]),
        ("/", &[("host", "10.0.0.1:7401")]),
        ("/", &[("host", "N1.example.org.:7401")]),
        ("http://n1/", &[("host", "a.lab.example")]),
    ] {
        assert!(!is_refused(Version::HTTP_11, uri, headers), "{uri} {headers:?}");
    }
    for (uri, headers) in [
        ("/", &[("host", "evil.example")][..]),
        ("/", &[("host", "n1"), ("host", "evil.example")]),
        ("http://evil.example/", &[("host", "n1")]),
        ("http://n1/", &[("host", "evil.example")]),
        ("/", &[("host", "n1"), ("origin", "http://evil.example")]),
        ("/", &[("host", "n1"), ("origin", "http://n1 http://evil.example")]),
        ("/", &[("host", "n1"), ("origin", "null")]),
        ("/", &[("host", "n1"), ("origin", "")]),
        ("/", &[("origin", "http://evil.example")]),
        ("/", &[("host", "n1 evil.example")]),
    ] {
        assert!(is_refused(Version::HTTP_11, uri, headers), "{uri} {headers:?}");
    }
}

#[test]
fn only_native_grpc_skips_host_check() {
    let uri = "http://balancer.example/quorate.v1.MembershipService/GetView";
    let refused = |version, headers: &[_]| allowed().refusal(&request(version, uri, headers)).is_some();
    let grpc = ("content-type", "application/grpc");
    assert!(!refused(Version::HTTP_2, &[grpc]));
    assert!(!refused(Version::HTTP_2, &[("content-type", "application/grpc+proto")]));
    assert!(refused(Version::HTTP_2, &[grpc, ("origin", "http://balancer.example")]));
    assert!(refused(Version::HTTP_2, &[("content-type", "application/grpc-web+proto")]));
    assert!(refused(Version::HTTP_2, &[]));
    assert!(refused(Version::HTTP_11, &[grpc]));
}

#[test]
fn refusal_uses_protocol_of_request() {
    let long = "x".repeat(5000);
    let refusal = |headers: &[_]| allowed().refusal(&request(Version::HTTP_11, "/", headers)).unwrap();
    let plain = refusal(&[("host", "evil.example")]);
    assert_eq!(
        (plain.status(), &plain.headers()["content-type"]),
        (StatusCode::FORBIDDEN, &super::PLAIN_TEXT.parse().unwrap())
    );
    let web = refusal(&[("host", long.as_str()), ("content-type", "application/grpc-web-text")]);
    assert_eq!(
        (web.status(), &web.headers()["content-type"]),
        (StatusCode::OK, &"application/grpc-web-text".parse().unwrap())
    );
    let status = Status::from_header_map(web.headers()).unwrap();
    assert_eq!(status.code(), Code::PermissionDenied);
    assert!(status.message().contains("api.allowed_hosts") && status.message().len() < 500, "{}", status.message());
    let info = status.get_details_error_info().unwrap();
    assert_eq!((info.reason.as_str(), info.metadata["host"].len()), ("HOST_NOT_ALLOWED", super::MAX_HOST_CHARS));
}
