//! `quorate names`, `bind` and `watch`: list, bind and watch names.

use futures_util::StreamExt;
use quorate::NameWatchOptions;
use quorate::v1::{self, watch_names_response::Message};

use super::held_session::{HeldSession, NameGrant, with_session};
use crate::app::App;
use crate::args::{BindArgs, ListArgs, PrefixArgs};
use crate::failure::Failure;
use crate::formatting::{enum_name, escape};
use crate::json::{self, NameChange};
use crate::signals::until_interrupted;
use crate::text::coordination as text;
use crate::watch::with_warnings;

/// Lists bindings.
pub async fn list(mut app: App, args: ListArgs) -> Result<(), Failure> {
    let response = app.client.names_with(&args.prefix, args.lookup.options()).await;
    let response = response.map_err(|error| Failure::of_read(error, args.lookup.local))?;
    app.note_filtered(response.header.as_ref());
    Ok(app.out.show(&json::Names::from(&response), |paint| text::bindings(&response.bindings, paint))?)
}

/// Binds a name for as long as a command runs.
pub async fn bind(mut app: App, args: BindArgs) -> Result<(), Failure> {
    with_session(app.client.clone(), &args.session, "", args.wait, async |held| hold(&mut app, held, &args).await).await
}

async fn hold(app: &mut App, held: &mut HeldSession, args: &BindArgs) -> Result<(), Failure> {
    let subject = format!("name '{}'", escape(&args.name));
    let request = v1::BindNameRequest {
        path: args.name.clone(),
        value: args.value.clone().into_bytes(),
        shared: args.shared,
        ..<_>::default()
    };
    let v1::BindNameResponse { token, header, .. } = held.bind(&subject, request).await?;
    let grant = NameGrant { event: "bound", variable: "QUORATE_NAME", path: &args.name, token, header };
    held.hold_grant(app, &subject, grant, &args.command).await
}

/// Shows the existing bindings, then each change.
pub async fn watch(app: App, args: PrefixArgs) -> Result<(), Failure> {
    until_interrupted(follow(app, args.prefix)).await
}

async fn follow(mut app: App, prefix: String) -> Result<(), Failure> {
    let mut watch = with_warnings(app.client.watch_names(NameWatchOptions::new(prefix))?, app.out.format());
    while let Some(response) = watch.next().await {
        let v1::WatchNamesResponse { cursor, message, .. } = response?;
        match message {
            Some(Message::Snapshot(snapshot)) => show_snapshot(&mut app, &cursor, &snapshot)?,
            Some(Message::Bound(binding)) => show_change(&mut app, &cursor, &binding, None)?,
            Some(Message::Unbound(unbound)) => {
                let reason = enum_name::<v1::EndReason>(unbound.reason);
                show_change(&mut app, &cursor, &unbound.binding.unwrap_or_default(), Some(reason))?;
            }
            Some(Message::Bookmark(_)) | None => {}
        }
    }
    Ok(())
}

fn show_snapshot(app: &mut App, cursor: &str, snapshot: &v1::NameSnapshot) -> Result<(), Failure> {
    let reason = enum_name::<v1::SnapshotReason>(snapshot.reason);
    let bindings = Some(snapshot.bindings.iter().map(json::Binding::from).collect());
    let change = NameChange { event: "snapshot", cursor, reason: Some(reason), bindings, binding: None };
    Ok(app.out.show_line(&change, |paint| text::snapshot(snapshot, paint))?)
}

fn show_change(app: &mut App, cursor: &str, binding: &v1::Binding, unbound: Option<String>) -> Result<(), Failure> {
    let event = if unbound.is_some() { "unbound" } else { "bound" };
    let json_binding = Some(json::Binding::from(binding));
    let change = NameChange { event, cursor, reason: unbound.clone(), bindings: None, binding: json_binding };
    Ok(app.out.show_line(&change, |paint| text::binding_change(binding, unbound.as_deref(), paint) + "\n")?)
}
