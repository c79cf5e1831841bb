//! `quorate free` and `quorate sessions end`: let operators release stuck names and sessions.

use quorate::v1::{Binding, FenceStage, Session};

use crate::app::App;
use crate::args::{FreeArgs, SessionsChange};
use crate::confirm::confirm;
use crate::failure::Failure;
use crate::formatting::{duration_text, escape};
use crate::json::FreeOutput;
use crate::risk::{self, Risk};
use crate::service_status::awaits_operator;
use crate::text::coordination as text;

/// Warning about freeing a lock whose former holder may still run.
const RISK_WARNING: &str = "If its program still runs, two programs may act on the same data.";

/// Frees one name, or all reserved names.
pub async fn run(app: App, args: FreeArgs) -> Result<(), Failure> {
    match &args.name {
        Some(name) => free(app, name, &args).await,
        None => free_all(app, &args).await,
    }
}

async fn free_all(mut app: App, args: &FreeArgs) -> Result<(), Failure> {
    let mut question =
        "All reserved locks, elections and names will be free at once. If former holders still run, two programs may \
         act on the same data."
            .to_owned();
    // The command also works without a primary, and without the right to see services.
    let manual = app.recovery().await.map_or_else(
        |_| vec!["any service, since they cannot be listed".to_owned()],
        |recovery| {
            let manual = recovery.instances.iter().filter(|instance| awaits_operator(instance));
            manual.map(|instance| format!("{}/{}", instance.service, instance.instance)).collect()
        },
    );
    if !manual.is_empty() {
        let text = escape(&format!("this also confirms the manual failover of {}", manual.join(", ")));
        question += &format!(" Note that {text}.");
        let (flag, is_accepted) = ("--confirm-manual-failover", args.confirm_manual_failover);
        let risk = args.yes.then_some(Risk { kind: "manual_failover", text, flag, is_accepted });
        risk::check(&app.out, "nothing was freed", risk)?;
    }
    confirm(&question, args.yes)?;
    app.client.end_reservation(None).await?;
    app.report(&FreeOutput::default(), "nothing is reserved any more")
}

async fn free(mut app: App, name: &str, args: &FreeArgs) -> Result<(), Failure> {
    let (display_name, response) = (escape(name), app.client.name(name).await?);
    if let Some(instance) = name.strip_prefix("_quorate/services/") {
        // The cluster database remembers a lost instance after its reservation has ended. The name's holder then only
        // waits for that instance.
        let nodes = app.recovery().await?.fencing;
        if nodes.iter().any(|node| {
            node.stage() != FenceStage::Member && node.instances.iter().any(|name_on_node| name_on_node == instance)
        }) {
            confirm(&confirmation_prompt(&display_name, &[], &[], false), args.yes)?;
            app.client.end_reservation(Some(name)).await?;
            return app.report(&FreeOutput::new(Some(name), Vec::new(), None), &format!("'{display_name}' is free"));
        }
    }
    if response.bindings.is_empty() && response.reserved_for.is_none() {
        let freed = FreeOutput { path: Some(name.to_owned()), ..FreeOutput::default() };
        return app.report(&freed, &format!("'{display_name}' is free"));
    }
    let mut sessions = Vec::new();
    for binding in &response.bindings {
        sessions.push(app.client.session(&binding.session_id).await?.session.unwrap_or_default());
    }
    confirm(&confirmation_prompt(&display_name, &response.bindings, &sessions, args.release_now), args.yes)?;
    for session in &sessions {
        app.client.end_session(&session.session_id, args.release_now).await?;
    }
    if args.release_now || sessions.is_empty() {
        app.client.end_reservation(Some(name)).await?;
    }
    let reserved = app.client.name(name).await?.reserved_for;
    let text = match &reserved {
        Some(remaining) => {
            format!(
                "'{display_name}' is free in {}; until then, its former holder may still be running",
                duration_text(remaining)
            )
        }
        None => format!("'{display_name}' is free"),
    };
    let session_ids = sessions.into_iter().map(|session| session.session_id).collect();
    app.report(&FreeOutput::new(Some(name), session_ids, reserved.as_ref()), &text)
}

fn confirmation_prompt(name: &str, bindings: &[Binding], sessions: &[Session], release_now: bool) -> String {
    if bindings.is_empty() {
        return format!("'{name}' is reserved for its former holder, and will be free at once. {RISK_WARNING}");
    }
    let holders: Vec<_> = sessions.iter().map(text::session).collect();
    let effect = if release_now {
        format!(" '{name}' is free at once. {RISK_WARNING}")
    } else {
        " Their programs are notified and lose everything they hold.".to_owned()
    };
    format!("'{name}' is held by {}. These sessions will be ended.{effect}", holders.join("; "))
}

/// Ends a session.
pub async fn end_session(mut app: App, change: SessionsChange) -> Result<(), Failure> {
    let SessionsChange::End { session_id, release_now, yes } = change;
    let session = app.client.session(&session_id).await?.session.unwrap_or_default();
    let risk =
        if release_now { format!(" Everything it holds is free at once. {RISK_WARNING}") } else { String::new() };
    confirm(&format!("{} will be ended.{risk}", text::session(&session)), yes)?;
    app.client.end_session(&session_id, release_now).await?;
    let remaining = if release_now { None } else { session.ttl.filter(|_| !session.paths.is_empty()) };
    let text = match &remaining {
        Some(remaining) => {
            let after = duration_text(remaining);
            format!("session {} has ended; everything it held is free after {after}", escape(&session_id))
        }
        None => format!("session {} has ended", escape(&session_id)),
    };
    app.report(&FreeOutput::new(None, vec![session_id], remaining.as_ref()), &text)
}
