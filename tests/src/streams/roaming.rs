//! A roaming stream reader: after every new event, it resumes with its cursor at the next agent.

use quorate::v1::{WatchEventsRequest, event::Kind, watch_events_response::Message};
use quorate_proto::v1::event_service_client::EventServiceClient;
use tokio::time::sleep;

use super::{RETRY_DELAY, SharedRecording, lock};

/// Reads forever, each event at another agent. Skips agents that do not respond.
pub(super) async fn read(apis: Vec<String>, recording: SharedRecording) {
    for api in apis.iter().cycle() {
        if let Err(error) = until_event(api, &recording).await {
            lock(&recording).record_end(error.to_string());
            sleep(RETRY_DELAY).await;
        }
    }
}

/// Reads until a new event arrives: a view, or any event after the first bookmark.
async fn until_event(api: &str, recording: &SharedRecording) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let mut client = EventServiceClient::connect(api.to_owned()).await?;
    let cursor = lock(recording).cursor().to_owned();
    let mut stream = client
        .watch_events(WatchEventsRequest { cursor, with_missed_views: true, ..Default::default() })
        .await?
        .into_inner();
    let mut live = false;
    while let Some(message) = stream.message().await? {
        let is_new = match &message.message {
            Some(Message::Event(event)) => live || matches!(event.kind, Some(Kind::View(_))),
            Some(Message::Bookmark(_)) => {
                live = true;
                false
            }
            Some(Message::Snapshot(_) | Message::Coordination(_) | Message::Recovery(_)) | None => false,
        };
        lock(recording).record(message);
        if is_new {
            return Ok(());
        }
    }
    Err("it was ended".into())
}
