//! Enters a barrier for a caller, with its session or with one that lasts for the call.

use std::time::Duration;

use quorate_core::{
    types::{Features, Path},
    wire::{Act, Denial, Departure, Done, Entrance, ParticipantId, Parties, Plan},
};
use quorate_proto::v1::{
    BarrierPlan, DeparturePolicy, EnterBarrierRequest, EnterBarrierResponse, GroupParties, MemberParties,
    RendezvousParties, barrier_plan,
};
use tokio::time::sleep;
use tonic::Extensions;

use crate::shared::{
    barriers,
    context::Caller,
    error::ApiError,
    implicit::{EndAction, ImplicitSession},
    leader::CoordinationResult,
    request::{claimable_path, label, parse_duration, request_id},
};

/// TTL of an implicit session, which lasts for one call.
const IMPLICIT_SESSION_TTL: Duration = Duration::from_secs(5);
/// Time that a caller gets to repeat its call at another agent, before its place is lost.
const RETRY_TIME: Duration = Duration::from_millis(1500);
/// Pause between two looks at whether the agent is stale, while the session is not renewed.
const STALENESS_INTERVAL: Duration = Duration::from_millis(100);

pub(super) async fn enter(
    caller: &Caller,
    request: EnterBarrierRequest,
    extensions: &Extensions,
) -> Result<EnterBarrierResponse, ApiError> {
    let (path, plan) = (claimable_path("path", &request.path)?, parse_plan(request.plan)?);
    let (participant, id) = (label("participant", &request.participant)?, request_id(&request.request_id)?);
    let is_rendezvous = matches!(plan.parties, Parties::Rendezvous { .. });
    if plan.stays_open {
        check_latch(caller, path.to_string()).await?;
    }
    let implicit = match request.session.as_str() {
        // These participants must live between their calls.
        "" if plan.double || is_rendezvous || matches!(plan.parties, Parties::Group { .. }) => {
            return Err(ApiError::Denied(Denial::NoSession));
        }
        "" => Some(
            ImplicitSession::open(caller, IMPLICIT_SESSION_TTL, "a call of EnterBarrier".into(), extensions).await?,
        ),
        _ => None,
    };
    let proof = implicit.as_ref().map_or_else(|| caller.session_proof(&request.session), |own| Ok(own.proof()))?;
    let needs_results = is_rendezvous || request.with_participants || !request.value.is_empty();
    caller.require_features(if needs_results { Features::BARRIER_RESULTS } else { Features::default() }).await?;
    let has_results = caller.uses_features(Features::BARRIER_RESULTS);
    let entrance = Entrance {
        path,
        plan,
        node: caller.info.identity.name.clone(),
        participant,
        generation: (request.generation > 0).then_some(request.generation),
        value: request.value.into(),
        call: (has_results && implicit.is_some()).then(|| id.clone().unwrap_or_default()),
        has_results,
    };
    let (own_id, path, plan) = (entrance.id(proof.0), entrance.path.clone(), entrance.plan.clone());
    let entered = match &implicit {
        Some(session) => wait_without_session(caller, session, entrance).await,
        None => caller.coordinate_queued(Some(proof), id, Act::Enter(entrance)).await,
    };
    let (done, revision) = match entered {
        Err(ApiError::Denied(Denial::OtherPlan)) => return Err(mismatch(caller, path, plan).await),
        entered => entered?,
    };
    let Done::Passed { generation, result } = done else {
        return Err(ApiError::Internal("unexpected response to EnterBarrier"));
    };
    let result = result.map(|result| barriers::result(&result, &own_id, request.with_participants));
    Ok(EnterBarrierResponse { header: caller.header_at_revision(revision), generation, result })
}

/// Returns the error for a plan that the barrier has refused, with the settings that differ in this agent's copy.
async fn mismatch(caller: &Caller, path: Path, plan: Plan) -> ApiError {
    let differences = caller
        .handle
        .inspect(move |node| Some(barriers::differences(&node.state()?.barrier(path.as_str())?.plan, &plan)))
        .await;
    match differences {
        Ok(Some(differences)) if !differences.is_empty() => ApiError::OtherPlan(differences.join("; ")),
        _ => ApiError::Denied(Denial::OtherPlan),
    }
}

