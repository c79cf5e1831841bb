//! Tests of transports with TLS, also against peers that use another protocol.

#![allow(clippy::unwrap_used)]

use std::{fs, net::SocketAddr, path::PathBuf, sync::Arc};

use quorate_agent_config::{PeerMode, PeerTlsConfig, TlsConfig};
use quorate_agent_tls::{KnownCertificates, PeerTls};
use quorate_core::{
    Event,
    types::{Address, Boot, Identity, Incarnation, Loss, Network, NodeId, NodeName},
    wire::{Frame, Hello, Refusal},
};
use quorate_tls::{Authority, ClientTls, Fault, Faults, Stream, Subject};
use tempfile::TempDir;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    time::timeout,
};
use tokio_rustls::TlsConnector;
use tokio_util::sync::CancellationToken;

use super::{
    ConnectionLimits, Connections, Connector, Transport,
    connector::Target,
    tests::{DIALLED, OUTDATED_GREETING, TIMEOUT, accepted, next, problems},
};

/// The files of some nodes.
struct Folder {
    dir: TempDir,
    authority: Authority,
}

impl Folder {
    fn new(authority: &str) -> Self {
        let (dir, authority) = (tempfile::tempdir().unwrap(), Authority::new(authority).unwrap());
        fs::write(dir.path().join("ca.pem"), authority.pem()).unwrap();
        Self { dir, authority }
    }

    fn issue(&self, node: &str) -> PeerTlsConfig {
        let pair = self.authority.issue(&Subject::node(node, &[])).unwrap().write(self.dir.path(), node).unwrap();
        PeerTlsConfig { certificate: pair.certificate, key: pair.key, ca: self.path("ca.pem") }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn tls(&self, node: &str) -> Option<PeerTls> {
        Some(load(&self.issue(node), node))
    }
}

fn load(files: &PeerTlsConfig, node: &str) -> PeerTls {
    PeerTls::load(files, &NodeName::new(node).unwrap(), &KnownCertificates::default()).unwrap()
}

fn connector(tls: Option<PeerTls>) -> Connector {
    Connector { tls, ..Connector::default() }
}

async fn listening(tls: Option<PeerTls>) -> (Transport, Address) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = listener.local_addr().unwrap();
    let listeners = vec![(Network::new("default").unwrap(), listener)];
    (
        Transport::start(listeners, TIMEOUT, &ConnectionLimits::for_tests(8), connector(tls), <_>::default()).0,
        Address::new(&at.to_string()),
    )
}

fn dialling(tls: Option<PeerTls>) -> Transport {
    Transport::start(Vec::new(), TIMEOUT, &ConnectionLimits::for_tests(1), connector(tls), <_>::default()).0
}

pub(super) fn hello(node: &str) -> Hello {
    let identity = Identity { name: NodeName::new(node).unwrap(), id: NodeId([1; 16]), boot: Boot::default() };
    Hello {
        min_version: 1,
        max_version: 1,
        cluster: Arc::from("c"),
        uid: None,
        promised: Incarnation::default(),
        identity,
        endpoints: Vec::new(),
        network: None,
        features: <_>::default(),
        seat: None,
    }
}

/// Dials, and returns the resulting event and the refusal that is then recorded for the address.
async fn dial(from: &mut Transport, at: &Address) -> (Event, Option<String>) {
    from.dial(DIALLED, at.clone());
    let event = next(from).await;
    (event, from.refusal(at))
}

const REJECTED: Event = Event::DialFailed { conn: DIALLED, loss: Loss::Rejected };

#[tokio::test]
async fn nodes_of_one_authority_exchange_frames() {
    let folder = Folder::new("ours");
    let (mut b, at) = listening(folder.tls("n2")).await;
    let mut a = dialling(folder.tls("n1"));
    assert_eq!(dial(&mut a, &at).await, (Event::Connected { conn: DIALLED }, None));
    let conn = accepted(&mut b).await;
    a.send(DIALLED, Frame::Hello(hello("n1")));
    assert_eq!(next(&mut b).await, Event::Frame { conn, frame: Frame::Hello(hello("n1")) });
    b.send(conn, Frame::Welcome(hello("n2")));
    assert_eq!(next(&mut a).await, Event::Frame { conn: DIALLED, frame: Frame::Welcome(hello("n2")) });
    b.close(conn);
    assert_eq!(next(&mut a).await, Event::Closed { conn: DIALLED, loss: Loss::Reset });
}

