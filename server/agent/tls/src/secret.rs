//! The cluster's secret: one text that all machines have, and by which a node without a certificate proves that it belongs (A20).
//!
//! The secret is never sent. A node makes a *voucher*: a certificate for its own key, whose serial number is a keyed hash of its name
//! and that key. The TLS handshake proves that it owns the key, so a voucher is of no use to anybody else.

use std::{
    fs::{self, File},
    io::{self, Read, Write},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use quorate_atomic_file::Draft;
use quorate_tls::FileError;
use ring::hmac;
use rustls::pki_types::CertificateDer;
use subtle::ConstantTimeEq;
use uuid::Uuid;

use super::{
    unusable,
    x509::{self, Claims},
};

/// Minimum number of characters. Anybody who reaches a peer port gets a voucher, and can test guesses against it.
const MIN_CHARS: usize = 32;
/// Maximum bytes of the file.
const MAX_FILE_BYTES: u64 = 4096;
const OTHERS_MAY_READ_OR_WRITE: u32 = 0o006;
/// First byte of the serial number of a voucher.
const SERIAL_MARK: u8 = 3;
/// Bytes of the keyed hash in a serial number, which has at most 20.
const PROOF_BYTES: usize = 19;

/// The secret of a cluster.
#[derive(Clone, Debug)]
pub struct ClusterSecret(hmac::Key);

/// Returns the text of a new secret, with 244 random bits.
#[must_use]
pub fn generate() -> String {
    format!("{}{}", Uuid::new_v4().simple(), Uuid::new_v4().simple())
}

/// Reads the text of a secret, without the white space around it. `path` names the source in errors.
///
/// # Errors
/// [`FileError`] when the source cannot be read, or has no secret.
pub fn read_text(source: impl Read, path: &Path) -> Result<String, FileError> {
    let mut bytes = Vec::new();
    let read = source.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes);
    if read.map_err(|error| unusable(path, &error))? as u64 > MAX_FILE_BYTES {
        return Err(unusable(path, &format!("it is no secret: it has more than {MAX_FILE_BYTES} bytes")));
    }
    let text = quorate_text::decode(&bytes).map_err(|error| unusable(path, &error))?;
    let text = text.trim();
    if text.len() < MIN_CHARS || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        let rule =
            format!("a secret is one random word of at least {MIN_CHARS} characters, as from `openssl rand -hex 32`");
        return Err(unusable(path, &rule));
    }
    Ok(text.to_owned())
}

/// Reads the text of the secret in a file.
///
/// # Errors
/// [`FileError`] when the file cannot be read, or has no secret.
pub fn read_file(path: &Path) -> Result<String, FileError> {
    read_text(File::open(path).map_err(|error| FileError::Read { path: path.into(), why: error.to_string() })?, path)
}

/// Notes beside the file of a secret that the one with this id has ended. A node that then loses its data folder would otherwise trust the
/// evicted machine again.
///
/// # Errors
/// The error of the system, as in a folder that is read-only.
pub fn mark_ended(path: &Path, id: &[u8]) -> io::Result<()> {
    let draft = Draft::of(&mark_path(path))?;
    writeln!(draft.file(), "{}", x509::hex(id))?;
    draft.commit(true)
}

/// Refuses a file that admits a node, if all users can use it.
pub(crate) fn check_private(path: &Path) -> Result<(), FileError> {
    if path.metadata().is_ok_and(|file| file.mode() & OTHERS_MAY_READ_OR_WRITE != 0) {
        return Err(unusable(
            path,
            &"all users may read or change it, and so become root of the cluster: run `chmod 600` on it",
        ));
    }
    Ok(())
}

fn mark_path(secret: &Path) -> PathBuf {
    secret.with_added_extension("ended")
}

impl ClusterSecret {
    /// Reads the secret of an agent; none if it is [marked](mark_ended) as ended.
    ///
    /// # Errors
    /// [`FileError`] when the file cannot be read, has no secret, or is open to all users.
    pub fn load(path: &Path) -> Result<Option<Self>, FileError> {
        let text = read_file(path)?;
        check_private(path)?;
        let mark = fs::read_to_string(mark_path(path)).unwrap_or_default();
        Ok(Some(Self::new(&text)).filter(|secret| mark.trim() != x509::hex(&secret.id())))
    }

