//! Requests about admission that come directly to a peer port, at both ends. They carry secrets, so they need TLS in every mode.

use std::{net::IpAddr, sync::Arc, time::Duration};

use prost::Message;
use quorate_proto::{
    peer::v1::peer_message::Kind,
    store::v1::{AdmissionAnswer, AdmissionRefusal as Refusal, AdmissionRequest, admission_request::Kind as Asked},
};
use rustls::ClientConfig;
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

use super::{
    call::{CallError, attempt},
    socket::SocketInfo,
};

/// How long a call may take.
const LIMIT: Duration = Duration::from_secs(5);

/// A request that waits for its answer.
#[derive(Debug)]
pub struct AdmissionCall {
    /// The request.
    pub request: AdmissionRequest,
    /// The name in the caller's certificate; none if it showed none.
    pub node: Option<String>,
    /// The caller's address.
    pub remote: IpAddr,
    /// Takes the answer.
    pub answer: oneshot::Sender<AdmissionAnswer>,
}

/// Asks the agent at this address. Also returns the address from which this machine reached it.
///
/// # Errors
/// [`CallError`].
pub async fn ask_admission(
    address: &str,
    tls: Arc<ClientConfig>,
    asked: Asked,
) -> Result<(AdmissionAnswer, IpAddr), CallError> {
    let first = Kind::AdmissionRequest(AdmissionRequest { kind: Some(asked), author: None }.encode_to_vec());
    let called = timeout(LIMIT, attempt(address, Some(tls), first, &CancellationToken::new())).await;
    let called = called.map_err(|_| CallError::NoAnswer)??;
    let Kind::AdmissionAnswer(bytes) = called.answer else { return Err(CallError::NoAnswer) };
    Ok((AdmissionAnswer::decode(bytes.as_slice()).map_err(|_| CallError::NoAnswer)?, called.own))
}

/// Passes a request on, and returns the answer.
pub(super) async fn answer(calls: &mpsc::Sender<AdmissionCall>, request: &[u8], info: &SocketInfo) -> Kind {
    let answered = async {
        let request = AdmissionRequest::decode(request).map_err(|_| Refusal::BadRequest)?;
        let (answer, answered) = oneshot::channel();
        let node = info.names.as_ref().and_then(|names| names.first().cloned());
        let call = AdmissionCall { request, node, remote: info.remote.ip(), answer };
        calls.try_send(call).map_err(|_| Refusal::Unavailable)?;
        answered.await.map_err(|_| Refusal::Unavailable)
    };
    let refused = |refusal: Refusal| AdmissionAnswer { refusal: refusal.into(), ..AdmissionAnswer::default() };
    Kind::AdmissionAnswer(answered.await.unwrap_or_else(refused).encode_to_vec())
}