#[tokio::test]
async fn nodes_of_another_authority_are_refused() {
    let (ours, theirs) = (Folder::new("ours"), Folder::new("theirs"));
    let (_b, at) = listening(ours.tls("n2")).await;
    let reason = Some("its certificate is not signed by the cluster's CA".to_owned());
    assert_eq!(dial(&mut dialling(theirs.tls("n1")), &at).await, (REJECTED, reason));

    // A peer that trusts both authorities, but presents a certificate of its own authority.
    let mut files = theirs.issue("n1");
    fs::write(theirs.path("both.pem"), format!("{}{}", ours.authority.pem(), theirs.authority.pem())).unwrap();
    files.ca = theirs.path("both.pem");
    let reason = "it refused this side's certificate: it is not signed by the CA trusted there".to_owned();
    assert_eq!(dial(&mut dialling(Some(load(&files, "n1"))), &at).await, (REJECTED, Some(reason)));
}

#[tokio::test]
async fn name_in_hello_must_match_certificate() {
    let folder = Folder::new("ours");
    let (mut b, at) = listening(folder.tls("n2")).await;
    let mut a = dialling(folder.tls("n1"));
    dial(&mut a, &at).await;
    let conn = accepted(&mut b).await;
    a.send(DIALLED, Frame::Hello(hello("n3")));
    assert_eq!(next(&mut b).await, Event::Closed { conn, loss: Loss::Rejected });
    let text = "the certificate is for node n1, the peer says n3".to_owned();
    let refusal = Frame::Refuse { reason: Refusal::BadHello, text, newest: None };
    assert_eq!(next(&mut a).await, Event::Frame { conn: DIALLED, frame: refusal });
}

#[tokio::test]
async fn name_in_welcome_must_match_certificate() {
    let folder = Folder::new("ours");
    let (mut b, at) = listening(folder.tls("n2")).await;
    let mut a = dialling(folder.tls("n1"));
    dial(&mut a, &at).await;
    let conn = accepted(&mut b).await;
    b.send(conn, Frame::Welcome(hello("n3")));
    assert_eq!(next(&mut a).await, Event::Closed { conn: DIALLED, loss: Loss::Rejected });
    let text = "the certificate is for node n2, the peer says n3".to_owned();
    assert_eq!(a.refusal(&at), Some(text.clone()));
    let refusal = Frame::Refuse { reason: Refusal::BadHello, text, newest: None };
    assert_eq!(next(&mut b).await, Event::Frame { conn, frame: refusal });
}

#[tokio::test]
async fn tls_and_plain_text_refuse_each_other() {
    let folder = Folder::new("ours");
    let (_secure, at_secure) = listening(folder.tls("n2")).await;
    let reason = Some("it speaks TLS, this side speaks plain text".to_owned());
    assert_eq!(dial(&mut dialling(None), &at_secure).await, (REJECTED, reason));
    let (_plain, at_plain) = listening(None).await;
    let reason = Some("it speaks plain text, this side speaks TLS".to_owned());
    assert_eq!(dial(&mut dialling(folder.tls("n1")), &at_plain).await, (REJECTED, reason));
}

/// A client certificate may contain any name. It must not admit its owner as the node of that name.
#[tokio::test]
async fn a_client_cannot_pose_as_a_node() {
    let folder = Folder::new("ours");
    let (_b, at) = listening(folder.tls("n2")).await;
    let pair = folder.authority.issue(&Subject::client("n1")).unwrap().write(folder.dir.path(), "n1").unwrap();
    let client = ClientTls::new(folder.path("ca.pem"), Some(pair), None).unwrap();
    let tcp = TcpStream::connect(at.as_str()).await.unwrap();
    let secured = TlsConnector::from(client.config()).connect(client.name("n2").unwrap(), tcp).await.unwrap();
    let faults = Faults::default();
    let mut stream = Stream::tls(secured, faults.clone());
    let response = timeout(TIMEOUT, stream.read_to_end(&mut Vec::new())).await.unwrap();
    assert!(response.is_err(), "{response:?}");
    assert_eq!(faults.last(), Some(Fault::Refused("it is not meant for this use (extended key usage)")));
}

#[tokio::test]
async fn outdated_caller_gets_advice_in_tls() {
    let folder = Folder::new("ours");
    let (b, at) = listening(folder.tls("n2")).await;
    let config = folder.tls("n1").unwrap().client_config().unwrap();
    let tcp = TcpStream::connect(at.as_str()).await.unwrap();
    let mut stream = TlsConnector::from(config).connect("n2".try_into().unwrap(), tcp).await.unwrap();
    stream.write_all(OUTDATED_GREETING).await.unwrap();
    let mut response = Vec::new();
    timeout(TIMEOUT, stream.read_to_end(&mut response)).await.unwrap().unwrap();
    assert!(response.ends_with(b"upgrade this node to 0.4.0 first"), "{response:?}");
    assert_eq!(problems(&b).len(), 1);
}

