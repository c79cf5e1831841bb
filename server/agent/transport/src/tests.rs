//! Tests of two transports over real sockets on this machine.

#![allow(clippy::unwrap_used)]

use std::{net::SocketAddr, time::Duration};

use futures_util::{FutureExt, StreamExt};
use prost::Message;
use quorate_agent_host::problems::Problem;
use quorate_agent_wire as wire;
use quorate_core::{
    Event,
    types::{Address, ConnId, Loss, Network},
    wire::{Beat, Frame, Goodbye, Refusal},
};
use quorate_proto::{
    peer::v1::{self as pb, peer_service_client::PeerServiceClient},
    v1::{GetViewRequest, membership_service_client::MembershipServiceClient},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    runtime::Runtime,
    sync::mpsc,
    time::{Instant, timeout},
};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::transport::Channel;

use super::{
    ConnectionLimits, Connections, Connector, Transport,
    channel::batches,
    queue::{Batches, SendQueue},
    tls_tests::hello,
};

/// More than any machine needs, so that only a real fault fails a test.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
/// The time that counts as "at once" on a busy machine.
const AT_ONCE: Duration = Duration::from_secs(5);

async fn listening(limit: usize) -> (Transport, SocketAddr) {
    listening_with(&ConnectionLimits::for_tests(limit)).await
}

async fn listening_with(limits: &ConnectionLimits) -> (Transport, SocketAddr) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let network = Network::new("default").unwrap();
    (
        Transport::start(
            vec![(network, listener)],
            Duration::from_secs(5),
            limits,
            Connector::default(),
            <_>::default(),
        )
        .0,
        address,
    )
}

fn dialling(open_timeout: Duration) -> Transport {
    Transport::start(Vec::new(), open_timeout, &ConnectionLimits::for_tests(1), Connector::default(), <_>::default()).0
}

fn address(socket: SocketAddr) -> Address {
    Address::new(&socket.to_string())
}

pub(super) async fn next(transport: &mut Transport) -> Event {
    timeout(TIMEOUT, transport.next()).await.expect("an event in time")
}

pub(super) async fn accepted(transport: &mut Transport) -> ConnId {
    match next(transport).await {
        Event::Accepted { conn, network, .. } => {
            assert_eq!(network.as_str(), "default");
            assert_eq!(conn.0 % 2, 1, "accepted connections have odd numbers");
            conn
        }
        other => panic!("{other:?}"),
    }
}

/// A frame with a number in it.
fn numbered(n: u64) -> Frame {
    Frame::LinkAck { own: 1, peer: 2, ack: n }
}

pub(super) const DIALLED: ConnId = ConnId(2);

fn channel(at: SocketAddr) -> Channel {
    Channel::from_shared(format!("http://{at}")).unwrap().connect_lazy()
}

/// A peer that the test controls.
struct Caller {
    requests: mpsc::UnboundedSender<pb::Frame>,
    responses: Batches,
}

impl Caller {
    /// Opens a channel. It uses the generated client with the defaults of tonic.
    async fn open(at: SocketAddr) -> Self {
        let (requests, frames) = mpsc::unbounded_channel();
        let request = |frame| pb::ChannelRequest { frames: vec![frame], error: String::new() };
        let call = PeerServiceClient::new(channel(at)).channel(UnboundedReceiverStream::new(frames).map(request)).await;
        let responses = batches(call.unwrap().into_inner().map(|response| Ok(response?.frames)));
        Self { requests, responses }
    }

    fn send(&self, kind: pb::frame::Kind) {
        self.requests.send(pb::Frame { kind: Some(kind) }).unwrap();
    }

    /// Waits for the end of the channel, and returns the error if there is one.
    async fn end(&mut self) -> Option<String> {
        timeout(TIMEOUT, self.responses.next()).await.unwrap().map(Result::unwrap_err)
    }
}

/// Returns a transport that has opened the connection `DIALLED` to this address.
async fn connected(at: SocketAddr) -> Transport {
    let mut transport = dialling(TIMEOUT);
    transport.dial(DIALLED, address(at));
    assert_eq!(next(&mut transport).await, Event::Connected { conn: DIALLED });
    transport
}

