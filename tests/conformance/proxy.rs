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
const UNKNOWN_FIELD: &[u8] = &[0xc0, 0x3e, 0x01];
/// `GetViewResponse.state` with an unknown value. In protobuf, a later field overrides an earlier one.
const UNKNOWN_STATE: &[u8] = &[0x18, 99];
/// A whole message of an unknown kind: a message field of number 1001.
const UNKNOWN_MESSAGE: &[u8] = &[0, 0, 0, 0, 3, 0xca, 0x3e, 0x00];
const DETAILS_HEADER: &str = "grpc-status-details-bin";
/// Replacement for the reason of every error.
const UNKNOWN_REASON: &str = "NEWER_REASON";
/// Time for the last message before a break to reach the program. A correct SDK gives no sign of it.
const DELIVERY_TIME: Duration = Duration::from_millis(300);

type Body = UnsyncBoxBody<Bytes, hyper::Error>;

/// A proxy that runs until it is dropped.
pub struct Proxy {
    address: SocketAddr,
    shared: Arc<Shared>,
    task: JoinHandle<()>,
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
struct Shared {
    agent: String,
    client: Client<HttpConnector, Incoming>,
    /// The faults that are still to come, by method.
    faults: Mutex<BTreeMap<String, Fault>>,
    /// Cuts the connection on which a response is withheld.
    held: watch::Sender<Option<Arc<Notify>>>,
    newer: AtomicBool,
}

impl Shared {
    /// Applies a fault: cuts the connection or withholds the response. Never returns.
    async fn inject(&self, fault: Fault, cut: &Arc<Notify>) -> Response<Body> {
        if fault == Fault::LoseAnswer {
            return cut_connection(cut).await;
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
        let shared = Arc::new(Shared { agent: agent.to_owned(), client, faults, held, newer });
        let task = tokio::spawn(accept(listener, Arc::clone(&shared)));
        Ok(Self { address, shared, task })
    }

    /// Returns the address that programs connect to.
    pub fn address(&self) -> String {
        self.address.to_string()
    }

    /// Plans a fault for the next response of a method.
    pub fn plan_fault(&self, method: &str, fault: Fault) {
        locked(&self.shared.faults).insert(method.to_owned(), fault);
    }

    /// Waits until a response is withheld.
    pub async fn wait_until_withheld(&self) {
        let _ = self.shared.held.subscribe().wait_for(Option::is_some).await;
    }

    /// Waits until a response is withheld, and cuts its connection.
    pub async fn disconnect(&self) {
        self.wait_until_withheld().await;
        self.shared.held.send_replace(None).inspect(|cut| cut.notify_one());
    }

    /// Returns the methods whose planned faults are still pending.
    pub fn pending_faults(&self) -> Vec<String> {
        locked(&self.shared.faults).keys().cloned().collect()
    }

    /// Makes the agent appear to be of a later version from here on.
    pub fn emulate_newer_version(&self) {
        self.shared.newer.store(true, Ordering::Relaxed);
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn accept(listener: TcpListener, shared: Arc<Shared>) {
    let mut connections = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        connections.spawn(serve(stream, Arc::clone(&shared)));
    }
}

/// Serves a program's connection, until a fault cuts it.
async fn serve(stream: TcpStream, shared: Arc<Shared>) {
    let cut = Arc::new(Notify::new());
    let end = Arc::clone(&cut);
    let service = service_fn(move |request| {
        let (shared, cut) = (Arc::clone(&shared), Arc::clone(&cut));
        async move { Ok::<_, Infallible>(forward(request, &shared, &cut).await) }
    });
    tokio::select! {
        // A program may close its connection in any way.
        _ = http2::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(stream), service) => {}
        () = end.notified() => {}
    }
}

/// Forwards a request to the agent, and returns the response.
async fn forward(mut request: Request<Incoming>, shared: &Arc<Shared>, cut: &Arc<Notify>) -> Response<Body> {
    let path = request.uri().path().to_owned();
    let method = path.rsplit('/').next().unwrap_or_default().to_owned();
    let Ok(uri) = format!("http://{}{path}", shared.agent).parse() else { return cut_connection(cut).await };
    *request.uri_mut() = uri;
    let Ok(response) = shared.client.request(request).await else { return cut_connection(cut).await };
    let is_watch = matches!(method.as_str(), "WatchValues" | "WatchNames");
    let fault = if is_watch { None } else { locked(&shared.faults).remove(&method) };
    if let Some(fault) = fault {
        // Read the whole response, so the agent has certainly executed the request.
        let _ = response.into_body().collect().await;
        return shared.inject(fault, cut).await;
    }
    let response = if method == "StreamCalls" {
        response.map(|body| forward_calls(body, Arc::clone(shared), Arc::clone(cut)))
    } else if is_watch {
        response.map(|body| forward_watch(body, method.clone(), Arc::clone(shared), Arc::clone(cut)))
    } else {
        response.map(BodyExt::boxed_unsync)
    };
    if !shared.newer.load(Ordering::Relaxed) {
        return response;
    }
    let (mut head, body) = response.into_parts();
    rename_reason(&mut head.headers);
    let mut rewriter = Rewriter { method, is_first: true, buffer: BytesMut::new() };
    let body = body.map_frame(move |mut frame| {
        if let Some(trailers) = frame.trailers_mut() {
            rename_reason(trailers);
        }
        frame.map_data(|data| rewriter.rewrite(&data))
    });
    Response::from_parts(head, body.boxed_unsync())
}

/// Forwards the responses on a stream of calls, up to a response with a planned fault. Responses are small and arrive
/// one at a time, so each is one frame.
fn forward_calls(body: Incoming, shared: Arc<Shared>, cut: Arc<Notify>) -> Body {
    let frames = BodyStream::new(body).then(move |frame| {
        let method = frame.as_ref().ok().and_then(Frame::data_ref).and_then(|data| response_method(data));
        let mut faults = locked(&shared.faults);
        // A refusal ends the stream, and does not name its method.
        let is_refusal = frame
            .as_ref()
            .ok()
            .and_then(Frame::trailers_ref)
            .is_some_and(|trailers| trailers.contains_key(DETAILS_HEADER));
        let held = faults.iter().find(|(_, fault)| is_refusal && **fault == Fault::HoldAnswer);
        let method = method.or(held.map(|(method, _)| method.clone()));
        let fault = method.and_then(|method| faults.remove(&method));
        let (shared, cut) = (Arc::clone(&shared), Arc::clone(&cut));
        async move {
            if let Some(fault) = fault {
                shared.inject(fault, &cut).await;
            }
            frame
        }
    });
    StreamBody::new(frames).boxed_unsync()
}

/// Forwards the messages of a watch. If a fault is planned, applies it after the first message without a cursor.
fn forward_watch(body: Incoming, method: String, shared: Arc<Shared>, cut: Arc<Notify>) -> Body {
    let mut buffer = BytesMut::new();
    let messages = BodyStream::new(body).flat_map(move |frame| {
        let Some(data) = frame.as_ref().ok().and_then(Frame::data_ref) else { return stream::iter(vec![frame]) };
        buffer.extend_from_slice(data);
        let complete = std::iter::from_fn(|| split_message(&mut buffer));
        stream::iter(complete.map(|message| Ok(Frame::data(message))).collect::<Vec<_>>())
    });
    let frames = stream::unfold((messages, None), move |(mut messages, fault)| {
        let (method, shared, cut) = (method.clone(), Arc::clone(&shared), Arc::clone(&cut));
        async move {
            if let Some(fault) = fault {
                tokio::time::sleep(DELIVERY_TIME).await;
                shared.inject(fault, &cut).await;
            }
            let frame = messages.next().await?;
            let position =
                frame.as_ref().ok().and_then(Frame::data_ref).and_then(|data| Position::decode(&data[5..]).ok());
            let fault = position.filter(|it| it.cursor.is_empty()).and_then(|_| locked(&shared.faults).remove(&method));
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
fn response_method(message: &[u8]) -> Option<String> {
    let call = StreamCallsResponse::decode(message.get(5..)?).ok()?.call?;
    Some(format!("{call:?}").split_once('(')?.0.to_owned())
}

/// Cuts the connection, and never responds.
async fn cut_connection(cut: &Notify) -> Response<Body> {
    cut.notify_one();
    std::future::pending().await
}

/// Rewrites the messages of a response in transit.
struct Rewriter {
    method: String,
    is_first: bool,
    buffer: BytesMut,
}

impl Rewriter {
    /// Returns the complete messages so far, as a later version would send them.
    fn rewrite(&mut self, data: &[u8]) -> Bytes {
        self.buffer.extend_from_slice(data);
        let mut output = BytesMut::new();
        if self.is_first && self.method.starts_with("Watch") {
            output.extend_from_slice(UNKNOWN_MESSAGE);
        }
        self.is_first = false;
        while let Some(message) = split_message(&mut self.buffer) {
            let length = message.len() - 5;
            let extra =
                if self.method == "GetView" { [UNKNOWN_FIELD, UNKNOWN_STATE].concat() } else { UNKNOWN_FIELD.to_vec() };
            output.put_u8(message[0]);
            output.put_u32(u32::try_from(length + extra.len()).unwrap_or(u32::MAX));
            output.extend_from_slice(&message[5..]);
            output.extend_from_slice(&extra);
        }
        output.freeze()
    }
}

/// Replaces the reason of an error.
fn rename_reason(headers: &mut HeaderMap) {
    let renamed = headers.get(DETAILS_HEADER).and_then(|details| with_unknown_reason(details.as_bytes()));
    if let Some(renamed) = renamed.and_then(|text| HeaderValue::from_str(&text).ok()) {
        headers.insert(DETAILS_HEADER, renamed);
    }
}

fn with_unknown_reason(details: &[u8]) -> Option<String> {
    let mut status = pb::Status::decode(BASE64_STANDARD_NO_PAD.decode(details).ok()?.as_slice()).ok()?;
    for detail in status.details.iter_mut().filter(|detail| detail.type_url.ends_with("ErrorInfo")) {
        let info = pb::ErrorInfo::decode(detail.value.as_slice()).ok()?;
        detail.value = pb::ErrorInfo { reason: UNKNOWN_REASON.to_owned(), ..info }.encode_to_vec();
    }
    Some(BASE64_STANDARD_NO_PAD.encode(status.encode_to_vec()))
}

pub fn locked<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
