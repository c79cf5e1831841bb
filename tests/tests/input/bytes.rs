//! Tests with garbage bytes and endless requests on all three ports: the connections are ended and counted, and harm no
//! other client.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use quorate_tests::{
    Agent, Cluster, MAX_WAIT, Plan, StabilityCheck, metrics, services::LONG_TIMEOUTS, tls::Certificates, wait_for,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{sleep, timeout},
};

/// Begins every HTTP/2 connection; an empty SETTINGS frame follows.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
/// Start of a TLS handshake; most of the message is missing.
const CLIENT_HELLO: &[u8] = b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03";

fn ports(agent: &Agent) -> [String; 3] {
    let spec = agent.spec();
    [spec.peers[0].1.clone(), spec.api.clone(), spec.http.clone()]
}

/// Waits until the agent has ended the connection.
async fn wait_for_close(tcp: &mut TcpStream) {
    let mut buffer = vec![0; 4096];
    let end = async { while tcp.read(&mut buffer).await.is_ok_and(|bytes| bytes > 0) {} };
    timeout(MAX_WAIT, end).await.expect("the agent ends the connection");
}

fn garbage(seed: u64) -> Vec<u8> {
    let mut rng = fastrand::Rng::with_seed(seed);
    let mut bytes: Vec<u8> = match rng.u8(..5) {
        0 => PREFACE.to_vec(),
        1 => b"GET /metrics HTTP/1.1\r\nHost: x\r\nX: ".to_vec(),
        2 => b"POST /quorate.v1.MembershipService/GetView HTTP/1.1\r\ncontent-length: 99999999999\r\n\r\n".to_vec(),
        3 => CLIENT_HELLO.to_vec(),
        _ => Vec::new(),
    };
    bytes.extend((0..rng.usize(..20_000)).map(|_| rng.u8(..)));
    bytes
}

#[tokio::test]
async fn garbage_on_all_ports_does_no_harm() {
    let cluster = Plan::new(2).flags(&LONG_TIMEOUTS).flags(&["--handshake-timeout=2s"]).form().await;
    let baseline = StabilityCheck::start(&cluster).await;
    let first = fastrand::u64(..1_000_000);
    println!("garbage of seeds {first} to {}", first + 300);
    for address in ports(cluster.agent("n1")) {
        let sends = (first..first + 300).map(async |seed| {
            let mut tcp = TcpStream::connect(&address).await.unwrap();
            // The agent may hang up in the middle.
            let _ = tcp.write_all(&garbage(seed)).await;
            let _ = tcp.shutdown().await;
            wait_for_close(&mut tcp).await;
        });
        stream::iter(sends).buffer_unordered(50).count().await;
    }
    baseline.verify(&cluster).await;
}

/// Behaviour of a client that tries to hold a connection forever.
#[derive(Clone, Copy, Debug)]
enum SlowClient {
    /// Sends nothing.
    Silent,
    /// Sends the opening of the protocol, and no more.
    OpeningOnly,
    /// Sends the opening one byte at a time, with pauses.
    ByteByByte,
}

/// Acts as a slow client until the agent ends the connection. `opening` is the start of the protocol.
async fn run_slow_client(address: &str, behaviour: SlowClient, opening: &[u8]) {
    let mut tcp = TcpStream::connect(address).await.unwrap();
    match behaviour {
        SlowClient::Silent => {}
        SlowClient::OpeningOnly => tcp.write_all(opening).await.unwrap(),
        SlowClient::ByteByByte => {
            let (mut reads, mut writes) = tcp.split();
            let drip = async {
                for byte in opening.iter().cycle().skip(1) {
                    sleep(Duration::from_millis(100)).await;
                    if writes.write_all(&[*byte]).await.is_err() {
                        return;
                    }
                }
            };
            let mut response = Vec::new();
            let end = async { drop(reads.read_to_end(&mut response).await) };
            let either = async {
                tokio::select! { () = drip => {}, () = end => {} }
            };
            return timeout(MAX_WAIT, either).await.expect("the agent ends the connection");
        }
    }
    wait_for_close(&mut tcp).await;
}

async fn metric_value(agent: &Agent, line: &str) -> u64 {
    let text = metrics(agent).await.unwrap();
    let count = text.lines().find_map(|text_line| text_line.strip_prefix(line)?.trim().parse().ok());
    count.unwrap_or_else(|| panic!("no {line} in\n{text}"))
}

