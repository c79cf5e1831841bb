//! `quorate value put`, `delete` and `txn`.

use std::collections::btree_map::{BTreeMap, Entry};
use std::io::Read;
use std::path::Path;

use quorate::{ValueRange, v1};

use crate::app::App;
use crate::args::values::{ConditionArgs, DeleteArgs, PutArgs, TxnArgs};
use crate::confirm::confirm;
use crate::edits::{self, changed_at};
use crate::export::MAX_VALUE_BYTES;
use crate::failure::Failure;
use crate::json::ChangedValues;
use crate::text::values as text;
use crate::{fences, files, progress};

pub async fn put(app: App, args: PutArgs) -> Result<(), Failure> {
    let value = match &args.file {
        Some(file) => read_value(file)?,
        None => args.value.unwrap_or_default().into_bytes(),
    };
    let mut conditions = held_conditions(&app, args.conditions).await?;
    let revision = if args.if_absent { Some(0) } else { args.if_revision };
    conditions.extend(revision.map(|revision| changed_at(&args.path, revision)));
    if args.ttl.is_none() && args.lease.is_none() {
        return change(app, conditions, vec![edits::put(args.path, value)]).await;
    }
    let (ttl, lease_id) = (args.ttl.and_then(|ttl| ttl.try_into().ok()), args.lease.unwrap_or_default());
    let request = v1::PutValueRequest { path: args.path, value, conditions, ttl, lease_id, ..<_>::default() };
    let response = app.client.put_value_with(request).await?;
    report(
        app,
        &ChangedValues {
            lease_id: Some(response.lease_id),
            ..ChangedValues::new(response.header, response.modified_revision, 1)
        },
    )
}

pub async fn delete(app: App, args: DeleteArgs) -> Result<(), Failure> {
    let path = args.path.unwrap_or_default();
    let mut conditions = held_conditions(&app, args.conditions).await?;
    let whole = if args.all { ValueRange::all() } else { ValueRange::prefix(&path) };
    let range = args.bounds.narrow(whole.clone());
    if range != whole && !args.prefix && !args.all {
        return Err(Failure::Usage("--start and --end need --prefix or --all".to_owned()));
    }
    if args.prefix && path.is_empty() {
        return Err(Failure::Usage("the prefix is empty: use --all to delete values of all prefixes".to_owned()));
    }
    if !args.prefix && !args.all {
        conditions.extend(args.if_revision.map(|revision| changed_at(&path, revision)));
        return change(app, conditions, vec![edits::delete(path)]).await;
    }
    if args.all {
        let which = if range == whole { "of the cluster" } else { "within these bounds, whatever their prefix is" };
        confirm(&format!("This deletes all values {which}."), args.yes)?;
    }
    let deletion = app.client.delete_values(&range, conditions);
    let response =
        progress::show(&app, deletion, || "waiting for the cluster to count and delete the values".to_owned()).await?;
    report(app, &ChangedValues::new(response.header, response.revision, response.deleted))
}

pub async fn txn(app: App, args: TxnArgs) -> Result<(), Failure> {
    let mut edits: Vec<_> =
        args.put.into_iter().map(|(path, value)| edits::put_leased(path, value, args.lease)).collect();
    // Standard input and pipes can be read only once.
    let mut contents = BTreeMap::new();
    for (path, file) in args.put_file {
        let file = Path::new(&file);
        let content = match contents.entry(files::identity(file).map_err(|error| files::unusable(file, error))?) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(new) => new.insert(read_value(file)?),
        };
        edits.push(edits::put_leased(path, content.clone(), args.lease));
    }
    edits.extend(args.delete.into_iter().map(edits::delete));
    let mut conditions = held_conditions(&app, args.conditions).await?;
    conditions.extend(args.unchanged);
    conditions.extend(args.if_absent.iter().map(|path| changed_at(path, 0)));
    change(app, conditions, edits).await
}

async fn change(app: App, conditions: Vec<v1::ValueCondition>, edits: Vec<v1::ValueEdit>) -> Result<(), Failure> {
    let response = app.client.change_values(v1::ChangeValuesRequest { conditions, edits, ..<_>::default() }).await?;
    report(app, &ChangedValues::new(response.header, response.revision, response.changed))
}

fn report(mut app: App, report: &ChangedValues) -> Result<(), Failure> {
    app.report(report, &text::change_summary(report.changed, report.revision, report.lease_id))
}

/// Returns the conditions on names.
async fn held_conditions(
    app: &App,
    ConditionArgs { fenced, allow_unchecked_grants, mut held }: ConditionArgs,
) -> Result<Vec<v1::ValueCondition>, Failure> {
    if fenced {
        held.extend(fences::conditions(app, allow_unchecked_grants).await?);
    }
    Ok(held)
}

/// Reads a file, or standard input.
fn read_value(path: &Path) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    let read = files::open(path).and_then(|source| source.take(MAX_VALUE_BYTES as u64 + 1).read_to_end(&mut bytes));
    if read.map_err(|error| files::unusable(path, error))? > MAX_VALUE_BYTES {
        return Err(Failure::Usage(format!("{} has more than 1 MiB, the limit for a value", path.display())));
    }
    Ok(bytes)
}
