//! Tests of unusable files, of reloading, and of the faults that each end of a connection reports.

#![allow(clippy::unwrap_used)]

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use rustls::{RootCertStore, ServerConfig, server::WebPkiClientVerifier, sign::SingleCertAndKey};
use tempfile::TempDir;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex},
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::{Authority, ClientTls, Fault, Faults, FileError, Pair, Renewed, SPEAKS_TLS, Stream, Subject, certified};

/// Timeout that is long enough for any machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A folder with an authority's certificate in it.
struct Folder {
    dir: TempDir,
    authority: Authority,
}

impl Folder {
    fn new() -> Self {
        Self::with_authority("test CA")
    }

    fn with_authority(authority: &str) -> Self {
        let (dir, authority) = (tempfile::tempdir().unwrap(), Authority::new(authority).unwrap());
        fs::write(dir.path().join("ca.pem"), authority.pem()).unwrap();
        Self { dir, authority }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn issue(&self, subject: &Subject) -> Pair {
        self.authority.issue(subject).unwrap().write(self.dir.path(), &subject.name).unwrap()
    }
}

fn load_error(pair: &Pair) -> String {
    certified(pair).unwrap_err().to_string()
}

#[test]
fn unusable_file_is_reported_with_path_and_reason() {
    let folder = Folder::new();
    let good = folder.issue(&Subject::node("n1", &[]));
    let other = folder.issue(&Subject::node("n2", &[]));
    certified(&good).unwrap();

    let missing = Pair { key: folder.path("missing"), ..good.clone() };
    assert!(load_error(&missing).contains("missing: No such file"), "{}", load_error(&missing));
    let swapped = Pair { key: other.key.clone(), ..good.clone() };
    assert_eq!(
        certified(&swapped).unwrap_err(),
        FileError::Mismatch { certificate: good.certificate.clone(), key: other.key }
    );
    let not_pem = Pair { certificate: folder.path("text"), ..good.clone() };
    fs::write(&not_pem.certificate, "no certificate").unwrap();
    assert!(
        load_error(&not_pem).contains("holds no certificate in PEM form: none is in it"),
        "{}",
        load_error(&not_pem)
    );
    let no_der = Pair { certificate: folder.path("der"), ..good.clone() };
    fs::write(&no_der.certificate, "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n").unwrap();
    assert!(load_error(&no_der).contains("der cannot be used"), "{}", load_error(&no_der));
    let truncated = Pair { key: folder.path("torn"), ..good.clone() };
    let key = fs::read_to_string(&good.key).unwrap();
    fs::write(&truncated.key, &key[..key.len() / 2]).unwrap();
    let message = load_error(&truncated);
    assert!(message.contains("holds no private key without a password in PEM form: it is cut off"), "{message}");
    assert!(!message.contains(key.lines().nth(1).unwrap()), "a key is never shown: {message}");
    let huge = Pair { certificate: folder.path("huge"), ..good };
    fs::write(&huge.certificate, vec![b'x'; 2 << 20]).unwrap();
    assert!(load_error(&huge).contains("it has 2097152 bytes, allowed are 1048576"), "{}", load_error(&huge));
}

#[test]
fn changed_files_are_reloaded_when_complete_and_matching() {
    let folder = Folder::new();
    let pair = folder.issue(&Subject::node("n1", &[]));
    let load = pair.clone();
    let renewed = Renewed::new([pair.certificate.clone(), pair.key.clone()], move || certified(&load)).unwrap();
    let first = renewed.current();
    assert!(Arc::ptr_eq(&first, &renewed.current()), "nothing has changed");

    let next = folder.authority.issue(&Subject::node("n1", &[])).unwrap();
    fs::write(&pair.certificate, &next.certificate[..100]).unwrap();
    assert!(Arc::ptr_eq(&first, &renewed.current()), "half a file");
    fs::write(&pair.certificate, &next.certificate).unwrap();
    assert!(Arc::ptr_eq(&first, &renewed.clone().current()), "the old key does not fit it");
    fs::remove_file(&pair.key).unwrap();
    assert!(Arc::ptr_eq(&first, &renewed.current()), "no key");
    fs::write(&pair.key, &next.key).unwrap();
    let second = renewed.current();
    assert!(!Arc::ptr_eq(&first, &second));
    assert_ne!(first.cert, second.cert);
}

fn server(folder: &Path, pair: &Pair, want_client: bool) -> Arc<ServerConfig> {
    let roots: RootCertStore = crate::roots(&folder.join("ca.pem")).unwrap();
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), crate::provider()).build().unwrap();
    let builder = ServerConfig::builder_with_provider(crate::provider()).with_safe_default_protocol_versions().unwrap();
    let builder = match want_client {
        true => builder.with_client_cert_verifier(verifier),
        false => builder.with_no_client_auth(),
    };
    Arc::new(builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(certified(pair).unwrap()))))
}

/// Connects a client that expects `host` to a server. Returns the fault that each end sees.
async fn handshake_faults(client: &ClientTls, server: Arc<ServerConfig>, host: &str) -> (Option<Fault>, Option<Fault>) {
    let (client_io, server_io) = duplex(1 << 16);
    let server_task = tokio::spawn(serve(server, server_io));
    let faults = Faults::default();
    let connection = TlsConnector::from(client.config()).connect(client.name(host).unwrap(), client_io).await;
    let fault = match connection {
        Err(error) => Fault::of_io(&error),
        Ok(stream) => {
            let _ = Stream::tls(stream, faults.clone()).read_u8().await;
            faults.last()
        }
    };
    (fault, timeout(TIMEOUT, server_task).await.unwrap().unwrap())
}

