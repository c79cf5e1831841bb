//! Tests of the TLS files that an agent accepts or refuses.

#![allow(clippy::unwrap_used)]

use std::{
    fs,
    path::PathBuf,
    time::{Duration, SystemTime},
};

use quorate_agent_config::{ApiTlsConfig, PeerTlsConfig};
use quorate_core::types::NodeName;
use quorate_tls::{Authority, Fault, Pair, Subject};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustls::{RootCertStore, pki_types::UnixTime};
use tempfile::TempDir;

use super::{ApiTls, KnownCertificates, PeerTls, verify::NodeVerifier};

struct Folder {
    dir: TempDir,
    authority: Authority,
}

impl Folder {
    fn new() -> Self {
        let (dir, authority) = (tempfile::tempdir().unwrap(), Authority::new("test CA").unwrap());
        fs::write(dir.path().join("ca.pem"), authority.pem()).unwrap();
        Self { dir, authority }
    }

    fn ca(&self) -> PathBuf {
        self.dir.path().join("ca.pem")
    }

    fn issue(&self, subject: &Subject) -> Pair {
        self.authority.issue(subject).unwrap().write(self.dir.path(), &subject.name).unwrap()
    }

    /// Loads this pair as node n1 does at its start, and returns the error text if that fails.
    fn start(&self, pair: &Pair, ca: PathBuf) -> Result<(), String> {
        let config = PeerTlsConfig { certificate: pair.certificate.clone(), key: pair.key.clone(), ca };
        PeerTls::load(&config, &NodeName::new("n1").unwrap(), &KnownCertificates::default())
            .map(drop)
            .map_err(|error| error.to_string())
    }
}

fn expired(name: &str) -> Subject {
    Subject { until: SystemTime::now() - Duration::from_secs(60), ..Subject::node(name, &[]) }
}

fn begins_tomorrow(name: &str) -> Subject {
    Subject { from: SystemTime::now() + Duration::from_secs(24 * 3600), ..Subject::node(name, &[]) }
}

#[test]
fn a_node_starts_only_with_a_certificate_that_its_peers_will_trust() {
    let (ours, theirs) = (Folder::new(), Folder::new());
    let n1 = || Subject::node("n1", &[]);
    assert_eq!(ours.start(&ours.issue(&n1()), ours.ca()), Ok(()));
    for (issuer, subject, ca, expected) in [
        (&ours, Subject::node("n2", &["h"]), ours.ca(), "it is for n2, h, and this node is n1"),
        (&theirs, n1(), ours.ca(), "it is not signed by"),
        (&ours, expired("n1"), ours.ca(), "it is expired"),
        (&ours, begins_tomorrow("n1"), ours.ca(), "it is not valid yet"),
        (&ours, Subject::client("n1"), ours.ca(), "must be for both serverAuth and clientAuth"),
        (&ours, n1(), ours.dir.path().join("none"), "none: No such file"),
        (&ours, n1(), ours.dir.path().join("n1.key"), "holds no certificate in PEM form"),
    ] {
        let message = ours.start(&issuer.issue(&subject), ca).expect_err(expected);
        assert!(message.contains(expected), "{expected}: {message}");
    }
}

#[test]
fn known_certificate_is_accepted_after_expiry() {
    let folder = Folder::new();
    let issue = |seconds| {
        let pair = folder
            .issue(&Subject { until: SystemTime::now() + Duration::from_secs(seconds), ..Subject::node("n2", &[]) });
        quorate_tls::certified(&pair).unwrap().cert[0].clone()
    };
    let (first, second, unseen) = (issue(100), issue(200), issue(50));
    let (now, later) =
        (UnixTime::now(), UnixTime::since_unix_epoch(Duration::from_secs(UnixTime::now().as_secs() + 300)));
    let verifier = |known: &KnownCertificates| {
        NodeVerifier::new(quorate_tls::roots(&folder.ca()).unwrap(), known.clone(), true).unwrap()
    };
    let known = KnownCertificates::default();
    verifier(&known).check(&first, &[], now).unwrap();
    verifier(&known).check(&first, &[], later).expect("it was known");
    verifier(&known).check(&unseen, &[], later).expect_err("it was never seen while it was valid");
    known.save(folder.dir.path()).unwrap();
    let known = KnownCertificates::load(folder.dir.path());
    verifier(&known).check(&first, &[], later).expect("after a restart, too");
    verifier(&known).check(&second, &[], now).unwrap();
    verifier(&known).check(&first, &[], later).expect_err("it has been replaced");
    verifier(&known).check(&second, &[], later).unwrap();
}

#[test]
fn a15_certificate_without_purposes_admits_no_new_node() {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let laptop = CertificateParams::new(["laptop".to_owned()]).unwrap();
    let laptop = laptop.signed_by(&KeyPair::generate().unwrap(), &ca).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(ca.der().clone()).unwrap();
    let known = KnownCertificates::default();
    let check = |needs_usage| {
        let verifier = NodeVerifier::new(roots.clone(), known.clone(), needs_usage).unwrap();
        verifier.check(laptop.der(), &[], UnixTime::now()).map_err(|error| Fault::of(&error))
    };
    assert_eq!(check(true), Err(Fault::WrongUsage));
    assert_eq!(check(false), Ok(()), "the own certificate names none either");
    assert_eq!(check(true), Ok(()), "the node is known by now");
}

#[test]
fn api_accepts_expired_certificate_at_start_but_not_on_reload() {
    let folder = Folder::new();
    let load = |pair: Pair, client_ca| {
        let config =
            ApiTlsConfig { certificate: pair.certificate, key: pair.key, client_ca, require_certificate: true };
        ApiTls::load(&config).map(drop).map_err(|error| error.to_string())
    };
    assert_eq!(load(folder.issue(&Subject::node("n1", &[])), None), Ok(()));
    assert_eq!(load(folder.issue(&Subject::node("n1", &[])), Some(folder.ca())), Ok(()));
    for (subject, client_ca, expected) in [
        (begins_tomorrow("n1"), None, "it is not valid yet"),
        (Subject::node("n1", &[]), Some(folder.dir.path().join("none")), "none: No such file"),
    ] {
        let message = load(folder.issue(&subject), client_ca).unwrap_err();
        assert!(message.contains(expected), "{expected}: {message}");
    }
    assert_eq!(load(folder.issue(&expired("n1")), None), Ok(()));
    let pair = folder.issue(&Subject::node("n1", &[]));
    let config =
        ApiTlsConfig { certificate: pair.certificate, key: pair.key, client_ca: None, require_certificate: true };
    let running = ApiTls::load(&config).unwrap();
    let before = running.reload().unwrap().0.certificate.validity;
    folder.issue(&expired("n1"));
    let (expiry, fault) = running.reload().unwrap();
    assert!(
        fault.is_some_and(|fault| fault.to_string().contains("it is expired")) && expiry.certificate.validity == before
    );
    let mixed = Pair { key: folder.issue(&Subject::node("n2", &[])).key, ..folder.issue(&Subject::node("n1", &[])) };
    let message = load(mixed, None).unwrap_err();
    assert!(message.contains("does not fit the certificate"), "{message}");
}
