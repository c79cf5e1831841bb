//! Opens connections to peers. Each has its own TCP connection. Only the core decides whether to dial again.

use std::{io, sync::Arc};

use futures_util::{StreamExt, TryFutureExt, TryStreamExt};
use quorate_core::types::{Address, ConnId, Loss};
use quorate_proto::peer::v1::ChannelRequest;
use tokio::time::timeout;

use super::{
    connector::{CallError, Client, Target},
    http2::Requests,
    line::{FarEnd, Open, batches},
    queue::{Batches, LastMessage},
    shared::{Control, Shared, What},
};

/// A connection to be opened.
pub(super) struct Dial {
    pub(super) conn: ConnId,
    pub(super) address: Address,
    pub(super) last: LastMessage,
    pub(super) control: Control,
}

/// Dials and serves the connection until it ends.
pub(super) async fn run(shared: Arc<Shared>, dial: Dial, outbound: Batches) {
    let Dial { conn, address, last, control } = dial;
    let _close = control.cut.clone().drop_guard();
    let opening = timeout(shared.open_timeout, open(&shared, &address, &control, outbound));
    let opened = tokio::select! {
        biased;
        () = control.closing.cancelled() => return,
        opened = opening => opened.unwrap_or(Err(CallError::NoAnswer)),
    };
    match opened {
        Ok((inbound, far)) => {
            if shared.tell(conn, What::Connected).await.is_ok() {
                shared.carry(Open { conn, inbound, last, control, far }).await;
            }
        }
        Err(failure) => drop(shared.tell(conn, What::DialFailed(told(&shared, &address, failure))).await),
    }
}

/// Converts a failed dial to the loss that the core gets, and records whether the peer was untrusted.
fn told(shared: &Shared, address: &Address, failure: CallError) -> Loss {
    let loss = match failure {
        CallError::Untrusted(fault) => {
            shared.refusals.refused(address.as_str(), &fault);
            return Loss::Rejected;
        }
        CallError::Io(error) if error.kind() == io::ErrorKind::ConnectionRefused => Loss::Refused,
        CallError::Io(_) | CallError::NoAnswer => Loss::Unreachable,
    };
    tracing::trace!(%address, %loss, "dial failed");
    shared.refusals.good(address.as_str());
    loss
}

/// Connects, and opens a channel.
async fn open(
    shared: &Shared,
    address: &Address,
    control: &Control,
    outbound: Batches,
) -> Result<(Batches, FarEnd), CallError> {
    let dialled = shared.connector.connect(Target::new(address.as_str(), &control.cut)).await?;
    let inbound = match dialled.client {
        Client::Grpc(mut client) => {
            let requests = outbound.map(|batch| match batch {
                Ok(frames) => ChannelRequest { frames, error: String::new() },
                Err(error) => ChannelRequest { frames: Vec::new(), error },
            });
            let requests = Requests(requests.boxed());
            // The first frame does not wait for the headers of the response.
            let responses = async move { client.channel(requests).await.map(tonic::Response::into_inner) };
            batches(responses.try_flatten_stream().map_ok(|response| response.frames))
        }
        Client::Legacy(client) => client.channel(outbound).await.map_err(|_| CallError::NoAnswer)?,
    };
    Ok((inbound, FarEnd { remote: address.to_string(), names: dialled.names.map(Arc::from), admission: None }))
}
