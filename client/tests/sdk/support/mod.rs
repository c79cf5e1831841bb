//! A mock of one agent, served by a real gRPC server in the test's own process.
//!
//! Its responses are scripted: each unary call takes the next [`MockReply`], each watch the next list of [`Step`]s.
//! Without a script, it responds with the content of [`data`]. It records every request.

#![allow(dead_code, clippy::unwrap_used)]

pub mod data;
mod roles;
mod services;
mod streams;
mod values;

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate::v1;
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::{Notify, watch};
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt};

/// Timeout that is longer than anything here takes on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The scripted response to a unary call.
pub enum MockReply {
    /// The default response.
    Normal,
    /// An empty response.
    Empty,
    /// An error with this status.
    Refuse(Status),
    /// No response, until the caller gives up.
    Hang,
}

/// The next scripted step of a watch.
pub enum Step<M> {
    /// Sends a message.
    Send(M),
    /// Ends the stream with this status.
    Fail(Status),
    /// Ends the stream without an error.
    End,
    /// Waits for one more message from the caller, on bidirectional streams.
    Receive,
    /// Stays open and silent.
    Hang,
}

/// One mock agent.
pub struct MockAgent {
    /// The listening address, as `host:port`.
    pub address: String,
    state: Arc<State>,
}

/// State that the mock's gRPC services share.
#[derive(Default)]
pub struct State {
    name: String,
    calls: watch::Sender<Vec<String>>,
    replies: Mutex<VecDeque<MockReply>>,
    pages: Mutex<Vec<v1::ListEventsResponse>>,
    membership: Mutex<VecDeque<Vec<Step<v1::WatchMembershipResponse>>>>,
    events: Mutex<VecDeque<Vec<Step<v1::WatchEventsResponse>>>>,
    recovery: Mutex<VecDeque<Vec<Step<v1::WatchRecoveryResponse>>>>,
    participate: Mutex<VecDeque<Vec<Step<v1::ParticipateResponse>>>>,
    services: Mutex<v1::ListServicesResponse>,
    recovery_status: Mutex<v1::Recovery>,
    applied: Mutex<Vec<v1::ApplyServicesRequest>>,
    backups: Mutex<VecDeque<Vec<Step<v1::BackupResponse>>>>,
    restored: Mutex<Vec<v1::RestoreRequest>>,
    restore_response: Mutex<v1::RestoreResponse>,
    values: Mutex<VecDeque<Vec<Step<v1::WatchValuesResponse>>>>,
    streams: Mutex<VecDeque<Vec<Step<v1::StreamCallsResponse>>>>,
    puts: Mutex<Vec<v1::PutValueRequest>>,
    watch_dropped: Notify,
}

impl MockAgent {
    /// Starts an agent of this node name on a free port.
    pub async fn start(name: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let state = Arc::new(State {
            name: name.to_owned(),
            services: Mutex::new(data::services()),
            recovery_status: Mutex::new(data::recovery()),
            ..State::default()
        });
        let router = services::router(&state);
        tokio::spawn(router.serve_with_incoming(TcpListenerStream::new(listener)));
        Self { address, state }
    }

    /// Returns the calls received so far.
    pub fn calls(&self) -> Vec<String> {
        self.state.calls.borrow().clone()
    }

    /// Scripts the next unary calls.
    pub fn script_replies(&self, replies: impl IntoIterator<Item = MockReply>) {
        self.state.replies.lock().unwrap().extend(replies);
    }

    /// Sets the pages of ListEvents; the page tokens are "1", "2" and so on.
    pub fn pages(&self, pages: Vec<v1::ListEventsResponse>) {
        *self.state.pages.lock().unwrap() = pages;
    }

    /// Scripts the next WatchMembership call.
    pub fn watch_membership(&self, steps: Vec<Step<v1::WatchMembershipResponse>>) {
        self.state.membership.lock().unwrap().push_back(steps);
    }

    /// Scripts the next WatchEvents call.
    pub fn watch_events(&self, steps: Vec<Step<v1::WatchEventsResponse>>) {
        self.state.events.lock().unwrap().push_back(steps);
    }

