//! An open channel, at either end: forwards incoming frames to the driver, and ends the connection.

use std::{future::pending, pin::pin, sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt, future::ready};
use quorate_core::{
    types::{ConnId, Loss},
    wire::{Frame, Refusal},
};
use quorate_proto::peer::v1 as pb;
use quorate_tls::Fault;
use tokio::time::timeout;
use tonic::{Code, Status};

use super::{
    entrance::Admission,
    queue::{Batches, LastMessage},
    shared::{Arrival, Control, Shared, What},
};
use crate::{logging::warn_if, wire};

/// How long a connection that was closed on purpose may take to send its last frames.
pub(super) const GRACE: Duration = Duration::from_secs(1);

/// The other end of a connection.
#[derive(Debug)]
pub(super) struct FarEnd {
    /// The dialled address, or the remote host of an accepted connection.
    pub(super) remote: String,
    /// The names in its certificate; none in plain text.
    pub(super) names: Option<Arc<[String]>>,
    /// Ends the probation of an accepted connection.
    pub(super) admission: Option<Admission>,
}

/// The driver has ended.
#[derive(Debug)]
pub(super) struct Stopped;

/// An open channel.
pub(super) struct Open {
    pub(super) conn: ConnId,
    pub(super) inbound: Batches,
    pub(super) last: LastMessage,
    pub(super) control: Control,
    pub(super) far: FarEnd,
}

/// The reason why reading ended.
enum Ended {
    /// The node closed the connection.
    Ours,
    /// The other end closed the connection, or it broke.
    Theirs,
    /// A frame cannot be read, at this end or at the other one.
    Unreadable(String),
    /// The other end is not the node that its certificate is for.
    Untrusted(Fault),
    /// The driver has stopped.
    Stopped,
}

/// Returns the batches of a gRPC stream. They end without an error when the connection breaks.
pub(super) fn batches(messages: impl Stream<Item = Result<Vec<pb::Frame>, Status>> + Send + 'static) -> Batches {
    let is_unreadable = |code| matches!(code, Code::InvalidArgument | Code::OutOfRange | Code::Unimplemented);
    let read = messages.take_while(move |next| ready(next.as_ref().err().is_none_or(|why| is_unreadable(why.code()))));
    read.map(|next| next.map_err(|why| describe(&why))).fuse().boxed()
}

fn describe(status: &Status) -> String {
    if status.message().is_empty() { status.code().to_string() } else { status.message().to_owned() }
}

impl Shared {
    pub(super) async fn tell(&self, conn: ConnId, what: What) -> Result<(), Stopped> {
        self.arrivals.send(Arrival { conn, what }).await.map_err(|_| Stopped)
    }

    /// Forwards frames until the channel ends, reports the reason, and closes the connection.
    pub(super) async fn carry(&self, open: Open) {
        let Open { conn, mut inbound, last, control, far } = open;
        let _close = control.cut.clone().drop_guard();
        let (loss, is_readable) = match self.read(conn, &mut inbound, &control, &far).await {
            Ended::Ours => (None, true),
            Ended::Theirs => return drop(self.tell(conn, What::Closed(Loss::Reset)).await),
            Ended::Stopped => return,
            Ended::Unreadable(why) => {
                self.unreadable(conn, &far, &why);
                last.error(why);
                (Some(Loss::Reset), false)
            }
            Ended::Untrusted(fault) => {
                last.frame(Frame::Refuse { reason: Refusal::BadHello, text: fault.to_string(), newest: None });
                (Some(Loss::Rejected), true)
            }
        };
        if let Some(loss) = loss {
            // A driver that has ended needs no report.
            let _ = self.tell(conn, What::Closed(loss)).await;
        }
        // The other end closes the connection when it has read everything. Closing it first could discard the last
        // frames.
        let closed = async {
            while is_readable && let Some(Ok(_)) = inbound.next().await {}
            if !is_readable {
                pending::<()>().await;
            }
        };
        control.cut.run_until_cancelled(timeout(GRACE, closed)).await;
    }

    /// Passes frames on until the channel ends. `far` must be the node that introduces itself.
    async fn read(&self, conn: ConnId, inbound: &mut Batches, control: &Control, far: &FarEnd) -> Ended {
        let (mut closing, mut cut) = (pin!(control.closing.cancelled()), pin!(control.cut.cancelled()));
        loop {
            let next = tokio::select! {
                biased;
                () = &mut closing => return Ended::Ours,
                () = &mut cut => return Ended::Theirs,
                next = inbound.next() => next,
            };
            let frames = match next {
                Some(Ok(frames)) => frames,
                Some(Err(why)) => return Ended::Unreadable(why),
                None => return Ended::Theirs,
            };
            for frame in frames {
                self.traffic.received();
                let frame = match wire::decode(frame) {
                    Ok(frame) => frame,
                    Err(error) => return Ended::Unreadable(error.to_string()),
                };
                if let Some(admission) = &far.admission {
                    admission.admit();
                }
                if let Some(fault) = self.distrust(&frame, far) {
                    return Ended::Untrusted(fault);
                }
                if self.tell(conn, What::Frame(frame)).await.is_err() {
                    return Ended::Stopped;
                }
            }
        }
    }

    /// Logs that this end or the other one could not read a frame. The connection ends.
    fn unreadable(&self, conn: ConnId, far: &FarEnd, error: &str) {
        let remote = &far.remote;
        let is_news = self.unreadable.is_news_each(remote, error);
        warn_if!(is_news, conn = conn.0, %remote, error, "a frame cannot be read: connection closed");
    }

    /// Checks the name in an introduction against the certificate.
    fn distrust(&self, frame: &Frame, far: &FarEnd) -> Option<Fault> {
        let (Frame::Hello(hello) | Frame::Welcome(hello)) = frame else { return None };
        let said = hello.identity.name.as_str();
        match &far.names {
            Some(names) if names.iter().all(|name| name != said) => {
                let fault = Fault::WrongNode { said: said.to_owned(), names: names.to_vec() };
                self.refusals.refused(&far.remote, &fault);
                Some(fault)
            }
            _ => {
                self.refusals.good(&far.remote);
                None
            }
        }
    }
}
