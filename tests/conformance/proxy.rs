//! Fault-injecting proxy between a program and an agent: drops responses, or rewrites them as a later version would
//! send them.
//!
//! ```text
//!   program <-- HTTP/2 --> proxy <-- HTTP/2 --> agent
//!                            |
//!            a response is lost: the agent has sent it, then the program's connection is cut
//!            it is withheld:     the same, but the scenario says when the connection is cut
//!            a later version:    fields, enum values, kinds of messages and reasons that nobody knows yet
//! ```

use std::{
    collections::BTreeMap,
    convert::Infallible,
    net::SocketAddr,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::{Context, Result};
use base64::{Engine, prelude::BASE64_STANDARD_NO_PAD};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use futures_util::{StreamExt, stream};
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body_util::{BodyExt, BodyStream, StreamBody, combinators::UnsyncBoxBody};
use hyper::{
    body::{Frame, Incoming},
    server::conn::http2,
    service::service_fn,
};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::{TokioExecutor, TokioIo},
};
use prost::Message;
use quorate_proto::v1::StreamCallsResponse;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{Notify, watch},
    task::{JoinHandle, JoinSet},
};
use tonic_types::pb;

/// An unknown field of number 1000: a varint.
const FIELD: &[u8] = &[0xc0, 0x3e, 0x01];
/// `GetViewResponse.state` with an unknown value. In protobuf, a later field overrides an earlier one.
const STATE: &[u8] = &[0x18, 99];
/// A whole message of an unknown kind: a message field of number 1001.
const KIND: &[u8] = &[0, 0, 0, 0, 3, 0xca, 0x3e, 0x00];
const DETAILS: &str = "grpc-status-details-bin";
/// Replacement for the reason of every error.
const REASON: &str = "NEWER_REASON";
/// Time for the last message before a break to reach the program. A correct SDK gives no sign of it.
const DELIVERY: Duration = Duration::from_millis(300);

type Body = UnsyncBoxBody<Bytes, hyper::Error>;

/// A proxy that runs until it is dropped.
pub struct Proxy {
    address: SocketAddr,
    way: Arc<Way>,
    serving: JoinHandle<()>,
}

/// Fault to inject into the next response of a method.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The connection is cut once the agent has answered.
    LoseAnswer,
    /// The response is withheld until [`Proxy::disconnect`].
    HoldAnswer,
    /// Like `HoldAnswer`, for all of a stream that follows a message without a cursor.
    HoldStream,
}

/// The part of a message of any watch that the proxy reads.
#[derive(Message)]
struct Position {
    #[prost(string, tag = "2")]
    cursor: String,
}

/// Shared state of the proxy: the target agent, and the treatment of responses.
struct Way {
    agent: String,
    client: Client<HttpConnector, Incoming>,
    /// The faults that are still to come, by method.
    faults: Mutex<BTreeMap<String, Fault>>,
    /// Cuts the connection on which a response is withheld.
    held: watch::Sender<Option<Arc<Notify>>>,
    newer: AtomicBool,
}

impl Way {
    /// Applies a fault: cuts the connection or withholds the response. Never returns.
    async fn fail(&self, fault: Fault, cut: &Arc<Notify>) -> Response<Body> {
        if fault == Fault::LoseAnswer {
            return gone(cut).await;
        }
        self.held.send_replace(Some(Arc::clone(cut)));
        std::future::pending().await
    }
}

