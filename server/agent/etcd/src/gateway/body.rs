//! Reads the messages of a request's body, within the limits of the API.

use futures_util::{StreamExt, stream, stream::BoxStream};
use http_body_util::BodyExt;
use prost_reflect::{DynamicMessage, MessageDescriptor, MethodDescriptor};
use quorate_agent_api::{RequestLimitLayer, Reservation};
use serde::de::IgnoredAny;
use tokio::time::timeout;
use tonic::{Code, Status, body::Body};

use super::json::parse;
use crate::error::etcd_error;

/// Maximum size of a single request in bytes: the largest message in base64, with white space.
const MAX_BODY_BYTES: usize = 4 * 1024 * 1024;
/// Maximum size of one message of a stream, in bytes.
const MAX_STREAM_MESSAGE_BYTES: usize = 64 * 1024;

/// Returns the messages of a body. The first one is checked at once. A later one that is invalid ends the requests of the stream.
pub async fn messages(
    body: Body,
    method: &MethodDescriptor,
    limit: &RequestLimitLayer,
) -> Result<BoxStream<'static, DynamicMessage>, Status> {
    let mut reader =
        BodyReader { body, kind: method.input(), buffer: Vec::new(), start: 0, memory: limit.reservation() };
    let is_stream = method.is_client_streaming();
    let first = async { if is_stream { reader.next_message().await } else { reader.only_message().await.map(Some) } };
    let late =
        |_| Status::deadline_exceeded("the request did not arrive in time (limits.handshake_timeout of the agent)");
    let first = timeout(limit.read_timeout(), first).await.map_err(late)??;
    let rest = stream::unfold(is_stream.then_some(reader), |reader| async {
        let mut reader = reader?;
        Some((reader.next_message().await.ok()??, Some(reader)))
    });
    Ok(stream::iter(first).chain(rest).boxed())
}

struct BodyReader {
    body: Body,
    kind: MessageDescriptor,
    buffer: Vec<u8>,
    /// The first byte of the buffer that was not parsed.
    start: usize,
    memory: Reservation,
}

impl BodyReader {
    /// Appends the next bytes, and returns whether there were any.
    async fn fill(&mut self, max_bytes: usize) -> Result<bool, Status> {
        self.memory.shrink(self.buffer.drain(..std::mem::take(&mut self.start)).len());
        if self.buffer.len() > max_bytes {
            return Err(etcd_error(Code::InvalidArgument, "request is too large"));
        }
        let Some(frame) = self.body.frame().await.transpose()? else { return Ok(false) };
        let data = frame.into_data().unwrap_or_default();
        self.memory.grow(data.len())?;
        self.buffer.extend_from_slice(&data);
        Ok(true)
    }

    async fn only_message(&mut self) -> Result<DynamicMessage, Status> {
        while self.fill(MAX_BODY_BYTES).await? {}
        parse(&self.buffer, self.kind.clone())
    }

    async fn next_message(&mut self) -> Result<Option<DynamicMessage>, Status> {
        loop {
            let text = &self.buffer[self.start..];
            let mut values = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
            let length = match values.next() {
                Some(Ok(_)) => Some(values.byte_offset()),
                Some(Err(error)) if !error.is_eof() => Some(text.len()),
                Some(Err(_)) => None,
                None => {
                    self.start = self.buffer.len();
                    None
                }
            };
            if length.is_none() && self.fill(MAX_STREAM_MESSAGE_BYTES).await? {
                continue;
            }
            let start = self.start;
            self.start = length.map_or(self.buffer.len(), |length| start + length);
            return (start < self.start).then(|| parse(&self.buffer[start..self.start], self.kind.clone())).transpose();
        }
    }
}