    /// Scripts the next WatchRecovery call.
    pub fn watch_recovery(&self, steps: Vec<Step<v1::WatchRecoveryResponse>>) {
        self.state.recovery.lock().unwrap().push_back(steps);
    }

    /// Scripts the next WatchValues call.
    pub fn watch_values(&self, steps: Vec<Step<v1::WatchValuesResponse>>) {
        self.state.values.lock().unwrap().push_back(steps);
    }

    /// Scripts the next StreamCalls call.
    pub fn stream_calls(&self, steps: Vec<Step<v1::StreamCallsResponse>>) {
        self.state.streams.lock().unwrap().push_back(steps);
    }

    /// Returns the requests of PutValue so far.
    pub fn puts(&self) -> Vec<v1::PutValueRequest> {
        self.state.puts.lock().unwrap().clone()
    }

    /// Scripts the next Participate call.
    pub fn participate(&self, steps: Vec<Step<v1::ParticipateResponse>>) {
        self.state.participate.lock().unwrap().push_back(steps);
    }

    /// Changes the service definitions that the mock reports.
    pub fn services(&self, change: impl FnOnce(&mut v1::ListServicesResponse)) {
        change(&mut self.state.services.lock().unwrap());
    }

    /// Changes the state of recovery that the mock reports.
    pub fn recovery(&self, change: impl FnOnce(&mut v1::Recovery)) {
        change(&mut self.state.recovery_status.lock().unwrap());
    }

    /// Returns the requests of ApplyServices so far.
    pub fn applied(&self) -> Vec<v1::ApplyServicesRequest> {
        self.state.applied.lock().unwrap().clone()
    }

    /// Scripts the next Backup call.
    pub fn backup(&self, steps: Vec<Step<v1::BackupResponse>>) {
        self.state.backups.lock().unwrap().push_back(steps);
    }

    /// Returns the requests of Restore so far, each with its chunks joined.
    pub fn restored(&self) -> Vec<v1::RestoreRequest> {
        self.state.restored.lock().unwrap().clone()
    }

    /// Sets the response of Restore.
    pub fn set_restore_response(&self, response: v1::RestoreResponse) {
        *self.state.restore_response.lock().unwrap() = response;
    }

    /// Waits until the mock has received this many calls.
    pub async fn wait_for_calls(&self, count: usize) -> Vec<String> {
        let mut calls = self.state.calls.subscribe();
        tokio::time::timeout(TIMEOUT, calls.wait_for(|calls| calls.len() >= count)).await.unwrap().unwrap().clone()
    }

    /// Waits until the server end of a watch is dropped.
    pub async fn watch_dropped(&self) {
        tokio::time::timeout(TIMEOUT, self.state.watch_dropped.notified()).await.unwrap();
    }
}

/// Returns an error status in the form that agents use.
pub fn refusal(code: Code, reason: &str, message: &str) -> Status {
    let details = ErrorDetails::with_error_info(reason, quorate::ERROR_DOMAIN, HashMap::new());
    Status::with_error_details(code, message, details)
}

/// Returns an address where nothing listens. The port stays bound for the life of the process, so that no other socket
/// gets it.
pub async fn refusing_address() -> String {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let bound: &TcpSocket = Box::leak(Box::new(socket));
    bound.local_addr().unwrap().to_string()
}

/// Returns an address that accepts connections and never responds, for as long as the listener lives.
pub async fn silent_address() -> (String, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    (listener.local_addr().unwrap().to_string(), listener)
}

/// Returns an address that accepts connections, reads the first bytes of a request, and hangs up. Counts the
/// connections.
pub async fn closing_address() -> (String, Arc<Mutex<usize>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let count = Arc::new(Mutex::new(0));
    let counter = Arc::clone(&count);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            *counter.lock().unwrap() += 1;
            let mut buffer = [0; 64];
            stream.readable().await.unwrap();
            let _ = stream.try_read(&mut buffer);
        }
    });
    (address, count)
}
