//! `quorate value`: reads and changes durable values.

mod change;
mod lease;
mod read;
mod transfer;

use super::etcd;
use crate::app::App;
use crate::args::values::ValueAction;
use crate::failure::Failure;
use crate::signals::until_interrupted;

pub async fn run(app: App, action: ValueAction) -> Result<(), Failure> {
    match action {
        ValueAction::Get { path, read, etcd: true } => etcd::get(app, &path, &read).await,
        ValueAction::List { selection, paths_only, etcd: true } => etcd::list(app, &selection, paths_only).await,
        ValueAction::Count { selection, etcd: true } => etcd::count(app, &selection).await,
        ValueAction::CopyEtcd(args) => etcd::copy(app, args).await,
        ValueAction::Get { path, read, .. } => read::get(app, &path, &read).await,
        ValueAction::List { selection, paths_only, .. } => read::list(app, &selection, paths_only).await,
        ValueAction::Count { selection, .. } => read::count(app, &selection).await,
        ValueAction::Watch(args) => until_interrupted(read::watch(app, args)).await,
        ValueAction::Put(args) => change::put(app, args).await,
        ValueAction::Delete(args) => change::delete(app, args).await,
        ValueAction::Txn(args) => change::txn(app, args).await,
        ValueAction::Lease(action) => lease::run(app, action).await,
        ValueAction::Export(args) => transfer::export(app, args).await,
        ValueAction::Import(args) => transfer::import(app, args).await,
    }
}
