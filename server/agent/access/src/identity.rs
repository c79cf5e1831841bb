//! Authentication: derives a caller's credentials from its connection and request.

use std::{net::SocketAddr, sync::Arc};

use base64::{Engine, prelude::BASE64_STANDARD};
use hyper::{
    header::{AUTHORIZATION, HeaderMap},
    http::Extensions,
};
use prost::Message;
use quorate_agent_services::keys;
use quorate_agent_transport::{LocalAddr, SocketInfo, local_user};
use quorate_core::access::{Credentials, KeyError, LOCAL_GROUP};
use quorate_proto::store::v1 as pb;
use rustix::process::geteuid;
use rustls::pki_types::CertificateDer;

use super::{
    expiry,
    gate::{ApiTrust, Gate},
};

/// Marks a call from the web page.
#[derive(Clone, Copy, Debug)]
pub struct BrowserCaller {
    /// The browser's end of the connection.
    pub remote: SocketAddr,
    /// The agent's end.
    pub local: SocketAddr,
    /// Whether the connection uses TLS.
    pub is_tls: bool,
    /// Whether the call changes something. If so, the rules apply in every mode, and the browser's OS user does not count: any
    /// page in that browser could act as this user.
    pub is_change: bool,
}

/// The credentials of a caller, already checked by a lower level.
#[derive(Clone, Debug, Default)]
pub struct VerifiedCredentials(pub Arc<Credentials>);

impl VerifiedCredentials {
    /// Encodes the credentials as a header for the agent that holds the seat.
    #[must_use]
    pub fn encode(&self) -> String {
        let Credentials { shows, address, is_owner, is_local, is_in_group: _, is_unix_socket, proven, weak, strict } =
            (*self.0).clone();
        let (shows, address) = (shows.iter().map(ToString::to_string).collect(), address.to_string());
        let (owner, local, socket) = (is_owner, is_local, is_unix_socket);
        let message = pb::Credentials { shows, address, owner, socket, proven, weak, strict, local };
        BASE64_STANDARD.encode(message.encode_to_vec())
    }

    /// Decodes the credentials from a header.
    #[must_use]
    pub fn decode(header: &[u8]) -> Option<Self> {
        let message = pb::Credentials::decode(BASE64_STANDARD.decode(header).ok()?.as_slice()).ok()?;
        let pb::Credentials { shows, address, owner, socket, proven, weak, strict, local } = message;
        let (shows, address) = (shows.into_iter().map(Arc::from).collect(), address.into());
        let (is_owner, is_local, is_in_group, is_unix_socket) = (owner, local, false, socket);
        Some(Self(Arc::new(Credentials {
            shows,
            address,
            is_owner,
            is_local,
            is_in_group,
            is_unix_socket,
            proven,
            weak,
            strict,
        })))
    }
}

/// The credentials that a request presents, and their faults.
#[derive(Debug, Default)]
pub(super) struct Authentication {
    pub credentials: Arc<Credentials>,
    /// Reason why the access key is not accepted.
    pub bad_key: Option<KeyError>,
    /// Whether the request has a bearer token that is not a key, such as a proxy's token.
    pub has_other_token: bool,
    /// Whether the request came in plain text where only services may use it.
    pub lacks_tls: bool,
    /// Whether the key is the client certificate of the connection.
    pub key_is_certificate: bool,
}

