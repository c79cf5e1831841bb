//! Parses and checks request fields that several services share.

use std::{sync::Arc, time::Duration};

use quorate_agent_transport::SocketInfo;
use quorate_core::{
    access::{Need, PathAccess},
    types::{Epoch, MAX_LABEL_BYTES, MAX_PATH_BYTES, NodeName, Path, Secret, SessionId, WallTime},
    wire::Denial,
};
use quorate_proto::v1::Consistency;
use tonic::Extensions;

use super::{context::Caller, error::ApiError};

/// First segment of the names reserved for the cluster, such as those of service instances.
const RESERVED_SEGMENT: &str = "_quorate";

/// A session's id and secret, with which each request proves its caller.
pub type SessionProof = (SessionId, Secret);

/// Returns the token that proves ownership of a session: `7-42.` and 32 hexadecimal digits.
#[must_use]
pub fn session_token(session: SessionId, secret: Secret) -> String {
    format!("{session}.{:032x}", u128::from_be_bytes(secret.0))
}

impl Caller {
    /// Checks one need of the call.
    ///
    /// # Errors
    /// [`ApiError::Access`].
    pub fn require(&self, need: Need) -> Result<(), ApiError> {
        Ok(self.permit.require(need)?)
    }

    /// Reads a session token, and checks that the session belongs to the caller's account.
    ///
    /// # Errors
    /// [`ApiError::BadRequest`], [`ApiError::Access`], or [`ApiError::Denied`] when there is none.
    pub fn session_proof(&self, text: &str) -> Result<SessionProof, ApiError> {
        if text.is_empty() {
            return Err(ApiError::Denied(Denial::NoSession));
        }
        let read = || {
            let (id, secret) = text.split_once('.')?;
            let secret = u128::from_str_radix(secret, 16).ok().filter(|_| secret.len() == 32)?;
            Some((parse_session_id(id)?, Secret(secret.to_be_bytes())))
        };
        let proof = read()
            .ok_or_else(|| ApiError::bad_request("session", "is not a session token that OpenSession returned"))?;
        self.permit.require_session(proof.1)?;
        Ok(proof)
    }

    /// Parses a path, and checks that the caller may read it.
    ///
    /// # Errors
    /// [`ApiError::BadRequest`], [`ApiError::Access`].
    pub fn readable_path(&self, field: &'static str, text: &str) -> Result<Path, ApiError> {
        let path = path(field, text)?;
        self.require(Need::Path(path.clone(), PathAccess::See))?;
        Ok(path)
    }

    /// Reads a path prefix. Fails for a hidden prefix, since an empty list would suggest that a forbidden path is free.
    ///
    /// # Errors
    /// [`ApiError::BadRequest`]; [`ApiError::Access`] when all these paths are hidden.
    pub fn readable_prefix(&self, field: &'static str, text: String) -> Result<String, ApiError> {
        check_text(field, &text, MAX_PATH_BYTES)?;
        self.require(Need::Prefix(text.clone()))?;
        Ok(text)
    }
}

fn parse_session_id(text: &str) -> Option<SessionId> {
    let (epoch, number) = text.split_once('-')?;
    Some(SessionId { epoch: Epoch(epoch.parse().ok()?), number: number.parse().ok()? })
}

/// Reads the id of a session.
///
/// # Errors
/// [`ApiError::BadRequest`].
pub fn session_id(field: &'static str, text: &str) -> Result<SessionId, ApiError> {
    parse_session_id(text)
        .ok_or_else(|| ApiError::bad_request(field, format!("{text:?} is not a session id such as 7-42")))
}

/// Reads a path.
///
/// # Errors
/// [`ApiError::BadRequest`].
pub fn path(field: &'static str, text: &str) -> Result<Path, ApiError> {
    Path::new(text).map_err(|error| ApiError::bad_request(field, error.to_string()))
}

/// Parses a path that a client wants to claim.
///
/// # Errors
/// [`ApiError::BadRequest`], also for a path reserved for the cluster.
pub fn claimable_path(field: &'static str, text: &str) -> Result<Path, ApiError> {
    if text.split('/').next() == Some(RESERVED_SEGMENT) {
        return Err(ApiError::bad_request(
            field,
            format!("paths that begin with {RESERVED_SEGMENT}/ are reserved for the cluster"),
        ));
    }
    path(field, text)
}

/// Reads a short text: a label, a group, a request id.
///
/// # Errors
/// [`ApiError::BadRequest`].
pub fn label(field: &'static str, text: &str) -> Result<Arc<str>, ApiError> {
    check_text(field, text, MAX_LABEL_BYTES).map(|()| text.into())
}

/// Checks that a text has at most `max` bytes, and no control characters.
pub fn check_text(field: &'static str, text: &str, max: usize) -> Result<(), ApiError> {
    if text.len() > max || text.chars().any(char::is_control) {
        return Err(ApiError::bad_request(field, format!("must have at most {max} bytes and no control characters")));
    }
    Ok(())
}

/// Reads a request id, which may be absent.
///
/// # Errors
/// [`ApiError::BadRequest`].
pub fn request_id(text: &str) -> Result<Option<Arc<str>>, ApiError> {
    Ok((!text.is_empty()).then_some(label("request_id", text)?))
}

/// Reads a duration.
///
/// # Errors
/// [`ApiError::BadRequest`] when it is negative or out of range.
pub fn parse_duration(field: &'static str, duration: prost_types::Duration) -> Result<Duration, ApiError> {
    Duration::try_from(duration).map_err(|_| ApiError::bad_request(field, "must not be negative"))
}

/// Whether a read must have all confirmed changes. It must, unless the caller asks for less (C7).
#[must_use]
pub fn is_latest(consistency: i32) -> bool {
    consistency != Consistency::Local as i32
}

/// Reads the name of a node.
///
/// # Errors
/// [`ApiError::BadRequest`].
pub fn node_name(field: &'static str, text: &str) -> Result<NodeName, ApiError> {
    NodeName::new(text).map_err(|error| ApiError::bad_request(field, error.to_string()))
}

/// Reads an optional timestamp, truncated to milliseconds.
pub fn wall_time(field: &'static str, timestamp: Option<prost_types::Timestamp>) -> Result<Option<WallTime>, ApiError> {
    let Some(timestamp) = timestamp else { return Ok(None) };
    if !(0..1_000_000_000).contains(&timestamp.nanos) {
        return Err(ApiError::bad_request(field, "nanos must be 0 to 999,999,999"));
    }
    let seconds = u64::try_from(timestamp.seconds).unwrap_or(0);
    let millis = seconds.saturating_mul(1000).saturating_add(u64::from(timestamp.nanos.unsigned_abs()) / 1_000_000);
    Ok(Some(WallTime(millis)))
}

/// The client of a request that another agent has forwarded.
#[derive(Clone, Debug)]
pub struct ForwardedClient(pub Arc<str>);

/// Returns the client name under which sessions are counted: the name in the client's certificate, or its address.
#[must_use]
pub fn client_of(extensions: &Extensions) -> Arc<str> {
    let Some(socket) = extensions.get::<SocketInfo>() else {
        return extensions
            .get::<ForwardedClient>()
            .map_or_else(|| "unknown".into(), |ForwardedClient(client)| client.clone());
    };
    let named = socket.names.as_ref().and_then(|names| names.first().cloned());
    named.unwrap_or_else(|| socket.remote.ip().to_string()).into()
}
