//! Client and server for admission requests (joins, invitations and certificates) that come directly to a peer port.
//! They carry secrets, so they need TLS in every mode.

use std::{net::IpAddr, sync::Arc, time::Duration};

use prost::Message;
use quorate_agent_host::dns::Dns;
use quorate_proto::{
    peer::v1::AdmitRequest,
    store::v1::{
        AdmissionAnswer, AdmissionRefusal as Refusal, AdmissionRequest, admission_request::Kind as RequestKind,
    },
};
use rustls::ClientConfig;
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::{
    connector::{CallError, Target, connect_once},
    socket::SocketInfo,
};

/// Timeout of a call.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// A request that waits for its answer.
#[derive(Debug)]
pub struct AdmissionCall {
    /// The request.
    pub request: AdmissionRequest,
    /// The name in the caller's certificate; none if it showed none.
    pub node: Option<String>,
    /// The caller's address.
    pub remote: IpAddr,
    /// The channel for the response.
    pub reply: oneshot::Sender<AdmissionAnswer>,
}

/// Asks the agent at this address. Also returns the address from which this machine reached it.
///
/// # Errors
/// [`CallError`].
pub async fn request_admission(
    address: &str,
    dns: &Dns,
    tls: Arc<ClientConfig>,
    kind: RequestKind,
) -> Result<(AdmissionAnswer, IpAddr), CallError> {
    let request = AdmissionRequest { kind: Some(kind), author: None }.encode_to_vec();
    let cancel = CancellationToken::new();
    let _close = cancel.clone().drop_guard();
    let call = async {
        let mut dialled = connect_once(dns, Target::new(address, &cancel), tls).await?;
        let response = dialled.client.admit(AdmitRequest { request }).await;
        let answer =
            response.ok().and_then(|response| AdmissionAnswer::decode(response.get_ref().answer.as_slice()).ok());
        Ok((answer.ok_or(CallError::NoResponse)?, dialled.local_ip))
    };
    timeout(CALL_TIMEOUT, call).await.map_err(|_| CallError::NoResponse)?
}

/// Passes a request on, and returns the encoded answer.
pub(super) async fn serve(
    calls: &mpsc::Sender<AdmissionCall>,
    request: &[u8],
    info: &SocketInfo,
) -> Result<Vec<u8>, Status> {
    if !info.is_tls {
        return Err(Status::unauthenticated("requests about admission need TLS"));
    }
    let response = async {
        let request = AdmissionRequest::decode(request).map_err(|_| Refusal::BadRequest)?;
        let (reply, response) = oneshot::channel();
        let node = info.names.as_ref().and_then(|names| names.first().cloned());
        let call = AdmissionCall { request, node, remote: info.remote.ip(), reply };
        calls.try_send(call).map_err(|_| Refusal::Unavailable)?;
        response.await.map_err(|_| Refusal::Unavailable)
    };
    let refused = |refusal: Refusal| AdmissionAnswer { refusal: refusal.into(), ..AdmissionAnswer::default() };
    Ok(response.await.unwrap_or_else(refused).encode_to_vec())
}
