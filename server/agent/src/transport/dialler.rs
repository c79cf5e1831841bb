//! Opens connections to peers. Each has its own TCP connection. Only the core decides whether to dial again.

use std::{io, sync::Arc};

use quorate_core::{
    types::{Address, ConnId, Loss},
    wire::Frame,
};
use quorate_proto::peer::v1::{OpenChannel, peer_message::Kind};
use tokio::{sync::mpsc, time::timeout};

use super::{
    call::{CallError, call},
    line::{FarEnd, Open, Reader, Writer},
    shared::{Control, Shared, What},
};

/// A connection to be opened.
pub(super) struct Dial {
    pub(super) conn: ConnId,
    pub(super) address: Address,
    /// For the last word to a peer that is not trusted.
    pub(super) answers: mpsc::WeakSender<Frame>,
    pub(super) control: Control,
}

/// Dials and serves the connection until it ends.
pub(super) async fn run(shared: Arc<Shared>, dial: Dial, queue: mpsc::Receiver<Frame>) {
    let control = &dial.control;
    let opening = timeout(shared.open_timeout, open(&shared, &dial));
    let opened = tokio::select! {
        biased;
        () = control.closing.cancelled() => return control.cut.cancel(),
        opened = opening => opened.unwrap_or(Err(CallError::NoAnswer)),
    };
    match opened {
        Ok((reader, writer, far)) => {
            let Dial { conn, answers, control, .. } = dial;
            if shared.tell(conn, What::Connected).await.is_ok() {
                shared.carry(Open { conn, reader, writer, queue, answers, control, far }).await;
            }
            return;
        }
        Err(failure) => {
            let loss = told(&shared, &dial.address, failure);
            let _ = shared.tell(dial.conn, What::DialFailed(loss)).await;
        }
    }
    control.cut.cancel();
}

/// Keeps in mind who is not trusted; what the node is told is how the connection was lost.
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

/// Connects, and asks for a channel.
async fn open(shared: &Shared, dial: &Dial) -> Result<(Reader, Writer, FarEnd), CallError> {
    let first = Kind::Open(OpenChannel {});
    let called = call(dial.address.as_str(), shared.tls.as_ref(), first, &dial.control.cut).await?;
    let Kind::Opened(_) = called.answer else { return Err(CallError::NoAnswer) };
    let far = FarEnd { remote: dial.address.to_string(), names: called.names.map(Arc::from), admission: None };
    Ok((called.reader, called.writer, far))
}
