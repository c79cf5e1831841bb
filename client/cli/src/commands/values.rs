//! `quorate value`.

use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

use futures_util::StreamExt;
use quorate::ValueWatchOptions;
use quorate::v1::{self, value_edit::Edit, watch_values_response::Message};

use crate::app::App;
use crate::args::{ConditionArgs, PutArgs, TxnArgs, ValueAction, changed_at, held_under};
use crate::failure::Failure;
use crate::json::{self, ValueChange};
use crate::signals::until_interrupted;
use crate::text::values as text;
use crate::words::{clean, word};

/// Most bytes of a value.
const MOST: u64 = 1024 * 1024;

pub async fn run(app: App, action: ValueAction) -> Result<(), Failure> {
    match action {
        ValueAction::Get { path } => get(app, &path).await,
        ValueAction::Put(args) => put(app, args).await,
        ValueAction::Delete { path, conditions } => {
            let edit = v1::ValueEdit { path, edit: Some(Edit::Delete(true)) };
            change(app, vec![edit], Vec::new(), &conditions).await
        }
        ValueAction::List(args) => list(app, &args.prefix).await,
        ValueAction::Watch(args) => until_interrupted(watch(app, args.prefix)).await,
        ValueAction::Txn(args) => txn(app, args).await,
    }
}

/// Writes the bytes as they are: they may be a file.
async fn get(mut app: App, path: &str) -> Result<(), Failure> {
    let found = app.client.value(path).await?;
    let found = found.ok_or_else(|| Failure::NotFound(format!("there is no value '{}'", clean(path))))?;
    if app.out.is_json() {
        app.out.json(&json::Value::from(&found))?;
        return Ok(());
    }
    let mut out = io::stdout().lock();
    out.write_all(&found.value)?;
    if app.out.is_terminal() && !found.value.ends_with(b"\n") {
        out.write_all(b"\n")?;
    }
    Ok(out.flush()?)
}

async fn put(app: App, args: PutArgs) -> Result<(), Failure> {
    let value = match &args.file {
        Some(file) => read(file)?,
        None => args.value.unwrap_or_default().into_bytes(),
    };
    let revision = if args.if_absent { Some(0) } else { args.if_revision };
    let unchanged = revision.map(|revision| changed_at(&args.path, revision));
    let edit = v1::ValueEdit { path: args.path, edit: Some(Edit::Put(value)) };
    change(app, vec![edit], unchanged.into_iter().collect(), &args.conditions).await
}

async fn txn(app: App, args: TxnArgs) -> Result<(), Failure> {
    let put = |path: String, value| v1::ValueEdit { path, edit: Some(Edit::Put(value)) };
    let mut edits: Vec<_> = args.put.into_iter().map(|(path, value)| put(path, value.into_bytes())).collect();
    for (path, file) in args.put_file {
        edits.push(put(path, read(Path::new(&file))?));
    }
    edits.extend(args.delete.into_iter().map(|path| v1::ValueEdit { path, edit: Some(Edit::Delete(true)) }));
    let absent = args.if_absent.iter().map(|path| changed_at(path, 0));
    let conditions = args.unchanged.into_iter().chain(absent).collect();
    change(app, edits, conditions, &args.conditions).await
}

async fn change(
    mut app: App,
    edits: Vec<v1::ValueEdit>,
    mut conditions: Vec<v1::ValueCondition>,
    more: &ConditionArgs,
) -> Result<(), Failure> {
    conditions.extend(more.held.iter().cloned());
    if more.fenced {
        conditions.push(fence()?);
    }
    let made = app.client.change_values(v1::ChangeValuesRequest { conditions, edits, ..<_>::default() }).await?;
    Ok(app.out.show(&json::ChangedValues::from(&made), |_| text::changed(&made))?)
}

/// The lock or election that this command runs under.
fn fence() -> Result<v1::ValueCondition, Failure> {
    let variable = |name: &str| std::env::var(name).ok();
    let name = variable("QUORATE_LOCK").or_else(|| variable("QUORATE_ELECTION")).or_else(|| variable("QUORATE_NAME"));
    let missing = || {
        let text = "--fenced needs QUORATE_LOCK and QUORATE_TOKEN, as `quorate lock NAME -- COMMAND` sets them";
        Failure::Usage(text.to_owned())
    };
    let (name, token) = name.zip(variable("QUORATE_TOKEN")).ok_or_else(missing)?;
    held_under(&name, &token).map_err(Failure::Usage)
}

/// Reads a file, or standard input.
fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    let source: io::Result<Box<dyn Read>> = if path == Path::new("-") {
        Ok(Box::new(io::stdin()))
    } else {
        File::open(path).map(|file| Box::new(file) as _)
    };
    let read = source.and_then(|source| source.take(MOST + 1).read_to_end(&mut bytes));
    read.map_err(|why| Failure::Usage(format!("{}: {why}", path.display())))?;
    if bytes.len() as u64 > MOST {
        return Err(Failure::Usage(format!("{} has more than 1 MiB, the limit for a value", path.display())));
    }
    Ok(bytes)
}

async fn list(mut app: App, prefix: &str) -> Result<(), Failure> {
    let answer = app.client.values(prefix).await?;
    app.note_filtered(answer.header.as_ref());
    Ok(app.out.show(&json::Values::from(&answer), |paint| text::values(&answer.values, paint))?)
}

async fn watch(mut app: App, prefix: String) -> Result<(), Failure> {
    let mut watch = app.client.watch_values(ValueWatchOptions::new(prefix))?;
    while let Some(answer) = watch.next().await {
        let v1::WatchValuesResponse { cursor, message, .. } = answer?;
        match message {
            Some(Message::Snapshot(snapshot)) => {
                let reason = Some(word::<v1::SnapshotReason>(snapshot.reason));
                let values = Some(snapshot.values.iter().map(json::Value::from).collect());
                let change = ValueChange { reason, values, ..ValueChange::new("snapshot", &cursor) };
                app.out.show_line(&change, |paint| text::snapshot(&snapshot, paint))?;
            }
            Some(Message::Put(value)) => {
                let change = ValueChange { value: Some((&value).into()), ..ValueChange::new("put", &cursor) };
                app.out.show_line(&change, |paint| text::put(&value, paint))?;
            }
            Some(Message::Deleted(deleted)) => {
                let (path, revision) = (Some(deleted.path.clone()), Some(deleted.revision));
                let change = ValueChange { path, revision, ..ValueChange::new("deleted", &cursor) };
                app.out.show_line(&change, |paint| text::deleted(&deleted, paint))?;
            }
            Some(Message::Bookmark(_)) | None => {}
        }
    }
    Ok(())
}
