//! Creates, enables and renews access keys. A client certificate of the cluster's own CA is an access key whose hash is that of
//! its public key.

use std::time::Duration;

use quorate_agent_access::AccessError;
use quorate_agent_host::clock::wall;
use quorate_agent_services::keys;
use quorate_agent_tls::x509::{pem, read_signing_request};
use quorate_core::{
    access::{ANONYMOUS, AccessKey, AccessState, KeyError, Need, Right},
    types::WallTime,
};
use quorate_proto::{
    store::v1::{CertifyRequest, admission_request::Kind},
    v1::{self, CreateCertificateRequest},
};

use super::{invalid_field, key_message, parse_bounded_duration};
use crate::{
    admission::leader,
    shared::{context::Caller, error::ApiError},
};

/// An access key, and its certificate in PEM form.
type IssuedCertificate = (v1::AccessKey, String);

fn expiry_after(lifetime: Duration) -> WallTime {
    WallTime(wall().0 + lifetime.as_millis() as u64)
}

/// Returns a key that is valid from now on.
pub(super) fn new_key(
    caller: &Caller,
    account: String,
    hash: [u8; 32],
    ttl: Option<prost_types::Duration>,
) -> Result<AccessKey, ApiError> {
    if caller.info.level > 0 {
        return Err(invalid_field(
            "account",
            "keys belong to a site: create one there, and name its account here as site:SITE/ACCOUNT",
        ));
    }
    let lifetime = parse_bounded_duration("ttl", ttl, keys::DEFAULT_LIFETIME, 3660)?;
    Ok(AccessKey { account: account.into(), hash, expires: expiry_after(lifetime), lifetime: Some(lifetime) })
}

/// Adds a key to the rules.
pub(super) async fn store_key(caller: &Caller, id: &str, key: &AccessKey) -> Result<(), ApiError> {
    let add = |state: &mut AccessState| {
        if &*key.account == ANONYMOUS || !state.rules.accounts().contains_key(&key.account) {
            return Err(invalid_field(
                "account",
                &format!("the rules have no account {:?} that can have keys", key.account),
            ));
        }
        // A renewal finds its key by the hash.
        if state.keys.iter().any(|(other, known)| other != id && known.hash == key.hash) {
            return Err(invalid_field(
                "signing_request",
                "its key has a certificate already: renew that, or make a new key",
            ));
        }
        state.keys.insert(id.to_owned(), key.clone());
        Ok(())
    };
    caller.edit_access(false, add).await.map(drop)
}

/// Gives the disabled ones among these keys their whole lifetime, and returns all of them.
pub(super) async fn enable_keys(caller: &Caller, ids: &[String]) -> Result<Vec<v1::AccessKey>, ApiError> {
    if ids.is_empty() {
        return Err(invalid_field("key_ids", "must name a key"));
    }
    let enable = |state: &mut AccessState| {
        for (number, id) in (1..).zip(ids) {
            // The text may be a secret, so the error does not repeat it.
            let unknown = || invalid_field("key_ids", &format!("number {number} is not the id of a key"));
            let key = state.keys.get_mut(id).ok_or_else(unknown)?;
            if key.is_disabled() {
                key.expires = expiry_after(key.lifetime.unwrap_or(keys::DEFAULT_LIFETIME));
            }
        }
        Ok(())
    };
    let (state, _) = caller.edit_access(false, enable).await?;
    Ok(ids.iter().filter_map(|id| state.keys.get_key_value(id)).map(key_message).collect())
}

pub(super) async fn create_certificate(
    caller: &Caller,
    request: CreateCertificateRequest,
) -> Result<IssuedCertificate, ApiError> {
    let (signing_request, hash) = parse_signing_request(&request.signing_request)?;
    let (id, key) = (keys::new_account_key().0, new_key(caller, request.account, hash, request.ttl)?);
    // The certificate is worth nothing until the rules have its key.
    let issued = certify(caller, signing_request, &id, &key).await?;
    store_key(caller, &id, &key).await.map(|()| issued)
}

pub(super) async fn renew_certificate(caller: &Caller, request: &str) -> Result<IssuedCertificate, ApiError> {
    let (signing_request, hash) = parse_signing_request(request)?;
    let (rules, unknown) = (caller.gate.rules.get(), || ApiError::from(AccessError::Key(KeyError::Unknown)));
    let (id, mut key) =
        rules.keys.iter().find(|(_, key)| key.hash == hash).map(|(id, key)| (id, key.clone())).ok_or_else(unknown)?;
    if caller.permit.author().credential.strip_prefix("key:") != Some(id) {
        caller.require(Need::Right(Right::Root))?;
    }
    if key.is_disabled() {
        return Err(AccessError::Key(KeyError::Disabled).into());
    }
    let lifetime = key.lifetime.unwrap_or(keys::DEFAULT_LIFETIME);
    // Each extension adds a record to the history.
    if key.expires <= expiry_after(lifetime / 3 * 2) {
        key.expires = expiry_after(lifetime);
        let extend = |state: &mut AccessState| {
            state.keys.get_mut(id).map(|known| known.expires = key.expires).ok_or_else(unknown)
        };
        caller.edit_access(false, extend).await?;
    }
    certify(caller, signing_request, id, &key).await
}

fn parse_signing_request(text: &str) -> Result<(Vec<u8>, [u8; 32]), ApiError> {
    read_signing_request(text)
        .ok_or_else(|| invalid_field("signing_request", "must be PKCS #10 in PEM form, with ECDSA P-256 and SHA-256"))
}

async fn certify(
    caller: &Caller,
    signing_request: Vec<u8>,
    id: &String,
    key: &AccessKey,
) -> Result<IssuedCertificate, ApiError> {
    let (name, key_id, expire_unix_millis) = (key.account.to_string(), id.clone(), key.expires.0);
    let request = CertifyRequest { signing_request, name, key_id, expire_unix_millis, hosts: Vec::new() };
    let chain = leader::request(caller, "", Kind::Certify(request)).await?.chain;
    Ok((key_message((id, key)), pem(chain.first().ok_or(ApiError::Internal("the leader sent no certificate"))?)))
}
