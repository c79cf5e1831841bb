//! Tests with bad peers: the agent reports and drops any bad input on the peer port, and other nodes are unaffected.

use futures_util::StreamExt;
use quorate_proto::peer::v1::{
    self as pb, RefuseReason, client_request::Act, frame::Kind, payload, peer_service_client::PeerServiceClient,
};
use quorate_tests::{Agent, Cluster, MAX_WAIT, Plan, StabilityCheck, services::LONG_TIMEOUTS, wait_for};
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Streaming, transport::Channel};

/// Version of the protocol between agents.
const VERSION: u32 = 2;

fn connect(agent: &Agent) -> PeerServiceClient<Channel> {
    PeerServiceClient::new(Channel::from_shared(format!("http://{}", agent.spec().peers[0].1)).unwrap().connect_lazy())
}

/// A fake peer, controlled by the test, that has called an agent.
struct Caller {
    say: mpsc::Sender<pb::Frame>,
    responses: Streaming<pb::ChannelResponse>,
    /// The rest of the last response.
    frames: std::vec::IntoIter<pb::Frame>,
}

impl Caller {
    async fn call(agent: &Agent) -> Result<Self, String> {
        let (sender, frames) = mpsc::channel(64);
        let request = |frame| pb::ChannelRequest { frames: vec![frame], error: String::new() };
        let responses = connect(agent).channel(ReceiverStream::new(frames).map(request)).await;
        Ok(Self {
            say: sender,
            responses: responses.map_err(|error| error.to_string())?.into_inner(),
            frames: <_>::default(),
        })
    }

    /// Opens a connection that the agent accepts as a peer's.
    async fn introduced(agent: &Agent, name: &str) -> Self {
        let mut caller = Self::call(agent).await.unwrap();
        caller.say(Kind::Hello(hello(agent, name))).await;
        let welcome = caller.next_frame().await.unwrap();
        assert!(matches!(welcome, Kind::Welcome(_)), "{welcome:?}");
        caller
    }

    async fn say(&self, kind: Kind) {
        // If the agent has closed the connection, its response shows that.
        let _ = self.say.send(pb::Frame { kind: Some(kind) }).await;
    }

    /// Returns the next frame, or the reason why the call ended.
    async fn next_frame(&mut self) -> Result<Kind, String> {
        loop {
            if let Some(frame) = self.frames.next() {
                return frame.kind.ok_or_else(|| "an empty frame".to_owned());
            }
            let next = timeout(MAX_WAIT, self.responses.next()).await.expect("an answer in time");
            self.frames =
                next.ok_or("the agent ended the call")?.map_err(|error| error.to_string())?.frames.into_iter();
        }
    }

    /// Waits until the agent ends the call, and returns the reason.
    async fn wait_for_end(&mut self) -> String {
        loop {
            if let Err(error) = self.next_frame().await {
                return error;
            }
        }
    }
}

/// Returns the `Hello` of a new node of the agent's cluster.
fn hello(agent: &Agent, name: &str) -> pb::Hello {
    let identity = pb::Identity {
        name: name.to_owned(),
        node_id: fastrand::u128(..).to_be_bytes().to_vec(),
        boot_count: 1,
        boot_id: fastrand::u128(..).to_be_bytes().to_vec(),
    };
    pb::Hello {
        min_version: VERSION,
        max_version: VERSION,
        cluster_id: agent.spec().cluster.clone(),
        identity: Some(identity),
        endpoints: vec![pb::Endpoint { network: "default".to_owned(), address: "127.0.0.1:1".to_owned() }],
        network: "default".to_owned(),
        ..pb::Hello::default()
    }
}

fn beat(sequence: u64, echo_sequence: u64) -> Kind {
    Kind::Beat(pb::Beat { sequence, echo_sequence, period_nanos: 100_000_000, wanted: true, ..pb::Beat::default() })
}

