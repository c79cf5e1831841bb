//! Accepts connections on one network's listener: channels of other agents, reports of ended services, and admission.

use std::{pin::pin, sync::Arc};

use futures_util::StreamExt;
use quorate_core::types::{ConnId, Network};
use quorate_proto::{
    codec::ReadError,
    peer::v1::{ChannelOpened, Failure, FailureReason, PeerMessage, peer_message::Kind},
};
use quorate_tls::Fault;
use tokio::{io::AsyncWriteExt, net::TcpListener, sync::mpsc};
use tokio_util::sync::CancellationToken;

use super::{
    admission,
    connection::Connection,
    ended,
    entrance::Entrance,
    guard::{Guard, answer_to_http},
    incoming::incoming,
    line::{FarEnd, Open, QUEUE, Reader, Writer, halves, part, say},
    shared::{Control, Line, Shared, What},
    socket::SocketInfo,
    tunnel,
};

/// Serves one listener until `shared.stop` is cancelled.
pub(super) async fn serve(shared: Arc<Shared>, network: Network, listener: TcpListener, entrance: Entrance) {
    let guard = match shared.tls.clone() {
        Some(tls) => Guard::peers(tls, shared.refusals.clone()),
        None => Guard::plain(shared.refusals.clone()),
    };
    let mut connections = pin!(incoming(listener, entrance, guard, shared.cut.clone()));
    loop {
        tokio::select! {
            () = shared.stop.cancelled() => return,
            Some(Ok(connection)) = connections.next() => {
                shared.tasks.spawn(answer(Arc::clone(&shared), network.clone(), connection));
            }
        }
    }
}

/// Does what the other end asks for with its first message.
async fn answer(shared: Arc<Shared>, network: Network, connection: Connection) {
    let (stream, info) = connection.into_parts();
    let (mut reader, mut writer) = halves(stream);
    let first = tokio::select! {
        () = shared.stop.cancelled() => return,
        first = reader.next() => first,
    };
    let answer = match first {
        Some(Ok(PeerMessage { kind: Some(Kind::AdmissionRequest(request)) })) if info.is_tls => {
            admission::answer(&shared.admission, &request, &info).await
        }
        // The handshake lets a caller without a certificate pass, but only so that it can join.
        Some(Ok(_)) if info.is_tls && info.names.is_none() => {
            shared.refusals.turned_away(info.remote.ip(), &Fault::NoCertificate);
            unreadable("a caller without a certificate can only join".to_owned())
        }
        Some(Ok(PeerMessage { kind: Some(Kind::Open(_)) })) => {
            if say(&mut writer, Kind::Opened(ChannelOpened {})).await.is_ok() {
                channel(&shared, network, info, reader, writer).await;
            }
            return;
        }
        Some(Ok(PeerMessage { kind: Some(Kind::EndHolder(request)) })) => {
            info.admission.admit();
            ended::end_holder(&shared.ended, request).await.map_or_else(Kind::Failure, Kind::HolderEnded)
        }
        Some(Ok(PeerMessage { kind: Some(Kind::OpenTunnel(asked)) })) => {
            info.admission.admit();
            return tunnel::answer(&shared.tunnel, asked, reader, writer).await;
        }
        Some(Ok(_)) => unreadable("the first message must open a channel".to_owned()),
        Some(Err(ReadError::Unreadable(text))) => match answer_to_http(reader.read_buffer()) {
            Some(answer) => {
                let _ = writer.write_all(answer).await;
                return part(async { drop(writer.shutdown().await) }, reader, &info.cut).await;
            }
            None => unreadable(text),
        },
        Some(Err(ReadError::Io(_))) | None => return,
    };
    let written = async {
        if say(&mut writer, answer).await.is_ok() {
            let _ = writer.shutdown().await;
        }
    };
    part(written, reader, &info.cut).await;
}

fn unreadable(text: String) -> Kind {
    Kind::Failure(Failure { reason: FailureReason::Unreadable.into(), text })
}

/// Carries the frames of a channel that a peer opened.
async fn channel(shared: &Arc<Shared>, network: Network, info: SocketInfo, reader: Reader, writer: Writer) {
    let (answers, queue) = mpsc::channel(QUEUE);
    let control = Control { closing: CancellationToken::new(), cut: info.cut };
    let far = FarEnd { remote: info.remote.ip().to_string(), names: info.names, admission: Some(info.admission) };
    let weak = answers.downgrade();
    let line = Line { queue: answers, control: control.clone() };
    let conn = shared.next_accepted();
    if shared.tell(conn, What::Accepted { network, remote: info.remote.to_string(), line }).await.is_ok() {
        shared.carry(Open { conn, reader, writer, queue, answers: weak, control, far }).await;
    }
}

impl Shared {
    /// Numbers of accepted connections are odd.
    fn next_accepted(&self) -> ConnId {
        ConnId(self.accepted.fetch_add(2, std::sync::atomic::Ordering::Relaxed))
    }
}
