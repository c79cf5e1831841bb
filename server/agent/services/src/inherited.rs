//! Finds the instances that earlier starts of the agent have left.

use std::{io, path::Path, sync::Arc};

use quorate_agent_definition as definition;
use quorate_core::types::{Slot, service::Service};
use quorate_processes::{Event, Instance, SweepOutcome, sweep};
use quorate_proto::v1;
use tokio::sync::mpsc;

use super::record::Record;

/// An instance that outlived the agent that started it.
#[derive(Debug)]
pub struct InheritedInstance {
    pub(super) slot: Slot,
    pub(super) run: u64,
    pub(super) service: Arc<Service>,
    pub(super) generation: u64,
    pub(super) level: u32,
    /// The runner of the instance, if it responds.
    pub(super) runner: Option<ConnectedRunner>,
}

/// Searches for instances that earlier starts of the agent have left, and returns all that may still run.
///
/// # Errors
/// Those of the file system. The agent must not start then, since it would report that nothing is left (F1).
pub async fn find_inherited(root: &Path) -> io::Result<Vec<InheritedInstance>> {
    let outcome = sweep(root).await.map_err(|error| {
        io::Error::new(
            error.kind(),
            format!("cannot look for services of earlier starts in {}: {error}", root.display()),
        )
    })?;
    let mut inherited = Vec::new();
    for (folder, outcome) in outcome {
        // A runner that cannot be reached may be in maintenance, so the primary decides when it ends.
        if matches!(&outcome, SweepOutcome::AdoptFailed(error) if error.unreachable_runner().is_some()) {
            inherited.extend(identify_by_name(&folder));
            continue;
        }
        let runner = match outcome {
            SweepOutcome::Running(instance, events) => Ok((instance, events)),
            SweepOutcome::Gone(_) => continue,
            SweepOutcome::Cleaned(_) => {
                tracing::warn!(folder = %folder.display(), "killed a service that had lost its runner");
                continue;
            }
            SweepOutcome::AdoptFailed(error) => Err(error.to_string()),
            SweepOutcome::CleanupFailed(error) => Err(error.to_string()),
        };
        let runner =
            runner.inspect_err(|error| tracing::error!(folder = %folder.display(), "a service may still run: {error}"));
        inherited.extend(identify(&folder, runner.ok()));
    }
    Ok(inherited)
}

/// A connected runner, and its events.
type ConnectedRunner = (Box<Instance>, mpsc::Receiver<Event>);

/// Returns the instance in a folder.
fn identify(folder: &Path, runner: Option<ConnectedRunner>) -> Option<InheritedInstance> {
    let stored = Record::read(folder).and_then(|record| {
        Some((record.slot()?, definition::decode(record.version, &record.definition()).ok()?, record))
    });
    if let Some((slot, service, Record { run, generation, level, .. })) = stored {
        return Some(InheritedInstance { slot, run, service: Arc::new(service), generation, level, runner });
    }
    identify_by_name(folder)
}

/// Identifies an instance by the name of its folder, and gives it a definition of version 0.
fn identify_by_name(folder: &Path) -> Option<InheritedInstance> {
    tracing::warn!(folder = %folder.display(), "files of an instance are lost or damaged, so it restarts, but not during maintenance");
    let (name, index) = folder.file_name()?.to_str()?.rsplit_once('.')?;
    let kind = Some(v1::service::Kind::Program(v1::Program { command: vec!["false".into()], ..<_>::default() }));
    let unknown = v1::Service { name: name.into(), kind, fencing: v1::Fencing::Required.into(), ..<_>::default() };
    let service = Arc::new(definition::parse(0, &unknown).ok()?);
    let slot = Slot { service: service.name.clone(), index: index.parse().ok()? };
    Some(InheritedInstance { slot, run: 0, service, generation: 0, level: 0, runner: None })
}
