//! Opens connections to peers. Each has its own TCP connection. Only the core decides whether to dial again.

use std::{io, sync::Arc};

use futures_util::{StreamExt, TryFutureExt, TryStreamExt};
use quorate_core::types::{Address, ConnId, Loss};
use quorate_proto::peer::v1::ChannelRequest;
use tokio::time::timeout;

use super::{
    channel::{ActiveChannel, RemoteEnd, batches},
    connector::{CallError, PeerConnection, Target},
    http2::RequestStream,
    queue::{Batches, LastMessage},
    shared::{CloseSignals, ConnectionEvent, Shared},
};

/// A connection to be opened.
pub(super) struct Dial {
    pub(super) conn: ConnId,
    pub(super) address: Address,
    pub(super) last: LastMessage,
    pub(super) control: CloseSignals,
}

/// Dials and serves the connection until it ends.
pub(super) async fn run(shared: Arc<Shared>, dial: Dial, outbound: Batches) {
    let Dial { conn, address, last, control } = dial;
    let _close = control.cancel.clone().drop_guard();
    let opening = timeout(shared.open_timeout, open(&shared, &address, &control, outbound));
    let result = tokio::select! {
        biased;
        () = control.closing.cancelled() => return,
        result = opening => result.unwrap_or(Err(CallError::NoResponse)),
    };
    match result {
        Ok((inbound, remote)) => {
            if shared.report(conn, ConnectionEvent::Connected).await.is_ok() {
                shared.run_channel(ActiveChannel { conn, inbound, last, control, remote }).await;
            }
        }
        Err(failure) => {
            drop(shared.report(conn, ConnectionEvent::DialFailed(record_failure(&shared, &address, failure))).await)
        }
    }
}

/// Converts a failed dial to the loss that the core gets, and records why the peer is refused, if it is.
fn record_failure(shared: &Shared, address: &Address, failure: CallError) -> Loss {
    let loss = match failure {
        CallError::Untrusted(fault) => {
            shared.refusals.record_untrusted(address.as_str(), &fault);
            return Loss::Rejected;
        }
        CallError::Outdated => {
            shared.refusals.record(address.as_str(), &failure.to_string());
            shared.report_outdated(address.as_str());
            return Loss::Rejected;
        }
        CallError::Io(error) if error.kind() == io::ErrorKind::ConnectionRefused => Loss::Refused,
        CallError::Io(_) | CallError::NoResponse => Loss::Unreachable,
    };
    tracing::trace!(%address, %loss, "dial failed");
    shared.refusals.clear(address.as_str());
    loss
}

/// Connects, and opens a channel.
async fn open(
    shared: &Shared,
    address: &Address,
    control: &CloseSignals,
    outbound: Batches,
) -> Result<(Batches, RemoteEnd), CallError> {
    let target = Target::new(address.as_str(), &control.cancel);
    let PeerConnection { mut client, names, certificate, .. } = shared.connector.connect(target).await?;
    let requests = outbound.map(|batch| match batch {
        Ok(frames) => ChannelRequest { frames, error: String::new() },
        Err(error) => ChannelRequest { frames: Vec::new(), error },
    });
    let requests = RequestStream(requests.boxed());
    // The first frame does not wait for the headers of the response.
    let responses = async move { client.channel(requests).await.map(tonic::Response::into_inner) };
    let inbound = batches(responses.try_flatten_stream().map_ok(|response| response.frames));
    Ok((inbound, RemoteEnd { address: address.to_string(), names: names.map(Arc::from), certificate, admission: None }))
}
