//! `quorate barrier`: enters, lists, shows and closes barriers.

use quorate::{
    Client, SessionOptions,
    v1::{self, barrier_plan::Parties},
};

use super::held_session::{HeldSession, SESSION_ID_VARIABLE, with_session};
use crate::app::App;
use crate::args::{BarrierAction, EnterArgs};
use crate::failure::Failure;
use crate::formatting::escape;
use crate::job::exec_command;
use crate::{json, text};

pub async fn run(mut app: App, action: BarrierAction) -> Result<(), Failure> {
    match action {
        BarrierAction::Enter(args) => enter(app, args).await,
        BarrierAction::List(args) => {
            let response = app.client.barriers_with(&args.prefix, args.lookup.options()).await;
            let response = response.map_err(|error| Failure::of_read(error, args.lookup.local))?;
            app.note_filtered(response.header.as_ref());
            show(&mut app, response.header.as_ref(), &response.barriers)
        }
        BarrierAction::Close { name } => close(app, &name).await,
        BarrierAction::Show { name, lookup } => {
            let response = app.client.barrier_with(&name, lookup.options()).await;
            let response = response.map_err(|error| Failure::of_read(error, lookup.local))?;
            show(&mut app, response.header.as_ref(), response.barrier.as_slice())
        }
    }
}

fn show(app: &mut App, header: Option<&v1::ResponseHeader>, barriers: &[v1::Barrier]) -> Result<(), Failure> {
    Ok(app.out.show(&json::Barriers::new(header, barriers), |paint| text::coordination::barriers(barriers, paint))?)
}

/// Closes an open barrier, so that later participants wait again.
async fn close(mut app: App, path: &str) -> Result<(), Failure> {
    let response = app.client.barrier(path).await?;
    if response.barrier.is_some_and(|barrier| barrier.open) {
        let session = app.client.open_session(SessionOptions::new().label("quorate barrier close")).await?;
        let closed = session.abort_barrier(path, "closed").await;
        session.close().await?;
        closed?;
    }
    app.report(&json::ClosedBarrier { path, open: false }, &format!("barrier '{}' is closed", escape(path)))
}

/// Enters a barrier. With a double barrier, the session lasts while the command runs. Otherwise it ends before the
/// command starts.
async fn enter(mut app: App, args: EnterArgs) -> Result<(), Failure> {
    let group = args.group.clone().unwrap_or_default();
    let mut env = Vec::new();
    with_session(app.client.clone(), &args.session, &group, args.wait.wait, async |held| {
        env = await_participants(&mut app, held, &args).await?;
        if args.double { run_and_leave(&app.client, held, &args, &env).await } else { Ok(()) }
    })
    .await?;
    if args.double || args.command.is_empty() { Ok(()) } else { Err(exec_command(&args.command, &env)) }
}

/// Waits until all participants have arrived. Returns the environment variables for the command.
async fn await_participants(
    app: &mut App,
    held: &mut HeldSession,
    args: &EnterArgs,
) -> Result<Vec<(&'static str, String)>, Failure> {
    let subject = subject(args);
    let (session, client) = (held.session.clone(), app.client.clone());
    let request = v1::EnterBarrierRequest {
        path: args.name.clone(),
        plan: Some(plan(args)),
        participant: args.participant.clone(),
        ..<_>::default()
    };
    let enter = session.enter_barrier_with(request);
    let response = held.wait_for(&subject, describe_missing(&client, &args.name), enter).await?;
    if args.command.is_empty() {
        let generation = Some(response.generation);
        let report = json::GrantOutput { generation, ..json::GrantOutput::new("passed", &args.name, &session) };
        app.report_line(&report, &format!("{subject} was passed, generation {}", response.generation))?;
    }
    Ok(vec![
        ("QUORATE_BARRIER", args.name.clone()),
        ("QUORATE_GENERATION", response.generation.to_string()),
        (SESSION_ID_VARIABLE, session.id().to_owned()),
    ])
}

/// Runs the command inside the barrier, then leaves together with the other participants, even if the command failed.
async fn run_and_leave(
    client: &Client,
    held: &mut HeldSession,
    args: &EnterArgs,
    env: &[(&'static str, String)],
) -> Result<(), Failure> {
    let result = held.hold(&subject(args), &args.command, env).await;
    if matches!(result, Err(Failure::Lost(_))) {
        return result;
    }
    let session = held.session.clone();
    let leave = session.leave_barrier(&args.name);
    held.wait_for(&format!("all participants to leave {}", subject(args)), describe_missing(client, &args.name), leave)
        .await?;
    result
}

/// Describes the participants that have not arrived, or not left.
async fn describe_missing(client: &Client, path: &str) -> Option<String> {
    let barrier = client.barrier(path).await.ok()?.barrier?;
    Some(format!("missing {}", text::coordination::missing_participants(&barrier)))
}

fn subject(args: &EnterArgs) -> String {
    format!("barrier '{}'", escape(&args.name))
}

fn plan(args: &EnterArgs) -> v1::BarrierPlan {
    let members =
        |labels: &Vec<_>| Parties::Members(v1::MemberParties { labels: labels.iter().flatten().cloned().collect() });
    let group = |name: &String| Parties::Group(v1::GroupParties { name: name.clone(), least: args.least });
    let parties = args
        .count
        .map(Parties::Count)
        .or_else(|| args.members.as_ref().map(members))
        .or_else(|| args.group.as_ref().map(group));
    v1::BarrierPlan {
        parties,
        is_double: args.double,
        departure: v1::DeparturePolicy::from(args.departure).into(),
        deadline: args.deadline.and_then(|deadline| deadline.try_into().ok()),
        stays_open: args.stays_open,
    }
}
