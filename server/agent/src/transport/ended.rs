//! The call by which the end of a service is reported whose agent was killed, at both ends.

use std::time::Duration;

use prost::Message;
use quorate_core::{
    types::Address,
    wire::{Act, Denial},
};
use quorate_proto::peer::v1::{
    self as pb, EndHolderRequest, EndHolderResponse, Failure, FailureReason, peer_message::Kind,
};
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};
use tokio_util::sync::CancellationToken;

use super::{call::call, shared::EndedHolder};
use crate::{tls::PeerTls, wire};

/// Reports an end to the agent at this address. Once that has answered, the lock is free, or the service did not hold it.
///
/// # Errors
/// In words, when the agent has not answered: another one may.
pub async fn tell_ended(
    address: &Address,
    tls: Option<&PeerTls>,
    request: &[u8],
    limit: Duration,
) -> Result<(), String> {
    match timeout(limit, report(address, tls, request)).await {
        Ok(told) => told.map_err(|why| format!("{address}: {why}")),
        Err(_) => Err(format!("{address} does not answer")),
    }
}

async fn report(address: &Address, tls: Option<&PeerTls>, request: &[u8]) -> Result<(), String> {
    let words = |why: &dyn std::fmt::Display| why.to_string();
    let request = pb::ClientRequest::decode(request).map_err(|why| words(&why))?;
    let asked = Kind::EndHolder(EndHolderRequest { request: Some(request) });
    match call(address.as_str(), tls, asked, &CancellationToken::new()).await.map_err(|why| words(&why))?.answer {
        Kind::HolderEnded(_) => Ok(()),
        Kind::Failure(failure) => match failure.reason() {
            // Somebody else may hold the lock by now.
            FailureReason::NotHeld => Ok(()),
            _ => Err(failure.text),
        },
        _ => Err("it gave no answer".to_owned()),
    }
}

/// Answers a report.
pub(super) async fn end_holder(
    ended: &mpsc::Sender<EndedHolder>,
    from: EndHolderRequest,
) -> Result<EndHolderResponse, Failure> {
    let failure = |reason: FailureReason, text: String| Failure { reason: reason.into(), text };
    let unreadable = |why: &dyn std::fmt::Display| failure(FailureReason::Unreadable, why.to_string());
    let request = wire::decode_request(from.request).map_err(|why| unreadable(&why))?;
    if !matches!(request.act, Act::HolderEnded { .. }) {
        return Err(unreadable(&"the request must say that a holder has ended"));
    }
    let (answer, answered) = oneshot::channel();
    let stopping = || failure(FailureReason::Unavailable, "the agent stops".to_owned());
    ended.send(EndedHolder { request, answer }).await.map_err(|_| stopping())?;
    match answered.await.map_err(|_| stopping())? {
        Ok(()) => Ok(EndHolderResponse {}),
        Err(Denial::Uncertain) => {
            Err(failure(FailureReason::Unavailable, "it is not known what became of it".to_owned()))
        }
        Err(denial) => Err(failure(FailureReason::NotHeld, format!("{denial:?}"))),
    }
}
