//! `quorate barrier`: enters, lists, shows and closes barriers.

use quorate::{
    Client, SessionOptions,
    v1::{self, barrier_plan::Parties},
};

use super::held::{HeldSession, SESSION, with_session};
use crate::app::App;
use crate::args::{BarrierAction, EnterArgs};
use crate::failure::Failure;
use crate::job::become_command;
use crate::words::clean;
use crate::{json, text};

pub async fn run(mut app: App, action: BarrierAction) -> Result<(), Failure> {
    match action {
        BarrierAction::Enter(args) => enter(app, args).await,
        BarrierAction::List(args) => {
            let answer = app.client.barriers(&args.prefix).await?;
            app.note_filtered(answer.header.as_ref());
            show(&mut app, answer.header.as_ref(), &answer.barriers)
        }
        BarrierAction::Close { name } => close(app, &name).await,
        BarrierAction::Show { name } => {
            let answer = app.client.barrier(&name).await?;
            show(&mut app, answer.header.as_ref(), answer.barrier.as_slice())
        }
    }
}

fn show(app: &mut App, header: Option<&v1::ResponseHeader>, barriers: &[v1::Barrier]) -> Result<(), Failure> {
    Ok(app.out.show(&json::Barriers::new(header, barriers), |paint| text::coordination::barriers(barriers, paint))?)
}

/// Closes an open barrier, so that later participants wait again.
async fn close(mut app: App, path: &str) -> Result<(), Failure> {
    let answer = app.client.barrier(path).await?;
    if answer.barrier.is_some_and(|barrier| barrier.open) {
        let session = app.client.open_session(SessionOptions::new().label("quorate barrier close")).await?;
        let closed = session.abort_barrier(path, "closed").await;
        session.close().await?;
        closed?;
    }
    app.report(&json::Closed { path, open: false }, &format!("barrier '{}' is closed", clean(path)))
}

/// Enters a barrier. With a double barrier, the session lasts while the command runs. Otherwise it ends before the
/// command starts.
async fn enter(mut app: App, args: EnterArgs) -> Result<(), Failure> {
    let group = args.group.clone().unwrap_or_default();
    let mut env = Vec::new();
    with_session(app.client.clone(), &args.session, &group, args.wait.wait, async |held| {
        env = pass(&mut app, held, &args).await?;
        if args.double { stay(&app.client, held, &args, &env).await } else { Ok(()) }
    })
    .await?;
    if args.double || args.command.is_empty() { Ok(()) } else { Err(become_command(&args.command, &env)) }
}

/// Waits until all participants have arrived. Returns the environment variables for the command.
async fn pass(app: &mut App, held: &mut HeldSession, args: &EnterArgs) -> Result<Vec<(&'static str, String)>, Failure> {
    let what = what(args);
    let (session, client) = (held.session.clone(), app.client.clone());
    let request = v1::EnterBarrierRequest {
        path: args.name.clone(),
        plan: Some(plan(args)),
        participant: args.participant.clone(),
        ..<_>::default()
    };
    let enter = session.enter_barrier_with(request);
    let passed = held.wait_for(&what, missing(&client, &args.name), enter).await?;
    if args.command.is_empty() {
        let generation = Some(passed.generation);
        let told = json::Held { generation, ..json::Held::new("passed", &args.name, &session) };
        app.report_line(&told, &format!("{what} was passed, generation {}", passed.generation))?;
    }
    Ok(vec![
        ("QUORATE_BARRIER", args.name.clone()),
        ("QUORATE_GENERATION", passed.generation.to_string()),
        (SESSION, session.id().to_owned()),
    ])
}

/// Runs the command inside the barrier, then leaves together with the other participants, even if the command failed.
async fn stay(
    client: &Client,
    held: &mut HeldSession,
    args: &EnterArgs,
    env: &[(&'static str, String)],
) -> Result<(), Failure> {
    let ended = held.hold(&what(args), &args.command, env).await;
    if matches!(ended, Err(Failure::Lost(_))) {
        return ended;
    }
    let session = held.session.clone();
    let leave = session.leave_barrier(&args.name);
    held.wait_for(&format!("all participants to leave {}", what(args)), missing(client, &args.name), leave).await?;
    ended
}

/// Describes the participants that have not arrived, or not left.
async fn missing(client: &Client, path: &str) -> Option<String> {
    let barrier = client.barrier(path).await.ok()?.barrier?;
    Some(format!("missing {}", text::coordination::missing(&barrier)))
}

fn what(args: &EnterArgs) -> String {
    format!("barrier '{}'", clean(&args.name))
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
