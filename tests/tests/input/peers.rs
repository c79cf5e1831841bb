//! Bad peers: whatever comes in on the port for peers, the agent names it, drops it and goes on, and nobody else notices.

use futures_util::{SinkExt, StreamExt, stream::SplitStream};
use quorate_proto::{
    codec::PeerCodec,
    peer::v1::{
        self as pb, FailureReason, RefuseReason, client_request::Act, frame::Kind, payload,
        peer_message::Kind as Message,
    },
};
use quorate_tests::{Agent, Calm, Cluster, LIMIT, Plan, services::PATIENT, wait_for};
use tokio::{net::TcpStream, sync::mpsc, time::timeout};
use tokio_util::codec::Framed;

/// The protocol between agents.
const VERSION: u32 = 2;

/// A peer in the hands of the test, which called an agent.
struct Caller {
    say: mpsc::Sender<Message>,
    answers: SplitStream<Framed<TcpStream, PeerCodec>>,
}

impl Caller {
    async fn call(agent: &Agent) -> Result<Self, String> {
        let tcp = TcpStream::connect(&agent.spec().peers[0].1).await.map_err(|why| why.to_string())?;
        let (mut writer, answers) = Framed::new(tcp, PeerCodec).split();
        let (say, mut words) = mpsc::channel::<Message>(64);
        // It ends when the agent no longer listens.
        tokio::spawn(async move {
            while let Some(kind) = words.recv().await {
                if writer.send(pb::PeerMessage { kind: Some(kind) }).await.is_err() {
                    return;
                }
            }
            let _ = writer.close().await;
        });
        let mut caller = Self { say, answers };
        let _ = caller.say.send(Message::Open(pb::OpenChannel {})).await;
        match caller.message().await? {
            Message::Opened(_) => Ok(caller),
            other => Err(format!("{other:?}")),
        }
    }

    /// A connection that the agent takes for a peer's.
    async fn introduced(agent: &Agent, name: &str) -> Self {
        let mut caller = Self::call(agent).await.unwrap();
        caller.say(Kind::Hello(hello(agent, name))).await;
        let welcome = caller.answer().await.unwrap();
        assert!(matches!(welcome, Kind::Welcome(_)), "{welcome:?}");
        caller
    }

    async fn say(&self, kind: Kind) {
        // An agent that has hung up is seen by its answer.
        let _ = self.say.send(Message::Frame(pb::Frame { kind: Some(kind) })).await;
    }

    /// The next message, or how the connection ended.
    async fn message(&mut self) -> Result<Message, String> {
        let next = timeout(LIMIT, self.answers.next()).await.expect("an answer in time");
        let message = next.ok_or("the agent ended the call")?.map_err(|why| why.to_string())?;
        message.kind.ok_or_else(|| "an empty message".to_owned())
    }

    async fn answer(&mut self) -> Result<Kind, String> {
        match self.message().await? {
            Message::Frame(frame) => frame.kind.ok_or_else(|| "an empty frame".to_owned()),
            Message::Failure(failure) => Err(failure.text),
            other => Err(format!("{other:?}")),
        }
    }

    /// How the agent ends the call.
    async fn end(&mut self) -> String {
        loop {
            if let Err(why) = self.answer().await {
                return why;
            }
        }
    }
}

/// What a new node of the agent's cluster says.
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
        features: 0,
        cluster_uid: Vec::new(),
        promised: 0,
        site_epoch: None,
    }
}

fn beat(sequence: u64, echo_sequence: u64) -> Kind {
    Kind::Beat(pb::Beat { sequence, echo_sequence, period_nanos: 100_000_000, wanted: true, ..pb::Beat::default() })
}

