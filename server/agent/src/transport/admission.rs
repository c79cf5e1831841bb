//! Client and server for admission requests that come directly to a peer port. They carry secrets, so they need TLS in
//! every mode.

use std::{net::IpAddr, sync::Arc, time::Duration};

use prost::Message;
use quorate_proto::{
    peer::v1::AdmitRequest,
    store::v1::{AdmissionAnswer, AdmissionRefusal as Refusal, AdmissionRequest, admission_request::Kind as Asked},
};
use rustls::ClientConfig;
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::{
    connector::{CallError, Client, Target, attempt},
    socket::SocketInfo,
};
use crate::dns::Dns;

/// Timeout of a call.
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
    /// The channel for the response.
    pub answer: oneshot::Sender<AdmissionAnswer>,
}

/// Asks the agent at this address. Also returns the address from which this machine reached it.
///
/// # Errors
/// [`CallError`].
pub async fn ask_admission(
    address: &str,
    dns: &Dns,
    tls: Arc<ClientConfig>,
    asked: Asked,
) -> Result<(AdmissionAnswer, IpAddr), CallError> {
    let request = AdmissionRequest { kind: Some(asked), author: None }.encode_to_vec();
    let cut = CancellationToken::new();
    let _close = cut.clone().drop_guard();
    let call = async {
        let dialled = attempt(dns, Target::new(address, &cut), Some(tls)).await?;
        let response = match dialled.client {
            Client::Grpc(mut client) => client.admit(AdmitRequest { request }).await.map(|it| it.into_inner().answer),
            Client::Legacy(client) => client.admit(request).await,
        };
        let answer = response.ok().and_then(|bytes| AdmissionAnswer::decode(bytes.as_slice()).ok());
        Ok((answer.ok_or(CallError::NoAnswer)?, dialled.own))
    };
    timeout(LIMIT, call).await.map_err(|_| CallError::NoAnswer)?
}

/// Passes a request on, and returns the encoded answer.
pub(super) async fn answer(
    calls: &mpsc::Sender<AdmissionCall>,
    request: &[u8],
    info: &SocketInfo,
) -> Result<Vec<u8>, Status> {
    if !info.is_tls {
        return Err(Status::unauthenticated("requests about admission need TLS"));
    }
    let answered = async {
        let request = AdmissionRequest::decode(request).map_err(|_| Refusal::BadRequest)?;
        let (answer, answered) = oneshot::channel();
        let node = info.names.as_ref().and_then(|names| names.first().cloned());
        let call = AdmissionCall { request, node, remote: info.remote.ip(), answer };
        calls.try_send(call).map_err(|_| Refusal::Unavailable)?;
        answered.await.map_err(|_| Refusal::Unavailable)
    };
    let refused = |refusal: Refusal| AdmissionAnswer { refusal: refusal.into(), ..AdmissionAnswer::default() };
    Ok(answered.await.unwrap_or_else(refused).encode_to_vec())
}
