//! Checks that every cursor of a recording resumes on every running agent, with exactly the events that the recording lacked at
//! that point (E1).

use std::collections::BTreeSet;

use quorate::v1::{ListEventsRequest, SnapshotReason, event::Kind};

use super::{
    check::with_ancestors,
    recording::{Content, Recording},
};
use crate::{
    agent::Agent,
    cluster::Cluster,
    views::{History, ViewKey, id_of},
};

/// Returns the problems with the cursors of a recording. Skips the cursors from before history was dropped, which may not
/// resume.
pub(super) async fn check(name: &str, recording: &Recording, history: &History, cluster: &Cluster) -> Vec<String> {
    let mut problems = Vec::new();
    for (cursor, seen) in resume_points(recording, history) {
        let missing: BTreeSet<ViewKey> = history.keys().filter(|id| !seen.contains(id)).cloned().collect();
        for agent in cluster.agents().iter().filter(|agent| agent.is_running()) {
            if let Err(error) = check_resume(agent, &cursor, &missing).await {
                problems.push(format!("E1: a cursor of stream {name} after {seen:?}: on {}: {error}", agent.name()));
            }
        }
    }
    problems
}

/// Returns each distinct cursor of the recording, with the views seen up to it.
fn resume_points(recording: &Recording, history: &History) -> Vec<(String, BTreeSet<ViewKey>)> {
    let mut points: Vec<(String, BTreeSet<ViewKey>)> = Vec::new();
    let mut seen = BTreeSet::new();
    for entry in &recording.entries {
        match &entry.content {
            Content::Snapshot { reason: SnapshotReason::Resumed, .. } | Content::Ended(_) => {}
            Content::Snapshot { view, .. } => {
                points.clear();
                seen = with_ancestors(history, &view.as_ref().map(id_of));
            }
            Content::View(view) => {
                seen.insert(id_of(view));
            }
            Content::Started { .. } | Content::Stable(_) | Content::Bookmark => {}
        }
        if !entry.cursor.is_empty() && points.last().is_none_or(|(last, _)| *last != entry.cursor) {
            points.push((entry.cursor.clone(), seen.clone()));
        }
    }
    points
}

async fn check_resume(agent: &Agent, cursor: &str, missing: &BTreeSet<ViewKey>) -> Result<(), String> {
    let request = ListEventsRequest { cursor: cursor.to_owned(), ..ListEventsRequest::default() };
    let response = agent.client().list_events(request).await.map_err(|error| error.to_string())?;
    let mut reported = BTreeSet::new();
    for event in response.events {
        if let Some(Kind::View(view)) = event.kind {
            let id = id_of(&view);
            if !reported.insert(id.clone()) {
                return Err(format!("{id:?} is listed twice"));
            }
        }
    }
    match (response.history_dropped, reported == *missing) {
        (true, _) => Err("history was dropped".to_owned()),
        (false, false) => Err(format!("it leads to {reported:?}, missing are {missing:?}")),
        (false, true) => Ok(()),
    }
}
