//! `quorate free` and `quorate sessions end`: let operators release stuck names and sessions.

use quorate::v1::{Binding, FenceStage, Session};

use crate::app::App;
use crate::args::{FreeArgs, SessionsChange};
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::json::Freed;
use crate::standing::awaits_operator;
use crate::text::coordination as text;
use crate::words::{clean, short};

/// Warning about freeing a lock whose former holder may still run.
const RISK: &str = "If its program still runs, two programs may act on the same data.";

/// Frees one name, or all reserved names.
pub async fn run(app: App, args: FreeArgs) -> Result<(), Failure> {
    match &args.name {
        Some(name) => free(app, name, &args).await,
        None => free_all(app, args.yes).await,
    }
}

async fn free_all(mut app: App, yes: bool) -> Result<(), Failure> {
    let mut question =
        "All reserved locks, elections and names will be free at once. If former holders still run, two programs may \
         act on the same data."
            .to_owned();
    // The list is optional, so the command works without a primary, and without the right to see services.
    let recovery = app.recovery().await.unwrap_or_default();
    let manual = recovery.instances.iter().filter(|one| awaits_operator(one));
    let manual: Vec<_> = manual.map(|one| format!("{}/{}", one.service, one.instance)).collect();
    if !manual.is_empty() {
        let text = clean(&format!("this also confirms the manual failover of {}", manual.join(", ")));
        if yes {
            app.out.warn("manual_failover", &text);
        }
        question += &format!(" Note that {text}.");
    }
    confirm(&question, yes)?;
    app.client.end_reservation(None).await?;
    app.report(&Freed::default(), "nothing is reserved any more")
}

async fn free(mut app: App, name: &str, args: &FreeArgs) -> Result<(), Failure> {
    let (shown, known) = (clean(name), app.client.name(name).await?);
    if let Some(instance) = name.strip_prefix("_quorate/services/") {
        // The cluster database remembers a lost instance after its reservation has ended. The name's holder then only
        // waits for that instance.
        let nodes = app.recovery().await?.fencing;
        if nodes
            .iter()
            .any(|node| node.stage() != FenceStage::Member && node.instances.iter().any(|one| one == instance))
        {
            confirm(&question(&shown, &[], &[], false), args.yes)?;
            app.client.end_reservation(Some(name)).await?;
            return app.report(&Freed::new(Some(name), Vec::new(), None), &format!("'{shown}' is free"));
        }
    }
    if known.bindings.is_empty() && known.reserved_for.is_none() {
        let freed = Freed { path: Some(name.to_owned()), ..Freed::default() };
        return app.report(&freed, &format!("'{shown}' is free"));
    }
    let mut held = Vec::new();
    for binding in &known.bindings {
        held.push(app.client.session(&binding.session_id).await?.session.unwrap_or_default());
    }
    confirm(&question(&shown, &known.bindings, &held, args.release_now), args.yes)?;
    for session in &held {
        app.client.end_session(&session.session_id, args.release_now).await?;
    }
    if args.release_now || held.is_empty() {
        app.client.end_reservation(Some(name)).await?;
    }
    let reserved = app.client.name(name).await?.reserved_for;
    let text = match &reserved {
        Some(left) => {
            format!("'{shown}' is free in {}; until then, its former holder may still be running", short(left))
        }
        None => format!("'{shown}' is free"),
    };
    let session_ids = held.into_iter().map(|session| session.session_id).collect();
    app.report(&Freed::new(Some(name), session_ids, reserved.as_ref()), &text)
}

fn question(name: &str, bindings: &[Binding], sessions: &[Session], release_now: bool) -> String {
    if bindings.is_empty() {
        return format!("'{name}' is reserved for its former holder, and will be free at once. {RISK}");
    }
    let holders: Vec<_> = sessions.iter().map(text::session).collect();
    let when = if release_now {
        format!(" '{name}' is free at once. {RISK}")
    } else {
        " Their programs are notified and lose everything they hold.".to_owned()
    };
    format!("'{name}' is held by {}. These sessions will be ended.{when}", holders.join("; "))
}

/// Ends a session.
pub async fn end_session(mut app: App, change: SessionsChange) -> Result<(), Failure> {
    let SessionsChange::End { session_id, release_now, yes } = change;
    let session = app.client.session(&session_id).await?.session.unwrap_or_default();
    let risk = if release_now { format!(" Everything it holds is free at once. {RISK}") } else { String::new() };
    confirm(&format!("{} will be ended.{risk}", text::session(&session)), yes)?;
    app.client.end_session(&session_id, release_now).await?;
    let left = if release_now { None } else { session.ttl.filter(|_| !session.paths.is_empty()) };
    let text = match &left {
        Some(left) => {
            let after = short(left);
            format!("session {} has ended; everything it held is free after {after}", clean(&session_id))
        }
        None => format!("session {} has ended", clean(&session_id)),
    };
    app.report(&Freed::new(None, vec![session_id], left.as_ref()), &text)
}
