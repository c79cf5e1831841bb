//! `Participate`: lets a program take part in recovery for as long as its stream lasts.

use std::{ops::RangeInclusive, time::Duration};

use futures_util::{Stream, stream::try_unfold};
use quorate_core::{
    access::{Need, Right},
    recovery::{About, Call},
    types::{
        Epoch, ServiceName,
        service::{LEVEL, MAX_LIST, TIMEOUT},
    },
    wire::Phase,
};
use quorate_proto::v1::{
    self, Bookmark, Isolated, LatePolicy, ParticipateRequest, ParticipateResponse, PhaseOrder,
    participate_request::Message as Said, participate_response::Message as Told,
};
use tokio::time::timeout;
use tonic::{Status, Streaming};

use crate::{
    api::shared::{context::Caller, error::ApiError, request::span, watch::QUIET},
    driver::Participation,
    recovery_status::phase_out,
};

/// Default deadline of a participant for each phase.
const DEADLINE: Duration = Duration::from_secs(30);
/// Allowed length of a participant's name, in bytes.
const NAME: RangeInclusive<usize> = 1..=128;

/// A program that takes part in recovery.
#[derive(Debug)]
pub(super) struct Program {
    caller: Caller,
    said: Streaming<ParticipateRequest>,
    part: Participation,
}

impl Program {
    /// Reads the program's description from the stream, and registers it as a participant.
    pub async fn join(caller: Caller, mut said: Streaming<ParticipateRequest>) -> Result<Self, Status> {
        let first = tokio::select! {
            () = caller.stopping.cancelled() => return Err(ApiError::Stopping.into()),
            first = said.message() => first?,
        };
        let Some(Said::Participant(participant)) = first.and_then(|first| first.message) else {
            return Err(ApiError::bad_request("participant", "must be the first message").into());
        };
        let about = about(participant)?;
        // Recovery of all services waits for this program (A15).
        if !about.isolate || about.deadline > DEADLINE {
            caller.require(Need::Right(Right::Operate))?;
        }
        let joined = caller.handle.join(about).await;
        let part = joined.map_err(|why| match ApiError::from(why) {
            ApiError::LimitReached { limit, .. } => ApiError::LimitReached { what: "participants", limit },
            other => other,
        })?;
        Ok(Self { caller, said, part })
    }

    /// Returns the stream of responses for the program.
    pub fn stream(self) -> impl Stream<Item = Result<ParticipateResponse, Status>> + Send {
        try_unfold(self, async |mut program| {
            let told = program.next().await?;
            program.caller.permit.review(0).await.map_err(ApiError::from)?;
            let header = program.caller.header();
            Ok(told.map(|told| (ParticipateResponse { header, message: Some(told) }, program)))
        })
    }

    /// Returns the next message for the program; none when the program has gone.
    async fn next(&mut self) -> Result<Option<Told>, Status> {
        loop {
            tokio::select! {
                () = self.caller.stopping.cancelled() => return Err(ApiError::Stopping.into()),
                said = self.said.message() => match said?.map(|said| said.message) {
                    None => return Ok(None),
                    Some(Some(Said::Done(done))) => {
                        let phase = phase(done.phase)?;
                        self.part.acknowledge(Epoch(done.epoch), phase).await;
                    }
                    Some(_) => {
                        return Err(ApiError::bad_request("message", "only `done` is allowed after the first message").into());
                    }
                },
                call = timeout(QUIET, self.part.next()) => return match call {
                    Err(_) => Ok(Some(Told::Bookmark(Bookmark {}))),
                    Ok(Some(call)) => Ok(Some(told(&call))),
                    Ok(None) => Err(ApiError::Stopping.into()),
                },
            }
        }
    }
}

fn told(call: &Call) -> Told {
    match call {
        Call::Phase { epoch, phase } => Told::Order(PhaseOrder { epoch: epoch.0, phase: phase_out(*phase).into() }),
        Call::Isolated { phase } => Told::Isolated(Isolated { phase: phase_out(*phase).into() }),
    }
}

fn phase(from: i32) -> Result<Phase, ApiError> {
    match v1::Phase::try_from(from) {
        Ok(v1::Phase::Prepare) => Ok(Phase::Prepare),
        Ok(v1::Phase::Recover) => Ok(Phase::Recover),
        Ok(v1::Phase::Resume) => Ok(Phase::Resume),
        Ok(v1::Phase::Unspecified) | Err(_) => Err(ApiError::bad_request("done.phase", "is not a known phase")),
    }
}

/// Parses a participant's description.
fn about(from: v1::Participant) -> Result<About, ApiError> {
    if !NAME.contains(&from.name.len()) {
        return Err(ApiError::bad_request("participant.name", "1 to 128 bytes are allowed"));
    }
    if !LEVEL.contains(&from.level) {
        return Err(ApiError::bad_request("participant.level", "0 to 1,000 are allowed"));
    }
    if from.requires.len() > MAX_LIST {
        return Err(ApiError::bad_request("participant.requires", "at most 64 names are allowed"));
    }
    let isolate = match from.late() {
        LatePolicy::Unspecified | LatePolicy::Isolate => true,
        LatePolicy::Wait => false,
    };
    let deadline = from.deadline.map(|time| span("participant.deadline", time)).transpose()?.unwrap_or(DEADLINE);
    if !TIMEOUT.contains(&deadline) {
        return Err(ApiError::bad_request("participant.deadline", "100 ms to 1 h are allowed"));
    }
    let name = |text: &String| {
        ServiceName::new(text).map_err(|why| ApiError::bad_request("participant.requires", why.to_string()))
    };
    let requires = from.requires.iter().map(name).collect::<Result<_, _>>()?;
    Ok(About { name: from.name.into(), level: from.level, requires, deadline, isolate })
}
