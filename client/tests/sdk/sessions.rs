//! Tests of the requests of a session: the age of retries, and releases without a definite answer.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use quorate::v1::call_service_server::{CallService, CallServiceServer};
use quorate::v1::election_service_server::{ElectionService, ElectionServiceServer};
use quorate::v1::session_service_server::{SessionService, SessionServiceServer};
use quorate::v1::stream_calls_request::Call;
use quorate::v1::stream_calls_response::Call as Answer;
use quorate::{Client, Code, Reason, Session, SessionOptions, v1};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Request, Response, Status, Streaming};

use crate::calls::options;
use crate::support::{TIMEOUT, refusal};

type Reply<T> = Result<Response<T>, Status>;
type Messages<M> = stream::BoxStream<'static, Result<M, Status>>;

const TOKEN: Option<v1::Token> = Some(v1::Token { epoch: 1, counter: 7 });

/// An attempt of a change, which waits for the test's answer.
struct Attempt {
    id: String,
    has_age: bool,
    token: Option<v1::Token>,
    answer: oneshot::Sender<Result<(), Status>>,
}

/// An agent that grants everything at once, answers no keepalive, and passes other changes to the test.
#[derive(Clone)]
struct Agent(mpsc::UnboundedSender<Attempt>);

impl Agent {
    async fn ask<T: Default, A>(&self, id: String, age: Option<A>, token: Option<v1::Token>) -> Result<T, Status> {
        let (answer, answered) = oneshot::channel();
        let _ = self.0.send(Attempt { id, has_age: age.is_some(), token, answer });
        answered.await.map_err(|_| cut())?.map(|()| T::default())
    }

    async fn call(self, request: v1::StreamCallsRequest) -> Result<v1::StreamCallsResponse, Status> {
        let answer = match request.call {
            Some(Call::AcquireLock(_)) => Answer::AcquireLock(v1::AcquireLockResponse { header: None, token: TOKEN }),
            Some(Call::ReleaseLock(r)) => Answer::ReleaseLock(self.ask(r.request_id, r.request_age, r.token).await?),
            Some(Call::BindName(r)) => Answer::BindName(self.ask(r.request_id, r.request_age, None).await?),
            Some(Call::UnbindName(r)) => Answer::UnbindName(self.ask(r.request_id, r.request_age, None).await?),
            _ => return Err(not_mocked()),
        };
        Ok(v1::StreamCallsResponse { call: Some(answer) })
    }
}

struct Attempts(mpsc::UnboundedReceiver<Attempt>);

impl Attempts {
    /// Answers the next attempt. Returns its request id, whether it has an age, and its token.
    async fn answer(&mut self, answer: Result<(), Status>) -> (String, bool, Option<v1::Token>) {
        let attempt = timeout(TIMEOUT, self.0.recv()).await.unwrap().unwrap();
        attempt.answer.send(answer).unwrap();
        (attempt.id, attempt.has_age, attempt.token)
    }

    async fn expect_retry_with_age<T>(&mut self, call: impl Future<Output = Result<T, quorate::Error>>) {
        let answers = async { [self.answer(Err(cut())).await, self.answer(Ok(())).await] };
        let (result, [first, second]) = tokio::join!(call, answers);
        assert!(result.is_ok() && first.0 == second.0 && !first.1 && second.1, "{first:?}, {second:?}");
    }
}

async fn open_session(ttl: Duration) -> (Session, Attempts) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (sender, attempts) = mpsc::unbounded_channel();
    let router = tonic::transport::Server::builder()
        .add_service(CallServiceServer::new(Agent(sender.clone())))
        .add_service(ElectionServiceServer::new(Agent(sender.clone())))
        .add_service(SessionServiceServer::new(Agent(sender)));
    tokio::spawn(router.serve_with_incoming(TcpListenerStream::new(listener)));
    let client = Client::new(options(&[&address]).rounds(2)).unwrap();
    (client.open_session(SessionOptions::new().ttl(ttl)).await.unwrap(), Attempts(attempts))
}

fn claim() -> v1::LockClaim {
    v1::LockClaim { path: "a".to_owned(), ..<_>::default() }
}

fn cut() -> Status {
    Status::unavailable("cut")
}

fn not_mocked() -> Status {
    Status::unimplemented("not mocked")
}

#[tokio::test]
async fn retries_of_a_session_have_an_age() {
    let (session, mut attempts) = open_session(TIMEOUT).await;
    attempts.expect_retry_with_age(session.bind("a", "1")).await;
    attempts.expect_retry_with_age(session.unbind("a")).await;
    attempts.expect_retry_with_age(session.release("a")).await;
    attempts.expect_retry_with_age(session.proclaim("a", "1")).await;
    attempts.expect_retry_with_age(session.resign("a")).await;
}