pub(super) async fn authenticate(gate: &Gate, headers: &HeaderMap, extensions: &Extensions) -> Authentication {
    let without_faults = |credentials| Authentication { credentials, ..Authentication::default() };
    let (verified, socket) = (extensions.get::<VerifiedCredentials>(), extensions.get::<SocketInfo>());
    let (credentials, is_local, is_tls) = match (verified, socket, extensions.get::<BrowserCaller>()) {
        (Some(VerifiedCredentials(credentials)), ..) => return without_faults(credentials.clone()),
        (_, Some(socket), _) => (cached_credentials(gate, socket), socket.is_local(), socket.is_tls),
        (_, _, Some(&BrowserCaller { remote, local, is_tls, is_change })) => {
            let is_local = local_user::is_local(remote, local);
            let uid = (is_local && !is_change).then(|| local_user::uid(remote, local)).flatten();
            let address = remote.ip().to_canonical().to_string().into();
            (Arc::new(Credentials { address, strict: is_change, ..user_credentials(uid) }), is_local, is_tls)
        }
        _ => (Arc::default(), false, false),
    };
    let (mut auth, mut key, mut is_service) = (without_faults(credentials), None, false);
    match bearer_token(headers) {
        None => {}
        // Only the agent on a service's node knows the service's key, and only while the instance runs. A process with an
        // unknown key is a service all the same, so it never gets the rights of its user.
        Some(key) if key.starts_with(keys::SERVICE_PREFIX) => {
            let Credentials { shows, is_owner, is_in_group, .. } = Arc::make_mut(&mut auth.credentials);
            let service = gate.options.service_keys.credential(key).filter(|_| is_local);
            (is_service, *is_owner) = (service.is_some(), false);
            match service {
                Some(service) => {
                    shows.insert(shows.iter().take_while(|auth| !auth.starts_with("os:")).count(), service)
                }
                None => {
                    shows.retain(|auth| !auth.starts_with("os:"));
                    *is_in_group = false;
                }
            }
        }
        Some(key) if !key.starts_with(keys::ACCOUNT_PREFIX) => auth.has_other_token = true,
        Some(_) if !is_local && !is_tls => auth.bad_key = Some(KeyError::PlainText),
        Some(text) => key = Some((text.split('.').nth(1).unwrap_or_default().to_owned(), keys::hash(text))),
    }
    let certificate = socket.and_then(|socket| socket.certificate.as_deref());
    if let Some(certificate) = certificate.filter(|_| key.is_none() && gate.options.api_tls == ApiTrust::OwnAuthority) {
        (key, auth.key_is_certificate) = (certificate_key(certificate), true);
        auth.bad_key = key.is_none().then_some(KeyError::ForeignCertificate);
    }
    match key {
        Some((id, hash)) if is_known_key(gate, &id, hash).await => {
            let credentials = Arc::make_mut(&mut auth.credentials);
            credentials.shows.insert(0, format!("key:{id}").into());
            // A caller that shows a key gets the rights of that key, even if it is root.
            (credentials.proven, credentials.is_owner) = (true, false);
        }
        Some(_) => auth.bad_key = Some(KeyError::Unknown),
        None => {}
    }
    let is_plain = socket.is_some_and(|socket| !socket.is_tls && matches!(socket.local, LocalAddr::Tcp(_)));
    auth.lacks_tls = is_plain && gate.options.api_tls == ApiTrust::Files && !is_service;
    auth
}

fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// Returns whether the rules have a key with this id and this hash. The key may be newer than this agent's rules.
async fn is_known_key(gate: &Gate, id: &str, hash: [u8; 32]) -> bool {
    let stored = || gate.rules.get().keys.get(id).map(|key| key.hash);
    if stored().is_none() {
        gate.rules.refresh().await;
    }
    stored() == Some(hash)
}

/// Returns the id and the hash of the access key that a certificate claims to be.
fn certificate_key(certificate: &CertificateDer<'_>) -> Option<(String, [u8; 32])> {
    let names = quorate_tls::identities(certificate);
    let id = names
        .iter()
        .find_map(|name| name.strip_prefix("uri:")?.strip_prefix(quorate_agent_tls::x509::CERTIFICATE_URI))?;
    Some((id.to_owned(), quorate_tls::key_hash(certificate)?))
}

/// Returns the credentials that a connection proves. They are computed on the first call, and cached.
pub(super) fn cached_credentials(gate: &Gate, socket: &SocketInfo) -> Arc<Credentials> {
    socket.credentials.get_or_init(|| Arc::new(connection_credentials(gate, socket))).clone()
}

