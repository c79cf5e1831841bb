//! An open channel, at either end: forwards incoming frames to the driver, and ends the connection.

use std::{future::pending, pin::pin, sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt, future::ready};
use quorate_agent_host::warn_if;
use quorate_agent_tls::PeerTls;
use quorate_agent_wire as wire;
use quorate_core::{
    types::{ConnId, Loss},
    wire::{Frame, Refusal},
};
use quorate_proto::peer::v1 as pb;
use quorate_tls::Fault;
use rustls::pki_types::CertificateDer;
use tokio::time::timeout;
use tonic::{Code, Status};

use super::{
    limits::AdmissionFlag,
    queue::{Batches, LastMessage},
    shared::{CloseSignals, ConnectionEvent, InboxMessage, Shared},
};

/// How long a connection that was closed on purpose may take to send its last frames.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The other end of a connection.
#[derive(Debug)]
pub(super) struct RemoteEnd {
    /// The dialled address, or the remote host of an accepted connection.
    pub(super) address: String,
    /// The names in its certificate; none in plain text.
    pub(super) names: Option<Arc<[String]>>,
    /// Its certificate.
    pub(super) certificate: Option<Arc<CertificateDer<'static>>>,
    /// Ends the probation of an accepted connection.
    pub(super) admission: Option<AdmissionFlag>,
}

/// The driver has ended.
#[derive(Debug)]
pub(super) struct DriverStopped;

/// An open channel.
pub(super) struct ActiveChannel {
    pub(super) conn: ConnId,
    pub(super) inbound: Batches,
    pub(super) last: LastMessage,
    pub(super) control: CloseSignals,
    pub(super) remote: RemoteEnd,
}

/// The reason why reading ended.
enum ReadEnd {
    /// The node closed the connection.
    ClosedLocally,
    /// The other end closed the connection, or it broke.
    ClosedRemotely,
    /// A frame cannot be read, at this end or at the other one.
    Unreadable(String),
    /// The other end is not the node that its certificate is for, or is trusted no longer.
    Untrusted(Fault),
    /// The driver has stopped.
    DriverStopped,
}

/// Returns the batches of a gRPC stream. They end without an error when the connection breaks.
pub(super) fn batches(messages: impl Stream<Item = Result<Vec<pb::Frame>, Status>> + Send + 'static) -> Batches {
    let is_unreadable = |code| matches!(code, Code::InvalidArgument | Code::OutOfRange | Code::Unimplemented);
    let read =
        messages.take_while(move |next| ready(next.as_ref().err().is_none_or(|status| is_unreadable(status.code()))));
    read.map(|next| next.map_err(|status| describe(&status))).fuse().boxed()
}

fn describe(status: &Status) -> String {
    if status.message().is_empty() { status.code().to_string() } else { status.message().to_owned() }
}

impl Shared {
    pub(super) async fn report(&self, conn: ConnId, event: ConnectionEvent) -> Result<(), DriverStopped> {
        self.inbox.send(InboxMessage { conn, event }).await.map_err(|_| DriverStopped)
    }

    /// Forwards frames until the channel ends, reports the reason, and closes the connection.
    pub(super) async fn run_channel(&self, open: ActiveChannel) {
        let ActiveChannel { conn, mut inbound, last, control, remote } = open;
        let _close = control.cancel.clone().drop_guard();
        let (loss, is_readable) = match self.forward_frames(conn, &mut inbound, &control, &remote).await {
            ReadEnd::ClosedLocally => (None, true),
            ReadEnd::ClosedRemotely => return drop(self.report(conn, ConnectionEvent::Closed(Loss::Reset)).await),
            ReadEnd::DriverStopped => return,
            ReadEnd::Unreadable(reason) => {
                self.log_unreadable(conn, &remote, &reason);
                last.send_error(reason);
                (Some(Loss::Reset), false)
            }
            ReadEnd::Untrusted(fault) => {
                last.send_frame(Frame::Refuse { reason: Refusal::BadHello, text: fault.to_string(), newest: None });
                (Some(Loss::Rejected), true)
            }
        };
        if let Some(loss) = loss {
            // A driver that has ended needs no report.
            let _ = self.report(conn, ConnectionEvent::Closed(loss)).await;
        }
        // The other end closes the connection when it has read everything. Closing it first could discard the last
        // frames.
        let closed = async {
            while is_readable && let Some(Ok(_)) = inbound.next().await {}
            if !is_readable {
                pending::<()>().await;
            }
        };
        control.cancel.run_until_cancelled(timeout(CLOSE_TIMEOUT, closed)).await;
    }

