//! `quorate barrier`: enters, lists, shows and closes barriers.

use std::os::unix::ffi::OsStringExt;
use std::time::Duration;

use quorate::{
    Client, Error, SessionOptions,
    v1::{self, barrier_plan::Parties},
};
use tokio::time::timeout;

use super::held_session::{HeldSession, SESSION_ID_VARIABLE, with_session};
use crate::app::App;
use crate::args::{BarrierAction, EnterArgs};
use crate::failure::Failure;
use crate::formatting::escape;
use crate::job::exec_command;
use crate::output::Paint;
use crate::{json, text};

/// Time to ask who is missing, after a wait has timed out.
const DESCRIBE_TIMEOUT: Duration = Duration::from_millis(500);

pub async fn run(mut app: App, action: BarrierAction) -> Result<(), Failure> {
    match action {
        BarrierAction::Enter(args) => enter(app, *args).await,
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

/// Enters a barrier. With a double barrier or a rendezvous, the session lasts while the command runs. Otherwise it ends
/// before the command starts.
async fn enter(mut app: App, args: EnterArgs) -> Result<(), Failure> {
    let group = args.group.clone().unwrap_or_default();
    let stays = !args.command.is_empty() && (args.double || args.most.is_some());
    let mut env = Vec::new();
    with_session(app.client.clone(), &args.session, &group, args.wait.wait, async |held| {
        env = await_participants(&mut app, held, &args).await?;
        if stays { run_inside(&app, held, &args, &env).await } else { Ok(()) }
    })
    .await?;
    if stays || args.command.is_empty() { Ok(()) } else { Err(exec_command(&args.command, &env)) }
}

/// Waits until all participants have arrived. Returns the environment variables for the command.
async fn await_participants(
    app: &mut App,
    held: &mut HeldSession,
    args: &EnterArgs,
) -> Result<Vec<(&'static str, String)>, Failure> {
    let session = held.session.clone();
    let request = v1::EnterBarrierRequest {
        path: args.name.clone(),
        plan: Some(plan(args)),
        participant: args.participant.clone(),
        generation: args.generation.unwrap_or_default(),
        value: args.value.clone().unwrap_or_default().into_vec(),
        with_participants: args.value.is_some(),
        ..<_>::default()
    };
    let enter = session.enter_barrier_with(request);
    let v1::EnterBarrierResponse { generation, result, .. } =
        wait(&app.client, held, &subject(args), args, enter).await?;
    if args.value.is_some() && result.is_none() {
        return Err(Failure::Incomplete(format!(
            "generation {generation} was passed long ago, and its values are gone"
        )));
    }
    if args.command.is_empty() {
        let report = json::GrantOutput {
            generation: Some(generation),
            token: result.as_ref().and_then(|result| result.token.as_ref()).map(Into::into),
            result: result.as_ref().map(Into::into),
            ..json::GrantOutput::new("passed", &args.name, &session)
        };
        let text = |paint| passed_text(args, generation, result.as_ref(), paint);
        app.out.show_line(&report, text).map_err(Failure::ResultNotWritten)?;
    }
    let always = [
        ("QUORATE_BARRIER", args.name.clone()),
        ("QUORATE_GENERATION", generation.to_string()),
        (SESSION_ID_VARIABLE, session.id().to_owned()),
    ];
    Ok(always.into_iter().chain(result_variables(&result.unwrap_or_default())).collect())
}

fn passed_text(args: &EnterArgs, generation: u64, result: Option<&v1::BarrierResult>, paint: Paint) -> String {
    let mut text = format!("{} was passed, generation {generation}", subject(args));
    let Some(result) = result else { return text + "\n" };
    text.extend(result.rank.map(|rank| format!(", rank {rank} of {}", result.size)));
    if !result.absent.is_empty() {
        text += &format!(", without {}", text::coordination::absent_participants(&result.absent));
    }
    text.push('\n');
    text.extend(args.value.is_some().then(|| text::coordination::barrier_participants(&result.participants, paint)));
    text
}

/// The variables of a result. One that does not apply is empty, so that the command does not inherit another.
fn result_variables(result: &v1::BarrierResult) -> [(&'static str, String); 4] {
    let participants: Vec<json::BarrierParticipant> = result.participants.iter().map(Into::into).collect();
    [
        ("QUORATE_BARRIER_TOKEN", result.token.map(|token| text::coordination::token(Some(&token)))),
        ("QUORATE_RANK", result.rank.map(|rank| rank.to_string())),
        ("QUORATE_SIZE", (result.size > 0).then(|| result.size.to_string())),
        ("QUORATE_PARTICIPANTS", (!participants.is_empty()).then(|| serde_json::json!(participants).to_string())),
    ]
    .map(|(name, value)| (name, value.unwrap_or_default()))
}

/// Runs the command as a participant. At a double barrier, then leaves with the others, or aborts if it failed (B5).
async fn run_inside(
    app: &App,
    held: &mut HeldSession,
    args: &EnterArgs,
    env: &[(&'static str, String)],
) -> Result<(), Failure> {
    let result = held.hold(&subject(args), &args.command, env).await;
    let session = held.session.clone();
    match result {
        Ok(()) if args.double => {
            let subject = format!("all participants to leave {}", subject(args));
            let left = wait(&app.client, held, &subject, args, session.leave_barrier(&args.name)).await?;
            if !left.absent.is_empty() {
                app.out.warn(
                    "absent",
                    &format!("ended inside the barrier: {}", text::coordination::absent_participants(&left.absent)),
                );
            }
            Ok(())
        }
        Err(failure) if args.double && !matches!(failure, Failure::Lost(_)) => {
            // Another participant may have broken the generation first. This command's failure is the one to report.
            drop(session.abort_barrier(&args.name, "its command failed").await);
            Err(failure)
        }
        result => result,
    }
}

/// Waits for the other participants. After a timeout, the error names those that are missing.
async fn wait<T>(
    client: &Client,
    held: &mut HeldSession,
    subject: &str,
    args: &EnterArgs,
    call: impl Future<Output = Result<T, Error>>,
) -> Result<T, Failure> {
    let mut call = std::pin::pin!(call);
    match held.wait_for(subject, describe_missing(client, &args.name), &mut call).await {
        Err(Failure::NotGranted(text)) => {
            let missing = timeout(DESCRIBE_TIMEOUT, describe_missing(client, &args.name)).await.ok().flatten();
            Err(Failure::NotGranted(missing.map_or_else(|| text.clone(), |missing| format!("{text}; {missing}"))))
        }
        result => result,
    }
}

/// Describes the participants that have not arrived, or not left.
async fn describe_missing(client: &Client, path: &str) -> Option<String> {
    let barrier = client.barrier(path).await.ok()?.barrier.filter(|barrier| barrier.missing > 0)?;
    Some(format!("missing {}", text::coordination::missing_participants(&barrier)))
}

fn subject(args: &EnterArgs) -> String {
    format!("barrier '{}'", escape(&args.name))
}

fn plan(args: &EnterArgs) -> v1::BarrierPlan {
    let members =
        |labels: &Vec<_>| Parties::Members(v1::MemberParties { labels: labels.iter().flatten().cloned().collect() });
    let (least, last_call) = (args.least.unwrap_or(1), args.last_call.and_then(|span| span.try_into().ok()));
    let group = |name: &String| Parties::Group(v1::GroupParties { name: name.clone(), least });
    let parties = args
        .count
        .map(Parties::Count)
        .or_else(|| args.members.as_ref().map(members))
        .or_else(|| args.group.as_ref().map(group))
        .or_else(|| args.most.map(|most| Parties::Rendezvous(v1::RendezvousParties { least, most, last_call })));
    v1::BarrierPlan {
        parties,
        is_double: args.double,
        departure: v1::DeparturePolicy::from(args.departure).into(),
        deadline: args.deadline.and_then(|deadline| deadline.try_into().ok()),
        stays_open: args.stays_open,
    }
}
