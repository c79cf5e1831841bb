//! Tests of the discovery sources over real sockets: a small DNS server, and two nodes on the loopback's multicast
//! group.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex},
    time::Duration,
};

use hickory_resolver::proto::{
    op::{Message, MessageType, ResponseCode},
    rr::{
        Name, RData, Record,
        rdata::{A, AAAA, SRV},
    },
};
use quorate_agent_config::{DiscoveryConfig, MulticastConfig};
use quorate_agent_host::problems::{Problems, Subject};
use quorate_core::types::{Address, Network, NodeName};
use tokio::{
    net::UdpSocket,
    sync::mpsc::{Receiver, channel},
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{Announcement, Discovery, announcement::Datagram, spawn};

const TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A zone that a test may change while it is served.
type Zone = Arc<Mutex<Vec<(&'static str, RData)>>>;

fn a_record(name: &'static str, ip: [u8; 4]) -> (&'static str, RData) {
    (name, RData::A(A(Ipv4Addr::from(ip))))
}

fn srv(name: &'static str, port: u16, target: &str) -> (&'static str, RData) {
    (name, RData::SRV(SRV::new(0, 0, port, Name::from_ascii(target).unwrap())))
}

/// Serves the zone by UDP until the test ends.
async fn dns(zone: Zone) -> SocketAddr {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    tokio::spawn(async move {
        let mut buffer = [0; 4096];
        loop {
            let (length, from) = socket.recv_from(&mut buffer).await.unwrap();
            let answer = respond(&Message::from_vec(&buffer[..length]).unwrap(), &zone);
            socket.send_to(&answer.to_vec().unwrap(), from).await.unwrap();
        }
    });
    address
}

fn respond(request: &Message, zone: &Zone) -> Message {
    let query = request.queries[0].clone();
    let mut response = Message::response(request.metadata.id, request.metadata.op_code);
    response.metadata.message_type = MessageType::Response;
    response.metadata.recursion_available = true;
    let zone = zone.lock().unwrap();
    let is_queried = |name: &str| Name::from_ascii(name).unwrap() == *query.name();
    for (name, data) in zone.iter().filter(|(name, _)| is_queried(name)) {
        if data.record_type() == query.query_type() {
            response.add_answer(Record::from_rdata(Name::from_ascii(name).unwrap(), 60, data.clone()));
        }
    }
    if !zone.iter().any(|(name, _)| is_queried(name)) {
        response.metadata.response_code = ResponseCode::NXDomain;
    }
    response.add_query(query);
    response
}

fn config(dns: Option<SocketAddr>) -> DiscoveryConfig {
    DiscoveryConfig {
        seeds: Vec::new(),
        srv: Vec::new(),
        dns_servers: dns.into_iter().collect(),
        interval: Duration::from_millis(100),
        multicast: None,
    }
}

fn announcement(name: &str, address: &str) -> Announcement {
    let endpoints = vec![(Network::new("default").unwrap(), Address::new(address))];
    Announcement { cluster: "c1".into(), name: NodeName::new(name).unwrap(), endpoints }
}

/// The discovery of one node, and its results.
struct TestNode {
    results: Receiver<(String, Vec<Address>)>,
    discovery: Discovery,
    cancel: CancellationToken,
    problems: Problems,
}

impl TestNode {
    fn start(config: &DiscoveryConfig, me: Announcement) -> Self {
        let (sink, results) = channel(16);
        let (cancel, problems) = (CancellationToken::new(), Problems::default());
        Self { results, discovery: spawn(config, me, sink, cancel.clone(), &problems), cancel, problems }
    }

    fn with_seeds(seeds: &[&str], dns: Option<SocketAddr>) -> Self {
        let seeds = seeds.iter().map(ToString::to_string).collect();
        Self::start(&DiscoveryConfig { seeds, ..config(dns) }, announcement("n1", "10.0.0.9:1"))
    }

    /// Returns the next result that has addresses.
    async fn next(&mut self) -> (String, Vec<String>) {
        loop {
            let result = self.next_or_empty().await;
            if !result.1.is_empty() {
                return result;
            }
        }
    }

    async fn next_or_empty(&mut self) -> (String, Vec<String>) {
        let (source, addresses) = timeout(TIMEOUT, self.results.recv()).await.expect("a finding in time").unwrap();
        (source, addresses.iter().map(ToString::to_string).collect())
    }

    /// Waits until the source finds exactly these addresses.
    async fn wait_for(&mut self, source: &str, addresses: &[&str]) {
        while self.next_or_empty().await != (source.to_owned(), addresses.iter().map(ToString::to_string).collect()) {}
    }
}

#[tokio::test]
async fn literal_seeds_are_reported_at_once() {
    let mut node = TestNode::with_seeds(&["10.0.0.2:7501", "10.0.0.1:7501"], None);
    assert_eq!(node.next().await, ("static".into(), vec!["10.0.0.1:7501".into(), "10.0.0.2:7501".into()]));
    timeout(TIMEOUT, node.discovery.stopped()).await.expect("nothing more is to be done");
}

#[tokio::test]
async fn host_names_known_to_the_system_are_looked_up() {
    let mut node = TestNode::with_seeds(&["localhost:7501"], None);
    let (source, addresses) = node.next().await;
    assert_eq!(source, "dns:localhost:7501");
    assert!(addresses.iter().all(|address| ["127.0.0.1:7501", "[::1]:7501"].contains(&&**address)), "{addresses:?}");
}

#[tokio::test]
async fn a_change_in_the_dns_is_picked_up() {
    let zone = Zone::new(Mutex::new(vec![a_record("seeds.test.", [10, 0, 0, 1])]));
    let mut node = TestNode::with_seeds(&["seeds.test:7501"], Some(dns(Arc::clone(&zone)).await));
    node.wait_for("dns:seeds.test:7501", &["10.0.0.1:7501"]).await;
    zone.lock().unwrap().push(a_record("seeds.test.", [10, 0, 0, 2]));
    node.wait_for("dns:seeds.test:7501", &["10.0.0.1:7501", "10.0.0.2:7501"]).await;
    zone.lock().unwrap().remove(0);
    node.wait_for("dns:seeds.test:7501", &["10.0.0.2:7501"]).await;
}

#[tokio::test]
async fn failed_lookup_keeps_known_addresses() {
    let zone = Zone::default();
    let mut node = TestNode::with_seeds(&["seeds.test:7501"], Some(dns(Arc::clone(&zone)).await));
    zone.lock().unwrap().push(a_record("seeds.test.", [10, 0, 0, 1]));
    node.wait_for("dns:seeds.test:7501", &["10.0.0.1:7501"]).await;
    zone.lock().unwrap().clear();
    let failed_lookup = async {
        while node.problems.first(Subject::Discovery).is_none() {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(TIMEOUT, failed_lookup).await.expect("a look-up must fail");
    assert!(node.results.is_empty());
    zone.lock().unwrap().push(a_record("seeds.test.", [10, 0, 0, 3]));
    assert_eq!(node.next_or_empty().await.1, ["10.0.0.3:7501"]);
}

#[tokio::test]
async fn srv_name_resolves_to_all_its_hosts() {
    let service = "_quorate._tcp.test.";
    let records = vec![
        srv(service, 7501, "n1.test."),
        srv(service, 7511, "n2.test."),
        srv(service, 7501, "missing.test."),
        a_record("n1.test.", [10, 0, 0, 1]),
        a_record("n2.test.", [10, 0, 0, 2]),
        ("n2.test.", RData::AAAA(AAAA("fd00::2".parse().unwrap()))),
    ];
    let zone = Zone::new(Mutex::new(records));
    let server = dns(Arc::clone(&zone)).await;
    let names = vec!["_quorate._tcp.test".into()];
    let mut node =
        TestNode::start(&DiscoveryConfig { srv: names, ..config(Some(server)) }, announcement("n1", "10.0.0.9:1"));
    node.wait_for("srv:_quorate._tcp.test", &["10.0.0.1:7501", "10.0.0.2:7511", "[fd00::2]:7511"]).await;
    zone.lock().unwrap().push(a_record("missing.test.", [10, 0, 0, 3]));
    node.wait_for("srv:_quorate._tcp.test", &["10.0.0.1:7501", "10.0.0.2:7511", "10.0.0.3:7501", "[fd00::2]:7511"])
        .await;
}

#[tokio::test]
async fn sources_end_when_cancelled() {
    let silent_server = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let node = TestNode::with_seeds(&["never.test:7501"], Some(silent_server.local_addr().unwrap()));
    node.cancel.cancel();
    timeout(TIMEOUT, node.discovery.stopped()).await.expect("they must end");
}

/// Multicast on the loopback, on a port of the test's own.
async fn multicast() -> DiscoveryConfig {
    let port = UdpSocket::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap().port();
    let group = SocketAddr::from(([239, 255, 74, 1], port));
    let interface = Some(Ipv4Addr::LOCALHOST.into());
    let multicast = MulticastConfig { group, interface, interval: Duration::from_millis(200) };
    DiscoveryConfig { multicast: Some(multicast), ..config(None) }
}

#[tokio::test]
async fn nodes_find_each_other_by_multicast() {
    let config = multicast().await;
    let mut n1 = TestNode::start(&config, announcement("n1", "10.0.0.1:7501"));
    let mut n2 = TestNode::start(&config, announcement("n2", "10.0.0.2:7501"));
    n1.wait_for("multicast", &["10.0.0.2:7501"]).await;
    n2.wait_for("multicast", &["10.0.0.1:7501"]).await;
    let mut n3 = TestNode::start(&config, announcement("n3", "10.0.0.3:7501"));
    n3.wait_for("multicast", &["10.0.0.1:7501", "10.0.0.2:7501"]).await;
    n2.cancel.cancel();
    n1.wait_for("multicast", &["10.0.0.3:7501"]).await;
}

#[tokio::test]
async fn other_clusters_are_ignored_and_garbage_is_counted() {
    let config = multicast().await;
    let mut n1 = TestNode::start(&config, announcement("n1", "10.0.0.1:7501"));
    let group = config.multicast.as_ref().unwrap().group;
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let other =
        Datagram { sender: 7, announcement: Announcement { cluster: "c2".into(), ..announcement("n9", "10.9.9.9:1") } };
    // Send repeatedly, since the node may not have joined the group at first.
    let three_dropped = async {
        while n1.discovery.dropped_datagrams() < 3 {
            socket.send_to(&other.encode(), group).await.unwrap();
            socket.send_to(b"garbage", group).await.unwrap();
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(TIMEOUT, three_dropped).await.expect("garbage must be counted");
    let _n2 = TestNode::start(&config, announcement("n2", "10.0.0.2:7501"));
    assert_eq!(n1.next().await, ("multicast".into(), vec!["10.0.0.2:7501".into()]));
}