    /// Passes frames on until the channel ends. `remote` must be the node that introduces itself.
    async fn forward_frames(
        &self,
        conn: ConnId,
        inbound: &mut Batches,
        control: &CloseSignals,
        remote: &RemoteEnd,
    ) -> ReadEnd {
        let (mut closing, mut cut) = (pin!(control.closing.cancelled()), pin!(control.cancel.cancelled()));
        let mut refused = pin!(self.until_refused(remote));
        loop {
            let next = tokio::select! {
                biased;
                () = &mut closing => return ReadEnd::ClosedLocally,
                () = &mut cut => return ReadEnd::ClosedRemotely,
                () = &mut refused => return ReadEnd::Untrusted(Fault::Revoked),
                next = inbound.next() => next,
            };
            let frames = match next {
                Some(Ok(frames)) => frames,
                Some(Err(reason)) => return ReadEnd::Unreadable(reason),
                None => return ReadEnd::ClosedRemotely,
            };
            for frame in frames {
                self.traffic.received();
                let frame = match wire::decode(frame) {
                    Ok(frame) => frame,
                    Err(error) => return ReadEnd::Unreadable(error.to_string()),
                };
                if let Some(admission) = &remote.admission {
                    admission.admit();
                }
                if let Some(fault) = self.check_peer_name(&frame, remote) {
                    return ReadEnd::Untrusted(fault);
                }
                if self.report(conn, ConnectionEvent::Frame(frame)).await.is_err() {
                    return ReadEnd::DriverStopped;
                }
            }
        }
    }

    /// Waits until the secret that has admitted the other end no longer does so.
    async fn until_refused(&self, remote: &RemoteEnd) {
        match self.connector.tls.as_ref().and_then(PeerTls::credentials).zip(remote.certificate.as_ref()) {
            Some((credentials, certificate)) => credentials.until_refused(certificate).await,
            None => pending().await,
        }
    }

    /// Logs that this end or the other one could not read a frame. The connection ends.
    fn log_unreadable(&self, conn: ConnId, peer: &RemoteEnd, error: &str) {
        let remote = &peer.address;
        let is_new = self.unreadable.should_log_each(remote, error);
        warn_if!(is_new, conn = conn.0, %remote, error, "a frame cannot be read: connection closed");
    }

    /// Checks the name in an introduction against the certificate.
    fn check_peer_name(&self, frame: &Frame, remote: &RemoteEnd) -> Option<Fault> {
        let (Frame::Hello(hello) | Frame::Welcome(hello)) = frame else { return None };
        let claimed = hello.identity.name.as_str();
        // The core refuses the claimed name itself, and says why.
        let is_evicted = |names| self.connector.tls.as_ref().is_some_and(|tls| tls.is_evicted(names, claimed));
        let fault = match remote.names.as_deref() {
            Some(names) if names.iter().all(|name| name != claimed) => {
                Fault::WrongNode { said: claimed.to_owned(), names: names.to_vec() }
            }
            Some(names) if is_evicted(names) => Fault::Revoked,
            _ => {
                self.refusals.clear(&remote.address);
                self.clear_outdated(&remote.address);
                return None;
            }
        };
        self.refusals.record_untrusted(&remote.address, &fault);
        Some(fault)
    }
}
