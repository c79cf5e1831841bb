//! The server side of `PeerService`, for one connection.

use std::{
    future::pending,
    sync::{Arc, atomic::Ordering},
};

use futures_util::{StreamExt, stream::BoxStream};
use quorate_core::types::{ConnId, Network};
use quorate_proto::peer::v1::{
    AdmitRequest, AdmitResponse, ChannelRequest, ChannelResponse, EndHolderRequest, EndHolderResponse, TunnelRequest,
    TunnelResponse, peer_service_server::PeerService,
};
use quorate_tls::Fault;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use super::{
    admission,
    channel::{ActiveChannel, RemoteEnd, batches},
    end_holder,
    queue::{Batches, SendQueue},
    shared::{ChannelHandle, CloseSignals, ConnectionEvent, Shared},
    socket::SocketInfo,
    tunnel,
};

/// The service on one connection. Only a channel or a tunnel ends the probation of the connection.
#[derive(Debug)]
pub(super) struct PeerServer {
    pub(super) shared: Arc<Shared>,
    pub(super) network: Network,
    pub(super) info: SocketInfo,
}

impl PeerServer {
    /// Refuses a caller that speaks TLS without a certificate. The handshake lets it pass, but only so that it can join.
    pub(super) fn require_certificate(&self) -> Result<(), Status> {
        if self.info.is_tls && self.info.names.is_none() {
            self.shared.refusals.turned_away(self.info.remote.ip(), &Fault::NoCertificate);
            return Err(Status::unauthenticated("a caller without a certificate can only join"));
        }
        Ok(())
    }

    /// Refuses an evicted caller. Returns a future that ends when the caller is evicted later; it never does in plain text (A11).
    fn require_member(&self) -> Result<impl Future<Output = ()> + use<>, Status> {
        self.require_certificate()?;
        let (peer, certificate) =
            (self.shared.connector.tls.clone().zip(self.info.names.clone()), self.info.certificate.clone());
        if peer.as_ref().is_some_and(|(tls, names)| tls.is_evicted(names, "")) {
            return Err(Status::permission_denied("this node was evicted"));
        }
        Ok(async move {
            match peer {
                Some((tls, names)) => tls.until_revoked(&names, certificate.as_deref()).await,
                None => pending().await,
            }
        })
    }

    /// Starts a channel that a peer opened. Returns the frames for that peer.
    fn accept_channel(&self, inbound: Batches) -> Batches {
        let (shared, network, info) = (Arc::clone(&self.shared), self.network.clone(), self.info.clone());
        let (queue, last, outbound) = SendQueue::new(Arc::clone(&shared.traffic));
        let control = CloseSignals { closing: CancellationToken::new(), cancel: info.cancel };
        let remote_end = RemoteEnd {
            address: info.remote.ip().to_string(),
            names: info.names,
            certificate: info.certificate,
            admission: Some(info.admission),
        };
        let channel = ChannelHandle { queue, control: control.clone() };
        // Numbers of accepted connections are odd.
        let conn = ConnId(shared.next_accepted_id.fetch_add(2, Ordering::Relaxed));
        self.shared.tasks.spawn(async move {
            let accepted = ConnectionEvent::Accepted { network, remote: info.remote.to_string(), channel };
            if shared.report(conn, accepted).await.is_ok() {
                shared.run_channel(ActiveChannel { conn, inbound, last, control, remote: remote_end }).await;
            }
        });
        outbound
    }
}

#[tonic::async_trait]
impl PeerService for PeerServer {
    type ChannelStream = BoxStream<'static, Result<ChannelResponse, Status>>;
    type TunnelStream = BoxStream<'static, Result<TunnelResponse, Status>>;

    async fn channel(
        &self,
        request: Request<Streaming<ChannelRequest>>,
    ) -> Result<Response<Self::ChannelStream>, Status> {
        self.require_certificate()?;
        let inbound = request.into_inner().map(|request| match request? {
            ChannelRequest { frames, error } if error.is_empty() => Ok(frames),
            ChannelRequest { error, .. } => Err(Status::invalid_argument(error)),
        });
        let outbound = self.accept_channel(batches(inbound));
        let responses = outbound.map(|batch| Ok(ChannelResponse { frames: batch.map_err(Status::invalid_argument)? }));
        Ok(Response::new(responses.boxed()))
    }

    async fn end_holder(&self, request: Request<EndHolderRequest>) -> Result<Response<EndHolderResponse>, Status> {
        self.require_certificate()?;
        end_holder::serve(&self.shared.holder_ends, request.into_inner()).await.map(Response::new)
    }

    async fn admit(&self, request: Request<AdmitRequest>) -> Result<Response<AdmitResponse>, Status> {
        let answer = admission::serve(&self.shared.admission, &request.into_inner().request, &self.info).await?;
        Ok(Response::new(AdmitResponse { answer }))
    }

    async fn tunnel(&self, request: Request<Streaming<TunnelRequest>>) -> Result<Response<Self::TunnelStream>, Status> {
        let eviction = self.require_member()?;
        let mut requests = request.into_inner();
        let open = requests.message().await?.and_then(|first| first.open);
        let open = open.ok_or_else(|| Status::invalid_argument("the first message must open the tunnel"))?;
        let seat = tunnel::find_seat(&self.shared.tunnel, open).await?;
        self.info.admission.admit();
        let (stream, outbound, inbound) = tunnel::pipe(self.info.cancel.clone());
        inbound.forward(requests.take_until(eviction).map(|request| request.map(|request| request.data)));
        // The seat may have ended meanwhile.
        let _ = seat.send(stream);
        Ok(Response::new(outbound.map(|data| Ok(TunnelResponse { data })).boxed()))
    }
}