async fn refusal(agent: &Agent, hello: pb::Hello) -> pb::Refuse {
    let mut caller = Caller::call(agent).await.unwrap();
    caller.say(Kind::Hello(hello)).await;
    match caller.answer().await {
        Ok(Kind::Refuse(refuse)) => refuse,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn an_end_is_reported_only_by_whom_it_concerns() {
    let cluster = Plan::new(1).quorate().form().await;
    cluster.quorum_all().await;
    let address = &cluster.agent("n1").spec().peers[0].1;
    let session = Some(pb::SessionId { epoch: 1, number: 1 });
    let ended = pb::HolderEnded { path: "db".to_owned(), token: Some(pb::Token { epoch: 1, counter: 1 }) };
    let (secret, id) = (vec![7; 16], String::new());
    let request = |act| pb::ClientRequest { session, secret: secret.clone(), id: id.clone(), act, permission: None };
    let pathless = pb::HolderEnded { path: String::new(), ..ended.clone() };
    let bad = [
        (None, FailureReason::Unreadable),
        (Some(request(None)), FailureReason::Unreadable),
        (Some(request(Some(Act::Close(pb::CloseSession {})))), FailureReason::Unreadable),
        (Some(request(Some(Act::HolderEnded(pathless)))), FailureReason::Unreadable),
        (Some(request(Some(Act::HolderEnded(ended)))), FailureReason::NotHeld),
    ];
    for (request, reason) in bad {
        let mut agent = Framed::new(TcpStream::connect(address).await.unwrap(), PeerCodec);
        let report = Message::EndHolder(pb::EndHolderRequest { request: request.clone() });
        agent.send(pb::PeerMessage { kind: Some(report) }).await.unwrap();
        let told = timeout(LIMIT, agent.next()).await.expect("an answer in time").unwrap().unwrap();
        let Some(Message::Failure(failure)) = told.kind else { panic!("{request:?}: {told:?}") };
        assert_eq!(failure.reason(), reason, "{request:?}: {failure:?}");
    }
}

#[tokio::test]
async fn a_caller_that_does_not_fit_is_told_why() {
    let cluster = Cluster::form(2).await;
    let calm = Calm::before(&cluster).await;
    let n1 = cluster.agent("n1");
    let good = hello(n1, "x1");
    for (min_version, max_version) in [(0, 0), (VERSION + 1, 9)] {
        let refuse = refusal(n1, pb::Hello { min_version, max_version, ..good.clone() }).await;
        assert_eq!(refuse.reason(), RefuseReason::ProtocolVersion, "{refuse:?}");
        let versions = format!("version: {min_version} to {max_version} against {VERSION} to {VERSION}");
        assert!(refuse.text.contains(&versions), "{refuse:?}");
        n1.logged(&["WARN", "peer refused", "x1", "ProtocolVersion", &versions]).await;
    }
    let refuse = refusal(n1, pb::Hello { cluster_id: "another".into(), ..good.clone() }).await;
    assert_eq!(refuse.reason(), RefuseReason::WrongCluster, "{refuse:?}");
    let refuse = refusal(n1, hello(n1, "n2")).await;
    assert_eq!(refuse.reason(), RefuseReason::NameTaken, "{refuse:?}");
    let mut early = Caller::call(n1).await.unwrap();
    early.say(beat(1, 0)).await;
    let answer = early.answer().await.unwrap();
    assert!(matches!(&answer, Kind::Refuse(refuse) if refuse.reason() == RefuseReason::BadHello), "{answer:?}");
    calm.after(&cluster).await;
}

/// What cannot be read ends the call with words, and is logged with the same words.
#[tokio::test]
async fn frames_that_cannot_be_read_are_named() {
    let cluster = Cluster::form(2).await;
    let calm = Calm::before(&cluster).await;
    let n1 = cluster.agent("n1");
    let mut nameless = hello(n1, "x1");
    nameless.identity.as_mut().unwrap().name = "No Name".to_owned();
    let many = pb::Hello { endpoints: vec![pb::Endpoint::default(); 10_001], ..hello(n1, "x1") };
    for (frame, words) in [
        (Message::Open(pb::OpenChannel {}), "frame is missing"),
        (Message::Frame(pb::Frame { kind: None }), "frame.kind is missing"),
        (Message::Frame(pb::Frame { kind: Some(Kind::Hello(nameless)) }), "is not a valid name"),
        (Message::Frame(pb::Frame { kind: Some(Kind::Hello(many)) }), "endpoints has 10001 entries, more than 10000"),
        (Message::Frame(pb::Frame { kind: Some(Kind::Close(pb::Close { reason: 99 })) }), "close.reason is 99"),
    ] {
        let mut caller = Caller::call(n1).await.unwrap();
        caller.say.send(frame).await.unwrap();
        let why = caller.end().await;
        assert!(why.contains(words), "{why}");
        n1.logged(&["WARN", "a frame cannot be read", words]).await;
    }
    calm.after(&cluster).await;
}

fn reports(reports: Vec<pb::Report>) -> Kind {
    let payload = Some(pb::Payload { kind: Some(payload::Kind::Reports(pb::Reports { reports })) });
    Kind::LinkData(pb::LinkData { own_session: 1, peer_session: 1, sequence: 1, acknowledged: 0, payload })
}

#[tokio::test]
async fn l1_frames_that_are_too_large_are_refused() {
    // So long that no caller counts as silent while it says so much.
    let cluster = Plan::new(2).flags(&["--detect-timeout=30s"]).form().await;
    let calm = Calm::before(&cluster).await;
    let n1 = cluster.agent("n1");
    // Two bytes each on the wire, hundreds in memory.
    let mut caller = Caller::introduced(n1, "x1").await;
    caller.say(reports(vec![pb::Report::default(); 300_000])).await;
    caller.end().await;
    n1.logged(&["WARN", "a frame cannot be read", "more than 262144 parts"]).await;
    // Before it has introduced itself, a peer may not even say that much.
    let mut caller = Caller::call(n1).await.unwrap();
    let endpoint = pb::Endpoint { network: "default".into(), address: "x".repeat(1000) };
    caller.say(Kind::Hello(pb::Hello { endpoints: vec![endpoint; 100], ..hello(n1, "x1") })).await;
    caller.end().await;
    calm.after(&cluster).await;
}

/// It introduces itself, and then says what no sane peer says.
#[tokio::test]
async fn a_peer_that_makes_no_sense_changes_nothing() {
    let cluster = Cluster::form(3).await;
    let calm = Calm::before(&cluster).await;
    let n1 = cluster.agent("n1");
    let last = u64::MAX;
    let ack = |acknowledged| Kind::LinkAck(pb::LinkAck { own_session: 1, peer_session: 1, acknowledged });
    let reset = Kind::LinkReset(pb::LinkReset { own_session: last, peer_session: last });
    let far = |source: &str| {
        let frame = pb::Frame { kind: Some(Kind::Hello(hello(n1, "x9"))) };
        Kind::Relay(Box::new(pb::Relay {
            source: source.to_owned(),
            destination: "n2".to_owned(),
            frame: Some(Box::new(frame)),
        }))
    };
    let scripts: [Vec<Kind>; 7] = [
        // Frames acknowledged that were never sent.
        vec![ack(last), beat(1, last), ack(last)],
        vec![reset.clone(), ack(last), reports(vec![]), reset],
        vec![beat(last, last), beat(last, 0), beat(0, 0)],
        vec![Kind::Welcome(hello(n1, "x1")), Kind::Hello(hello(n1, "x1")), Kind::Hello(hello(n1, "n2"))],
        // In the name of others.
        vec![far("n3"), far("x1"), far("n2")],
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
        let (say, _) = mpsc::channel(1);
        drop(std::mem::replace(&mut caller.say, say));
        caller.end().await;
    }
    calm.after(&cluster).await;
}

/// It introduces itself and then says nothing more: it is silent, and its connection is ended.
#[tokio::test]
async fn a_peer_that_never_answers_is_dropped() {
    let cluster = Cluster::form(2).await;
    let calm = Calm::before(&cluster).await;
    let n1 = cluster.agent("n1");
    Caller::introduced(n1, "x1").await.end().await;
    calm.after(&cluster).await;
}

#[tokio::test]
async fn l1_a_flood_of_introductions_is_bounded() {
    // On a machine with much else to do, a thousand callers at once may keep an agent from its peer for a second.
    let cluster = Plan::new(2).flags(&["--max-nodes=32", "--detect-timeout=3s"]).form().await;
    let calm = Calm::before(&cluster).await;
    let n1 = cluster.agent("n1");
    let flood = (0..1_000).map(async |number| {
        let cluster_id = if number % 2 == 0 { n1.spec().cluster.clone() } else { format!("other-{number}") };
        let mut caller = Caller::call(n1).await?;
        caller.say(Kind::Hello(pb::Hello { cluster_id, ..hello(n1, &format!("x{number}")) })).await;
        let answer = caller.answer().await?;
        // Who is let in stays; all of them at once would be more than the agent has room for.
        let stays = matches!(answer, Kind::Welcome(_)).then_some(caller);
        Ok::<_, String>((answer, stays))
    });
    let met: Vec<_> = futures_util::stream::iter(flood).buffer_unordered(50).collect().await;
    let count = |is: fn(&Kind) -> bool| met.iter().flatten().filter(|(answer, _)| is(answer)).count();
    let welcomed = count(|answer| matches!(answer, Kind::Welcome(_)));
    let refused = count(|answer| matches!(answer, Kind::Refuse(_)));
    let others: Vec<_> = met.iter().filter_map(|met| met.as_ref().err()).collect();
    println!("{welcomed} welcomed, {refused} refused, of {}; {others:?}", met.len());
    assert_eq!(refused, 500, "all of other clusters are told so; {welcomed} others were let in");
    calm.after(&cluster).await;
}

/// The agent calls somebody who speaks another version: it refuses, and says so.
#[tokio::test]
async fn a_called_peer_of_another_version_is_refused() {
    let fake = fake::Answering::start().await;
    let mut plan = Plan::new(2).flags(&PATIENT);
    for spec in plan.specs() {
        spec.seeds.push(fake.address.clone());
    }
    let cluster = plan.form().await;
    let calm = Calm::before(&cluster).await;
    let n1 = cluster.agent("n1");
    for (min_version, max_version) in [(0, 0), (7, 8)] {
        *fake.welcome.lock().unwrap() = pb::Hello { min_version, max_version, ..hello(n1, "x1") };
        let versions = format!("version: {min_version} to {max_version} against {VERSION} to {VERSION}");
        n1.logged(&["WARN", "peer refused", "x1", "ProtocolVersion", &versions]).await;
    }
    let heard = async || {
        let heard = fake.heard.lock().unwrap().clone();
        let told = heard.iter().find(|refuse| refuse.reason() == RefuseReason::ProtocolVersion).cloned();
        told.ok_or_else(|| format!("{heard:?}"))
    };
    wait_for("the called peer to be told", LIMIT, heard).await;
    calm.after(&cluster).await;
}

/// A peer that answers calls with what the test likes.
mod fake {
    use std::sync::{Arc, Mutex};

    use futures_util::{SinkExt, StreamExt};
    use quorate_proto::{
        codec::PeerCodec,
        peer::v1::{self as pb, frame::Kind, peer_message::Kind as Message},
    };
    use tokio::net::{TcpListener, TcpStream};
    use tokio_util::codec::Framed;

    #[derive(Clone)]
    pub struct Answering {
        pub address: String,
        pub welcome: Arc<Mutex<pb::Hello>>,
        pub heard: Arc<Mutex<Vec<pb::Refuse>>>,
    }

    impl Answering {
        pub async fn start() -> Self {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap().to_string();
            let fake = Self { address, welcome: Arc::default(), heard: Arc::default() };
            let answering = fake.clone();
            tokio::spawn(async move {
                while let Ok((tcp, _)) = listener.accept().await {
                    tokio::spawn(answering.clone().answer(tcp));
                }
            });
            fake
        }

        async fn answer(self, tcp: TcpStream) {
            let mut caller = Framed::new(tcp, PeerCodec);
            let welcome = Kind::Welcome(self.welcome.lock().unwrap().clone());
            let frame = Message::Frame(pb::Frame { kind: Some(welcome) });
            for kind in [Message::Opened(pb::ChannelOpened {}), frame] {
                // A caller that has hung up is called no more.
                let _ = caller.send(pb::PeerMessage { kind: Some(kind) }).await;
            }
            while let Some(Ok(message)) = caller.next().await {
                if let Some(Message::Frame(pb::Frame { kind: Some(Kind::Refuse(refuse)) })) = message.kind {
                    self.heard.lock().unwrap().push(refuse);
                }
            }
        }
    }
}
