//! `quorate names`, `bind` and `watch`: list, bind and watch names.

use futures_util::StreamExt;
use quorate::NameWatchOptions;
use quorate::v1::{self, watch_names_response::Message};

use super::held::{Grant, HeldSession, with_session};
use crate::app::App;
use crate::args::{BindArgs, PrefixArgs};
use crate::failure::Failure;
use crate::json::{self, NameChange};
use crate::signals::until_interrupted;
use crate::text::coordination as text;
use crate::watch::with_warnings;
use crate::words::{clean, word};

/// Lists bindings.
pub async fn list(mut app: App, args: PrefixArgs) -> Result<(), Failure> {
    let answer = app.client.names(&args.prefix).await?;
    app.note_filtered(answer.header.as_ref());
    Ok(app.out.show(&json::Names::from(&answer), |paint| text::bindings(&answer.bindings, paint))?)
}

/// Binds a name for as long as a command runs.
pub async fn bind(mut app: App, args: BindArgs) -> Result<(), Failure> {
    with_session(app.client.clone(), &args.session, "", args.wait, async |held| hold(&mut app, held, &args).await).await
}

async fn hold(app: &mut App, held: &mut HeldSession, args: &BindArgs) -> Result<(), Failure> {
    let what = format!("name '{}'", clean(&args.name));
    let request = v1::BindNameRequest {
        path: args.name.clone(),
        value: args.value.clone().into_bytes(),
        shared: args.shared,
        ..<_>::default()
    };
    let v1::BindNameResponse { token, header, .. } = held.bind(&what, request).await?;
    let grant = Grant { event: "bound", variable: "QUORATE_NAME", path: &args.name, token, header };
    held.keep(app, &what, grant, &args.command).await
}

/// Shows the existing bindings, then each change.
pub async fn watch(app: App, args: PrefixArgs) -> Result<(), Failure> {
    until_interrupted(follow(app, args.prefix)).await
}

async fn follow(mut app: App, prefix: String) -> Result<(), Failure> {
    let mut watch = with_warnings(app.client.watch_names(NameWatchOptions::new(prefix))?, app.out.format());
    while let Some(answer) = watch.next().await {
        let v1::WatchNamesResponse { cursor, message, .. } = answer?;
        match message {
            Some(Message::Snapshot(snapshot)) => show_snapshot(&mut app, &cursor, &snapshot)?,
            Some(Message::Bound(binding)) => show_change(&mut app, &cursor, &binding, None)?,
            Some(Message::Unbound(unbound)) => {
                let why = word::<v1::EndReason>(unbound.reason);
                show_change(&mut app, &cursor, &unbound.binding.unwrap_or_default(), Some(why))?;
            }
            Some(Message::Bookmark(_)) | None => {}
        }
    }
    Ok(())
}

fn show_snapshot(app: &mut App, cursor: &str, snapshot: &v1::NameSnapshot) -> Result<(), Failure> {
    let reason = word::<v1::SnapshotReason>(snapshot.reason);
    let bindings = Some(snapshot.bindings.iter().map(json::Binding::from).collect());
    let change = NameChange { event: "snapshot", cursor, reason: Some(reason), bindings, binding: None };
    Ok(app.out.show_line(&change, |paint| text::snapshot(snapshot, paint))?)
}

fn show_change(app: &mut App, cursor: &str, binding: &v1::Binding, unbound: Option<String>) -> Result<(), Failure> {
    let event = if unbound.is_some() { "unbound" } else { "bound" };
    let shown = Some(json::Binding::from(binding));
    let change = NameChange { event, cursor, reason: unbound.clone(), bindings: None, binding: shown };
    Ok(app.out.show_line(&change, |paint| text::change(binding, unbound.as_deref(), paint) + "\n")?)
}