/// Returns the credentials of a connection: the names in the client's certificate, then the client's OS user.
fn connection_credentials(gate: &Gate, socket: &SocketInfo) -> Credentials {
    let (uid, address) = match socket.local {
        LocalAddr::Unix { uid } => (Some(uid), "socket".to_owned()),
        LocalAddr::Tcp(local) => {
            let uid = socket.is_local().then(|| local_user::uid(socket.remote, local)).flatten();
            (uid, socket.remote.ip().to_canonical().to_string())
        }
    };
    let certificate = socket.certificate.as_deref().filter(|_| gate.options.api_tls != ApiTrust::OwnAuthority);
    certificate.inspect(|certificate| expiry::check_certificate(gate, certificate));
    let names = certificate.into_iter().flat_map(quorate_tls::identities);
    let user = user_credentials(uid);
    Credentials {
        shows: names.map(Arc::from).chain(user.shows).collect(),
        address: address.into(),
        is_unix_socket: matches!(socket.local, LocalAddr::Unix { .. }),
        proven: certificate.is_some(),
        ..user
    }
}

/// Returns the credentials of a user of this machine. Without a user there are none.
fn user_credentials(uid: Option<u32>) -> Credentials {
    let Some(uid) = uid else { return Credentials::default() };
    let name = quorate_processes::user_name(uid);
    Credentials {
        is_owner: uid == 0 || uid == geteuid().as_raw(),
        is_local: true,
        is_in_group: name.as_ref().is_some_and(|name| quorate_processes::is_in_group(name, LOCAL_GROUP)),
        shows: name.into_iter().chain([uid.to_string()]).map(|user| format!("os:{user}").into()).collect(),
        ..Credentials::default()
    }
}

#[cfg(test)]
mod tests {
    use quorate_agent_runtime::{driver::fake::FakeDriver, metrics::Metrics};

    use super::*;
    use crate::GateOptions;

    #[tokio::test]
    async fn remote_key_in_plain_text_is_not_accepted() {
        let gate = Gate::new(FakeDriver::new(1).handle.clone(), GateOptions::default(), Metrics::new("", "", ""));
        let _valid = gate.options.service_keys.add("qs.1", "web");
        let from = async |address: [u8; 4], key: &str| {
            let (headers, mut from) = ([(AUTHORIZATION, format!("Bearer {key}").parse().unwrap())], Extensions::new());
            let (remote, local) = ((address, 1).into(), ([127, 0, 0, 1], 2).into());
            from.insert(BrowserCaller { remote, local, is_tls: false, is_change: false });
            let shown = authenticate(&gate, &headers.into_iter().collect(), &from).await;
            (shown.bad_key, shown.credentials.shows.len())
        };
        assert_eq!(from([192, 0, 2, 1], "qk.1.2").await, (Some(KeyError::PlainText), 0));
        assert_eq!([from([192, 0, 2, 1], "qs.1").await, from([127, 0, 0, 1], "qs.1").await], [(None, 0), (None, 1)]);
    }

    #[tokio::test]
    async fn key_of_an_ended_service_does_not_give_the_rights_of_its_user() {
        let gate = Gate::new(FakeDriver::new(1).handle.clone(), GateOptions::default(), Metrics::new("", "", ""));
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let client = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (remote, local) = (client.local_addr().unwrap(), client.peer_addr().unwrap());
        let mut from = Extensions::new();
        from.insert(BrowserCaller { remote, local, is_tls: false, is_change: false });
        assert!(authenticate(&gate, &HeaderMap::new(), &from).await.credentials.is_owner);

        let headers = [(AUTHORIZATION, "Bearer qs.1".parse().unwrap())].into_iter().collect();
        let shown = authenticate(&gate, &headers, &from).await.credentials;
        assert_eq!((shown.is_owner, shown.shows.len()), (false, 0));
    }
}