/// Two transports and one connection between them; the second accepted it with the number returned.
async fn pair() -> (Transport, Transport, ConnId) {
    let (mut b, at) = listening(8).await;
    let a = connected(at).await;
    let conn = accepted(&mut b).await;
    (a, b, conn)
}

#[tokio::test]
async fn frames_flow_in_both_directions() {
    let (mut a, mut b, conn) = pair().await;
    for n in 1..=100 {
        a.send(DIALLED, numbered(n));
        assert_eq!(next(&mut b).await, Event::Frame { conn, frame: numbered(n) });
        b.send(conn, numbered(n));
        assert_eq!(next(&mut a).await, Event::Frame { conn: DIALLED, frame: numbered(n) });
    }
    assert_eq!(a.traffic().counts(), (100, 100));
}

#[tokio::test]
async fn a_port_where_nobody_listens_is_refused() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = listener.local_addr().unwrap();
    drop(listener);
    let mut a = dialling(TIMEOUT);
    a.dial(DIALLED, address(at));
    assert_eq!(next(&mut a).await, Event::DialFailed { conn: DIALLED, loss: Loss::Refused });
}

#[tokio::test]
async fn an_address_that_does_not_answer_is_unreachable() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut a = dialling(Duration::from_millis(100));
    a.dial(DIALLED, address(silent.local_addr().unwrap()));
    assert_eq!(next(&mut a).await, Event::DialFailed { conn: DIALLED, loss: Loss::Unreachable });
    a.dial(ConnId(4), Address::new("no address"));
    assert_eq!(next(&mut a).await, Event::DialFailed { conn: ConnId(4), loss: Loss::Unreachable });
}

/// Runs a transport on a runtime of its own, which can be killed like a process: its sockets close without notice.
fn killable() -> (Runtime, SocketAddr, tokio::sync::oneshot::Receiver<()>) {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let (at, address) = std::sync::mpsc::channel();
    let (ready, is_ready) = tokio::sync::oneshot::channel();
    runtime.spawn(async move {
        let (mut transport, address) = listening(8).await;
        at.send(address).unwrap();
        let conn = accepted(&mut transport).await;
        transport.send(conn, numbered(1));
        ready.send(()).unwrap();
        std::future::pending::<()>().await;
    });
    (runtime, address.recv().unwrap(), is_ready)
}

#[tokio::test]
async fn the_death_of_the_accepting_end_is_seen_at_once() {
    let (runtime, at, ready) = tokio::task::spawn_blocking(killable).await.unwrap();
    let mut a = connected(at).await;
    assert_eq!(next(&mut a).await, Event::Frame { conn: DIALLED, frame: numbered(1) });
    timeout(TIMEOUT, ready).await.unwrap().unwrap();
    let kill_time = Instant::now();
    runtime.shutdown_background();
    assert_eq!(next(&mut a).await, Event::Closed { conn: DIALLED, loss: Loss::Reset });
    assert!(kill_time.elapsed() < AT_ONCE, "seen after {:?}", kill_time.elapsed());
    // Its listener closes a moment before or after its connections do.
    let mut last = None;
    for n in 2..1000 {
        a.dial(ConnId(2 * n), address(at));
        last = Some(next(&mut a).await);
        if matches!(last, Some(Event::DialFailed { loss: Loss::Refused, .. })) {
            return;
        }
    }
    panic!("not refused: {last:?}");
}

#[tokio::test]
async fn the_death_of_the_dialling_end_is_seen_at_once() {
    let (mut b, at) = listening(8).await;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    runtime.spawn(async move {
        let mut a = dialling(TIMEOUT);
        a.dial(DIALLED, address(at));
        loop {
            a.next().await;
        }
    });
    let conn = accepted(&mut b).await;
    let kill_time = Instant::now();
    runtime.shutdown_background();
    assert_eq!(next(&mut b).await, Event::Closed { conn, loss: Loss::Reset });
    assert!(kill_time.elapsed() < AT_ONCE, "seen after {:?}", kill_time.elapsed());
}