async fn refusal(agent: &Agent, hello: pb::Hello) -> pb::Refuse {
    let mut caller = Caller::call(agent).await.unwrap();
    caller.say(Kind::Hello(hello)).await;
    match caller.next_frame().await {
        Ok(Kind::Refuse(refuse)) => refuse,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn invalid_end_holder_requests_are_refused() {
    let cluster = Plan::new(1).form_quorate().await;
    let session = Some(pb::SessionId { epoch: 1, number: 1 });
    let ended = pb::HolderEnded { path: "db".to_owned(), token: Some(pb::Token { epoch: 1, counter: 1 }) };
    let (secret, id) = (vec![7; 16], String::new());
    let request = |act| pb::ClientRequest { session, secret: secret.clone(), id: id.clone(), act, permission: None };
    let pathless = pb::HolderEnded { path: String::new(), ..ended.clone() };
    let bad = [
        (None, Code::InvalidArgument),
        (Some(request(None)), Code::InvalidArgument),
        (Some(request(Some(Act::Close(pb::CloseSession {})))), Code::InvalidArgument),
        (Some(request(Some(Act::HolderEnded(pathless)))), Code::InvalidArgument),
        (Some(request(Some(Act::HolderEnded(ended.clone())))), Code::FailedPrecondition),
    ];
    let anonymous = pb::EndHolderRequest { request: Some(request(Some(Act::HolderEnded(ended)))), node_id: Vec::new() };
    assert_eq!(connect(cluster.agent("n1")).end_holder(anonymous).await.unwrap_err().code(), Code::InvalidArgument);
    for (request, code) in bad {
        let report = pb::EndHolderRequest { request: request.clone(), node_id: vec![1; 16] };
        let status = connect(cluster.agent("n1")).end_holder(report).await.unwrap_err();
        assert_eq!(status.code(), code, "{request:?}: {status:?}");
    }
}

#[tokio::test]
async fn incompatible_caller_is_refused_with_reason() {
    let cluster = Cluster::form(2).await;
    let baseline = StabilityCheck::start(&cluster).await;
    let n1 = cluster.agent("n1");
    let good = hello(n1, "x1");
    for (min_version, max_version) in [(0, 0), (VERSION + 1, 9)] {
        let refuse = refusal(n1, pb::Hello { min_version, max_version, ..good.clone() }).await;
        assert_eq!(refuse.reason(), RefuseReason::ProtocolVersion, "{refuse:?}");
        let versions = format!("version: {min_version} to {max_version} against {VERSION} to {VERSION}");
        assert!(refuse.text.contains(&versions), "{refuse:?}");
        n1.wait_for_log(&["WARN", "peer refused", "x1", "ProtocolVersion", &versions]).await;
    }
    let refuse = refusal(n1, pb::Hello { cluster_id: "another".into(), ..good.clone() }).await;
    assert_eq!(refuse.reason(), RefuseReason::WrongCluster, "{refuse:?}");
    let refuse = refusal(n1, hello(n1, "n2")).await;
    assert_eq!(refuse.reason(), RefuseReason::NameTaken, "{refuse:?}");
    let mut early = Caller::call(n1).await.unwrap();
    early.say(beat(1, 0)).await;
    let response = early.next_frame().await.unwrap();
    assert!(matches!(&response, Kind::Refuse(refuse) if refuse.reason() == RefuseReason::BadHello), "{response:?}");
    baseline.verify(&cluster).await;
}

/// An unreadable frame ends the call with an error message, and the log has the same message.
#[tokio::test]
async fn unreadable_frames_are_reported() {
    let cluster = Cluster::form(2).await;
    let baseline = StabilityCheck::start(&cluster).await;
    let n1 = cluster.agent("n1");
    let mut nameless = hello(n1, "x1");
    nameless.identity.as_mut().unwrap().name = "No Name".to_owned();
    let many = pb::Hello { endpoints: vec![pb::Endpoint::default(); 10_001], ..hello(n1, "x1") };
    for (frame, expected) in [
        (pb::Frame { kind: None }, "frame.kind is missing"),
        (pb::Frame { kind: Some(Kind::Hello(nameless)) }, "is not a valid name"),
        (pb::Frame { kind: Some(Kind::Hello(many)) }, "endpoints has 10001 entries, more than 10000"),
        (pb::Frame { kind: Some(Kind::Close(pb::Close { reason: 99 })) }, "close.reason is 99"),
    ] {
        let mut caller = Caller::call(n1).await.unwrap();
        caller.say.send(frame).await.unwrap();
        let error = caller.wait_for_end().await;
        assert!(error.contains(expected), "{error}");
        n1.wait_for_log(&["WARN", "a frame cannot be read", expected]).await;
    }
    baseline.verify(&cluster).await;
}

fn reports(reports: Vec<pb::Report>) -> Kind {
    let payload = Some(pb::Payload { kind: Some(payload::Kind::Reports(pb::Reports { reports })) });
    Kind::LinkData(pb::LinkData { own_session: 1, peer_session: 1, sequence: 1, acknowledged: 0, payload })
}

#[tokio::test]
async fn l1_frames_that_are_too_large_are_refused() {
    // The timeout is long, so that no caller counts as silent while it sends large frames.
    let cluster = Plan::new(2).flags(&["--detect-timeout=30s"]).form().await;
    let baseline = StabilityCheck::start(&cluster).await;
    let n1 = cluster.agent("n1");
    // Two bytes each on the wire, hundreds in memory.
    let mut caller = Caller::introduced(n1, "x1").await;
    caller.say(reports(vec![pb::Report::default(); 300_000])).await;
    caller.wait_for_end().await;
    n1.wait_for_log(&["WARN", "a frame cannot be read", "more than 262144 parts"]).await;
    // Before its introduction, a peer has an even lower size limit.
    let mut caller = Caller::call(n1).await.unwrap();
    let endpoint = pb::Endpoint { network: "default".into(), address: "x".repeat(1000) };
    caller.say(Kind::Hello(pb::Hello { endpoints: vec![endpoint; 100], ..hello(n1, "x1") })).await;
    caller.wait_for_end().await;
    baseline.verify(&cluster).await;
}

/// The peer introduces itself, and then sends frames that no correct peer sends.
#[tokio::test]
async fn invalid_frame_sequences_change_nothing() {
    let cluster = Cluster::form(3).await;
    let baseline = StabilityCheck::start(&cluster).await;
    let n1 = cluster.agent("n1");
    let last = u64::MAX;
    let ack = |acknowledged| Kind::LinkAck(pb::LinkAck { own_session: 1, peer_session: 1, acknowledged });
    let reset = Kind::LinkReset(pb::LinkReset { own_session: last, peer_session: last });
    let relayed = |source: &str| {
        let frame = pb::Frame { kind: Some(Kind::Hello(hello(n1, "x9"))) };
        Kind::Relay(Box::new(pb::Relay {
            source: source.to_owned(),
            destination: "n2".to_owned(),
            frame: Some(Box::new(frame)),
        }))
    };
    let scripts: [Vec<Kind>; 7] = [
        // Acknowledgements of frames that were never sent.
        vec![ack(last), beat(1, last), ack(last)],
        vec![reset.clone(), ack(last), reports(vec![]), reset],
        vec![beat(last, last), beat(last, 0), beat(0, 0)],
        vec![Kind::Welcome(hello(n1, "x1")), Kind::Hello(hello(n1, "x1")), Kind::Hello(hello(n1, "n2"))],
        // Frames in the name of other nodes.
        vec![relayed("n3"), relayed("x1"), relayed("n2")],
        vec![Kind::Close(pb::Close { reason: pb::CloseReason::Leaving.into() }), beat(1, 0)],
        vec![
            Kind::Refuse(pb::Refuse { reason: RefuseReason::Evicted.into(), text: "you".into(), newest_start: None }),
            beat(1, 0),
        ],
    ];
    for (number, script) in scripts.into_iter().enumerate() {
        let mut caller = Caller::introduced(n1, &format!("x{number}")).await;
        for frame in script {
            caller.say(frame).await;
        }
        // Dropping the sender ends the request stream.
        caller.say = mpsc::channel(1).0;
        caller.wait_for_end().await;
    }
    baseline.verify(&cluster).await;
}

/// The peer introduces itself and then stays silent, so its connection is ended.
#[tokio::test]
async fn a_peer_that_never_answers_is_dropped() {
    let cluster = Cluster::form(2).await;
    let baseline = StabilityCheck::start(&cluster).await;
    let n1 = cluster.agent("n1");
    Caller::introduced(n1, "x1").await.wait_for_end().await;
    baseline.verify(&cluster).await;
}

#[tokio::test]
async fn l1_a_flood_of_introductions_is_bounded() {
    // On a busy machine, a thousand concurrent callers may keep an agent from its peer for a second.
    let cluster = Plan::new(2).flags(&["--max-nodes=32", "--detect-timeout=3s"]).form().await;
    let baseline = StabilityCheck::start(&cluster).await;
    let n1 = cluster.agent("n1");
    let flood = (0..1_000).map(async |number| {
        let cluster_id = if number % 2 == 0 { n1.spec().cluster.clone() } else { format!("other-{number}") };
        let mut caller = Caller::call(n1).await?;
        caller.say(Kind::Hello(pb::Hello { cluster_id, ..hello(n1, &format!("x{number}")) })).await;
        let response = caller.next_frame().await?;
        // Admitted callers stay connected; together they would exceed the agent's limit.
        let admitted = matches!(response, Kind::Welcome(_)).then_some(caller);
        Ok::<_, String>((response, admitted))
    });
    let outcomes: Vec<_> = futures_util::stream::iter(flood).buffer_unordered(50).collect().await;
    let count =
        |predicate: fn(&Kind) -> bool| outcomes.iter().flatten().filter(|(response, _)| predicate(response)).count();
    let welcomed = count(|response| matches!(response, Kind::Welcome(_)));
    let refused = count(|response| matches!(response, Kind::Refuse(_)));
    let others: Vec<_> = outcomes.iter().filter_map(|outcomes| outcomes.as_ref().err()).collect();
    println!("{welcomed} welcomed, {refused} refused, of {}; {others:?}", outcomes.len());
    assert_eq!(refused, 500, "all of other clusters are told so; {welcomed} others were let in");
    baseline.verify(&cluster).await;
}

/// The agent calls a peer with another protocol version: the agent refuses the peer, and reports that.
#[tokio::test]
async fn a_called_peer_of_another_version_is_refused() {
    let fake = fake::CalledPeer::start().await;
    let mut plan = Plan::new(2).flags(&LONG_TIMEOUTS);
    for spec in plan.specs() {
        spec.seeds.push(fake.address.clone());
    }
    let cluster = plan.form().await;
    let baseline = StabilityCheck::start(&cluster).await;
    let n1 = cluster.agent("n1");
    for (min_version, max_version) in [(0, 0), (7, 8)] {
        *fake.welcome.lock().unwrap() = pb::Hello { min_version, max_version, ..hello(n1, "x1") };
        let versions = format!("version: {min_version} to {max_version} against {VERSION} to {VERSION}");
        n1.wait_for_log(&["WARN", "peer refused", "x1", "ProtocolVersion", &versions]).await;
    }
    let refusals = async || {
        let refusals = fake.refusals.lock().unwrap().clone();
        let refusal = refusals.iter().find(|refuse| refuse.reason() == RefuseReason::ProtocolVersion).cloned();
        refusal.ok_or_else(|| format!("{refusals:?}"))
    };
    wait_for("the called peer to be told", MAX_WAIT, refusals).await;
    baseline.verify(&cluster).await;
}

/// A fake peer that responds to calls as the test dictates.
mod fake {
    use std::sync::{Arc, Mutex};

    use futures_util::{StreamExt, stream::BoxStream};
    use quorate_proto::peer::v1::{
        self as pb,
        frame::Kind,
        peer_service_server::{PeerService, PeerServiceServer},
    };
    use tokio::net::TcpListener;
    use tokio_stream::wrappers::TcpListenerStream;
    use tonic::{Request, Response, Status, Streaming, transport::Server};

    type RpcResult<T> = Result<Response<T>, Status>;

    #[derive(Clone)]
    pub struct CalledPeer {
        pub address: String,
        pub welcome: Arc<Mutex<pb::Hello>>,
        pub refusals: Arc<Mutex<Vec<pb::Refuse>>>,
    }

    impl CalledPeer {
        pub async fn start() -> Self {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap().to_string();
            let fake = Self { address, welcome: Arc::default(), refusals: Arc::default() };
            let service = PeerServiceServer::new(fake.clone());
            tokio::spawn(Server::builder().serve_with_incoming(service, TcpListenerStream::new(listener)));
            fake
        }
    }

    #[tonic::async_trait]
    impl PeerService for CalledPeer {
        type ChannelStream = BoxStream<'static, Result<pb::ChannelResponse, Status>>;
        type TunnelStream = BoxStream<'static, Result<pb::TunnelResponse, Status>>;

        async fn channel(&self, request: Request<Streaming<pb::ChannelRequest>>) -> RpcResult<Self::ChannelStream> {
            let welcome = pb::Frame { kind: Some(Kind::Welcome(self.welcome.lock().unwrap().clone())) };
            let (refusals, mut first) = (self.refusals.clone(), Some(welcome));
            let responses = request.into_inner().map(move |request| {
                for frame in request?.frames {
                    if let Some(Kind::Refuse(refuse)) = frame.kind {
                        refusals.lock().unwrap().push(refuse);
                    }
                }
                Ok(pb::ChannelResponse { frames: first.take().into_iter().collect() })
            });
            Ok(Response::new(responses.boxed()))
        }

        async fn end_holder(&self, _: Request<pb::EndHolderRequest>) -> RpcResult<pb::EndHolderResponse> {
            Err(Status::unimplemented("EndHolder"))
        }

        async fn admit(&self, _: Request<pb::AdmitRequest>) -> RpcResult<pb::AdmitResponse> {
            Err(Status::unimplemented("Admit"))
        }

        async fn tunnel(&self, _: Request<Streaming<pb::TunnelRequest>>) -> RpcResult<Self::TunnelStream> {
            Err(Status::unimplemented("Tunnel"))
        }
    }
}