impl Proxy {
    /// Starts a proxy in front of the agent with this address.
    pub async fn start(agent: &str) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await.context("the proxy's port")?;
        let address = listener.local_addr()?;
        let client = Client::builder(TokioExecutor::new()).http2_only(true).build_http();
        let (faults, held, newer) = (Mutex::default(), watch::Sender::new(None), AtomicBool::new(false));
        let way = Arc::new(Way { agent: agent.to_owned(), client, faults, held, newer });
        let serving = tokio::spawn(accept(listener, Arc::clone(&way)));
        Ok(Self { address, way, serving })
    }

    /// Returns the address that programs connect to.
    pub fn address(&self) -> String {
        self.address.to_string()
    }

    /// Plans a fault for the next response of a method.
    pub fn plan(&self, method: &str, fault: Fault) {
        locked(&self.way.faults).insert(method.to_owned(), fault);
    }

    /// Waits until a response is withheld.
    pub async fn holding(&self) {
        let _ = self.way.held.subscribe().wait_for(Option::is_some).await;
    }

    /// Waits until a response is withheld, and cuts its connection.
    pub async fn disconnect(&self) {
        self.holding().await;
        self.way.held.send_replace(None).inspect(|cut| cut.notify_one());
    }

    /// Returns the methods whose planned faults are still pending.
    pub fn to_be_lost(&self) -> Vec<String> {
        locked(&self.way.faults).keys().cloned().collect()
    }

    /// Makes the agent appear to be of a later version from here on.
    pub fn be_newer(&self) {
        self.way.newer.store(true, Ordering::Relaxed);
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

async fn accept(listener: TcpListener, way: Arc<Way>) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        connections.spawn(serve(stream, Arc::clone(&way)));
    }
}

/// Serves a program's connection, until a fault cuts it.
async fn serve(stream: TcpStream, way: Arc<Way>) {
    let cut = Arc::new(Notify::new());
    let end = Arc::clone(&cut);
    let service = service_fn(move |request| {
        let (way, cut) = (Arc::clone(&way), Arc::clone(&cut));
        async move { Ok::<_, Infallible>(carried(request, &way, &cut).await) }
    });
    tokio::select! {
        // A program may close its connection in any way.
        _ = http2::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(stream), service) => {}
        () = end.notified() => {}
    }
}

/// Forwards a request to the agent, and returns the response.
async fn carried(mut request: Request<Incoming>, way: &Arc<Way>, cut: &Arc<Notify>) -> Response<Body> {
    let path = request.uri().path().to_owned();
    let method = path.rsplit('/').next().unwrap_or_default().to_owned();
    let Ok(uri) = format!("http://{}{path}", way.agent).parse() else { return gone(cut).await };
    *request.uri_mut() = uri;
    let Ok(answer) = way.client.request(request).await else { return gone(cut).await };
    let is_watch = matches!(method.as_str(), "WatchValues" | "WatchNames");
    let fault = if is_watch { None } else { locked(&way.faults).remove(&method) };
    if let Some(fault) = fault {
        // Read the whole response, so the agent has certainly executed the request.
        let _ = answer.into_body().collect().await;
        return way.fail(fault, cut).await;
    }
    let answer = if method == "StreamCalls" {
        answer.map(|body| lossy(body, Arc::clone(way), Arc::clone(cut)))
    } else if is_watch {
        answer.map(|body| breakable(body, method.clone(), Arc::clone(way), Arc::clone(cut)))
    } else {
        answer.map(BodyExt::boxed_unsync)
    };
    if !way.newer.load(Ordering::Relaxed) {
        return answer;
    }
    let (mut head, body) = answer.into_parts();
    rename_reason(&mut head.headers);
    let mut messages = Messages { method, is_first: true, rest: BytesMut::new() };
    let body = body.map_frame(move |mut frame| {
        if let Some(trailers) = frame.trailers_mut() {
            rename_reason(trailers);
        }
        frame.map_data(|data| messages.later(&data))
    });
    Response::from_parts(head, body.boxed_unsync())
}

/// Forwards the responses on a stream of calls, up to a response with a planned fault. Responses are small and arrive
/// one at a time, so each is one frame.
fn lossy(body: Incoming, way: Arc<Way>, cut: Arc<Notify>) -> Body {
    let frames = BodyStream::new(body).then(move |frame| {
        let method = frame.as_ref().ok().and_then(Frame::data_ref).and_then(|data| answered(data));
        let mut faults = locked(&way.faults);
        // A refusal ends the stream, and does not name its method.
        let is_refusal = frame.as_ref().ok().and_then(Frame::trailers_ref).is_some_and(|it| it.contains_key(DETAILS));
        let held = faults.iter().find(|(_, fault)| is_refusal && **fault == Fault::HoldAnswer);
        let method = method.or(held.map(|(method, _)| method.clone()));
        let fault = method.and_then(|method| faults.remove(&method));
        let (way, cut) = (Arc::clone(&way), Arc::clone(&cut));
        async move {
            if let Some(fault) = fault {
                way.fail(fault, &cut).await;
            }
            frame
        }
    });
    StreamBody::new(frames).boxed_unsync()
}

