//! Sends the signing request of a new node to the members in its invitation.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

use quorate_agent_access::admission::refusal;
use quorate_agent_host::dns::Dns;
use quorate_agent_runtime::requests::admission::to_result;
use quorate_agent_tls::{issued, trust, x509};
use quorate_agent_transport::request_admission;
use quorate_proto::store::v1::{AdmissionAnswer, Invitation, JoinRequest, admission_request::Kind};
use tokio::time::{sleep, timeout};

use crate::error::{AgentError, JoinError};

/// Pause after all members were tried.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// Asks until a member gives a final answer. Also returns the address from which this machine reached that member. The
/// secret is sent only after the member has shown a certificate of the CA in the invitation.
pub(super) async fn send(
    invitation: &Invitation,
    dns: &Dns,
    key: &[u8],
    time_limit: Duration,
) -> Result<(AdmissionAnswer, IpAddr), AgentError> {
    let pinned = invitation.clone();
    let tls = issued::peer_client(None, move |certificate, intermediates| {
        trust::verify_with_invitation(&pinned, certificate, intermediates)
    });
    let Invitation { node, secret, addresses, .. } = invitation;
    let signing_request = x509::signing_request(key).map_err(AgentError::runtime)?;
    let request = JoinRequest { node: node.clone(), secret: secret.clone(), signing_request };
    let mut failures: BTreeMap<_, _> = addresses.iter().map(|address| (address, "no answer".to_owned())).collect();
    let attempts = async {
        loop {
            for address in addresses {
                let call = request_admission(address, dns, tls.clone(), Kind::Join(request.clone())).await;
                let error = match call.map(|(answer, local_ip)| (to_result(answer), local_ip)) {
                    Ok((Ok(answer), local_ip)) => return Ok((answer, local_ip)),
                    Ok((Err(refusal), _)) if refusal::is_transient(refusal) => refusal::text(refusal, node),
                    Ok((Err(refusal), _)) => return Err(JoinError::Refused { node: node.clone(), refusal }),
                    Err(error) => error.to_string(),
                };
                failures.insert(address, error);
            }
            sleep(RETRY_PAUSE).await;
        }
    };
    let result = timeout(time_limit, attempts).await;
    let failures = failures.iter().map(|(address, error)| format!("{address}: {error}"));
    Ok(result.map_err(|_| JoinError::NoResponse(failures.collect()))??)
}
