//! Ties a session to a local process: when the process dies, the session is closed without waiting for its TTL.
//!
//! A process is watched through a pidfd (pidfd_open(2)), which also distinguishes it from a later process with the same
//! pid. The tie lasts as long as this agent and the session. Other agents do not know it.

use std::{sync::Arc, time::Duration};

use quorate_agent_transport::SocketInfo;
use quorate_core::{coordination::Reply, wire::Act};
use quorate_processes::ProcessId;
use rustix::{
    io::Errno,
    process::{Pid, PidfdFlags, pidfd_open},
};
use tokio::{net::unix::pipe::Receiver, time::sleep};
use tonic::Extensions;

use crate::shared::{
    context::{Caller, Context},
    error::ApiError,
    request::SessionProof,
};

/// The field that names the process.
const FIELD: &str = "process_id";

/// A watched process. The pidfd is wrapped as the read end of a pipe, and only awaited for readability: the runtime has
/// no other safe way to wait for such a descriptor.
#[derive(Debug)]
pub enum WatchedProcess {
    /// Watched through its pidfd.
    Pidfd(Receiver),
    /// Watched by polling: Linux before 5.3 has no pidfd.
    Polled(ProcessId),
}

/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

impl WatchedProcess {
    /// Starts to watch the process with this pid, as given by a local client. Returns none for the pid 0.
    ///
    /// # Errors
    /// [`ApiError::BadRequest`] when there is no such process, or the client is not on this machine;
    /// [`ApiError::LimitReached`] when no more can be watched.
    pub fn of(number: u32, client: &Extensions) -> Result<Option<Self>, ApiError> {
        if number == 0 {
            return Ok(None);
        }
        if !client.get::<SocketInfo>().is_some_and(|socket| socket.remote.ip().is_loopback()) {
            return Err(ApiError::bad_request(
                FIELD,
                "is allowed only for clients that connect over the loopback address of this machine",
            ));
        }
        let pid = i32::try_from(number).ok().and_then(Pid::from_raw);
        let pid = pid.ok_or_else(|| ApiError::bad_request(FIELD, format!("{number} is not a process id")))?;
        let missing = || ApiError::bad_request(FIELD, format!("process {number} does not exist on this machine"));
        let opened = match pidfd_open(pid, PidfdFlags::empty()) {
            Err(Errno::NOSYS) => {
                return ProcessId::of(pid.as_raw_pid()).map(|process| Some(Self::Polled(process))).ok_or_else(missing);
            }
            opened => opened,
        };
        let opened = opened.map_err(|error| match error {
            Errno::SRCH => missing(),
            Errno::MFILE | Errno::NFILE => {
                ApiError::LimitReached { resource: "processes that are watched", limit: None }
            }
            _ => ApiError::Internal("the process cannot be watched"),
        })?;
        let watched = Receiver::from_owned_fd_unchecked(opened);
        watched
            .map(|watched| Some(Self::Pidfd(watched)))
            .map_err(|_| ApiError::Internal("the process cannot be watched"))
    }

    /// Waits until the process has ended.
    async fn wait_for_exit(&self) {
        match self {
            // A pidfd becomes readable when its process ends.
            Self::Pidfd(process) => drop(process.readable().await),
            Self::Polled(process) => {
                while process.is_alive() {
                    sleep(POLL_INTERVAL).await;
                }
            }
        }
    }

    /// Closes the session when the process dies. Ends with the session.
    pub async fn close_session_on_exit(self, context: Arc<Context>, proof: SessionProof) {
        tokio::select! {
            () = self.wait_for_exit() => {}
            () = wait_for_session_end(&context, proof) => return,
            () = context.stopping.cancelled() => return,
        }
        // If no leader can be reached, the session expires.
        let _ = Caller::system(&context).coordinate(Some(proof), None, Act::Close).await;
    }
}

/// Waits until a session is over.
async fn wait_for_session_end(context: &Context, proof: SessionProof) {
    while let Ok(mut call) = context.begin_call(Some(proof), None, Act::Renew).await {
        loop {
            match call.next().await {
                Some(Reply::Answer(answer)) if answer.outcome.is_ok() => {}
                // This agent has missed the session's fate: renew again.
                Some(Reply::Answer(answer)) if answer.outcome == Err(quorate_core::wire::Denial::Uncertain) => break,
                Some(_) | None => return,
            }
        }
    }
}
