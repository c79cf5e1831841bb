//! The streams of calls of the mock agent. Unless a test scripts one, it refuses them as a proxy may.

use quorate::v1::{self, call_service_server::CallService};
use tonic::{Request, Status, Streaming};

use super::services::{Messages, Mock, Reply};

#[tonic::async_trait]
impl CallService for Mock {
    type StreamCallsStream = Messages<v1::StreamCallsResponse>;

    async fn stream_calls(&self, _: Request<Streaming<v1::StreamCallsRequest>>) -> Reply<Self::StreamCallsStream> {
        if self.0.streams.lock().unwrap().is_empty() {
            return Err(Status::unimplemented("no stream is scripted"));
        }
        self.watch("StreamCalls".to_owned(), &self.0.streams)
    }
}