/// Sends one byte to a trusted client.
async fn serve(config: Arc<ServerConfig>, server_io: DuplexStream) -> Option<Fault> {
    match TlsAcceptor::from(config).accept(server_io).await {
        Err(error) => Fault::of_io(&error),
        Ok(mut stream) => {
            let _ = stream.write_all(b"x").await;
            let _ = stream.shutdown().await;
            None
        }
    }
}

#[tokio::test]
async fn failed_handshake_reports_fault_at_both_ends() {
    let folder = Folder::new();
    let (other_ca, same_name_ca) = (Folder::with_authority("another CA"), Folder::new());
    let node = folder.issue(&Subject::node("n1", &["127.0.0.1"]));
    let mut old = Subject::node("old", &["127.0.0.1"]);
    old.until = old.from + Duration::from_secs(60);
    let (old, alice) = (folder.issue(&old), folder.issue(&Subject::client("alice")));
    let client = |from: &Folder, pair: Option<&Pair>| ClientTls::new(from.path("ca.pem"), pair.cloned(), None).unwrap();
    let plain = server(folder.dir.path(), &node, false);
    let strict = server(folder.dir.path(), &node, true);

    assert_eq!(handshake_faults(&client(&folder, None), plain.clone(), "127.0.0.1").await, (None, None));
    assert_eq!(handshake_faults(&client(&folder, Some(&alice)), strict.clone(), "n1").await, (None, None));
    let (fault, _) = handshake_faults(&client(&folder, None), plain.clone(), "n2").await;
    let names = vec!["n1".to_owned(), "127.0.0.1".to_owned()];
    assert_eq!(fault, Some(Fault::WrongHost { wanted: "n2".to_owned(), names }));
    let (fault, peer_fault) = handshake_faults(&client(&other_ca, None), plain.clone(), "127.0.0.1").await;
    assert_eq!(fault, Some(Fault::UnknownIssuer));
    assert_eq!(peer_fault, Some(Fault::Refused("it is not signed by the CA trusted there")));
    let (fault, peer_fault) = handshake_faults(&client(&same_name_ca, None), plain, "127.0.0.1").await;
    assert_eq!(fault, Some(Fault::UnknownIssuer), "of the same name");
    assert_eq!(peer_fault, Some(Fault::Refused("its signature is not that of the CA trusted there")));
    let (fault, _) =
        handshake_faults(&client(&folder, None), server(folder.dir.path(), &old, false), "127.0.0.1").await;
    assert_eq!(fault, Some(Fault::Expired));

    let (fault, peer_fault) = handshake_faults(&client(&folder, None), strict.clone(), "n1").await;
    assert_eq!(
        (fault, peer_fault),
        (Some(Fault::Refused("there is none, and it wants one")), Some(Fault::NoCertificate))
    );
    let bob = other_ca.issue(&Subject::client("bob"));
    let (fault, peer_fault) = handshake_faults(&client(&folder, Some(&bob)), strict.clone(), "n1").await;
    assert_eq!(
        (fault, peer_fault),
        (Some(Fault::Refused("it is not signed by the CA trusted there")), Some(Fault::UnknownIssuer))
    );
    let (fault, peer_fault) = handshake_faults(&client(&folder, Some(&old)), strict, "n1").await;
    assert_eq!((fault, peer_fault), (Some(Fault::Refused("it is expired, or not valid yet")), Some(Fault::Expired)));
}

#[tokio::test]
async fn tls_and_plain_text_recognise_each_other() {
    let folder = Folder::new();
    let (client_io, mut server_io) = duplex(1 << 16);
    server_io.write_all(SPEAKS_TLS).await.unwrap();
    let faults = Faults::default();
    Stream::plain(client_io, faults.clone()).read_to_end(&mut Vec::new()).await.unwrap_err();
    assert_eq!(faults.last(), Some(Fault::SpeaksTls));

    let client = ClientTls::new(folder.path("ca.pem"), None, None).unwrap();
    for plain in [&b"\0\0\0\x04\0\0\0\0\0"[..], b"HTTP/1.1 400 Bad Request\r\n"] {
        let (client_io, mut server_io) = duplex(1 << 16);
        server_io.write_all(plain).await.unwrap();
        let error =
            TlsConnector::from(client.config()).connect(client.name("n1").unwrap(), client_io).await.unwrap_err();
        assert_eq!(Fault::of_io(&error), Some(Fault::PlainText));
    }
}

#[test]
fn tls_only_response_is_two_complete_http2_frames() {
    let (settings, goaway) = SPEAKS_TLS.split_at(9);
    assert_eq!(settings, [0, 0, 0, 4, 0, 0, 0, 0, 0]);
    let length = goaway.iter().take(3).fold(0, |length, &byte| length << 8 | usize::from(byte));
    assert_eq!(goaway.len(), 9 + length);
}

#[test]
fn key_file_is_readable_only_by_owner() {
    let folder = Folder::new();
    let pair = folder.issue(&Subject::node("n1", &[]));
    assert_eq!(fs::metadata(pair.key).unwrap().permissions().mode() & 0o777, 0o600);
}