#[tokio::test]
async fn plain_http1_at_tls_port_gets_explanation() {
    let folder = Folder::new("ours");
    let (_b, at) = listening(folder.tls("n2")).await;
    let mut tcp = TcpStream::connect(at.as_str().parse::<SocketAddr>().unwrap()).await.unwrap();
    tcp.write_all(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
    let mut response = String::new();
    timeout(TIMEOUT, tcp.read_to_string(&mut response)).await.unwrap().unwrap();
    assert!(response.starts_with("HTTP/1.1 400") && response.contains("this port speaks only TLS"), "{response}");
}

#[tokio::test]
async fn a_renewed_certificate_is_shown_to_the_next_connection() {
    let (ours, theirs) = (Folder::new("ours"), Folder::new("theirs"));
    let files = ours.issue("n2");
    let (mut b, at) = listening(Some(load(&files, "n2"))).await;
    let mut old = dialling(ours.tls("n1"));
    assert_eq!(dial(&mut old, &at).await.0, Event::Connected { conn: DIALLED });
    let conn = accepted(&mut b).await;

    // The authority changes too: new connections are checked against the new one, and the old connection continues.
    let issued = theirs.authority.issue(&Subject::node("n2", &[])).unwrap();
    issued.write(ours.dir.path(), "n2").unwrap();
    fs::write(&files.ca, theirs.authority.pem()).unwrap();
    let mut new = dialling(theirs.tls("n1"));
    assert_eq!(dial(&mut new, &at).await, (Event::Connected { conn: DIALLED }, None));
    old.send(DIALLED, Frame::Hello(hello("n1")));
    let second = accepted(&mut b).await;
    assert_ne!(conn, second);
    assert_eq!(next(&mut b).await, Event::Frame { conn, frame: Frame::Hello(hello("n1")) });
}

#[tokio::test]
async fn peer_modes_negotiate_expected_protocol() {
    let folder = Folder::new("ours");
    let (files, node) = (folder.issue("n1"), NodeName::new("n1").unwrap());
    let ends = [None, Some(PeerMode::Allow), Some(PeerMode::Prefer), Some(PeerMode::Require)].map(|mode| {
        let config = TlsConfig { peer: Some(files.clone()), peer_mode: mode?, ..TlsConfig::default() };
        PeerTls::from_config(&config, &node, folder.dir.path(), &KnownCertificates::default()).unwrap()
    });
    let negotiate = async |from: &Option<PeerTls>, to: &Option<PeerTls>| {
        let (_listener, at) = listening(to.clone()).await;
        let dialled = connector(from.clone()).connect(Target::new(at.as_str(), &CancellationToken::new())).await;
        dialled.map_or("refused", |dialled| if dialled.names.is_some() { "tls" } else { "plain" })
    };
    let expected = [
        ["plain", "plain", "plain", "refused"],
        ["plain", "plain", "plain", "tls"],
        ["plain", "tls", "tls", "tls"],
        ["refused", "tls", "tls", "tls"],
    ];
    for (from, row) in ends.iter().zip(expected) {
        for (to, expected) in ends.iter().zip(row) {
            assert_eq!(negotiate(from, to).await, expected, "{from:?} to {to:?}");
        }
    }
}

#[tokio::test]
async fn a11_eviction_ends_the_tunnels_of_its_node() {
    let (folder, listener) = (Folder::new("ours"), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let at = Address::new(&listener.local_addr().unwrap().to_string());
    let (listeners, limits) = (vec![(Network::new("default").unwrap(), listener)], ConnectionLimits::for_tests(8));
    let (mut host, mut calls) =
        Transport::start(listeners, TIMEOUT, &limits, connector(folder.tls("n1")), <_>::default());
    let caller = connector(folder.tls("n2"));
    let seat = async {
        let (sender, stream) = tokio::sync::oneshot::channel();
        calls.tunnels.recv().await.unwrap().reply.send(sender).unwrap();
        stream.await.unwrap()
    };
    let (near, mut far) = tokio::join!(crate::open_tunnel(&at, &caller, <_>::default()), seat);
    let mut near = near.unwrap();
    near.write_u8(1).await.unwrap();
    assert_eq!(far.read_u8().await.unwrap(), 1);

    let (name, reason) = (NodeName::new("n2").unwrap(), String::new());
    host.set_evictions(&[quorate_core::wire::Eviction { name, reason, evicted: true, stamp: 1 }]);
    assert!(timeout(TIMEOUT, far.read_u8()).await.unwrap().is_err());
    let refusal = crate::open_tunnel(&at, &caller, <_>::default()).await.unwrap_err();
    assert!(refusal.to_string().contains("evicted"), "{refusal}");
}