#[tokio::test]
async fn release_names_the_token_of_its_grant_once() {
    let (session, mut attempts) = open_session(TIMEOUT).await;
    session.acquire(claim()).await.unwrap();
    for expected in [TOKEN, None] {
        let (_, (_, _, token)) = tokio::join!(session.release("a"), attempts.answer(Ok(())));
        assert_eq!(token, expected);
    }
}

#[tokio::test]
async fn forgotten_release_continues_as_a_new_request() {
    let (session, mut attempts) = open_session(TIMEOUT).await;
    for (held, token) in [(session.lock(claim()).await, TOKEN), (session.lead("b", "").await, None)] {
        let forgotten = refusal(Code::FailedPrecondition, "REQUEST_FORGOTTEN", "too late");
        let (result, first) = tokio::join!(held.unwrap().release(), attempts.answer(Err(forgotten)));
        let error = result.unwrap_err();
        assert!(error.outcome_unknown() && error.reason() == Some(&Reason::RequestForgotten), "{error}");
        let second = attempts.answer(Ok(())).await;
        assert!(first.0 != second.0 && [first.2, second.2] == [token; 2], "{first:?}, {second:?}");
    }
}

#[tokio::test]
async fn release_keeps_its_id_and_outlasts_a_silent_session() {
    let (session, mut attempts) = open_session(Duration::from_secs(1)).await;
    let held = session.lock(claim()).await.unwrap();
    session.lost(Duration::ZERO).await;
    drop(held);
    let (id, ..) = attempts.answer(Err(cut())).await;
    for answer in [Err(cut()), Ok(())] {
        assert_eq!(attempts.answer(answer).await.0, id);
    }
}

#[tonic::async_trait]
impl CallService for Agent {
    type StreamCallsStream = Messages<v1::StreamCallsResponse>;

    async fn stream_calls(&self, calls: Request<Streaming<v1::StreamCallsRequest>>) -> Reply<Self::StreamCallsStream> {
        let agent = self.clone();
        Ok(Response::new(calls.into_inner().then(move |call| agent.clone().call(call.unwrap_or_default())).boxed()))
    }
}

#[tonic::async_trait]
impl ElectionService for Agent {
    type ObserveLeaderStream = Messages<v1::ObserveLeaderResponse>;

    async fn campaign(&self, _: Request<v1::CampaignRequest>) -> Reply<v1::CampaignResponse> {
        Ok(Response::new(v1::CampaignResponse { header: None, token: TOKEN }))
    }

    async fn proclaim(&self, request: Request<v1::ProclaimRequest>) -> Reply<v1::ProclaimResponse> {
        let request = request.into_inner();
        self.ask(request.request_id, request.request_age, None).await.map(Response::new)
    }

    async fn resign(&self, request: Request<v1::ResignRequest>) -> Reply<v1::ResignResponse> {
        let request = request.into_inner();
        self.ask(request.request_id, request.request_age, None).await.map(Response::new)
    }

    async fn get_leader(&self, _: Request<v1::GetLeaderRequest>) -> Reply<v1::GetLeaderResponse> {
        Err(not_mocked())
    }

    async fn observe_leader(&self, _: Request<v1::ObserveLeaderRequest>) -> Reply<Self::ObserveLeaderStream> {
        Err(not_mocked())
    }
}

#[tonic::async_trait]
impl SessionService for Agent {
    type KeepAliveStream = Messages<v1::KeepAliveResponse>;

    async fn open_session(&self, _: Request<v1::OpenSessionRequest>) -> Reply<v1::OpenSessionResponse> {
        Ok(Response::new(v1::OpenSessionResponse::default()))
    }

    async fn keep_alive(&self, _: Request<Streaming<v1::KeepAliveRequest>>) -> Reply<Self::KeepAliveStream> {
        Err(refusal(Code::Unavailable, "NOT_SERVED", "no primary"))
    }

    async fn close_session(&self, _: Request<v1::CloseSessionRequest>) -> Reply<v1::CloseSessionResponse> {
        Err(not_mocked())
    }

    async fn end_session(&self, _: Request<v1::EndSessionRequest>) -> Reply<v1::EndSessionResponse> {
        Err(not_mocked())
    }

    async fn get_session(&self, _: Request<v1::GetSessionRequest>) -> Reply<v1::GetSessionResponse> {
        Err(not_mocked())
    }

    async fn list_sessions(&self, _: Request<v1::ListSessionsRequest>) -> Reply<v1::ListSessionsResponse> {
        Err(not_mocked())
    }
}