#[tokio::test]
async fn l1_a_full_queue_closes_the_connection() {
    let (mut a, _b, _) = pair().await;
    let text = "x".repeat(1000);
    let mut sent = 0;
    let closed = loop {
        a.send(DIALLED, Frame::Refuse { reason: Refusal::NameTaken, text: text.clone(), newest: None });
        sent += 1;
        assert!(sent < 1_000_000, "the queue has no bound");
        // The other end reads nothing, so nothing else can come.
        tokio::task::yield_now().await;
        if let Some(event) = a.next().now_or_never() {
            break event;
        }
    };
    assert_eq!(closed, Event::Closed { conn: DIALLED, loss: Loss::Overflow });
    a.send(DIALLED, numbered(1));
    assert!(a.channels.is_empty());
}

#[tokio::test]
async fn close_flushes_queued_frames() {
    let (mut a, mut b, conn) = pair().await;
    (1..=1000).for_each(|n| a.send(DIALLED, numbered(n)));
    a.close(DIALLED);
    for n in 1..=1000 {
        assert_eq!(next(&mut b).await, Event::Frame { conn, frame: numbered(n) });
    }
    assert_eq!(next(&mut b).await, Event::Closed { conn, loss: Loss::Reset });

    let (mut a, mut b, conn) = pair().await;
    (1..=1000).for_each(|n| b.send(conn, numbered(n)));
    b.close(conn);
    for n in 1..=1000 {
        assert_eq!(next(&mut a).await, Event::Frame { conn: DIALLED, frame: numbered(n) });
    }
    assert_eq!(next(&mut a).await, Event::Closed { conn: DIALLED, loss: Loss::Reset });
}

#[tokio::test]
async fn shutdown_flushes_queued_frames_and_stops_listening() {
    let (mut b, at) = listening(8).await;
    let mut a = connected(at).await;
    let conn = accepted(&mut b).await;
    b.send(conn, numbered(7));
    let reading = async {
        assert_eq!(next(&mut a).await, Event::Frame { conn: DIALLED, frame: numbered(7) });
        assert_eq!(next(&mut a).await, Event::Closed { conn: DIALLED, loss: Loss::Reset });
    };
    tokio::join!(reading, timeout(TIMEOUT, b.shutdown())).1.unwrap();
    let refused = async {
        while TcpStream::connect(at).await.is_ok() {
            tokio::task::yield_now().await;
        }
    };
    timeout(TIMEOUT, refused).await.unwrap();
}

#[tokio::test]
async fn no_frame_follows_the_end_of_a_connection() {
    let (mut a, mut b, conn) = pair().await;
    (1..=100).for_each(|n| a.send(DIALLED, numbered(n)));
    assert_eq!(next(&mut b).await, Event::Frame { conn, frame: numbered(1) });
    b.close(conn);
    assert_eq!(next(&mut a).await, Event::Closed { conn: DIALLED, loss: Loss::Reset });
    let more = timeout(Duration::from_millis(50), b.next()).await;
    assert!(more.is_err(), "{more:?}");
}