/// Runs slow loris clients on every port at once. A client whose bytes are invalid may be rejected for that reason
/// instead.
async fn check_slow_clients(cluster: &Cluster, opening: &[u8]) {
    let baseline = StabilityCheck::start(cluster).await;
    let n1 = cluster.agent("n1");
    let mut all = Vec::new();
    for address in ports(n1) {
        for behaviour in [SlowClient::Silent, SlowClient::OpeningOnly, SlowClient::ByteByByte] {
            all.extend((0..20).map(|_| (address.clone(), behaviour, opening)));
        }
    }
    let all =
        all.into_iter().map(async |(address, behaviour, opening)| run_slow_client(&address, behaviour, opening).await);
    stream::iter(all).buffer_unordered(usize::MAX).count().await;
    for listener in ["peers", "api"] {
        let line = format!("quorate_connections_turned_away_total{{listener=\"{listener}\",reason=\"slow\"}}");
        let slow = metric_value(n1, &line).await;
        assert!(slow >= 40, "{listener}: {slow} of 60 were too slow, the others wrong");
    }
    baseline.verify(cluster).await;
}

#[tokio::test]
async fn l1_slow_connections_are_closed() {
    check_slow_clients(&Plan::new(2).flags(&LONG_TIMEOUTS).flags(&["--handshake-timeout=1s"]).form().await, PREFACE)
        .await;
}

#[tokio::test]
async fn l1_slow_tls_connections_are_closed() {
    let certificates = Certificates::new("ours");
    let mut plan = Plan::new(2).flags(&LONG_TIMEOUTS).flags(&["--handshake-timeout=1s"]);
    certificates.secure(plan.specs());
    check_slow_clients(&plan.form().await, CLIENT_HELLO).await;
}

/// A client opens a stream, and then neither reads nor responds, as when its machine has lost power.
#[tokio::test]
async fn l1_half_open_connections_are_noticed() {
    let cluster = Plan::new(2).flags(&LONG_TIMEOUTS).flags(&["--keepalive=3s"]).form().await;
    let n1 = cluster.agent("n1");
    let baseline = StabilityCheck::start(&cluster).await;
    let before = metric_value(n1, "quorate_watchers").await;
    let frozen = frozen::Watchers::open(n1.api().to_owned(), 8).await;
    assert_eq!(metric_value(n1, "quorate_watchers").await, before + 8);
    let gone = async || match metric_value(n1, "quorate_watchers").await {
        watchers if watchers == before => Ok(()),
        watchers => Err(format!("{watchers} watchers")),
    };
    wait_for("the frozen watchers to be given up", MAX_WAIT, gone).await;
    drop(frozen);
    baseline.verify(&cluster).await;
}

/// Clients on a blocked runtime: their kernel still responds, but the clients do not.
mod frozen {
    use std::{sync::mpsc, thread};

    use quorate_proto::v1::{WatchEventsRequest, event_service_client::EventServiceClient};

    pub struct Watchers {
        /// Dropping this sender lets the thread resume and end.
        _hold: mpsc::Sender<()>,
    }

    impl Watchers {
        /// Opens `count` streams, each on its own connection, and waits for the first message of each.
        pub async fn open(api: String, count: usize) -> Self {
            let (hold, blocker) = mpsc::channel();
            let (ready, is_ready) = tokio::sync::oneshot::channel();
            thread::spawn(move || {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
                let streams = runtime.block_on(async {
                    let mut streams = Vec::new();
                    for _ in 0..count {
                        let mut client = EventServiceClient::connect(format!("http://{api}")).await.unwrap();
                        let mut stream = client.watch_events(WatchEventsRequest::default()).await.unwrap().into_inner();
                        stream.message().await.unwrap().expect("a first message");
                        streams.push(stream);
                    }
                    streams
                });
                ready.send(()).unwrap();
                // Nothing is polled while this call blocks.
                let _ = blocker.recv();
                drop(streams);
            });
            is_ready.await.unwrap();
            Self { _hold: hold }
        }
    }
}

/// Clients that never finish their request hold most of the connections that the HTTP server accepts.
#[tokio::test]
async fn http_serves_despite_unfinished_requests() {
    let cluster = Cluster::form(1).await;
    let http = cluster.agent("n1").spec().http.clone();
    let mut blocker = Vec::new();
    for _ in 0..200 {
        let mut tcp = TcpStream::connect(&http).await.unwrap();
        tcp.write_all(b"GET /metrics HTTP/1.1\r\n").await.unwrap();
        blocker.push(tcp);
    }
    assert!(metrics(cluster.agent("n1")).await.unwrap().contains("200 OK"));
}
