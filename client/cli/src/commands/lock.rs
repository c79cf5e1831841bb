//! `quorate lock`: acquires or shows a lock.

use std::time::Duration;

use quorate::v1;

use super::held_session::{HeldSession, NameGrant, is_taken, with_session};
use crate::app::App;
use crate::args::LockArgs;
use crate::failure::Failure;
use crate::formatting::escape;
use crate::{json, text};

pub async fn run(mut app: App, args: LockArgs) -> Result<(), Failure> {
    if args.show {
        return show(&mut app, &args).await;
    }
    with_session(app.client.clone(), &args.session, "", args.wait.wait, async |held| hold(&mut app, held, &args).await)
        .await
}

async fn show(app: &mut App, args: &LockArgs) -> Result<(), Failure> {
    let response = app.client.lock_with(&args.name, args.lookup.options()).await;
    let response = response.map_err(|error| Failure::of_read(error, args.lookup.local))?;
    Ok(app.out.show(&json::Lock::from(&response), |paint| text::coordination::lock(&response, paint))?)
}

async fn hold(app: &mut App, held: &mut HeldSession, args: &LockArgs) -> Result<(), Failure> {
    let subject = format!("lock '{}'", escape(&args.name));
    let (session, client) = (held.session.clone(), app.client.clone());
    let wait_reason =
        async { client.lock(&args.name).await.ok().map(|lock| text::coordination::lock_wait_reason(&lock)) };
    let v1::AcquireLockResponse { token, header, .. } =
        held.wait_for(&subject, wait_reason, session.acquire(lock_claim(args))).await.map_err(map_taken)?;
    let grant = NameGrant { event: "held", variable: "QUORATE_LOCK", path: &args.name, token, header };
    held.hold_grant(app, &subject, grant, &args.command).await
}

fn lock_claim(args: &LockArgs) -> v1::LockClaim {
    let mode = match (args.shared, args.limit) {
        (true, _) => v1::NameMode::Shared,
        (false, Some(_)) => v1::NameMode::Counted,
        (false, None) => v1::NameMode::Exclusive,
    };
    v1::LockClaim {
        path: args.name.clone(),
        mode: mode.into(),
        limit: args.limit.unwrap_or_default(),
        value: args.value.clone().into_bytes(),
        delay: args.delay.and_then(|delay| delay.try_into().ok()),
        no_wait: args.no_wait || args.wait.wait == Some(Duration::ZERO),
    }
}

/// Turns the error for a held lock into `Failure::NameHeld`, which is an expected result of `--no-wait`.
fn map_taken(failure: Failure) -> Failure {
    match failure {
        Failure::Call(error) if is_taken(&error) => Failure::NameHeld(error),
        other => other,
    }
}