#[tokio::test]
async fn garbage_bytes_do_no_harm() {
    let (mut b, at) = listening(8).await;
    for garbage in
        [&b"GET / HTTP/1.1\r\nHost: x\r\n\r\n"[..], &[0xff; 4096], b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\xff\xff\xff"]
    {
        let mut tcp = TcpStream::connect(at).await.unwrap();
        tcp.write_all(garbage).await.unwrap();
        let mut response = Vec::new();
        let _ = timeout(Duration::from_millis(100), tcp.read_to_end(&mut response)).await;
    }
    let _a = connected(at).await;
    accepted(&mut b).await;
    assert_eq!(problems(&b), [""; 0]);
}

#[tokio::test]
async fn unreadable_frame_returns_error_and_closes_connection() {
    let (mut b, at) = listening(8).await;
    let mut caller = Caller::open(at).await;
    caller.send(pb::frame::Kind::Close(pb::Close { reason: 99 }));
    let error = caller.end().await.unwrap();
    assert!(error.contains("close.reason is 99"), "{error}");
    let conn = accepted(&mut b).await;
    assert_eq!(next(&mut b).await, Event::Closed { conn, loss: Loss::Reset });
}

#[tokio::test]
async fn l1_a_message_over_the_limit_is_refused() {
    let (mut b, at) = listening(8).await;
    let mut caller = Caller::open(at).await;
    caller.send(pb::frame::Kind::Close(pb::Close { reason: 1 }));
    accepted(&mut b).await;
    next(&mut b).await;
    caller.send(pb::frame::Kind::Refuse(pb::Refuse { text: "x".repeat(18 << 20), ..pb::Refuse::default() }));
    let error = caller.end().await.unwrap();
    assert!(error.contains("limit"), "{error}");
}

/// All that an agent of 0.2.0 or 0.3.0 sends when it dials, before it gets a response.
pub(super) const OUTDATED_GREETING: &[u8] = b"\0\0\0\x02\x0a\0";
/// The whole response of such an agent to HTTP/2.
const OUTDATED_RESPONSE: &[u8] = b"\0\0\0\x04\0\0\0\0\0\
    \0\0\x3a\x07\0\0\0\0\0\
    \0\0\0\0\0\0\0\x0dthis port is for other agents, not for API clients";
const ADVICE: &str = "it runs a release before 0.4.0: upgrade it to 0.4.0 first";

pub(super) fn problems(transport: &Transport) -> Vec<String> {
    transport.shared.problems.list().into_iter().map(|Problem { text, .. }| text).collect()
}

#[tokio::test]
async fn outdated_caller_is_refused_with_advice_at_both_ends() {
    let (mut b, at) = listening(8).await;
    let response = exchange(at, OUTDATED_GREETING).await;
    assert_eq!(problems(&b), [format!("127.0.0.1 is refused: {ADVICE}")]);

    // The caller reads messages after their lengths: one whose field 2 opens the channel, then one with a frame in field 3.
    let (length, message) = response.strip_prefix(b"\0\0\0\x02\x12\0").unwrap().split_first_chunk().unwrap();
    assert_eq!(u32::from_be_bytes(*length) as usize, message.len());
    let frame = pb::Frame::decode_length_delimited(message.strip_prefix(&[(3 << 3) | 2]).unwrap()).unwrap();
    let text = "upgrade this node to 0.4.0 first".to_owned();
    assert_eq!(wire::decode(frame), Ok(Frame::Refuse { reason: Refusal::ProtocolVersion, text, newest: None }));

    // The problem ends when the upgraded agent introduces itself.
    let mut a = connected(at).await;
    let conn = accepted(&mut b).await;
    a.send(DIALLED, Frame::Hello(hello("n1")));
    assert_eq!(next(&mut b).await, Event::Frame { conn, frame: Frame::Hello(hello("n1")) });
    assert_eq!(problems(&b), [""; 0]);
}

#[tokio::test]
async fn dialled_outdated_peer_is_refused_with_advice() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = address(listener.local_addr().unwrap());
    let mut a = dialling(TIMEOUT);
    a.dial(DIALLED, at.clone());
    let (mut tcp, _) = listener.accept().await.unwrap();
    tcp.read_u32().await.unwrap();
    tcp.write_all(OUTDATED_RESPONSE).await.unwrap();
    assert_eq!(next(&mut a).await, Event::DialFailed { conn: DIALLED, loss: Loss::Rejected });
    assert_eq!(a.refusal(&at).as_deref(), Some(ADVICE));
    assert_eq!(problems(&a), [format!("{at} is refused: {ADVICE}")]);
}

/// Sends bytes on a new connection, and returns all that comes back.
async fn exchange(at: SocketAddr, request: &[u8]) -> Vec<u8> {
    let (mut tcp, mut response) = (TcpStream::connect(at).await.unwrap(), Vec::new());
    tcp.write_all(request).await.unwrap();
    timeout(TIMEOUT, tcp.read_to_end(&mut response)).await.unwrap().unwrap();
    response
}

#[tokio::test]
async fn api_client_at_peer_port_gets_explanation() {
    let (_transport, at) = listening(8).await;
    let mut client = MembershipServiceClient::new(channel(at));
    let grpc = client.get_view(GetViewRequest {}).await.unwrap_err().message().to_owned();
    let http1 = exchange(at, b"GET / HTTP/1.1\r\nHost: x\r\n\r\n").await;
    for response in [grpc, String::from_utf8(http1).unwrap()] {
        assert!(response.contains("this port is for other agents"), "{response}");
    }
}

