//! The send queue of a channel. Frames leave in batches, and heartbeats leave first.

use std::sync::Arc;

use futures_util::{FutureExt, StreamExt, stream::BoxStream};
use prost::Message;
use quorate_agent_wire as wire;
use quorate_core::wire::Frame;
use quorate_proto::peer::v1 as pb;
use tokio::sync::{
    mpsc::{self, error::TrySendError},
    oneshot,
};

use super::shared::Traffic;

/// A batch ends with the frame that takes it beyond this many bytes.
const BATCH_BYTES: usize = 64 * 1024;
/// Maximum number of queued frames of each priority.
const MAX_QUEUED_FRAMES: usize = 4096;

/// The frames of one direction of a channel, in batches. An error is the last item: it says why a frame could not be read.
pub(super) type Batches = BoxStream<'static, Result<Vec<pb::Frame>, String>>;

/// The sending end of the queue. When it is dropped, the batches end after the queued frames.
#[derive(Debug)]
pub(super) struct SendQueue {
    urgent: mpsc::Sender<Frame>,
    ordinary: mpsc::Sender<Frame>,
}

/// Lets the reader of a channel send the other end the reason why the channel ends.
#[derive(Debug)]
pub(super) struct LastMessage {
    frames: mpsc::WeakSender<Frame>,
    send_error: oneshot::Sender<String>,
}

/// The queue has no room for another frame.
#[derive(Debug)]
pub(super) struct QueueFull;

impl SendQueue {
    /// Returns an empty queue, and the stream of its batches.
    pub(super) fn new(traffic: Arc<Traffic>) -> (Self, LastMessage, Batches) {
        let ((urgent, mut urgent_rx), (ordinary, mut ordinary_rx)) =
            (mpsc::channel(MAX_QUEUED_FRAMES), mpsc::channel(MAX_QUEUED_FRAMES));
        let (error, failure) = oneshot::channel();
        let batches = async_stream::stream! {
            let mut failure = failure.fuse();
            loop {
                let mut next = tokio::select! {
                    biased;
                    Ok(error) = &mut failure => {
                        yield Err(error);
                        return;
                    }
                    Some(frame) = urgent_rx.recv() => Some(frame),
                    frame = ordinary_rx.recv() => frame.or_else(|| urgent_rx.try_recv().ok()),
                };
                let (mut batch, mut bytes) = (Vec::new(), 0);
                while let Some(frame) = next {
                    traffic.sent();
                    let frame = wire::encode(&frame);
                    bytes += frame.encoded_len();
                    batch.push(frame);
                    next = (bytes < BATCH_BYTES).then(|| urgent_rx.try_recv().or_else(|_| ordinary_rx.try_recv()).ok()).flatten();
                }
                if batch.is_empty() {
                    return;
                }
                yield Ok(batch);
            }
        };
        let last = LastMessage { frames: ordinary.downgrade(), send_error: error };
        (Self { urgent, ordinary }, last, batches.boxed())
    }

    /// Adds a frame. A channel that has ended takes any number: its reader reports the end.
    pub(super) fn push(&self, frame: Frame) -> Result<(), QueueFull> {
        let queue = if is_urgent(&frame) { &self.urgent } else { &self.ordinary };
        if let Err(TrySendError::Full(_)) = queue.try_send(frame) { Err(QueueFull) } else { Ok(()) }
    }
}

impl LastMessage {
    /// Sends a frame after the queued frames, if there is room.
    pub(super) fn send_frame(self, frame: Frame) {
        if let Some(frames) = self.frames.upgrade() {
            let _ = frames.try_send(frame);
        }
    }

    /// Sends an error instead of the queued frames, if the connection still works.
    pub(super) fn send_error(self, text: String) {
        let _ = self.send_error.send(text);
    }
}

/// Whether a frame overtakes data: a heartbeat, or the handshake, which must come before the first heartbeat.
fn is_urgent(frame: &Frame) -> bool {
    match frame {
        Frame::Hello(_) | Frame::Welcome(_) | Frame::Beat(_) => true,
        Frame::Relay { frame, .. } => is_urgent(frame),
        _ => false,
    }
}