/// Forwards the messages of a watch. If a fault is planned, applies it after the first message without a cursor.
fn breakable(body: Incoming, method: String, way: Arc<Way>, cut: Arc<Notify>) -> Body {
    let mut rest = BytesMut::new();
    let messages = BodyStream::new(body).flat_map(move |frame| {
        let Some(data) = frame.as_ref().ok().and_then(Frame::data_ref) else { return stream::iter(vec![frame]) };
        rest.extend_from_slice(data);
        let whole = std::iter::from_fn(|| split_message(&mut rest));
        stream::iter(whole.map(|message| Ok(Frame::data(message))).collect::<Vec<_>>())
    });
    let frames = stream::unfold((messages, None), move |(mut messages, fault)| {
        let (method, way, cut) = (method.clone(), Arc::clone(&way), Arc::clone(&cut));
        async move {
            if let Some(fault) = fault {
                tokio::time::sleep(DELIVERY).await;
                way.fail(fault, &cut).await;
            }
            let frame = messages.next().await?;
            let position =
                frame.as_ref().ok().and_then(Frame::data_ref).and_then(|data| Position::decode(&data[5..]).ok());
            let fault = position.filter(|it| it.cursor.is_empty()).and_then(|_| locked(&way.faults).remove(&method));
            Some((frame, (messages, fault)))
        }
    });
    StreamBody::new(frames).boxed_unsync()
}

/// Takes the first message if it is complete: a flag, a length of four bytes, and the content.
fn split_message(data: &mut BytesMut) -> Option<Bytes> {
    let length = 5 + data.get(1..5)?.get_u32() as usize;
    (data.len() >= length).then(|| data.split_to(length).freeze())
}

/// The method that a message of `StreamCalls` answers.
fn answered(message: &[u8]) -> Option<String> {
    let call = StreamCallsResponse::decode(message.get(5..)?).ok()?.call?;
    Some(format!("{call:?}").split_once('(')?.0.to_owned())
}

/// Cuts the connection, and never responds.
async fn gone(cut: &Notify) -> Response<Body> {
    cut.notify_one();
    std::future::pending().await
}

/// Rewrites the messages of a response in transit.
struct Messages {
    method: String,
    is_first: bool,
    rest: BytesMut,
}

impl Messages {
    /// Returns the complete messages so far, as a later version would send them.
    fn later(&mut self, data: &[u8]) -> Bytes {
        self.rest.extend_from_slice(data);
        let mut later = BytesMut::new();
        if self.is_first && self.method.starts_with("Watch") {
            later.extend_from_slice(KIND);
        }
        self.is_first = false;
        while let Some(message) = split_message(&mut self.rest) {
            let length = message.len() - 5;
            let more = if self.method == "GetView" { [FIELD, STATE].concat() } else { FIELD.to_vec() };
            later.put_u8(message[0]);
            later.put_u32(u32::try_from(length + more.len()).unwrap_or(u32::MAX));
            later.extend_from_slice(&message[5..]);
            later.extend_from_slice(&more);
        }
        later.freeze()
    }
}

/// Replaces the reason of an error.
fn rename_reason(headers: &mut HeaderMap) {
    let renamed = headers.get(DETAILS).and_then(|details| renamed(details.as_bytes()));
    if let Some(renamed) = renamed.and_then(|text| HeaderValue::from_str(&text).ok()) {
        headers.insert(DETAILS, renamed);
    }
}

fn renamed(details: &[u8]) -> Option<String> {
    let mut status = pb::Status::decode(BASE64_STANDARD_NO_PAD.decode(details).ok()?.as_slice()).ok()?;
    for detail in status.details.iter_mut().filter(|detail| detail.type_url.ends_with("ErrorInfo")) {
        let info = pb::ErrorInfo::decode(detail.value.as_slice()).ok()?;
        detail.value = pb::ErrorInfo { reason: REASON.to_owned(), ..info }.encode_to_vec();
    }
    Some(BASE64_STANDARD_NO_PAD.encode(status.encode_to_vec()))
}

pub fn locked<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