    /// Returns the secret with this text.
    fn new(text: &str) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA256, text.as_bytes()))
    }

    /// Returns the bytes by which the registry knows this secret.
    #[must_use]
    pub fn id(&self) -> Vec<u8> {
        hmac::sign(&self.0, b"id").as_ref().to_vec()
    }

    /// Returns the voucher of the node with this private key.
    pub(super) fn voucher(&self, node: &str, key: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        x509::self_signed(key, node, |fingerprint| self.serial(node, fingerprint))
    }

    /// Whether one of the certificates is a voucher of this secret for the node and the key in `claims`.
    pub(super) fn vouches_for<'a>(
        &self,
        claims: &Claims,
        mut certificates: impl Iterator<Item = &'a CertificateDer<'a>>,
    ) -> bool {
        let expected = self.serial(&claims.node, &claims.fingerprint);
        certificates.any(|one| Claims::parse(one).is_some_and(|voucher| voucher.serial.ct_eq(&expected).into()))
    }

    fn serial(&self, node: &str, fingerprint: &[u8]) -> Vec<u8> {
        let proof = hmac::sign(&self.0, &[b"voucher", fingerprint, node.as_bytes()].concat());
        [&[SERIAL_MARK], &proof.as_ref()[..PROOF_BYTES]].concat()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Arc;

    use quorate_proto::store::v1::{Registry, registry_change::Kind};
    use quorate_tls::Fault;
    use tempfile::TempDir;

    use super::*;
    use crate::{Credentials, registry};

    fn node(name: &str, secret: &str) -> (Credentials, TempDir) {
        let folder = tempfile::tempdir().unwrap();
        let credentials = Credentials::load(folder.path(), Some(ClusterSecret::new(secret))).unwrap();
        credentials.ensure_key(name).unwrap();
        (credentials, folder)
    }

    fn check(node: &Credentials, chain: &[CertificateDer<'_>]) -> Result<(), Fault> {
        node.check(&chain[0], &chain[1..]).map_err(|error| Fault::of(&error))
    }

    #[test]
    fn a20_a_voucher_counts_only_for_its_secret_its_name_and_its_key() {
        let [(n1, _), (n2, _), (stranger, _)] = [node("n1", "ours"), node("n2", "ours"), node("n2", "other")];
        let [voucher, foreign] = [n2, stranger].map(|node| node.shown().unwrap().cert[0].clone());
        assert_eq!(check(&n1, std::slice::from_ref(&voucher)), Ok(()));
        assert_eq!(check(&n1, std::slice::from_ref(&foreign)), Err(Fault::UnknownIssuer));
        assert_eq!(check(&n1, &[foreign, voucher]), Err(Fault::UnknownIssuer), "the voucher of another key");
        let key = x509::new_key().unwrap();
        let renamed = x509::self_signed(&key, "n3", |fingerprint| ClusterSecret::new("ours").serial("n2", fingerprint));
        assert_eq!(check(&n1, &[renamed.unwrap().into()]), Err(Fault::UnknownIssuer));
    }

    #[test]
    fn a11_each_further_eviction_ends_the_recorded_secrets_for_good() {
        let mut registry = Registry { revision: 1, ..Registry::default() };
        let record = |registry: &mut Registry, text| {
            registry::apply(registry, Kind::Secret(ClusterSecret::new(text).id()), |_| false).unwrap();
        };
        let admits = |registry: &Registry, text| {
            let [(member, _), (new, _)] = [node("n1", text), node("n9", text)];
            member.update_registry(Arc::new(registry.clone()));
            check(&member, &new.shown().unwrap().cert).is_ok()
        };
        record(&mut registry, "first");
        assert!(admits(&registry, "first"));
        registry::revoke(&mut registry, vec!["n3".into()]);
        record(&mut registry, "first");
        record(&mut registry, "second");
        registry::revoke(&mut registry, vec!["n3".into()]);
        registry::revoke(&mut registry, Vec::new());
        assert_eq!(["first", "second"].map(|text| admits(&registry, text)), [false, true]);
        registry::revoke(&mut registry, vec!["n3".into()]);
        assert!(!admits(&registry, "second"));
    }

    #[tokio::test]
    async fn a11_a_peer_that_only_the_secret_has_admitted_must_go_when_it_ends() {
        let [(member, _), (peer, _)] = [node("n1", "ours"), node("n9", "ours")];
        let voucher = peer.shown().unwrap().cert[0].clone();
        let is_refused =
            async || tokio::select! { biased; () = member.until_refused(&voucher) => true, () = async {} => false };
        assert!(!is_refused().await);
        let mut registry = Registry::default();
        registry::apply(&mut registry, Kind::Secret(ClusterSecret::new("ours").id()), |_| false).unwrap();
        registry::revoke(&mut registry, vec!["n3".into()]);
        member.update_registry(Arc::new(registry));
        assert!(is_refused().await);
    }

    #[test]
    fn a11_a_member_without_quorum_accepts_only_the_vouchers_of_missing_founders() {
        let [(member, _), (new, _)] = [node("n1", "ours"), node("n9", "ours")];
        member.install(vec![member.shown().unwrap().cert[0].to_vec()]).unwrap();
        member.update_registry(Arc::new(Registry {
            revision: 1,
            keys: vec![<_>::default(); 2],
            ..Registry::default()
        }));
        let admits = |(has_quorum, founders)| {
            member.set_quorum(has_quorum, founders);
            check(&member, &new.shown().unwrap().cert).is_ok()
        };
        assert_eq!([(true, 2), (false, 2), (false, 3)].map(admits), [true, false, true]);
    }

    #[test]
    fn a_secret_that_all_users_can_read_is_refused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, generate()).unwrap();
        let loads = |mode| {
            fs::set_permissions(&file, std::os::unix::fs::PermissionsExt::from_mode(mode)).unwrap();
            ClusterSecret::load(file.path()).is_ok()
        };
        assert_eq!([0o600, 0o440, 0o644].map(loads), [true, true, false]);
    }

    #[test]
    fn a_secret_is_the_same_however_it_was_saved() {
        let (text, read) = (generate(), |bytes: &[u8]| read_text(bytes, Path::new("file")).ok());
        let wide: Vec<u8> = format!("\u{feff}{text}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [text.as_bytes(), format!("\u{feff} {text}\r\n\n").as_bytes(), &wide] {
            assert_eq!(read(saved).as_ref(), Some(&text));
        }
        for wrong in [String::new(), "changeme".into(), format!("{text}\n{text}"), text.repeat(100)] {
            assert_eq!(read(wrong.as_bytes()), None, "{wrong}");
        }
    }
}
