//! Baseline benchmark: the cost of gRPC alone, against an echo server in a separate process.

use std::{
    io::{BufRead, BufReader, Read, stdin},
    pin::Pin,
    process::{Command, Stdio},
    time::Instant,
};

use futures_util::{Stream, StreamExt};
use quorate_proto::v1::{
    CloseSessionRequest, CloseSessionResponse, EndSessionRequest, EndSessionResponse, GetSessionRequest,
    GetSessionResponse, KeepAliveRequest, KeepAliveResponse, ListSessionsRequest, ListSessionsResponse,
    OpenSessionRequest, OpenSessionResponse,
    session_service_client::SessionServiceClient,
    session_service_server::{SessionService, SessionServiceServer},
};
use tokio::{net::TcpListener, sync::mpsc, task::spawn_blocking};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{
    Request, Response, Status, Streaming,
    transport::{Server, server::TcpIncoming},
};

use crate::systems::Process;

/// Number of warm-up round trips.
const WARM_UP_TRIPS: usize = 200;

/// Measures `count` round trips in seconds, on one stream and as separate calls.
///
/// # Errors
/// When the server cannot be started or reached.
pub(super) async fn measure(count: usize) -> Result<[Vec<f64>; 2], String> {
    let server = BareServer::start()?;
    let to_text = |error: Status| error.to_string();
    let client = SessionServiceClient::connect(format!("http://{}", server.address)).await;
    let mut client = client.map_err(|error| error.to_string())?;
    let (sender, receiver) = mpsc::channel(1);
    let mut responses = client.keep_alive(ReceiverStream::new(receiver)).await.map_err(to_text)?.into_inner();
    let (mut stream, mut calls) = (Vec::new(), Vec::new());
    for _ in 0..WARM_UP_TRIPS + count {
        let start = Instant::now();
        sender.send(KeepAliveRequest::default()).await.map_err(|error| error.to_string())?;
        responses.message().await.map_err(to_text)?;
        stream.push(start.elapsed().as_secs_f64());
    }
    for _ in 0..WARM_UP_TRIPS + count {
        let start = Instant::now();
        client.get_session(GetSessionRequest::default()).await.map_err(to_text)?;
        calls.push(start.elapsed().as_secs_f64());
    }
    Ok([stream, calls].map(|all| all[WARM_UP_TRIPS..].to_vec()))
}

/// Process of the echo server. It runs until this value is dropped or the benchmark ends.
struct BareServer {
    _process: Process,
    address: String,
}

impl BareServer {
    fn start() -> Result<Self, String> {
        let program = std::env::current_exe().map_err(|error| error.to_string())?;
        let mut command = Command::new(program);
        let child = command.arg("--serve-floor").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut process = child.map(Process).map_err(|error| error.to_string())?;
        let (stdout, mut line) = (process.0.stdout.take().ok_or("no output of the bare server")?, String::new());
        BufReader::new(stdout).read_line(&mut line).map_err(|error| error.to_string())?;
        Ok(Self { _process: process, address: line.trim_end().to_owned() })
    }
}

/// Prints the server's address, and serves until standard input ends.
///
/// # Errors
/// When the server fails.
pub(crate) async fn serve() -> anyhow::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("{}", listener.local_addr()?);
    let incoming = TcpIncoming::from(listener).with_nodelay(Some(true));
    let ended = spawn_blocking(|| stdin().read_to_end(&mut Vec::new()));
    let server = Server::builder().add_service(SessionServiceServer::new(Echo));
    server.serve_with_incoming_shutdown(incoming, async { drop(ended.await) }).await?;
    Ok(())
}

/// gRPC service that responds immediately.
struct Echo;

fn not_implemented<T>() -> Result<Response<T>, Status> {
    Err(Status::unimplemented("only KeepAlive and GetSession are"))
}

#[tonic::async_trait]
impl SessionService for Echo {
    type KeepAliveStream = Pin<Box<dyn Stream<Item = Result<KeepAliveResponse, Status>> + Send>>;

    async fn keep_alive(
        &self,
        request: Request<Streaming<KeepAliveRequest>>,
    ) -> Result<Response<Self::KeepAliveStream>, Status> {
        let responses = request.into_inner().map(|keep_alive| keep_alive.map(|_| KeepAliveResponse::default()));
        Ok(Response::new(Box::pin(responses)))
    }

    async fn get_session(&self, _: Request<GetSessionRequest>) -> Result<Response<GetSessionResponse>, Status> {
        Ok(Response::new(GetSessionResponse::default()))
    }

    async fn open_session(&self, _: Request<OpenSessionRequest>) -> Result<Response<OpenSessionResponse>, Status> {
        not_implemented()
    }

    async fn list_sessions(&self, _: Request<ListSessionsRequest>) -> Result<Response<ListSessionsResponse>, Status> {
        not_implemented()
    }

    async fn end_session(&self, _: Request<EndSessionRequest>) -> Result<Response<EndSessionResponse>, Status> {
        not_implemented()
    }

    async fn close_session(&self, _: Request<CloseSessionRequest>) -> Result<Response<CloseSessionResponse>, Status> {
        not_implemented()
    }
}
