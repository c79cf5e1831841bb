//! Sends the signing request of a new node to the members in its invitation.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

use quorate_proto::store::v1::{AdmissionAnswer, Invitation, JoinRequest, admission_request::Kind};
use tokio::time::{sleep, timeout};

use super::JoinError;
use crate::{
    admission::{ask::outcome_of, refusal, trust, x509},
    dns::Dns,
    error::AgentError,
    tls::issued,
    transport::ask_admission,
};

/// Pause after all members were tried.
const PAUSE: Duration = Duration::from_millis(250);

/// Asks until a member gives a final answer. Also returns the address from which this machine reached that member. The
/// secret is sent only after the member has shown a certificate of the CA in the invitation.
pub(super) async fn send(
    invitation: &Invitation,
    dns: &Dns,
    key: &[u8],
    limit: Duration,
) -> Result<(AdmissionAnswer, IpAddr), AgentError> {
    let pinned = invitation.clone();
    let tls = issued::dialling(None, move |certificate, between| trust::as_invited(&pinned, certificate, between));
    let Invitation { node, secret, addresses, .. } = invitation;
    let signing_request = x509::signing_request(key).map_err(AgentError::runtime)?;
    let request = JoinRequest { node: node.clone(), secret: secret.clone(), signing_request };
    let mut failures: BTreeMap<_, _> = addresses.iter().map(|address| (address, "no answer".to_owned())).collect();
    let asking = async {
        loop {
            for address in addresses {
                let called = ask_admission(address, dns, tls.clone(), Kind::Join(request.clone())).await;
                let why = match called.map(|(answer, own)| (outcome_of(answer), own)) {
                    Ok((Ok(answer), own)) => return Ok((answer, own)),
                    Ok((Err(refusal), _)) if refusal::may_pass(refusal) => refusal::text(refusal, node),
                    Ok((Err(refusal), _)) => return Err(JoinError::Refused { node: node.clone(), refusal }),
                    Err(why) => why.to_string(),
                };
                failures.insert(address, why);
            }
            sleep(PAUSE).await;
        }
    };
    let answered = timeout(limit, asking).await;
    let failures = failures.iter().map(|(address, why)| format!("{address}: {why}"));
    Ok(answered.map_err(|_| JoinError::Unanswered(failures.collect()))??)
}
