//! `quorate value get`, `list`, `count` and `watch`.

use futures_util::StreamExt;
use quorate::ValueWatchOptions;
use quorate::v1::{self, watch_values_response::Message};

use crate::app::App;
use crate::args::values::{ReadArgs, SelectionArgs, WatchArgs};
use crate::failure::Failure;
use crate::formatting::{enum_name, escape};
use crate::json::{self, ValueChange};
use crate::text::values as text;
use crate::watch::with_warnings;

pub async fn get(mut app: App, path: &str, read: &ReadArgs) -> Result<(), Failure> {
    let response = app.client.value_with(path, read.options()).await;
    let value = response.map_err(|error| Failure::of_read(error, read.local))?.value;
    let value = value.ok_or_else(|| Failure::NotFound(format!("there is no value '{}'", escape(path))))?;
    if app.out.is_json() {
        app.out.json(&json::Value::from(&value))?;
        return Ok(());
    }
    Ok(app.out.bytes(&value.value)?)
}

pub async fn list(mut app: App, args: &SelectionArgs, paths_only: bool) -> Result<(), Failure> {
    let response = app.client.values_in(&args.range(), args.read.options().paths_only(paths_only)).await;
    let response = response.map_err(|error| Failure::of_read(error, args.read.local))?;
    app.note_filtered(response.header.as_ref());
    if paths_only {
        return Ok(app.out.show(&json::ValuePaths::from(&response), |_| text::paths(&response.values))?);
    }
    Ok(app.out.show(&json::Values::from(&response), |paint| text::values(&response.values, paint))?)
}

pub async fn count(mut app: App, args: &SelectionArgs) -> Result<(), Failure> {
    let response = app.client.count_values(&args.range(), args.read.options()).await;
    let v1::CountValuesResponse { header, count } =
        response.map_err(|error| Failure::of_read(error, args.read.local))?;
    app.note_filtered(header.as_ref());
    app.report(&json::ValueCount { header: header.as_ref().map(Into::into), count }, &count.to_string())
}

pub async fn watch(mut app: App, args: WatchArgs) -> Result<(), Failure> {
    if args.after_revision == Some(0) {
        app.out
            .warn("revision", "after revision 0, the watch starts with the current values, not with earlier changes");
    }
    let options = ValueWatchOptions::new(args.prefix.unwrap_or_default())
        .exact(args.exact)
        .with_previous(args.previous)
        .after_revision(args.after_revision.unwrap_or_default())
        .cursor(args.cursor.unwrap_or_default());
    let (mut watch, mut is_first) = (with_warnings(app.client.watch_values(options)?, app.out.format()), true);
    while let Some(response) = watch.next().await {
        let v1::WatchValuesResponse { header, cursor, message, previous, .. } = response?;
        if std::mem::take(&mut is_first) {
            app.note_filtered(header.as_ref());
        }
        let previous = previous.as_ref();
        let line = |event| ValueChange { event, cursor: &cursor, previous: previous.map(Into::into), ..<_>::default() };
        match message {
            Some(Message::Snapshot(snapshot)) => {
                let reason = Some(enum_name::<v1::SnapshotReason>(snapshot.reason));
                let values = Some(snapshot.values.iter().map(json::Value::from).collect());
                let change = ValueChange { reason, values, first: Some(snapshot.first), ..line("snapshot") };
                app.out.show_line(&change, |paint| text::snapshot(&snapshot, paint))?;
            }
            Some(Message::Put(value)) => {
                let change = ValueChange { value: Some((&value).into()), ..line("put") };
                app.out.show_line(&change, |paint| text::put(&value, previous, paint))?;
            }
            Some(Message::Deleted(deleted)) => {
                let (path, revision) = (Some(deleted.path.clone()), Some(deleted.revision));
                let change = ValueChange { path, revision, ..line("deleted") };
                app.out.show_line(&change, |paint| text::deleted(&deleted, previous, paint))?;
            }
            Some(Message::Bookmark(_)) | None => {}
        }
    }
    Ok(())
}
