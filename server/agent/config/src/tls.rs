//! Checks that the TLS settings name complete sets of files. The files themselves are checked when the agent starts.

use std::path::PathBuf;

use super::{
    draft::{ApiTlsDraft, PeerTlsDraft, TlsDraft},
    model::{ApiTlsConfig, PeerTlsConfig, PlainPeers, TlsConfig},
    origin::{ConfigError, Origins},
    value::{Authority, Slot, Text, Value},
};

/// The path that a configuration key gives, if it is set.
type OptionalPath = Option<PathBuf>;

/// Turns the draft into a valid TLS configuration.
pub(super) fn resolve(draft: TlsDraft, level: u32, origins: &Origins) -> Result<TlsConfig, ConfigError> {
    let PeerTlsDraft { certificate, key, ca, authority, mode, secret_file, insecure_plain_text } = draft.peer.clone();
    let has_files = certificate.is_some() || key.is_some() || ca.is_some();
    let refuse =
        |Text(value): &Text<Authority>, rule: &str| Err(origins.error("tls.peer.authority", value.show(), rule));
    match (&authority, &mode) {
        (Some(own @ Text(Authority::Cluster)), _) if level > 0 => {
            return refuse(own, "a cluster of clusters needs certificates from files");
        }
        (Some(own @ Text(Authority::Cluster)), _) if has_files => {
            return refuse(own, "tls.peer.certificate, tls.peer.key and tls.peer.ca must not be set then");
        }
        (Some(files @ Text(Authority::Files)), _) if !has_files => {
            return refuse(files, "tls.peer.certificate, tls.peer.key and tls.peer.ca must be set too");
        }
        (None, Some(Text(mode))) if !has_files => {
            let rule = "set tls.peer.authority to \"cluster\" too, or name certificate files";
            return Err(origins.error("tls.peer.mode", mode.show(), rule));
        }
        _ => {}
    }
    let own_authority = authority == Some(Text(Authority::Cluster));
    let secret_file = file("tls.peer.secret_file", secret_file, origins)?;
    if let Some(path) = secret_file.as_ref().filter(|_| !own_authority) {
        return Err(origins.error(
            "tls.peer.secret_file",
            path.display(),
            "tls.peer.authority must be \"cluster\" too",
        ));
    }
    Ok(TlsConfig {
        secret_file,
        plain_peers: if insecure_plain_text == Some(Text(true)) { PlainPeers::Anybody } else { PlainPeers::OwnUser },
        peer: peer(draft.peer, origins)?,
        own_authority,
        api_authority: has_api_authority(&draft.api, own_authority, origins)?,
        peer_mode: mode.map(|Text(mode)| mode).unwrap_or_default(),
        api: api(draft.api, origins)?,
    })
}

fn peer(draft: PeerTlsDraft, origins: &Origins) -> Result<Option<PeerTlsConfig>, ConfigError> {
    let certificate = file("tls.peer.certificate", draft.certificate, origins)?;
    let key = file("tls.peer.key", draft.key, origins)?;
    let ca = file("tls.peer.ca", draft.ca, origins)?;
    match (certificate, key, ca) {
        (None, None, None) => Ok(None),
        (Some(certificate), Some(key), Some(ca)) => Ok(Some(PeerTlsConfig { certificate, key, ca })),
        (certificate, key, ca) => {
            let all = [("tls.peer.certificate", certificate), ("tls.peer.key", key), ("tls.peer.ca", ca)];
            Err(incomplete_error(&all, origins))
        }
    }
}

/// Returns whether the certificates of the API come from the cluster's own CA.
fn has_api_authority(draft: &ApiTlsDraft, is_possible: bool, origins: &Origins) -> Result<bool, ConfigError> {
    let Some(Text(authority)) = draft.authority else { return Ok(false) };
    let has_files = draft.certificate.is_some() || draft.key.is_some() || draft.client_ca.is_some();
    let rule = match authority {
        Authority::Cluster if has_files => {
            "tls.api.certificate, tls.api.key and tls.api.client_ca must not be set then"
        }
        Authority::Cluster if !is_possible => "tls.peer.authority must be \"cluster\" too",
        Authority::Files if !has_files => "tls.api.certificate and tls.api.key must be set too",
        _ => return Ok(authority == Authority::Cluster),
    };
    Err(origins.error("tls.api.authority", authority.show(), rule))
}

fn api(draft: ApiTlsDraft, origins: &Origins) -> Result<Option<ApiTlsConfig>, ConfigError> {
    let certificate = file("tls.api.certificate", draft.certificate, origins)?;
    let key = file("tls.api.key", draft.key, origins)?;
    let client_ca = file("tls.api.client_ca", draft.client_ca, origins)?;
    let require_certificate = draft.require_certificate.as_ref().is_none_or(|Text(is_required)| *is_required);
    if draft.require_certificate.is_some() && client_ca.is_none() {
        let value = if require_certificate { "on" } else { "off" };
        return Err(origins.error("tls.api.require_certificate", value, "tls.api.client_ca must be set too"));
    }
    match (certificate, key, client_ca) {
        (None, None, None) => Ok(None),
        (Some(certificate), Some(key), client_ca) => {
            Ok(Some(ApiTlsConfig { certificate, key, client_ca, require_certificate }))
        }
        (certificate, key, client_ca) => {
            let needed = [("tls.api.certificate", certificate), ("tls.api.key", key)];
            let client_ca_key = client_ca.map(|ca| ("tls.api.client_ca", Some(ca)));
            Err(incomplete_error(&needed.into_iter().chain(client_ca_key).collect::<Vec<_>>(), origins))
        }
    }
}

fn file(key: &str, slot: Slot<PathBuf>, origins: &Origins) -> Result<OptionalPath, ConfigError> {
    match slot {
        Some(Text(path)) if path.as_os_str().is_empty() => Err(origins.error(key, "", "it must name a file")),
        slot => Ok(slot.map(|Text(path)| path)),
    }
}

/// Returns an error at the first key that is set, which names the missing keys.
fn incomplete_error(keys: &[(&str, OptionalPath)], origins: &Origins) -> ConfigError {
    let missing: Vec<_> = keys.iter().filter(|(_, value_path)| value_path.is_none()).map(|&(key, _)| key).collect();
    let present =
        keys.iter().find_map(|(key, value_path)| value_path.as_ref().map(|path| (*key, path.display().to_string())));
    let (key, value) = present.unwrap_or_default();
    origins.error(key, value, format!("{} must be set too", missing.join(" and ")))
}
