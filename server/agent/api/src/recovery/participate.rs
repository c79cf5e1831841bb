//! `Participate`: lets a program take part in recovery for as long as its stream lasts.

use std::{ops::RangeInclusive, time::Duration};

use futures_util::{Stream, stream::try_unfold};
use quorate_agent_runtime::{driver::Participation, recovery_status::phase_to_pb};
use quorate_core::{
    access::{Need, Right},
    recovery::{ParticipantCall, ParticipantSpec},
    types::{
        Epoch, ServiceName,
        service::{LEVEL_RANGE, MAX_LIST_LEN, TIMEOUT_RANGE},
    },
    wire::Phase,
};
use quorate_proto::v1::{
    self, Bookmark, Isolated, LatePolicy, ParticipateRequest, ParticipateResponse, PhaseOrder,
    participate_request::Message as ParticipantMessage, participate_response::Message as AgentMessage,
};
use tokio::time::timeout;
use tonic::{Status, Streaming};

use crate::shared::{context::Caller, error::ApiError, request::parse_duration, watch::BOOKMARK_INTERVAL};

/// Default deadline of a participant for each phase.
const DEFAULT_DEADLINE: Duration = Duration::from_secs(30);
/// Allowed length of a participant's name, in bytes.
const NAME_BYTES_RANGE: RangeInclusive<usize> = 1..=128;

/// A program that takes part in recovery.
#[derive(Debug)]
pub(super) struct ParticipantStream {
    caller: Caller,
    requests: Streaming<ParticipateRequest>,
    registration: Participation,
}

impl ParticipantStream {
    /// Reads the program's description from the stream, and registers it as a participant.
    pub async fn join(caller: Caller, mut requests: Streaming<ParticipateRequest>) -> Result<Self, Status> {
        let first = tokio::select! {
            () = caller.stopping.cancelled() => return Err(ApiError::Stopping.into()),
            first = requests.message() => first?,
        };
        let Some(ParticipantMessage::Participant(participant)) = first.and_then(|first| first.message) else {
            return Err(ApiError::bad_request("participant", "must be the first message").into());
        };
        let spec = parse_participant(participant)?;
        // Recovery of all services waits for this program (A15).
        if !spec.isolate || spec.phase_timeout > DEFAULT_DEADLINE {
            caller.require(Need::Right(Right::Operate))?;
        }
        let joined = caller.handle.register_participant(spec).await;
        let registration = joined.map_err(|error| match ApiError::from(error) {
            ApiError::LimitReached { limit, .. } => ApiError::LimitReached { resource: "participants", limit },
            other => other,
        })?;
        Ok(Self { caller, requests, registration })
    }

    /// Returns the stream of responses for the program.
    pub fn stream(self) -> impl Stream<Item = Result<ParticipateResponse, Status>> + Send {
        try_unfold(self, async |mut participant| {
            let message = participant.next().await?;
            participant.caller.permit.recheck(0).await.map_err(ApiError::from)?;
            let header = participant.caller.header();
            Ok(message.map(|message| (ParticipateResponse { header, message: Some(message) }, participant)))
        })
    }

    /// Returns the next message for the program; none when the program has gone.
    async fn next(&mut self) -> Result<Option<AgentMessage>, Status> {
        loop {
            tokio::select! {
                () = self.caller.stopping.cancelled() => return Err(ApiError::Stopping.into()),
                request = self.requests.message() => match request?.map(|request| request.message) {
                    None => return Ok(None),
                    Some(Some(ParticipantMessage::Done(done))) => {
                        let phase = parse_phase(done.phase)?;
                        self.registration.acknowledge(Epoch(done.epoch), phase).await;
                    }
                    Some(_) => {
                        return Err(ApiError::bad_request("message", "only `done` is allowed after the first message").into());
                    }
                },
                call = timeout(BOOKMARK_INTERVAL, self.registration.next()) => return match call {
                    Err(_) => Ok(Some(AgentMessage::Bookmark(Bookmark {}))),
                    Ok(Some(call)) => Ok(Some(call_message(&call))),
                    Ok(None) => Err(ApiError::Stopping.into()),
                },
            }
        }
    }
}

fn call_message(call: &ParticipantCall) -> AgentMessage {
    match call {
        ParticipantCall::Phase { epoch, phase } => {
            AgentMessage::Order(PhaseOrder { epoch: epoch.0, phase: phase_to_pb(*phase).into() })
        }
        ParticipantCall::Isolated { phase } => AgentMessage::Isolated(Isolated { phase: phase_to_pb(*phase).into() }),
    }
}

fn parse_phase(number: i32) -> Result<Phase, ApiError> {
    match v1::Phase::try_from(number) {
        Ok(v1::Phase::Prepare) => Ok(Phase::Prepare),
        Ok(v1::Phase::Recover) => Ok(Phase::Recover),
        Ok(v1::Phase::Resume) => Ok(Phase::Resume),
        Ok(v1::Phase::Unspecified) | Err(_) => Err(ApiError::bad_request("done.phase", "is not a known phase")),
    }
}

/// Parses a participant's description.
fn parse_participant(message: v1::Participant) -> Result<ParticipantSpec, ApiError> {
    if !NAME_BYTES_RANGE.contains(&message.name.len()) {
        return Err(ApiError::bad_request("participant.name", "1 to 128 bytes are allowed"));
    }
    if !LEVEL_RANGE.contains(&message.level) {
        return Err(ApiError::bad_request("participant.level", "0 to 1,000 are allowed"));
    }
    if message.requires.len() > MAX_LIST_LEN {
        return Err(ApiError::bad_request("participant.requires", "at most 64 names are allowed"));
    }
    let isolate = match message.late() {
        LatePolicy::Unspecified | LatePolicy::Isolate => true,
        LatePolicy::Wait => false,
    };
    let deadline = message
        .deadline
        .map(|time| parse_duration("participant.deadline", time))
        .transpose()?
        .unwrap_or(DEFAULT_DEADLINE);
    if !TIMEOUT_RANGE.contains(&deadline) {
        return Err(ApiError::bad_request("participant.deadline", "100 ms to 1 h are allowed"));
    }
    let name = |text: &String| {
        ServiceName::or_role(text).map_err(|error| ApiError::bad_request("participant.requires", error.to_string()))
    };
    let requires = message.requires.iter().map(name).collect::<Result<_, _>>()?;
    Ok(ParticipantSpec { name: message.name.into(), level: message.level, requires, phase_timeout: deadline, isolate })
}