/// Waits at the barrier for a call without a session. If the agent cannot go on, the place stays for a retry at another.
async fn wait_without_session(
    caller: &Caller,
    session: &ImplicitSession,
    entrance: Entrance,
) -> Result<CoordinationResult, ApiError> {
    let can_move = !matches!(entrance.id(session.proof().0), ParticipantId::Session(_));
    session.set_end_action(EndAction::CloseUnlessStale);
    let result = tokio::select! {
        result = answer_roll_calls(caller, session, entrance) => result,
        () = until_cut_off(caller, session), if can_move => Err(ApiError::OutcomeUnknown),
        () = caller.stopping.cancelled() => Err(ApiError::Stopping),
    };
    if matches!(result, Err(ApiError::Stopping | ApiError::OutcomeUnknown)) {
        session.set_end_action(EndAction::Expire);
    }
    result
}

/// Enters, and answers the barrier's roll calls for as long as the client is there (B2).
async fn answer_roll_calls(
    caller: &Caller,
    session: &ImplicitSession,
    entrance: Entrance,
) -> Result<CoordinationResult, ApiError> {
    loop {
        match caller.coordinate_queued(Some(session.proof()), None, Act::Enter(entrance.clone())).await? {
            (Done::Called { .. }, _) => session.ping_client().await,
            passed => return Ok(passed),
        }
    }
}

/// Returns when the agent is stale, and the session has only the time left that a retry at another agent needs.
async fn until_cut_off(caller: &Caller, session: &ImplicitSession) {
    loop {
        let spare = session.expiry().remaining().saturating_sub(RETRY_TIME);
        if spare.is_zero() && caller.header().is_some_and(|header| header.stale) {
            return;
        }
        sleep(spare.max(STALENESS_INTERVAL)).await;
    }
}

/// Refuses a new barrier with `stays_open` if the account has a limit of names. The barrier would outlast the
/// sessions that the limit counts.
async fn check_latch(caller: &Caller, path: String) -> Result<(), ApiError> {
    let is_limited = caller.permit.permission().is_some_and(|permission| permission.names > 0);
    if is_limited
        && caller.handle.inspect(move |node| node.state().is_none_or(|state| state.barrier(&path).is_none())).await?
    {
        let resource = "new barriers that stay open, for an account with a limit of names";
        return Err(ApiError::LimitReached { resource, limit: Some(0) });
    }
    Ok(())
}

fn parse_plan(plan: Option<BarrierPlan>) -> Result<Plan, ApiError> {
    let invalid = |field, problem: &str| ApiError::bad_request(field, problem.to_owned());
    let plan = plan.ok_or_else(|| invalid("plan", "is missing"))?;
    let departure = match plan.departure() {
        _ if matches!(plan.parties, Some(barrier_plan::Parties::Rendezvous(_))) => Departure::Wait,
        DeparturePolicy::Unspecified | DeparturePolicy::Abort => Departure::Abort,
        DeparturePolicy::Wait => Departure::Wait,
        DeparturePolicy::Shrink => Departure::Shrink,
    };
    let parties = match plan
        .parties
        .ok_or_else(|| invalid("plan.parties", "needs count, members, group or rendezvous"))?
    {
        barrier_plan::Parties::Count(0) => return Err(invalid("count", "must be 1 or more")),
        barrier_plan::Parties::Count(count) => Parties::Count(count),
        barrier_plan::Parties::Rendezvous(RendezvousParties { least, most, last_call }) => {
            if least == 0 || most < least {
                return Err(invalid("plan.rendezvous", "needs a least of 1 or more, and a most that is not below it"));
            }
            let last_call = parse_duration("plan.rendezvous.last_call", last_call.unwrap_or_default())?;
            Parties::Rendezvous { least, most, last_call }
        }
        barrier_plan::Parties::Members(MemberParties { labels }) => {
            let mut labels: Vec<_> = labels.into_iter().collect();
            labels.sort();
            for (key, value) in &labels {
                label("plan.members.labels", key)?;
                label("plan.members.labels", value)?;
            }
            Parties::Members { labels }
        }
        barrier_plan::Parties::Group(GroupParties { name, least }) => {
            if name.is_empty() {
                return Err(invalid("plan.group.name", "is missing"));
            }
            Parties::Group { name: label("plan.group.name", &name)?, least }
        }
    };
    let deadline = plan.deadline.map(|deadline| parse_duration("plan.deadline", deadline)).transpose()?;
    if deadline.is_some_and(|deadline| deadline.is_zero()) {
        return Err(invalid("plan.deadline", "must be more than 0; unset for no limit"));
    }
    if plan.stays_open && plan.is_double {
        return Err(invalid("plan.stays_open", "is not allowed together with is_double"));
    }
    Ok(Plan { parties, double: plan.is_double, departure, deadline, stays_open: plan.stays_open })
}