#[tokio::test]
async fn a_heartbeat_overtakes_data_and_frames_leave_in_batches() {
    let (queue, _last, outbound) = SendQueue::new(<_>::default());
    let data = |n: usize| Frame::Refuse { reason: Refusal::NameTaken, text: format!("{n:1000}"), newest: None };
    let (held, period) = <_>::default();
    let (wanted, distrust, prompt) = <_>::default();
    let beat = Frame::Beat(Beat {
        seq: 1,
        echo: 0,
        held,
        wanted,
        distrust,
        prompt,
        period,
        lease: None,
        vote: None,
        applied: 0,
    });
    (0..200).map(data).chain([beat.clone()]).for_each(|frame| queue.push(frame).unwrap());
    drop(queue);
    let sent: Vec<_> = outbound.map(Result::unwrap).collect().await;
    assert_eq!(sent.len(), 4, "200 kB in batches of 64 KiB");
    let expected: Vec<_> = [beat].into_iter().chain((0..200).map(data)).map(|frame| wire::encode(&frame)).collect();
    assert!(sent.concat() == expected, "the heartbeat is first, and the data keeps its order");
}

#[tokio::test]
async fn l1_connections_over_the_limit_are_closed() {
    let (mut b, at) = listening(1).await;
    let mut a = connected(at).await;
    let conn = accepted(&mut b).await;
    a.dial(ConnId(4), address(at));
    assert_eq!(next(&mut a).await, Event::DialFailed { conn: ConnId(4), loss: Loss::Unreachable });
    a.close(DIALLED);
    assert_eq!(next(&mut b).await, Event::Closed { conn, loss: Loss::Reset });
}

/// Waits until the other end closes or resets the connection.
async fn wait_for_close(mut tcp: TcpStream) {
    let _ = timeout(TIMEOUT, tcp.read_to_end(&mut Vec::new())).await.expect("the connection is ended");
}

#[tokio::test]
async fn l1_silent_connection_is_closed_after_probation() {
    let limits = ConnectionLimits { probation_timeout: Duration::from_millis(200), ..ConnectionLimits::for_tests(8) };
    let (_transport, at) = listening_with(&limits).await;
    let silent = TcpStream::connect(at).await.unwrap();
    assert_eq!(Caller::open(at).await.end().await, None);
    wait_for_close(silent).await;
    assert_eq!(limits.refused.slow.get(), 2);
}

#[tokio::test]
async fn l1_a_first_frame_that_is_too_long_ends_the_connection() {
    let limits = ConnectionLimits::for_tests(8);
    let (_transport, at) = listening_with(&limits).await;
    let mut caller = Caller::open(at).await;
    let endpoint = pb::Endpoint { network: "default".into(), address: "x".repeat(1024) };
    caller.send(pb::frame::Kind::Hello(pb::Hello { endpoints: vec![endpoint; 1000], ..pb::Hello::default() }));
    assert_eq!(caller.end().await, None);
    assert_eq!(limits.refused.oversized.get(), 1);
}

#[tokio::test]
async fn l1_frame_with_too_many_parts_is_refused() {
    let (mut b, at) = listening(8).await;
    let mut caller = Caller::open(at).await;
    caller.send(pb::frame::Kind::Close(pb::Close { reason: 1 }));
    let conn = accepted(&mut b).await;
    assert_eq!(next(&mut b).await, Event::Frame { conn, frame: Frame::Close(Goodbye::Idle) });
    let reports = pb::Reports { reports: vec![pb::Report::default(); 300_000] };
    let payload = Some(pb::Payload { kind: Some(pb::payload::Kind::Reports(reports)) });
    caller.send(pb::frame::Kind::LinkData(pb::LinkData { payload, ..pb::LinkData::default() }));
    let error = caller.end().await.unwrap();
    assert!(error.contains("parts"), "{error}");
    assert_eq!(next(&mut b).await, Event::Closed { conn, loss: Loss::Reset });
}
